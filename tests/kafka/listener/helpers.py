"""What the cases of this suite share."""

import contextlib
import struct
import tempfile

from lib import kafka_wire
from lib.kafka import KafkaCluster, now_ms
from lib.report import Failed, expect

MIB = 1 << 20


def equal(got, wanted, what):
    expect(got == wanted, f"{what}: {got!s:.300}, not {wanted!s:.300}")


@contextlib.contextmanager
def started(directory, *flags, nodes=1, **options):
    """At the end, each running node must stop cleanly."""
    with KafkaCluster(tempfile.mkdtemp(dir=directory), nodes, flags, **options) as cluster:
        cluster.start()
        yield cluster
        for node in cluster.nodes:
            if not node.down:
                node.terminate()
                equal(node.process.returncode, 0, f"the exit status after {node.log()[-1000:]}")


def framed(frame):
    return struct.pack(">i", len(frame)) + frame


def request(api, version, correlation_id=1, **fields):
    return framed(kafka_wire.request_frame(api, version, fields, correlation_id))


def expect_closed(c, what):
    try:
        frame = c.receive_frame()
    except kafka_wire.Closed:
        return
    raise Failed(f"{what} is answered with {frame[:100]}")


def produce_fields(topic, records, partition=0, acks=-1):
    data = records if isinstance(records, bytes) else kafka_wire.batch(records, now_ms())
    return {"acks": acks, "timeout_ms": 60000, "topic_data": [
        {"name": topic, "partition_data": [{"index": partition, "records": data}]}]}


def produced(response):
    return response.responses[0].partition_responses[0]


def fetch_fields(topic, wait_ms=0):
    wanted = {"partition": 0, "fetch_offset": 0, "partition_max_bytes": 8 * MIB}
    return {"max_wait_ms": wait_ms, "min_bytes": 1, "max_bytes": 8 * MIB,
            "topics": [{"topic": topic, "partitions": [wanted]}]}
