"""Consumers together with transactions on copies, large values, SQL, eviction and restores."""
import os

from common import (
    BY_NAME,
    Roaming,
    await_idle,
    await_state,
    connect,
    create,
    equal,
    keyspace,
    refused,
)
from views import fails

from lib.keyspaces import Keyspace
from lib.patience import administer
from lib.report import expect, wait_until
from lib.resp import RespError


def script_over_partitions(cluster):
    source, totals, view = (connect(keyspace(cluster, f"scripted-{n}")) for n in range(3))
    options = ("from=scripted-0/e:", "keys=$suffix", "count=yes")
    create(totals, "counter", "PROCESSOR", *options)
    create(view, "counts", "VIEW", *options)
    source.must("HSET", "e:hash", "f", 1)
    script = """redis.call('XADD', KEYS[1], '*', 'n', 1) redis.call('SADD', KEYS[2], ARGV[1])
                redis.call('EXPIRE', KEYS[3], 1000 + ARGV[1])
                for i = 4, #KEYS do redis.call('INCR', KEYS[i]) end"""
    for n in range(4):
        source.must("EVAL", script, 7, "e:stream", "e:set", "e:hash", *"abcd", n)
    source.must("SET", "e:last", 1)
    wait_until(lambda: totals.must("EXISTS", "last"), "the processor catches up")
    for client in (totals, view):
        equal(client.pipeline([("HGET", key, "count") for key in ("stream", "set", "hash")]),
              [b"4", b"4", b"1"])


def large_set(cluster):
    source, view = (connect(keyspace(cluster, f"large-{n}", "single")) for n in range(2))
    create(view, "members", "VIEW", "from=large-0", "keys=$key", "count=yes")
    source.pipeline([("SADD", "s", f"{n:01000}") for n in range(1200)])
    equal(view.must("HGET", "s", "count"), b"1200")
    cluster.quorate("view", "verify", "members", "into=large-1")
    await_state(view, "members", "running", differences=0)
    source.must("DEL", "s")
    wait_until(lambda: view.call("EXISTS", "s") == 0, "the view is rebuilt without the set")


def sql_on_a_view(cluster):
    source = connect(keyspace(cluster, "queried-0"))
    view = connect(keyspace(cluster, "queried-1", "single", "history=1m"))
    create(view, "copies", "VIEW", "from=queried-0", "keys=$key", "copy=yes")
    await_idle(view, "copies")
    view.must("Q.CONSUMER", "PAUSE", "copies")
    source.must("SET", "k", "v")
    refused(view.call("TIME"), "STALE")
    view.must("Q.CONSUMER", "RESUME", "copies")
    rows = cluster.quorate("sql", "--keyspace", "queried-1", "--csv", "SELECT * FROM strings")
    equal(rows.split(), ["key,value", "k,v"])


def view_is_protected(cluster):
    source, view, other = (connect(keyspace(cluster, f"kept-{n}", "single")) for n in range(3))
    create(view, "mirror", "VIEW", "from=kept-0", "keys=$key", "copy=yes")
    refused(other.call("Q.CONSUMER", "CREATE", "t", "TRIGGER", "from=kept-1", "keys=$key",
                       "copy=yes"), "can read a view")
    create(source, "reader", "TRIGGER", "from=kept-2/x", "keys=$key", "copy=yes")
    refused(other.call("Q.CONSUMER", "CREATE", "v", "VIEW", "from=default/x", "keys=$key",
                       "copy=yes"), "can read a view")
    source.must("Q.CONSUMER", "DROP", "reader")
    writes = [("SET", n, "x" * 5000) for n in range(40)]
    source.pipeline(writes)
    other.pipeline(writes)
    equal(view.must("DBSIZE"), len(writes))
    for name in ("kept-1", "kept-2"):
        administer(cluster, "ks", "set", name, "maxmemory=64kb", "policy=allkeys-lru")
    wait_until(lambda: other.must("DBSIZE") < len(writes), "an ordinary keyspace evicts")
    equal(view.must("AT", "local", "EXISTS", *range(len(writes))), len(writes), "the view's keys")
    administer(cluster, "ks", "set", "kept-1", "maxmemory=0")
    folder = os.path.join(cluster.dir, "kept-backup")
    cluster.quorate("backup", folder)
    source.must("FLUSHALL")
    wait_until(lambda: view.call("DBSIZE") == 0, "the view is empty")
    refusal = fails(cluster, "restore", folder, "kept-1")
    expect("is a view" in refusal, f"a restore wrote into a view: {refusal}")


def node_with_an_older_map(cluster):
    """The node takes the requests as it wakes, before it has fetched the new map."""
    source, space = (keyspace(cluster, f"unheard-{n}", "single") for n in range(2))
    leaders = {wait_until(lambda k=k: k.groups()[0]["leader-node"], "a leader")
               for k in (source, space)}
    late = next(node for node in cluster.nodes if node.id not in leaders)
    other = next(node for node in cluster.nodes if node is not late)
    writer, view = connect(space, late), connect(space, other)
    equal(writer.call("EXISTS", "mine"), 0)
    late.pause()
    Roaming(space, nodes=[other]).must("Q.CONSUMER", "CREATE", "v", "VIEW", "from=unheard-0",
                                       "keys=$key", "copy=yes")
    writer.send("SET", "mine", 1)
    late.resume()
    reply = writer.receive()
    expect(isinstance(reply, RespError), f"a view took a client's write: {reply}")
    wait_until(lambda: view.call("DBSIZE") == 0, "the view is built")
    Roaming(space).must("Q.CONSUMER", "DROP", "v")
    equal(Roaming(space).must("SET", "mine", 2), "OK")


def view_over_partitions(cluster):
    source, space = (keyspace(cluster, f"ranked-{n}") for n in range(2))
    writer, view, blocked = connect(source), connect(space), connect(space)
    number = blocked.must("CLIENT", "ID")
    blocked.send("BZPOPMIN", "top:a", 0)
    wait_until(lambda: b" flags=b " in view.must("CLIENT", "LIST", "ID", number), "it waits")
    create(view, "ranks", "VIEW", "from=ranked-0", "keys=top:$group", "top=score")
    for group in "abcd":
        writer.must("HSET", group, "group", group, "score", ord(group))
    refused(blocked.receive(), "READONLY")
    keys, members = [f"top:{group}" for group in "abcd"], [b"a", b"b", b"c", b"d"]
    equal(view.call("ZUNION", len(keys), *keys), members)
    script = "return redis.call('ZUNION', #KEYS, unpack(KEYS))"
    equal(view.call("EVAL_RO", script, len(keys), *keys), members)


def restored_subscriptions(cluster):
    c = connect(keyspace(cluster, "crowded", "single"))
    for name in ("adopted", "dropped"):
        create(c, name, "TRIGGER", f"from=crowded/in:{name}", "keys=copy:$key", "copy=yes")
    c.pipeline([("Q.FEED", "SUBSCRIBE", f"s{n}", "unused") for n in range(62)])
    folder = os.path.join(cluster.dir, "crowded-backup")
    cluster.quorate("backup", folder)
    administer(cluster, "ks", "drop", "crowded", "--yes")
    cluster.quorate("restore", folder, "crowded")
    c = connect(Keyspace(cluster, "crowded", BY_NAME["single"], exists=True))
    c.must("Q.CONSUMER", "ADOPT", "adopted")
    c.must("SET", "in:adopted", "v")
    wait_until(lambda: c.must("EXISTS", "copy:in:adopted"), "the trigger runs")
    c.must("Q.CONSUMER", "DROP", "dropped")
    equal(len(c.must("Q.FEED", "SUBSCRIPTIONS")), 63, "the number of subscriptions")
    c.must("FLUSHALL")
    refusal = fails(cluster, "restore", folder, "crowded")
    expect("a trigger or processor writes" in refusal, f"a restore met a live cursor: {refusal}")


CASES = [
    ("a script over several partitions gives consumers only its changes", script_over_partitions),
    ("a view verifies a set above the limit of an image, and follows its deletion", large_set),
    ("the snapshot of a SQL statement waits for a view", sql_on_a_view),
    ("no eviction or restore changes a view, and no trigger reads it", view_is_protected),
    ("a node that has not learned of a view cannot write it", node_with_an_older_map),
    ("a view serves reads over its partitions, and no pop that was waiting", view_over_partitions),
    ("a restored trigger takes over its subscription at the limit, and then stops a restore",
     restored_subscriptions),
]
