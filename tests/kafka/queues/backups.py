"""Queues in backups."""
import os

from failures import expect_each_state, leave_each_state
from lib.kafka import KafkaCluster
from lib.kafka_share import ACCEPT, REJECT, RESET, TAKES_DEAD_LETTERS, Member, settings_of
from lib.report import wait_until
from lib.topics import equal
from steps import add_dead_topic, dead_offsets, new_queue


def back_up(q):
    path = os.path.join(q.cluster.dir, f"backup-{q.topic}")
    q.cluster.quorate("backup", path)
    q.cluster.quorate("backup", "verify", path)
    return path


def into_new_cluster(source):
    q = new_queue(source, replicas=1)
    with leave_each_state(q) as m, KafkaCluster(f"{source.dir}-new", 1) as target:
        dead = add_dead_topic(q, replicas=1)
        path = back_up(q)
        target.start()
        target.quorate("restore", path)
        target.kill_all()
        target.start()
        q.cluster, m.topic_id = target, target.topic_metadata(q.topic).topic_id
        equal(settings_of(target, q.group), settings_of(source, q.group))
        expect_each_state(m)
        with Member(q) as other:
            other.take(3)
            other.acknowledge({1: REJECT})
        equal(wait_until(lambda: dead_offsets(target, dead), "a dead letter"), [1])


def one_topic(cluster):
    q = new_queue(cluster, replicas=1)
    with leave_each_state(q) as m:
        path = back_up(q)
        q.configure({RESET: "latest"})
        cluster.quorate("topic", "delete", q.topic, "--yes")
        cluster.quorate("restore", path, f"topic:{q.topic}")
        equal(settings_of(cluster, q.group)[RESET], "latest", "a later setting")
        m.topic_id = cluster.topic_metadata(q.topic).topic_id
        expect_each_state(m)


def later_letters(cluster):
    """The dead-letter topic has letters from after the backup, and must take no new one for a
    repetition of those."""
    q = new_queue(cluster, 3, replicas=1)
    dead = add_dead_topic(q, replicas=1)

    def judge(verdicts):
        with Member(q) as m:
            m.take(len(verdicts))
            m.acknowledge(verdicts)
        q.wait_for(max(verdicts) + 1, 2 - max(verdicts))

    judge({0: REJECT})
    path = back_up(q)
    judge({1: REJECT})
    cluster.quorate("topic", "delete", q.topic, "--yes")
    cluster.quorate("restore", path, f"topic:{q.topic}")
    judge({1: ACCEPT, 2: REJECT})
    equal(dead_offsets(cluster, dead), [0, 1, 2])


def waiting_letter(source):
    """A restore loads the queue before the group's settings, which name the dead-letter topic."""
    q = new_queue(source, 1, replicas=1)
    dead = add_dead_topic(q, replicas=1)
    source.quorate("topic", "delete", dead, "--yes")
    with Member(q) as m:
        m.take(1)
        m.acknowledge({0: REJECT})
    path = back_up(q)
    with KafkaCluster(f"{source.dir}-waiting", 1) as target:
        target.start()
        target.quorate("restore", path)
        target.create_topic(dead, configs=TAKES_DEAD_LETTERS)
        equal(wait_until(lambda: dead_offsets(target, dead), "the dead letter"), [0])
    source.quorate("topic", "delete", q.topic, "--yes")


CASES = [
    ("restore: a new cluster has the queues and the settings", into_new_cluster),
    ("restore: a topic returns with its queues", one_topic),
    ("restore: a topic loses no dead letter beside those of its past", later_letters),
    ("restore: a dead record still waits for its letter", waiting_letter),
]
