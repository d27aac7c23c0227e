"""Reads of a hot key spread over its replicas, and a busy range splits where its load is."""
import contextlib
import itertools
import random
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis
from lib.background import in_threads
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.etcd import b64
from lib.history import History, now
from lib.keyspaces import Configuration, Keyspace
from lib.patience import administer
from lib.protocols import FourProtocols
from lib.redis_client import redis_client
from lib.report import wait_until
from lib.resp import Push

FLAGS = [*LONG_REQUEST_TIMEOUT, "--hot-key-reads", "10"]  # a rate that a busy machine reaches too
READS = 200  # of a client in a round


def replica_reads(cluster):
    return [int(node.metric("reads_near_total")) for node in cluster.nodes]


def largest_share(cluster, read_at):
    """Each node's client reads equally often. Returns the share of the busiest server."""
    before = replica_reads(cluster)
    with ThreadPoolExecutor(len(cluster.nodes)) as pool:
        list(pool.map(read_at, cluster.nodes))
    served = [end - start for start, end in zip(before, replica_reads(cluster), strict=True)]
    total = READS * len(cluster.nodes)
    return max(*served, total - sum(served)) / total


def await_spread(cluster, read_at):
    wait_until(lambda: largest_share(cluster, read_at) <= 0.5, "no node serves more than half")


class Register:
    """One key, with the history of all clients."""

    def __init__(self, cluster, path):
        self.cluster, self.history, self.values = cluster, History(path), itertools.count()

    def connect(self, node):
        user, password = self.cluster.login
        return redis_client(node.host, node.redis_port, username=user, password=password, ssl=True,
                            ssl_ca_certs=self.cluster.authority.ca, decode_responses=True)

    def read(self, node):
        process = self.history.process()
        with self.connect(node) as client, contextlib.suppress(redis.RedisError):
            for _ in range(READS):
                invoked, result = now(), client.get("hot")
                self.history.add(process, "get", "hot", invoked, now(), "ok", result=result)

    def read_anywhere(self, stop):
        while not stop.is_set():
            self.read(random.choice(self.cluster.nodes))

    def write(self, stop):
        while not stop.is_set():
            with (contextlib.suppress(redis.RedisError),
                  self.connect(random.choice(self.cluster.nodes)) as client):
                client.ping()
                self.write_through(client, self.history.process())

    def write_through(self, client, process):
        for value in map(str, itertools.islice(self.values, 20)):
            invoked, outcome = now(), "unknown"
            try:
                client.set("hot", value)
                outcome = "ok"
            finally:
                self.history.add(process, "set", "hot", invoked, now(), outcome, value=value)


def test_reads_of_a_hot_key_spread_and_stay_linearizable_through_a_kill(tmp_path):
    with Cluster(tmp_path, flags=FLAGS, tls=True, users=True) as cluster:
        cluster.start()
        register = Register(cluster, tmp_path / "history.jsonl")
        with in_threads(1, register.write):
            await_spread(cluster, register.read)
            with in_threads(3, register.read_anywhere):
                cluster.leader().kill9()
                cluster.leader()
                cluster.make_whole()
            await_spread(cluster, register.read)
        is_linearizable, report = register.history.check(cluster.binary)
        assert is_linearizable, report


def test_the_leader_serves_a_hot_key_with_hot_key_reads_0(tmp_path):
    def read_at(node):
        with node.client() as client:
            assert client.pipeline([("GET", "hot")] * READS) == [None] * READS

    with Cluster(tmp_path, flags=[*LONG_REQUEST_TIMEOUT, "--hot-key-reads", "0"]) as cluster:
        cluster.start()
        assert {largest_share(cluster, read_at) for _ in range(20)} == {1}


def test_a_client_that_caches_a_hot_key_hears_of_each_write(tmp_path):
    """Only the leader remembers who has a copy, so such reads must not spread."""
    with Cluster(tmp_path, flags=[*LONG_REQUEST_TIMEOUT, "--hot-key-reads", "1"]) as cluster:
        cluster.start()
        node = cluster.followers()[0]
        with node.client() as reader, node.client() as writer:
            reader.must("HELLO", 3)
            reader.must("CLIENT", "TRACKING", "ON")
            for value in range(20):
                reader.send("GET", "hot")
                while isinstance(reader.receive(), Push):
                    pass
                writer.must("SET", "hot", value)
                assert reader.receive()[0] == b"invalidate"
            assert node.metric("reads_near_total") == 0


def test_reads_of_a_hot_etcd_key_and_of_a_hot_object_spread(tmp_path):
    def read_key(node):
        for _ in range(READS):
            assert cluster.etcd("kv/range", node, key=b64("hot"))["kvs"][0]["value"] == b64("value")

    def read_object(node):
        for _ in range(READS):
            assert cluster.must_s3("GET", "/photos/hot", at=node).body == b"value"

    with FourProtocols(tmp_path, flags=FLAGS) as cluster:
        cluster.start()
        cluster.wait_serving()
        cluster.etcd("kv/put", key=b64("hot"), value=b64("value"))
        cluster.must_s3("PUT", "/photos")
        cluster.must_s3("PUT", "/photos/hot", b"value")
        await_spread(cluster, read_key)
        await_spread(cluster, read_object)


KEYS = [f"key{i:04}" for i in range(2000)]
BUSY_KEYS = KEYS[1700:1900]


def fill_redis(cluster, keyspace):
    client = keyspace.connect(cluster.nodes[0])
    assert set(client.pipeline([("SET", key, key) for key in KEYS])) == {"OK"}

    def use(keys):
        client.pipeline([("GET", key) if random.randrange(5) else ("SET", key, 1) for key in keys])
    return use


def fill_bucket(cluster, keyspace):
    def put(key):
        cluster.must_s3("PUT", f"/{keyspace.name}/{key}", b"value")

    def use(keys):
        for key in keys:
            cluster.must_s3("GET", f"/{keyspace.name}/{key}")

    with ThreadPoolExecutor(16) as pool:
        list(pool.map(put, KEYS[:1700:5] + BUSY_KEYS))
    return use


@pytest.mark.parametrize(("setting", "fill"),
                         [("partitions=range", fill_redis), ("model=bucket", fill_bucket)])
def test_a_range_splits_where_its_load_is(tmp_path, setting, fill):
    """A request rate depends on the machine, so split-load=1 splits for as long as the load lasts.
    The first split is the one whose upper part has the lowest id."""
    def groups_after_load():
        use(random.choices(BUSY_KEYS, k=50))
        return sorted(keyspace.groups(), key=lambda group: group["id"])

    with FourProtocols(tmp_path, flags=LONG_REQUEST_TIMEOUT) as cluster:
        cluster.start()
        administer(cluster, "settings", "merge-bytes=0", "chunk-groups=8")
        keyspace = Keyspace(cluster, "busy", Configuration("busy", "", (setting,)))
        use = fill(cluster, keyspace)
        administer(cluster, "settings", "split-load=1")
        wait_until(lambda: len(groups_after_load()) > 1, "the range is split", every=0)
        boundary = groups_after_load()[1]["from"]
        assert 0.35 <= sum(key < boundary for key in BUSY_KEYS) / len(BUSY_KEYS) <= 0.65
