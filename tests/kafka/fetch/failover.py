"""Leaders, followers and their changes, on three nodes in three racks."""
import contextlib

from lib import kafka_wire
from lib.kafka_wire import Error
from lib.report import expect, wait_until
from wire import (FOREVER_MS, batch, equal, fetch, new_producer, outcome, partitions_of, produce,
                  send_produce, start_waiting, values)


def others(cluster, node):
    return [n for n in cluster.nodes if n is not node]


def rack_of(node):
    return f"rack{node.id}"


def epoch_of(cluster, topic, at=None):
    return cluster.topic_metadata(topic, at).partitions[0].leader_epoch


def in_one_term(cluster, topic, observe):
    """(leader, epoch, observe(leader, epoch)) of a time in which all nodes knew that leader."""
    def views():
        found = [cluster.topic_metadata(topic, n).partitions[0] for n in cluster.nodes]
        return {(p.leader_id, p.leader_epoch) for p in found}

    def attempt():
        before = views()
        leader, epoch = min(before)
        if len(before) > 1 or leader < 0:
            return None
        seen = observe(cluster.node(leader), epoch)
        return (cluster.node(leader), epoch, seen) if views() == before else None

    return wait_until(attempt, f"the leader of {topic} stays")


def hints(cluster):
    def observe(leader, epoch):
        with cluster.connect(others(cluster, leader)[0]) as c, cluster.connect(leader) as at_leader:
            send_produce(c, "hints", batch(["a"]))
            return (c.receive(), fetch(c, "hints", 0),
                    [fetch(at_leader, "hints", 0, epoch=epoch + d).error_code for d in (-1, 0, 1)])

    cluster.create_topic("hints")
    leader, epoch, (response, fetched, by_epoch) = in_one_term(cluster, "hints", observe)
    written = response.responses[0].partition_responses[0]
    equal(written.base_offset, -1)
    for reply in (written, fetched):
        equal((reply.error_code, vars(reply.current_leader)),
              (Error.NOT_LEADER_OR_FOLLOWER, {"leader_id": leader.id, "leader_epoch": epoch}))
    equal([(e.node_id, e.port) for e in response.node_endpoints],
          [(leader.id, cluster.kafka_port(leader))])
    equal(by_epoch, [Error.FENCED_LEADER_EPOCH, Error.NONE, Error.UNKNOWN_LEADER_EPOCH])
    with cluster.connect(others(cluster, leader)[0]) as c:
        send_produce(c, "hints", batch(["forwarded"]), acks=0)
    wait_until(lambda: b"forwarded" in [r.value for r in cluster.consume("hints")],
               "a follower forwards a batch with acks=0")


def racks(cluster):
    def redirect():
        leader = cluster.partition_leader("racks")
        follower = others(cluster, leader)[0]
        with cluster.connect(leader) as c:
            near, own, unknown = (fetch(c, "racks", 0, rack_id=rack)
                                  for rack in (rack_of(follower), rack_of(leader), "elsewhere"))
        if near.preferred_read_replica != follower.id or own.error_code or unknown.error_code:
            return None
        equal([values(reply) for reply in (near, own, unknown)], [[], ["a"], ["a"]])
        return follower

    cluster.create_topic("racks")
    cluster.produce("racks", 0, ["a"])
    follower = wait_until(redirect, "the leader names the follower in the client's rack")
    rack = rack_of(follower)
    with cluster.connect(follower) as c:
        first = fetch(c, "racks", 0, rack_id=rack, min_bytes=1, max_wait_ms=FOREVER_MS)
        equal(values(first), ["a"])
        start_waiting(follower, c, "racks", {0: 1}, rack_id=rack)
        cluster.produce("racks", 0, ["b"])
        equal(values(partitions_of(c.receive())[0]), ["b"], "a long poll at a follower")

    def beyond_end(leader, _):
        node = others(cluster, leader)[0]
        with cluster.connect(node) as c:
            return fetch(c, "racks", 3, rack_id=rack_of(node)).error_code

    equal(in_one_term(cluster, "racks", beyond_end)[2], Error.OFFSET_NOT_AVAILABLE)
    expect(follower.metric("kafka_follower_fetches_total") >= 2, "the follower served nothing")


def across_leaders(cluster):
    cluster.create_topic("failover")
    producer = new_producer(cluster)
    sent = [batch([str(i)], producer_id=producer, epoch=0, sequence=i) for i in range(3)]
    for i, data in enumerate(sent):
        equal(cluster.produce("failover", 0, data), i)
        if i == 2:
            break
        leader = cluster.partition_leader("failover")
        leader.kill9()
        equal([cluster.produce("failover", 0, again) for again in sent[:i + 1]], list(range(i + 1)),
              "the offsets of repeated batches")
        cluster.make_whole()
        cluster.wait_serving()
    stored = cluster.try_fetch("failover", 0, 0)
    equal(values(stored), ["0", "1", "2"])
    epochs = [b.leader_epoch for b in kafka_wire.batches(stored.records)]
    expect(epochs[0] < epochs[1] < epochs[2] <= epoch_of(
        cluster, "failover", cluster.partition_leader("failover")), f"leader epochs {epochs}")
    for i, epoch in enumerate(epochs):
        topics = [{"topic": "failover", "partitions": [{"partition": 0, "leader_epoch": epoch}]}]
        _, reply = cluster.ask_leader("failover", 0, lambda node, topics=topics: cluster.call(
            "OffsetForLeaderEpoch", 4, at=node, topics=topics).topics[0].partitions[0])
        equal((reply.error_code, reply.leader_epoch, reply.end_offset), (0, epoch, i + 1))


@contextlib.contextmanager
def without_quorum(cluster, leader):
    for node in others(cluster, leader):
        node.pause()
    try:
        yield
    finally:
        for node in others(cluster, leader):
            node.resume()


def unknown_outcome(cluster, acks=-1):
    topic = f"unknown{acks}"
    cluster.create_topic(topic)
    producer, sequence = new_producer(cluster), 0

    def times_out():
        """A leader that has already stepped down refuses the batch instead."""
        nonlocal sequence
        data = batch([str(sequence)], producer_id=producer, epoch=0, sequence=sequence)
        leader = cluster.partition_leader(topic)
        with cluster.connect(leader) as c, without_quorum(cluster, leader):
            error, offset = outcome(produce(c, topic, data, acks=acks, timeout_ms=1000))
        expect(error in (Error.REQUEST_TIMED_OUT, Error.NOT_LEADER_OR_FOLLOWER) and offset == -1,
               f"without a quorum: {error!r} at offset {offset}")
        if error == Error.NOT_LEADER_OR_FOLLOWER:
            equal(cluster.offset_at(topic), sequence, "a refused batch is not appended")
        equal(cluster.produce(topic, 0, data), sequence, "the batch, sent again")
        sequence += 1
        return error == Error.REQUEST_TIMED_OUT

    wait_until(times_out, "a batch has an unknown outcome")
    equal([r.value.decode() for r in cluster.consume(topic)], [str(i) for i in range(sequence)])


def deposed(cluster):
    cluster.create_topic("deposed")
    leader = cluster.partition_leader("deposed")
    with cluster.connect(leader) as c:
        start_waiting(leader, c, "deposed", {0: 0})
        leader.pause()
        cluster.produce("deposed", 0, ["a", "b"])
        with cluster.connect(leader) as ahead:
            ahead.send("Fetch", 12, topics=[
                {"topic": "deposed", "partitions": [{"partition": 0, "fetch_offset": 2}]}])
            leader.resume()
            error = partitions_of(ahead.receive())[0].error_code
        expect(error != Error.OFFSET_OUT_OF_RANGE, "a former leader would reset the consumer")
        reply = partitions_of(c.receive())[0]
    expect(reply.error_code == Error.NOT_LEADER_OR_FOLLOWER or values(reply) == ["a", "b"],
           f"the waiting fetch ends with {reply}")


def producer_ids(cluster):
    ids = [new_producer(cluster, node) for node in cluster.nodes for _ in range(3)]
    with cluster.connect() as c:
        for _ in range(1100):
            c.send("InitProducerId", 4)
        ids += [r.producer_id for r in (c.receive() for _ in range(1100)) if not r.error_code]
    cluster.kill_all()
    cluster.start()
    ids += [new_producer(cluster, node) for node in cluster.nodes]
    expect(len(ids) > 1000 and min(ids) >= 0, f"{len(ids)} ids from {min(ids)}")
    equal(len({each % 2**32 for each in ids}), len(ids), "ids that differ apart from their time")


def all_replicas(cluster):
    def send(acks):
        leader = cluster.partition_leader("all")
        with cluster.connect(leader) as c:
            return produce(c, "all", batch(["a"]), acks=acks).error_code

    def is_refused():
        error = send(-1)
        expect(error, "two replicas have acknowledged the batch")
        return error == Error.NOT_ENOUGH_REPLICAS

    cluster.create_topic("all", configs={"min.insync.replicas": 5})
    wait_until(lambda: not send(-1), "three replicas are enough")
    follower = others(cluster, cluster.partition_leader("all"))[0]
    follower.kill9()
    try:
        wait_until(is_refused, "batches are refused before they are appended", 0.1)
        wait_until(lambda: not send(1), "acks=1 needs only a majority")
    finally:
        cluster.start()
    wait_until(lambda: not send(-1), "the follower is in sync again", 0.1)


CASES = [
    ("a follower names the leader, and stale leader epochs are fenced", hints),
    ("a follower in the client's rack serves its fetches", racks),
    ("idempotence and leader epochs survive changes of the leader", across_leaders),
    ("an unknown outcome is REQUEST_TIMED_OUT, and a retry appends once", unknown_outcome),
    ("acks=1 also waits for a majority", lambda cluster: unknown_outcome(cluster, acks=1)),
    ("min.insync.replicas above a majority holds for acks=all", all_replicas),
    ("a former leader ends its long polls, and resets no consumer", deposed),
    ("producer ids are unique across nodes, blocks and restarts", producer_ids),
]
