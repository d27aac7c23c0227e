"""Clients of etcd, Kafka and S3 see no difference while sockets, HTTP/2 sessions and replicas move
between event loops all the time. The cluster has TLS and users, and loses a node meanwhile."""

import contextlib
import json
import random
from concurrent.futures import ThreadPoolExecutor

from lib.cluster import ADMIN, LONG_REQUEST_TIMEOUT
from lib.etcd import b64
from lib.protocols import FourProtocols
from lib.report import wait_until

FLAGS = "--reactors", "3", "--restless", "20", "--spread-groups", "on", *LONG_REQUEST_TIMEOUT
SIZES = 1, 300, 70_000, 900_000  # around the sizes of a frame, a window and a batch between threads


def text(seed, size):
    return random.Random(seed).randbytes(size).hex()[:size]


def use_etcd(cluster, node, name):
    values = {f"{name}/{i}": text(i, size) for i, size in enumerate(SIZES)}
    for key, value in values.items():
        cluster.etcdctl("put", key, at=node, text=value)
    rows = cluster.etcdctl_json("get", "--prefix", name, at=node)["kvs"]
    assert {row["key"]: row["value"] for row in rows} == {b64(k): b64(v) for k, v in values.items()}
    return [b64(value) for value in values.values()]


def use_kafka(cluster, partition):
    values = [text(partition + i, size).encode() for i, size in enumerate(SIZES)]
    for value in values:
        cluster.produce("events", partition, [value])
    assert [record.value for record in cluster.consume("events", partition)] == values


def use_s3(cluster, node, name):
    with contextlib.closing(cluster.s3_connection(node)) as connection:
        for size in *SIZES, 5_000_000:
            body, path = text(name, size).encode(), f"/objects/{name}{size}"
            assert cluster.try_s3(connection, "PUT", path, body).status == 200
            assert cluster.try_s3(connection, "GET", path).body == body


def use_all(cluster, node, number):
    """Returns the values that etcd has stored, in order."""
    with ThreadPoolExecutor() as pool:
        others = (
            pool.submit(use_kafka, cluster, number),
            pool.submit(use_s3, cluster, node, f"round{number}"),
        )
        values = use_etcd(cluster, node, f"round{number}")
        for other in others:
            other.result()
    return values


def creates_bucket(cluster, node):
    with contextlib.closing(cluster.s3_connection(node)) as connection:
        return cluster.try_s3(connection, "PUT", "/objects").status == 200


def await_election(cluster, node):
    """A write during the election may end with an unknown outcome."""
    wait_until(lambda: not cluster.try_etcdctl("put", "probe", "1", at=node).returncode, "a leader")


def test_clients_notice_no_move(tmp_path):
    with FourProtocols(tmp_path, flags=FLAGS, tls=True, users=True) as cluster:
        cluster.start()
        made = json.loads(cluster.quorate("user", "key", "create", ADMIN[0], "--json"))
        cluster.user, cluster.key = ":".join(ADMIN), (made["id"], made["secret"])
        cluster.create_topic("events", 2)
        leader = cluster.etcd_leader()
        node = next(other for other in cluster.nodes if other is not leader)
        await_election(cluster, node)
        wait_until(lambda: creates_bucket(cluster, node), "the node accepts the access key")
        watch = cluster.etcdctl_command("-w", "json", "watch", "--rev=1", "--prefix", "round")
        with cluster.running(watch, at=node) as watcher:
            written = use_all(cluster, node, 0)  # the watcher's pipe fills, so its stream stalls
            leader.kill9()
            cluster.start()
            await_election(cluster, node)
            written += use_all(cluster, node, 1)
            seen = []
            while len(seen) < len(written):
                seen += [e["kv"]["value"] for e in json.loads(watcher.stdout.readline())["Events"]]
            assert seen == written
        for worker in 1, 2:
            assert node.metric(f'reactor_busy_seconds_total{{reactor="{worker}"}}') > 0
        for each in cluster.nodes:
            each.terminate()
