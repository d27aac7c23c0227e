"""Kafka's TransactionalMessageCopier aborts half of its transactions, while it and the nodes are
killed. A consumer reads the copy during the whole run."""
import contextlib
import os
import subprocess
from pathlib import Path

from programs import expect_once, read_committed, started

from lib.kafka import running
from lib.kafka_txn import Producer, coordinator_of
from lib.report import expect, wait_until

KILLS = int(os.environ.get("KILLS", "20"))
RECORDS = 2_000_000  # more than it can copy during the run
NAME = "copier"  # its transactional id and its group


def position(cluster):
    return cluster.committed_offsets(NAME, "in").get(0, 0)


def wait_for_progress(cluster, copier):
    before = wait_until(lambda: position(cluster), "the group has an offset", 0.1)
    copier.wait_until(lambda: position(cluster) > before, f"the copier passes {before}")


def start_copier(stack, cluster):
    copier = stack.enter_context(started(
        cluster, NAME, "TransactionalMessageCopier", "--broker-list", cluster.bootstrap(),
        "--input-topic", "in", "--input-partition", 0, "--output-topic", "out",
        "--transactional-id", NAME, "--consumer-group", NAME, "--transaction-size", 5,
        "--transaction-timeout", 600_000, "--enable-random-aborts", "--use-group-metadata"))
    wait_for_progress(cluster, copier)
    return copier


def kill_in_turn(cluster):
    victims = {0: lambda: coordinator_of(cluster, NAME), 1: lambda: cluster.partition_leader("out"),
               2: lambda: cluster.coordinator(NAME)}
    with contextlib.ExitStack() as stack:
        copier = start_copier(stack, cluster)
        for number in range(KILLS):
            if number % 5 in victims:
                victims[number % 5]().kill9()
                wait_for_progress(cluster, copier)
            elif number % 5 == 3:
                stack.close()
                Producer(cluster, NAME)  # the tool waits for stable offsets before it fences
                copier = start_copier(stack, cluster)
            else:
                cluster.kill_all()
            cluster.start()
            wait_for_progress(cluster, copier)


def check(cluster):
    for topic in "in", "out":
        cluster.create_topic(topic)
    cluster.kcat("-P", "-t", "in", "-Xenable.idempotence=true",
                 text="".join(f"{n}\n" for n in range(RECORDS)))
    seen = Path(cluster.dir, "seen")
    with seen.open("w") as output, running(
            cluster.kcat_command("-C", "-t", "out", "-Euq", "-Xreconnect.backoff.max.ms=500"),
            stdout=output, stderr=subprocess.DEVNULL):
        kill_in_turn(cluster)
        Producer(cluster, NAME)  # ends the last transaction
        wanted = [str(n) for n in range(wait_until(lambda: position(cluster), "the last offset"))]
        expect_once(read_committed(cluster, "out"), wanted)
        wait_until(lambda: seen.read_text().count("\n") >= len(wanted), "the consumer has all", 0.1)
    expect(seen.read_text().split() == wanted, f"{seen} is not the input, in its order")
    written = cluster.kcat("-C", "-t", "out", "-eq",
                           "-Xisolation.level=read_uncommitted").count("\n")
    expect(written > len(wanted), "no record was aborted")
    print(f"    {len(wanted)} records were committed, and {written - len(wanted)} aborted")
