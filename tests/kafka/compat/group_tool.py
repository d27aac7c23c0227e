"""Kafka's ConsumerGroupCommand, on a group with a member and then without."""
import re

from lib.kafka import running
from lib.report import WATCHDOG, expect, wait_until

RECORDS = 10


def check(cluster):
    def shows(pattern, *words):
        done = cluster.try_tool("ConsumerGroupCommand", *words)
        output = done.stdout + done.stderr
        expect(re.search(pattern, output, re.MULTILINE), f"{words} printed no {pattern}: {output}")

    def offsets():
        return cluster.committed_offsets("billing", "orders")

    group = ("--group", "billing")
    cluster.create_topic("orders", 2)
    for partition in range(2):
        cluster.produce("orders", partition, ["record"] * RECORDS)
    with running(cluster.kcat_command(
            "-G", "billing", "-q", "-X", "client.id=clerk", "-X", "auto.offset.reset=earliest",
            "-X", "auto.commit.interval.ms=100", "orders")) as member:
        wait_until(lambda: offsets() == {0: RECORDS, 1: RECORDS}, "the member commits", 0.1)
        shows(r"^billing +Classic +Stable", "--list", "--type", "--state")
        shows(r"^billing +orders +1 +10 +10 +0 +clerk-\S+ +/127.0.0.1 +clerk", "--describe", *group)
        shows(r"clerk +2 .* orders:0,1", "--describe", "--members", "--verbose", *group)
        shows(r"^billing .* range +Stable +1", "--describe", "--state", *group)
        shows("GroupNotEmptyException", "--delete", *group)
        member.terminate()
        member.wait(WATCHDOG)
    shows(r"^billing +orders +0 +7", "--reset-offsets", "--shift-by", -3, "--all-topics",
          "--execute", *group)
    shows("Successful", "--delete-offsets", "--topic", "orders:1", *group)
    expect(offsets() == {0: 7}, offsets())
    shows(r"^billing +orders +0 +7 +10 +3 ", "--describe", "--all-groups")
    shows("was successful", "--delete", *group)
    shows("not found|does not exist", "--describe", *group)
