"""Settings, members, offsets, deletion and metrics of share groups."""
from lib.kafka_share import (
    ACCEPT,
    COPIES,
    DEAD_TOPIC,
    GROUP,
    ISOLATION,
    LIMIT,
    LOCK,
    NEVER_MS,
    REJECT,
    RELEASE,
    RESET,
    WINDOW,
    Member,
    settings_of,
    try_configure,
)
from lib.kafka_txn import answered
from lib.kafka_wire import Error
from lib.report import expect, wait_until
from lib.topics import equal
from steps import add_dead_topic, counted, new_queue

QUEUES_MAX = 128
DEFAULTS = {RESET: "latest", ISOLATION: "read_uncommitted", LOCK: "30000", LIMIT: "5",
            WINDOW: "2000", DEAD_TOPIC: "", COPIES: "false"}
BAD = {RESET: ["", "none", "by_duration:", "by_duration:P", "by_duration:PT", "by_duration:P1H",
               "by_duration:1D", "by_duration:PT1S1M", "by_duration:PT-1S"],
       ISOLATION: ["serializable"], LOCK: [99, 43200001, "soon"], LIMIT: [1, 1001],
       WINDOW: [0, 10001], DEAD_TOPIC: ["a b"], COPIES: ["yes"], "share.unknown": [1]}


def settings(cluster):
    def error_of(changes, **fields):
        return try_configure(cluster, "set", changes, **fields).error_code

    equal(settings_of(cluster, "set"), DEFAULTS)
    for name, values in BAD.items():
        for value in values:
            result = try_configure(cluster, "set", {LIMIT: 7} | {name: value})
            expect(result.error_code == Error.INVALID_CONFIG and name in result.error_message,
                   f"{name}={value}: {result}")
    equal(error_of({DEAD_TOPIC: new_queue(cluster).topic}), Error.INVALID_CONFIG, "not enabled")
    equal(error_of({DEAD_TOPIC: "absent"}), Error.UNKNOWN_TOPIC_OR_PARTITION)
    equal(error_of({LIMIT: 7}, validate_only=True), Error.NONE)
    equal(settings_of(cluster, "set"), DEFAULTS, "after refusals")
    changes = {RESET: "by_duration:P1DT2H3M4S", LIMIT: "1000", WINDOW: "1"}
    equal((error_of(changes), error_of({WINDOW: None})), (Error.NONE, Error.NONE))
    equal(settings_of(cluster, "set"), DEFAULTS | changes | {WINDOW: "2000"})
    cluster.call("AlterConfigs", 2, resources=[{"resource_type": GROUP, "resource_name": "set",
                                                "configs": [{"name": LOCK, "value": "100"}]}])
    equal(settings_of(cluster, "set"), DEFAULTS | {LOCK: "100"}, "AlterConfigs replaces all")

    def listed():
        reply = answered(lambda: cluster.call("ListConfigResources", 1, resource_types=[GROUP]))
        return [resource.resource_name for resource in reply.config_resources].count("set")

    equal((listed(), error_of({LOCK: None}), listed()), (1, Error.NONE, 0))


def open_session_follows(cluster):
    q = new_queue(cluster, 3, {WINDOW: 1})
    with Member(q) as m:
        equal(m.fetch(), [(0, 1)])
        q.configure({WINDOW: 3})
        equal(wait_until(m.fetch, "the new window counts", 0.1), counted([1, 2]))


def describe(q):
    return q.ask("ShareGroupDescribe", 1, lambda reply: reply.groups[0], group_ids=[q.group])


def try_delete(q):
    return q.ask("DeleteGroups", 2, lambda reply: reply.results[0],
                 groups_names=[q.group]).error_code


def try_move(q, offset, partition=0):
    reply = q.ask("AlterShareGroupOffsets", 0, group_id=q.group, topics=[
        {"topic_name": q.topic,
         "partitions": [{"partition_index": partition, "start_offset": offset}]}])
    return reply.error_code or reply.responses[0].partitions[0].error_code


def try_forget(q):
    reply = q.ask("DeleteShareGroupOffsets", 0, group_id=q.group, topics=[{"topic_name": q.topic}])
    return reply.error_code or reply.responses[0].error_code


def members(cluster):
    q = new_queue(cluster, partitions=2)
    equal(describe(q).error_code, Error.GROUP_ID_NOT_FOUND)
    a, b = q.heartbeat("a"), q.heartbeat("b")
    equal([r.assignment.topic_partitions[0].partitions for r in (a, b)], [[0, 1]] * 2)
    cluster.call("CreatePartitions", 3, topics=[{"name": q.topic, "count": 3}], timeout_ms=60000)
    wait_until(lambda: q.heartbeat("a", a.member_epoch).assignment.topic_partitions[0].partitions
               == [0, 1, 2], "the new partition is assigned")
    equal([q.heartbeat("a", 99).error_code, q.heartbeat("c", 1).error_code],
          [Error.FENCED_MEMBER_EPOCH, Error.UNKNOWN_MEMBER_ID])
    found = describe(q)
    equal((found.group_state, sorted((m.member_id, m.subscribed_topic_names)
                                     for m in found.members)),
          ("Stable", [("a", [q.topic]), ("b", [q.topic])]))
    listed = q.ask("ListGroups", 5, types_filter=["share"]).groups
    equal([g.protocol_type for g in listed if g.group_id == q.group], ["share"])
    equal([try_delete(q), try_move(q, 0), try_forget(q)], [Error.NON_EMPTY_GROUP] * 3)
    equal([q.heartbeat(name, -1).error_code for name in "ab"], [Error.NONE] * 2)
    equal(describe(q).group_state, "Empty")


def offsets(cluster):
    q = new_queue(cluster, 5, partitions=2)
    equal((q.offsets(), try_forget(q)), ({}, Error.GROUP_ID_NOT_FOUND))
    equal((try_move(q, 3), q.offsets()), (Error.NONE, {0: (3, 2), 1: (-1, -1)}))
    equal([try_move(q, 6), try_move(q, -1), try_move(q, 0, 2)],
          [Error.OFFSET_OUT_OF_RANGE, Error.INVALID_REQUEST, Error.UNKNOWN_TOPIC_OR_PARTITION])
    with Member(q) as m:
        equal(m.fetch(), counted([3, 4]))
        equal((try_move(q, 2), m.try_acknowledge({3: ACCEPT})),
              (Error.NONE, Error.INVALID_RECORD_STATE))
        equal(m.fetch(), counted([2, 3, 4]), "counts begin again")
    equal((try_forget(q), q.offsets()), (Error.NONE, {}))
    with Member(q) as m:
        equal(m.fetch(), counted(range(5)))


def deleted_group(cluster):
    q = new_queue(cluster, 2)
    with Member(q) as m:
        m.take(2)
        m.acknowledge({range(2): ACCEPT})
    equal([try_delete(q), try_delete(q), describe(q).error_code],
          [Error.NONE, Error.GROUP_ID_NOT_FOUND, Error.GROUP_ID_NOT_FOUND])
    equal(settings_of(cluster, q.group)[RESET], "earliest", "the settings stay")
    with Member(q) as m:
        equal(m.fetch(), counted(range(2)), "a new group of that name")


def many_groups(cluster):
    q = new_queue(cluster, 1)
    for number in range(QUEUES_MAX):
        q.group = f"{q.topic}-{number}"
        equal(try_move(q, 0), Error.NONE)
    last, q.group = q.group, q.topic
    with Member(q) as m:
        m.send_fetch()
        equal(m.receive_partition().error_code, Error.POLICY_VIOLATION)
        q.group = last
        equal(try_delete(q), Error.NONE)
        q.group = q.topic
        equal(m.fetch(), [(0, 1)])


def recreated_topic(cluster):
    q = new_queue(cluster, 2)
    with Member(q) as m:
        m.take(2)
        m.acknowledge({range(2): ACCEPT})
    cluster.quorate("topic", "delete", q.topic, "--yes")
    cluster.create_topic(q.topic)
    q.produce("new")
    with Member(q) as m:
        equal((m.fetch(), q.offsets()), ([(0, 1)], {0: (0, 1)}))


def one_name(cluster):
    consumers, sharers = new_queue(cluster, 1), new_queue(cluster, 1)
    cluster.commit(consumers.group, consumers.topic, {0: 1})
    with Member(consumers) as m:
        m.send_fetch()
        equal([m.receive_partition().error_code, consumers.heartbeat("a").error_code,
               describe(consumers).error_code, try_move(consumers, 0)],
              [Error.GROUP_ID_NOT_FOUND] * 4)
    equal(cluster.committed_offsets(consumers.group, consumers.topic), {0: 1})
    equal(try_move(sharers, 1), Error.NONE)
    member = {"group_id": sharers.group, "rebalance_timeout_ms": 60000}
    equal([sharers.ask("ConsumerGroupHeartbeat", 1, **member, member_id="a", topic_partitions=[],
                       subscribed_topic_names=[sharers.topic]).error_code,
           sharers.ask("JoinGroup", 3, **member, session_timeout_ms=30000, protocol_type="consumer",
                       protocols=[{"name": "range"}]).error_code,
           sharers.ask("OffsetCommit", 9, lambda reply: reply.topics[0].partitions[0],
                       group_id=sharers.group,
                       topics=[{"name": sharers.topic, "partitions": [{}]}]).error_code],
          [Error.GROUP_ID_NOT_FOUND, Error.INCONSISTENT_GROUP_PROTOCOL, Error.GROUP_ID_NOT_FOUND])
    equal(sharers.offsets(), {0: (1, 0)})


def pending_id(cluster):
    q = new_queue(cluster, 1)
    pending = q.ask("JoinGroup", 5, group_id=q.group, session_timeout_ms=600000,
                    rebalance_timeout_ms=60000, protocol_type="consumer",
                    protocols=[{"name": "range"}])
    equal(pending.error_code, Error.MEMBER_ID_REQUIRED)
    equal(q.heartbeat(pending.member_id).error_code, Error.UNKNOWN_MEMBER_ID)
    equal(q.heartbeat(pending.member_id + "x").error_code, Error.NONE)


def metrics(cluster):
    q, node = new_queue(cluster, 5), cluster.node(1)
    add_dead_topic(q)
    depth = f'queue_depth{{group="{q.group}",topic="{q.topic}",partition="0"}}'
    with Member(q) as m:
        m.take(3)
        m.acknowledge({0: ACCEPT, 1: REJECT, 2: RELEASE})
        m.take(1)
        q.wait_for(2, 3)
        equal([node.metric(f"kafka_share_{name}")
               for name in (depth, "sessions", "deliveries_total", "dead_letters_total")],
              [3, 1, 4, 1])
    wait_until(lambda: node.metric("kafka_share_sessions") == 0, "the session has ended")


ON_A_NEW_NODE = [("metrics count depth, sessions, deliveries and dead letters", metrics)]
def unknown_partitions(cluster):
    """Each takes memory while the request lasts."""
    with Member(new_queue(cluster)) as m:
        fields, unknown = m.fields([]), list(range(1, 1000))
        fields["topics"][0]["partitions"] += [{"partition_index": p} for p in unknown]
        reply = m.c.call("ShareFetch", 2, **fields, max_records=1, max_wait_ms=NEVER_MS,
                         forgotten_topics_data=[{"topic_id": m.topic_id, "partitions": unknown}])
        equal(reply.error_code, Error.NONE)


CASES = [
    ("settings are checked, stored and described", settings),
    ("an open session follows a change of the settings", open_session_follows),
    ("members join, get all partitions, are described and leave", members),
    ("start offsets are described, changed and deleted", offsets),
    ("a deleted group loses its queues", deleted_group),
    (f"a partition serves at most {QUEUES_MAX} share groups", many_groups),
    ("a recreated topic has a new queue", recreated_topic),
    ("a name belongs to a share group or to a consumer group", one_name),
    ("no member takes an id that JoinGroup has handed out", pending_id),
    ("a fetch that names and forgets unknown partitions does not wait", unknown_partitions),
]
