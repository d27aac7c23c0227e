"""The dead-letter topic, without failures of nodes."""
from steps import add_dead_topic, counted, dead_offsets, headers_of, new_queue

from lib import kafka_wire
from lib.kafka import now_ms
from lib.kafka_share import (
    ACCEPT,
    COPIES,
    LIMIT,
    REJECT,
    RELEASE,
    TAKES_DEAD_LETTERS,
    WINDOW,
    Member,
)
from lib.report import wait_until
from lib.topics import equal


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


def missing_topic(cluster):
    q = new_queue(cluster, 3, {WINDOW: 2})
    dead = add_dead_topic(q)
    cluster.quorate("topic", "delete", dead, "--yes")
    with Member(q) as m:
        m.take(2)
        m.acknowledge({range(2): REJECT})
        wait_until(lambda: f"topic {dead} does not exist" in cluster.node(1).log(), "a warning")
        equal((m.fetch(), q.offsets()), ([], {0: (0, 3)}), "dead records fill the window")
        cluster.create_topic(dead, configs=TAKES_DEAD_LETTERS)
        equal(m.take(1), counted([2]))
    equal(dead_offsets(cluster, dead), [0, 1])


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


CASES = [
    ("a dead letter names its record and the reason, and may copy it", contents),
    ("dead letters wait for a topic that is missing", missing_topic),
    ("a dead letter lacks a copy that is too large for its topic", large_record),
]
