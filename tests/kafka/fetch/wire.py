"""Short forms of Produce and Fetch, and batches that kafka_wire does not build."""
import struct

from lib import kafka_wire
from lib.kafka import now_ms
from lib.kafka_wire import Error
from lib.report import WATCHDOG, expect, wait_until

GZIP, SNAPPY, LZ4, ZSTD = 1, 2, 3, 4
HEADER_BYTES = kafka_wire.BATCH_HEADER.size
FOREVER_MS = 10 * WATCHDOG * 1000
LZ4_HEADER = b"\x04\x22\x4d\x18\x60\x40\x82"  # blocks of 64 KiB
ZSTD_HEADER = b"\x28\xb5\x2f\xfd\x00\x58"  # a window of 2 MiB


def equal(got, wanted, what=""):
    expect(got == wanted, f"{what}: {got!s:.400}, not {wanted!s:.400}")


def batch(records, **options):
    return kafka_wire.batch(records, now_ms(), **options)


def sealed(data):
    """With the length and the CRC that fit its bytes."""
    return (data[:8] + struct.pack(">iibI", len(data) - 12, -1, 2, kafka_wire.crc32c(data[21:]))
            + data[21:])


def with_payload(data, codec, payload):
    return sealed(data[:21] + struct.pack(">h", codec) + data[23:HEADER_BYTES] + payload)


def zstd_block(size, kind, content, is_last):
    return (size << 3 | kind << 1 | is_last).to_bytes(3, "little") + content


def compressed(records, codec):
    """Each format has a way to store bytes as they are. The records must be under 64 KiB."""
    if codec == GZIP:
        return batch(records, attributes=GZIP)
    plain = batch(records)
    data = plain[HEADER_BYTES:]
    return with_payload(plain, codec, {
        SNAPPY: kafka_wire.uvarint(len(data)) + struct.pack("<BH", 61 << 2, len(data) - 1) + data,
        LZ4: LZ4_HEADER + struct.pack("<I", len(data) | 1 << 31) + data + bytes(4),
        ZSTD: ZSTD_HEADER + zstd_block(len(data), 0, data, True)}[codec])


def zstd_of_zeros(mebibytes):
    """A small batch whose one record has a value of so many zeros."""
    size, block = mebibytes << 20, 128 << 10
    head = b"\0\0\0\1" + kafka_wire.varint(size)
    head = kafka_wire.varint(len(head) + size + 1) + head
    return with_payload(batch([""]), ZSTD, ZSTD_HEADER + zstd_block(len(head), 0, head, False)
                        + zstd_block(block, 1, b"\0", False) * (size // block)
                        + zstd_block(1, 0, b"\0", True))


def naming(topic, field):
    """A topic is given by its name, or as bytes by its id."""
    return {"topic_id" if isinstance(topic, bytes) else field: topic}


def send_produce(c, topic, data, partition=0, version=11, acks=-1, timeout_ms=WATCHDOG * 500):
    c.send("Produce", version, acks=acks, timeout_ms=timeout_ms, topic_data=[
        naming(topic, "name") | {"partition_data": [{"index": partition, "records": data}]}])


def produced(c):
    return c.receive().responses[0].partition_responses[0]


def produce(c, topic, data, **options):
    send_produce(c, topic, data, **options)
    return produced(c)


def outcome(reply):
    return Error(reply.error_code), reply.base_offset


def send_fetch(c, topic, offsets, version=12, limit=1 << 20, epoch=-1, **fields):
    """`offsets` is a dict by partition."""
    partitions = [{"partition": index, "fetch_offset": offset, "partition_max_bytes": limit,
                   "current_leader_epoch": epoch} for index, offset in offsets.items()]
    topics = [naming(topic, "topic") | {"partitions": partitions}] if partitions else []
    c.send("Fetch", version, topics=topics, **fields)


def partitions_of(response):
    return {p.partition_index: p for topic in response.responses for p in topic.partitions}


def fetch(c, topic, offset, **options):
    """The reply for partition 0."""
    send_fetch(c, topic, {0: offset}, **options)
    return partitions_of(c.receive())[0]


def values(reply):
    return [r.value.decode() for r in kafka_wire.records(reply.records)]


def start_waiting(node, c, topic, offsets, **options):
    before = node.metric("kafka_fetches_waiting")
    send_fetch(c, topic, offsets, **{"max_wait_ms": FOREVER_MS, "min_bytes": 1} | options)
    wait_until(lambda: node.metric("kafka_fetches_waiting") > before, "the fetch waits")


def new_producer(cluster, at=None):
    def ask():
        reply = cluster.call("InitProducerId", 4, at=at)
        return None if reply.error_code == Error.COORDINATOR_LOAD_IN_PROGRESS else reply

    reply = wait_until(ask, "a producer id")
    equal((reply.error_code, reply.producer_epoch), (0, 0), "InitProducerId")
    return reply.producer_id
