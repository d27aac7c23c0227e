"""Kafka's own programs, and examples/work-queue."""
import collections
import contextlib
import json
import os
import re
import signal
import sys
from pathlib import Path

from steps import dead_offsets, new_queue

from lib.cluster import ROOT, run_limited
from lib.kafka import confluent_kafka, java, output_of, running
from lib.kafka_share import LIMIT, LOCK, settings_of
from lib.patience import administer
from lib.report import WATCHDOG, expect, wait_until
from lib.topics import equal

KILLS, PARTITIONS = int(os.environ.get("KILLS", "20")), 3
PROMPT = {"reconnect.backoff.max.ms": 200, "retry.backoff.max.ms": 200}
EXAMPLE = Path(ROOT, "examples/work-queue")


def tools(cluster):
    q = new_queue(cluster, 5)

    def shows(pattern, tool, *words):
        expect(re.search(pattern, found := cluster.tool(tool, *words), re.MULTILINE), found)

    entity = ("--entity-type", "groups", "--entity-name", q.group)
    cluster.tool("ConfigCommand", *entity, "--alter", "--add-config", f"{LIMIT}=7")
    equal(settings_of(cluster, q.group)[LIMIT], "7")
    shows(f"{LIMIT}=7", "ConfigCommand", *entity, "--describe")
    group = ("--group", q.group)
    equal(cluster.tool("ConsoleShareConsumer", *group, "--topic", q.topic,
                       "--max-messages", 5).split(), list("01234"))
    q.wait_for(5, 0)
    shows(rf"^{q.group}\s+Empty", "ShareGroupCommand", "--list", "--state")
    cluster.tool("ShareGroupCommand", *group, "--reset-offsets", "--topic", q.topic,
                 "--to-earliest", "--execute")
    shows(rf"^{q.group}\s+{q.topic}\s+0\s+0\s+5", "ShareGroupCommand", *group, "--describe")
    q.heartbeat("raw")
    shows(rf"\braw\b.*{q.topic}:0", "ShareGroupCommand", *group, "--describe", "--members")
    q.heartbeat("raw", -1)
    cluster.tool("ShareGroupCommand", *group, "--delete-offsets", "--topic", q.topic)
    equal(q.offsets(), {})
    shows("was successful", "ShareGroupCommand", *group, "--delete")


class Events:
    """What a VerifiableShareConsumer has printed so far. Records are (partition, offset)."""

    def __init__(self, file):
        self.file, self.rest = file, ""
        self.delivered, self.confirmed = collections.Counter(), collections.Counter()

    def read(self):
        *lines, self.rest = (self.rest + self.file.read()).split("\n")
        for event in (json.loads(line) for line in lines if line.startswith("{")):
            records = [(p["partition"], offset) for p in event.get("partitions", [])
                       for offset in p["offsets"]]
            if event["name"] == "records_consumed":
                again = [record for record in records if record in self.confirmed]
                expect(not again, f"delivered after their confirmation: {again[:10]}")
                self.delivered.update(records)
            elif event["name"] == "offsets_acknowledged" and event["success"]:
                self.confirmed.update(records)
        return self


def through_kills(cluster):
    """One consumer, so its output orders deliveries and confirmations. The limit drops nothing."""
    q = new_queue(cluster, settings={LOCK: 2000, LIMIT: 1000}, partitions=PARTITIONS)
    common = ("--topic", q.topic, "--bootstrap-server", cluster.bootstrap(), "--command-config")
    path = Path(cluster.dir, "consumed.json")
    with contextlib.ExitStack() as stack:
        def start(output, *words):
            return stack.enter_context(running(java(*words, log_level="off"),
                                               stdout=stack.enter_context(output.open("w"))))

        consumer = start(path, "VerifiableShareConsumer", *common, cluster.java_config(PROMPT),
                         "--group-id", q.group, "--acknowledgement-mode", "sync")
        producer = start(Path(cluster.dir, "produced.json"), "VerifiableProducer", *common,
                         cluster.java_config(PROMPT | {"enable.idempotence": "true",
                                                       "retries": 2**31 - 1}),
                         "--acks", -1, "--throughput", 300, "--repeating-keys", 60)
        events = Events(stack.enter_context(path.open()))

        def wait_for_progress():
            ends = [cluster.offset_at(q.topic, p) for p in range(PARTITIONS)]

            def has_progress():
                expect(consumer.poll() is None, "the consumer has ended")
                return PARTITIONS == len({p for p, at in events.read().confirmed if at >= ends[p]})

            wait_until(has_progress, f"records after {ends} are confirmed", 0.1)

        wait_for_progress()
        for number in range(1, KILLS + 1):
            if number % 5 == 0:
                cluster.kill_all()
            else:
                (cluster.coordinator(q.group) if number % 5 == 1 else
                 cluster.partition_leader(q.topic, number % PARTITIONS)).kill9()
                wait_for_progress()
            cluster.start()
            wait_for_progress()
        producer.terminate()
        producer.wait(WATCHDOG)
        ends = {p: (cluster.offset_at(q.topic, p), 0) for p in range(PARTITIONS)}
        wait_until(lambda: q.offsets() == ends, lambda: f"{ends}: {q.offsets()}", 0.1)
        consumer.terminate()
        consumer.wait(WATCHDOG)
        events.read()
    stored = {(p, offset) for p, (end, _) in ends.items() for offset in range(end)}
    equal(sorted(stored ^ set(events.delivered)), [], "lost or invented")
    equal([record for record, count in events.confirmed.items() if count > 1], [], "accepted twice")
    print(f"    {len(stored)} records, {events.delivered.total() - len(stored)} further deliveries")


def example(cluster):
    """The workers have only the rights that they need."""
    cluster.add_admin()
    administer(cluster, "user", "set", "worker", "on", ">password", "allow=read:topic:jobs",
               "allow=read:group:workers")
    env = os.environ | {"PYTHONPATH": str(Path(confluent_kafka().__file__).parents[1])}
    log = Path(cluster.dir, "results")

    def command(name, user):
        config = cluster.librdkafka_config() | {"sasl.username": user, "log_level": 0}
        return [sys.executable, str(EXAMPLE / name), cluster.bootstrap(),
                *(f"{key}={value}" for key, value in config.items())]

    def wait_printed(*lines):
        wait_until(lambda: set(log.read_text().splitlines()) >= set(lines),
                   lambda: f"{lines} are in {log.read_text()!r}", 0.1)

    output_of(run_limited(command("configure.py", "admin"), env=env))
    with log.open("a") as output, contextlib.ExitStack() as stack:
        workers = [stack.enter_context(running(command("worker.py", "worker"), env=env,
                                               stdout=output)) for _ in range(2)]
        cluster.kcat("-P", "-t", "jobs", "-Xenable.idempotence=true", text="12\nbanana\n97\n")
        cluster.kcat("-P", "-t", "jobs", "-H", "quorate-delay-ms=500", text="1001\n")
        wait_printed(*re.search(r"```text\n(.*?)```", (EXAMPLE / "README.md").read_text(),
                                re.DOTALL)[1].splitlines())
        wait_until(lambda: dead_offsets(cluster, "failed-jobs"), "a dead letter", 0.1)
        workers[0].kill()
        cluster.partition_leader("jobs").kill9()
        cluster.produce("jobs", 0, ["35"])
        wait_printed("35 = 5 * 7")
        workers[1].send_signal(signal.SIGINT)
        equal(workers[1].wait(WATCHDOG), 0, "the worker's exit status")
    equal([r.value for r in cluster.consume("failed-jobs")], [b"banana"])


ON_ONE_NODE = [("Kafka's tools configure, consume, describe, reset and delete", tools)]
THROUGH_KILLS = [(f"VerifiableShareConsumer loses nothing, and gets nothing that was confirmed, "
                  f"through {KILLS} kills", through_kills)]
SECURED = [("the example works with TLS and users, through kills of a worker and a node", example)]
