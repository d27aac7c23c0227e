"""The protocol of KIP-848, by raw requests. Each case has a topic with the name of its group."""
from lib.kafka_wire import Error
from lib.report import expect, wait_until
from members import (
    Classic,
    Consumer,
    describe,
    describe_consumers,
    form_group,
    has_error,
    needs_quorate,
    reconcile,
    same,
    setting,
)


def handover(cluster, name):
    first, = reconcile([Consumer(cluster, name)], [4])
    second, epoch = Consumer(cluster, name), first.epoch
    second.heartbeat()
    wait_until(lambda: second.heartbeat() or len(first.heartbeat(obeys=False)) == 2,
               "the first member is told to revoke")
    same((second.heartbeat(), first.epoch), (set(), epoch), "the state before the release")
    same(describe_consumers(cluster, name).group_state, "Reconciling")
    same(first.commit(1), Error.NONE, "a commit while the member revokes")
    reconcile([first, second], [2, 2])
    group = describe_consumers(cluster, name)
    same((group.assignor_name, group.group_epoch), ("uniform", first.epoch))
    same({m.member_id: {(t.topic_id, p) for t in m.assignment.topic_partitions
                        for p in t.partitions} for m in group.members},
         {m.fields["member_id"]: m.owned for m in (first, second)})
    has_error(second.send(member_epoch=-1), Error.NONE)
    reconcile([first], [4])
    same(second.commit(2), Error.UNKNOWN_MEMBER_ID)


def fencing(cluster, name):
    m, = reconcile([Consumer(cluster, name)], [4])
    same(m.commit(1, version=8), Error.UNSUPPORTED_VERSION)
    m.epoch += 1
    same(m.commit(2), Error.STALE_MEMBER_EPOCH)
    has_error(m.send(), Error.FENCED_MEMBER_EPOCH)
    has_error(m.send(member_id="nobody"), Error.UNKNOWN_MEMBER_ID)
    m.epoch, m.assigned, m.owned = 0, set(), set()
    reconcile([m], [4])
    same((m.commit(3), cluster.committed_offsets(name, name)), (Error.NONE, {0: 3}))


def quiet_heartbeat(cluster, name):
    m = Consumer(cluster, name)
    m.fields["member_id"] = has_error(m.send(0, member_id=""), Error.NONE).member_id
    reconcile([m], [4])
    reply = m.send(topic_partitions=None, subscribed_topic_names=None, rebalance_timeout_ms=-1)
    same((reply.error_code, reply.member_epoch, reply.assignment), (0, m.epoch, None))
    expect(m.send().assignment, "a full heartbeat gets no assignment")
    same(len(describe_consumers(cluster, name).members), 1)


def static(cluster, name):
    old, other = reconcile([Consumer(cluster, name, instance_id="a"), Consumer(cluster, name)],
                           [2, 2])
    new, epoch = Consumer(cluster, name, instance_id="a"), other.epoch
    has_error(new.send(), Error.UNRELEASED_INSTANCE_ID)
    same(has_error(old.send(member_epoch=-2), Error.NONE).member_epoch, -2)
    same((len(other.heartbeat()), new.heartbeat()), (2, old.owned))
    same(describe_consumers(cluster, name).group_epoch, epoch)
    has_error(old.send(), Error.FENCED_INSTANCE_ID)


def topics_change(cluster, name):
    needs_quorate(cluster)  # Kafka resolves an expression again only every ten minutes
    m = Consumer(cluster, name, subscribed_topic_names=[], subscribed_topic_regex=f"{name}(-\\d)?")
    reconcile([m], [4])
    cluster.create_topic(f"{name}-x", 5)
    cluster.create_topic(f"{name}-1", 2)
    reconcile([m], [6])
    cluster.quorate("topic", "alter", f"{name}-1", "partitions=3")
    reconcile([m], [7])
    cluster.quorate("topic", "delete", f"{name}-1")
    reconcile([m], [4])
    m.fields |= {"subscribed_topic_names": [f"{name}-x", "missing"], "subscribed_topic_regex": ""}
    reconcile([m], [5])


def range_assignor(cluster, name):
    cluster.create_topic(f"{name}-2", 4)
    members = [Consumer(cluster, name, server_assignor="range",
                        subscribed_topic_names=[name, f"{name}-2"]) for _ in range(3)]
    reconcile(members, [4, 2, 2])
    same(sorted(sorted(p for _, p in m.owned) for m in members), [[0, 0, 1, 1], [2, 2], [3, 3]])


def expiry(cluster, name):
    stays, silent, slow = reconcile([Consumer(cluster, name) for _ in range(3)], [2, 1, 1])
    with setting(cluster, "group.consumer.session.timeout.ms", 2100):
        silent.heartbeat()
    reconcile([stays, slow], [2, 2])
    has_error(silent.send(), Error.UNKNOWN_MEMBER_ID)
    slow.fields |= {"rebalance_timeout_ms": 500, "subscribed_topic_names": []}
    slow.heartbeat(obeys=False)
    reconcile([stays], [4])
    has_error(slow.send(), Error.UNKNOWN_MEMBER_ID)


def refusals(cluster, name):
    m = Consumer(cluster, name)
    for change, error in (({"member_id": ""}, Error.INVALID_REQUEST),
                          ({"member_epoch": -3}, Error.INVALID_REQUEST),
                          ({"member_epoch": -2}, Error.INVALID_REQUEST),
                          ({"rebalance_timeout_ms": -1}, Error.INVALID_REQUEST),
                          ({"subscribed_topic_names": None}, Error.INVALID_REQUEST),
                          ({"server_assignor": "other"}, Error.UNSUPPORTED_ASSIGNOR),
                          ({"subscribed_topic_regex": "("}, Error.INVALID_REGULAR_EXPRESSION)):
        expect(has_error(m.send(**change), error).error_message, f"{change}: no message")
    has_error(describe_consumers(cluster, name), Error.GROUP_ID_NOT_FOUND)


def change_of_protocol(cluster, name):
    classic, = form_group(Classic(cluster, name))
    m = Consumer(cluster, name)
    same(classic.commit(7), Error.NONE)
    has_error(describe_consumers(cluster, name), Error.GROUP_ID_NOT_FOUND)
    same(classic.leave(), Error.NONE)
    reconcile([m], [4])
    worker = Classic(cluster, name).join_fields() | {"protocol_type": "connect"}
    has_error(classic.ask("JoinGroup", 9, **worker), Error.INCONSISTENT_GROUP_PROTOCOL)
    has_error(describe(cluster, name, 6), Error.GROUP_ID_NOT_FOUND)
    has_error(m.send(member_epoch=-1), Error.NONE)
    form_group(Classic(cluster, name))
    same(cluster.committed_offsets(name, name), {0: 7})


CASES = [
    ("KIP-848: a partition moves when its owner has released it", handover),
    ("KIP-848: a wrong epoch is fenced, and the member joins again", fencing),
    ("KIP-848: version 0 gets its id, and only a full heartbeat repeats the assignment",
     quiet_heartbeat),
    ("KIP-848: a static member's successor gets its partitions", static),
    ("KIP-848: a regular expression follows new, grown and deleted topics", topics_change),
    ("KIP-848: the range assignor keeps equal partition numbers together", range_assignor),
    ("KIP-848: a silent member expires, and so does one that does not revoke", expiry),
    ("KIP-848: a bad heartbeat is refused with a message", refusals),
    ("KIP-848: an empty group changes its protocol and keeps its offsets", change_of_protocol),
]
