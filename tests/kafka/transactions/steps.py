"""What the cases share."""
import contextlib
import itertools

from lib.kafka import LATEST
from lib.kafka_txn import NEW, OLD, READ_COMMITTED, answered
from lib.kafka_wire import Error

NUMBERS = itertools.count()
COMPACTED = {"cleanup.policy": "compact", "segment.ms": 100, "min.cleanable.dirty.ratio": 0,
             "delete.retention.ms": 100}


def new_topic(cluster, **options):
    """Its name is also free as a transactional id and as a group."""
    name = f"t{next(NUMBERS)}"
    cluster.create_topic(name, **options)
    return name


def in_both_protocols(claim, case):
    return [(f"{claim}: {protocol.name}", lambda cluster, p=protocol: case(cluster, p))
            for protocol in (NEW, OLD)]


def stable_offset(cluster, topic, timestamp=LATEST):
    """ListOffsets of partition 0 with read_committed."""
    topics = [{"name": topic, "partitions": [{"timestamp": timestamp}]}]
    return cluster.ask_leader(topic, 0, lambda node: cluster.call(
        "ListOffsets", 7, at=node, replica_id=-1, isolation_level=READ_COMMITTED,
        topics=topics).topics[0].partitions[0])[1].offset


def group_offset(cluster, group, topic, require_stable=True):
    """Of partition 0, or the error."""
    reply = answered(lambda: cluster.call(
        "OffsetFetch", 7, at=cluster.coordinator(group), group_id=group,
        require_stable=require_stable, topics=[{"name": topic, "partition_indexes": [0]}]))
    found = reply.topics[0].partitions[0]
    return Error(found.error_code) if found.error_code else found.committed_offset


@contextlib.contextmanager
def setting(cluster, name, value):
    cluster.quorate("topic", "defaults", f"{name}={value}")
    try:
        yield
    finally:
        cluster.quorate("topic", "defaults", f"{name}=default")
