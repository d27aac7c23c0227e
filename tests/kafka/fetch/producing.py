"""Produce and the small APIs, on one node."""
import os
import struct

from lib import kafka_wire
from lib.kafka import EARLIEST, LATEST, now_ms
from lib.kafka_wire import Closed, Error
from lib.report import Failed, expect, wait_until
from wire import (GZIP, HEADER_BYTES, LZ4, SNAPPY, ZSTD, batch, compressed, equal, fetch,
                  new_producer, outcome, produce, produced, sealed, send_produce, values,
                  with_payload, zstd_of_zeros)


def every_version(cluster, c):
    topic_id = cluster.create_topic("versions")
    for version in range(3, 14):
        reply = produce(c, topic_id if version == 13 else "versions", batch([str(version)]),
                        version=version)
        equal(outcome(reply), (Error.NONE, version - 3), f"Produce {version}")
    for version in range(4, 19):
        reply = fetch(c, topic_id if version >= 13 else "versions", 2, version=version)
        equal((values(reply), reply.high_watermark, reply.last_stable_offset),
              ([str(v) for v in range(5, 14)], 11, 11), f"Fetch {version}")
    unknown = os.urandom(16)
    equal(outcome(produce(c, unknown, batch(["x"]), version=13)), (Error.UNKNOWN_TOPIC_ID, -1))
    equal(fetch(c, unknown, 0, version=13).error_code, Error.UNKNOWN_TOPIC_ID)
    for topic, partition in (("absent", 0), ("versions", 1), ("versions", -1)):
        equal(outcome(produce(c, topic, batch(["x"]), partition=partition)),
              (Error.UNKNOWN_TOPIC_OR_PARTITION, -1))


def codecs(cluster, c):
    cluster.create_topic("codecs")
    sent = [compressed([f"{codec}a", f"{codec}b"], codec) for codec in (GZIP, SNAPPY, LZ4, ZSTD)]
    for i, data in enumerate(sent):
        equal(outcome(produce(c, "codecs", data)), (Error.NONE, 2 * i))
    equal([b.payload for b in kafka_wire.batches(fetch(c, "codecs", 0).records)],
          [data[HEADER_BYTES:] for data in sent], "batches are stored as sent")
    equal(cluster.kcat("-C", "-t", "codecs", "-c", 8, "-X", "check.crcs=true").split(),
          [f"{codec}{letter}" for codec in range(1, 5) for letter in "ab"])
    equal(outcome(produce(c, "codecs", sent[3], version=6)),
          (Error.UNSUPPORTED_COMPRESSION_TYPE, -1), "zstd from an old producer")
    equal(fetch(c, "codecs", 6, version=9).error_code, Error.UNSUPPORTED_COMPRESSION_TYPE)


def topic_codec(cluster, c):
    for wanted, name in enumerate(("uncompressed", "gzip", "snappy", "lz4", "zstd")):
        cluster.create_topic(name, configs={"compression.type": name, "compression.lz4.level": 17})
        sent = [batch(["0"], producer_id=new_producer(cluster), epoch=0, sequence=0),
                *(compressed([str(codec)], codec) for codec in (GZIP, SNAPPY, LZ4, ZSTD))]
        for offset in 0, 1, 2, 3, 4, 0:
            equal(outcome(produce(c, name, sent[offset])), (Error.NONE, offset))
        equal([b.attributes for b in kafka_wire.batches(fetch(c, name, 0).records)], [wanted] * 5)
        equal(cluster.kcat("-C", "-t", name, "-c", 5, "-X", "check.crcs=true").split(),
              list("01234"))
    equal(outcome(produce(c, "uncompressed", zstd_of_zeros(2))), (Error.MESSAGE_TOO_LARGE, -1))


def bad_batches(cluster, c):
    cluster.create_topic("strict", configs={"max.message.bytes": 5000, "cleanup.policy": "compact"})
    good = batch([("k", "v"), ("l", "w")])
    cases = {
        "a flipped bit": (good[:-2] + b"x" + good[-1:], Error.CORRUPT_MESSAGE),
        "a truncated batch": (good[:-1], Error.INVALID_RECORD),
        "no batch": (None, Error.INVALID_RECORD),
        "two batches": (good + good, Error.INVALID_RECORD),
        "an old format": (good[:16] + b"\1" + good[17:], Error.INVALID_RECORD),
        "a missing record": (sealed(good[:-9]), Error.INVALID_RECORD),
        "a wrong count": (sealed(good[:57] + struct.pack(">i", 2**31 - 1) + good[61:]),
                          Error.INVALID_RECORD),
        "a control batch": (batch([("k", "v")], attributes=kafka_wire.CONTROL),
                            Error.INVALID_RECORD),
        "a transaction without an id": (batch([("k", "v")], producer_id=1, epoch=0, sequence=0,
                                              attributes=kafka_wire.TRANSACTIONAL),
                                        Error.TRANSACTIONAL_ID_AUTHORIZATION_FAILED),
        "a large batch": (batch([("k", "v" * 5000)]), Error.MESSAGE_TOO_LARGE),
        "65 MiB of zeros": (zstd_of_zeros(65), Error.MESSAGE_TOO_LARGE),
        "an unknown codec": (with_payload(good, 5, b"x"), Error.UNSUPPORTED_COMPRESSION_TYPE),
        "a time in the future": (batch([("k", "v", now_ms() + 10**8)]), Error.INVALID_TIMESTAMP),
        **{f"noise, codec {codec}": (with_payload(good, codec, b"\xff" * 40), Error.INVALID_RECORD)
           for codec in (GZIP, SNAPPY, LZ4, ZSTD)}}
    for name, (data, error) in cases.items():
        reply = produce(c, "strict", data)
        equal(outcome(reply), (error, -1), name)
        expect(reply.error_message, f"{name} is refused without a message")
    reply = produce(c, "strict", batch([("k", "v"), "no key"]))
    equal((outcome(reply), [e.batch_index for e in reply.record_errors]),
          ((Error.INVALID_RECORD, -1), [1]), "a record without a key")
    equal(outcome(produce(c, "strict", good, acks=2)), (Error.INVALID_REQUIRED_ACKS, -1))
    equal(outcome(produce(c, "strict", good)), (Error.NONE, 0), "nothing was appended before")

    cluster.create_topic("small-records", configs={"max.decompressed.message.bytes": 50})
    values = ["v" * 44, "v" * 45]  # with 6 bytes of framing each
    reply = produce(c, "small-records", compressed(values, GZIP))
    equal((outcome(reply), [e.batch_index for e in reply.record_errors]),
          ((Error.INVALID_RECORD, -1), [1]), "a record that is too large after decompression")
    equal(outcome(produce(c, "small-records", batch(values))), (Error.NONE, 0), "not compressed")


def one_bad_partition(cluster, c):
    cluster.create_topic("mixed", partitions=3)
    data = [{"index": 0, "records": batch(["a"])}, {"index": 1, "records": batch(["b"])[:-1]},
            {"index": 2, "records": zstd_of_zeros(2)}, {"index": 3, "records": batch(["d"])}]
    reply = c.call("Produce", 9, acks=1, timeout_ms=30000,
                   topic_data=[{"name": "mixed", "partition_data": data}])
    equal([outcome(p) for p in reply.responses[0].partition_responses],
          [(Error.NONE, 0), (Error.INVALID_RECORD, -1), (Error.NONE, 0),
           (Error.UNKNOWN_TOPIC_OR_PARTITION, -1)])


def pipelined(cluster, c):
    cluster.create_topic("pipeline")
    for i in range(200):
        send_produce(c, "pipeline", zstd_of_zeros(1) if i % 10 == 3 else batch([str(i)]))
    equal([outcome(produced(c)) for _ in range(200)], [(Error.NONE, i) for i in range(200)])


def without_acks(cluster, c):
    cluster.create_topic("unacknowledged")
    with cluster.connect() as quitter:
        for i in range(50):
            send_produce(quitter, "unacknowledged", batch([str(i)]), acks=0)
    wait_until(lambda: cluster.offset_at("unacknowledged") == 50, "the batches are appended")
    equal(values(fetch(c, "unacknowledged", 0)), [str(i) for i in range(50)])
    send_produce(c, "unacknowledged", batch(["x"])[:-1], acks=0)
    try:
        c.receive_frame()
    except Closed:
        return
    raise Failed("a refused batch with acks=0 got a response")


def sequences(cluster, c):
    cluster.create_topic("sequences")
    producer = new_producer(cluster)

    def send(sequence, epoch=0):
        return outcome(produce(c, "sequences", batch(["a", "b"], producer_id=producer, epoch=epoch,
                                                     sequence=sequence)))

    equal(send(2), (Error.OUT_OF_ORDER_SEQUENCE_NUMBER, -1), "a first batch that is not 0")
    equal([send(s) for s in (0, 2, 0, 2)], [(Error.NONE, offset) for offset in (0, 2, 0, 2)])
    equal(send(6), (Error.OUT_OF_ORDER_SEQUENCE_NUMBER, -1), "a gap")
    equal(send(0, epoch=1), (Error.NONE, 4), "a new epoch")
    equal(send(4), (Error.INVALID_PRODUCER_EPOCH, -1), "the old epoch")
    found = c.call("DescribeProducers", 0, topics=[
        {"name": "sequences", "partition_indexes": [0, 1]}]).topics[0].partitions
    equal([(p.producer_id, p.producer_epoch, p.last_sequence) for p in found[0].active_producers],
          [(producer, 1, 1)])
    equal(found[1].error_code, Error.UNKNOWN_TOPIC_OR_PARTITION)


def recreated_topic(cluster, c):
    def send(producer, sequence):
        return outcome(produce(c, "again", batch(["a"], producer_id=producer, epoch=0,
                                                 sequence=sequence)))

    cluster.create_topic("again")
    old = new_producer(cluster)
    equal(send(old, 0), (Error.NONE, 0))
    cluster.quorate("topic", "delete", "again", "--yes")
    cluster.create_topic("again")
    equal([send(old, sequence) for sequence in (1, 2, 1, 4)],
          [*((Error.NONE, offset) for offset in (0, 1, 0)),
           (Error.OUT_OF_ORDER_SEQUENCE_NUMBER, -1)])
    equal(send(old + (86400 << 32), 1), (Error.OUT_OF_ORDER_SEQUENCE_NUMBER, -1),
          "a producer that began a day after the deletion")


def times(cluster, c):
    cluster.create_topic("times")
    start = now_ms() - 10000
    for deltas, codec in (((0, 30, 10), 0), ((20, 90, 50), GZIP), ((60,), 0)):
        cluster.produce("times", 0, kafka_wire.batch([("k", "v", start + d) for d in deltas], start,
                                                     attributes=codec))
    wanted = {0: (0, start), start + 1: (1, start + 30), start + 31: (4, start + 90),
              start + 91: (-1, -1), EARLIEST: (0, -1), LATEST: (7, -1), -3: (4, start + 90)}
    for timestamp, position in wanted.items():
        reply = cluster.list_offset(cluster.node(1), "times", 0, timestamp)
        equal((reply.error_code, reply.offset, reply.timestamp), (0, *position), f"at {timestamp}")

    cluster.create_topic("stamped", configs={"message.timestamp.type": "LogAppendTime"})
    reply = produce(c, "stamped", batch([("k", "v", 2**60)]))
    expect(start < reply.log_append_time_ms < 2**60, f"the time of the append: {reply}")
    equal([r.timestamp for r in cluster.consume("stamped")], [reply.log_append_time_ms])


def deletion(cluster, c):
    def delete(topic, offset):
        reply = c.call("DeleteRecords", 2, timeout_ms=30000, topics=[
            {"name": topic, "partitions": [{"partition_index": 0, "offset": offset}]}])
        return reply.topics[0].partitions[0].error_code, reply.topics[0].partitions[0].low_watermark

    cluster.create_topic("trimmed")
    for pair in ("ab", "cd", "ef"):
        cluster.produce("trimmed", 0, list(pair))
    equal([delete("trimmed", offset) for offset in (3, 1, 7, -2)],
          [(0, 3), (0, 3), (Error.OFFSET_OUT_OF_RANGE, -1), (Error.OFFSET_OUT_OF_RANGE, -1)])
    equal([fetch(c, "trimmed", offset).error_code for offset in (-1, 2, 3, 6, 7)],
          [Error.OFFSET_OUT_OF_RANGE] * 2 + [0, 0, Error.OFFSET_OUT_OF_RANGE])
    equal(fetch(c, "trimmed", 3).log_start_offset, 3)
    equal(delete("trimmed", LATEST), (0, 6))
    cluster.create_topic("table", configs={"cleanup.policy": "compact"})
    equal(delete("table", 0), (Error.POLICY_VIOLATION, -1))


CASES = [
    ("every version of Produce and Fetch works, by name and by id", every_version),
    ("all four codecs are stored as sent", codecs),
    ("compression.type recompresses the batches of other codecs", topic_codec),
    ("corrupt, oversized and invalid batches are refused with a reason", bad_batches),
    ("a refused batch does not affect the others of its request", one_bad_partition),
    ("pipelined batches keep their order, also when a worker validates some", pipelined),
    ("acks=0 appends after the client has left, and closes at an error", without_acks),
    ("sequences and epochs of an idempotent producer are checked", sequences),
    ("a producer continues its sequence in a topic that was created again", recreated_topic),
    ("offsets are found by time", times),
    ("DeleteRecords moves the start offset", deletion),
]
