"""What the maker and the checks of the 8547c5c2 fixture share, beside level2.py.

The fixture has a cluster of four encrypted nodes, its backup, and the node `far`, which is the
source of the cluster's links."""

import contextlib
import hashlib
import os
import re
import time

import level2
from content import text

from lib.cluster import run_limited
from lib.etcd import b64, locked
from lib.kafka import PEERS
from lib.kafka_share import Queue
from lib.kafka_txn import committed_records, describe
from lib.protocols import FourProtocols
from lib.released import LEVEL_3
from lib.report import expect, wait_until

DATA = os.path.join(os.path.dirname(level2.DATA), LEVEL_3)
FAR_PORT = 7390  # a link stores its source's address; no lane of the tests has this port
LOGIN = ("app", "secret")
KEY = ("QFIXTUREKEY0000000001", "the-secret-of-the-fixture-0000000000000000")
TOPICS = {"events": 2, "jobs": 1, "payments": 1}  # with their numbers of partitions
BUCKETS = {"copies": "1+2", "coded": "2+1"}
# One transaction and one upload of each name are open.
OPEN = ("before", "after")


def cluster_at(directory, nodes, program=None):
    cluster = level2.cluster_at(directory, nodes, program, encrypted=True, kind=FourProtocols)
    cluster.login, cluster.key = LOGIN, KEY
    return cluster


@contextlib.contextmanager
def linked_clusters(directory, program=None):
    """The cluster, and the source of its links."""
    far = level2.cluster_at(os.path.join(directory, "far"), 1, program)
    far.node(1).redis_port = FAR_PORT
    cluster = cluster_at(directory, 4, program)
    cluster.flags += ["--link-to", f"127.0.0.1:{FAR_PORT}"]
    with locked(PEERS / f"port-{FAR_PORT}"), far, cluster:
        yield cluster, far


def start_on_day(day, *clusters):
    now = time.time()
    for cluster in clusters:
        level2.start_on_day(cluster, day, now)


def run(cluster, *words, **options):
    """A command that asks no node, or has an input."""
    done = run_limited([cluster.binary, *words], **options)
    expect(done.returncode == 0, f"quorate {' '.join(words)}: {done.stdout}{done.stderr}")


def queue_of(cluster):
    """The share group `jobs`. The constructor of a Queue would create the topic."""
    queue = Queue.__new__(Queue)
    queue.cluster, queue.topic, queue.group = cluster, "jobs", "jobs"
    return queue


def elements(reply, tag):
    return re.findall(f"<{tag}>(.*?)</{tag}>", reply.body.decode())


def etcd_state(cluster, node, revision=0):
    found = cluster.etcd("kv/range", node, key=b64("/"), range_end=b64("0"), revision=revision)
    leases = cluster.etcd("lease/leases", node)["leases"]
    details = [cluster.etcd("lease/timetolive", node, ID=row["ID"], keys=True) for row in leases]
    return {
        "keys": found["kvs"],
        "leases": {row["ID"]: [row["grantedTTL"], sorted(row["keys"])] for row in details},
    }


def kafka_state(cluster):
    def records(topic, partition):
        found = committed_records(cluster, topic, partition)
        return [[r.offset, r.timestamp, text(r.key), text(r.value)] for r in found]

    offsets = wait_until(lambda: cluster.committed_offsets("readers", "events"), "the offsets")
    return {
        "records": {f"{t}/{p}": records(t, p) for t, count in TOPICS.items() for p in range(count)},
        "ids": {topic: cluster.topic_metadata(topic).topic_id.hex() for topic in TOPICS},
        "offsets": {str(partition): offset for partition, offset in offsets.items()},
        "queue": list(queue_of(cluster).offsets()[0]),
        "transactions": {name: describe(cluster, name).transaction_state for name in OPEN},
    }


def bucket_state(cluster, node, bucket):
    def described(key):
        reply = cluster.must_s3("GET", f"/{bucket}/{key}", at=node)
        names = ("ETag", "Last-Modified", "Content-Type", "x-amz-meta-owner", "x-amz-tagging-count")
        return [hashlib.sha256(reply.body).hexdigest(), *(reply.headers[name] for name in names)]

    keys = elements(cluster.must_s3("GET", f"/{bucket}?list-type=2", at=node), "Key")
    uploads = cluster.must_s3("GET", f"/{bucket}?uploads", at=node)
    return {
        "objects": {key: described(key) for key in keys},
        "uploads": dict(zip(elements(uploads, "Key"), elements(uploads, "UploadId"), strict=True)),
    }


def state(cluster, node):
    """What clients of etcd, Kafka and S3 see."""
    return {
        "etcd": etcd_state(cluster, node),
        "kafka": kafka_state(cluster),
        "s3": {bucket: bucket_state(cluster, node, bucket) for bucket in BUCKETS},
    }
