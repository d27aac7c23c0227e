"""Heavy jobs of other teams, for a cluster whose keyspace `etcd` belongs to a bystander."""
import contextlib
import http.client
import json
import os
import subprocess
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from lib.cluster import DIE_WITH_PARENT, EXTRA_PORT, SPARE_NODES
from lib.etcd import b64
from lib.protocols import FourProtocols
from lib.report import WATCHDOG, expect
from lib.resp import RespError


class SharedCluster(FourProtocols):
    """A second etcd listener serves the keyspace `other`. The jobs connect to node 1."""

    def __init__(self, directory, nodes, flags):
        super().__init__(directory, nodes, flags, extra_ports=1)
        self.other_port = EXTRA_PORT + self.offset + 3 * (nodes + SPARE_NODES)
        self.node(1).flags += ["--etcd", f"other=127.0.0.1:{self.other_port}"]

    def load(self, protocol, options, port=None):
        """Starts `quorate bench load`, which prints JSON."""
        ports = {"redis": self.node(1).redis_port, "etcd": self.other_port}
        port = port or ports.get(protocol) or self.listener_port(protocol, self.node(1))
        return subprocess.Popen(
            [*DIE_WITH_PARENT, self.binary, "bench", "load", f"127.0.0.1:{port}", "--protocol",
             protocol, "--warmup", "0s", "--json", *options.split()],
            stdout=subprocess.PIPE,
            env=os.environ | {"AWS_ACCESS_KEY_ID": "any", "AWS_SECRET_ACCESS_KEY": "any"})

    def run_load(self, protocol, options, port=None):
        with self.load(protocol, options, port) as child:
            child.communicate()
        return child.returncode == 0

    def redis(self, keyspace, *words):
        """Beside all other jobs on two slow cores, the Lua loop alone takes a minute or two."""
        with self.node(1).client(5 * WATCHDOG) as c:
            c.must("SELECT", keyspace)
            return not isinstance(c.call(*words), RespError)

    def fill(self, keyspace, commands=()):
        self.make_keyspace(keyspace, f"replicas={len(self.nodes)}")
        with self.node(1).client() as c:
            c.must("SELECT", keyspace)
            for words in commands:
                c.must(*words)


def each(count, call):
    """Scripts that make this call for each number i."""
    return [("EVAL", f"for i = {first}, {first + 1999} do redis.call({call}) end", 0)
            for first in range(0, count, 2000)]


def flood(cluster, protocol, options):
    return lambda: cluster.run_load(protocol, f"--rate max --duration 5s {options}")


# A job prepares its data, and returns one round of its work. A round returns whether it succeeded.

def redis_pipelines(cluster):
    return flood(cluster, "redis", "--pipeline 64")


def etcd_puts(cluster):
    puts = flood(cluster, "etcd", "--reads 0 --connections 100")

    def work():
        has_written = puts()
        status = other_etcd(cluster, "range", {"key": b64("k")})
        if status:
            other_etcd(cluster, "compaction",
                       {"revision": json.loads(status)["header"]["revision"]})
        return has_written
    return work


def kafka_produce(cluster):
    cluster.quorate("topic", "create", "events", "partitions=6", "retention.bytes=100000000",
                    "segment.bytes=50000000")
    return flood(cluster, "kafka", "--topic events --reads 0 --batch 500 --size 1000 "
                                   "--connections 12")


def s3_puts(cluster):
    cluster.make_keyspace("photos", "model=bucket", f"replicas={len(cluster.nodes)}")
    return lambda: cluster.run_load(
        "s3", "--bucket photos --size 8MB --keys 50 --connections 8 --fill --duration 0s")


def keys(cluster):
    cluster.fill("keys", each(1_000_000, "'SET', 'k:' .. i, 'v'"))
    return lambda: cluster.redis("keys", "KEYS", "*x")


def aggregate(cluster):
    cluster.fill("orders", [("FT.CREATE", "orders", "SCHEMA", "state", "TAG", "total", "NUMERIC"),
                            *each(300_000, "'HSET', 'o:' .. i, 'state', i % 1000, 'total', i")])

    def work():
        cluster.redis("orders", "HINCRBY", "o:1", "total", 1)  # or the query cache would answer
        return cluster.redis("orders", "FT.AGGREGATE", "orders", "*", "GROUPBY", 1, "@state",
                             "REDUCE", "SUM", 1, "@total")
    return work


def script(cluster):
    cluster.fill("scripts")
    loop = "local s = 0 for i = 1, 2e6 do s = s + i ^ 1.5 end return 1"
    return lambda: cluster.redis("scripts", "EVAL", loop, 0)


def json_update(cluster):
    items = [{"id": i, "name": f"item {i}"} for i in range(100_000)]
    cluster.fill("documents", [("JSON.SET", "doc", "$", json.dumps({"n": 0, "items": items}))])
    return lambda: cluster.redis("documents", "JSON.NUMINCRBY", "doc", "$.n", 1)


def other_etcd(cluster, method, request):
    url = f"http://127.0.0.1:{cluster.other_port}/v3/kv/{method}"
    with contextlib.suppress(OSError, http.client.IncompleteRead), \
            urllib.request.urlopen(url, json.dumps(request).encode(), WATCHDOG) as response:
        return response.read()
    return None


def etcd_range_in_txn(cluster):
    expect(cluster.run_load("etcd", "--fill --keys 100000 --size 100 --duration 0s"), "the fill")
    request = {"success": [{"request_range": {"key": b64("k"), "range_end": b64("l")}}]}
    return lambda: bool(other_etcd(cluster, "txn", request))


JOBS = {"Redis pipelines": redis_pipelines, "etcd Puts": etcd_puts, "Kafka Produce": kafka_produce,
        "S3 PUTs": s3_puts, "`KEYS`": keys, "`FT.AGGREGATE`": aggregate, "a Lua loop": script,
        "a large JSON document": json_update, "a range in an etcd `Txn`": etcd_range_in_txn}


@contextlib.contextmanager
def running(cluster, names):
    """Repeats the jobs side by side. Yields the results of each one's rounds so far."""
    rounds, stop = {name: [] for name in names}, threading.Event()

    def repeat(name, work):
        while not stop.is_set():
            rounds[name].append(work())

    prepared = {name: JOBS[name](cluster) for name in names}
    with ThreadPoolExecutor(len(JOBS)) as pool:
        loops = [pool.submit(repeat, *job) for job in prepared.items()]
        try:
            yield rounds
        finally:
            stop.set()
        for loop in loops:
            loop.result()
