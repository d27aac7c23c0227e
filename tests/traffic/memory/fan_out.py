"""Small requests whose replies together exceed the node's memory."""

import contextlib
import itertools
import json
from concurrent.futures import ThreadPoolExecutor

from budget import SMALL
from lib.etcd import b64
from lib.neighbours import SharedCluster, other_etcd
from lib.report import expect, wait_until
from lib.s3 import KIB, MIB, same


@contextlib.contextmanager
def small_node(directory, *flags):
    flags = [*SMALL, "--memory", "128MB", *flags]
    with SharedCluster(directory, 1, flags) as cluster, contextlib.ExitStack() as stack:
        cluster.start()
        yield cluster, stack.enter_context
        peak = cluster.node(1).memory_kb("VmHWM")
        expect(peak < 400 * KIB, f"the node took {peak} KiB")


def one_message(directory):
    with small_node(directory) as (cluster, keep):
        for _ in range(500):
            keep(cluster.node(1).client()).must("SUBSCRIBE", "news")
        same(keep(cluster.node(1).client()).must("PUBLISH", "news", bytes(2 * MIB - KIB)), 500)


def offsets(directory):
    with small_node(directory) as (cluster, keep):
        cluster.create_topic("t", 200)
        cluster.commit("g", "t", {0: 1})
        rows = [{"partition_index": i, "committed_metadata": "x" * 4000} for i in range(200)]
        cluster.call("OffsetCommit", 8, group_id="g", generation_id_or_member_epoch=-1,
                     topics=[{"name": "t", "partitions": rows}])
        connections = [keep(cluster.connect()) for _ in range(15)]
        for c in connections:
            c.send("OffsetFetch", 8, groups=[{"group_id": "g", "topics": None}] * 80)
        for c in connections:
            with contextlib.suppress(ConnectionError):
                c.socket.recv(1)


def ranges(directory):
    everything = {"key": b64("k"), "range_end": b64("l")}
    with small_node(directory) as (cluster, _), ThreadPoolExecutor(20) as pool:
        cluster.run_load("etcd", "--fill --keys 100 --size 100000 --duration 0s")
        for i in range(30):
            cluster.etcd("kv/put", key=b64(f"k{i}"), value=b64("v" * 100_000))
        for _ in range(3):
            others = [pool.submit(other_etcd, cluster, "range", everything) for _ in range(20)]
            while not all(other.done() for other in others):
                same(len(cluster.etcd("kv/range", **everything)["kvs"]), 30)


def overlapping_watchers(directory):
    with small_node(directory) as (cluster, keep):
        connection = keep(contextlib.closing(cluster.http()))
        spans = [{"key": b64("k"), "range_end": b64(f"l{i}"), "filters": ["NOPUT"]}
                 for i in range(1500)] + [{"key": b64("k99")}]
        connection.request("POST", "/v3/watch",
                           "\n".join(json.dumps({"create_request": span}) for span in spans))
        response = connection.getresponse()
        for _ in spans:
            expect(b"created" in response.readline(), "a watcher was refused")
        cluster.etcd("kv/txn", success=[{"request_put": {"key": b64(f"k{i}")}} for i in range(100)])
        events = json.loads(response.readline())["result"]["events"]
        same([event["kv"]["key"] for event in events], [b64("k99")])


def list_search(directory):
    with small_node(directory) as (cluster, keep):
        node = cluster.node(1)
        c = keep(node.client())
        for i in range(200):
            c.must("RPUSH", "list", i, *(bytes(size) for size in range(0, 4000, 8)))
        node.terminate()
        cluster.start()
        c = keep(node.client())
        same(c.must("LREM", "list", 0, 100), 1)
        same(c.must("LPOS", "list", 1, "RANK", -1), 501)
        expect(node.memory_kb("VmHWM") < 160 * KIB, f"the node took {node.memory_kb('VmHWM')} KiB")


def values_of_partitions(directory):
    with small_node(directory, "--memory-strict") as (cluster, keep):
        cluster.make_keyspace("spread", "partitions=hash:8", "replicas=1")
        clients = [keep(cluster.node(1).client()) for _ in range(20)]
        for i, c in enumerate(clients):
            c.must("SELECT", "spread")
            c.must("SET", i, bytes(MIB))
        replies = keep(ThreadPoolExecutor(20)).map(lambda c: c.call("MGET", *range(20)), clients)
        refusals = [reply for reply in replies if reply != [bytes(MIB)] * 20]
        expect(refusals and all("limit=memory.node" in each for each in refusals), f"{refusals}")
        same(clients[0].must("MGET", 0, 1), [bytes(MIB)] * 2)


def tracking_prefixes(directory):
    with small_node(directory) as (cluster, keep):
        clients = {name * 40_000: keep(cluster.node(1).client()) for name in (b"a", b"b", b"c")}
        for prefix, c in clients.items():
            c.must("HELLO", 3)
            c.must("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", prefix)
        for prefix, c in clients.items():
            keep(cluster.node(1).client()).must("SET", prefix, 1)
            same(list(c.receive()), [b"invalidate", [prefix]])


def repeated_names(directory):
    with small_node(directory) as (cluster, keep):
        c, subscriber = keep(cluster.node(1).client()), keep(cluster.node(1).client())
        c.must("SET", "large", bytes(MIB))
        same(c.call("Q.SNAPSHOT", *["large"] * 500).name, "TOOBIG")
        subscriber.must("SUBSCRIBE", bytes(MIB))
        listings = c.pipeline([("MULTI",), *[("PUBSUB", "CHANNELS")] * 500, ("EXEC",)])[-1]
        same((listings[0], listings[-1].name), ([bytes(MIB)], "TOOBIG"))
        blocked = [keep(cluster.node(1).client()) for _ in range(100)]
        for each in blocked:
            each.send("BLPOP", *range(5000), 0)
        wait_until(lambda: b"blocked_clients:100" in c.must("INFO", "clients"), "all are blocked")
        peak = cluster.node(1).memory_kb("VmHWM")
        expect(peak < 180 * KIB, f"the node took {peak} KiB")


def subscriptions(directory):
    with small_node(directory) as (cluster, keep):
        cluster.make_keyspace("greedy", "replicas=1")
        greedy, names = keep(cluster.node(1).client()), itertools.count()
        greedy.must("SELECT", "greedy")
        for size in (100_000, 1000, 1):
            while isinstance(greedy.call("SUBSCRIBE", f"{next(names):{size}}"), list):
                pass
        keep(cluster.node(1).client()).must("SUBSCRIBE", "x" * 1000)


def bursts(directory):
    with small_node(directory) as (cluster, keep):
        subscriber = keep(cluster.node(1).client())
        subscriber.must("PSUBSCRIBE", "*" + "a" * 200 + "b")
        burst = ("EVAL", "for i = 1, 500 do redis.call('publish', unpack(ARGV)) end", 0,
                 "a" * 1000, bytes(9000))
        c = keep(cluster.node(1).client())
        for _ in range(20):
            cluster.etcd("kv/put", key=b64("bystander"))
            c.must(*burst)
        same(c.must("PUBLISH", "a" * 200 + "b", "last"), 1)
        same(subscriber.receive()[-1], b"last")


CASES = [
    ("fan-out: requests that name much", repeated_names),
    ("fan-out: one keyspace's subscriptions leave room for another's", subscriptions),
    ("fan-out: scripts wait for their undelivered messages", bursts),
    ("fan-out: a search in a list beyond memory", list_search),
    ("fan-out: a strict node bounds the values of several partitions", values_of_partitions),
    ("fan-out: one client's tracking prefixes leave room for another's", tracking_prefixes),
    ("fan-out: a large message to many subscribers", one_message),
    ("fan-out: many copies of a group's offsets", offsets),
    ("fan-out: the ranges of one keyspace leave room for another's", ranges),
    ("fan-out: a watcher gets its event beside many overlapping ranges", overlapping_watchers),
]
