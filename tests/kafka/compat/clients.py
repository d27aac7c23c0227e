"""One story for each client library: produce in each compression, and consume in a group that a
second member joins and the first one leaves.

    CLIENT produce SERVERS TOPIC COMPRESSION    writes the lines KEY:VALUE of its input
    CLIENT consume SERVERS TOPIC PROTOCOL       prints PARTITION OFFSET VALUE and commits, in the
                                                group TOPIC, until its input has a line
"""
import contextlib
import sys
from dataclasses import dataclass
from pathlib import Path

import franz

from lib import kafka_wire
from lib.cluster import run_limited
from lib.kafka import (
    confluent_kafka,
    jars,
    java,
    kafkajs_env,
    output_of,
    running,
)
from lib.patience import administer
from lib.report import WATCHDOG, expect, wait_until

HERE = Path(__file__).resolve().parent
PARTITIONS = 6
KEYS = 120
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")  # in the order of their numbers


@dataclass
class Program:
    words: list
    codecs: tuple = CODECS
    env: dict | None = None
    needs_fixed_leaders: bool = False  # KafkaJS can drop records if a leader moves: docs/kafka.md

    def command(self, cluster, action, topic, option):
        return [*self.words, action, cluster.bootstrap(), topic, option]

    def stop(self, consumer):
        consumer.stdin.write("stop\n")
        consumer.stdin.close()


class Kcat(Program):
    def command(self, cluster, action, topic, option):
        if action == "produce":
            return cluster.kcat_command("-P", "-t", topic, "-K:", "-z", option)
        return cluster.kcat_command(
            "-G", topic, "-uq", "-f", "%p %o %s\n", "-X", "auto.offset.reset=earliest",
            "-X", "auto.commit.interval.ms=100", "-X", "heartbeat.interval.ms=300", topic)

    def stop(self, consumer):
        consumer.terminate()


def confluent():
    confluent_kafka()
    return Program([sys.executable, str(HERE / "confluent_client.py")])


def java_client(directory=None):
    return Program(java(str(HERE / "Client.java"), directory=directory))


# (name, the protocol of its group, what installs it)
CLIENTS = [
    ("kcat", "eager", lambda: Kcat([])),
    ("confluent-kafka", "cooperative", confluent),
    ("confluent-kafka", "consumer", confluent),
    ("kafkajs", "eager",
     lambda: Program(["node", str(HERE / "kafkajs_client.js")], CODECS[:2], kafkajs_env(),
                     needs_fixed_leaders=True)),
    ("franz-go", "cooperative", lambda: Program([str(franz.built() / "client")])),
    ("Java-2.1", "eager", lambda: java_client(jars("2.1.1", ("kafka-clients",)))),
    ("Java-4.4", "cooperative", java_client),
    ("Java-4.4", "consumer", java_client),
]


def shares(cluster, group, protocol):
    """The number of partitions of each member, if the group is stable."""
    node = cluster.coordinator(group)
    if protocol == "consumer":
        found = cluster.call("ConsumerGroupDescribe", 0, at=node, group_ids=[group]).groups[0]
    else:
        found = cluster.call("DescribeGroups", 5, at=node, groups=[group]).groups[0]
    if found.group_state != "Stable":
        return None
    return [sum(len(topic.partitions) for topic in (
        member.assignment.topic_partitions if protocol == "consumer" else
        kafka_wire.decode_embedded("consumer_protocol_assignment",
                                   member.member_assignment).assigned_partitions))
        for member in found.members]


class Story:
    def __init__(self, cluster, name, protocol, program):
        self.cluster, self.protocol, self.program = cluster, protocol, program
        self.topic = f"{name}-{protocol}".replace(".", "-")
        self.written, self.members = [], []

    def output(self, member):
        return Path(self.cluster.dir, f"{self.topic}.{member}")

    def read_by(self, member):
        rows = [line.split() for line in self.output(member).read_text().splitlines()]
        return [(int(partition), int(offset), value) for partition, offset, value in rows]

    def join(self, stack):
        words = self.program.command(self.cluster, "consume", self.topic, self.protocol)
        output = stack.enter_context(self.output(len(self.members)).open("w"))
        self.members.append(stack.enter_context(
            running(words, stdout=output, env=self.program.env)))

    def leave(self, member):
        self.program.stop(self.members[member])
        status = self.members[member].wait(WATCHDOG)
        expect(status == 0, f"member {member} ended with {status}")

    def wait_for(self, condition, what):
        def holds():
            expect(not any(member.poll() for member in self.members), "a member failed")
            return condition()

        wait_until(holds, what, 0.1)

    def exchange(self, members, codecs):
        """When the members share the partitions evenly, produce, and wait for their commits."""
        def is_committed():
            return self.cluster.committed_offsets(self.topic, self.topic) == ends

        self.wait_for(lambda: shares(self.cluster, self.topic, self.protocol)
                      == [PARTITIONS // members] * members, f"{members} members share the topic")
        for codec in codecs:
            values = [f"{key}/{len(self.written)}/{codec * 20}" for key in range(KEYS)]
            output_of(run_limited(
                self.program.command(self.cluster, "produce", self.topic, codec),
                input="".join(f"{key}:{value}\n" for key, value in enumerate(values)),
                env=self.program.env))
            self.written += values
        ends = {p: self.cluster.offset_at(self.topic, p) for p in range(PARTITIONS)}
        self.wait_for(is_committed, f"the group commits {ends}")

    def check(self):
        first, second = self.read_by(0), self.read_by(1)
        expect(sorted(value for *_, value in first + second) == sorted(self.written),
               f"{len(first)} + {len(second)} records were read, not the {len(self.written)}")
        for partition in range(PARTITIONS):
            offsets = [offset for p, offset, _ in first + second if p == partition]
            expect(offsets == list(range(len(offsets))), f"partition {partition}: {offsets}")
        shared = [{p for p, _, value in read if value.split("/")[1] == str(KEYS)}
                  for read in (first, second)]
        expect([len(s) for s in shared] == [PARTITIONS // 2] * 2, f"the members read {shared}")
        stored = {CODECS[batch.attributes & 7] for p in range(PARTITIONS) for batch in
                  kafka_wire.batches(self.cluster.try_fetch(self.topic, p, 0).records)}
        expect(stored >= set(self.program.codecs), f"the batches are compressed by {stored}")


def story(cluster, name, protocol, install):
    s = Story(cluster, name, protocol, install())
    if s.program.needs_fixed_leaders:
        administer(cluster, "rebalance", "pause")
    cluster.create_topic(s.topic, PARTITIONS)
    with contextlib.ExitStack() as stack:
        s.join(stack)
        s.exchange(1, s.program.codecs[:1])
        s.join(stack)
        s.exchange(2, s.program.codecs[1:2])
        s.leave(0)
        s.exchange(1, s.program.codecs[2:] or s.program.codecs)
        s.leave(1)
    s.check()
