"""What one application leaves behind keeps no other out. LONG=1 passes each limit of level 3."""

import itertools
import os

from lib import kafka_wire
from lib.cluster import LONG_REQUEST_TIMEOUT, binary
from lib.kafka import KafkaCluster, now_ms
from lib.kafka_share import ACCEPT, Member, Queue
from lib.kafka_txn import Producer, committed_values
from lib.patience import administer
from lib.released import LEVEL_3, raise_level, released_binary
from lib.report import WATCHDOG, wait_until
from lib.topics import master_key

PRODUCERS, GROUPS, JOBS = (17_000, 700, 70_000) if os.environ.get("LONG") else (200, 4, 1000)
FIRST_ID = 1 << 40  # InitProducerId gives out no such id
DAY_MS = 86_400_000


def batch_of(producer):
    return kafka_wire.batch(["x"], now_ms(), FIRST_ID + producer, 0, 0)


def send_once_each(cluster, topic, producers):
    """Returns the offsets. A change of leader repeats the batches."""

    def attempt():
        with cluster.connect(cluster.partition_leader(topic)) as connection:
            for producer in producers:
                data = [{"index": 0, "records": batch_of(producer)}]
                connection.send("Produce", 9, acks=-1, timeout_ms=WATCHDOG * 500,
                                topic_data=[{"name": topic, "partition_data": data}])
            replies = [connection.receive().responses[0].partition_responses[0] for _ in producers]
        return not any(r.error_code for r in replies) and [r.base_offset for r in replies]

    return wait_until(attempt, "no producer is refused")


def abandon_group(cluster, group):
    """100 KB of offsets. The hash tag selects one partition of the coordinator."""
    offsets = [{"partition_index": p, "committed_offset": 7, "committed_metadata": "m" * 4096}
               for p in range(24 if os.environ.get("LONG") else 2)]

    def is_committed():
        reply = cluster.call("OffsetCommit", 8, at=cluster.coordinator(group), group_id=group,
                             topics=[{"name": "wide", "partitions": offsets}])
        return not any(p.error_code for p in reply.topics[0].partitions)

    wait_until(is_committed, f"{group} commits")


class Application:
    """Has one topic, with an aborted and an open transaction at its end."""

    def __init__(self, cluster, name, producers, groups, jobs):
        self.name, self.jobs = name, jobs
        self.groups = [f"{{tag}}{name}-{i}" for i in range(groups)]
        cluster.create_topic(name)
        self.offsets = list(itertools.chain.from_iterable(
            send_once_each(cluster, name, range(first, first + 100))
            for first in range(0, producers, 100)))
        self.writer = Producer(cluster, name)
        self.writer.write(name, ["aborted"])
        self.writer.abort()
        self.writer.write(name, ["open"])
        for group in self.groups:
            abandon_group(cluster, group)
        self.queue = Queue(cluster, f"{name}-jobs")
        for first in range(0, jobs, 1000):
            self.queue.produce(*((None, "later", now_ms(), {"quorate-delay-ms": str(DAY_MS + i)})
                                 for i in range(first, first + 1000)))
        self.check(cluster)

    def committed(self, cluster):
        return committed_values(cluster, self.name, offset=len(self.offsets))

    def check(self, cluster):
        self.queue.cluster = self.writer.cluster = cluster
        step = len(self.offsets) // 20
        repeated = send_once_each(cluster, self.name, range(0, len(self.offsets), step))
        assert repeated == self.offsets[::step]
        assert self.committed(cluster) == []
        wait_until(lambda: cluster.committed_offsets(self.groups[0], "wide").get(0) == 7,
                   "the oldest group has its offsets")
        urgent = self.queue.produce("urgent")
        with Member(self.queue) as member:
            assert member.take(1) == [(urgent, 1)]
            member.acknowledge({urgent: ACCEPT})
        self.queue.wait_for(0, self.jobs)


def restart(cluster, nodes):
    """A clean stop retains no log, so an absent replica then needs a snapshot."""
    for node in nodes:
        node.terminate()
        node.start()
    cluster.wait_ready()
    cluster.wait_serving()


def test_leftovers_refuse_nobody_through_an_upgrade_kills_snapshots_and_a_restore(tmp_path):
    flags = [*LONG_REQUEST_TIMEOUT, *master_key(str(tmp_path))]
    backup = str(tmp_path / "backup")
    keys = [*master_key(str(tmp_path)), "--keys", str(tmp_path / "backup.keys")]
    release = released_binary(LEVEL_3)
    with KafkaCluster(str(tmp_path / "source"), 3, flags, binary_file=release) as cluster:
        cluster.start()
        administer(cluster, "rebalance", "pause")
        cluster.create_topic("wide", 24 if os.environ.get("LONG") else 2)
        old = Application(cluster, "old", 100, 1, 1000)
        behind, stale, last = cluster.nodes
        cluster.binary = binary()
        restart(cluster, [behind, stale])
        old.check(cluster)
        restart(cluster, [last])
        raise_level(cluster)

        behind.kill9()
        cluster.wait_serving()
        applications = old, Application(cluster, "new", PRODUCERS, GROUPS, JOBS)
        old.check(cluster)
        restart(cluster, [stale, last])
        behind.start()
        cluster.wait_ready()
        # After further entries without `stale`, only the node with the snapshots can lead.
        for victim in stale, last:
            victim.kill9()
            if victim is last:
                stale.start()
            cluster.wait_ready()
            cluster.wait_serving()
            for application in applications:
                application.check(cluster)
        cluster.quorate("backup", backup, *keys)

    with KafkaCluster(str(tmp_path / "target"), 3, flags) as target:
        target.start()
        target.quorate("restore", backup, *keys)
        target.kill_all()
        target.start()
        administer(target, "rebalance", "pause")
        for application in applications:
            application.check(target)
            application.writer.commit()
            wait_until(lambda a=application: a.committed(target) == ["open"], "the commit shows")


def test_the_setting_raises_the_limit_of_the_coordinator(tmp_path):
    with KafkaCluster(str(tmp_path), 1, LONG_REQUEST_TIMEOUT) as cluster:
        node = cluster.start()
        cluster.create_topic("orders")
        Producer(cluster, "open").write("orders", ["x"])
        assert node.metric('limit_use{limit="coordinator.bytes"}')
        administer(cluster, "topic", "defaults", f"quorate.coordinator.bytes={1 << 30}")
        wait_until(lambda: node.metric('limit_value{limit="coordinator.bytes"}') == 1 << 30,
                   "the partition has logged the limit", 0.1)
