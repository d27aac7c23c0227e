"""What the last replica keeps after it has lost rows."""

import os
from contextlib import closing
from functools import partial
from pathlib import Path

from recovery_site import RecoverySite

from lib.cluster import run_limited
from lib.recover import command, losses, recover
from lib.report import expect, wait_until
from lib.tables import damage_checkpoint_records, damage_store, damage_table, load_beyond_log
from lib.topics import equal

LONG_SCRIPT = "for i = 1, 300000 do redis.call('INCR', KEYS[1]) end"


def empty_the_log(site):
    site.stop_all()
    recover(site.nodes)
    site.wait_ready()


def dependent_tail(directory, is_offline):
    members = [os.urandom(300) for _ in range(2000)]
    with RecoverySite(directory, 1) as site:
        site.begin()
        site.must("SADD", "{a}big", *members)
        site.must("SADD", "{a}intact", *members[:3])
        empty_the_log(site)
        site.must("EVAL", LONG_SCRIPT, 1, "{a}count")
        site.must("SINTERSTORE", "{a}intact", "{a}intact", "{a}big")
        site.must("SADD", "{a}big", "new")
        script = "redis.call('SADD', KEYS[1], #redis.call('SMEMBERS', KEYS[2]))"
        site.must("EVAL", script, 2, "{a}intact", "{a}big")
        site.kill_all()
        node = site.node(1)
        damage_store(node, 0.5)
        if is_offline:
            said = str(losses(recover([node]), "damaged"))
        else:
            Path(node.dir, "accept-loss").touch()
            site.start()
            said = node.log_since_start()
        expect("log entries are lost" in said, said)
        for _ in range(2):
            site.await_reply(3, "SCARD", "{a}intact")
            equal(site.must("GET", "{a}count"), b"300000")
            equal(site.must("EXISTS", "{a}big"), 0)
            site.kill_all()
            site.start()


def damage_at(node, text):
    """Damages the block with that text in the newest table that has the text."""
    tables = {path: path.read_bytes() for path in Path(node.dir, "store").glob("*.sst")}
    path = max(path for path, data in tables.items() if text in data)
    damage_table(path, tables[path].rindex(text))
    Path(node.dir, "store.mend").mkdir(exist_ok=True)
    Path(node.dir, "store.mend", str(int(path.stem))).touch()


def accept_damage(site, *values):
    site.kill_all()
    node = site.node(1)
    for value in values:
        damage_at(node, value[100:120])
    Path(node.dir, "accept-loss").touch()
    site.start()


def independent_tail(directory):
    rows = {f"k{i:03}": os.urandom(1000) for i in range(300)}
    members = [os.urandom(300) for _ in range(500)]
    with RecoverySite(directory, 1) as site:
        site.begin()
        for key, value in rows.items():
            site.must("SET", key, value)
        site.must("SADD", "big", *members)
        empty_the_log(site)
        site.must("SADD", "big", *members, "new")
        site.must("SET", "k100", "new", "EX", 9999)
        for key in rows:
            site.must("APPEND", key, "+")
        site.must("SUNIONSTORE", "canary", "big")
        site.kill_all()
        # The set's first and last pages share their blocks with other rows.
        tables = b"".join(map(Path.read_bytes, sorted(Path(site.node(1).dir).glob("store/*.sst"))))
        members.sort(key=lambda member: tables.rfind(member[100:120]))
        accept_damage(site, rows["k100"], rows["k200"], members[250])
        rows["k100"] = b"new"
        left = {key: value for key in rows if (value := site.must("GET", key))}
        equal(left, {key: rows[key] + b"+" for key in left})
        expect("k100" in left and "k200" not in left and len(left) > 250, list(left))
        equal(site.must("EXISTS", "canary", "big"), 1)


def interrupted_repair(directory):
    """The kill comes when the damaged table has gone, and its readable rows are not back."""
    values = [os.urandom(1000) for _ in range(100)]
    with RecoverySite(directory, 1) as site:
        site.begin()
        site.add_keyspace("data", "partitions=range")
        for key, value in enumerate(values):
            site.must("SET", key, value, keyspace="data")
        empty_the_log(site)
        site.must("APPEND", 50, "+", keyspace="data")
        site.kill_all()
        node = site.node(1)
        damage_at(node, values[50][100:120])
        Path(node.dir, "accept-loss").touch()
        rows = [f"-P{node.dir}/store.mend/{number}.sst" for number in range(3)]
        killer = ["strace", "-f", *rows, "-e", "inject=openat:signal=KILL"]
        expect("SIGKILL" in run_limited(killer + node.command()).stderr, "no kill")
        site.start()
        equal(site.must("GET", 50, keyspace="data"), None)
        equal(site.must("DBSIZE", keyspace="data"), len(site.scan("data")))


def block_of_many_partitions(directory):
    value = os.urandom(120)
    with RecoverySite(directory, 1) as site:
        site.begin()
        for key in range(100):
            site.must("SET", key, os.urandom(1000))
        for number in range(10):
            site.add_keyspace(f"empty{number}", "partitions=hash:1")
        site.add_keyspace("last", "partitions=hash:1")
        site.must("SET", "k", value, keyspace="last")
        empty_the_log(site)
        accept_damage(site, value)
        said = site.node(1).log_since_start()
        expect("partition 3 (slots 0-16383)" in said and "more partitions" in said, said)


def independent_objects(directory):
    def status_of(*request):
        with closing(site.s3_connection()) as connection:
            return site.try_s3(connection, *request).status

    rows = {f"/files/k{i:03}": os.urandom(1000) for i in range(100)}
    with RecoverySite(directory, 1) as site:
        site.begin()
        site.must_s3("PUT", "/files")
        for path, body in rows.items():
            site.must_s3("PUT", path, body)
        empty_the_log(site)
        equal(status_of("PUT", "/files/k060", b"refused", {"if-none-match": "*"}), 412)
        for name in "k030", "k099":
            site.must_s3("PUT", f"/files/{name}", b"new")
        accept_damage(site, rows["/files/k030"], rows["/files/k060"])
        for name in "k030", "k099":
            equal(site.must_s3("GET", f"/files/{name}").body, b"new")
        equal(status_of("GET", "/files/k060"), 404)


def lost_changes(directory, begin, read):
    values = [os.urandom(1000) for _ in range(400)]
    with RecoverySite(directory, 1) as site:
        site.begin()
        site.must("Q.FEED", *begin)
        start = site.must("Q.FEED", *read, 0)[0]
        for value in values:
            site.must("SET", "k", value)
        empty_the_log(site)
        accept_damage(site, values[200])
        reply = site.redis("Q.FEED", *read, start, "COUNT", 1000)
        expect("TOOLATE" in str(reply), f"the reader learns of no gap: {str(reply)[:80]}")


def lost_history(directory):
    values = [os.urandom(1000) for _ in range(400)]
    with RecoverySite(directory, 1) as site:
        site.begin()
        site.add_keyspace("data", "partitions=hash:1", "history=1h")
        for key, value in enumerate(values):
            site.must("SET", key, value, keyspace="data")
        seconds, micros = map(int, site.must("TIME", keyspace="data"))
        for key in range(len(values)):
            site.must("SET", key, "new", keyspace="data")
        empty_the_log(site)
        accept_damage(site, values[200])
        reply = site.redis("AT", f"ts:{seconds}.{micros:06}", "GET", 200, keyspace="data")
        expect("NOHISTORY" in str(reply), reply)


def lost_view_source(directory):
    values = [os.urandom(1000) for _ in range(100)]
    with RecoverySite(directory, 1) as site:
        site.begin()
        site.add_keyspace("sums", "partitions=hash:1")
        for i, value in enumerate(values):
            site.must("HSET", f"h{i}", "n", 1, "padding", value)
        empty_the_log(site)
        site.quorate("view", "create", "v", "from=default/h", "into=sums", "keys=all", "sum=n")
        site.await_reply(b"100", "HGET", "all", "n", keyspace="sums")
        site.stop_all()
        accept_damage(site, values[50])
        left = len(site.must("KEYS", "h*"))
        site.await_reply(b"%d" % left, "HGET", "all", "n", keyspace="sums")


def lost_erasure_mark(directory):
    values = [os.urandom(1000) for _ in range(100)]
    with RecoverySite(directory, 1) as site:
        site.begin()
        site.add_keyspace("data", "partitions=hash:1", "subjects=hashtag")
        site.must("Q.FEED", "BEGIN", keyspace="data")
        for value in values:
            site.must("SET", "k{1}", value, keyspace="data")
        site.quorate("subject", "erase", "data", "1", "--yes")
        site.quorate("subject", "hold", "data", "2", "case")
        comment = bytes(byte | 128 for byte in os.urandom(30000))  # shares the mark's block
        site.must("SCRIPT", "LOAD", b"return 1 --" + comment, keyspace="data")
        empty_the_log(site)
        accept_damage(site, comment)
        status = site.output("subject", "status", "data", "1")
        expect("NOT purged" in status, status)


def eventual_tail(directory):
    with RecoverySite(directory) as site:
        site.begin()
        load_beyond_log(site, "consistency=eventual")
        site.await_reply("OK", "SET", "new", "v", keyspace="data")
        site.kill_all()
        damage_store(site.node(1), 0.5)
        expect("after its last checkpoint" in command(site.node(1), "plan"), "the plan is silent")


def damaged_stash(directory):
    with RecoverySite(directory) as site:
        site.begin()
        rows = load_beyond_log(site)
        site.node(3).kill9()
        script = "if not redis.call('GET', KEYS[1]) then redis.call('DEL', KEYS[2]) end return 1"
        site.await_reply(1, "EVAL", script, 2, "k50", "k51", keyspace="data")
        site.kill_all()
        node = site.node(1)
        damage_at(node, rows["k10"][100:120])
        node.start()
        wait_until(lambda: "node starts" in node.log_since_start(), "a start")
        node.kill9()
        damage_at(node, rows["k50"][100:120])
        recover([node])
        site.wait_ready()
        expect(site.values("data", ["k50", "k51"]) == [None, rows["k51"]], "wrong keys")


def lost_checkpoint_record(directory, starts_first, is_encrypted=False):
    with RecoverySite(directory, is_encrypted=is_encrypted) as site:
        site.begin()
        rows = load_beyond_log(site)
        site.kill_all()
        node = site.node(1)
        damage_checkpoint_records(node, is_encrypted)
        if starts_first:
            node.start()
            wait_until(lambda: "node starts" in node.log_since_start(), "a start")
            node.kill9()
        expect("store.quarantine-" in command(node, "plan"), "the plan is silent")
        equal(list(Path(node.dir).glob("*quarantine*")), [])
        recover([node], "--empty-lost")
        site.await_reply("OK", "SET", "k", "v", keyspace="data")
        node.terminate()
        kept = b"".join(p.read_bytes() for p in Path(node.dir).glob("store.quarantine-1/*.sst"))
        expect(len(kept) > 0.9 * sum(map(len, rows.values())), f"{len(kept)} bytes are kept")
        readable = sum(value[999:1040] in kept for value in rows.values())
        expect(readable == 0 if is_encrypted else readable > 90, f"{readable} values are readable")


CASES = [
    ("lost rows of many partitions are all announced", block_of_many_partitions),
    ("writes to lost keys do not end the replay", independent_tail),
    ("writes to lost objects do not end the replay", independent_objects),
    ("an interrupted repair remembers the lost rows", interrupted_repair),
    ("a feed reports its lost rows", partial(lost_changes, begin=["BEGIN"], read=["READ"])),
    (
        "a subscription reports its lost rows",
        partial(lost_changes, begin=["SUBSCRIBE", "s", "k"], read=["FETCH", "s"]),
    ),
    ("a read of the past meets no lost rows", lost_history),
    ("a view is rebuilt without the lost rows", lost_view_source),
    ("an erasure stays known despite lost rows", lost_erasure_mark),
    ("the plan names an eventual replica's writes after lost rows", eventual_tail),
    ("the log is not replayed over a stash that has lost rows", damaged_stash),
    (
        "a recovery applies no entry that depends on a lost row",
        partial(dependent_tail, is_offline=True),
    ),
    (
        "accept-loss applies no entry that depends on a lost row",
        partial(dependent_tail, is_offline=False),
    ),
    (
        "rows without a checkpoint record stay after a start",
        partial(lost_checkpoint_record, starts_first=True),
    ),
    (
        "rows without a checkpoint record stay encrypted",
        partial(lost_checkpoint_record, starts_first=False, is_encrypted=True),
    ),
]
