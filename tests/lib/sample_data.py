"""Fills a keyspace of each model and engine on a FourProtocols cluster. Its name is "sized", except
for etcd."""
import os

from lib.etcd import b64
from lib.patience import administer
from lib.report import wait_until

VALUES = [os.urandom(2000).hex() for _ in range(100)]


def load_keys(cluster, *settings):
    cluster.make_keyspace("sized", "--accept-risk", *settings)
    with cluster.node(1).client() as client:
        wait_until(lambda: client.call("SELECT", "sized") == "OK", "the keyspace is served")
        for n, value in enumerate(VALUES):
            client.must("SET", f"k{n}", value)


def load_small_fields(cluster):
    cluster.make_keyspace("sized", "--accept-risk")
    with cluster.node(1).client() as client:
        client.must("SELECT", "sized")
        client.must("HSET", "pages", *map(str, range(30_000)))
        client.must("MSET", *map(str, range(20_000)))


def load_etcd(cluster):
    for n, value in enumerate(VALUES):
        cluster.etcd("kv/put", key=b64(f"k{n % 10}"), value=b64(value))


def load_topic(cluster):
    administer(cluster, "topic", "create", "sized")
    cluster.produce("sized", 0, VALUES)


def load_bucket(cluster):
    cluster.must_s3("PUT", "/sized")
    for n, value in enumerate(VALUES):
        cluster.must_s3("PUT", f"/sized/k{n}", value.encode())


LOADS = {
    "hash": lambda cluster: load_keys(cluster, "partitions=hash:4"),
    "range": lambda cluster: load_keys(cluster, "partitions=range"),
    "eventual": lambda cluster: load_keys(cluster, "consistency=eventual"),
    "registers": lambda cluster: load_keys(cluster, "leader=none"),
    "ledger": lambda cluster: load_keys(cluster, "consistency=byzantine"),
    "small-rows": load_small_fields,
    "etcd": load_etcd,
    "topic": load_topic,
    "bucket": load_bucket,
}
NODES = dict.fromkeys(LOADS, 1) | {"ledger": 4, "eventual": 3, "registers": 3}
