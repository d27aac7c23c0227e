"""Offsets that are not delivered, or not yet: transactions, deleted records and delays."""
from lib import kafka_wire
from lib.kafka import EARLIEST, now_ms
from lib.kafka_share import ACCEPT, ISOLATION, LIMIT, NEVER_MS, RELEASE, RESET, WINDOW, Member
from lib.kafka_txn import Producer
from lib.kafka_wire import GZIP, Error
from lib.report import expect, wait_until
from lib.topics import delete_records, equal
from steps import counted, delayed, new_queue, start_waiting

COMPACTED = {"cleanup.policy": "compact", "segment.ms": 100, "min.cleanable.dirty.ratio": 0}


def write_transactions(q):
    """0 is committed, 2 and 3 are aborted, 5 is open, 6 is plain. 1 and 4 are markers."""
    p = Producer(q.cluster, q.topic)
    p.write(q.topic, ["committed"])
    p.commit()
    p.write(q.topic, ["aborted"] * 2)
    p.abort()
    p.write(q.topic, ["open"])
    q.produce("plain")
    return p


def read_committed(cluster):
    for commits in True, False:
        q = new_queue(cluster, settings={ISOLATION: "read_committed"})
        p = write_transactions(q)
        with Member(q) as m:
            equal((m.take(1), m.fetch(), m.fetch()), ([(0, 1)], [], []))
            start_waiting(m)
            (p.commit if commits else p.abort)()
            wanted = [5, 6] if commits else [6]
            equal(m.receive(), counted(wanted))
            m.acknowledge(dict.fromkeys([0, *wanted], ACCEPT))
            q.wait_for(8, 0)


def read_uncommitted(cluster):
    q = new_queue(cluster)
    p = write_transactions(q)
    with Member(q) as m:
        equal(m.take(5), counted([0, 2, 3, 5, 6]))
    p.abort()


def long_abort(cluster):
    q = new_queue(cluster, settings={ISOLATION: "read_committed", WINDOW: 2})
    p = Producer(cluster, q.topic)
    for _ in range(5):
        p.write(q.topic, ["aborted"] * 1000)
    p.abort()
    offset = q.produce("plain")
    with Member(q) as m:
        equal(m.fetch(1, NEVER_MS), [(offset, 1)])


def compaction(cluster):
    q = new_queue(cluster, configs=COMPACTED)
    q.produce(("kept", "0"), *[("key", "old")] * 50, ("also kept", "51"), ("key", "old"))
    with Member(q) as m:
        equal(m.take(3), counted(range(3)))

        def is_compacted():
            q.produce(("key", "new"))
            return all(r.value != b"old" for r in cluster.consume(q.topic))

        wait_until(is_compacted, "the old values are gone", 0.1)
        last = q.produce(("last", "value"))
        m.acknowledge({range(2): RELEASE, 2: ACCEPT})
        found = []
        while last not in m.records:
            found += m.take(1)
        equal(found[:2], [(0, 2), (51, 1)])
        expect(all(m.records[at].value != b"old" for at, _ in found), f"{found} has an old value")
        m.acknowledge({at: ACCEPT for at, _ in found})
        q.wait_for(last + 1, 0)


def deletion(cluster):
    q = new_queue(cluster, 10)
    with Member(q) as m:
        m.take(4)
        m.acknowledge({0: RELEASE})
        delete_records(cluster, q.topic, 6)
        m.acknowledge({1: ACCEPT, range(2, 4): RELEASE})
        equal((m.fetch(), q.offsets()), (counted(range(6, 10)), {0: (6, 4)}))


def lag_after_deletion(cluster):
    q = new_queue(cluster, 10)
    with Member(q) as m:
        m.take(8)
        m.acknowledge({range(4): RELEASE, range(4, 8): ACCEPT})
        for start, wanted in (2, (2, 4)), (6, (8, 2)):
            delete_records(cluster, q.topic, start)
            equal(q.offsets(), {0: wanted})


def retention(cluster):
    q = new_queue(cluster, 3, configs={"segment.ms": 100})
    with Member(q) as m:
        m.take(1)
        m.acknowledge({0: RELEASE})
        cluster.quorate("topic", "alter", q.topic, "retention.ms=1")
        wait_until(lambda: cluster.offset_at(q.topic, 0, EARLIEST) == 3, "all has expired", 0.1)
        equal((m.fetch(), q.offsets()), ([], {0: (3, 0)}))


def first_offsets(cluster):
    for reset, wanted in (None, [3]), ("earliest", range(4)), ("by_duration:PT1H", [1, 2, 3]):
        q = new_queue(cluster, settings={RESET: reset})
        q.produce((None, "old", now_ms() - 2 * 3600_000))
        q.produce("recent", "recent")
        with Member(q) as m:
            found = m.fetch()
            q.produce("new")
            equal(found + m.fetch(), counted(wanted), reset)


def delays(cluster):
    for attributes in 0, GZIP:
        q = new_queue(cluster, settings={WINDOW: 2})
        records = [*[delayed("late", NEVER_MS)] * 5, "plain", delayed("soon", 300),
                   delayed("now", 0)]
        cluster.produce(q.topic, 0, kafka_wire.batch(records, now_ms(), attributes=attributes))
        with Member(q) as m:
            for _ in range(3):
                (offset, count), = m.fetch(1, NEVER_MS)
                expect(offset != 6 or now_ms() >= records[6][2] + 300, "a record came early")
                equal(count, 1, "a delay is no delivery")
                m.acknowledge({offset: ACCEPT})
            equal((sorted(m.records), m.fetch(), q.offsets()), ([5, 6, 7], [], {0: (0, 5)}))


def bad_delays(cluster):
    q = new_queue(cluster, configs={"retention.ms": 3600_000})
    for value in "", "soon", "-1", "1.5", "1 ", 2**63, 3600_001, None:
        equal(cluster.try_produce(q.topic, 0, ["plain", delayed("value", value)]).error_code,
              Error.INVALID_RECORD, repr(value))
    equal(q.produce(delayed("value", 3600_000)), 0)
    equal([r.value for r in cluster.consume(q.topic)], [b"value"], "Fetch knows no delay")


def part_of_a_batch(cluster):
    for attributes in 0, GZIP:
        q = new_queue(cluster)
        cluster.produce(q.topic, 0, kafka_wire.batch(["v"] * 100, now_ms(), attributes=attributes))
        with Member(q) as m:
            m.take(3)
            m.send_fetch(2)
            equal([r.offset for r in kafka_wire.records(m.receive_partition().records)], [3, 4])


def many_delays(cluster):
    """A round for each record would log 12,000 entries."""
    q, records = new_queue(cluster), [delayed("late", NEVER_MS - n) for n in range(6000)]
    for at in range(0, len(records), 10):
        q.produce(*records[at:at + 10])
    offset = q.produce("plain")
    leader = cluster.partition_leader(q.topic)
    with Member(q) as m:
        before = leader.metric("segment_cache_hits_total") + leader.metric("segment_reads_total")
        equal(m.fetch(1, NEVER_MS), [(offset, 1)])
        after = leader.metric("segment_cache_hits_total") + leader.metric("segment_reads_total")
    expect(after - before < 2000, f"{after - before} reads")
    equal(q.offsets(), {0: (0, 6001)})


def disconnects(cluster):
    """Each member leaves while its fetch is passing delayed records."""
    q = new_queue(cluster, settings={LIMIT: 2})
    for _ in range(20):
        q.produce(delayed("late", NEVER_MS))
        for _ in range(2):
            with Member(q) as m:
                m.send_fetch(1, NEVER_MS)
    with Member(q) as m:
        equal((m.fetch(), q.offsets()), ([], {0: (0, 20)}))


def added_partition(cluster):
    q = new_queue(cluster, 3, {RESET: "latest"})
    with Member(q) as m:
        equal(m.fetch(), [])
    cluster.quorate("topic", "alter", q.topic, "partitions=2")
    q.produce("first", partition=1)
    with Member(q, 1) as m:
        equal(m.take(1), [(0, 1)])


CASES = [
    ("read_committed skips aborted records, and waits for an open transaction", read_committed),
    ("read_uncommitted delivers all records, and no marker", read_uncommitted),
    ("one fetch passes an aborted transaction that exceeds the window", long_abort),
    ("compacted records are skipped, also released ones", compaction),
    ("DeleteRecords moves a queue on", deletion),
    ("deleted records do not count as lag", lag_after_deletion),
    ("retention moves a queue on", retention),
    ("a new queue begins at the end, at the start, or at an age", first_offsets),
    ("a delayed record holds no others back, and its time wakes a fetch", delays),
    ("a bad delay is refused", bad_delays),
    ("a response holds only the acquired records of a batch", part_of_a_batch),
    ("a small fetch passes many delayed records in few rounds", many_delays),
    ("disconnects use up no delivery of a delayed record", disconnects),
    ("a group gets the first records of a partition that is added", added_partition),
]
