#!/usr/bin/env python3
"""A pipelined read that has to wait must not see the later writes of its connection."""
import contextlib
import itertools
import os
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import LONG_ELECTION_TIMEOUT, LONG_REQUEST_TIMEOUT, Cluster
from lib.keyspaces import CONFIGURATIONS, Keyspace
from lib.patience import administer
from lib.report import expect, run, wait_until
from lib.resp import RespError

ROUNDS = 5
SINGLE, HASH = CONFIGURATIONS[:2]
VALUES = (f"later{n}." for n in itertools.count())


def check_unseen(client, *commands):
    """The last command writes a new value in place of each `?`. The one before it reads."""
    value = next(VALUES)
    sent = [[word.replace("?", value) for word in command.split()] for command in commands]
    replies = client.pipeline(sent)
    expect(not any(isinstance(reply, RespError) for reply in replies), f"{sent}: {replies}")
    expect(value not in repr(replies[-2]), f"{sent}: the read sees the write: {replies}")


def for_each_node(keyspace, check):
    for node in keyspace.cluster.nodes:
        with keyspace.connect(node) as client:
            for _ in range(ROUNDS):
                check(client)


def let_expire(client, command="SET gone old PX 20"):
    client.must(*command.split())
    time.sleep(0.025)  # the input: no request tells the replicas that the time has passed


def expired_key(client):
    let_expire(client)
    replies = client.pipeline([("GET", "gone"), ("SET", "gone", "new"), ("GET", "gone")])
    expect(replies == [None, "OK", b"new"], f"{replies}")


def expiries_beside_other_data(client):
    for read, write in (("MGET gone own", "SET own ?"), ("KEYS ?", "SET ? 1"),
                        ("SDIFF small large gone", "SADD small ?")):
        let_expire(client)
        check_unseen(client, read, write)
    client.must("HSET", "hash", "gone", "old", "own", "old")
    let_expire(client, "HPEXPIRE hash 20 FIELDS 1 gone")
    check_unseen(client, "HGETALL hash", "HSET hash own ?")


def long_reads(cluster):
    keyspace = Keyspace(cluster, "long", SINGLE)
    with keyspace.connect(cluster.node(1)) as client:
        for first in range(0, 30_000, 5000):
            client.must("MSET", *(n // 2 for n in range(2 * first, 2 * first + 10_000)))
            for name in ("small", "large"):
                client.must("SADD", name, *range(first, first + 5000))
    for_each_node(keyspace, expiries_beside_other_data)


def more_reads_than_snapshots(cluster):
    for name, levels in (("history", ("lease", "follower", "ts:-0.01")), ("causal", ("",))):
        configuration = next(c for c in CONFIGURATIONS if c.name == name)
        keyspace = Keyspace(cluster, f"crowded-{name}", configuration)
        with keyspace.connect(cluster.node(1)) as writer:
            for first in range(0, 200_000, 2000):
                writer.must("MSET", *range(first, first + 2000))
        for level in levels:
            crowd_with_reads(keyspace, ("AT", level) if level else ())


def crowd_with_reads(keyspace, prefix):
    cluster = keyspace.cluster
    node = cluster.node(keyspace.groups()[0].get("leader-node") or 1)

    def count_waits():
        metric = 'limit_reached_total{limit="partition.queries"}'
        return sum(node.metric(metric) for node in cluster.nodes)

    with contextlib.ExitStack() as stack:
        writer, *readers = (stack.enter_context(keyspace.connect(at))
                            for at in [node] * 16 + cluster.nodes * 2)
        before = count_waits()

        def has_made_a_read_wait():
            keys = [next(VALUES) for _ in readers]
            for reader, key in zip(readers, keys, strict=True):
                reader.send(*prefix, "KEYS", key)
                reader.send(*prefix, "GET", key)
            writer.must("INCR", "writes")
            for reader, key in zip(readers[::2], keys[::2], strict=True):
                reader.send("SET", key, 1)
            replies = [reader.receive() for reader in readers * 2 + readers[::2]]
            unseen = [[]] * len(readers) + [None] * len(readers)
            expect(replies == unseen + ["OK"] * len(readers[::2]), f"{replies}")
            return count_waits() > before
        wait_until(has_made_a_read_wait, f"a write passes a read without a snapshot: {prefix}")


def locked_key(client):
    check_unseen(client, "WATCH {a}hot", "MULTI", "SET {a}other 1", "EXEC", "GET {a}own",
                 "SET {a}own ?")
    for before in ([], ["SET {a}other 1"]):
        check_unseen(client, *before, "GET {a}hot", "SET {a}hot ?")
        check_unseen(client, *before, "GET {a}hot", "MSET {a}hot ? {b}own 1")
        check_unseen(client, *before, "MGET {a}hot {a}own", "SET {a}own ?")
        check_unseen(client, *before, "MGET {a}hot {a}own",
                     "EVAL redis.call('set','{a}own',ARGV[1]) 1 {a}other ?")


def beside_transactions(cluster):
    keyspace, is_over = Keyspace(cluster, "locks", HASH), threading.Event()

    def lock_hot_key():
        with keyspace.connect(cluster.node(1)) as client:
            while not is_over.is_set():
                client.call("MSET", "{a}hot", 1, "{b}hot", 1, "{c}hot", 1)

    with ThreadPoolExecutor() as pool:
        locking = pool.submit(lock_hot_key)
        try:
            for_each_node(keyspace, locked_key)
        finally:
            is_over.set()
        locking.result()


def body(suite):
    flags = [*LONG_REQUEST_TIMEOUT, *LONG_ELECTION_TIMEOUT]
    with Cluster(os.path.join(suite.dir, "order"), 4, flags=flags) as cluster:
        cluster.start()
        administer(cluster, "rebalance", "pause")  # a new leader may refuse a pipelined read
        for configuration in CONFIGURATIONS:
            if suite.wants(claim := f"{configuration.name}: a read of an expired key"):
                with suite.case(claim):
                    for_each_node(Keyspace(cluster, configuration.name, configuration), expired_key)
        for claim, case in suite.selected([
                ("long reads, several keys and hash fields beside an expiry", long_reads),
                ("more reads than a partition has snapshots", more_reads_than_snapshots),
                ("a read of a key that transactions lock", beside_transactions)]):
            with suite.case(claim):
                case(cluster)


if __name__ == "__main__":
    run("order", body)
