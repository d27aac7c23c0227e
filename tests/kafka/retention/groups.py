"""Topics that retain their records for named groups."""

import json
import os
from pathlib import Path
from types import SimpleNamespace

from lib import kafka_wire
from lib.kafka import EARLIEST, KafkaCluster, confluent_kafka, now_ms
from lib.kafka_share import ACCEPT, LOCK, NEVER_MS, RELEASE, Member, try_configure
from lib.report import WATCHDOG, expect, wait_until
from lib.single import command
from lib.topics import equal, new_cluster

EXPIRED = ["retention.ms=1", "disk-quota=1gb"]
RECORD_BYTES = 100_000


def create(cluster, topic, *settings):
    cluster.quorate("topic", "create", topic, *settings)
    cluster.partition_leader(topic)


def described(cluster, topic):
    return json.loads(cluster.quorate("topic", "describe", topic, "--json"))["partitions"][0]


def await_hold(cluster, topic, group, start):
    """The leader knows that the records from `start` on have expired, and has kept them."""
    wanted = {"held-by": "group", "slowest-group": group, "start": start}
    wait_until(lambda: wanted.items() <= described(cluster, topic).items(),
               lambda: f"{described(cluster, topic)} has {wanted}", 0.1)


def await_finished(cluster, topic, offset):
    wait_until(lambda: described(cluster, topic).get("finished") == offset,
               lambda: f"{described(cluster, topic)} is finished up to {offset}", 0.1)


def consume(cluster, topic, group, count):
    config = {"group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False}
    consumer = confluent_kafka().Consumer(cluster.librdkafka_config() | config)
    consumer.subscribe([topic])
    records = consumer.consume(count, WATCHDOG)
    consumer.commit(records[-1], asynchronous=False)
    consumer.close()
    return [record.offset() for record in records]


def both_kinds(directory):
    with KafkaCluster(os.path.join(directory, "groups"), tls=True, users=True) as cluster:
        cluster.start()
        create(cluster, "jobs", *EXPIRED, "retain-for=billing,workers")
        cluster.produce("jobs", 0, [str(number) for number in range(10)])
        await_hold(cluster, "jobs", "billing", 0)  # neither group exists yet
        equal(consume(cluster, "jobs", "billing", 6), list(range(6)))
        await_hold(cluster, "jobs", "workers", 0)

        queue = SimpleNamespace(cluster=cluster, topic="jobs", group="workers")
        expect(not try_configure(cluster, "workers", {LOCK: NEVER_MS}).error_code, "settings")
        with Member(queue) as member:  # share.auto.offset.reset is `latest`
            equal(len(member.take(10)), 10)
            member.acknowledge({range(3): ACCEPT, 3: RELEASE, range(4, 10): ACCEPT})
        await_hold(cluster, "jobs", "workers", 3)
        expect("group workers" in cluster.quorate("topic", "describe", "jobs"), "the holder")

        cluster.partition_leader("jobs").kill9()
        with Member(queue) as member:
            equal(member.take(1), [(3, 2)])
            equal(member.records[3].value, b"3")
            member.acknowledge({3: ACCEPT})
        await_hold(cluster, "jobs", "billing", 6)
        equal(consume(cluster, "jobs", "billing", 4), list(range(6, 10)))
        wait_until(lambda: cluster.offset_at("jobs", 0, EARLIEST) == 10, "all records go", 0.1)


def quota(directory):
    with new_cluster(directory, "groups-quota") as cluster:
        create(cluster, "t", "retention.ms=1", "disk-quota=2mb", "retain-for=slow")

        def produce():
            batch = kafka_wire.batch([os.urandom(RECORD_BYTES)], now_ms())
            data = [{"name": "t", "partition_data": [{"index": 0, "records": batch}]}]
            reply = cluster.call("Produce", 9, at=cluster.partition_leader("t"), acks=-1,
                                 timeout_ms=20000, topic_data=data)
            return reply.responses[0].partition_responses[0]

        refusal = wait_until(lambda: (reply := produce()).error_code and reply, "a refusal", 0.05)
        expect("quota" in refusal.error_message, f"{refusal}")
        await_hold(cluster, "t", "slow", 0)
        end = cluster.offset_at("t")
        cluster.commit("stranger", "t", {0: 0})  # an unnamed group holds nothing
        cluster.commit("slow", "t", {0: end})
        wait_until(lambda: not produce().error_code, "producers continue", 0.1)
        await_hold(cluster, "t", "slow", end)


def partitions(directory):
    with new_cluster(directory, "groups-partitions") as cluster:
        count = len(cluster.nodes) + 1  # so one broker has two of them
        create(cluster, "t", *EXPIRED, "retain-for=a", f"partitions={count}")
        for partition in range(count):
            cluster.produce("t", partition, list("0123456789"))
        cluster.commit("a", "t", {partition: partition + 1 for partition in range(count)})

        def starts():
            found = [cluster.offset_at("t", partition, EARLIEST) for partition in range(count)]
            expect(all(start <= i + 1 for i, start in enumerate(found)), f"the starts are {found}")
            return found
        wait_until(lambda: starts() == list(range(1, count + 1)), starts, 0.1)


def positions(directory):
    with new_cluster(directory, "groups-positions") as cluster:
        create(cluster, "t", "disk-quota=1gb", "retain-for=a")
        cluster.produce("t", 0, list("0123456789"))
        for committed, finished in ((8, 8), (2, 2), (11, 0), (8, 8)):
            cluster.commit("a", "t", {0: committed})
            await_finished(cluster, "t", finished)
        cluster.call("DeleteGroups", 2, at=cluster.coordinator("a"), groups_names=["a"])
        await_finished(cluster, "t", 0)
        cluster.commit("a", "t", {0: 8})
        await_finished(cluster, "t", 8)
        cluster.commit("b", "t", {0: 1})
        cluster.quorate("topic", "alter", "t", "retain-for=a,b", "retention.ms=1")
        await_hold(cluster, "t", "b", 1)

        backup = os.path.join(directory, "backup")
        cluster.quorate("backup", backup)
        cluster.quorate("restore", backup, "topic:t", "--as", "copy")
        cluster.quorate("restore", "resume", "topic:copy")
        await_hold(cluster, "copy", "a", 1)

        spec = Path(directory, "spec.yaml")
        spec.write_text(cluster.quorate("spec").replace("a,b", "b"))
        cluster.quorate("apply", "-f", str(spec))
        await_hold(cluster, "copy", "b", 1)

        for settings, word in ((["disk-quota=0"], "needs disk-quota"),
                               (["retain-for=a,,b"], "list of groups"),
                               (["retain-for=a, b"], "list of groups")):
            code, text = command("topic", "alter", "t", *settings, node=cluster.node(1))
            expect(code and word in text, f"{settings}: {text}")
        cluster.quorate("topic", "alter", "t", "retain-for=none", "disk-quota=0")
        wait_until(lambda: cluster.offset_at("t", 0, EARLIEST) == 10, "all records go", 0.1)
