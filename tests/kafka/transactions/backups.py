"""Backups that are taken while transactions are open."""
import os

from failures import finish_three_kinds, leave_three_kinds
from steps import group_offset, new_topic, stable_offset

from lib.kafka import KafkaCluster
from lib.kafka_txn import Producer, committed_values
from lib.report import wait_until
from lib.topics import equal


def back_up(cluster, name):
    path = os.path.join(cluster.dir, f"backup-{name}")
    cluster.quorate("backup", path)
    cluster.quorate("backup", "verify", path)
    return path


def replace(cluster, path, topic):
    cluster.quorate("topic", "delete", topic, "--yes")
    cluster.quorate("restore", path, f"topic:{topic}")


def wait_settled(cluster, topic):
    wait_until(lambda: stable_offset(cluster, topic) == cluster.offset_at(topic),
               f"{topic} has no open transaction", 0.1)


def into_new_cluster(source):
    continued, fenced = (leave_three_kinds(source, new_topic(source, replicas=1))
                         for _ in range(2))
    abandoned = new_topic(source, replicas=1)
    Producer(source, abandoned, timeout_ms=3000).write(abandoned, ["abandoned"])
    path = back_up(source, "all")
    with KafkaCluster(f"{source.dir}-target", 1) as target:
        target.start()
        target.quorate("restore", path)
        target.kill_all()
        target.start()
        continued.cluster = target
        finish_three_kinds(target, continued)
        t = Producer(target, fenced.name).name
        equal((committed_values(target, t), stable_offset(target, t), group_offset(target, t, t)),
              (["committed"], 6, 0), "after a new instance has started")
        wait_settled(target, abandoned)
        equal(committed_values(target, abandoned), [])


def still_open(cluster):
    p = leave_three_kinds(cluster, new_topic(cluster, replicas=1))
    replace(cluster, back_up(cluster, p.name), p.name)
    finish_three_kinds(cluster, p)


def ended_since(cluster, has_gone_on):
    """The backup may lack records of the transaction, so the restored topic must not commit it.
    Its offsets must not be committed either, or the group would skip input."""
    t, untouched = new_topic(cluster, replicas=1), new_topic(cluster, replicas=1)
    p = leave_three_kinds(cluster, t)
    p.write(untouched, ["kept"])
    path = back_up(cluster, t)
    p.commit()
    if has_gone_on:
        p.write_offset(t, t, 3)
        p.commit()
    replace(cluster, path, t)
    wait_settled(cluster, t)
    p.write(t, ["next"])
    p.commit()
    equal(committed_values(cluster, t), ["committed", "next"])
    equal((committed_values(cluster, untouched), cluster.offset_at(untouched)), (["kept"], 2))
    equal(group_offset(cluster, t, t), 0, "the group's offset")


def newer_backup(source):
    t = new_topic(source, replicas=1)

    def run_once(cluster, value):
        p = Producer(cluster, t)
        p.write(t, [value])
        p.commit()

    paths = []
    for day in "monday", "tuesday":
        run_once(source, day)
        paths.append(back_up(source, f"{t}-{day}"))
    with KafkaCluster(f"{source.dir}-standby", 1) as standby:
        standby.start()
        standby.quorate("restore", paths[0], f"topic:{t}")
        replace(standby, paths[1], t)
        run_once(standby, "wednesday")
        equal(committed_values(standby, t), ["monday", "tuesday", "wednesday"])


def marker_of_a_deleted_topic(cluster):
    """A marker in an empty partition would make the load of that partition fail."""
    t = new_topic(cluster, replicas=1)
    path, p = back_up(cluster, t), Producer(cluster, t)
    p.write(t, ["open"])
    replace(cluster, path, t)
    p.abort()
    equal(cluster.offset_at(t), 0)


def commit_after_staging(cluster):
    t = new_topic(cluster, replicas=1)
    p = Producer(cluster, t)
    p.write_offset(t, t, 8)
    cluster.commit(t, t, {0: 20})
    path = back_up(cluster, t)
    with KafkaCluster(f"{cluster.dir}-staged", 1) as p.cluster:
        p.cluster.start()
        p.cluster.quorate("restore", path, f"topic:{t}")
        p.commit()
        equal(group_offset(p.cluster, t, t), 20)


CASES = [
    ("restore: a new cluster continues, fences or times out open transactions", into_new_cluster),
    ("restore: a topic returns into a transaction that is still open", still_open),
    ("restore: a topic aborts a transaction that was committed after the backup",
     lambda cluster: ended_since(cluster, False)),
    ("restore: a topic aborts a transaction whose producer has gone on",
     lambda cluster: ended_since(cluster, True)),
    ("restore: a standby that gets a newer backup hands out no used epoch", newer_backup),
    ("restore: an earlier transaction writes no marker into an empty partition",
     marker_of_a_deleted_topic),
    ("restore: a staged offset does not replace a later commit", commit_after_staging),
]
