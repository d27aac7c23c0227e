"""Requests to linked keyspaces take as many steps with many keys and large values as with few and
small ones. One node has both sides of each link, so the steps are those of both sides."""
import itertools
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from growth import ATTEMPTS, compare

from lib.cluster import Cluster
from lib.report import expect, wait_until
from lib.resp import Client
from lib.s3 import KIB, S3Cluster, data

BATCH = 500
OBJECT_SHARE = 10  # of the sizes of the keyspaces, because S3 requests are slow
# The large values: the command that adds an element, and the words of element i.
VALUES = {"hash": ("HSET", lambda i: (f"e{i}", i)), "list": ("RPUSH", lambda i: (f"e{i}",)),
          "set": ("SADD", lambda i: (f"e{i}",)), "zset": ("ZADD", lambda i: (i, f"e{i}"))}
Requests = dict[str, Callable[[], object]]


class LinkCluster(Cluster):
    def __init__(self, directory: str, count: int, flags: list[str]):
        super().__init__(directory, count, flags)
        self.address = f"127.0.0.1:{self.node(1).redis_port}"
        self.flags = [*flags, "--link-to", self.address]

    def connect(self, keyspace: str, *settings: str) -> Client:
        self.make_keyspace(keyspace, "replicas=1", "partitions=hash:1", *settings, "--accept-risk")
        client = self.node(1).client()
        wait_until(lambda: client.call("SELECT", keyspace) == "OK", f"{keyspace} can be selected")
        return client

    def link(self, source: str, target: str, *options: str) -> None:
        self.quorate("link", "create", target, f"from=redis://{self.address}/{source}",
                     "timeout=60s", *options)
        wait_until(lambda: "following" in self.quorate("link", "status", target),
                   f"{target} follows")

    def count(self, name: str) -> float:
        return self.node(1).metric(name)


def load(client: Client, first: int, end: int, kinds: tuple[str, ...]) -> None:
    for at in range(first, end, BATCH):
        numbers = range(at, min(at + BATCH, end))
        client.must("MSET", *(word for i in numbers for word in (f"key:{i}", i)))
        for kind in kinds:
            command, element = VALUES[kind]
            client.must(command, kind, *(word for i in numbers for word in element(i)))


def mirror_requests(cluster: LinkCluster, source: Client, mirror: Client, first: int,
                    end: int) -> Requests:
    """A poll of the metric takes no step."""
    numbers = itertools.count(-end, -1)

    def write(*words: object) -> None:
        applied = cluster.count("link_changes_total")
        source.must(*words)
        wait_until(lambda: cluster.count("link_changes_total") > applied, "the change is applied",
                   every=0.002)

    def add(kind: str) -> None:
        command, element = VALUES[kind]
        write(command, kind, *element(next(numbers)))

    load(source, first, end, tuple(VALUES))
    source.must("SET", "size", end)
    wait_until(lambda: mirror.call("GET", "size") == str(end).encode(), "the mirror has all")
    return {"a mirrored SET": lambda: write("SET", "key:1", next(numbers)),
            **{f"a mirrored {VALUES[kind][0]}": partial(add, kind) for kind in VALUES},
            "a mirrored LSET": lambda: write("LSET", "list", end // 2, next(numbers)),
            "a mirrored ZPOPMAX": lambda: write("ZPOPMAX", "zset"),
            "a mirrored HEXPIRE": lambda: write("HEXPIRE", "hash", -next(numbers),
                                                "FIELDS", 1, "e1"),
            "a mirrored EXPIRE": lambda: write("EXPIRE", "set", -next(numbers))}


def cache_requests(_: LinkCluster, source: Client, cache: Client, first: int, end: int) -> Requests:
    """The first attempt of each request may be a miss."""
    load(source, first, end, ("hash",))
    wait_until(lambda: cache.call("HLEN", "hash") == end, "the cache has the hash")
    for at in range(first, end, 10 * BATCH):  # a tenth of the keys, because each is a load
        cache.must("MGET", *(f"key:{i}" for i in range(at, min(at + 10 * BATCH, end), 10)))
    return {"a hit of a small key": lambda: cache.must("GET", "key:0"),
            "a hit of a large key": lambda: cache.must("HGET", "hash", "e1")}


def merge_requests(cluster: LinkCluster, hub: Client, edge: Client, first: int,
                   end: int) -> Requests:
    numbers = itertools.count()

    def await_exchange() -> None:
        wait_until(lambda: not cluster.count("eventual_unconfirmed_changes"),
                   "each side has confirmed the changes of the other")

    def write_on_both_sides() -> None:
        hub.must("HSET", "hash", "e1", next(numbers))
        edge.must("HSET", "hash", "e2", next(numbers))
        expect(cluster.count("eventual_unconfirmed_changes") or
               edge.must("HGET", "hash", "e2") == hub.must("HGET", "hash", "e2"),
               "the metric does not wait for the link")
        await_exchange()

    load(hub, first, end, ("hash",))
    wait_until(lambda: edge.must("HLEN", "hash") == end, "the edge has all")
    await_exchange()
    return {"a merge of two small changes": write_on_both_sides}


MODES = {"mirror": (mirror_requests, (), ()),
         "cache": (cache_requests, (), ("stale=60s",)),
         "merge": (merge_requests, ("consistency=eventual",), ())}


def check(cluster: LinkCluster, steps: Callable[[], float], sizes: tuple[int, int],
          ratio: float) -> list[str]:
    """Returns a line for each request."""
    lines = []
    for mode, (requests, settings, options) in MODES.items():
        with cluster.connect(f"{mode}-source", *settings) as source, \
                cluster.connect(mode, *settings) as target:
            cluster.link(f"{mode}-source", mode, f"mode={mode}", *options)
            scans = cluster.count("link_scans_total")
            lines += compare(partial(requests, cluster, source, target), steps, sizes, ratio)
            expect(cluster.count("link_scans_total") == scans, f"the {mode} has lost its position")
            cluster.quorate("link", "drop", mode)
    return lines


class BucketLinkCluster(S3Cluster):
    def __init__(self, directory: str, count: int, flags: list[str]):
        super().__init__(directory, count, flags)
        self.address = f"{self.s3_host}:{self.s3_port(self.node(1))}"
        self.flags += ["--link-to", self.address]

    def read_cache(self, name: str) -> str:
        """Returns `hit`, `miss` or `pass`."""
        reply = self.raw("GET", f"/edge/{name}", at=self.node(1))
        expect(reply.status == 200, f"GET {name}: {reply.status} {reply.body[:200]}")
        return reply.headers["x-quorate-cache"]

    def write_source(self, name: str, body: bytes) -> None:
        reply = self.raw("PUT", f"/source/{name}", body, at=self.node(1))
        expect(reply.status == 200, f"PUT {name}: {reply.status} {reply.body[:200]}")


def object_requests(cluster: BucketLinkCluster, first: int, end: int) -> Requests:
    """A fill commits after its response, so the measurement waits for the metric."""
    def fill(name: str) -> None:
        fills = cluster.node(1).metric("link_object_fills_total")
        expect(cluster.read_cache(name) == "miss", f"{name} is no miss")
        wait_until(lambda: cluster.node(1).metric("link_object_fills_total") > fills,
                   f"{name} is stored", every=0.002)

    def await_hit(name: str) -> None:
        wait_until(lambda: cluster.read_cache(name) == "hit", f"{name} is a hit", every=0.002)

    unread = [f"large/{end}/{i}" for i in range(ATTEMPTS)]
    for name in (*unread, f"hot/{end}"):
        cluster.write_source(name, data(100 * KIB))
    names = [f"many/{i}" for i in range(first, end)]
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(partial(cluster.write_source, body=b"1"), names))
        await_invalidations(cluster)
        list(pool.map(await_hit, [*names, f"hot/{end}"]))
    return {"a hit of an object": lambda: expect(cluster.read_cache(f"hot/{end}") == "hit",
                                                 "the hot object is no hit"),
            "a fill of an object": lambda: fill(unread.pop())}


def await_invalidations(cluster: BucketLinkCluster) -> None:
    """The cache follows the source's changes in order, so the last one stands for all."""
    cluster.write_source("marker", b"old")
    wait_until(lambda: cluster.raw("GET", "/edge/marker").body == b"old", "the marker is old")
    wait_until(lambda: cluster.read_cache("marker") == "hit", "the marker is cached")
    cluster.write_source("marker", b"new")
    wait_until(lambda: cluster.raw("GET", "/edge/marker").body == b"new", "the marker is new")


def check_objects(cluster: BucketLinkCluster, steps: Callable[[], float], sizes: tuple[int, int],
                  ratio: float) -> list[str]:
    """Returns a line for each request."""
    for bucket in ("source", "edge"):
        cluster.bucket(bucket, "replicas=1")
    cluster.quorate("link", "create", "edge", f"from=http://{cluster.address}/source", "mode=cache",
                    "timeout=60s", "stale=10s", "size=1gb")
    wait_until(lambda: "following" in cluster.quorate("link", "status", "edge"), "edge follows")
    return compare(partial(object_requests, cluster), steps,
                   (sizes[0] // OBJECT_SHARE, sizes[1] // OBJECT_SHARE), ratio)
