#!/usr/bin/env python3
"""Retention, compaction and deletion of topics, on real processes. The cases with full disks give
each node a small tmpfs, in a mount namespace of this script."""

import contextlib
import json
import os
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
import groups

from lib import kafka_wire
from lib.kafka import EARLIEST, KafkaCluster, now_ms
from lib.kafka_wire import Error
from lib.namespaces import in_namespaces, mount_tmpfs, must
from lib.report import Skip, expect, run_cases, wait_until
from lib.topics import (
    FLAGS,
    MB,
    delete_records,
    equal,
    expect_equal_replicas,
    fill,
    follower_of,
    new_cluster,
    replica_data,
    segment_files,
)

HOUR_MS = 3600_000
RECORDS_PER_MB = 40  # of fill()
FILL_SLACK_MB = 3  # the last records of fill() may not be in a segment file yet
WHY_NO_MOUNTS = in_namespaces("mount") if __name__ == "__main__" else None


def size_of(paths):
    total = 0
    for path in paths:
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_blocks * 512
    return total


def segment_mb(node):
    return size_of(segment_files(node)) / MB


def start_of(cluster, topic):
    return cluster.offset_at(topic, 0, EARLIEST)


def wait_for_start(cluster, topic, offset):
    wait_until(
        lambda: start_of(cluster, topic) >= offset,
        lambda: f"{topic} starts at {offset}, not {start_of(cluster, topic)}",
        0.1,
    )
    equal(start_of(cluster, topic), offset, f"the start of {topic}")


def wait_for_space(nodes, megabytes):
    wait_until(
        lambda: all(segment_mb(node) <= megabytes for node in nodes),
        lambda: f"files of {[segment_mb(node) for node in nodes]} MB shrink to {megabytes}",
        0.1,
    )


# ---- retention ----


def by_time(directory):
    with new_cluster(directory, "time") as cluster:
        cluster.create_topic("t", configs={"retention.ms": -1})
        for age_hours in (5, 3, -0.5):  # each batch is an extent of its own
            cluster.produce(
                "t", 0, kafka_wire.batch([bytes(70_000)], now_ms() - int(age_hours * HOUR_MS))
            )
        cluster.quorate("topic", "alter", "t", "retention.ms=1000")
        wait_for_start(cluster, "t", 2)
        equal(cluster.try_fetch("t", 0, 1).error_code, Error.OFFSET_OUT_OF_RANGE)
        cluster.kill_all()
        cluster.start()
        equal([record.offset for record in cluster.consume("t")], [2])

        equal(cluster.produce("t", 0, ["expires while the topic is idle"]), 3)
        delete_records(cluster, "t", 3)
        wait_for_start(cluster, "t", 4)
        wait_for_space(cluster.nodes, 0)
        cluster.kill_all()
        cluster.start()
        equal(cluster.produce("t", 0, ["offsets go on"]), 4)


def level_use(directory):
    """segment.bytes keeps its default of 1 GiB."""
    kept, step, steps = 8, 4, 100 if os.environ.get("LONG") else 30
    with new_cluster(directory, "level", "--memory", "128MB") as cluster:
        cluster.create_topic("t", configs={"retention.bytes": kept * MB})
        used = []
        for written in range(step, step * steps + 1, step):
            fill(cluster, "t", step)
            wait_for_start(cluster, "t", max(written - kept, 0) * RECORDS_PER_MB)
            wait_for_space(cluster.nodes, 2 * kept + step + 1)
            used.append(max(size_of(Path(node.dir).rglob("*")) for node in cluster.nodes) // MB)
        third = steps // 3
        middle, last = max(used[third:-third]), max(used[-third:])
        print(
            f"     {step * steps} MB written; the largest directory by thirds: "
            f"{max(used[:third])}, {middle}, {last} MB"
        )
        expect(last < middle + step * third / 2, f"the directories grow: {used} MB")
        expect_equal_replicas(cluster, "t", *cluster.nodes)


def holders(directory):
    cases = {
        "retention.ms": {},
        "retention.bytes": {"retention.ms": -1, "retention.bytes": MB},
        "unlimited-retention": {"retention.ms": -1},
        "cleanup.policy": {"cleanup.policy": "compact"},
        "future-timestamp": {"retention.ms": 1},
        "nothing": {"retention.ms": 1},
    }
    with new_cluster(directory, "holders") as cluster:

        def held_by(topic):
            return json.loads(cluster.quorate("topic", "describe", topic, "--json"))["partitions"][
                0
            ]

        for number, (holder, configs) in enumerate(cases.items()):
            topic = f"t{number}"
            cluster.create_topic(topic, configs=configs)
            ahead = HOUR_MS // 2 if holder == "future-timestamp" else -1000
            cluster.produce(topic, 0, kafka_wire.batch([("k", "v")], now_ms() + ahead))
            wait_until(
                lambda t=topic, h=holder: held_by(t).get("held-by") == h,
                lambda t=topic, h=holder: f"{held_by(t)} names {h}",
                0.1,
            )
            rows = cluster.quorate("topic", "describe", topic).partition("START HELD BY")[2]
            expect(holder in rows, f"the table lacks {holder}: {rows}")


def compaction(directory):
    configs = {
        "cleanup.policy": "compact",
        "segment.ms": 100,
        "delete.retention.ms": 100,
        "min.cleanable.dirty.ratio": 0,
    }
    with new_cluster(directory, "compaction", "--checkpoint-every", "1s") as cluster:
        cluster.create_topic("t", configs=configs)
        wanted = {}
        for turn in range(6):
            for attributes in (0, kafka_wire.GZIP):
                records = [
                    (f"k{i}".encode(), None if (i + turn) % 7 == 0 else f"{turn}".encode() * 200)
                    for i in range(50 * attributes + 10 * turn, 300, 1 + attributes)
                ]
                first = cluster.produce(
                    "t", 0, kafka_wire.batch(records, now_ms(), attributes=attributes)
                )
                wanted |= {key: (first + i, value) for i, (key, value) in enumerate(records)}
            if turn % 2:
                cluster.kill_all()
                cluster.start()
        live = sorted((offset, key, value) for key, (offset, value) in wanted.items() if value)

        def records_at(node):
            data = replica_data(cluster, node, "t")
            return [(r.offset, r.key, r.value) for part in data for r in kafka_wire.records(part)]

        for node in cluster.nodes:
            wait_until(
                lambda n=node: len(records_at(n)) <= len(live), "only live records stay", 0.3
            )
            equal(records_at(node), live, f"the records of node {node.id}")


def deletion(directory):
    with new_cluster(directory, "deletion") as cluster:
        cluster.create_topic("t", partitions=2, configs={"segment.bytes": MB})
        for partition in (0, 1):
            fill(cluster, "t", 3, partition)
        away = follower_of(cluster, "t")
        wait_until(lambda: segment_mb(away) > 4, "the follower has files")
        away.kill9()
        cluster.quorate("topic", "delete", "t", "--yes")
        wait_for_space([node for node in cluster.nodes if node is not away], 0)
        cluster.create_topic("t")
        equal(cluster.produce("t", 0, ["new"]), 0, "the offset in a topic of the same name")
        cluster.start()
        wait_for_space(cluster.nodes, 0.1)
        equal([record.value for record in cluster.consume("t")], [b"new"])


# ---- full disks ----


@contextlib.contextmanager
def on_small_disks(directory, name, nodes=3):
    if WHY_NO_MOUNTS:
        raise Skip(WHY_NO_MOUNTS)
    flags = [*FLAGS, "--memory", "128MB"]
    with contextlib.ExitStack() as stack:
        cluster = KafkaCluster(os.path.join(directory, name), nodes, flags)
        for node in cluster.nodes:
            os.makedirs(node.dir)
            mount_tmpfs(node.dir, "160m")
            stack.callback(must, "umount", node.dir)
        stack.enter_context(cluster).start()
        yield cluster


def take_free_space(node):
    with open(Path(node.dir, "ballast"), "ab", buffering=0) as file:
        for size in (1 << 20, 1 << 12):
            with contextlib.suppress(OSError):
                while file.write(bytes(size)) == size:
                    pass


def is_full(node):
    return node.metric("disk_full") == 1


def fill_every_replica(cluster, topic, megabytes):
    """A follower that lags when its disk fills has too little to free afterwards."""
    fill(cluster, topic, megabytes)
    wait_until(
        lambda: min(map(segment_mb, cluster.nodes)) >= megabytes - FILL_SLACK_MB,
        lambda: f"files of {[segment_mb(node) for node in cluster.nodes]} MB grow to {megabytes}",
        0.1,
    )


def write_until_refused(cluster, topic):
    """Returns the end of the acknowledged records."""
    batch, end = kafka_wire.batch([os.urandom(100_000)], now_ms()), 0

    def is_refused():
        nonlocal end
        for node in cluster.nodes:
            take_free_space(node)
        reply = cluster.try_produce(topic, 0, batch)
        if not reply.error_code:
            end = reply.base_offset + 1
        majority = sum(map(is_full, cluster.nodes)) > len(cluster.nodes) / 2
        return reply.error_code == Error.STORAGE_ERROR and majority

    wait_until(is_refused, "full disks refuse a write")
    return end


def expect_recovery(cluster, topic, acknowledged):
    """No ballast is removed: the space is what retention has freed."""
    wait_until(lambda: not any(map(is_full, cluster.nodes)), "all disks have space", 0.1)
    wait_until(lambda: not cluster.try_produce(topic, 0, ["more"]).error_code, "writes return", 0.1)
    expect(cluster.offset_at(topic) > acknowledged, "the acknowledged records are there")
    equal(start_of(cluster, topic), 0)
    expect_equal_replicas(cluster, topic, *cluster.nodes)
    cluster.kill_all()
    cluster.start()
    expect_equal_replicas(cluster, topic, *cluster.nodes)


def all_full_by_time(directory):
    with on_small_disks(directory, "all-full") as cluster:
        cluster.create_topic("old", configs={"retention.ms": 30_000, "segment.bytes": 8 * MB})
        cluster.create_topic("kept")
        fill_every_replica(cluster, "old", 60)
        acknowledged = write_until_refused(cluster, "kept")
        wait_for_start(cluster, "old", 60 * RECORDS_PER_MB)
        expect_recovery(cluster, "kept", acknowledged)


def all_full_delete_records(directory, nodes):
    with on_small_disks(directory, f"delete-records-{nodes}", nodes) as cluster:
        cluster.create_topic("old", configs={"segment.bytes": 8 * MB})
        cluster.create_topic("kept")
        fill_every_replica(cluster, "old", 60)
        acknowledged = write_until_refused(cluster, "kept")
        delete_records(cluster, "old", 58 * RECORDS_PER_MB)
        expect_recovery(cluster, "kept", acknowledged)
        equal(len(cluster.consume("old")), 2 * RECORDS_PER_MB)


def all_full_by_size(directory):
    with on_small_disks(directory, "all-full-size") as cluster:
        cluster.create_topic("old", configs={"segment.bytes": 8 * MB})
        cluster.create_topic("kept")
        fill_every_replica(cluster, "old", 60)
        acknowledged = write_until_refused(cluster, "kept")
        cluster.quorate("topic", "alter", "old", f"retention.bytes={2 * MB}")
        wait_for_start(cluster, "old", 58 * RECORDS_PER_MB)
        expect_recovery(cluster, "kept", acknowledged)


def all_full_delete_topic(directory):
    with on_small_disks(directory, "all-full-deleted") as cluster:
        cluster.create_topic("old")
        cluster.create_topic("kept")
        fill_every_replica(cluster, "old", 60)
        acknowledged = write_until_refused(cluster, "kept")
        cluster.quorate("topic", "delete", "old", "--yes")
        expect_recovery(cluster, "kept", acknowledged)


def one_full(directory, name, free_space):
    with on_small_disks(directory, name) as cluster:
        cluster.create_topic("old", configs={"segment.bytes": 8 * MB})
        cluster.create_topic("kept")
        fill(cluster, "old", 60)
        full = cluster.partition_leader("old")

        def has_filled():
            take_free_space(full)
            fill(cluster, "kept", 1)
            return is_full(full)

        wait_until(has_filled, "one disk is full")
        fill(cluster, "old", 1)  # the full node misses entries of both topics
        cluster.quorate("topic", *free_space)
        wait_for_space([full], 40)
        expect_recovery(cluster, "kept", cluster.offset_at("kept"))


if __name__ == "__main__":
    run_cases(
        "kafka-retention",
        [
            ("records expire by their timestamps, also in an idle topic", by_time),
            ("disk use stays level under retention by size", level_use),
            ("quorate topic describe names what holds the start offset", holders),
            ("retention waits for a consumer group and a share group", groups.both_kinds),
            ("a named group stops producers at the quota", groups.quota),
            ("each partition follows its own committed offset", groups.partitions),
            ("resets, deletions and restores release no record", groups.positions),
            ("compaction leaves the last value of each key, through crashes", compaction),
            ("a deleted topic leaves no file, also on a node that was away", deletion),
            ("retention by time frees three full disks", all_full_by_time),
            ("a lower retention.bytes frees three full disks", all_full_by_size),
            ("deleting a topic frees three full disks", all_full_delete_topic),
            ("DeleteRecords frees three full disks", lambda d: all_full_delete_records(d, 3)),
            (
                "DeleteRecords frees the full disk of a single node",
                lambda d: all_full_delete_records(d, 1),
            ),
            (
                "retention by size frees the one full disk of three",
                lambda d: one_full(d, "one-full", ["alter", "old", f"retention.bytes={2 * MB}"]),
            ),
            (
                "deleting a topic frees the one full disk of three",
                lambda d: one_full(d, "one-full-deleted", ["delete", "old", "--yes"]),
            ),
        ],
    )
