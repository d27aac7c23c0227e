"""mode=mirror, and what all links share."""
import collections
import contextlib
import itertools
import json
import os
import random
import subprocess
import threading

import redis
from common import equal, eventually, make_keyspaces, make_link, refused

from lib.cluster import Cluster
from lib.patience import administer
from lib.proxy import Proxy
from lib.report import expect, wait_until

FAR = 4_000_000_000_000  # a deadline in milliseconds


def contents(client):
    keys = sorted(client.must("KEYS", "*"))
    return [(key, *client.pipeline([("DUMP", key), ("PEXPIRETIME", key)])) for key in keys]


def await_equal(source, mirror):
    mark = str(random.random()).encode()
    source.must("SET", "mark", mark)
    eventually(mirror, mark, "GET", "mark")
    ours, theirs = contents(source), contents(mirror)
    equal([row[0] for row in theirs], [row[0] for row in ours], "the keys")
    equal([a[0] for a, b in zip(ours, theirs, strict=True) if a != b], [], "the keys that differ")


def write_every_type(client, tag, size):
    members = [f"{i:0100}" for i in range(size)]
    pairs = [word for i, member in enumerate(members) for word in (i, member)]
    for words in [("SET", f"{tag}:string", "x" * size, "PXAT", FAR),
                  ("RPUSH", f"{tag}:list", *members), ("SADD", f"{tag}:set", *members),
                  ("ZADD", f"{tag}:zset", *pairs), ("HSET", f"{tag}:hash", *pairs),
                  ("JSON.SET", f"{tag}:json", "$", json.dumps({"a": members})),
                  *(("XADD", f"{tag}:stream", "*", "f", member) for member in members[:60]),
                  ("XGROUP", "CREATE", f"{tag}:stream", "g", 0), ("PFADD", f"{tag}:hll", *members)]:
        client.must(*words)


def change_every_type(client, tag):
    for words in [("SETRANGE", f"{tag}:string", 2, "yy"), ("SPOP", f"{tag}:set", 2),
                  ("LMOVE", f"{tag}:list", f"{tag}:other", "LEFT", "RIGHT"),
                  ("LSET", f"{tag}:list", 1, "set"), ("LTRIM", f"{tag}:list", 1, -2),
                  ("ZINCRBY", f"{tag}:zset", "0.1", "new"), ("ZPOPMAX", f"{tag}:zset"),
                  ("HEXPIRE", f"{tag}:hash", 5000, "FIELDS", 1, 1), ("HDEL", f"{tag}:hash", 2),
                  ("EXPIRE", f"{tag}:zset", 5000), ("JSON.ARRPOP", f"{tag}:json", "$.a"),
                  ("XREADGROUP", "GROUP", "g", "c", "COUNT", 2, "STREAMS", f"{tag}:stream", ">"),
                  ("XADD", f"{tag}:stream", "MAXLEN", 30, "*", "f", "v"),
                  ("RENAME", f"{tag}:set", f"{tag}:renamed"),
                  ("EVAL", "redis.call('SET', KEYS[1], redis.call('TIME')[2])", 1, f"{tag}:time")]:
        client.must(*words)


def every_type(a, b):
    make_keyspaces(a, b, "types")
    with a.connect("types") as source, b.connect("types") as mirror:
        write_every_type(source, "small", 5)
        write_every_type(source, "large", 4000)
        make_link(a, b, "types", "mirror")
        await_equal(source, mirror)
        write_every_type(source, "later", 600)
        for tag in ("small", "large", "later"):
            change_every_type(source, tag)
        await_equal(source, mirror)
        equal(b.link("types")["scans"], 1, "the scans")
        for words in (("SET", "k", "v"), ("FLUSHALL",), ("MSET", "a", 1, "b", 2), ("DEL", "mark"),
                      ("EVAL", "return redis.call('SET', KEYS[1], 1)", 1, "k")):
            refused(mirror.call(*words), "READONLY")
        equal(mirror.must("EVAL", "return redis.call('LLEN', KEYS[1])", 1, "small:other"), 1,
              "a read")
        table = b.quorate("link", "status")
        expect(all(word in table for word in ("lag", "unsent", "last contact", "following")), table)
        expect(sum(n.metric("link_changes_total") for n in b.nodes) > 0, "no change is counted")
        b.refuses("link drop", "ks", "drop", "types", "--yes")
        b.quorate("link", "drop", "types")
        equal(source.must("Q.FEED", "SUBSCRIPTIONS"), [], "the source's subscriptions")
        eventually(mirror, "OK", "SET", "k", "v")


def lost_changes(a, b):
    make_keyspaces(a, b, "lost")
    make_link(a, b, "lost", "mirror", "backlog=1mb")
    with a.connect("lost") as source:
        source.must("SET", "removed", 1)
        with b.connect("lost") as mirror:
            await_equal(source, mirror)
        b.kill_all()
        source.must("DEL", "removed")
        for i in range(30):
            source.must("SET", f"{{one}}:{i}", os.urandom(60_000))
        b.start()
        with b.connect("lost") as mirror:
            await_equal(source, mirror)
            expect("backlog" in b.link("lost")["scan-reason"], f"{b.link('lost')}")
            source.must("FLUSHDB")
            await_equal(source, mirror)
            source.must("SELECT", 3)
            source.must("SET", "elsewhere", 1)
            wait_until(lambda: b.link("lost")["unmirrored-keys"] == 1, "the key is reported",
                       every=0.5)
            b.refuses("only database 0", "link", "switch", "lost", f"back={b.url('lost')}",
                      "back-credentials=mirror")
    b.quorate("link", "drop", "lost")


def oversized(a, b):
    make_keyspaces(a, b, "huge")
    with a.connect("huge") as source, b.connect("huge") as mirror:
        make_link(a, b, "huge", "mirror")
        for _ in range(20):
            source.must("RPUSH", "{h}:list", os.urandom(1 << 20))
        source.must("SET", "{h}:string", os.urandom(9 << 20))
        eventually(mirror, 9 << 20, "STRLEN", "{h}:string")
        equal(b.link("huge")["scans"], 1, "the scans before the rename")
        source.must("RENAME", "{h}:list", "{h}:renamed")
        eventually(mirror, 20, "LLEN", "{h}:renamed")
        expect("too large" in b.link("huge")["scan-reason"], f"{b.link('huge')}")
        equal(mirror.must("LINDEX", "{h}:renamed", 19), source.must("LINDEX", "{h}:renamed", 19),
              "it")
    b.quorate("link", "drop", "huge")
    for side in (a, b):
        administer(side, "ks", "drop", "huge", "--yes")


def damaged_change(a, b):
    """The source has no TLS, so that a relay can turn one document into invalid JSON."""
    def damage(data):
        return data.replace(b'{"damaged":1}', b'{"damaged":1]')

    b.make_keyspace("damaged", "partitions=hash:2")
    with Cluster(os.path.join(a.dir, "plain"), 1) as plain:
        plain.start()
        node, port = plain.node(1), a.relay_ports[0]
        with contextlib.closing(Proxy(port, (node.host, node.redis_port), damage)), \
                node.client() as source, b.connect("damaged") as mirror:
            b.quorate("link", "create", "damaged", f"from=redis://127.0.0.1:{port}/default",
                      "mode=mirror")
            await_equal(source, mirror)
            before = contents(mirror)
            source.pipeline([("MULTI",), ("SET", "a", 1), ("SET", "b", 1),
                             ("JSON.SET", "document", "$", '{"damaged":1}'), ("EXEC",)])
            wait_until(lambda: "a change is malformed" in b.link("damaged")["error"],
                       lambda: f"{b.link('damaged')}", every=0.1)
            equal(b.link("damaged")["state"], "retrying", "the state")
            equal(contents(mirror), before, "the mirror's previous copy")
            expect(all(n.serving() for n in b.nodes), "a node of the mirror has stopped")
            source.must("JSON.SET", "document", "$.damaged", 2)
            await_equal(source, mirror)
            b.quorate("link", "drop", "damaged")


class Writer(threading.Thread):
    """Appends each number to two lists in one transaction, on whichever side accepts that."""

    def __init__(self, sides, keyspace, number):
        super().__init__(daemon=True)
        self.sides, self.keyspace, self.number = sides, keyspace, number
        self.acknowledged, self.by_side, self.is_stopped = [], collections.Counter(), False
        self.start()

    def run(self):
        values = itertools.count()
        while not self.is_stopped:
            side = random.choice(self.sides)
            try:
                client = side.library(self.keyspace, random.choice(side.nodes))
                while not self.is_stopped:
                    value = f"{self.number}.{next(values)}"
                    for words in (("MULTI",), ("RPUSH", "first", value),
                                  ("RPUSH", "second", value)):
                        client.execute_command(*words)
                    self.acknowledged.append((value.encode(), client.execute_command("EXEC")[0]))
                    self.by_side[side] += 1
            except (redis.RedisError, OSError):
                threading.Event().wait(0.05)  # as a client backs off


def switch_under_load(a, b):
    make_keyspaces(a, b, "orders")
    make_link(a, b, "orders", "mirror")
    writers = [Writer((a, b), "orders", i) for i in range(3)]

    def await_writes(side):
        wanted = sum(w.by_side[side] for w in writers) + 40
        wait_until(lambda: sum(w.by_side[side] for w in writers) >= wanted, "the side takes writes")

    def kill_runner(side):
        node = next((n for n in side.nodes if n.metric("links")), side.nodes[-1])
        node.kill9()
        node.start()

    def has_switched(mirror, source):
        return not mirror.link("orders") and source.link("orders")["state"] == "following"

    try:
        await_writes(a)
        said = b.quorate("link", "switch", "orders", f"back={b.url('orders')}",
                         "back-credentials=mirror")
        expect("switched" in said, said)
        source, mirror = b, a
        for victim in ("the mirror's runner", "the source", "all"):
            await_writes(source)
            mirror.await_state("orders", "following")
            with subprocess.Popen(mirror.words("link", "switch", "orders")) as command, \
                    mirror.connect("orders") as watcher:
                wait_until(lambda: b"following" not in sum(watcher.must("Q.LINK", "STATUS",
                                                                        "orders"), []),
                           "the switch has begun", every=0.002)
                command.kill()
            if victim == "the mirror's runner":
                kill_runner(mirror)
            for side in {"the source": [source], "all": [a, b]}.get(victim, []):
                side.kill_all()
            a.start()
            b.start()
            source, mirror = mirror, source
            await_writes(source)
            mirror.await_state("orders", "following")
            expect(has_switched(source, mirror), f"after the death of {victim}")
    finally:
        for w in writers:
            w.is_stopped = True
        for w in writers:
            w.join()
    with source.connect("orders") as ours, mirror.connect("orders") as theirs:
        await_equal(ours, theirs)
        stored = ours.must("LRANGE", "first", 0, -1)
        equal(ours.must("LRANGE", "second", 0, -1), stored, "the second list")
    acknowledged = [pair for w in writers for pair in w.acknowledged]
    equal([v for v, length in acknowledged if stored[length - 1:length] != [v]], [],
          "the lost writes")
    equal(mirror.link("orders")["scans"], 0, "the scans of the reversed link")
    print(f"    {len(acknowledged)} acknowledged transactions over 4 switches")
    mirror.quorate("link", "drop", "orders")


def promotion(a, b):
    make_keyspaces(a, b, "saved")
    make_link(a, b, "saved", "mirror")
    with a.connect("saved") as source, b.connect("saved") as mirror:
        source.must("SET", "short", 1, "PX", 4000)
        await_equal(source, mirror)
        b.refuses("the source answers", "link", "promote", "saved")
        a.kill_all()
        expect(b.await_state("saved", "retrying")["error"], "the failure has no text")
        eventually(mirror, None, "GET", "short")
        equal(mirror.must("DBSIZE"), 2, "the rows, with the expired one")
        status = subprocess.run(b.words("status"), capture_output=True, text=True, check=False)
        expect("link saved keeps failing" in status.stdout, status.stdout)
        place = b.link("saved")["place"]
        expect(f"the last place applied is {place}" in b.quorate("link", "promote", "saved"), place)
        mirror.must("SET", "after", 1)
        eventually(mirror, 2, "DBSIZE")
    a.start()
    words = ("link", "create", "saved", f"from={b.url('saved')}", "mode=mirror",
             "credentials=mirror")
    a.refuses("not empty", *words)
    make_link(b, a, "saved", "mirror", "replace=yes")
    with b.connect("saved") as source, a.connect("saved") as mirror:
        await_equal(source, mirror)
    a.quorate("link", "drop", "saved")


def refusals(a, b):
    """The fixture sets --link-to, --link-credentials and --link-ca."""
    make_keyspaces(a, b, "checked")
    a.make_keyspace("eventual", "consistency=eventual", "partitions=hash:1")
    url = a.url("checked")
    for text, *options in [
            ("--link-to", f"from={b.url('checked')}", "credentials=mirror"),
            ("WRONGPASS", f"from={url}", "credentials=wrong"),
            ("cannot read the credentials", f"from={url}", "credentials=missing"),
            ("the name of a file", f"from={url}", "credentials=../audit"),
            ("no password", f"from={url.replace('//', '//user:secret@')}"),
            ("https://HOST:PORT/BUCKET", "from=s3://bucket"),
            ("LINK", f"from={url.replace('rediss', 'redis')}", "credentials=mirror"),
            ("LINK", f"from={a.url('missing')}", "credentials=mirror"),
            ("linearizable", f"from={a.url('eventual')}", "credentials=mirror"),
            ("has no option stale=", f"from={url}", "stale=1s"),
            ("no keyspace", f"from={url}", "into=missing")]:
        b.refuses(text, "link", "create", "checked", "mode=mirror", *options)
    equal(b.link("checked"), None, "the link after the refusals")
    with b.connect("checked", user="mirror") as client:
        refused(client.call("Q.LINK", "CREATE", "checked", f"from={url}", "mode=mirror"), "NOPERM")
        refused(client.call("Q.LINK", "HELLO", 2, "mirror", "0" * 32, 16), "version 1")
    with b.connect("checked") as client:
        refused(client.call("Q.LINK", "CREATE", "checked", "form=rediss://user:secret@a:1/x"),
                "no option 'form'")
    make_link(a, b, "checked", "mirror")
    with open(b.audit, encoding="utf-8") as log:
        records = log.read()
    expect("create checked" in records, "the audit log lacks the link")
    expect("user:secret" not in records, "the audit log has the password of a URL")
    with a.connect("checked") as source, b.connect("checked") as mirror:
        await_equal(source, mirror)
        administer(a, "ks", "drop", "checked", "--yes")
        a.make_keyspace("checked")
        wait_until(lambda: "created again" in b.link("checked")["error"],
                   lambda: f"{b.link('checked')}",
                   every=0.1)
        equal(mirror.must("DBSIZE"), 1, "the keys of the mirror")
    expect("Q.FEED UNSUBSCRIBE" in b.quorate("link", "drop", "checked"), "the source was reached")


def restored(a, b):
    make_keyspaces(a, b, "backed")
    make_link(a, b, "backed", "mirror")
    with a.connect("backed") as source:
        with b.connect("backed") as mirror:
            write_every_type(source, "t", 5)
            await_equal(source, mirror)
        folder = os.path.join(b.dir, "backup")
        b.quorate("backup", folder)
        b.quorate("link", "drop", "backed")
        administer(b, "ks", "drop", "backed", "--yes")
        b.quorate("restore", folder, "backed")
        source.must("DEL", "t:list")
        b.await_state("backed", "restored")
        with b.connect("backed") as mirror:
            equal(mirror.must("LLEN", "t:list"), 5, "the restored list")
            refused(mirror.call("SET", "k", "v"), "LINK", "restored")
            refused(mirror.call("Q.EXPLAIN", "SET", "k", "v"), "LINK", "restored")
            equal(source.must("Q.FEED", "SUBSCRIPTIONS"), [],
                  "the subscriptions before the confirmation")
            make_link(a, b, "backed", "mirror")
            await_equal(source, mirror)
            refused(mirror.call("SET", "k", "v"), "READONLY")
    b.quorate("link", "drop", "backed")


CASES = [
    ("a mirror has every type with its deadlines, and refuses writes", every_type),
    ("a lost backlog or a flush causes a new scan", lost_changes),
    ("an oversized change causes a new scan", oversized),
    ("a malformed change stops the link, and the mirror keeps its copy", damaged_change),
    ("a switch under load loses nothing through kill -9", switch_under_load),
    ("a mirror is promoted after the loss of its source", promotion),
    ("links are checked against the allow-list, the login and the source's identity", refusals),
    ("a restored link does not dial until it is confirmed", restored),
]
