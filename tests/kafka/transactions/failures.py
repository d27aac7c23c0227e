"""Transactions on three nodes, through kills, restarts and snapshots."""
import copy
import time

import reading
from steps import group_offset, in_both_protocols, new_topic, stable_offset

from lib.kafka_txn import (
    Producer,
    committed_values,
    coordinator_of,
    describe,
    visible,
    wait_for_state,
)
from lib.kafka_wire import Error
from lib.report import wait_until
from lib.topics import RACK, equal, follower_of, restart_the_living

MARKER_TIMEOUT = 7  # seconds: KAFKA_REQUEST_TIME


def expect_at_replica(cluster, node, topic, values, stable):
    def ask():
        return reading.fetch(cluster, topic, 0, node, rack_id=RACK)

    end = cluster.offset_at(topic)
    reply = wait_until(lambda: (r := ask()).high_watermark == end and r.records and r,
                       lambda: f"node {node.id} serves {topic} up to {end}: {ask()}", 0.05)
    equal(([r.value.decode() for r in visible(reply)], reply.last_stable_offset), (values, stable),
          f"at node {node.id}")


def followers(cluster):
    t = new_topic(cluster, replicas=3)
    reading.woken_by_markers(cluster, follower_of(cluster, t), t)
    Producer(cluster, t).write(t, ["open"])
    for node in cluster.nodes:
        expect_at_replica(cluster, node, t, ["first", "x" * 5000], 6)


def leaders_die(cluster, protocol):
    t = new_topic(cluster)
    p = Producer(cluster, t, protocol)
    for n, victim in enumerate([cluster.partition_leader, lambda _: coordinator_of(cluster, t)]):
        p.write(t, [str(n)])
        p.write_offset(t, t, n)
        cluster.make_whole()
        victim(t).kill9()
    equal((stable_offset(cluster, t), group_offset(cluster, t, t)),
          (0, Error.UNSTABLE_OFFSET_COMMIT))
    p.commit()
    equal((committed_values(cluster, t), group_offset(cluster, t, t)), (["0", "1"], 1))


def before_the_markers(cluster, commits):
    """One topic has a single replica. While its node is down, the transaction stays decided."""
    single, t = new_topic(cluster, replicas=1), new_topic(cluster)
    holder = cluster.partition_leader(single)
    p = Producer(cluster, t)
    for topic in single, t:
        p.write(topic, ["value"])
    p.write_offset(t, t, 1)
    behind = copy.copy(p)
    holder.kill9()
    equal(p.try_end(commits), Error.NONE)
    wait_until(lambda: stable_offset(cluster, t) == 2, "the other topic has its marker", 0.05)
    equal(describe(cluster, t).transaction_state, "PrepareCommit" if commits else "PrepareAbort")
    coordinator_of(cluster, t).kill9()
    holder.start()
    wait_until(holder.is_ready, "the node is back")
    wait_for_state(cluster, t, "CompleteCommit" if commits else "CompleteAbort")
    equal((behind.try_end(commits), behind.identity()), (Error.NONE, p.identity()), "EndTxn again")
    equal([(committed_values(cluster, topic), cluster.offset_at(topic)) for topic in (single, t)],
          [(["value"] * commits, 2)] * 2)
    equal(group_offset(cluster, t, t), 1 if commits else -1)


def long_outage(cluster):
    t = new_topic(cluster, replicas=1)
    p = Producer(cluster, t)
    p.write(t, ["value"])
    cluster.partition_leader(t).kill9()
    equal(p.try_end(True), Error.NONE)
    time.sleep(1.5 * MARKER_TIMEOUT)  # the length of the outage
    equal(describe(cluster, t).transaction_state, "PrepareCommit")
    cluster.make_whole()
    wait_for_state(cluster, t, "CompleteCommit")
    equal(committed_values(cluster, t), ["value"])


def leave_three_kinds(cluster, topic):
    """A committed, an aborted and an open transaction. Returns the producer of the last."""
    p = Producer(cluster, topic)
    for offset, (value, end) in enumerate([("committed", p.commit), ("aborted", p.abort),
                                           ("open", lambda: None)]):
        p.write(topic, [value])
        p.write_offset(topic, topic, offset)
        end()
    return p


def finish_three_kinds(cluster, p):
    t = p.name
    equal((committed_values(cluster, t), stable_offset(cluster, t), group_offset(cluster, t, t),
           group_offset(cluster, t, t, False)), (["committed"], 4, Error.UNSTABLE_OFFSET_COMMIT, 0))
    p.write(t, ["more"])
    p.commit()
    equal((committed_values(cluster, t), group_offset(cluster, t, t)),
          (["committed", "open", "more"], 2))


def restarts(cluster):
    for stop in cluster.kill_all, cluster.stop_all:  # from the log, and from a checkpoint
        p = leave_three_kinds(cluster, new_topic(cluster))
        stop()
        cluster.start()
        finish_three_kinds(cluster, p)


def timeout_after_restart(cluster):
    t = new_topic(cluster)
    Producer(cluster, t, timeout_ms=3000).write(t, ["abandoned"])
    cluster.kill_all()
    cluster.start()
    wait_until(lambda: stable_offset(cluster, t) == 2, "the transaction ends", 0.1)
    equal(committed_values(cluster, t), [])


def snapshots(cluster):
    """In the end the node that got snapshots has newer entries than its peer, so it coordinates."""
    t, other = new_topic(cluster), new_topic(cluster)
    coordinator_of(cluster, t)
    behind, stale, last = cluster.nodes
    behind.kill9()
    p = leave_three_kinds(cluster, t)
    restart_the_living(cluster)
    cluster.make_whole()
    cluster.wait_serving()
    expect_at_replica(cluster, behind, t, ["committed"], 4)
    stale.kill9()
    equal(p.try_add(other), Error.NONE)
    last.kill9()
    stale.start()
    wait_until(stale.is_ready, "the node is back")
    finish_three_kinds(cluster, p)


CASES = [
    ("followers serve read_committed, and a marker wakes their fetches", followers),
    *in_both_protocols("a transaction outlasts its leader and its coordinator", leaders_die),
    ("a commit waits through an outage that outlasts the timeout of a marker", long_outage),
    *((f"{name} completes after kills between the decision and a marker",
       lambda cluster, commits=commits: before_the_markers(cluster, commits))
      for name, commits in (("a commit", True), ("an abort", False))),
    ("open, aborted and committed transactions outlast a restart of all nodes", restarts),
    ("an abandoned transaction times out after a restart", timeout_after_restart),
    ("snapshots carry open, aborted and committed transactions", snapshots),
]
