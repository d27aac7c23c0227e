#!/usr/bin/env python3
"""The storage of topics, on real processes: replicas that catch up, move or repair a damaged file,
encryption, backups, and memory."""

import json
import os
import shutil
import struct
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
import combinations

from lib import kafka_wire
from lib.cluster import run_limited
from lib.kafka import EARLIEST, KafkaCluster, now_ms
from lib.kafka_wire import Error
from lib.report import Failed, expect, run_cases, wait_until
from lib.topics import (
    MB,
    SECRET,
    delete_records,
    equal,
    expect_equal_replicas,
    fill,
    follower_of,
    master_key,
    new_cluster,
    replica_data,
    replica_summary,
    restart_the_living,
    segment_files,
)


def expect_no_secret(cluster):
    for node in cluster.nodes:
        node.kill9()
        for path in Path(node.dir).rglob("*"):
            expect(not path.is_file() or SECRET not in path.read_bytes(), f"{path} is plain")


def wait_for_install(cluster, node):
    wait_until(
        lambda: "records received" in node.log_since_start(), "a snapshot arrives", watchdog=240
    )
    cluster.wait_ready()
    cluster.wait_serving()


# ---- catch-up ----


def catch_up(directory):
    size = 2000 if os.environ.get("LONG") else 200
    missed = size // 10
    with new_cluster(directory, "catch-up") as cluster:
        cluster.create_topic("t", replicas=3)
        fill(cluster, "t", size - missed)
        behind, end = follower_of(cluster, "t"), cluster.offset_at("t")
        expect(list(replica_data(cluster, behind, "t", end - 1)), "the follower has all")
        behind.terminate()  # after a kill it would not know that its latest records are committed
        fill(cluster, "t", missed)
        restart_the_living(cluster)
        behind.start()
        wait_for_install(cluster, behind)

        received = behind.metric("segment_received_bytes_total") / MB
        print(f"     missed {missed} MB of {size} MB, received {received:.0f} MB")
        expect(0 < received < 1.5 * missed, f"{received} MB arrive")
        expect_equal_replicas(cluster, "t", cluster.partition_leader("t"), behind)


def resume(directory):
    with new_cluster(directory, "resume", *master_key(directory)) as cluster:
        cluster.create_topic("t", replicas=3, configs={"segment.bytes": 2 * MB})
        behind = follower_of(cluster, "t")
        behind.kill9()
        fill(cluster, "t", 120)
        restart_the_living(cluster)
        staged = Path(behind.dir, "segments")

        def interrupt(files):
            """Pauses the receiver with so many staged files. False: it was too fast."""

            def is_there():
                return len(list(staged.glob("*.in"))) >= files

            wait_until(lambda: is_there() or "records received" in behind.log(), "files", 0.001)
            behind.pause()
            return is_there()

        behind.start()
        was_interrupted = interrupt(10)
        behind.kill9()
        behind.start()
        if was_interrupted and interrupt(20):
            sender = cluster.partition_leader("t")
            sender.kill9()
            sender.start()
        behind.resume()
        if was_interrupted:
            wait_for_install(cluster, behind)
        received = behind.metric("segment_received_bytes_total") / MB
        print(f"     after the crash, {received:.0f} MB of 120 MB")
        expect(received < 110, f"{received} MB arrive after the crash")
        expect_equal_replicas(cluster, "t", *cluster.nodes)
        equal(segment_files(behind, "in"), [], "staged files")
        expect_no_secret(cluster)


def tombstones(directory):
    configs = {
        "cleanup.policy": "compact",
        "delete.retention.ms": 100,
        "segment.ms": 100,
        "min.cleanable.dirty.ratio": 0,
    }
    with new_cluster(directory, "tombstones", "--checkpoint-every", "1s") as cluster:
        cluster.create_topic("t", replicas=3, configs=configs)
        cluster.produce("t", 0, [("deleted", "old"), ("kept", "v")])
        behind = follower_of(cluster, "t")

        def keys_at(node):
            data = replica_data(cluster, node, "t")
            return {record.key for part in data for record in kafka_wire.records(part)}

        equal(keys_at(behind), {b"deleted", b"kept"})
        behind.terminate()
        cluster.produce("t", 0, [("deleted", None)])
        filler = kafka_wire.batch([("filler", os.urandom(250_000))], now_ms())
        for _ in range(80):  # the log must not reach back to the tombstone
            cluster.produce("t", 0, filler)
        for node in cluster.nodes:
            wait_until(
                lambda n=node: n is behind or b"deleted" not in keys_at(n), "no tombstone", 0.3
            )
        restart_the_living(cluster)
        behind.start()
        wait_for_install(cluster, behind)
        equal(keys_at(behind), {b"kept", b"filler"}, "the keys of the replica that was away")


def moves(directory):
    with new_cluster(directory, "moves", *master_key(directory)) as cluster:
        cluster.create_topic(
            "t", replicas=3, configs={"segment.bytes": 2 * MB, "retention.bytes": 30 * MB}
        )
        fill(cluster, "t", 40)
        leaving = cluster.partition_leader("t")
        joined = cluster.add_node().start()
        cluster.wait_ready()
        cluster.drain(leaving.id)

        def is_drained():
            fill(cluster, "t", 1)  # so retention deletes files during the move
            nodes = cluster.ask("/v1/nodes")["nodes"]
            return any(n["id"] == leaving.id and n["state"] == "drained" for n in nodes)

        wait_until(is_drained, "the node is drained", 0.2)
        wait_until(lambda: not list(Path(leaving.dir, "segments").iterdir()), "its files are gone")
        expect(joined.metric("segment_received_bytes_total") > 20 * MB, "the records are copied")
        cluster.quorate("topic", "alter", "t", "retention.bytes=-1")
        staying = [node for node in cluster.nodes if node is not leaving]

        wiped = next(node for node in staying if node is not joined)
        wiped.kill9()
        wiped.wipe()
        wiped.start()
        wait_for_install(cluster, wiped)
        expect_equal_replicas(cluster, "t", *staying)
        expect_no_secret(cluster)


def key_rotation(directory):
    def segments_of(node):
        return {path.name for path in segment_files(node)}

    def wait_for_key(cluster, number):
        for node in cluster.nodes:
            wait_until(
                lambda n=node: (
                    n.metric("encryption_key") == number and not n.metric("encryption_files_left")
                ),
                f"all files have key {number}",
                0.1,
            )

    with new_cluster(directory, "rotation") as cluster:
        cluster.create_topic("t", replicas=3, configs={"segment.bytes": MB})
        fill(cluster, "t", 4)
        cluster.stop_all()
        expect(
            SECRET in segment_files(cluster.node(1))[0].read_bytes(), "the first files are plain"
        )
        plain = {node: segments_of(node) for node in cluster.nodes}
        cluster.flags += master_key(directory)
        cluster.start()
        fill(cluster, "t", 1)
        wait_for_key(cluster, 1)
        for node in cluster.nodes:
            wait_until(lambda n=node: not plain[n] & segments_of(n), "the plain files are deleted")
        cluster.quorate("encryption", "rotate")
        fill(cluster, "t", 1)
        wait_for_key(cluster, 2)
        for _ in range(2):  # the first start removes the old key
            cluster.kill_all()
            cluster.start()
            expect_equal_replicas(cluster, "t", *cluster.nodes)
        for node in cluster.nodes:
            equal(node.metric("segment_repairs_total"), 0, "repairs")
            expect(
                all(SECRET not in path.read_bytes() for path in segment_files(node)), "encrypted"
            )


# ---- repair ----


def flip_byte(path, position):
    with open(path, "r+b") as file:
        file.seek(position)
        byte = file.read(1)[0]
        file.seek(position)
        file.write(bytes([byte ^ 1]))


def repair(directory):
    with new_cluster(directory, "repair", *master_key(directory)) as cluster:
        cluster.create_topic("t", replicas=3, configs={"segment.bytes": 2 * MB})
        fill(cluster, "t", 20)
        wanted = replica_summary(cluster, cluster.partition_leader("t"), "t")
        for node in cluster.nodes:
            equal(replica_summary(cluster, node, "t"), wanted)
        for node in cluster.nodes:
            node.terminate()
        for node in cluster.nodes:  # no replica is whole, and the first file is damaged on two
            files = segment_files(node)
            flip_byte(files[node.id // 3], 400_000 * node.id)
            files[1 + node.id].unlink()
            os.truncate(files[5 + node.id], 300_000)
        cluster.start()

        for node in cluster.nodes:
            equal(replica_summary(cluster, node, "t"), wanted, f"what node {node.id} serves")
            wait_until(lambda n=node: n.metric("segment_repairs_total") == 3, "three repairs")
            received = node.metric("segment_received_bytes_total") / MB
            expect(received < 12, f"node {node.id} receives {received} MB for three files")
        cluster.produce("t", 0, ["more"])
        expect_equal_replicas(cluster, "t", *cluster.nodes)


def scrub(directory):
    """No client reads the damaged replica. The first round begins a minute after the start."""
    with new_cluster(directory, "scrub", "--checkpoint-every", "1s") as cluster:
        cluster.create_topic("t", replicas=3, configs={"segment.bytes": 2 * MB})
        fill(cluster, "t", 8)
        node = follower_of(cluster, "t")
        node.terminate()
        damaged = segment_files(node)[0]
        flip_byte(damaged, 1_000_000)
        node.start()
        cluster.wait_ready()
        wait_until(lambda: node.metric("segment_repairs_total"), "a repair", 0.5, watchdog=240)
        equal(node.metric("segment_reads_total"), 0, "reads for requests")
        wait_until(lambda: not damaged.exists(), "the damaged file is deleted")
        equal(node.metric("segment_damaged_files"), 0)
        expect_equal_replicas(cluster, "t", *cluster.nodes)


def lost_directory(directory):
    with new_cluster(directory, "lost-directory") as cluster:
        cluster.create_topic("t", replicas=3, configs={"segment.bytes": MB})
        fill(cluster, "t", 6)
        node = cluster.partition_leader("t")
        node.terminate()
        shutil.rmtree(Path(node.dir, "segments"))
        cluster.start()
        wait_until(lambda: not node.metric("segment_damaged_files"), "all files are repaired")
        expect_equal_replicas(cluster, "t", *cluster.nodes)


def lost_extent(directory):
    with new_cluster(directory, "lost-extent") as cluster:
        cluster.create_topic("t", replicas=1)
        fill(cluster, "t", 2)
        node = cluster.partition_leader("t")
        node.terminate()
        flip_byte(segment_files(node)[0], 1000)
        cluster.start()
        equal(cluster.try_fetch("t", 0, 0).error_code, Error.STORAGE_ERROR)
        equal(len(cluster.consume("t", 0, 70)), 10, "the intact records")
        equal(cluster.produce("t", 0, ["more"]), 80)
        refused(cluster, "interrupted", "backup", os.path.join(directory, "never"))
        expect(not os.path.exists(os.path.join(directory, "never")), "no backup is left")
        warning = f"node {node.id} has 1 damaged segment file"
        wait_until(lambda: warning in cluster.quorate("status"), "status names the damage", 0.1)
        delete_records(cluster, "t", 80)
        expect("damaged" not in cluster.quorate("status"), "the warning ends with the file")


# ---- backups ----


def refused(cluster, text, *words):
    try:
        cluster.quorate(*words)
    except Failed as failure:
        expect(text in str(failure), f"{failure} lacks {text}")
    else:
        raise Failed(f"quorate {' '.join(words)} succeeds")


def at_coordinator(cluster, group, api, version, error_of, **fields):
    def answer():
        found = cluster.call("FindCoordinator", 3, key=group)
        if found.error_code:
            return None
        reply = cluster.call(api, version, at=cluster.node(found.node_id), group_id=group, **fields)
        return not error_of(reply) and reply

    return wait_until(answer, f"{api} of {group}", 0.05)


def commit(cluster, group, topic, offset):
    partition = {
        "partition_index": 0,
        "committed_offset": offset,
        "committed_leader_epoch": 1000,
        "committed_metadata": "note",
    }
    at_coordinator(
        cluster,
        group,
        "OffsetCommit",
        8,
        lambda r: r.topics[0].partitions[0].error_code,
        topics=[{"name": topic, "partitions": [partition]}],
    )


def committed(cluster, group):
    reply = at_coordinator(cluster, group, "OffsetFetch", 7, lambda r: r.error_code, topics=None)
    return {
        t.name: (p.committed_offset, p.committed_leader_epoch, p.metadata)
        for t in reply.topics
        for p in t.partitions
    }


def new_producer(cluster):
    def ask():
        reply = cluster.call("InitProducerId", 4, transactional_id=None)
        return not reply.error_code and reply

    return wait_until(ask, "a producer id", 0.05).producer_id


def settings_of(cluster, topic):
    reply = cluster.call(
        "DescribeConfigs",
        4,
        resources=[{"resource_type": 2, "resource_name": topic, "configuration_keys": None}],
    )
    return {config.name: config.value for config in reply.results[0].configs}


def describe(cluster, topic):
    found = cluster.topic_metadata(topic)
    partitions = [
        (
            cluster.offset_at(topic, p, EARLIEST),
            cluster.offset_at(topic, p),
            cluster.consume(topic, p),
        )
        for p in range(len(found.partitions))
    ]
    return found.topic_id, settings_of(cluster, topic), partitions


def backup(directory):
    keys = [*master_key(directory), "--keys", os.path.join(directory, "backup.keys")]
    path, topics = os.path.join(directory, "backup"), ("default", "table", "l" * 249)
    with new_cluster(directory, "source", "--checkpoint-every", "1s") as source:
        source.create_topic("default", partitions=3, configs={"retention.ms": 987654321})
        source.create_topic(
            "table",
            configs={
                "cleanup.policy": "compact",
                "segment.ms": 100,
                "min.cleanable.dirty.ratio": 0,
            },
        )
        source.create_topic(topics[2])
        source.quorate("topic", "defaults", "log.retention.ms=-1")
        source.nodes[0].client().must("SET", "key", "beside a topic of the same name")
        fill(source, "default", 6)
        delete_records(source, "default", 15)  # inside a batch
        producer = new_producer(source)
        sent = kafka_wire.batch(["once"], now_ms(), producer, 0, 0)
        equal(source.produce("default", 2, sent), 0)
        for i in range(30):
            source.produce("table", 0, [(f"k{i % 3}", str(i))])
        wait_until(lambda: len(source.consume("table")) == 3, "the table is compacted", 0.2)
        commit(source, "readers", "default", 100)
        commit(source, "readers", "table", 28)
        wanted = {topic: describe(source, topic) for topic in topics}
        equal(json.loads(source.quorate("backup", path, "--json", *keys))["topics"], 3)
        source.quorate("backup", "verify", path, *keys)
        for file in Path(path).iterdir():
            expect(SECRET not in file.read_bytes(), f"{file} is plain")
        refused(source, "already exists", "restore", path, "topic:table", *keys)

        commit(source, "later", "table", 30)
        source.quorate("topic", "delete", "table", "--yes")
        source.quorate("restore", path, "topic:table", *keys)
        equal(describe(source, "table"), wanted["table"], "a topic that was deleted")
        equal(committed(source, "later"), {}, "offsets that were committed after the backup")
        wait_until(
            lambda: "later" not in source.quorate("topic", "describe", "table"), "cleanup", 0.5
        )
        equal(
            committed(source, "readers"),
            {"default": (100, 1000, "note"), "table": (28, -1, "note")},
        )

    with new_cluster(directory, "target") as target:
        counts = json.loads(target.quorate("restore", path, "--json", *keys))
        equal((counts["topics"], counts["offsets"], counts["keys"]), (3, 2, 1))
        equal(target.ask("/v1/kafka/settings")["settings"], {"log.retention.ms": "-1"})
        target.kill_all()
        target.start()
        for topic in topics:
            equal(describe(target, topic), wanted[topic], topic)
        equal(
            committed(target, "readers"), {"default": (100, -1, "note"), "table": (28, -1, "note")}
        )
        equal(target.produce("default", 2, sent), 0, "a repeated batch")
        equal(target.produce("default", 2, ["next"]), 1)
        expect(new_producer(target) != producer, "a new producer gets the id of a restored one")
        equal(target.produce("default", 1, ["first"]), 0)
        batch_epoch = struct.unpack_from(">i", target.try_fetch("table", 0, 0).records, 12)[0]
        expect(batch_epoch <= target.topic_metadata("table").partitions[0].leader_epoch, "epochs")


def old_backup(directory):
    path = os.path.join(directory, "old-backup")
    with new_cluster(directory, "old") as cluster:
        cluster.create_topic("short", configs={"retention.ms": -1})
        cluster.create_topic("plain")
        # The first record is too young to expire, and so protects the second.
        for timestamp in now_ms() + 3_000_000, 1000:
            cluster.produce("short", 0, kafka_wire.batch(["x"], timestamp))
        cluster.quorate("topic", "alter", "short", "retention.ms=1")
        cluster.quorate("backup", path)
        taken = now_ms()
        cluster.quorate("topic", "defaults", "log.cleanup.policy=compact", "log.retention.bytes=1")

        def restore(topic, *flags):
            cluster.quorate("topic", "delete", topic, "--yes")
            node = cluster.node(1)
            done = run_limited([cluster.binary, "restore", path, f"topic:{topic}", *flags,
                                "--node", f"{node.host}:{node.admin_port}"])
            equal(done.returncode, 0, done.stderr)
            settings = settings_of(cluster, topic)
            names = "cleanup.policy", "retention.bytes", "retention.ms"
            return [settings[name] for name in names], "--keep-records" in done.stderr

        equal(restore("plain"), (["delete", "-1", "604800000"], False))
        wait_until(lambda: now_ms() > taken + 2000, "the backup has aged", 0.1)
        equal(restore("short"), (["delete", "-1", "1"], True))
        equal(restore("short", "--keep-records"), (["delete", "-1", "-1"], False))
        equal(len(cluster.consume("short")), 2)


def backup_under_load(directory):
    """A client copies from one topic to another, and commits what it has copied."""
    path = os.path.join(directory, "moving")
    with new_cluster(directory, "busy") as source, ThreadPoolExecutor() as pool:
        source.create_topic("a")
        source.create_topic("b")
        commit(source, "copier", "a", 0)
        stop = []

        def copy():
            while not stop:
                offset = source.produce("a", 0, ["x"])
                source.produce("b", 0, ["x"])
                commit(source, "copier", "a", offset + 1)

        copier = pool.submit(copy)
        try:
            wait_until(lambda: source.offset_at("b") > 20, "the client runs")
            source.quorate("backup", path)
        finally:
            stop.append(True)
        copier.result()
    with new_cluster(directory, "busy-target") as target:
        target.quorate("restore", path)
        a, b = target.offset_at("a"), target.offset_at("b")
        done = committed(target, "copier")["a"][0]
        expect(20 <= done <= b <= a <= done + 1, f"a ends at {a}, b at {b}, committed is {done}")


# ---- memory ----


def busy_partitions(directory):
    partitions, limit_mb = 1000, 256
    flags = ["--memory", f"{limit_mb}MB"]
    with KafkaCluster(os.path.join(directory, "memory"), flags=flags) as cluster:
        cluster.start()
        cluster.create_topic("t", partitions=partitions, replicas=3)
        batch = kafka_wire.batch([os.urandom(16_000)], now_ms())
        written = 0
        while written < 2 * limit_mb * MB:
            leaders = cluster.topic_metadata("t").partitions
            for node in cluster.nodes:
                data = [
                    {"index": p.partition_index, "records": batch}
                    for p in leaders
                    if p.leader_id == node.id
                ]
                reply = cluster.call(
                    "Produce",
                    9,
                    at=node,
                    acks=-1,
                    timeout_ms=20000,
                    topic_data=[{"name": "t", "partition_data": data}],
                )
                written += len(batch) * sum(
                    not p.error_code for t in reply.responses for p in t.partition_responses
                )
        peaks = [node.memory_kb("VmHWM") // 1024 for node in cluster.nodes]
        print(f"     {written // MB} MB written; peak memory {peaks} MiB")
        expect(max(peaks) <= limit_mb, f"the nodes took {peaks} MiB")
        expect(cluster.consume("t", partitions - 1), "the last partition has records")


if __name__ == "__main__":
    run_cases(
        "kafka-storage",
        [
            ("a follower that missed a tenth of a partition receives about that much", catch_up),
            ("an encrypted transfer resumes after a crash on either side", resume),
            ("a replica that was away longer than delete.retention.ms revives no key", tombstones),
            ("replicas move and a wiped node is refilled, while retention runs", moves),
            ("plain segment files are encrypted, and a new key replaces the old", key_rotation),
            ("scrubbing repairs a damaged file that nobody reads", scrub),
            ("a node that has lost all segment files gets them back", lost_directory),
            ("damaged, short and missing files are repaired, and never served", repair),
            ("an extent without a second copy shows in reads, backups and status", lost_extent),
            ("a restore brings back topics, producers and committed offsets", backup),
            ("a restored topic keeps its retention, or none with --keep-records", old_backup),
            ("topics and offsets in a backup under load are of one moment", backup_under_load),
            *combinations.CASES,
            ("1,000 busy partitions stay within --memory", busy_partitions),
        ],
    )
