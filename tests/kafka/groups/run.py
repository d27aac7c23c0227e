#!/usr/bin/env python3
"""Consumer groups and their offsets on three nodes. tests/kafka/security has the access checks.

    tests/kafka/groups/run.py [WORD...]     # only the cases that have one of the words

SERVER=kafka runs the cases that hold for Kafka on one Kafka broker."""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import classic
import clients
import consumer
import java_members
import offsets
from lib.kafka import KafkaCluster, cluster_under_test
from lib.report import run

CASES = classic.CASES + consumer.CASES + offsets.CASES + clients.CASES


def body(suite):
    with cluster_under_test(suite.dir, 1 if os.environ.get("SERVER") else 3) as cluster:
        if isinstance(cluster, KafkaCluster):
            for node in cluster.nodes:
                node.flags += ["--audit-file", f"{suite.dir}/audit-{node.id}"]
        cluster.start()
        for number, (claim, case) in enumerate(CASES):
            if suite.wants(claim):
                with suite.case(claim):
                    cluster.create_topic(f"case{number:02}", 4)
                    case(cluster, f"case{number:02}")
    claim = "Java: a rolling restart changes the protocol, with TLS and users through a kill"
    if suite.wants(claim):
        with suite.case(claim), KafkaCluster(f"{suite.dir}/java", tls=True, users=True) as cluster:
            cluster.start()
            java_members.rolling_restart(cluster)


if __name__ == "__main__":
    run("kafka-groups", body)
