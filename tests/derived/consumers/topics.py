"""Processors, and keyspaces that are published as topics."""
import json
import random
from collections import Counter
from datetime import UTC, datetime

from common import (
    SEED,
    Roaming,
    await_idle,
    await_state,
    connect,
    create,
    equal,
    hashes,
    in_background,
    keyspace,
    load_function,
    pairs,
    restart,
    split_one,
)

from lib.changes import parse_change, read_topic, read_values, replay
from lib.report import expect, wait_until

START = 1_700_000_000_000


def consume(cluster, topic):
    lines = cluster.kcat("-C", "-t", topic, "-e", "-q", "-X", "isolation.level=read_committed")
    return [json.loads(line) for line in lines.splitlines()]


def windows_from_kcat(cluster):
    cluster.create_topic("clicks", partitions=3)
    cluster.create_topic("totals", partitions=2)
    stats, rng = keyspace(cluster, "stats"), random.Random(SEED)
    cluster.quorate("processor", "create", "hits", "from=topic:clicks", "into=stats",
                    "keys=hits:$page", "sum=bytes", "window=1m", "hop=20s", "time=at", "grace=10s",
                    "idle=1d", "emit=topic:totals")
    clicks = [{"page": f"/{rng.randrange(7)}", "bytes": rng.randrange(999),
               "at": START + n * 200 - rng.randrange(10_000)} for n in range(4500)]

    def produce(records):
        for partition in range(3):
            cluster.kcat("-P", "-t", "clicks", "-p", partition, "-X", "enable.idempotence=true",
                         text="".join(json.dumps(r) + "\n" for r in records[partition::3]))
    for number in range(3):
        produce(clicks[number * 1500:][:1500])
        restart(cluster, cluster.node(number + 1))
    produce([{"page": "end", "at": START + 10**7}] * 3)
    counts, sums = Counter(), Counter()
    for click in clicks:
        for start in range(click["at"] // 20_000 * 20_000, click["at"] - 60_000, -20_000):
            counts[f"hits:{click['page']}", start] += 1
            sums[f"hits:{click['page']}", start] += click["bytes"]
    expected = [{"key": key, "start": start, "end": start + 60_000, "count": count,
                 "bytes": sums[key, start]}
                for (key, start), count in sorted(counts.items())]
    c = Roaming(stats)
    await_state(c, "hits", "running", processed=4503)
    wait_until(lambda: c.must("ZCARD", "hits:windows") == 3, "only the last windows are open")
    equal(sorted(consume(cluster, "totals"), key=lambda r: (r["key"], r["start"])), expected)
    produce([{"page": "late", "at": START}, {"page": "future", "at": START * 2}])
    await_state(c, "hits", "running", late_records=1, dead_letters=1)
    equal((c.must("XLEN", "hits:late"), c.must("XLEN", "hits:dead"), c.must("DBSIZE")), (1, 1, 6))


def idle_partitions(cluster):
    cluster.create_topic("sparse", partitions=4)
    c = connect(keyspace(cluster, "sparse", "single"))
    create(c, "n", "PROCESSOR", "from=topic:sparse", "keys=n", "count=yes", "window=1s", "time=at",
           "idle=100ms", "emit=stream:results")
    for at in (0, 999, 1500):
        text = datetime.fromtimestamp((START + at) / 1000, UTC).isoformat()
        c.must("Q.TOPIC", "ADD", "sparse", "k", json.dumps({"at": text}), "PARTITION", 2)
    ((_, fields),) = wait_until(lambda: c.must("XRANGE", "results", "-", "+"), "a closed window")
    equal(json.loads(pairs(fields)[b"result"]),
          {"key": "n", "start": START, "end": START + 1000, "count": 2})


def joins_and_streams(cluster):
    source, c = connect(keyspace(cluster, "visits")), connect(keyspace(cluster, "countries"))
    source.pipeline([("HSET", "user:1", "country", "no"),
                     ("JSON.SET", "user:2", "$", '{"country":"pe"}')])
    create(c, "by-country", "PROCESSOR", "from=visits/log", "join=visits/user:$user",
           "keys=visits:${joined.country}", "count=yes")
    source.pipeline([("XADD", "log", "MAXLEN", 2, "*", "user", n) for n in (1, 2, 3, 1, 1)])
    await_state(c, "by-country", "running", processed=5)
    equal(hashes(c), {"visits:no": {"count": "3"}, "visits:pe": {"count": "1"}})


def lost_records(cluster):
    cluster.create_topic("short")
    c = connect(keyspace(cluster, "short", "single"))
    load_function(c, "log", "redis.call('RPUSH', keys[1], record.after)")

    def add_and_delete(values, before):
        c.pipeline([("Q.TOPIC", "ADD", "short", "k", value) for value in values])
        wanted = [{"name": "short", "partitions": [{"partition_index": 0, "offset": before}]}]
        reply = cluster.call("DeleteRecords", 2, cluster.partition_leader("short"), topics=wanted,
                             timeout_ms=20000)
        equal(reply.topics[0].partitions[0].error_code, 0)
    add_and_delete("ab", 1)
    create(c, "log", "TRIGGER", "from=topic:short", "keys=log", "function=log")
    await_state(c, "log", "running", processed=1)
    c.must("Q.CONSUMER", "PAUSE", "log")
    add_and_delete("cd", 3)
    c.must("Q.CONSUMER", "RESUME", "log")
    expect("out of range" in await_state(c, "log", "stopped")["error"], "another error")
    c.must("Q.CONSUMER", "SKIP", "log")
    await_state(c, "log", "running", processed=2)
    equal(c.must("LRANGE", "log", 0, -1), [b"b", b"d"])


def published_keyspace(cluster):
    cluster.create_topic("orders.changes", partitions=3)
    orders = keyspace(cluster, "orders")
    cluster.quorate("ks", "set", "orders", "topic=orders.changes")
    c, rounds = Roaming(orders), Counter()

    def write():  # a repeated MSETNX changes nothing
        c.pipeline([("MSETNX", f"a:{rounds['n']}:{n}", 1, f"b:{rounds['n']}:{n}", 2)
                    for n in range(5)])
        rounds["n"] += 1
    with in_background(write) as check:
        for fault in (lambda: split_one(cluster, orders),
                      *(lambda n=n: restart(cluster, n) for n in cluster.nodes)):
            due = rounds["n"] + 5
            wait_until(lambda due=due: check() or rounds["n"] > due, "more writes")
            fault()
    keys = sorted(key.decode() for key in c.must("KEYS", "*"))
    c.must("FLUSHDB")
    await_idle(c, "topic")
    records = consume(cluster, "orders.changes")
    equal(sorted(record["key"] for record in records if "key" in record), keys)
    equal([record["event"] for record in records if "key" not in record], ["flushdb"] * 3)
    cluster.quorate("ks", "set", "orders", "topic=")
    equal(c.must("Q.CONSUMER", "LIST"), [])


def snapshot_and_tombstones(cluster):
    cluster.create_topic("table", configs={"cleanup.policy": "compact"})
    space = keyspace(cluster, "table")
    c = Roaming(space)
    c.pipeline([("MSET", *(word for i in range(200) for word in (f"{n}:{i}", "v" * 200)))
                for n in range(20)])
    c.must("SADD", "set", *range(20000))
    cluster.quorate("ks", "set", "table", "topic=table", "snapshot=yes", "tombstones=yes")
    for n, node in enumerate(cluster.nodes):
        restart(cluster, node)
        c.pipeline([("DEL", f"{n}:0"), ("SET", f"{n}:1", "new"), ("SREM", "set", n)])

    def await_copy():
        await_idle(c, "topic")
        wait_until(
            lambda: (
                replay(parse_change(value) for _, value in read_topic(c, "table") if value)
                == read_values(c)
            ),
            "the topic has the keyspace",
        )
    await_copy()
    equal([key for key, value in read_topic(c, "table") if value is None], [b"0:0", b"1:0", b"2:0"])
    c.pipeline([("FLUSHDB",), ("SET", "last", 1)])
    for node in cluster.nodes:
        restart(cluster, node)
    await_copy()
    equal(compacted_keys(c, "table", 1), {b"last", b"__flush__"})
    cluster.quorate("ks", "set", "table", "topic=")


def compacted_keys(client, topic, partitions):
    return {key for partition in range(partitions)
            for key, value in dict(read_topic(client, topic, partition)).items() if key and value}


def flush_in_a_shared_topic(cluster):
    cluster.create_topic("shared", partitions=3)
    first, second = (connect(keyspace(cluster, f"shared-{kind}", kind))
                     for kind in ("hash", "single"))
    for kind in ("hash", "single"):
        cluster.quorate("ks", "set", f"shared-{kind}", "topic=shared", "tombstones=yes")
    first.must("Q.TOPIC", "ADD", "shared", "produced", 1)
    second.pipeline([("MULTI",), ("MSET", "gone", 1, "second", 1), ("FLUSHDB",),
                     ("SET", "second", 2), ("EXEC",)])
    for number, flush in enumerate(("FLUSHDB", "FLUSHALL")):
        first.pipeline([*(("SET", n % 20, n) for n in range(50)), (flush,), ("SET", number, 1)])
        wanted = {b"produced", b"second", b"%d" % number}
        await_idle(first, "topic")
        wait_until(lambda wanted=wanted: compacted_keys(first, "shared", 3) == wanted,
                   lambda: f"tombstones: {compacted_keys(first, 'shared', 3)}")


def bookkeeping_needs_no_right(cluster):
    cluster.create_topic("written", partitions=2)
    space = keyspace(cluster, "written", "single")
    c = connect(space)
    c.must("ACL", "SETUSER", "writer", "on", ">password", "~*", "+@all", "-@admin", "+q.consumer",
           "-q.topic|read", "allow=write:topic:written")
    create(connect(space, user="writer"), "out", "TRIGGER", "from=written/in:", "publish=written")
    load_function(c, "log", "redis.call('RPUSH', keys[1], record.key)")
    create(c, "log", "TRIGGER", "from=topic:written", "keys=log", "function=log")
    await_idle(c, "out")
    c.must("SET", "in:1", 1)
    await_state(c, "log", "running", processed=1, lag_ms=0)


CASES = [
    ("topics: a publisher needs no right to read, and the lag of a topic is known with users",
     bookkeeping_needs_no_right),
    ("topics: a compacted topic gets a snapshot, tombstones and a flush, through kills",
     snapshot_and_tombstones),
    ("topics: a flush writes tombstones for the keys of its own keyspace", flush_in_a_shared_topic),
    ("topics: windows over kcat's out-of-order records are exact and emitted once, through kills",
     windows_from_kcat),
    ("topics: idle partitions do not hold the watermark", idle_partitions),
    ("topics: a processor joins the entries of a stream with other keys", joins_and_streams),
    ("topics: deleted records stop a consumer until the loss is accepted", lost_records),
    ("topics: a published keyspace has each change once, through kills and a split",
     published_keyspace),
]
