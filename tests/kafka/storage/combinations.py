"""Topic storage while something else happens to the topic."""

import itertools
import json
import os
import re
from concurrent.futures import ThreadPoolExecutor

from lib.kafka import EARLIEST, KafkaCluster
from lib.report import expect, wait_until
from lib.topics import (
    MB,
    equal,
    expect_equal_replicas,
    fill,
    follower_of,
    master_key,
    new_cluster,
    restart_the_living,
    segment_files,
)


def recreation(directory):
    with new_cluster(directory, "recreation", *master_key(directory)) as cluster:
        cluster.create_topic("t", replicas=3, configs={"segment.bytes": MB})
        behind = follower_of(cluster, "t")
        behind.kill9()
        fill(cluster, "t", 60)
        restart_the_living(cluster)
        behind.start()
        wait_until(lambda: segment_files(behind, "in") or "records received" in behind.log(),
                   "the transfer has begun", 0.001)
        behind.kill9()
        cluster.quorate("topic", "delete", "t", "--yes")
        cluster.create_topic("t", replicas=3)
        cluster.quorate("topic", "alter", "t", "partitions=2")
        for partition in 0, 1:
            equal(cluster.produce("t", partition, ["new"]), 0)
        cluster.start()
        cluster.quorate("encryption", "rotate")

        expect_equal_replicas(cluster, "t", *cluster.nodes)
        for node in cluster.nodes:
            wait_until(lambda n=node: len(segment_files(n)) <= 2 and not segment_files(n, "in"),
                       f"node {node.id} has no file of the deleted topic", 0.1)
        wait_until(lambda: behind.metric("segment_files") == 2, "both partitions are here", 0.1)


def backup_beside_upkeep(directory):
    """Record n of the table has the key n % 10, and the value n."""
    paths = [os.path.join(directory, f"upkeep-{n}") for n in range(3)]
    compacted = {"cleanup.policy": "compact", "segment.ms": 100, "min.cleanable.dirty.ratio": 0}
    with new_cluster(directory, "upkeep", "--checkpoint-every", "1s") as cluster:
        cluster.create_topic("table", configs=compacted)
        cluster.create_topic("log", configs={"segment.bytes": MB, "retention.bytes": 8 * MB})
        stop = []

        def write():
            for n in itertools.takewhile(lambda _: not stop, itertools.count(0, 7)):
                cluster.produce("table", 0, [(str(i % 10), str(i)) for i in range(n, n + 7)])
                fill(cluster, "log", 1)

        with ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            try:
                for count, path in enumerate(paths, 2):
                    start = cluster.offset_at("log", 0, EARLIEST)
                    wait_until(lambda s=start: cluster.offset_at("log", 0, EARLIEST) > s and
                               len(cluster.consume("table")) < cluster.offset_at("table") - 50,
                               "retention and compaction run", 0.1)
                    cluster.quorate("topic", "alter", "table", f"partitions={count}")
                    cluster.quorate("backup", path)
            finally:
                stop.append(True)
            writer.result()

        for count, path in enumerate(paths, 2):
            for topic in "table", "log":
                cluster.quorate("topic", "delete", topic, "--yes")
            cluster.quorate("restore", path, "topic:table", "topic:log")
            equal(len(cluster.topic_metadata("table").partitions), count)
            end, table = cluster.offset_at("table"), cluster.consume("table")
            equal([(r.offset, int(r.value)) for r in table[-10:]],
                  [(n, n) for n in range(end - 10, end)], "the last value of each key")
            end, retained = cluster.offset_at("log"), 320  # records in retention.bytes
            wait_until(lambda at=end - retained: cluster.offset_at("log", 0, EARLIEST) >= at,
                       "retention has caught up", 0.1)
            equal([record.offset for record in cluster.consume("log")],
                  list(range(end - retained, end)), "the offsets of the log")


def in_memory(directory):
    with new_cluster(directory, "in-memory") as cluster:
        cluster.create_topic("t", replicas=3,
                             configs={"quorate.durability": "memory", "segment.bytes": MB})
        fill(cluster, "t", 6)
        cluster.partition_leader("t").kill9()
        cluster.start()
        expect(cluster.offset_at("t") >= 240, "one crash loses no record")
        expect_equal_replicas(cluster, "t", *cluster.nodes)

        fill(cluster, "t", 6)
        away = cluster.partition_leader("t")
        cluster.kill_all()
        for node in cluster.nodes:
            node.start()
        wait_until(lambda: all(node.ask("/v1/cluster") for node in cluster.nodes), "their maps")
        group = wait_until(lambda: re.search(r"group recover (\d+)", cluster.quorate("status")),
                           "status names the remedy", 0.2)[1]
        away.terminate()
        wait_until(lambda: away.id != cluster.ask("/v1/cluster")["core-leader"] != 0, "a leader")
        cluster.quorate("group", "recover", group, "--accept-loss")
        fill(cluster, "t", 6)
        restart_the_living(cluster)
        cluster.start()
        expect_equal_replicas(cluster, "t", *cluster.nodes)


def reassign(cluster, topic, nodes):
    reply = cluster.call("AlterPartitionReassignments", 0, timeout_ms=30000, topics=[
        {"name": topic, "partitions": [{"partition_index": 0, "replicas": nodes}]}])
    equal(reply.responses[0].partitions[0].error_code, 0, "the error of the reassignment")
    wait_until(lambda: sorted(cluster.topic_metadata(topic).partitions[0].isr_nodes) == nodes,
               f"{topic} has its replicas", 0.1)


def described(cluster, topic):
    return json.loads(cluster.quorate("topic", "describe", topic, "--json"))["topic"]


def expect_restored(cluster, topic, replicas, settings):
    found = described(cluster, topic)
    equal(found["replicas"], replicas, f"the replicas of {topic}")
    equal({name: found["effective"][name] for name in settings}, settings, topic)
    equal([record.value for record in cluster.consume(topic)], [topic.encode()], topic)


def restore_of_reassigned(directory):
    path, topics = os.path.join(directory, "reassigned-backup"), ("strict", "plain")
    with new_cluster(directory, "reassigned") as cluster:
        for topic in topics:
            cluster.create_topic(topic, replicas=1)
            cluster.produce(topic, 0, [topic])
            reassign(cluster, topic, [1, 2, 3])
        cluster.quorate("topic", "alter", "strict", "min.insync.replicas=2")
        cluster.quorate("backup", path)
        for topic in topics:
            cluster.quorate("topic", "delete", topic, "--yes")
        cluster.quorate("restore", path)
        expect_restored(cluster, "strict", 3, {"min.insync.replicas": "2"})
        expect_restored(cluster, "plain", 3, {})

    with KafkaCluster(os.path.join(directory, "reassigned-alone"), 1) as alone:
        alone.start()
        alone.quorate("topic", "defaults", "default.replication.factor=1")
        alone.quorate("restore", path, "topic:plain")
        alone.quorate("restore", path, "topic:strict", "--accept-risk")
        for topic in topics:
            expect_restored(alone, topic, 1, {"min.insync.replicas": "1"})


def restore_of_settings(directory):
    """On one node, so each topic also has fewer replicas than its default replication factor."""
    path, lags = os.path.join(directory, "settings-backup"), "{}.compaction.lag.ms".format
    with KafkaCluster(os.path.join(directory, "settings"), 1) as cluster:
        cluster.start()
        cluster.create_topic("lagging", configs={lags("min"): 5000})
        everything = described(cluster, "lagging")["effective"]
        cluster.create_topic("full", configs=everything)
        cluster.quorate("topic", "defaults", "log.cleaner.max.compaction.lag.ms=1000")
        for topic in "lagging", "full":
            cluster.produce(topic, 0, [topic])
        cluster.quorate("backup", path)
        for topic in "lagging", "full":
            cluster.quorate("topic", "delete", topic, "--yes")
        cluster.quorate("restore", path)
        expect_restored(cluster, "lagging", 3, {lags("min"): "5000", lags("max"): "1000"})
        expect_restored(cluster, "full", 3, everything)


CASES = [
    ("a topic is deleted, recreated and extended while a transfer is interrupted", recreation),
    ("backups are whole while retention and compaction run", backup_beside_upkeep),
    ("durability=memory survives one crash, and replicas agree after a recovery", in_memory),
    ("a restored topic has the replicas that a reassignment gave it", restore_of_reassigned),
    ("a backup restores topics with settings that no new topic could have", restore_of_settings),
]
