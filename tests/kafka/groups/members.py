"""Members of both group protocols that send raw requests, and other helpers of this suite."""
import contextlib
import uuid

from lib.kafka import KafkaCluster
from lib.kafka_wire import Error, encode_embedded
from lib.report import Skip, expect, wait_until

LONG_MS = 600000  # a timeout that no test reaches
MOVING = {Error.NOT_COORDINATOR, Error.COORDINATOR_NOT_AVAILABLE,
          Error.COORDINATOR_LOAD_IN_PROGRESS}


def same(got, wanted, what="the result"):
    expect(got == wanted, f"{what} is {got!r}, not {wanted!r}")


def has_error(reply, error):
    expect(reply.error_code == error, f"expected {error.name}: {reply}")
    return reply


def needs_quorate(cluster):
    if not isinstance(cluster, KafkaCluster):
        raise Skip("only Quorate does this")


@contextlib.contextmanager
def setting(cluster, name, value):
    needs_quorate(cluster)
    cluster.quorate("topic", "defaults", f"{name}={value}")
    try:
        yield
    finally:
        cluster.quorate("topic", "defaults", f"{name}=default")


def ask(cluster, group, api, version, /, pick=lambda reply: reply, **fields):
    """pick(reply) from the group's coordinator, which may be changing."""
    seen = None

    def attempt():
        nonlocal seen
        seen = pick(cluster.call(api, version, at=cluster.coordinator(group), **fields))
        return seen.error_code not in MOVING

    wait_until(attempt, lambda: f"the coordinator answers {api}: {seen}", 0.05)
    return seen


def commit(cluster, group, topic, offset, partition=0, version=9, metadata=None, **member):
    """The error of the partition."""
    partitions = [{"partition_index": partition, "committed_offset": offset,
                   "committed_metadata": metadata}]
    return Error(ask(cluster, group, "OffsetCommit", version,
                     lambda reply: reply.topics[0].partitions[0], group_id=group,
                     topics=[{"name": topic, "partitions": partitions}], **member).error_code)


def describe(cluster, group, version=5):
    return ask(cluster, group, "DescribeGroups", version, lambda reply: reply.groups[0],
               groups=[group])


def describe_consumers(cluster, group):
    return ask(cluster, group, "ConsumerGroupDescribe", 1, lambda reply: reply.groups[0],
               group_ids=[group])


class Classic:
    """JoinGroup and SyncGroup wait for other members, so each has a begin and an end."""

    def __init__(self, cluster, group, instance=None, session_ms=LONG_MS, rebalance_ms=LONG_MS):
        self.cluster, self.group, self.instance = cluster, group, instance
        self.timeouts = {"session_timeout_ms": session_ms, "rebalance_timeout_ms": rebalance_ms}
        self.id, self.generation, self.joined, self.connection = "", -1, None, None

    def identity(self):
        return {"group_id": self.group, "member_id": self.id, "group_instance_id": self.instance}

    def join_fields(self, protocol="range"):
        metadata = encode_embedded("consumer_protocol_subscription", topics=[self.group])
        return self.identity() | self.timeouts | {
            "protocol_type": "consumer", "protocols": [{"name": protocol, "metadata": metadata}]}

    def ask(self, api, version, **fields):
        return ask(self.cluster, self.group, api, version, **fields)

    def begin(self, api, version, at, fields):
        self.connection = self.cluster.connect(at or self.cluster.coordinator(self.group))
        self.connection.send(api, version, **fields)

    def end(self):
        with self.connection:
            return has_error(self.connection.receive(), Error.NONE)

    def begin_join(self, version=9, at=None):
        if not self.id and not self.instance and version >= 4:
            reply = self.ask("JoinGroup", version, **self.join_fields())
            self.id = has_error(reply, Error.MEMBER_ID_REQUIRED).member_id
        self.begin("JoinGroup", version, at, self.join_fields())

    def end_join(self):
        self.joined = self.end()
        self.id, self.generation = self.joined.member_id, self.joined.generation_id

    def begin_sync(self, version=5, at=None):
        """A leader gives each member its id as the assignment."""
        assignments = [{"member_id": m.member_id, "assignment": m.member_id}
                       for m in self.joined.members]
        self.begin("SyncGroup", version, at, self.identity() | {
            "generation_id": self.generation, "protocol_type": "consumer",
            "protocol_name": "range", "assignments": assignments})

    def heartbeat(self, version=4):
        return Error(self.ask("Heartbeat", version, generation_id=self.generation,
                              **self.identity()).error_code)

    def await_rebalance(self):
        wait_until(lambda: self.heartbeat() == Error.REBALANCE_IN_PROGRESS, "a rebalance begins")

    def commit(self, offset):
        return commit(self.cluster, self.group, self.group, offset, member_id=self.id,
                      group_instance_id=self.instance,
                      generation_id_or_member_epoch=self.generation)

    def leave(self):
        reply = self.ask("LeaveGroup", 5, group_id=self.group,
                         members=[{"member_id": self.id, "group_instance_id": self.instance}])
        return Error(reply.error_code or reply.members[0].error_code)


def finish_rebalance(members, at=None):
    """All members have begun to join."""
    for m in members:
        m.end_join()
    for m in sorted(members, key=lambda m: m.id == m.joined.leader):
        m.begin_sync(at=at and at(m))
    for m in members:
        same(m.end().assignment, m.id.encode(), "the assignment")


def form_group(*members):
    """The members arrive one after another. The first becomes the leader."""
    for count, new in enumerate(members):
        new.begin_join()
        for old in members[:count]:
            old.await_rebalance()
            old.begin_join()
        finish_rebalance(members[:count + 1])
    return members


class Consumer:
    """A member of KIP-848. `assigned` and `owned` are sets of (topic id, partition)."""

    def __init__(self, cluster, group, rebalance_ms=LONG_MS, **fields):
        self.cluster, self.group = cluster, group
        self.fields = {"subscribed_topic_names": [group], "rebalance_timeout_ms": rebalance_ms,
                       "member_id": uuid.uuid4().hex} | fields
        self.epoch, self.assigned, self.owned = 0, set(), set()

    def send(self, version=1, **changes):
        owned = [{"topic_id": topic, "partitions": [p for t, p in self.owned if t == topic]}
                 for topic in {topic for topic, _ in self.owned}]
        fields = self.fields | {"member_epoch": self.epoch, "topic_partitions": owned} | changes
        return ask(self.cluster, self.group, "ConsumerGroupHeartbeat", version,
                   group_id=self.group, **fields)

    def heartbeat(self, obeys=True):
        reply = has_error(self.send(), Error.NONE)
        self.epoch = reply.member_epoch
        if reply.assignment:
            self.assigned = {(t.topic_id, p) for t in reply.assignment.topic_partitions
                             for p in t.partitions}
        if obeys:
            self.owned = self.assigned
        return self.assigned

    def commit(self, offset, version=9):
        return commit(self.cluster, self.group, self.group, offset, version=version,
                      member_id=self.fields["member_id"], generation_id_or_member_epoch=self.epoch)


def reconcile(members, sizes):
    """Heartbeats until the members own so many partitions. No partition ever has two owners."""
    def has_settled():
        for m in members:
            m.heartbeat()
            owned = [p for other in members for p in other.owned]
            same(len(owned), len(set(owned)), "the number of owned partitions")
        return (sorted(len(m.owned) for m in members) == sorted(sizes) and
                describe_consumers(members[0].cluster, members[0].group).group_state == "Stable")

    wait_until(has_settled, lambda: f"the members own {sizes}: {[m.owned for m in members]}")
    return members
