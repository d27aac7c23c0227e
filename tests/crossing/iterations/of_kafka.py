"""Each Kafka API of the product's table, with many elements in its arrays, nested ones included."""
import contextlib

from lib import kafka_wire
from lib.kafka import now_ms
from lib.report import expect

TOPICS, ELEMENTS, BATCHES = 30, 900, 4000
# A second request of these APIs has so many elements.
WIDE = {"Fetch": 12_000, "OffsetCommit": 30_000, "ElectLeaders": 60_000, "DeleteTopics": 12_000}
# These get a list of so many topics, groups or keys that do not exist.
UNKNOWN_TOPICS = 12_000
TOPIC_LISTS = {
    "CreatePartitions": ("topics", lambda name: {"name": name}),
    "DescribeTopicPartitions": ("topics", lambda name: {"name": name}),
    "AlterPartitionReassignments": ("topics", lambda name: {"name": name, "partitions": [{}]}),
    "AlterConfigs": ("resources", lambda name: {"resource_type": 2, "resource_name": name}),
    "IncrementalAlterConfigs": ("resources",
                                lambda name: {"resource_type": 2, "resource_name": name}),
    "ListOffsets": ("topics", lambda name: {"name": name, "partitions": [{}] * 2}),
    "OffsetForLeaderEpoch": ("topics", lambda name: {"topic": name, "partitions": [{}] * 2}),
    "DeleteRecords": ("topics", lambda name: {"name": name, "partitions": [{}] * 2}),
    "DescribeProducers": ("topics", lambda name: {"name": name, "partition_indexes": [0, 1]}),
    "WriteTxnMarkers": ("markers",
                        lambda name: {"topics": [{"name": name, "partition_indexes": [0]}]}),
    "AddPartitionsToTxn": ("v3_and_below_topics", lambda name: {"name": name, "partitions": [0]}),
    "TxnOffsetCommit": ("topics", lambda name: {"name": name, "partitions": [{}] * 2}),
    "OffsetFetch": ("topics", lambda name: {"name": name, "partition_indexes": [0, 1]}),
    "FindCoordinator": ("coordinator_keys", str),
    # The frontend refuses so long an id without a request to the coordinator.
    "DeleteGroups": ("groups_names", lambda name: name.ljust(513)),
    "ShareGroupDescribe": ("group_ids", lambda name: name.ljust(513)),
}
# The last versions that take these lists and name topics.
VERSIONS = {"AddPartitionsToTxn": 3, "TxnOffsetCommit": 5, "OffsetFetch": 7}


def value_of(codec, field, number, elements):
    if field.struct:
        return fields_of(codec, field.struct, number, elements)
    if field.kind == "STRING":
        return f"t{number}"
    if field.name == "records":
        return BATCH
    if field.kind == "INT32" and (field.array or "partition" in field.name
                                  or field.name == "index"):
        return 2**20 if "bytes" in field.name else number
    return {"acks": -1, "timeout_ms": 60_000, "validate_only": True,
            "allow_auto_topic_creation": False}.get(field.name)


def fields_of(codec, struct, number, elements):
    values = {}
    for field in codec.fields(struct):
        if not field.array:
            values[field.name] = value_of(codec, field, number, elements)
            continue
        is_outer = field.struct and any(inner.array for inner in codec.fields(field.struct))
        count = min(elements, TOPICS) if is_outer else elements
        values[field.name] = [value_of(codec, field, i, elements // count) for i in range(count)]
    return values


BATCH = kafka_wire.batch(["x"] * 20, now_ms())


def load(cluster):
    cluster.create_topic("wide", partitions=1)
    for i in range(TOPICS):
        cluster.create_topic(f"t{i}", partitions=3)


def send(cluster, api, elements=None):
    newest = 3 if api == "ApiVersions" else 12  # later versions name topics by id
    version = min(kafka_wire.APIS[api].max, newest)
    fields = fields_of(kafka_wire.Codec(version),
                       f"{kafka_wire.APIS[api].prefix}_request", 0, elements or ELEMENTS)
    with cluster.connect() as c, contextlib.suppress(kafka_wire.Closed):
        c.call(api, version, **fields)


def send_unknown_topics(cluster, api):
    field, item = TOPIC_LISTS[api]
    items = [item(f"unknown-{i}") for i in range(UNKNOWN_TOPICS)]
    with cluster.connect() as c:
        c.call(api, VERSIONS.get(api, kafka_wire.APIS[api].max), **{field: items})


def produce_many_batches(cluster):
    """A pipelined request reuses the connection's input, and its batch must come last."""
    cluster.partition_leader("wide")  # the node has just restarted
    batch = {"index": 0, "records": kafka_wire.batch(["x"], now_ms())}
    with cluster.connect() as c:
        for count in BATCHES, 1:
            c.send("Produce", 9, acks=-1, timeout_ms=60_000,
                   topic_data=[{"name": "wide", "partition_data": [batch] * count}])
        results = [p for _ in range(2) for p in c.receive().responses[0].partition_responses]
    wrong = [(offset, p) for offset, p in enumerate(results) if p.base_offset != offset]
    expect(len(results) == BATCHES + 1 and not wrong,
           f"{len(wrong)} batches are refused or out of order: {wrong[:1]}")


def cases(cluster):
    yield "Produce <wide>", lambda: produce_many_batches(cluster)
    for api in sorted(kafka_wire.APIS, key=lambda name: name.startswith("Delete")):
        yield api, lambda api=api: send(cluster, api)
        if api in WIDE:
            yield f"{api} <wide>", lambda api=api: send(cluster, api, WIDE[api])
        if api in TOPIC_LISTS:
            yield f"{api} <wide>", lambda api=api: send_unknown_topics(cluster, api)
