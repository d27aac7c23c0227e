"""Limits, long polls and sessions of Fetch, on one node with 64 MiB of memory."""
from lib.kafka_wire import Error, request_frame
from lib.report import expect, wait_until
from wire import (batch, equal, fetch, partitions_of, send_fetch, start_waiting, values)

VALUE = "x" * 1000
BATCH_BYTES = len(batch([VALUE]))


def counts(response):
    return {index: len(values(p)) for index, p in partitions_of(response).items()}


def filled(cluster, topic):
    cluster.create_topic(topic, partitions=3)
    for partition in (0, 1, 2) * 3:
        cluster.produce(topic, partition, [VALUE])


def limits(cluster, c):
    def sizes(offsets, **options):
        send_fetch(c, "limits", dict(enumerate(offsets)), **options)
        return list(counts(c.receive()).values())

    filled(cluster, "limits")
    for source in ("memory", "disk"):
        equal(sizes((0, 0, 0), max_bytes=4 * BATCH_BYTES + 100), [3, 1, 0], source)
        equal(sizes((0, 0, 0), limit=2 * BATCH_BYTES), [2, 2, 2], source)
        equal(sizes((3, 0, 0), limit=1), [0, 1, 0], "only the first batch exceeds a limit")
        equal(sizes((3, 0, 0), max_bytes=0), [0, 1, 0], "only the first batch exceeds a limit")
        if source == "memory":
            cluster.stop_all()
            cluster.start()
            for partition in range(3):
                cluster.partition_leader("limits", partition)
            c = cluster.connect()
    c.close()


def long_poll(cluster, c):
    node = cluster.node(1)
    cluster.create_topic("polled", partitions=2)
    reply = fetch(c, "polled", 0, max_wait_ms=30, min_bytes=1)
    equal((reply.error_code, reply.records, reply.high_watermark), (0, b"", 0), "after max_wait_ms")

    start_waiting(node, c, "polled", {0: 0, 1: 0})
    cluster.produce("polled", 1, [VALUE])
    equal(counts(c.receive()), {0: 0, 1: 1}, "an append ends the wait")

    start_waiting(node, c, "polled", {0: 0, 1: 0}, min_bytes=4 * BATCH_BYTES)
    for partition in (0, 1, 0):
        cluster.produce("polled", partition, [VALUE])
    equal(counts(c.receive()), {0: 2, 1: 2}, "min_bytes")

    with cluster.connect() as quitter:
        start_waiting(node, quitter, "polled", {0: 2})
    wait_until(lambda: not node.metric("kafka_fetches_waiting"), "the client's fetch is cancelled")

    start_waiting(node, c, "polled", {0: 2})
    cluster.call("DeleteTopics", 5, topic_names=["polled"], timeout_ms=30000)
    error = partitions_of(c.receive())[0].error_code
    expect(error in (Error.UNKNOWN_TOPIC_OR_PARTITION, Error.NOT_LEADER_OR_FOLLOWER),
           f"the deletion of the topic ends the wait with {error}")


def sessions(cluster, c):
    def ask(epoch, offsets=None, topic="session", **options):
        send_fetch(c, topic, offsets or {}, session_id=session, session_epoch=epoch, **options)
        return c.receive()

    topic_id = cluster.create_topic("session", partitions=3)
    session = 0
    first = ask(0, {0: 0, 1: 0})
    session = first.session_id
    expect(session, "no session was made")
    equal(counts(first), {0: 0, 1: 0})
    equal(counts(ask(1)), {}, "nothing has changed")
    cluster.produce("session", 1, ["a"])
    equal(counts(ask(2)), {1: 1}, "only the partition with records")
    equal(counts(ask(3, {1: 1, 2: 0})), {2: 0}, "a partition that is added")
    cluster.produce("session", 0, ["b"])
    equal(counts(ask(4, forgotten_topics_data=[{"topic": "session", "partitions": [0]}])), {})
    equal(ask(4).error_code, Error.INVALID_FETCH_SESSION_EPOCH)
    equal(ask(5, {1: 1}, topic_id, version=13).error_code, Error.FETCH_SESSION_TOPIC_ID_ERROR)

    start_waiting(cluster.node(1), c, "session", {}, session_id=session, session_epoch=5)
    cluster.produce("session", 2, ["c"])
    equal(counts(c.receive()), {2: 1}, "an incremental fetch that waits")
    equal(ask(-1).session_id, 0, "closing")
    equal(ask(6).error_code, Error.FETCH_SESSION_ID_NOT_FOUND)


def fairness(cluster, c):
    filled(cluster, "fair")
    session, changes, served = 0, {0: 0, 1: 0, 2: 0}, []
    for epoch in range(6):
        send_fetch(c, "fair", changes, session_id=session, session_epoch=epoch,
                   max_bytes=BATCH_BYTES)
        response = c.receive()
        served += [index for index, count in counts(response).items() if count]
        session, changes = response.session_id, {served[-1]: served.count(served[-1])}
    equal(served, [0, 1, 2, 0, 1, 2])


def session_memory(cluster, c):
    node = cluster.node(1)
    cluster.create_topic("wide")
    cluster.produce("wide", 0, ["a"])
    send_fetch(c, "wide", dict.fromkeys(range(8000), 0), session_epoch=0)
    response = c.receive()
    equal((response.session_id, values(partitions_of(response)[0])), (0, ["a"]),
          "a fetch that is too large for a session")

    send_fetch(c, "wide", {0: 0}, session_epoch=0)
    send_fetch(c, "wide", dict.fromkeys(range(8000), 0), session_id=c.receive().session_id,
               session_epoch=1)
    equal(c.receive().error_code, Error.FETCH_SESSION_ID_NOT_FOUND, "a session grows too large")
    for _ in range(10):
        send_fetch(c, "wide", dict.fromkeys(range(1000), 0), session_epoch=0)
        c.receive()
    expect(0 < node.metric("kafka_fetch_session_bytes") <= 1 << 20, "sessions exceed their memory")


def wide(cluster, c):
    """Worker threads decode, build and encode a request of this size."""
    count, topic = 9000, "very-wide"
    offsets = dict.fromkeys(range(count), 0)
    cluster.create_topic(topic, partitions=2)
    cluster.produce(topic, 1, ["a"])
    with cluster.connect() as leaving:
        send_fetch(leaving, topic, offsets)
    send_fetch(c, topic, offsets)
    send_fetch(c, topic, {1: 0})
    replies = partitions_of(c.receive())
    equal(list(replies), list(offsets), "the order of partitions")
    equal([p.error_code for p in replies.values()],
          [Error.NONE] * 2 + [Error.UNKNOWN_TOPIC_OR_PARTITION] * (count - 2))
    equal(values(replies[1]), ["a"])
    equal(counts(c.receive()), {1: 1}, "the next request")

    before = cluster.node(1).metric("kafka_bad_requests_total")
    c.send_frame(request_frame("Fetch", 12, {"topics": [{"partitions": [{}] * count}]})[:-99])
    equal(c.socket.recv(1), b"", "a truncated request closes the connection")
    equal(cluster.node(1).metric("kafka_bad_requests_total"), before + 1)


CASES = [
    ("a fetch keeps its byte limits, from memory and from disk", limits),
    ("a long poll ends with records, its time, its client or its topic", long_poll),
    ("a session returns only what has changed", sessions),
    ("a session takes its partitions in turn", fairness),
    ("sessions stay within their memory", session_memory),
    ("a fetch of 9,000 partitions is answered in order", wide),
]
