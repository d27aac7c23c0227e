"""Records and settings at which a consumer could stick or miscount."""
import json
import os

from common import (
    BY_NAME,
    LONG,
    Roaming,
    await_idle,
    await_state,
    connect,
    create,
    equal,
    hashes,
    keyspace,
    load_function,
    pairs,
    restart,
)

from lib.changes import read_topic
from lib.cluster import Cluster
from lib.keyspaces import Keyspace
from lib.patience import administer
from lib.report import expect, wait_until

COUNT_GOOD_ROWS = """
if record.before then redis.call('DECR', keys[1]) end
if record.after and record.after:find('^bad') then error('a failing row') end
if record.after then redis.call('INCR', keys[1]) end"""
GREEDY = """
redis.call('INCR', keys[1])
while record.after == 'command.time' do end
local all = {}
while record.after == 'script.memory' do all[#all + 1] = string.rep('x', 2^22) .. #all end"""


def view_of(cluster, name, *options):
    source, view = (Roaming(keyspace(cluster, f"{name}-{n}", "single")) for n in range(2))
    load_function(view, "count", COUNT_GOOD_ROWS)
    view.must("Q.CONSUMER", "CREATE", "v", "VIEW", f"from={name}-0", "on-error=skip", *options)
    await_idle(view, "v")
    return source, view


def large_records(cluster):
    cluster.create_topic("large", configs={"max.message.bytes": "4000000"})
    c = connect(keyspace(cluster, "large", "single"))
    create(c, "p", "PROCESSOR", "from=topic:large", "keys=n:$page", "count=yes")
    for count, record in enumerate([("k", bytes(3_000_000)), (bytes(3_000_000), "v")]):
        c.must("Q.TOPIC", "ADD", "large", *record)
        await_state(c, "p", "stopped", dead_letters=count)
        c.must("Q.CONSUMER", "SKIP", "p")
        await_idle(c, "p")
    first, second = (json.loads(pairs(fields)[b"record"])
                     for _, fields in c.must("XRANGE", "p:dead", "-", "+"))
    equal((first["after"]["bytes"], second["key-bytes"]), (3_000_000, 3_000_000))


def occupied_dead_letters(cluster):
    source, target = (connect(keyspace(cluster, f"occupied-{n}", "single")) for n in range(2))
    create(target, "p", "PROCESSOR", "from=occupied-0", "keys=$group", "sum=n", "on-error=skip")
    source.pipeline([("HSET", key, "group", group, "n", n)
                     for key, (group, n) in enumerate([("p:dead", 1), ("a", "x"), ("a", 5)])])
    await_state(target, "p", "running", processed=3, dead_letters=1)
    equal(target.pipeline([("HGET", "a", "n"), ("SELECT", 2), ("XLEN", "p:dead")]), [b"5", "OK", 1])


def skipped_rows(cluster):
    source, view = view_of(cluster, "rows", "keys=n", "function=count")
    source.pipeline([("SET", "k", "good"), ("SET", "k", "bad"), ("SET", "other", "good"),
                     ("SADD", "s", *(f"bad{n}" if n % 10 == 0 else n for n in range(200)))])
    for node in cluster.nodes:
        restart(cluster, node)
    equal(view.must("GET", "n"), b"181")
    view.must("Q.CONSUMER", "VERIFY", "v")
    await_state(view, "v", "running", differences=0)
    source.must("SREM", "s", "bad0", 1)
    view.must("Q.CONSUMER", "REBUILD", "v")
    await_idle(view, "v")
    source.pipeline([("DEL", "s"), ("SET", "k", "good")])
    equal(view.must("GET", "n"), b"2")


def stored_rows(view):
    keys = view.pipeline([("SELECT", 3), ("KEYS", "*"), ("SELECT", 0)])[1]
    sizes = view.pipeline([("SELECT", 3), *(("SCARD", key) for key in keys), ("SELECT", 0)])
    return sum(sizes[1:-1])


def skipped_rows_in_operation(cluster):
    source = Roaming(keyspace(cluster, "skip-0", "single", "subjects=hashtag"))
    view = Roaming(keyspace(cluster, "skip-1"))
    load_function(view, "count", COUNT_GOOD_ROWS)
    source.must("MSET", "good", 1, *(word for tag in "abcd" for word in (f"{{{tag}}}", "bad")))
    view.must("Q.CONSUMER", "CREATE", "v", "VIEW", "from=skip-0", "keys=n", "function=count",
              "on-error=skip")
    equal((view.must("GET", "n"), stored_rows(view)), (b"1", 4))
    folder = os.path.join(cluster.dir, "skip-backup")
    cluster.quorate("backup", folder, "--accept-risk")
    source.must("Q.SUBJECT", "ERASE", "a")
    equal((view.must("GET", "n"), stored_rows(view)), (b"1", 3), "after an erasure")

    administer(cluster, "ks", "drop", "skip-1", "--yes")
    cluster.quorate("restore", folder, "skip-1")
    view = Roaming(Keyspace(cluster, "skip-1", BY_NAME["hash"], exists=True))
    view.must("Q.CONSUMER", "ADOPT", "v")
    equal((view.must("GET", "n"), stored_rows(view)), (b"1", 3), "after a restore")

    administer(cluster, "ks", "set", "skip-1", "maxmemory=1", "policy=noeviction")
    source.must("DEL", "{b}")
    equal((view.must("GET", "n"), stored_rows(view)), (b"1", 2), "in a full keyspace")
    view.must("Q.CONSUMER", "DROP", "v")
    equal(stored_rows(view), 0)


def many_skipped_rows(cluster):
    """The owner has no right to the sets of skipped rows, and each call spans partitions."""
    count = 17000 if LONG else 200
    source, space = connect(keyspace(cluster, "many-0", "single")), keyspace(cluster, "many-1")
    view = Roaming(space)
    view.must("ACL", "SETUSER", "counter", "on", ">password", "~in:*", "~n*", "~v:dead", "+@all",
              "-@set", "-del")
    load_function(view, "count", COUNT_GOOD_ROWS)
    create(connect(space, user="counter"), "v", "VIEW", "from=many-0/in:", "keys=n", "keys=n$key",
           "function=count", "on-error=skip")
    await_idle(view, "v")
    for end in range(100, count + 1, 100):
        source.pipeline([("SET", f"in:{n}", "bad") for n in range(end - 100, end)])
        await_state(view, "v", "running", dead_letters=end)
    source.must("MSET", *(word for n in range(10) for word in (f"in:{n}", "good")))
    source.must("DEL", *(f"in:{n}" for n in range(5, count - 5)))
    equal((view.must("GET", "n"), stored_rows(view)), (b"5", 5))
    view.must("Q.CONSUMER", "REBUILD", "v")
    await_state(view, "v", "running", dead_letters=count + 5)
    source.must("DEL", "in:0", f"in:{count - 1}")
    equal((view.must("GET", "n"), stored_rows(view)), (b"4", 4))
    view.must("Q.CONSUMER", "DROP", "v")
    equal(stored_rows(view), 0)


def total_out_of_range(cluster):
    source, view = view_of(cluster, "range", "keys=all", "sum=value")
    for words in (("SET", "a", "9e26"), ("SET", "b", "9e26"), ("SET", "c", 1), ("DEL", "b", "a")):
        source.must(*words)
    equal(hashes(view), {"all": {"count": "1", "value": "1"}})
    for words in (("SET", "a", "-9e26"), ("SET", "b", "9e26"), ("SET", "d", "9e26"), ("DEL", "a")):
        source.must(*words)
        await_idle(view, "v")
    source.must("DEL", "b", "d")
    equal(hashes(view), {"all": {"count": "1", "value": "1"}})


def large_sets(cluster):
    """A backfill takes half of the backlog at most."""
    source, view = view_of(cluster, "sets", "keys=all", "count=yes", "backlog=4mb")
    members = [str(n).ljust(10000) for n in range(300)]
    for words, count in ((("SADD", "fits", *members[:150]), 150), (("SADD", "huge", *members), 150),
                         (("SREM", "huge", members[0]), 150), (("SREM", "fits", members[0]), 149),
                         (("DEL", "huge"), 149), (("SADD", "huge", 1), 150)):
        source.must(*words)
        equal(hashes(view), {"all": {"count": str(count)}}, f"after {words[:2]}, the view")


def copies_of_large_values(cluster):
    c = connect(keyspace(cluster, "copied", "single"))
    create(c, "t", "TRIGGER", "from=copied/in:", "keys=out:$suffix", "copy=yes", "on-error=skip")
    c.pipeline(
        [
            ("SADD", "in:set", "a" * 600_000),
            ("SADD", "in:set", "b" * 600_000),
            ("DEL", "in:set"),
            ("HSET", "in:hash", "a", 1, "b", 2),
            ("HSET", "in:hash", "a", "x" * 1_100_000),
            ("HDEL", "in:hash", "a"),
        ]
    )
    await_state(c, "t", "running", processed=6)
    equal((c.must("EXISTS", "out:set"), c.must("HGETALL", "out:hash")), (0, [b"b", b"2"]))


def windows(cluster):
    cluster.create_topic("small", configs={"max.message.bytes": "2000"})
    source, target = (connect(keyspace(cluster, f"open-{n}", "single")) for n in range(2))
    administer(cluster, "ks", "set", "open-1", "maxmemory=64kb", "policy=allkeys-random")
    create(target, "p", "PROCESSOR", "from=open-0", "keys=$group", "count=yes", "window=1m",
           "time=at", "emit=topic:small")
    source.pipeline([("HSET", n, "group", group, "at", 1)
                     for n, group in enumerate(["a", "a", "m" * 3000, "z"])])
    await_state(target, "p", "running", processed=4)
    for n in range(1, 200):
        target.must("HSET", f"user:{n}", "text", "x" * 5000)
    wait_until(lambda: target.must("DBSIZE") < 40, "the other keys are evicted")
    administer(cluster, "ks", "set", "open-1", "maxmemory=0")
    source.must("HSET", "next", "group", "a", "at", 60000)
    wait_until(lambda: len(read_topic(source, "small")) == 2, "the results")
    equal([(key, json.loads(value)["count"]) for key, value in read_topic(source, "small")],
          [(b"a", 2), (b"z", 1)])
    equal(
        (target.must("XLEN", "p:dead"), target.must("HGET", "m" * 3000 + ":0", "count")), (1, b"1")
    )


def script_limits(shared):
    """As by default, the time limit of a script is longer than that of a request."""
    with Cluster(shared.dir + "-limits", nodes=1, users=True,
                 flags=["--entry-time", "5s", "--request-timeout", "2s"]) as cluster:
        cluster.start()
        c = Roaming(keyspace(cluster, "limits", "single", "replicas=1"))
        load_function(c, "greedy", GREEDY)
        c.must("Q.CONSUMER", "CREATE", "t", "TRIGGER", "from=limits/in:", "keys=count",
               "function=greedy")
        for dead, limit in enumerate(["command.time", "script.memory"]):
            c.must("SET", "in:greedy", limit)
            error = await_state(c, "t", "stopped", dead_letters=dead)["error"]
            expect(f"limit={limit}" in error, error)
            c.must("SET", "in:modest", "next")
            c.must("Q.CONSUMER", "SKIP", "t")
            await_idle(c, "t")
            equal(c.must("GET", "count"), b"%d" % (dead + 1), "the calls that took effect")


CASES = [
    ("failures: a function beyond the limits of scripts is a failing record", script_limits),
    ("failures: SKIP passes a value or a key whose JSON is too large to store", large_records),
    ("failures: a result at the key of the dead letters blocks no skip", occupied_dead_letters),
    ("failures: no skipped row is retracted, through kills and builds", skipped_rows),
    ("failures: a view stores any number of skipped rows", many_skipped_rows),
    ("failures: skipped rows follow an erasure, a restore and a quota", skipped_rows_in_operation),
    ("failures: a total out of range leaves no trace in a view", total_out_of_range),
    ("failures: a view has all members of a large set, or none", large_sets),
    ("failures: a trigger's copy follows an unrecorded value", copies_of_large_values),
    ("failures: no open window is evicted, and a large result holds up no other", windows),
]
