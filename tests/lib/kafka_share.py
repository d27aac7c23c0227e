"""Share groups and their members, made of raw requests.

    q = Queue(cluster, "jobs")                  # a new topic, and a share group of the same name
    q.produce("a", "b")
    with Member(q) as m:
        m.take(2)                               # [(0, 1), (1, 1)]: offsets and delivery counts
        m.acknowledge({0: ACCEPT, 1: RELEASE})

Methods that begin with try_ return the error. The others fail the test at one.
"""
import uuid

from lib import kafka_wire
from lib.kafka_txn import answered, succeeds
from lib.kafka_wire import Error
from lib.report import WATCHDOG, expect, wait_until

GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)
GROUP = 32  # the type of its resource
SET, DELETE = 0, 1
OPENS, CLOSES = 0, -1  # epochs of a session
RESET, ISOLATION = "share.auto.offset.reset", "share.isolation.level"
LOCK, LIMIT = "share.record.lock.duration.ms", "share.delivery.count.limit"
WINDOW = "share.partition.max.record.locks"
DEAD_TOPIC = "errors.deadletterqueue.topic.name"
COPIES = "errors.deadletterqueue.copy.record.enable"
TAKES_DEAD_LETTERS = {"errors.deadletterqueue.group.enable": "true"}
NEVER_MS = 12 * 3600_000  # a lock, a wait or a delay that no test outlasts


def try_configure(cluster, group, settings, **fields):
    """The resource's result. None deletes a setting."""
    configs = [{"name": name, "config_operation": DELETE if value is None else SET,
                "value": None if value is None else str(value)} for name, value in settings.items()]
    return answered(lambda: cluster.call("IncrementalAlterConfigs", 1, **fields, resources=[
        {"resource_type": GROUP, "resource_name": group, "configs": configs}]).responses[0])


def settings_of(cluster, group):
    result = answered(lambda: cluster.call("DescribeConfigs", 4, resources=[
        {"resource_type": GROUP, "resource_name": group}]).results[0])
    succeeds(result.error_code, f"DescribeConfigs of {group}")
    return {config.name: config.value for config in result.configs}


class Queue:
    """By default it begins at the earliest record, and its locks do not expire."""

    def __init__(self, cluster, topic, settings=None, **options):
        self.cluster, self.topic, self.group = cluster, topic, topic
        cluster.create_topic(topic, **options)
        self.configure({RESET: "earliest", LOCK: NEVER_MS} | (settings or {}))

    def configure(self, settings):
        result = try_configure(self.cluster, self.group, settings)
        expect(not result.error_code, f"{self.group} gets {settings}: {result}")

    def produce(self, *records, partition=0):
        return self.cluster.produce(self.topic, partition, records)

    def ask(self, api, version, /, result=lambda reply: reply, **fields):
        """The coordinator's final answer."""
        return answered(lambda: result(self.cluster.call(
            api, version, at=self.cluster.coordinator(self.group), **fields)))

    def offsets(self):
        """(start offset, lag) by partition."""
        group = self.ask("DescribeShareGroupOffsets", 1, lambda reply: reply.groups[0],
                         groups=[{"group_id": self.group}])
        succeeds(group.error_code, f"the offsets of {self.group}")
        return {p.partition_index: (p.start_offset, p.lag) for topic in group.topics
                if topic.topic_name == self.topic for p in topic.partitions}

    def wait_for(self, start, lag):
        wait_until(lambda: self.offsets().get(0) == (start, lag),
                   lambda: f"start {start} and lag {lag}: {self.offsets()}", 0.05)

    def heartbeat(self, member, epoch=0):
        return self.ask("ShareGroupHeartbeat", 1, group_id=self.group, member_id=member,
                        member_epoch=epoch, subscribed_topic_names=None if epoch else [self.topic])


def batches_of(verdicts):
    """A key of `verdicts` is an offset or a range of them."""
    spans = {range(k, k + 1) if isinstance(k, int) else k: v for k, v in verdicts.items()}
    return [{"first_offset": span[0], "last_offset": span[-1], "acknowledge_types": [verdict]}
            for span, verdict in spans.items()]


class Member:
    """A session for one partition, at its leader. It sends no heartbeats. The end of the block only
    closes the connection."""

    def __init__(self, queue, partition=0, name=None):
        self.queue, self.partition, self.name = queue, partition, name or uuid.uuid4().hex
        self.topic_id = queue.cluster.topic_metadata(queue.topic).topic_id
        self.records = {}  # all that it has acquired, by offset
        self.c, self.epoch = None, OPENS
        self.connect()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.c.close()

    def connect(self):
        """Opens a new session, which acquires nothing and has the present settings."""
        def is_open():
            cluster, old = self.queue.cluster, self.c
            self.c = cluster.connect(cluster.partition_leader(self.queue.topic, self.partition))
            self.epoch = OPENS
            self.send_fetch(0)
            reply = self.c.receive()
            succeeds(reply.error_code, "a new session")
            if old:
                old.close()
            return reply.acquisition_lock_timeout_ms

        wait_until(is_open, "a session has the group's settings", 0.05)

    def fields(self, batches):
        self.epoch += 1
        return {"group_id": self.queue.group, "member_id": self.name,
                "share_session_epoch": self.epoch - 1,
                "topics": [{"topic_id": self.topic_id, "partitions": [
                    {"partition_index": self.partition, "acknowledgement_batches": batches}]}]}

    def send_fetch(self, count=1000, wait_ms=0, verdicts=None, **fields):
        self.c.send("ShareFetch", 2, **self.fields(batches_of(verdicts or {})), max_records=count,
                    max_wait_ms=wait_ms, **fields)

    def receive_partition(self):
        reply = self.c.receive()
        succeeds(reply.error_code, "ShareFetch")
        return reply.responses[0].partitions[0]

    def acquired(self, p):
        found = [(offset, r.delivery_count) for r in p.acquired_records
                 for offset in range(r.first_offset, r.last_offset + 1)]
        sent = {record.offset: record for record in kafka_wire.records(p.records)}
        expect(all(offset in sent for offset, _ in found), f"{found} are not all in {list(sent)}")
        self.records |= {offset: sent[offset] for offset, _ in found}
        return found

    def receive(self):
        p = self.receive_partition()
        succeeds(p.error_code or p.acknowledge_error_code, "the partition of a ShareFetch")
        return self.acquired(p)

    def fetch(self, *words, **options):
        """(offset, delivery count) of each record that one request acquires."""
        self.send_fetch(*words, **options)
        return self.receive()

    def take(self, count, **fields):
        """Fetches until it has so many records, at the leader of the moment."""
        found = []

        def has_all():
            self.send_fetch(count - len(found), WATCHDOG * 100, **fields)
            p = self.receive_partition()
            if p.error_code == Error.NOT_LEADER_OR_FOLLOWER:
                self.connect()
            else:
                succeeds(p.error_code, "the partition of a ShareFetch")
                found.extend(self.acquired(p))
            return len(found) >= count

        wait_until(has_all, lambda: f"{count} records: {found}", 0)
        return found

    def try_batches(self, batches, **fields):
        reply = self.c.call("ShareAcknowledge", 2, **self.fields(batches), **fields)
        return Error(reply.error_code or reply.responses[0].partitions[0].error_code)

    def try_acknowledge(self, verdicts):
        return self.try_batches(batches_of(verdicts), is_renew_ack=RENEW in verdicts.values())

    def acknowledge(self, verdicts):
        succeeds(self.try_acknowledge(verdicts), f"the acknowledgement of {verdicts}")

    def close_session(self, verdicts=None):
        self.epoch = CLOSES
        self.acknowledge(verdicts or {})
