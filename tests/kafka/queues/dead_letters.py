"""The dead-letter topic, without failures of nodes."""
import uuid

from lib import kafka_wire
from lib.kafka import now_ms
from lib.kafka_share import (
    ACCEPT,
    COPIES,
    DEAD_TOPIC,
    LIMIT,
    REJECT,
    RELEASE,
    TAKES_DEAD_LETTERS,
    WINDOW,
    Member,
    batches_of,
)
from lib.report import wait_until
from lib.topics import equal
from steps import add_dead_topic, counted, dead_offsets, headers_of, new_queue

WRITERS_MAX = 64


def contents(cluster):
    for copies in True, False:
        q = new_queue(cluster, settings={LIMIT: 2, COPIES: str(copies).lower()}, partitions=4)
        dead = add_dead_topic(q, partitions=2)
        q.produce(("a", "accepted"), ("b", "rejected"), ("c", "exhausted"), partition=3)
        with Member(q, 3) as m:
            m.take(3)
            m.acknowledge({0: ACCEPT, 1: REJECT, 2: RELEASE})
            m.take(1)
            m.acknowledge({2: RELEASE})
        wait_until(lambda q=q: q.offsets()[3] == (3, 0), "the queue is empty")
        letters = cluster.consume(dead, 1)
        equal([(r.key, r.value) for r in letters],
              [(b"b", b"rejected"), (b"c", b"exhausted")] if copies else [(None, None)] * 2)
        source = {"topic": q.topic, "partition": "3", "group": q.group}
        equal([headers_of(r) for r in letters], [
            source | {"offset": "1", "delivery.count": "1",
                      "message": "the consumer has rejected the record"},
            source | {"offset": "2", "delivery.count": "2",
                      "message": "the record has reached the limit of deliveries"}])


def status(cluster):
    return " ".join(cluster.quorate("status").split())


def missing_topic(cluster):
    q = new_queue(cluster, 3, {WINDOW: 2})
    dead = add_dead_topic(q)
    cluster.quorate("topic", "delete", dead, "--yes")
    with Member(q) as m:
        m.take(2)
        m.acknowledge({range(2): REJECT})
        warning = f"{q.group} wait, and will stop its deliveries: topic {dead} does not exist"
        wait_until(lambda: warning in cluster.node(1).log(), "a warning in the log")
        wait_until(lambda: warning in status(cluster), "a warning in the status")
        equal((m.fetch(), q.offsets()), ([], {0: (0, 3)}), "dead records fill the window")
        cluster.create_topic(dead, configs=TAKES_DEAD_LETTERS)
        equal(m.take(1), counted([2]))
    equal(dead_offsets(cluster, dead), [0, 1])
    wait_until(lambda: warning not in status(cluster), "the warning ends", 0.5)


def large_record(cluster):
    """Compression has let the record into its topic, and its copy is not compressed."""
    q = new_queue(cluster, settings={COPIES: "true"})
    dead = add_dead_topic(q)
    records = [("large", b"x" * 12_000_000), ("small", "value")]
    cluster.produce(q.topic, 0, kafka_wire.batch(records, now_ms(), attributes=kafka_wire.GZIP))
    with Member(q) as m:
        m.take(2)
        m.acknowledge({range(2): REJECT})
    q.wait_for(2, 0)
    equal([(r.key, r.value) for r in cluster.consume(dead)], [(None, None), (b"small", b"value")])
    equal(dead_offsets(cluster, dead), [0, 1])


def poison(cluster):
    """The member disconnects whenever a response has offset 3 of the first partition."""
    q = new_queue(cluster, 8, {LIMIT: 2}, partitions=2)
    dead, done = add_dead_topic(q), set()
    q.produce("a", "b", partition=1)

    def work():
        with cluster.connect() as c:
            fields = {"group_id": q.group, "member_id": uuid.uuid4().hex}
            topic = {"topic_id": cluster.topic_metadata(q.topic).topic_id}
            reply = c.call("ShareFetch", 2, **fields, max_records=100, topics=[
                topic | {"partitions": [{"partition_index": p} for p in range(2)]}])
            got = {(p.partition_index, offset) for t in reply.responses for p in t.partitions
                   for r in p.acquired_records
                   for offset in range(r.first_offset, r.last_offset + 1)}
            if got and (0, 3) not in got:
                c.call("ShareAcknowledge", 2, **fields, share_session_epoch=1, topics=[topic | {
                    "partitions": [{"partition_index": p, "acknowledgement_batches": batches_of(
                        {offset: ACCEPT for at, offset in sorted(got) if at == p})}
                        for p in range(2)]}])
                done.update(got)
        return q.offsets() == {0: (8, 0), 1: (2, 0)}

    wait_until(work, "all records are finished", 0.01)
    equal((len(done), dead_offsets(cluster, dead)), (9, [3]))


def own_topic(cluster):
    q = new_queue(cluster, 1, configs=TAKES_DEAD_LETTERS)
    q.configure({DEAD_TOPIC: q.topic})
    with Member(q) as m:
        m.take(1)
        m.acknowledge({0: REJECT})
        wait_until(lambda: cluster.node(1).metric("kafka_share_dead_records"), "the record is dead")
        equal((m.fetch(), cluster.offset_at(q.topic)), ([], 1))
        dead = add_dead_topic(q)
        equal(wait_until(lambda: dead_offsets(cluster, dead), "its letter"), [0])


def many_blocked_queues(cluster):
    """The first group takes all writers of the node."""
    blocked, q = new_queue(cluster, partitions=WRITERS_MAX), new_queue(cluster, 1)
    for dead in add_dead_topic(blocked), add_dead_topic(q):
        cluster.quorate("topic", "delete", dead, "--yes")
    for queue, partition in *((blocked, p) for p in range(WRITERS_MAX)), (q, 0):
        queue.produce("v", partition=partition)
        with Member(queue, partition) as m:
            m.take(1)
            m.acknowledge({0: REJECT})
    cluster.create_topic(dead, configs=TAKES_DEAD_LETTERS)
    equal(wait_until(lambda: dead_offsets(cluster, dead), "the letter of the second group"), [0])
    cluster.quorate("topic", "delete", blocked.topic, "--yes")


CASES = [
    ("a dead letter names its record and the reason, and may copy it", contents),
    ("dead letters wait for a topic that is missing", missing_topic),
    ("a dead letter lacks a copy that is too large for its topic", large_record),
    ("a record that crashes its consumers takes no other with it", poison),
    ("no dead letter goes to the topic of its record", own_topic),
    ("queues that wait for a dead-letter topic hold no others back", many_blocked_queues),
]
