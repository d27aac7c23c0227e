"""A cluster with TLS and users that serves Redis, etcd, Kafka and S3."""
import json
from contextlib import contextmanager

from fixture import PASSWORD, quorate, secured, started
from lib import etcd, kafka, s3
from lib.patience import administer
from lib.report import wait_until


class View:
    """The cluster as the clients of one protocol see it."""

    def __init__(self, cluster):
        self.cluster = cluster

    def __getattr__(self, name):
        return getattr(self.cluster, name)


class Etcd(View, etcd.Endpoints):
    user = f"admin:{PASSWORD}"


class Kafka(View, kafka.Brokers):
    login = ("admin", PASSWORD)


class S3(View, s3.Endpoints):
    pass


def with_all_protocols(directory, name, flags=(), nodes=3):
    cluster = secured(directory, name, flags, nodes, listeners=["etcd", "kafka", "s3"])
    cluster.etcd, cluster.kafka, cluster.s3 = Etcd(cluster), Kafka(cluster), S3(cluster)
    return cluster


@contextmanager
def serving(cluster):
    """Starts the cluster, with the topic `orders` and the bucket `photos`."""
    with started(cluster):
        administer(cluster, "settings", "chunk-groups=4")
        cluster.make_keyspace("etcd", "model=etcd", f"replicas={len(cluster.nodes)}")
        cluster.make_keyspace("photos", "model=bucket", f"replicas={len(cluster.nodes)}")
        made = json.loads(quorate(cluster.node(1), "user", "key", "create", "admin", "--json"))
        cluster.s3.key = (made["id"], made["secret"])
        cluster.kafka.create_topic("orders", partitions=3, replicas=len(cluster.nodes))
        for node in cluster.nodes:
            wait_until(lambda n=node: cluster.s3.raw("HEAD", "/photos", at=n).status == 200,
                       f"node {node.id} knows the access key")
        yield cluster
