"""Commits, aborts, fencing, timeouts, and requests that come late or twice."""
import contextlib
import copy

from steps import group_offset, in_both_protocols, new_topic, setting, stable_offset

from lib import kafka_wire
from lib.kafka import now_ms
from lib.kafka_txn import NEW, OLD, Producer, committed_values, describe, wait_for_state
from lib.kafka_wire import Error
from lib.report import expect, wait_until
from lib.topics import equal

LAST_EPOCH, CONNECTIONS = 32766, 40


def outcomes(cluster, protocol):
    t, other = new_topic(cluster, partitions=2), new_topic(cluster)
    places, p, wanted = [(t, 0), (t, 1), (other, 0)], Producer(cluster, t, protocol), []
    for turn, commits in enumerate([True, False, False, True]):
        for value in f"{turn}a", f"{turn}b":
            for topic, partition in places:
                p.write(topic, [value], partition)
        equal([committed_values(cluster, *place) for place in places], [wanted] * 3, "while open")
        (p.commit if commits else p.abort)()
        wanted += [f"{turn}a", f"{turn}b"] * commits
        equal([committed_values(cluster, *place) for place in places], [wanted] * 3, "at the end")
    equal(p.epoch, 4 if protocol is NEW else 0, "the epoch")
    equal(cluster.offset_at(t), 12, "the end offset, with one marker for each transaction")


def fencing(cluster, protocol):
    t = new_topic(cluster, partitions=2)
    old = Producer(cluster, t, protocol)
    old.write(t, ["old"])
    old.write_offset(t, t, 1)
    new = Producer(cluster, t, protocol)
    expect(new.id == old.id and new.epoch > old.epoch, f"{new.identity()} after {old.identity()}")
    equal((stable_offset(cluster, t), group_offset(cluster, t, t)), (2, -1), "after the abort")
    new.write(t, ["new"])
    equal([old.try_send(t, ["late"]), old.try_send(t, ["late"], 1), old.try_send_offset(t, t, 2)],
          [Error.INVALID_PRODUCER_EPOCH] * 3, "the old instance writes")
    equal([old.try_add(t, 1), old.try_end(True), old.try_end(False), old.try_init()],
          [Error.PRODUCER_FENCED] * 4, "the old instance asks its coordinator")
    new.commit()
    equal((committed_values(cluster, t), cluster.offset_at(t, 1)), (["new"], 0))


def timeout(cluster, protocol):
    """The transaction has one request, so it cannot time out too early."""
    t = new_topic(cluster)
    p = Producer(cluster, t, protocol, timeout_ms=200)
    equal(p.try_send(t, ["slow"]) if protocol is NEW else p.try_add(t), Error.NONE)
    wait_for_state(cluster, t, "CompleteAbort")
    equal((p.try_send(t, ["late"]), p.try_end(True)),
          (Error.INVALID_PRODUCER_EPOCH, Error.PRODUCER_FENCED))
    equal(stable_offset(cluster, t), cluster.offset_at(t), "the stable offset")
    p.timeout_ms = 600_000
    equal(p.try_init(), Error.NONE, "the same instance recovers")
    p.write(t, ["again"])
    p.commit()
    equal(committed_values(cluster, t), ["again"])


def late_batch(cluster, protocol):
    """Partition 1 is in the transaction, and its first batch comes after the marker."""
    t = new_topic(cluster, partitions=2)
    p = Producer(cluster, t, protocol)
    p.write(t, ["aborted"])
    p.write_offset(t, t, 1)
    equal(p.try_add(t, 1), Error.NONE)
    behind = copy.copy(p)
    p.abort()
    refusal = Error.INVALID_PRODUCER_EPOCH if protocol is NEW else Error.INVALID_TXN_STATE
    equal([behind.try_send(t, ["late"], partition) for partition in (0, 1)], [refusal] * 2)
    equal(behind.try_send_offset(t, t, 2), refusal, "late offsets")
    for partition in 0, 1:
        cluster.produce(t, partition, ["plain"])
        equal(committed_values(cluster, t, partition), ["plain"], "no transaction hangs")
    equal(group_offset(cluster, t, t), -1)


def repeated_end(cluster, protocol):
    t = new_topic(cluster)
    p = Producer(cluster, t, protocol)
    for commits in True, False:
        p.write(t, [str(commits)])
        behind, contrary = copy.copy(p), copy.copy(p)
        (p.commit if commits else p.abort)()
        equal((behind.try_end(commits), behind.identity()), (Error.NONE, p.identity()))
        equal(contrary.try_end(not commits),
              Error.PRODUCER_FENCED if protocol is NEW else Error.INVALID_TXN_STATE)
    equal((committed_values(cluster, t), cluster.offset_at(t)), (["True"], 4))


def delayed_end(cluster):
    t = new_topic(cluster)
    p = Producer(cluster, t)
    p.write(t, ["first"])
    behind = copy.copy(p)
    p.commit()
    p.write(t, ["second"])
    equal([behind.try_end(True), behind.try_end(False)], [Error.PRODUCER_FENCED] * 2)
    equal(describe(cluster, t).transaction_state, "Ongoing")
    p.abort()
    behind = copy.copy(p)
    p.abort()  # a client aborts although none of its batches has arrived
    equal(behind.try_send(t, ["under way"]), Error.INVALID_PRODUCER_EPOCH)
    equal(committed_values(cluster, t), ["first"])


def last_epoch(cluster):
    """Kafka Streams commits every 100 ms, so it uses up the epochs of an id within an hour."""
    t = new_topic(cluster)
    first_id = Producer(cluster, t).id
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(cluster.connect()) for _ in range(CONNECTIONS)]
        for _ in range(LAST_EPOCH // CONNECTIONS):
            for c in connections:
                c.send("InitProducerId", 4, transactional_id=t, transaction_timeout_ms=1000)
            for c in connections:
                c.receive()
    p = Producer(cluster, t)
    while p.epoch < LAST_EPOCH:
        equal((p.try_init(), p.id), (Error.NONE, first_id))
    p.write(t, ["last"])
    p.write_offset(t, t, 1)
    behind = copy.copy(p)
    p.commit()
    expect(p.id != first_id and p.epoch == 0, f"the producer goes on as {p.identity()}")
    equal(behind.try_send(t, ["late"]), Error.INVALID_PRODUCER_EPOCH)
    equal((behind.try_end(True), behind.identity()), (Error.NONE, p.identity()), "EndTxn again")
    p.write(t, ["first"])
    p.commit()
    equal((committed_values(cluster, t), group_offset(cluster, t, t)), (["last", "first"], 1))


def sequences(cluster, protocol):
    t = new_topic(cluster)
    p = Producer(cluster, t, protocol)
    behind = copy.copy(p)
    p.write(t, ["once"])
    equal(behind.try_send(t, ["once"]), Error.NONE, "a repeated batch")
    behind.sequences = {(t, 0): 5}
    equal(behind.try_send(t, ["gap"]), Error.OUT_OF_ORDER_SEQUENCE_NUMBER)
    outside = kafka_wire.batch(["outside"], now_ms(), p.id, p.epoch, 1)
    equal(cluster.try_produce(t, 0, outside).error_code, Error.INVALID_TXN_STATE)
    p.commit()
    equal(committed_values(cluster, t), ["once"])


def refusals(cluster):
    t = new_topic(cluster)
    p = Producer(cluster, t, OLD)
    equal([p.try_send(t, ["not added"]), p.try_end(True)], [Error.INVALID_TXN_STATE] * 2)
    equal([p.try_add("absent"), p.try_add(t, 1)], [Error.UNKNOWN_TOPIC_OR_PARTITION] * 2)
    stranger = copy.copy(p)
    stranger.id += 1
    equal([stranger.try_add(t), stranger.try_end(True)], [Error.INVALID_PRODUCER_ID_MAPPING] * 2)
    with setting(cluster, "transaction.max.timeout.ms", 5000):
        for p.timeout_ms, error in (5001, Error.INVALID_TRANSACTION_TIMEOUT), (5000, Error.NONE):
            equal(p.try_init(), error, f"a timeout of {p.timeout_ms} ms")
    p.timeout_ms = 0
    equal(p.try_init(), Error.INVALID_TRANSACTION_TIMEOUT)
    equal(cluster.offset_at(t), 0)


def expiration(cluster):
    t = new_topic(cluster)
    kept = Producer(cluster, f"{t}-kept")
    with setting(cluster, "transactional.id.expiration.ms", 100):
        idle = Producer(cluster, t)
    wait_until(lambda: describe(cluster, t).error_code == Error.TRANSACTIONAL_ID_NOT_FOUND,
               "the idle id is forgotten", 0.1)
    equal(describe(cluster, kept.name).transaction_state, "Empty")
    equal(idle.try_send(t, ["forgotten"]), Error.INVALID_PRODUCER_ID_MAPPING)
    expect(Producer(cluster, t).id != idle.id, "the id has its former producer")


def offsets(cluster, protocol):
    t = new_topic(cluster)
    p, before = Producer(cluster, t, protocol), -1
    for offset, commits in (5, True), (6, False), (7, True):
        p.write_offset(t, t, offset)
        equal([group_offset(cluster, t, t), group_offset(cluster, t, t, False)],
              [Error.UNSTABLE_OFFSET_COMMIT, before], "with and without require_stable")
        (p.commit if commits else p.abort)()
        before = offset if commits else before
        equal(group_offset(cluster, t, t), before)
    p.write_offset(t, t, 8)
    equal(p.try_send_offset(t, t, 9, member_id="gone", generation_id_or_member_epoch=1),
          Error.UNKNOWN_MEMBER_ID)
    cluster.commit(t, t, {0: 20})
    p.commit()
    equal(group_offset(cluster, t, t), 20, "a plain commit that came later")


def deleted_topic(cluster, protocol):
    t, gone = new_topic(cluster), new_topic(cluster)
    p = Producer(cluster, t, protocol)
    for topic in t, gone:
        p.write(topic, ["value"])
    p.write_offset(t, gone, 1)
    cluster.quorate("topic", "delete", gone, "--yes")
    cluster.create_topic(gone)
    p.commit()
    equal(committed_values(cluster, t), ["value"])
    equal((cluster.offset_at(gone), group_offset(cluster, t, gone)), (0, -1), "the new topic")


CASES = [
    *in_both_protocols("a transaction takes effect in all its partitions or in none", outcomes),
    *in_both_protocols("a new instance aborts and fences the old one", fencing),
    *in_both_protocols("a transaction times out, and its producer recovers", timeout),
    *in_both_protocols("a late batch is refused", late_batch),
    *in_both_protocols("a repeated EndTxn gets the same answer", repeated_end),
    ("a delayed EndTxn does not end the next transaction", delayed_end),
    ("a producer gets a new id after its last epoch", last_epoch),
    *in_both_protocols("sequences are checked inside a transaction", sequences),
    ("invalid requests, and timeouts above transaction.max.timeout.ms, are refused", refusals),
    ("an id is forgotten after transactional.id.expiration.ms", expiration),
    *in_both_protocols("offsets are unstable until their transaction ends", offsets),
    *in_both_protocols("a transaction commits after a topic in it is deleted", deleted_topic),
]
