"""A transactional producer and a read_committed consumer, made of raw requests.

    p = Producer(cluster, "orders")             # or with OLD, the protocol before KIP-890
    p.write("events", ["a", "b"])
    p.commit()
    committed_values(cluster, "events")         # ["a", "b"]

Methods that begin with try_ return the error. The others fail the test at one.
"""
import collections

from lib import kafka_wire
from lib.kafka import EARLIEST, now_ms
from lib.kafka_wire import CONTROL, TRANSACTIONAL, Error
from lib.report import WATCHDOG, expect, wait_until

Protocol = collections.namedtuple("Protocol", "name produce end_txn offset_commit")  # versions
NEW, OLD = Protocol("KIP-890", 12, 5, 5), Protocol("older protocol", 9, 3, 3)
READ_COMMITTED = 1
COMMIT_MARKER = b"\0\0\0\1"  # the key of its record
PATIENT_MS = 15 * 60_000  # the longest transaction timeout that Kafka allows by default
# Clients repeat a request after these.
RETRIABLE = {Error.COORDINATOR_LOAD_IN_PROGRESS, Error.COORDINATOR_NOT_AVAILABLE,
             Error.NOT_COORDINATOR, Error.CONCURRENT_TRANSACTIONS, Error.NOT_ENOUGH_REPLICAS,
             Error.REQUEST_TIMED_OUT}


def answered(ask, error_of=lambda reply: reply.error_code):
    """The first reply of ask() after which a client would not repeat the request."""
    replies = []

    def attempt():
        replies[:] = [ask()]
        return error_of(replies[0]) not in RETRIABLE

    wait_until(attempt, lambda: f"a final answer: {replies}", 0.05)
    return replies[0]


def succeeds(error, what):
    expect(not error, f"{what}: {Error(error).name}")


def coordinator_of(cluster, name):
    """The running node that FindCoordinator names for a transactional id."""
    def find():
        reply = cluster.call("FindCoordinator", 3, key=name, key_type=1)
        return next((n for n in cluster.nodes
                     if not reply.error_code and n.id == reply.node_id and n.serving()), None)

    return wait_until(find, f"{name} has a coordinator", 0.05)


def describe(cluster, name):
    return answered(lambda: cluster.call(
        "DescribeTransactions", 0, at=coordinator_of(cluster, name),
        transactional_ids=[name]).transaction_states[0])


def wait_for_state(cluster, name, state):
    wait_until(lambda: describe(cluster, name).transaction_state == state,
               lambda: f"{name} is {state}: {describe(cluster, name)}", 0.05)


class Producer:
    """Each request has a connection of its own. copy.copy() gives a producer that stays behind."""

    def __init__(self, cluster, name, protocol=NEW, timeout_ms=PATIENT_MS):
        self.cluster, self.name, self.protocol = cluster, name, protocol
        self.timeout_ms = timeout_ms
        self.id, self.epoch, self.sequences = -1, -1, {}
        succeeds(self.try_init(), f"InitProducerId of {name}")

    def identity(self):
        return {"transactional_id": self.name, "producer_id": self.id, "producer_epoch": self.epoch}

    def ask(self, api, version, /, **fields):
        return self.cluster.call(api, version, at=coordinator_of(self.cluster, self.name), **fields)

    def adopt(self, reply):
        if not reply.error_code and reply.producer_id >= 0:
            self.id, self.epoch, self.sequences = reply.producer_id, reply.producer_epoch, {}
        return Error(reply.error_code)

    def try_init(self):
        return self.adopt(answered(lambda: self.ask(
            "InitProducerId", 4, **self.identity(), transaction_timeout_ms=self.timeout_ms)))

    def try_add(self, topic, partition=0):
        fields = {f"v3_and_below_{name}": value for name, value in (
            self.identity() | {"topics": [{"name": topic, "partitions": [partition]}]}).items()}
        return Error(answered(lambda: self.ask("AddPartitionsToTxn", 3, **fields)
                              .results_by_topic_v3_and_below[0].results_by_partition[0]
                              .partition_error_code, lambda error: error))

    def try_send(self, topic, records, partition=0):
        """Only the Produce request."""
        sequence = self.sequences.get((topic, partition), 0)
        data = kafka_wire.batch(records, now_ms(), self.id, self.epoch, sequence, TRANSACTIONAL)
        topics = [{"name": topic, "partition_data": [{"index": partition, "records": data}]}]
        reply = answered(lambda: self.cluster.ask_leader(topic, partition, lambda node: (
            self.cluster.call("Produce", self.protocol.produce, at=node, acks=-1,
                              transactional_id=self.name, timeout_ms=WATCHDOG * 500,
                              topic_data=topics).responses[0].partition_responses[0]))[1])
        if not reply.error_code:
            self.sequences = self.sequences | {(topic, partition): sequence + len(records)}
        return Error(reply.error_code)

    def write(self, topic, records, partition=0):
        if self.protocol is OLD:
            succeeds(self.try_add(topic, partition), f"{self.name} adds {topic}")
        succeeds(self.try_send(topic, records, partition), f"{self.name} writes to {topic}")

    def try_add_group(self, group):
        return Error(answered(lambda: self.ask("AddOffsetsToTxn", 3, **self.identity(),
                                               group_id=group)).error_code)

    def try_send_offset(self, group, topic, offset, **member):
        """Only the TxnOffsetCommit request, for partition 0."""
        topics = [{"name": topic, "partitions": [{"committed_offset": offset}]}]
        return Error(answered(lambda: self.cluster.call(
            "TxnOffsetCommit", self.protocol.offset_commit, at=self.cluster.coordinator(group),
            **self.identity(), **member, group_id=group,
            topics=topics).topics[0].partitions[0]).error_code)

    def write_offset(self, group, topic, offset):
        if self.protocol is OLD:
            succeeds(self.try_add_group(group), f"{self.name} adds {group}")
        succeeds(self.try_send_offset(group, topic, offset), f"{self.name} commits for {group}")

    def try_end(self, commits):
        """Returns at the decision, which can be before the markers."""
        return self.adopt(answered(lambda: self.ask("EndTxn", self.protocol.end_txn,
                                                    **self.identity(), committed=commits)))

    def commit(self):
        succeeds(self.try_end(True), f"{self.name} commits")
        wait_for_state(self.cluster, self.name, "CompleteCommit")

    def abort(self):
        succeeds(self.try_end(False), f"{self.name} aborts")
        wait_for_state(self.cluster, self.name, "CompleteAbort")


def fetch_fields(topic, offset, partition=0, limit=1 << 20):
    return {"isolation_level": READ_COMMITTED, "topics": [{"topic": topic, "partitions": [
        {"partition": partition, "fetch_offset": offset, "partition_max_bytes": limit}]}]}


def visible(reply):
    """The records that a consumer delivers from one partition's reply. As a consumer does, it takes
    a producer's batches as aborted from a listed offset up to that producer's next abort marker."""
    listed = sorted((a.first_offset, a.producer_id) for a in reply.aborted_transactions or [])
    aborting, found, at = set(), [], 0
    for b in kafka_wire.batches(reply.records):
        records = kafka_wire.records(reply.records[at:at + 12 + b.length])
        at += 12 + b.length
        while listed and listed[0][0] <= b.base_offset + b.last_offset_delta:
            aborting.add(listed.pop(0)[1])
        if b.attributes & CONTROL:
            if records and records[0].key != COMMIT_MARKER:
                aborting.discard(b.producer_id)
        elif not (b.attributes & TRANSACTIONAL and b.producer_id in aborting):
            found += records
    return found


def committed_records(cluster, topic, partition=0, offset=None, limit=1 << 20):
    """From an offset, or from the start, to the last stable offset."""
    offset = cluster.offset_at(topic, partition, EARLIEST) if offset is None else offset
    found = []
    while True:
        fields = fetch_fields(topic, offset, partition, limit)
        _, reply = cluster.ask_leader(topic, partition, lambda node, fields=fields: cluster.call(
            "Fetch", 12, at=node, **fields).responses[0].partitions[0])
        succeeds(reply.error_code, f"Fetch of {topic}/{partition} at {offset}")
        if offset >= reply.last_stable_offset:
            return found
        *_, last = kafka_wire.batches(reply.records)
        found += [r for r in visible(reply) if r.offset >= offset]
        offset = last.base_offset + last.last_offset_delta + 1


def committed_values(cluster, topic, partition=0, **options):
    return [r.value.decode() for r in committed_records(cluster, topic, partition, **options)]
