"""Write-through and write-behind."""
import json
import os
from concurrent.futures import ThreadPoolExecutor

from common import BY_NAME, Origin, Roaming, await_delivery, connect, equal, pairs, pending, refused

from lib.keyspaces import Keyspace
from lib.patience import administer
from lib.report import expect, wait_until


def through(s):
    space = s.cache("through", "write=through")
    writer, reader = connect(space, s.cluster.nodes[0]), connect(space, s.cluster.nodes[1])
    s.origin.values.update(n=b"1", gone=b"x", r0=b"moved")
    many = [word for i in range(8) for word in (f"k{i}", i)]
    for command, values in (
            (("INCR", "n"), {"n": b"2"}), (("DEL", "gone"), {"gone": None}),
            (("MSET", *many), {"k0": b"0", "k7": b"7"}),
            (("MSETEX", 4, "k1", "e", "k2", "e", "k3", "e", "k4", "e", "EX", 60),
             {"k1": b"e", "k4": b"e"}),
            *((("COPY", f"r{i}", f"r{i + 1}"), {f"r{i + 1}": b"moved"}) for i in range(4)),
            (("EVAL", "return redis.call('SET', 'undeclared', 's')", 0), {"undeclared": b"s"})):
        writer.must(*command)
        equal({key: s.origin.values.get(key) for key in values}, values,
              f"the origin after {command[0]}")
    for i in range(4):
        refused(writer.call("RENAME", f"r{i}", f"r{i + 1}"), "the delete of a rename")
    equal(writer.pipeline([("MULTI",), ("SET", "m", 1), ("INCR", "m"), ("PING",), ("EXEC",)])[-1],
          ["OK", 2, "PONG"])
    equal((s.origin.values["m"], s.origin.requests["PUT", "m"]), (b"2", 1), "the value and PUTs")
    expire_all = "for _, key in ipairs(KEYS) do %s redis.call('EXPIRE', key, -1) end"
    refused(writer.call("EVAL", expire_all % "", 8, *many[::2]), "has to write a key")
    refused(writer.call("EVAL", expire_all % "redis.call('APPEND', key, '')", 8, *many[::2]),
            "the expiry time has passed")
    puts = s.origin.requests["PUT", "k7"]
    equal(writer.pipeline([("MULTI",), ("EXPIRE", "k7", 60), ("SETNX", "k7", "x"), ("EXEC",)])[-1],
          [1, 0])
    equal(s.origin.requests["PUT", "k7"], puts, "the PUTs after a change of the expiry")
    refused(writer.call("MSET", *(w for i in range(8) for w in (f"half{i}", i)), "..", 1), "'..'")
    equal(writer.must("KEYS", "half*"), [], "the keys of a refused MSET")
    equal(s.origin.values["k0"], b"0", "the origin after an expiry")
    s.origin.statuses["n"] = 422
    misses = s.total("origin_misses_total")
    with s.origin.held():
        writer.send("SET", "n", "refused")
        s.origin.await_request("PUT", "n", 2)
        reader.send("GET", "n")
        wait_until(lambda: s.total("origin_misses_total") > misses, "the reader waits")
        del s.origin.statuses["n"]
    refused(writer.receive(), "ORIGIN the origin refused", "422")
    equal(reader.receive(), b"2")


def through_concurrently(s):
    space = s.cache("counter", "write=through", configuration="single")
    clients = [connect(space, node) for node in s.cluster.nodes]

    def count(client):
        for _ in range(10):
            reply = client.must("INCR", "n")
            expect(int(s.origin.values["n"]) >= reply, "the origin has each acknowledged write")
    with ThreadPoolExecutor(len(clients)) as pool:
        list(pool.map(count, clients))
    equal(s.origin.values["n"], b"30", "the origin's value")


def through_silence(s):
    with Origin(s.ports[2]) as origin:
        space = s.cache("silent", "write=through", "timeout=300ms", url=origin.url,
                        configuration="single")
        client = connect(space)
        origin.statuses["k"] = 503
        refused(client.call("SET", "k", "v"), "UNKNOWN", "delivery continues")
        refused(client.call("GET", "k"), "ORIGIN", "not confirmed")
        s.set_origin(space, "write=through", url=origin.url)
        origin.statuses.clear()
        equal(client.call("GET", "k"), b"v")
        equal(origin.values, {"k": b"v"}, "the origin")


def behind(s):
    space = s.cache("behind", "write=behind", "pending-max=3", configuration="single")
    client = connect(space)
    s.origin.values.update(deleted=b"x", kept=b"y")
    s.origin.versions["ahead"] = 9 * 10**18
    with s.origin.held():
        client.must("SET", "k", "first")
        s.origin.await_request("PUT", "k")
        equal(client.pipeline([("SET", "k", "second"), ("SET", "k", "third"), ("DEL", "deleted"),
                               ("GET", "deleted"), ("SET", "ahead", "v"), ("Q.INVALIDATE", "k"),
                               ("GET", "k")]), ["OK", "OK", 0, None, "OK", 0, b"third"])
        refused(client.call("SET", "fourth", "v"), "OVERLOADED", "limit=origin.pending")
        refused(client.call("FLUSHALL"), "ORIGIN", "would lose")
    await_delivery(space)
    equal(s.origin.values, {"k": b"third", "kept": b"y", "ahead": b"v"}, "the origin")
    equal(s.origin.requests["PUT", "k"], 2, "the PUTs of three writes")
    equal(client.call("KEYS", "*"), [b"ahead"])
    equal(client.pipeline([("GET", "kept"), ("Q.INVALIDATE", "kept"), ("GET", "k"), ("FLUSHDB",)]),
          [b"y", 1, b"third", "OK"])
    equal(pending(client), 0, "the pending writes after an invalidation and a flush")
    s.origin.statuses["bad"] = 422
    client.must("SET", "bad", "v")
    wait_until(lambda: "422" in s.show(space)["error"], "the refusal is shown")
    equal(client.call("GET", "bad"), b"v")
    refusal = s.fails("origin", "drop", space.name)
    expect("--force" in refusal, f"a drop would lose the write: {refusal}")
    s.set_origin(space, "write=behind", "on-refusal=drop")
    client.must("SET", "bad", "again")
    await_delivery(space)
    equal(client.call("DBSIZE"), 0)
    administer(s.cluster, "origin", "drop", space.name)
    refused(client.call("Q.ORIGIN", "SHOW"), "no origin")


def pending_keys_stay(s):
    with Origin(s.ports[3]) as origin:
        space = s.keyspace("pinned", "single", "maxmemory=2mb", "policy=allkeys-lru")
        s.set_origin(space, "write=behind", "prefix=p:", "ttl=100ms", url=origin.url)
        client = Roaming(space)
        values = {f"p:{i}": b"%d" % i * 500 for i in range(40)}
        origin.statuses[None] = 503
        client.pipeline([("SET", key, value, "PX", 1) for key, value in values.items()])
        client.must("SET", "clock", "x", "PX", 200)
        wait_until(lambda: not client.must("EXISTS", "clock"), "the ttl has passed")
        client.pipeline([("SET", f"filler{i}", "x" * 20_000) for i in range(300)])
        wait_until(lambda: len(client.must("KEYS", "filler*")) < 150, "keys are evicted")
        s.split_one(space)
        equal(client.must("MGET", *values), list(values.values()))
        origin.statuses.clear()
        await_delivery(space)
        equal(origin.values, values, "the origin")
        wait_until(lambda: not client.must("KEYS", "p:*"), "delivered keys expire")
        equal(client.must("MGET", *values), list(values.values()))


def one_failing_key(s):
    with Origin(s.ports[3]) as origin:
        space = s.cache("poisoned", "write=behind", "type=hash", url=origin.url)
        client = connect(space)
        origin.values.update(bad=b"{}", other=b'{"f": "v"}')
        refused(client.call("HSET", "other", "f", b"\xff"), "UTF-8")
        client.must("HGETALL", "bad")
        origin.statuses["bad"] = 409
        client.must("HSET", "bad", "f", "v")
        origin.await_request("PUT", "bad", count=7)
        equal(s.total("origin_breakers_open"), 0, "the open circuit breakers")
        equal(client.call("HGET", "other", "f"), b"v")
        warning = "the origin of keyspace poisoned does not accept pending writes"
        wait_until(lambda: warning in s.cluster.quorate("status"), "status warns", every=0.2)
        origin.statuses.clear()
        await_delivery(space)
        wait_until(lambda: warning not in s.cluster.quorate("status"), "it ends", every=0.2)


def with_other_features(s):
    space = s.cache("combined", "write=behind", "type=hash", "prefix=p:", configuration="single")
    client = connect(space)
    client.must("Q.FEED", "SUBSCRIBE", "reader", "p:", "BACKLOG", "1mb")
    client.must("FT.CREATE", "numbers", "SCHEMA", "n", "NUMERIC")
    client.must("HSET", "p:1", "n", 1)
    await_delivery(space)
    equal([change[1] for change in client.must("Q.FEED", "FETCH", "reader", 0)[1]], [b"hset"])
    refused(client.call("FT.DROPINDEX", "numbers", "DD"), "with DD")
    client.must("EXISTS", "p:absent")
    dump = os.path.join(s.cluster.dir, "combined.rdb")
    equal(json.loads(s.cluster.quorate("export", dump, "combined", "--json"))["keys"], 1)
    with s.origin.held():
        refused(client.pipeline([("HSET", "p:1", "n", str(n) * 400_000) for n in range(4)])[-1],
                "feed.backlog")
    await_delivery(space)
    equal(client.call("Q.INVALIDATE", "p:1"), 1)
    refused(client.call("HGET", "p:1", "n"), "feed.backlog")


def restored(s):
    space = s.cache("saved", "write=behind")
    client = connect(space)
    s.origin.values.update(uncached=b"u", deleted=b"d")
    s.origin.statuses.update(k=422, deleted=422, overtaken=422)
    client.pipeline([("SET", "k", "v"), ("DEL", "deleted"), ("SET", "overtaken", "old")])
    s.origin.await_request("PUT", "k")
    folder = os.path.join(s.cluster.dir, "backup")
    s.cluster.quorate("backup", folder)
    administer(s.cluster, "origin", "drop", "saved", "--force")
    administer(s.cluster, "ks", "drop", "saved")
    s.cluster.quorate("restore", folder, "saved")
    space = Keyspace(s.cluster, "saved", BY_NAME["hash"], exists=True)
    s.origin.statuses.clear()
    client = connect(space)
    equal(pairs(client.must("Q.ORIGIN", "SHOW"))[b"state"], b"restored")
    equal(pending(client), 3, "the pending writes")
    wait_until(lambda: "origin set saved" in s.cluster.quorate("status"), "status warns", every=0.2)
    for words in (("GET", "uncached"), ("SET", "k", "other"), ("FLUSHALL",)):
        refused(client.call(*words), "ORIGIN", "restored")
    with Origin(s.ports[4]) as copy:
        copy.values.update(deleted=b"d", overtaken=b"new")
        copy.versions["overtaken"] = 9 * 10**18
        s.set_origin(space, "write=behind", url=copy.url)
        await_delivery(space)
        equal(copy.values, {"k": b"v", "overtaken": b"new"}, "the confirmed origin")
        equal(client.must("GET", "overtaken"), b"new")
    equal(s.origin.values, {"uncached": b"u", "deleted": b"d"}, "the origin of the backup")


def restored_over_the_limit(s):
    values = {f"k{i}": b"%d" % i * 5000 for i in range(40)}
    evicting = ("maxmemory=64kb", "policy=allkeys-lru")
    folder = os.path.join(s.cluster.dir, "backup-over-the-limit")
    with Origin(s.ports[3]) as origin:
        space = s.keyspace("tight", "single")
        s.set_origin(space, "write=behind", url=origin.url)
        origin.statuses[None] = 503
        connect(space).pipeline([("SET", *pair) for pair in values.items()])
        administer(s.cluster, "ks", "set", "tight", *evicting)
        s.cluster.quorate("backup", folder)
        refusal = s.fails("ks", "drop", "tight")
        expect("origin drop" in refusal, f"a drop could lose pending writes: {refusal}")
        administer(s.cluster, "origin", "drop", "tight", "--force")
        administer(s.cluster, "ks", "drop", "tight")
        s.keyspace("tight", "single", *evicting)
        refusal = s.fails("restore", folder, "tight")
        expect("evicts keys" in refusal, f"a restore could lose pending writes: {refusal}")
        administer(s.cluster, "ks", "drop", "tight")
        s.cluster.quorate("restore", folder, "tight")
        # This keyspace has the limit later, so its eviction shows that the other had the time.
        other = connect(s.keyspace("witness", "single"))
        other.pipeline([("SET", *pair) for pair in values.items()])
        administer(s.cluster, "ks", "set", "witness", *evicting)
        wait_until(lambda: other.must("DBSIZE") < len(values), "another keyspace evicts")
        space = Keyspace(s.cluster, "tight", BY_NAME["single"], exists=True)
        origin.statuses.clear()
        s.set_origin(space, "write=behind", url=origin.url)
        await_delivery(space)
        equal(origin.values, values, "the origin")


def dot_segments(s):
    space = s.cache("dots", "write=behind", "on-refusal=drop")
    client = connect(space)
    leaving = ("open/../secret", "open/..", "open/./a", "open\\..\\secret", "open/..;/secret",
               "open/%2e%2E%2fsecret", "open/%252e./secret")
    for key in leaving:
        refused(client.call("GET", key), "ORIGIN", "'..'")
        refused(client.call("SET", key, "v"), "ERR", "'..'")
        refused(client.call("DEL", key), "ERR", "'..'")
    client.must("EVAL", "return redis.call('SET', '{a}/../secret', 'v')", 1, "{a}")
    await_delivery(space)
    equal(dict(s.origin.requests), {}, "the origin's requests")

    harmless = ("open/a..b", "open/.a", "open/..a/b..", "open/.../a", "open//a", "open/%2Fa")
    s.origin.values.update(dict.fromkeys(harmless, b"old"))
    for key in harmless:
        equal(client.call("GETSET", key, "new"), b"old")
    await_delivery(space)
    equal(s.origin.values, dict.fromkeys(harmless, b"new"), "the origin")


CASES = [
    ("write-through replies after the origin, and no reader sees a refused value", through),
    ("concurrent write-throughs of one key all reach the origin", through_concurrently),
    ("a write-through without an answer is UNKNOWN, and is delivered later", through_silence),
    ("write-behind merges writes, keeps refused ones, and has a limit", behind),
    ("pending keys survive expiry, eviction and a split", pending_keys_stay),
    ("a key that the origin keeps failing is reported, and blocks no other", one_failing_key),
    ("a cache works with a subscription, also a full one, an index and an export",
     with_other_features),
    ("a restored origin gets no request until an operator confirms it", restored),
    ("a restored keyspace above its memory limit keeps pending writes", restored_over_the_limit),
    ("no key with a dot segment is read or written at the origin", dot_segments),
]
