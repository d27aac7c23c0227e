#!/usr/bin/env python3
"""Arbitrary bytes and long numbers survive a round trip through every exit of a Redis keyspace.
Words select cases, and `SEED=7` draws other bytes."""
import contextlib
import csv
import io
import json
import os
import random
import sys
from decimal import Decimal
from urllib.parse import quote

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from derived.consumers.common import SEED, await_idle, create, equal, keyspace, load_function
from derived.origins.common import Origin
from derived.sagas.run import service
from lib.changes import (
    bytes_of,
    exact_json,
    member_of,
    parse_change,
    read_topic,
    read_values,
    replay,
)
from lib.cluster import EXTRA_PORT, LONG_REQUEST_TIMEOUT, Cluster
from lib.postgres import Postgres, adapter
from lib.report import expect, run, wait_until
from lib.single import command

NUMBERS = [b"123456789012345678901234", b"123456789012345678901235", b"9007199254740993",
           b"-12345678901234567.123456789", b"18446744073709551616"]
DOCUMENT = b'{"long":[%s,1.123456789012345678,1E-400],"seen":0}' % b",".join(NUMBERS)
SCORES = ["0.30000000000000004", "9007199254740994", "1.7976931348623157e308", "5e-324", "-inf"]
TEXTS = [b"", b"\0", b"a\0b", b'"\\\r\n,', b"\\u00e9", b"\\x00", b"=1", b"007", b"1.50", *NUMBERS,
         *(text.encode() for text in ("é", "\x7f\x9b", "\u2028\U0001f600\ufffd"))]
SAMPLES = [*TEXTS, b"\xe9", b"\x80\xe9", b"\x80\xc3\xa9", b"\xed\xa0\x80", b"\xc0\x80",
           b"\xf4\x90\x80\x80", bytes(range(256)),
           *map(random.Random(SEED).randbytes, range(4, 80, 9))]
PAIRS = [word for sample in SAMPLES for word in (sample, sample)]
STRINGS = {b"{s}" + sample: sample for sample in SAMPLES}
COLLECTIONS = [(b"HSET", b"{s}hash", *PAIRS), (b"SADD", b"{s}set", *SAMPLES),
               (b"XADD", b"{s}stream", b"18446744073709551615-1", *PAIRS),
               (b"ZADD", b"{s}zset", *(word for n, sample in enumerate(SAMPLES)
                                       for word in (SCORES[n % len(SCORES)].encode(), sample)))]


class Setup:
    def __init__(self, cluster, origin, calls):
        self.cluster, self.origin, self.calls = cluster, origin, calls
        self.node, self.quorate = cluster.node(1), cluster.quorate
        self.origin.values["document"] = DOCUMENT
        self.payload = self.cache("loader", "json").must("DUMP", "document")

    def keyspace(self, name, configuration="single", *settings):
        return keyspace(self.cluster, name, configuration, "replicas=1", *settings).connect(
            self.node
        )

    def cache(self, name, kind):
        client = self.keyspace(name, "hash")
        self.quorate(
            "origin",
            "set",
            name,
            f"url={self.origin.url}",
            f"type={kind}",
            "write=through",
            "conditional=no",
            "timeout=60s",
        )
        return client

    def fill(self, client):
        for words in [*(("SET", *each) for each in STRINGS.items()), *COLLECTIONS,
                      ("RESTORE", "{s}json", 0, self.payload)]:
            client.must(*words)
        values = read_values(client)
        equal(values[b"{s}json"], ("json", exact_json(DOCUMENT)))
        return values

    def lines(self, *words):
        return self.quorate(*words).split("\n")[:-1]


def same(got, expected):
    for key in got | expected:
        equal(got.get(key), expected.get(key), f"the value of {key!r}")


def field_of_entries(client, key):
    return [fields[-1] for _, fields in client.must("XRANGE", key, "-", "+")]


def change_feed(s):
    c = s.keyspace("feed")
    c.must("Q.FEED", "BEGIN")
    s.fill(c)
    lines = [json.loads(line) for line in s.lines("feed", "feed", "after=0", "until=now")]
    same(
        {bytes_of(line, "key"): bytes_of(line, "value") for line in lines if "value" in line},
        STRINGS,
    )
    commands = [member_of(line, "command") for line in lines if "command" in line]
    equal([tuple(map(decode, words)) for words, decode in commands][:len(COLLECTIONS)], COLLECTIONS)


def subscription(s):
    values = s.fill(s.keyspace("subscribed"))
    lines = s.lines(
        "feed", "subscribed", "subscription=s", "prefix={s}", "backfill=yes", "until=now"
    )
    same(replay(map(parse_change, lines)), values)


def published_topic(s):
    c = s.keyspace("published")
    values = s.fill(c)
    s.quorate("topic", "create", "changes", "partitions=1", "replicas=1")
    s.quorate("ks", "set", "published", "topic=changes", "snapshot=yes")
    wait_until(lambda: len(read_topic(c, "changes")) == len(values), "all records")
    same({key: parse_change(text).after for key, text in read_topic(c, "changes")}, values)


def copies(s):
    source = s.keyspace("copied")
    targets = {kind: s.keyspace(kind, "hash") for kind in ("view", "trigger")}
    for kind, target in targets.items():
        create(target, "c", kind, "from=copied", "keys=$key", "copy=yes")
    values = s.fill(source)
    for target in targets.values():
        await_idle(target, "c")
        same(read_values(target), values)


def functions(s):
    source, target = s.keyspace("called"), s.keyspace("callee")
    load_function(target, "copy", """local row, key = record.after, record.key
        if record.type == 'zset' then return redis.call('ZADD', key, row.score, row.member) end
        if record.type == 'set' then return redis.call('SADD', key, row) end
        if type(row) == 'string' then return redis.call('SET', key, row) end
        for field, value in pairs(row) do redis.call('HSET', key, field, value) end""")
    create(target, "c", "TRIGGER", "from=called", "keys=$key", "function=copy")
    values = s.fill(source)
    await_idle(target, "c")
    same(read_values(target), values | {b"{s}stream": values[b"{s}hash"],
                                        b"{s}json": ("string", source.must("JSON.GET", "{s}json"))})


def dead_letters(s):
    source, target = s.keyspace("failing"), s.keyspace("dead")
    load_function(target, "fail", "error('no')")
    create(target, "c", "TRIGGER", "from=failing", "keys=k", "function=fail", "on-error=skip")
    values = s.fill(source)
    await_idle(target, "c")
    same(replay(map(parse_change, field_of_entries(target, "c:dead"))), values)


def windows(s):
    c = s.keyspace("windows")
    s.quorate("topic", "create", "events", "partitions=1", "replicas=1")
    create(
        c,
        "c",
        "PROCESSOR",
        "from=topic:events",
        "keys=$key/$n",
        "sum=n",
        "window=1s",
        "time=at",
        "emit=stream:results",
    )
    events = [(key, n) for key in SAMPLES for n in NUMBERS]
    for at in (1, 1000, 2):
        c.pipeline(
            [("Q.TOPIC", "ADD", "events", key, b'{"at":%d,"n":%s}' % (at, n)) for key, n in events]
        )
    await_idle(c, "c")
    results = map(exact_json, wait_until(lambda: field_of_entries(c, "results"), "the results"))
    same({bytes_of(result, "key"): result["n"] for result in results},
         {key + b"/" + n: Decimal(n.decode()) for key, n in events})
    equal(
        [parse_change(text).key for text in field_of_entries(c, "c:late")],
        [key for key, _ in events],
    )


def origin_of_strings(s):
    c = s.cache("strings", "string")
    for key, value in STRINGS.items():
        s.origin.values[key.decode("latin-1")] = value
        c.must("APPEND", key, value + b"!")
        equal(s.origin.values[key.decode("latin-1")], value * 2 + b"!")


def origin_of_objects(s):
    documents, hashes = s.cache("documents", "json"), s.cache("hashes", "hash")
    s.origin.values.update(dict.fromkeys("abch", DOCUMENT))
    documents.must("JSON.NUMINCRBY", "a", "$.seen", 1)
    documents.must(
        "EVAL", "for i = 1, 2 do redis.call('JSON.MERGE', KEYS[i], '$.seen', 1) end", 2, "b", "c"
    )
    for key in "abc":
        equal(exact_json(s.origin.values[key]), exact_json(DOCUMENT) | {"seen": 1})
    for sample in SAMPLES:
        is_text = sample.decode(errors="ignore").encode() == sample
        equal(
            hashes.call("HSET", "h", sample, sample) == 1, is_text, f"the acceptance of {sample!r}"
        )
    written = json.loads(s.origin.values["h"])
    equal(exact_json(written["long"]), exact_json(DOCUMENT)["long"])
    equal([written[text.decode()].encode() for text in TEXTS], TEXTS)


@contextlib.contextmanager
def cached_table(s, name, columns):
    """The server's settings would round floats and escape bytes."""
    space, port = keyspace(s.cluster, name, "single", "replicas=1"), s.origin.server_port + 1
    with Postgres() as database:
        database.sql(f"CREATE TABLE products ({columns});"
                     "ALTER DATABASE postgres SET extra_float_digits = 0;"
                     "ALTER DATABASE postgres SET bytea_output = 'escape'")
        with adapter(s, database, space, port=port):
            s.quorate("origin", "set", name, f"url=http://127.0.0.1:{port}/$suffix", "type=hash",
                      "prefix=product:", "write=through", "conditional=yes", "timeout=60s")
            yield database, space.connect(s.node)


def reloaded(client, key, field):
    client.must("Q.INVALIDATE", key)
    return client.must("HGET", key, field)


def postgres_bytes(s):
    """PostgreSQL's text is UTF-8 without zero bytes, so other texts must be refused."""
    with cached_table(s, "texts", "id text PRIMARY KEY, t text, b bytea") as (database, c):
        for sample in SAMPLES:
            is_text = sample.decode(errors="ignore").encode() == sample and b"\0" not in sample
            for key, field, value, is_valid in (
                (b"product:row", "b", b"\\x" + sample.hex().encode(), True),
                (b"product:row", "t", sample, is_text),
                (b"product:k" + sample, "t", b"value", is_text),
            ):
                reply = c.call("HSET", key, field, value)
                equal(isinstance(reply, int), is_valid, f"the reply {reply!r} to {sample!r}")
                if is_valid:
                    equal(reloaded(c, key, field), value)
            equal(c.must("EXISTS", b"product:k" + sample), is_text)
            stored = database.sql("SELECT encode(b, 'hex'), b = convert_to(t, 'UTF8'), "
                                  "'k'::bytea || b IN (SELECT convert_to(id, 'UTF8') FROM products)"
                                  " FROM products WHERE id = 'row'")
            equal(stored, f"{sample.hex()}|{'t|t' if is_text else 'f|f'}\n")


def postgres_numbers(s):
    columns = "id float8 PRIMARY KEY, n numeric, i bigint, f float8, j json, b jsonb"
    with cached_table(s, "numbers", columns) as (database, c):
        for field, parse, values in (("n", bytes, NUMBERS), ("i", int, [2**63 - 1, -2**63]),
                                     ("f", float, SCORES), ("j", bytes, [DOCUMENT]),
                                     ("b", exact_json, [DOCUMENT])):
            for value in values:
                c.must("HSET", "product:1", field, value)
                equal(parse(reloaded(c, "product:1", field)), parse(value))
        key = f"product:{SCORES[0]}"
        equal(c.must("EXISTS", key), 0)
        database.sql(f"UPDATE products SET id = {SCORES[0]}")
        wait_until(lambda: c.must("HGET", key, "n") == NUMBERS[-1], "the key is invalidated")


def links(s):
    """The first mirror gets the values as changes, and the second mirror by a scan."""
    source, url = s.keyspace("linked"), f"redis://127.0.0.1:{s.node.redis_port}"

    def link(name, mode):
        target = s.keyspace(name, "hash")
        s.quorate("link", "create", name, f"mode={mode}", f"from={url}/linked")
        wait_until(lambda: target.call("GET", "absent") is None, f"{name} is ready")
        return target

    following = link("following", "mirror")
    values = s.fill(source)
    cache = link("caching", "cache")
    equal(cache.must("EXISTS", *values), len(values))
    same(read_values(cache), values)
    scanning = link("scanning", "mirror")
    source.must("JSON.NUMINCRBY", "{s}json", "$.seen", 1)
    for key, value in STRINGS.items():
        source.must("APPEND", key, value)
    source.must("SET", "last", 1)
    for mirror in following, scanning:
        wait_until(lambda m=mirror: m.must("GET", "last"), "the mirror catches up")
        same(read_values(mirror), read_values(source))


def saga_calls(s):
    address, requests = s.calls
    steps = [{"name": "a", "do": f"http://{address}/", "limit_ms": 3600000}]
    command("saga", "define", "s", "-", node=s.node, stdin=json.dumps({"steps": steps}))
    c, inputs = s.node.client(), [*SAMPLES, DOCUMENT]
    for number, text in enumerate(inputs):
        c.must("FCALL", "saga_start", 1, "{saga}", "s", number, text)
    wait_until(lambda: len(requests) >= len(inputs), "all calls")
    bodies = [json.loads(body.decode("latin-1")) for _, body in requests]
    same(
        {int(body["saga"]): body["input"].encode("latin-1") for body in bodies},
        dict(enumerate(inputs)),
    )


def trigger_calls(s):
    address, requests = s.calls
    c, earlier = s.keyspace("posted"), len(requests)
    create(c, "c", "TRIGGER", "from=posted", f"call=http://{address}/")
    values = s.fill(c)
    await_idle(c, "c")
    same(replay(parse_change(body) for _, body in requests[earlier:]), values)


def versions(s):
    c = s.keyspace("eventual", "eventual")
    for sample in SAMPLES:
        c.pipeline([("SET", b"k" + sample, sample), ("SET", "k", sample)])
        answer = s.node.ask(f"/v1/keyspaces/eventual/versions?key=k{quote(sample, safe='')}")
        equal(bytes_of(answer["versions"][0], "value"), sample)
        (node,) = json.loads(s.quorate("why-divergent", "eventual", "k", "--json"))["nodes"]
        expect(b'"%s"' % sample in bytes_of(node, "versions"), f"{sample!r} is not in {node}")


def boundaries(s):
    space, key = keyspace(s.cluster, "ranges", "range", "replicas=1"), b"z\xe9\xc3\xa9"
    last = wait_until(lambda: next((g for g in space.groups() if not g["to"] and g["leader-node"]
                                    and not g["operation"]), None), "the last group is idle")
    s.quorate("group", "split", str(last["id"]), os.fsdecode(b"at=" + key), "--json")
    wait_until(lambda: len(space.groups()) == 4, "the split")
    listed = json.loads(s.quorate("group", "list", "--json"))["groups"]
    expect(key in [bytes_of(group, "from") for group in listed], f"{listed}")


def audit_log(s):
    values = s.fill(s.keyspace("audited"))

    def logged():
        with open(os.path.join(s.cluster.dir, "audit"), "rb") as log:
            return {bytes_of(json.loads(line), "key") for line in log if line.endswith(b"\n")}
    wait_until(lambda: logged() >= set(values), lambda: f"lines for {set(values) - logged()}")


def files(s):
    c, path = s.keyspace("saved"), os.path.join(s.cluster.dir, "saved")
    values = s.fill(c)
    s.quorate("backup", path, "--include", "saved")
    s.quorate("export", f"{path}.rdb", "saved")
    c.must("FLUSHDB")
    s.quorate("restore", path, "saved")
    same(read_values(c), values)
    c.must("FLUSHDB")
    failed, said = command(
        "import", f"{path}.rdb", "--to", f"{s.node.host}:{s.node.redis_port}", "--keyspace", "saved"
    )
    expect(not failed, said)
    same(read_values(c), values)


def from_hex(cell):
    return bytes.fromhex(cell["hex"]) if isinstance(cell, dict) else cell.encode()


def subject_export(s):
    values = s.fill(s.keyspace("people", "single", "subjects=hashtag"))
    keys = exact_json(s.quorate("subject", "export", "people", "s"))["keys"]
    got = {from_hex(each["key"]): each["value"] for each in keys}
    same({key: from_hex(got[key]) for key in STRINGS}, STRINGS)
    for key in (b"{s}hash", b"{s}zset"):
        same(dict(map(from_hex, pair) for pair in got[key]), values[key][1])
    equal(got[b"{s}json"], exact_json(DOCUMENT))


def sql(s):
    values = s.fill(s.keyspace("tables"))

    def select(form, statement):
        return command(
            "sql", "--no-snapshot", "--keyspace", "tables", form, f"SELECT {statement}", node=s.node
        )[1]

    def from_csv(cell):
        return bytes.fromhex(cell[2:]) if cell.startswith("\\x") else cell.encode()
    for decode, rows in (
        (from_hex, lambda text: json.loads(select("--json", text))["rows"]),
        (from_csv, lambda text: list(csv.reader(io.StringIO(select("--exact-csv", text), "")))[1:]),
    ):
        same(dict(map(decode, row) for row in rows("key, value FROM strings")), STRINGS)
        same(
            dict(map(decode, row) for row in rows("field, value FROM hashes")),
            values[b"{s}hash"][1],
        )
        same({decode(member): float(score) for member, score in rows("member, score FROM zsets")},
             {member: float(score) for member, score in values[b"{s}zset"][1].items()})
        equal(exact_json(rows("* FROM documents")[0][-1]), exact_json(DOCUMENT))


CASES = [
    ("the lines of the change feed", change_feed),
    ("the lines of a subscription", subscription),
    ("a published topic", published_topic),
    ("the copies of a view and a trigger", copies),
    ("the argument of a function", functions),
    ("dead letters", dead_letters),
    ("the keys, sums and late records of a processor's windows", windows),
    ("an origin of strings", origin_of_strings),
    ("an origin of documents or hashes", origin_of_objects),
    ("bytes in a PostgreSQL table", postgres_bytes),
    ("numbers in a PostgreSQL table", postgres_numbers),
    ("mirrors and a cache", links),
    ("the HTTP calls of a saga", saga_calls),
    ("the HTTP calls of a trigger", trigger_calls),
    ("the versions of a key in the admin API and in why-divergent", versions),
    ("the boundaries of groups", boundaries),
    ("the keys in the audit log", audit_log),
    ("a backup and an export", files),
    ("the export of a subject", subject_export),
    ("SQL as JSON and as CSV", sql),
]


def body(suite):
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Cluster(os.path.join(suite.dir, "cluster"), nodes=1,
                                              flags=LONG_REQUEST_TIMEOUT, extra_ports=2))
        origin = stack.enter_context(Origin(EXTRA_PORT + cluster.offset))
        calls = stack.enter_context(service())
        cluster.flags += ["--origin-http",
                          f"127.0.0.1:{origin.server_port},127.0.0.1:{origin.server_port + 1}",
                          "--link-to", f"127.0.0.1:{cluster.node(1).redis_port}",
                          "--saga-http", calls[0], "--audit-data", "audited",
                          "--audit-file", os.path.join(cluster.dir, "audit")]
        cluster.start()
        setup = Setup(cluster, origin, calls)
        for claim, case in suite.selected(CASES):
            with suite.case(claim):
                case(setup)


if __name__ == "__main__":
    run("exits", body)
