#!/usr/bin/env python3
"""Kafka's ClientCompatibilityTest on three nodes. It allows itself ten seconds in all, including
the loading of its classes, so the runner starts no other suite beside it."""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import run_limited
from lib.kafka import cluster_under_test, java, output_of
from lib.report import WATCHDOG, expect, run

FEATURES = ("offsets-for-times", "cluster-id", "create-topics", "describe-acls",
            "describe-configs", "idempotent-producer")


def body(suite):
    supported = [word for name in FEATURES for word in (f"--{name}-supported", "true")]
    with suite.case("ClientCompatibilityTest passes"), cluster_under_test(suite.dir) as cluster:
        cluster.start()
        cluster.create_topic("compatibility")
        output = output_of(run_limited(java(
            "ClientCompatibilityTest", "--bootstrap-server", cluster.bootstrap(),
            "--topic", "compatibility", "--num-cluster-nodes", len(cluster.nodes),
            "--expect-record-too-large-exception", "false", *supported), 5 * WATCHDOG))
        expect("SUCCESS" in output, output)


if __name__ == "__main__":
    run("kafka-self-test", body)
