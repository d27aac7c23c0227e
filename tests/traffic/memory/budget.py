"""Who gives way when a node is short of memory."""

import contextlib
import json
from concurrent.futures import ThreadPoolExecutor

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.report import aim, expect, wait_until
from lib.s3 import KIB, MIB, same

SMALL = [*LONG_REQUEST_TIMEOUT, "--value-max", "2MB", "--wal-segment", "8MB"]
HOARD = "local t, s = {}, ('x'):rep(1e5) for i = 1, ARGV[1] do t[i] = i .. s end return #t"


@contextlib.contextmanager
def tenants(directory, memory, *flags, names=("shop", "hog")):
    """A node, and a client of each keyspace."""
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Cluster(directory, 1, [*SMALL, "--memory", memory, *flags]))
        cluster.start()
        clients = [stack.enter_context(cluster.node(1).client()) for _ in names]
        for name, client in zip(names, clients, strict=True):
            cluster.make_keyspace(name, "replicas=1")
            client.must("SELECT", name)
        yield cluster.node(1), *clients


def held(node, owner, kind):
    return next(o for o in node.ask("/v1/owners")["owners"] if o["owner"] == owner)["memory"][kind]


def await_census(node, least):
    wait_until(lambda: held(node, "hog", "rows") > least, "the census counts the rows")


def rows(directory):
    value = "v" * (100 * KIB)
    with tenants(directory, "128MB", "--checkpoint-every", "100ms") as (node, shop, hog):
        for number in range(30):
            shop.must("SET", number, value)
        for number in range(800):
            hog.must("SET", number, value)
            if number % 40 == 0:  # dirty rows cannot give way
                wait_until(lambda: node.metric("store_dirty_bytes") < MIB, "a checkpoint ends")
            if number in (100, 200):
                await_census(node, number * len(value) // 2 + MIB)
        expect(held(node, "hog", "rows") < 75 * MIB, "no row was evicted")
        expect(held(node, "shop", "rows") > 30 * len(value), "the small keyspace has lost rows")


def indexes(directory):
    def fill(client, first, count):
        for number in range(first, first + count):
            client.must("HSET", number, "t", ",".join(f"{number}-{i:0100}" for i in range(50)))

    with tenants(directory, "128MB") as (node, shop, hog):
        for client in shop, hog:
            client.must("FT.CREATE", "i", "SCHEMA", "t", "TAG")
            fill(client, 0, 1)
        count = 0
        while node.metric("index_bytes") < 20 * MIB:  # 24 MiB may stay in memory
            fill(hog, count, 50)
            count += 50
            expect(count < 10000, "the index has left memory early")
        fill(shop, 0, count // 3)
        wait_until(lambda: node.metric("index_bytes") < 24 * MIB, "an index leaves memory")
        expect(node.metric("index_bytes") < 12 * MIB, "the small index has left memory")


def parameters(directory):
    steps = ["APPLY", "+".join(["$p"] * 64), "AS", "a"] * 12
    with tenants(directory, "256MB", names=["hog"]) as (node, hog):
        hog.must("FT.CREATE", "i", "SCHEMA", "x", "TEXT")
        before = node.memory_kb("VmHWM")
        hog.must("FT.AGGREGATE", "i", "*", *steps, "PARAMS", 2, "p", "x" * 10**6)
        expect(node.memory_kb("VmHWM") < before + 64 * KIB, "the parameter was copied")


def large_script(directory):
    with tenants(f"{directory}/lax", "64MB", names=["hog"]) as (_, hog):
        same([hog.call(command, HOARD, 0, 500) for command in ("EVAL", "EVAL_RO")], [500, 500])
    with tenants(f"{directory}/strict", "64MB", "--memory-strict", names=["hog"]) as (_, hog):
        reply = hog.call("EVAL_RO", HOARD, 0, 500)
        expect("limit=memory.node" in str(reply), f"the read has ended with {reply}")
        reply = hog.call(
            "EVAL",
            f"redis.call('SET', 'k', 1) {HOARD.replace('return #t', 'for i = 1, 1e7 do end')}",
            0,
            500,
        )
        expect(str(reply).startswith("TOOBIG"), f"the write has ended with {reply}")
        same([hog.call("GET", "k"), hog.call("EVAL", HOARD, 0, 5)], [None, 5])


def many_scripts(directory):
    names = [f"k{number}" for number in range(12)]
    strict = tenants(directory, "256MB", "--memory-strict", names=names)
    with strict as (node, *clients), ThreadPoolExecutor(len(names)) as pool:
        same(set(pool.map(lambda c: c.call("EVAL", HOARD, 0, 200), clients)), {200})
        aim(
            node.memory_kb("VmHWM") / KIB,
            256,
            "twelve scripts of 20 MB under --memory-strict",
            "MiB",
        )


def long_exec(directory):
    """All replies together would have 400 MB."""
    with tenants(directory, "64MB", "--memory-strict", names=["hog"]) as (node, hog):
        before = node.memory_kb("VmHWM")
        hog.pipeline([("MULTI",), ("SET", "k", 1), *[("COMMAND", "DOCS")] * 2000, ("PING",)])
        replies = hog.must("EXEC")
        same([replies[0], replies[-1], hog.call("GET", "k")], ["OK", "PONG", b"1"])
        expect("limit=memory.node" in str(replies[-2]), "the last listing is not refused")
        expect(node.memory_kb("VmHWM") < before + 64 * KIB, "the replies exceed the budget")


def pinned(directory):
    with tenants(directory, "64MB", "--memory-strict") as (node, shop, hog):
        hog.must("SET", "k", "v")
        hog.must("Q.FEED", "BEGIN", "1gb")
        for _ in range(1000):
            hog.call("SET", "k" * (40 * KIB), "v")
        wait_until(lambda: "hog holds" in node.cluster.quorate("status"), "status names the owner")
        wait_until(lambda: "limit=memory.node" in hog.call("SET", "k", "v"), "growth is refused")
        same([shop.call("SET", "k", "v"), hog.call("DEL", "k")], ["OK", 1])
        listed = json.loads(node.cluster.quorate("status", "--owners", "--json"))["owners"]
        same([row["mostly"] for row in listed if row["owner"] == "hog"], ["pinned"])
        expect(node.metric('owner_memory_bytes{owner="hog",kind="pinned"}') > 16 * MIB, "no metric")
        hog.must("Q.FEED", "END")
        wait_until(lambda: hog.call("SET", "k", "v") == "OK", "writes are accepted again")


CASES = [
    ("rows are evicted from the owner above its share", rows),
    ("the largest index leaves memory, not the one that grows", indexes),
    ("a query holds each parameter once", parameters),
    ("only a strict node stops a large script", large_script),
    ("scripts that do not fit together take turns", many_scripts),
    ("a strict node refuses the listings of an EXEC, not its writes", long_exec),
    ("a strict node refuses growth only to the owner of pinned state", pinned),
]
