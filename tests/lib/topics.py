"""What the suites of topic storage share: clusters with a short log, bulk writes, and the batches
and files of single replicas."""

import os
from pathlib import Path

from lib import kafka_wire
from lib.kafka import EARLIEST, KafkaCluster, now_ms
from lib.report import expect, wait_until

MB = 10**6
SECRET = b"a-value-that-no-file-may-show"
RACK = "one"  # a follower serves only clients of its rack
FLAGS = ["--value-max", "1MB", "--log-keep", "4MB", "--wal-segment", "4MB", "--rack", RACK]


def equal(got, wanted, what=""):
    expect(got == wanted, f"{what}: {got!s:.300}, not {wanted!s:.300}")


def master_key(directory):
    key = Path(directory, "master-key")
    if not key.exists():
        key.touch(0o600)
        key.write_text(os.urandom(32).hex())
    return ["--master-key-file", str(key)]


def new_cluster(directory, name, *flags):
    cluster = KafkaCluster(os.path.join(directory, name), flags=[*FLAGS, *flags])
    cluster.start()
    return cluster


def fill(cluster, topic, megabytes, partition=0):
    """One batch of 250 KB many times. The copies differ in their offsets."""
    batch = kafka_wire.batch([SECRET + os.urandom(25_000) for _ in range(10)], now_ms())
    data = [{"name": topic, "partition_data": [{"index": partition, "records": batch}]}]
    left = 4 * megabytes
    while left:
        with cluster.connect(cluster.partition_leader(topic, partition)) as c:
            while left:
                count = min(left, 8)
                for _ in range(count):
                    c.send("Produce", 9, acks=-1, timeout_ms=20000, topic_data=data)
                replies = [c.receive().responses[0].partition_responses[0] for _ in range(count)]
                left -= sum(not reply.error_code for reply in replies)
                if any(reply.error_code for reply in replies):
                    break


def fetch_at(c, topic, offset, partition=0):
    wanted = {"partition": partition, "fetch_offset": offset, "partition_max_bytes": 4 * MB}
    reply = c.call("Fetch", 12, rack_id=RACK, topics=[{"topic": topic, "partitions": [wanted]}])
    return reply.responses[0].partitions[0]


def replica_data(cluster, node, topic, offset=None):
    """The batches that one replica serves, a response at a time, up to the leader's end."""
    offset = cluster.offset_at(topic, 0, EARLIEST) if offset is None else offset
    end = cluster.offset_at(topic)
    with cluster.connect(node) as c:
        while offset < end:
            data = wait_until(
                lambda at=offset: fetch_at(c, topic, at).records,
                lambda at=offset: f"node {node.id} serves {at}: {fetch_at(c, topic, at)}",
            )
            *_, last = kafka_wire.batches(data)
            offset = last.base_offset + last.last_offset_delta + 1
            yield data


def replica_summary(cluster, node, topic):
    return [
        (b.base_offset, b.count, hash(b.payload))
        for data in replica_data(cluster, node, topic)
        for b in kafka_wire.batches(data)
    ]


def expect_equal_replicas(cluster, topic, *nodes):
    first, *others = (replica_summary(cluster, node, topic) for node in nodes)
    expect(first, "the topic has batches")
    for node, summary in zip(nodes[1:], others, strict=True):
        equal(summary, first, f"the batches of node {node.id}")


def follower_of(cluster, topic):
    leader = cluster.partition_leader(topic)
    return next(node for node in cluster.nodes if node is not leader)


def segment_files(node, suffix="seg"):
    """In the order of their creation."""
    found = Path(node.dir, "segments").glob(f"*.{suffix}")
    return sorted(found, key=lambda path: int(path.stem.split("-")[1]))


def delete_records(cluster, topic, offset):
    request = [{"name": topic, "partitions": [{"partition_index": 0, "offset": offset}]}]
    _, reply = cluster.ask_leader(topic, 0, lambda node: cluster.call(
        "DeleteRecords", 2, at=node, topics=request, timeout_ms=20000).topics[0].partitions[0])
    equal(reply.low_watermark, offset)


def restart_the_living(cluster):
    """A clean stop checkpoints everything, and no log is retained across it. So the replica that
    is away needs a snapshot, however little it has missed."""
    for node in [node for node in cluster.nodes if node.serving()]:
        node.terminate()
        node.start()
    cluster.wait_ready()
    cluster.wait_serving()
