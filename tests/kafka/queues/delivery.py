"""Acquisitions, acknowledgements, locks, sessions and waiting fetches."""
import collections
import copy
from concurrent.futures import ThreadPoolExecutor

from steps import counted, new_queue, start_waiting

from lib.kafka_share import (
    ACCEPT,
    GAP,
    LIMIT,
    LOCK,
    NEVER_MS,
    REJECT,
    RELEASE,
    RENEW,
    WINDOW,
    Member,
    batches_of,
)
from lib.kafka_wire import Error
from lib.report import wait_until
from lib.topics import equal


def verdicts(cluster):
    q = new_queue(cluster, 6)
    with Member(q) as a, Member(q) as b:
        equal((a.take(4), b.take(2)), (counted(range(4)), counted([4, 5])))
        equal([r.value for r in b.records.values()], [b"4", b"5"])
        a.acknowledge({0: ACCEPT, 1: RELEASE, 2: REJECT, 3: GAP})
        equal(b.fetch(), [(1, 2)])
        equal(b.try_batches([{"first_offset": 4, "last_offset": 5,
                              "acknowledge_types": [RELEASE, ACCEPT]}]), Error.NONE)
        q.wait_for(1, 2)
        equal(b.fetch(verdicts={1: ACCEPT}), [(4, 2)], "a fetch that also acknowledges")
        b.acknowledge({4: ACCEPT})
        equal((a.fetch(), q.offsets()), ([], {0: (6, 0)}))


def bad_acknowledgements(cluster):
    q = new_queue(cluster, 4)
    with Member(q) as a, Member(q) as b:
        a.take(2)
        b.take(1)
        for wrong in {2: ACCEPT}, {3: ACCEPT}, {range(3): ACCEPT}, {0: ACCEPT, 99: ACCEPT}:
            equal(a.try_acknowledge(wrong), Error.INVALID_RECORD_STATE, wrong)
        for first, last, types in ((1, 0, [1]), (-1, 0, [1]), (0, 1, []), (0, 1, [1, 1, 1]),
                                   (0, 0, [5]), (0, 0, [-1])):
            batch = {"first_offset": first, "last_offset": last, "acknowledge_types": types}
            equal(a.try_batches([batch]), Error.INVALID_REQUEST, batch)
        equal(a.try_acknowledge({1: ACCEPT, 0: ACCEPT}), Error.INVALID_REQUEST, "descending")
        equal(q.offsets(), {0: (0, 4)}, "after refusals")
        a.acknowledge({range(2): ACCEPT})
        equal(a.try_acknowledge({0: RELEASE}), Error.INVALID_RECORD_STATE, "a finished record")


def expiry(cluster):
    q = new_queue(cluster, 1, {LOCK: 100, LIMIT: 3})
    with Member(q) as a, Member(q) as b:
        equal((a.take(1), b.fetch(wait_ms=NEVER_MS)), ([(0, 1)], [(0, 2)]))
        equal(a.try_acknowledge({0: ACCEPT}), Error.INVALID_RECORD_STATE)
        equal(a.fetch(wait_ms=NEVER_MS), [(0, 3)])
        start_waiting(b)
        q.wait_for(1, 0)
        q.produce("next")
        equal(b.receive(), [(1, 1)])


def renewal(cluster):
    """A renewal starts a lock of the present duration. A shorter one shows that without a clock."""
    q = new_queue(cluster, 2)
    with Member(q) as a, Member(q) as b:
        a.take(2)
        a.acknowledge({range(2): RENEW})
        equal((b.fetch(), b.try_acknowledge({0: RENEW})), ([], Error.INVALID_RECORD_STATE))
        q.configure({LOCK: 100})
        a.connect()
        equal(a.fetch(verdicts={1: RENEW}, is_renew_ack=True), [])
        equal(b.take(1), [(1, 2)])
        a.acknowledge({0: ACCEPT})


def limit(cluster):
    q = new_queue(cluster, 1, {LIMIT: 3})
    with Member(q) as m:
        for count in 1, 2, 3:
            equal(m.take(1), [(0, count)])
            m.acknowledge({0: RELEASE})
        equal(m.fetch(), [])
        q.wait_for(1, 0)


def endings(cluster):
    q = new_queue(cluster, 3)
    with Member(q) as last:
        with Member(q) as first:
            first.take(3)
            first.close_session({0: ACCEPT})
            first.epoch = 3
            equal(first.try_acknowledge({1: ACCEPT}), Error.SHARE_SESSION_NOT_FOUND)
        with Member(q) as second:
            equal(second.fetch(), counted([1, 2], 2), "after a close")
            start_waiting(second)
        equal(last.take(2), counted([1, 2], 3), "after a disconnect")


def sessions(cluster):
    q = new_queue(cluster, 1, partitions=3)
    with Member(q) as m:
        def fetch(epoch, partitions=(), **fields):
            reply = m.c.call("ShareFetch", 1, **{
                "group_id": q.group, "member_id": "m", "share_session_epoch": epoch,
                "max_records": 10, "topics": [{"topic_id": m.topic_id, "partitions": [
                    {"partition_index": p} for p in partitions]}]} | fields)
            return reply.error_code or {p.partition_index: p.error_code or len(p.acquired_records)
                                        for topic in reply.responses for p in topic.partitions}

        equal(fetch(1), Error.SHARE_SESSION_NOT_FOUND)
        equal([fetch(0, group_id=""), fetch(0, member_id="")], [Error.INVALID_REQUEST] * 2)
        equal(fetch(0, topics=m.fields(batches_of({0: ACCEPT}))["topics"]), Error.INVALID_REQUEST)
        equal(fetch(0, topics=[{"topic_id": b"\7" * 16, "partitions": [{}]}]),
              {0: Error.UNKNOWN_TOPIC_ID})
        equal(fetch(0, [3]), {3: Error.UNKNOWN_TOPIC_OR_PARTITION})
        equal(fetch(0, range(3)), {0: 1, 1: 0, 2: 0})
        equal(fetch(2), Error.INVALID_SHARE_SESSION_EPOCH)
        for partition in 1, 2:
            q.produce("value", partition=partition)
        equal(fetch(1, forgotten_topics_data=[{"topic_id": m.topic_id, "partitions": [2]}]), {1: 1})
        equal(fetch(2, [2]), {2: 1})


def wake_ups(cluster):
    q = new_queue(cluster)
    with Member(q) as a, Member(q) as b:
        equal(a.fetch(wait_ms=50), [], "at the end of the wait")
        start_waiting(a)
        q.produce("value")
        equal(a.receive(), [(0, 1)], "after a produce")
        start_waiting(b)
        a.acknowledge({0: RELEASE})
        equal(b.receive(), [(0, 2)], "after a release")
        start_waiting(a)
        cluster.quorate("topic", "delete", q.topic, "--yes")
        equal(a.receive_partition().error_code in (Error.UNKNOWN_TOPIC_ID,
                                                   Error.NOT_LEADER_OR_FOLLOWER), True)


def window(cluster):
    q = new_queue(cluster, 10, {WINDOW: 4})
    with Member(q) as a, Member(q) as b:
        equal((a.fetch(), b.fetch()), (counted(range(4)), []))
        start_waiting(b)
        a.acknowledge({range(1, 3): ACCEPT})
        equal(b.receive(), counted([4, 5]), "the oldest record holds no others back")
        equal(b.fetch(wait_ms=NEVER_MS, verdicts={range(4, 6): ACCEPT}), counted([6, 7]))


def byte_limit(cluster):
    q = new_queue(cluster)
    for _ in range(5):
        q.produce("x" * 1000)
    with Member(q) as m:
        equal(m.fetch(max_bytes=1), [(0, 1)], "at least one batch")
        equal(m.fetch(max_bytes=2500), counted([1, 2]), "what was not sent does not count")
        equal(m.fetch(), counted([3, 4]))


def competition(cluster):
    """Each member releases the first delivery of every third record."""
    q, total = new_queue(cluster), 1500
    other = copy.copy(q)
    other.group = f"{q.group}-other"
    other.configure({"share.auto.offset.reset": "earliest"})
    seen = []

    def work(_):
        with Member(q) as m:
            def is_done():
                found = m.fetch(7, 50)
                m.acknowledge({at: ACCEPT if at % 3 or n > 1 else RELEASE for at, n in found})
                seen.extend(found)
                return len(seen) >= total + total // 3

            wait_until(is_done, "all records are delivered", 0)

    with ThreadPoolExecutor(6) as pool:
        workers = pool.map(work, range(6))
        for _ in range(total // 25):
            q.produce(*["value"] * 25)
        list(workers)
    equal(collections.Counter(seen),
          collections.Counter(counted(range(total)) + counted(range(0, total, 3), 2)))
    with Member(other) as m:
        equal(m.take(total), counted(range(total)), "another group")


CASES = [
    ("records are accepted, released and rejected", verdicts),
    ("a wrong acknowledgement is refused as a whole", bad_acknowledgements),
    ("the end of a lock wakes a fetch, and counts towards the limit", expiry),
    ("a renewal starts the lock again", renewal),
    ("a record ends at the limit of deliveries", limit),
    ("a close and a disconnect release a member's records", endings),
    ("sessions check their epochs, and add and forget partitions", sessions),
    ("a produce, a release and the topic's deletion wake a fetch", wake_ups),
    ("the window limits the records in flight", window),
    ("a fetch keeps to its byte limit", byte_limit),
    ("competing members never hold the same record, and groups are independent", competition),
]
