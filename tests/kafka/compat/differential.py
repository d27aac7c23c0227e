"""A seeded stream of raw requests gets the same responses from Quorate and from Kafka. SEED=7
chooses other requests, and LONG=1 ten times as many."""
import os
import random
import tempfile
from dataclasses import dataclass, field

from lockstep import Alias, Lockstep

from lib import kafka_wire
from lib.kafka import KafkaCluster, RealKafka, now_ms
from lib.kafka_wire import APIS, Error
from lib.report import expect, wait_until

SEED = int(os.environ.get("SEED", "1"))
ROUNDS = 40 if os.environ.get("LONG") else 4
STEPS = 600  # of a round
PARTITIONS = 2
TOPIC, SET, DELETE, APPEND, SUBTRACT = 2, 0, 1, 2, 3  # a resource type; operations on settings
MINUTE_MS = 60_000
MAX_TIMESTAMP = -3
OUTSIDER = {"generation_id_or_member_epoch": -1, "member_id": ""}

# Kafka applies a change some time after its response, so these must not affect other requests.
SETTINGS = {"delete.retention.ms": ["1000", "0", "-1", "soon"],
            "min.cleanable.dirty.ratio": ["0.25", "1.5", "x"],
            "retention.bytes": ["-1", "1000000000", "1.5"],
            "segment.bytes": ["2000000", "5"],
            "no.such.setting": ["1"]}
# The stream must get these errors from Kafka, or it has stopped testing them.
REACHED = {
    "CreateTopics": "TOPIC_ALREADY_EXISTS INVALID_TOPIC_EXCEPTION INVALID_CONFIG",
    "Produce": "OUT_OF_ORDER_SEQUENCE_NUMBER INVALID_PRODUCER_EPOCH MESSAGE_TOO_LARGE "
               "CORRUPT_MESSAGE INVALID_RECORD INVALID_TIMESTAMP",
    "Fetch": "OFFSET_OUT_OF_RANGE UNKNOWN_TOPIC_OR_PARTITION",
    "DeleteRecords": "OFFSET_OUT_OF_RANGE POLICY_VIOLATION",
    "OffsetCommit": "ILLEGAL_GENERATION UNKNOWN_MEMBER_ID OFFSET_METADATA_TOO_LARGE",
    "JoinGroup": "MEMBER_ID_REQUIRED INCONSISTENT_GROUP_PROTOCOL INVALID_SESSION_TIMEOUT",
    "Heartbeat": "REBALANCE_IN_PROGRESS ILLEGAL_GENERATION",
    "IncrementalAlterConfigs": "INVALID_CONFIG"}


@dataclass
class Producer:
    id: Alias
    epoch: int = 0
    sent: dict = field(default_factory=dict)  # by partition: (epoch, sequence, records)


@dataclass
class Member:
    id: Alias
    connections: list


class Round:
    """Two topics, three producers and two groups. Each step is a method."""

    def __init__(self, pair, choices, number):
        self.pair, self.random, self.pick = pair, choices, choices.choice
        self.began = now_ms() - 10 * MINUTE_MS
        self.topics = [f"plain-{number}", f"compacted-{number}"]
        self.group, self.other_group = f"members-{number}", f"offsets-{number}"
        self.members, self.generation = [], 0
        self.ids, self.ends, self.truncated = {}, {}, set()
        for name, policy in zip(self.topics, ("delete", "compact"), strict=True):
            self.create(name, {"cleanup.policy": policy, "max.message.bytes": 2000})
        self.producers = [self.new_producer() for _ in range(3)]

    # ---- choices ----

    def rarely(self):
        return self.random.random() < 0.08

    def version(self, api, least=0):
        return self.random.randint(max(APIS[api].min, least), APIS[api].max)

    def call(self, api, **fields):
        return self.pair.call(api, self.version(api), **fields)

    def partition(self):
        return ("missing" if self.rarely() else self.pick(self.topics),
                self.pick([PARTITIONS, -1]) if self.rarely() else self.random.randrange(PARTITIONS))

    def named(self, topic, key="name"):
        return {key: topic, "topic_id": self.ids.get(topic, b"an unknown topic")}

    def offset(self, partition):
        end = self.ends.get(partition, 0)
        return self.pick([0, end, end + 1, -1, -5, max(end - 1, 0),
                          *(self.random.randint(end // 2, end) for _ in range(6))])

    def timestamp(self):
        return self.began + self.random.randrange(2000)

    # ---- topics ----

    def create(self, name, settings):
        fields = {"timeout_ms": MINUTE_MS, "topics": [
            {"name": name, "num_partitions": PARTITIONS, "replication_factor": 1,
             "configs": [{"name": k, "value": str(v)} for k, v in settings.items()]}]}
        self.pair.call("CreateTopics", 4, **fields)
        for server in self.pair.servers:
            for index in range(PARTITIONS):
                server.partition_leader(name, index)
        self.ids[name] = self.pair.alias(
            "topic", [server.topic_metadata(name).topic_id for server in self.pair.servers])

    def create_badly(self):
        topic = {"name": "new", "num_partitions": 1, "replication_factor": 1} | self.pick([
            *({"name": name} for name in ("", ".", "a b", "x" * 250, self.topics[0],
                                          self.topics[0].upper())),
            {"num_partitions": 0}, {"replication_factor": 0}, {"replication_factor": 3},
            {"assignments": [{"partition_index": 0, "broker_ids": [1]}]},
            *({"num_partitions": -1, "replication_factor": -1,
               "assignments": [{"partition_index": index, "broker_ids": brokers}]}
              for index, brokers in ((0, [1]), (0, [9]), (1, [1]), (0, [1, 1]), (0, []))),
            *({"configs": [{"name": name, "value": self.pick([*values, None])}]}
              for name, values in SETTINGS.items())])
        self.pair.call("CreateTopics", self.pick([2, 3, 4]), topics=[topic], timeout_ms=MINUTE_MS,
                       validate_only=True)

    def add_partitions(self):
        self.call("CreatePartitions", timeout_ms=MINUTE_MS, validate_only=True, topics=[
            {"name": self.partition()[0], "count": self.random.randint(0, 4),
             "assignments": self.pick([None, [{"broker_ids": [self.pick([1, 9])]}]])}])

    def configure(self):
        topic, name = self.pick(self.topics), self.pick(list(SETTINGS))
        operation, is_trial = self.pick([SET, SET, SET, DELETE, APPEND, SUBTRACT]), self.rarely()
        value = self.pick(SETTINGS[name])
        resource = {"resource_type": TOPIC, "resource_name": topic}
        change = {"name": name, "config_operation": operation, "value": value}
        reply = self.call("IncrementalAlterConfigs", validate_only=is_trial, resources=[
            resource | {"configs": [change]}])
        if not reply.responses[0].error_code and not is_trial:
            self.pair.wait_for(
                lambda r: [c.value for c in r.results[0].configs if c.config_source == 1] == (
                    [value] if operation == SET else []),
                "DescribeConfigs", 4, resources=[resource | {"configuration_keys": [name]}])
        self.call("DescribeConfigs", resources=[
            {"resource_type": TOPIC, "resource_name": self.partition()[0],
             "configuration_keys": [*SETTINGS, "cleanup.policy", "retention.ms"]}])

    # ---- records ----

    def new_producer(self):
        def has_ids():  # Kafka asks its controller for the first block
            replies[:] = self.pair.exchange("InitProducerId", 4, transaction_timeout_ms=MINUTE_MS)
            return not any(r.error_code for r in replies)

        replies = []
        wait_until(has_ids, lambda: f"producer ids: {replies}")
        made = Producer(self.pair.alias("producer", [r.producer_id for r in replies]))
        self.pair.compare("InitProducerId", 4, {}, replies)
        return made

    def records(self):
        return [(None if self.random.random() < 0.02 else f"key {self.random.randrange(9)}",
                 self.pick([None, "", "v" * self.random.randrange(200)]), self.timestamp())
                for _ in range(self.random.randint(1, 5))]

    def send_batch(self, partition, data, acks=-1):
        """True: Kafka has appended it."""
        topic, index = partition
        batches = [{"index": index, "records": data}]
        reply = self.pair.call(
            "Produce", self.version("Produce", 3), acks=acks, timeout_ms=MINUTE_MS,
            topic_data=[self.named(topic) | {"partition_data": batches}])
        result = reply.responses[0].partition_responses[0]
        if result.error_code or result.base_offset < self.ends.get(partition, 0):
            return False
        self.ends[partition] = self.pair.servers[1].offset_at(topic, index)
        return True

    def produce(self):
        self.send_batch(self.partition(), kafka_wire.batch(
            self.records(), self.began, attributes=self.pick([0, kafka_wire.GZIP])),
            self.pick([1, -1]))

    def produce_badly(self):
        good = kafka_wire.batch([("k", "v")], self.began)
        data, acks = self.pick([
            (good, 2), (good[:-2] + b"w\0", 1), (good[:-1], 1), (good * 2, 1), (b"", 1),
            (kafka_wire.batch([], self.began), 1),
            (kafka_wire.batch([("k", "v" * 2000)], self.began), 1),
            (kafka_wire.batch([("k", "v")], self.began + 600 * MINUTE_MS), 1),
            (kafka_wire.batch([("k", "v")], self.began, attributes=kafka_wire.CONTROL), 1)])
        self.send_batch((self.pick(self.topics), 0), data, acks)

    def produce_idempotently(self):
        producer, partition = self.pick(self.producers), self.partition()
        sent = producer.sent.setdefault(partition, [])
        producer.epoch += self.random.random() < 0.02
        epoch, sequence, records = producer.epoch, 0, self.records()
        if sent and sent[-1][0] == epoch:
            sequence = sent[-1][1] + len(sent[-1][2])
        mistake = self.pick([None] * 6 + ["repeat", "repeat", "gap", "overlap", "old epoch"])
        if mistake == "repeat" and sent:
            epoch, sequence, records = self.pick(sent[-7:])
        elif mistake == "gap" and sent:  # Kafka accepts any first sequence, and the logs would fork
            sequence += self.random.randint(1, 3)
        elif mistake == "overlap":
            sequence = max(sequence - 1, 0)
        elif mistake == "old epoch":
            epoch = max(epoch - 1, 0)
        data = Alias(f"{producer.id}, epoch {epoch}, sequence {sequence}, {len(records)} records", [
            kafka_wire.batch(records, self.began, one, epoch, sequence)
            for one in producer.id.values])
        if self.send_batch(partition, data):
            sent.append((epoch, sequence, records))

    def describe_producers(self):
        topic, index = self.partition()
        self.call("DescribeProducers", topics=[{"name": topic, "partition_indexes": [index]}])

    def fetch(self):
        """Kafka counts a partial batch towards max_bytes, so a small one has one partition."""
        limits = [0, 1, 100, 300, 1000, 1 << 20]
        partitions = dict.fromkeys(self.partition() for _ in range(self.pick([1, 1, 3])))
        topics = {}
        for topic, index in partitions:
            topics.setdefault(topic, []).append({
                "partition": index, "fetch_offset": self.offset((topic, index)),
                "partition_max_bytes": self.pick(limits)})
        self.call("Fetch", max_bytes=self.pick(limits) if len(partitions) == 1 else 1 << 24,
                  isolation_level=self.pick([0, 1]),
                  topics=[self.named(t, "topic") | {"partitions": p} for t, p in topics.items()])

    def list_offsets(self):
        topic, index = self.partition()
        timestamp = self.pick([*range(-7, 1), self.began + 5000, *[self.timestamp()] * 6])
        if timestamp == MAX_TIMESTAMP and (topic, index) in self.truncated:
            return  # Kafka would also consider the deleted records of its first segment
        self.call("ListOffsets", replica_id=-1, isolation_level=self.pick([0, 1]),
                  timeout_ms=MINUTE_MS, topics=[{"name": topic, "partitions": [
                      {"partition_index": index, "timestamp": timestamp}]}])

    def delete_records(self):
        topic, index = partition = self.partition()
        offset = self.offset(partition)
        if topic == self.topics[0]:
            self.truncated.add(partition)
        self.call("DeleteRecords", timeout_ms=MINUTE_MS, topics=[{"name": topic, "partitions": [
            {"partition_index": index, "offset": offset // 2 if offset > 0 and self.pick([0, 1])
             else offset}]}])

    # ---- groups ----

    def any_group(self):
        return self.pick([self.group, self.group, self.other_group, "unknown"])

    def identity(self):
        """A member id and a generation, which are sometimes wrong."""
        member = self.pick(self.members).id if self.members and not self.rarely() else "nobody"
        return member, max(self.generation + self.pick([0, 0, 0, -1, 1]), 0)

    def commit(self):
        (topic, index), (member, generation) = self.partition(), self.identity()
        who = self.pick([OUTSIDER, {"generation_id_or_member_epoch": generation,
                                    "member_id": member}])
        group, notes = self.pick([self.group, self.other_group]), [None, "", "note", "m" * 4096]
        if group == self.group and self.members:  # in Kafka, the refusal would create a group
            notes.append("m" * 4097)
        self.call("OffsetCommit", group_id=group, **who,
                  topics=[self.named(topic) | {"partitions": [{
                      "partition_index": index, "committed_offset": self.offset((topic, index)),
                      "committed_metadata": self.pick(notes)}]}])

    def fetch_offsets(self):
        (topic, index), group = self.partition(), self.any_group()
        version = self.version("OffsetFetch")
        wanted = {"partition_indexes": [index]}
        wants_all = version >= 2 and self.pick([False, True])
        if version < 8:
            self.pair.call("OffsetFetch", version, group_id=group,
                           topics=None if wants_all else [{"name": topic} | wanted])
        else:
            self.pair.call("OffsetFetch", version, groups=[
                {"group_id": group, "topics": None if wants_all else [self.named(topic) | wanted]}])

    def delete_offsets(self):
        topic, index = self.partition()
        self.call("OffsetDelete", group_id=self.any_group(),
                  topics=[{"name": topic, "partitions": [{"partition_index": index}]}])

    def join_fields(self, member_id):
        subscription = kafka_wire.encode_embedded("consumer_protocol_subscription",
                                                  topics=self.topics[:1])
        return {"group_id": self.group, "member_id": member_id, "protocol_type": "consumer",
                "session_timeout_ms": 20 * MINUTE_MS, "rebalance_timeout_ms": 20 * MINUTE_MS,
                "protocols": [{"name": "range", "metadata": subscription}]}

    def probe(self):
        """Requests that leave the state of the group as it is."""
        for _ in range(3):
            self.pick([self.heartbeat, self.commit, self.describe_group])()

    def rebalance(self, newcomer=None):
        """The newcomer has sent its JoinGroup. The oldest member leads."""
        version, everyone = 9, self.members + [newcomer] * bool(newcomer)
        if self.members:
            self.pair.wait_for(lambda r: r.groups[0].group_state == "PreparingRebalance",
                               "DescribeGroups", 5, groups=[self.group])
            self.probe()
        for m in self.members:
            self.pair.send(m.connections, "JoinGroup", version, self.join_fields(m.id))
        for m in everyone:
            self.generation = self.pair.compare("JoinGroup", version, self.join_fields(m.id), [
                c.receive() for c in m.connections]).generation_id
        self.members = everyone
        self.probe()
        assignments = [{"member_id": m.id, "assignment": self.random.randbytes(4)}
                       for m in everyone if not self.rarely()]
        for m in everyone:
            self.call("SyncGroup", group_id=self.group, generation_id=self.generation,
                      member_id=m.id, protocol_type="consumer", protocol_name="range",
                      assignments=assignments if m is everyone[0] else [])

    def join(self):
        if len(self.members) == 3:
            return
        replies = self.pair.exchange("JoinGroup", 9, **self.join_fields(""))
        member = Member(self.pair.alias("member", [r.member_id for r in replies]),
                        self.pair.connect())
        self.pair.compare("JoinGroup", 9, self.join_fields(""), replies)
        self.pair.send(member.connections, "JoinGroup", 9, self.join_fields(member.id))
        self.rebalance(member)

    def join_badly(self):
        mistakes = [{"member_id": "nobody"}, {"session_timeout_ms": 1}, {"group_id": ""},
                    {"protocols": []}, {"protocol_type": ""}]
        if self.members:
            mistakes += [{"protocol_type": "connect"}, {"protocols": [{"name": "other"}]}]
        self.call("JoinGroup", **self.join_fields("") | self.pick(mistakes))

    def leave(self):
        """The leader stays while two others do, because either of them could follow it."""
        member = "nobody"
        if self.members and not self.rarely():
            gone = self.members.pop(self.random.randrange(len(self.members) > 2, len(self.members)))
            member = gone.id
        self.call("LeaveGroup", group_id=self.group, member_id=member,
                  members=[{"member_id": member}])
        if self.members and member != "nobody":
            self.rebalance()

    def heartbeat(self):
        member, generation = self.identity()
        self.call("Heartbeat", group_id=self.any_group(), member_id=member,
                  generation_id=generation)

    def sync_again(self):
        member, generation = self.identity()
        self.call("SyncGroup", group_id=self.any_group(), member_id=member,
                  generation_id=generation, protocol_type=self.pick(["consumer", "connect"]),
                  protocol_name=self.pick(["range", "other"]))

    def describe_group(self):
        self.call("DescribeGroups", groups=[self.any_group()])

    def list_groups(self):
        self.call("ListGroups", states_filter=self.pick([[], ["Stable"], ["empty"]]),
                  types_filter=self.pick([[], ["classic"], ["consumer"]]))

    def delete_group(self):
        self.call("DeleteGroups", groups_names=[self.any_group()])

    def run(self):
        weights = {
            self.produce: 10, self.produce_idempotently: 24, self.produce_badly: 3, self.fetch: 20,
            self.list_offsets: 10, self.delete_records: 3, self.describe_producers: 2,
            self.create_badly: 3, self.add_partitions: 1, self.configure: 3, self.commit: 8,
            self.fetch_offsets: 6, self.delete_offsets: 2, self.join: 1.5, self.join_badly: 2,
            self.leave: 1.5, self.heartbeat: 2, self.sync_again: 2, self.describe_group: 2,
            self.list_groups: 1, self.delete_group: 1}
        for step in self.random.choices(list(weights), list(weights.values()), k=STEPS):
            step()
        while self.members:
            self.leave()
        self.call("DeleteGroups", groups_names=[self.group, self.other_group])
        self.pair.call("DeleteTopics", 5, topic_names=[*self.topics, "missing"],
                       timeout_ms=MINUTE_MS)


def wait_for_coordinators(pair):
    """Each partition of either coordinator has loaded."""
    for server in pair.servers:
        server.coordinator("first")
    pair.wait_for(lambda r: not any(g.error_code for g in r.groups), "OffsetFetch", 8,
                  groups=[{"group_id": f"group {i}"} for i in range(500)])


def check(directory):
    with (KafkaCluster(tempfile.mkdtemp(dir=directory), 1) as quorate,
          RealKafka(tempfile.mkdtemp(dir=directory), 1) as kafka):
        quorate.start()
        kafka.start()
        quorate.quorate("topic", "defaults", "group.initial.rebalance.delay.ms=0")
        pair, choices = Lockstep(quorate, kafka), random.Random(SEED)
        try:
            wait_for_coordinators(pair)
            for number in range(ROUNDS):
                Round(pair, choices, number).run()
        finally:  # a difference explains what failed after it
            pair.stack.close()
            expect(not pair.differences, "\n".join([f"seed {SEED}:", *pair.differences.values()]))
    missed = [(api, name) for api, names in REACHED.items() for name in ["NONE", *names.split()]
              if not pair.outcomes[api, Error[name]]]
    expect(not missed, f"seed {SEED} never gets {missed}")
    print(f"    seed {SEED}: {pair.requests} requests, {len(pair.outcomes)} pairs of API and error")
