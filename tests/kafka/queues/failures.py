"""Queues through kills and restarts of nodes."""
import json

from steps import add_dead_topic, counted, dead_offsets, delayed, new_queue, start_waiting

from lib.kafka_share import ACCEPT, COPIES, NEVER_MS, REJECT, RELEASE, RENEW, Member, settings_of
from lib.kafka_wire import Error
from lib.patience import administer
from lib.report import expect, wait_until
from lib.topics import equal, expect_equal_replicas, follower_of, restart_the_living

KILLS, LETTERS = 6, 100  # the letters of each kill


def leave_each_state(q):
    """The member holds 1. 0 and 3 are finished, 2 is released, 4 is delayed, 5 is new."""
    q.produce(*"0123")
    q.produce(delayed("late", NEVER_MS))
    m = Member(q)
    equal((m.take(4), m.fetch()), (counted(range(4)), []))
    m.acknowledge({0: ACCEPT, 2: RELEASE, 3: ACCEPT})
    q.produce("new")
    return m


def expect_each_state(holder):
    q = holder.queue
    equal(q.offsets(), {0: (1, 4)})
    with Member(q) as other:
        equal((other.take(2), other.fetch()), ([(2, 2), (5, 1)], []))
        holder.connect()
        holder.acknowledge({1: RELEASE})
        equal(other.take(1), [(1, 2)])


def dead_leader(cluster):
    with leave_each_state(new_queue(cluster)) as m:
        cluster.partition_leader(m.queue.topic).kill9()
        expect_each_state(m)


def restart(cluster):
    with leave_each_state(new_queue(cluster)) as m:
        before = settings_of(cluster, m.queue.group)
        cluster.kill_all()
        cluster.start()
        restart_the_living(cluster)  # the first start reads the log, and this one a checkpoint
        expect_each_state(m)
        equal(settings_of(cluster, m.queue.group), before)


def snapshot(cluster):
    """In the end the node that got a snapshot has newer entries than its peer, so it leads."""
    behind, stale, last = cluster.nodes
    q = new_queue(cluster)
    behind.kill9()
    with leave_each_state(q) as m:
        restart_the_living(cluster)
        cluster.make_whole()
        cluster.wait_serving()
        expect_equal_replicas(cluster, q.topic, behind, last)
        stale.kill9()
        m.connect()
        m.acknowledge({1: RENEW})
        last.kill9()
        stale.start()
        wait_until(stale.is_ready, "the node is back")
        expect_each_state(m)


def clean_stop(cluster):
    q = new_queue(cluster, 2)
    with Member(q) as holder, Member(q) as waiter:
        holder.take(2)
        holder.acknowledge({0: ACCEPT})
        start_waiting(waiter)
        equal(cluster.partition_leader(q.topic).terminate(), 0, "the exit status")
        for m in holder, waiter:
            m.connect()
            m.close_session()
    with Member(q) as m:
        (offset, count), = m.take(1)
        expect(offset == 1 and count > 1, f"delivery {count} of offset {offset}")


def wrong_broker(cluster):
    q = new_queue(cluster, 1)
    with Member(q) as m:
        m.c.close()
        m.c, m.epoch = cluster.connect(follower_of(cluster, q.topic)), 0
        m.send_fetch()
        p = m.receive_partition()
        equal((p.error_code, p.current_leader.leader_id, p.acquired_records),
              (Error.NOT_LEADER_OR_FOLLOWER, cluster.partition_leader(q.topic).id, []))


def moved_leader(cluster):
    """A member leaves the former leader, and goes on at the new one."""
    for closes in True, False:
        q = new_queue(cluster, 2)
        old, new = cluster.partition_leader(q.topic), follower_of(cluster, q.topic)
        described = json.loads(cluster.quorate("topic", "describe", q.topic, "--json"))
        with Member(q) as before:
            before.take(1)
            administer(cluster, "group", "transfer", str(described["partitions"][0]["group"]),
                       f"to={new.id}")
            wait_until(lambda q=q, new=new: all(
                cluster.topic_metadata(q.topic, node).partitions[0].leader_id == new.id
                for node in cluster.nodes), "the leader has moved")
            with Member(q, name=before.name) as after:
                equal(after.take(1), [(1, 1)])
                if closes:
                    before.close_session()
                before.c.close()
                wait_until(lambda old=old: not old.metric("kafka_share_sessions"), "it has left")
                after.acknowledge({range(2): ACCEPT})


def no_quorum(cluster):
    q = new_queue(cluster)
    with Member(q) as m:
        equal(m.fetch(), [])
        leader = cluster.partition_leader(q.topic)
        start_waiting(m)
        for node in cluster.nodes:
            if node is not leader:
                node.kill9()
        equal(m.receive_partition().error_code, Error.NOT_LEADER_OR_FOLLOWER)
    cluster.start()


def dead_letters(cluster):
    """Copies are written one by one, so a kill after the first of them usually meets the writer."""
    total = KILLS * LETTERS
    q = new_queue(cluster, total, {COPIES: "true"})
    dead = add_dead_topic(q)
    for number in range(KILLS):
        span = range(number * LETTERS, (number + 1) * LETTERS)
        leaders = [cluster.partition_leader(topic) for topic in (q.topic, dead)]
        with Member(q) as m:
            equal([offset for offset, _ in m.take(LETTERS)], list(span))
            m.acknowledge({span: REJECT})
            wait_until(lambda span=span: cluster.offset_at(dead) > span[0], "a letter", 0)
            for node in (leaders[:1], leaders[1:], leaders)[number % 3]:
                node.kill9()
        cluster.make_whole()
        cluster.wait_serving()
    q.wait_for(total, 0)
    equal(dead_offsets(cluster, dead), list(range(total)))
    equal([int(r.value) for r in cluster.consume(dead)], list(range(total)))


CASES = [
    ("locks, counts and delays outlast a kill of the leader", dead_leader),
    ("locks, counts, delays and settings outlast a restart of all nodes", restart),
    ("a snapshot carries locks, counts and delays", snapshot),
    ("SIGTERM ends a node that has sessions and waiting fetches", clean_stop),
    ("a follower names the leader", wrong_broker),
    ("the end of a session at a former leader releases nothing", moved_leader),
    ("a leader that loses its quorum ends a waiting fetch", no_quorum),
    (f"each dead letter is written once through {KILLS} kills of both leaders", dead_letters),
]
