"""What a read_committed consumer gets, also after compaction and retention."""
import os
import random

from steps import COMPACTED, new_topic, stable_offset

from lib import kafka_wire
from lib.kafka import EARLIEST, now_ms
from lib.kafka_txn import NEW, OLD, Producer, committed_values, fetch_fields, visible
from lib.report import WATCHDOG, expect, wait_until
from lib.topics import MB, RACK, delete_records, equal

MAX_TIMESTAMP = -3


def fetch(cluster, topic, offset, at=None, limit=MB, **fields):
    reply = cluster.call("Fetch", 12, at=at, **fetch_fields(topic, offset, limit=limit) | fields)
    return reply.responses[0].partitions[0]


def listed(reply):
    return sorted((a.producer_id, a.first_offset) for a in reply.aborted_transactions)


def last_stable_offset(cluster):
    t, now = new_topic(cluster), now_ms()
    first, second = Producer(cluster, t), Producer(cluster, f"{t}-second")
    cluster.produce(t, 0, [(None, "before", now)])
    first.write(t, [(None, "first", now + 1000)])
    second.write(t, [(None, "second", now + 2000)])
    second.commit()
    reply = fetch(cluster, t, 0)
    equal((reply.last_stable_offset, reply.high_watermark, len(kafka_wire.records(reply.records))),
          (1, 4, 1), "the oldest open transaction holds back later ones")
    equal(len(kafka_wire.records(fetch(cluster, t, 0, isolation_level=0).records)), 4)
    beyond = fetch(cluster, t, 3)
    equal((beyond.error_code, beyond.records), (0, b""), "an offset above the stable one")
    equal([stable_offset(cluster, t, at) for at in (-1, now, now + 1, now + 2000)], [1, 0, -1, -1])
    equal([cluster.offset_at(t, 0, at) for at in (-1, now + 2000)], [4, 2], "read_uncommitted")
    expect(stable_offset(cluster, t, MAX_TIMESTAMP) < 1, "the newest record is not stable")
    first.abort()
    equal([stable_offset(cluster, t, at) for at in (-1, now + 2000)], [5, 2])
    equal([listed(fetch(cluster, t, offset)) for offset in (0, 2)], [[(first.id, 1)]] * 2)
    equal(listed(fetch(cluster, t, 0, limit=1)), [], "a response that ends before the transaction")


def interleave(cluster, topic, steps, padding=0):
    """Three producers write at random. Returns the committed values by offset."""
    choices, wanted = random.Random(1), {}
    producers = {Producer(cluster, f"{topic}-{n}", (NEW, OLD)[n % 2]): {} for n in range(3)}

    def end(p):
        commits = choices.random() < 0.5
        (p.commit if commits else p.abort)()
        wanted.update(producers[p] if commits else {})
        producers[p] = {}

    for _ in range(steps):
        p = choices.choice(list(producers))
        if producers[p] and choices.random() < 0.35:
            end(p)
        else:
            offset = cluster.offset_at(topic)
            p.write(topic, [(os.urandom(padding), str(offset))])
            producers[p][offset] = str(offset)
    for p in [p for p, written in producers.items() if written]:
        end(p)
    return dict(sorted(wanted.items()))


def from_each_offset(cluster):
    t = new_topic(cluster)
    wanted = interleave(cluster, t, 40)
    for offset in range(cluster.offset_at(t)):
        for limit in 1, 300, MB:
            equal(committed_values(cluster, t, offset=offset, limit=limit),
                  [value for at, value in wanted.items() if at >= offset],
                  f"from {offset}, in responses of {limit} bytes")


def large_response(cluster):
    """The node makes this response from several reads of several files."""
    t = new_topic(cluster, configs={"segment.bytes": MB})
    wanted = interleave(cluster, t, 40, padding=200_000)
    reply = fetch(cluster, t, 0, limit=20 * MB, min_bytes=4 * MB, max_wait_ms=WATCHDOG * 500)
    expect(len(reply.records) >= 4 * MB, f"the response has {len(reply.records)} bytes")
    end = kafka_wire.records(reply.records)[-1].offset
    equal([r.offset for r in visible(reply)], [at for at in wanted if at <= end])
    equal(listed(reply), sorted(set(listed(reply))), "each transaction is listed once")


def woken_by_markers(cluster, node=None, topic=None):
    """The second fetch already holds records when a transaction begins and is aborted."""
    t, node = topic or new_topic(cluster), node or cluster.node(1)
    p = Producer(cluster, t)

    def start_waiting(c, min_bytes):
        c.send("Fetch", 12, **fetch_fields(t, 0), rack_id=RACK, min_bytes=min_bytes,
               max_wait_ms=10 * WATCHDOG * 1000)
        wait_until(lambda: node.metric("kafka_fetches_waiting"), "the fetch waits")

    def received(c):
        return [r.value for r in visible(c.receive().responses[0].partitions[0])]

    with cluster.connect(node) as c:
        start_waiting(c, 1)
        p.write(t, ["first"])
        p.commit()
        equal(received(c), [b"first"])
        start_waiting(c, 5000)
        for value, end in ("aborted", p.abort), ("x" * 5000, p.commit):
            p.write(t, [value])
            end()
        equal(received(c), [b"first", b"x" * 5000])


def compaction(cluster):
    t = new_topic(cluster, configs=COMPACTED)
    p, slow = Producer(cluster, t, OLD), Producer(cluster, f"{t}-slow")

    def wait_removed(*values):
        def are_gone():
            cluster.produce(t, 0, [("filler", "filler")])
            return not {r.value for r in cluster.consume(t)} & set(values)

        wait_until(are_gone, f"compaction removes {values}", 0.1)

    def committed():
        return [value for value in committed_values(cluster, t) if value != "filler"]

    for records, end in (([("a", "replaced"), ("b", "b")], p.commit),
                         ([("a", "aborted"), ("b", None), ("c", "aborted")], p.abort),
                         ([("a", "a")], p.commit)):
        p.write(t, records)
        end()
    wait_removed(b"replaced", b"aborted")
    equal(committed(), ["b", "a"])
    slow.write(t, [("a", "open"), ("b", None)])
    for value in "overtaken", "c":
        p.write(t, [("c", value)])
        p.commit()
    slow.abort()
    wait_removed(b"open", b"overtaken")
    equal(committed(), ["b", "a", "c"])
    cluster.kill_all()
    cluster.start()
    equal(committed(), ["b", "a", "c"], "after a restart")


def deletion(cluster):
    t = new_topic(cluster)
    p = Producer(cluster, t)
    for value in "deleted", "aborted":
        p.write(t, [value])
    delete_records(cluster, t, 1)
    equal((stable_offset(cluster, t), committed_values(cluster, t)), (1, []), "while it is open")
    p.abort()
    cluster.produce(t, 0, ["plain"])
    equal(committed_values(cluster, t), ["plain"])


def retention(cluster):
    t = new_topic(cluster, configs={"retention.ms": 100, "segment.ms": 100})
    p = Producer(cluster, t)
    p.write(t, ["held"])
    wait_until(lambda: "transaction" in cluster.quorate("topic", "describe", t),
               lambda: cluster.quorate("topic", "describe", t), 0.1)
    equal(cluster.offset_at(t, 0, EARLIEST), 0)
    p.commit()
    wait_until(lambda: cluster.offset_at(t, 0, EARLIEST) == 2, "retention continues", 0.1)


CASES = [
    ("Fetch and ListOffsets stop at the last stable offset", last_stable_offset),
    ("interleaved transactions are read correctly from each offset", from_each_offset),
    ("a large response lists each aborted transaction once", large_response),
    ("a marker wakes a waiting fetch", woken_by_markers),
    ("compaction removes aborted records, and they replace nothing", compaction),
    ("a transaction stays aborted when DeleteRecords removes its start", deletion),
    ("retention waits for an open transaction", retention),
]
