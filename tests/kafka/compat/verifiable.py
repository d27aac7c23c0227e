"""Kafka's VerifiableProducer and VerifiableConsumer, while nodes are killed."""
import contextlib
import json
import os
import random
from pathlib import Path

from lib.kafka import java, running
from lib.report import WATCHDOG, expect, wait_until

TOPIC = "verified"
PARTITIONS = 6
KILLS = int(os.environ.get("KILLS", "20"))
WHOLE_CLUSTER_EVERY = 5


class Log:
    """The events that a tool has printed so far."""

    def __init__(self, path):
        self.path, self.read_to, self.events = path, 0, []

    def named(self, name):
        with self.path.open("rb") as file:
            file.seek(self.read_to)
            data = file.read()
        data = data[:data.rfind(b"\n") + 1]
        self.read_to += len(data)
        self.events += [json.loads(line) for line in data.splitlines() if line.startswith(b"{")]
        return [event for event in self.events if event["name"] == name]

    def records(self, name):
        return [(e["partition"], e["offset"], int(e["value"])) for e in self.named(name)]


def start(stack, cluster, tool, config, *words):
    log = Log(Path(cluster.dir, f"{tool}.json"))
    command = java(tool, "--topic", TOPIC, "--bootstrap-server", cluster.bootstrap(),
                   "--command-config", cluster.java_config(config), *words, log_level="off")
    output = stack.enter_context(log.path.open("w"))
    return stack.enter_context(running(command, stdout=output)), log


def wait_for_progress(log, name):
    """Each partition has another event of this name."""
    seen = len(log.named(name))
    wait_until(lambda: len({e["partition"] for e in log.named(name)[seen:]}) == PARTITIONS,
               f"each partition has another {name}", 0.2)


def kill(cluster, number, produced):
    if number % WHOLE_CLUSTER_EVERY == 0:
        cluster.kill_all()
    else:
        victim = (cluster.coordinator(TOPIC) if number % 2 else
                  cluster.partition_leader(TOPIC, random.randrange(PARTITIONS)))
        victim.kill9()
        wait_for_progress(produced, "producer_send_success")
    cluster.start()
    wait_for_progress(produced, "producer_send_success")


def check(cluster, produced, consumed):
    stored = {(p, r.offset, int(r.value)) for p in range(PARTITIONS)
              for r in cluster.consume(TOPIC, p)}
    acknowledged = set(produced.records("producer_send_success"))
    errors = produced.named("producer_send_error")
    expect(not errors, f"{len(errors)} records failed, the first: {errors[:1]}")
    expect(acknowledged <= stored, f"lost or moved: {sorted(acknowledged - stored)[:10]}")
    expect(len({value for *_, value in stored}) == len(stored), "a record is stored twice")
    for partition in range(PARTITIONS):
        rows = sorted((offset, value) for p, offset, value in stored if p == partition)
        expect([offset for offset, _ in rows] == list(range(len(rows))), "an offset is skipped")
        expect(rows == sorted(rows, key=lambda row: row[1]), f"{partition} is out of order")
    read = consumed.records("record_data")
    expect(read and set(read) == stored, f"consumed or stored: {sorted(set(read) ^ stored)[:10]}")
    expect(len(read) == len(stored), f"{len(read) - len(stored)} records were consumed again")
    rebalances = len(consumed.named("partitions_assigned")) - 1
    expect(not rebalances, f"the kills caused {rebalances} rebalances")
    print(f"    {len(acknowledged)} records were acknowledged")


def through_kills(cluster):
    cluster.create_topic(TOPIC, PARTITIONS)
    patient = {"reconnect.backoff.max.ms": 200, "retry.backoff.max.ms": 200}
    with contextlib.ExitStack() as stack:
        consumer, consumed = start(
            stack, cluster, "VerifiableConsumer",
            patient | {"session.timeout.ms": WATCHDOG * 1000}, "--group-id", TOPIC, "--verbose")
        # The tool turns retries off unless the file turns them on.
        producer, produced = start(
            stack, cluster, "VerifiableProducer",
            patient | {"enable.idempotence": "true", "retries": 2**31 - 1,
                       "delivery.timeout.ms": 5 * WATCHDOG * 1000},
            "--acks", -1, "--throughput", 300, "--repeating-keys", 60)
        wait_for_progress(consumed, "record_data")
        for number in range(1, KILLS + 1):
            kill(cluster, number, produced)
        producer.terminate()
        producer.wait(WATCHDOG)
        ends = {p: cluster.offset_at(TOPIC, p) for p in range(PARTITIONS)}
        wait_until(lambda: cluster.committed_offsets(TOPIC, TOPIC) == ends,
                   f"the consumer commits {ends}", 0.2)
        consumer.terminate()
        consumer.wait(WATCHDOG)
    check(cluster, produced, consumed)
