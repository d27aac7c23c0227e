#!/usr/bin/env python3
"""Share groups: with raw requests, with Kafka's own programs, and the example.

    tests/kafka/queues/run.py [WORD...]     only the cases whose claims have one of the words"""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import backups
import dead_letters
import delivery
import failures
import operating
import programs
import selection

from lib.cluster import LONG_REQUEST_TIMEOUT
from lib.kafka import KafkaCluster
from lib.patience import administer
from lib.report import run
from lib.topics import FLAGS


def run_on(suite, name, cases, nodes=3, **options):
    cases = suite.selected(cases)
    if not cases:
        return
    flags = [*FLAGS, *LONG_REQUEST_TIMEOUT, "--checkpoint-every", "1s"]
    with KafkaCluster(os.path.join(suite.dir, name), nodes, flags, **options) as cluster:
        cluster.start()
        administer(cluster, "rebalance", "pause")  # only the cases move leaders
        for claim, case in cases:
            with suite.case(claim):
                cluster.make_whole()
                cluster.wait_serving()
                case(cluster)
                cluster.wait_ready()  # fails if a node has crashed


def body(suite):
    run_on(suite, "one", operating.ON_A_NEW_NODE + delivery.CASES + selection.CASES
           + dead_letters.CASES + operating.CASES + programs.ON_ONE_NODE, 1)
    run_on(suite, "three", failures.CASES)
    run_on(suite, "source", backups.CASES, 1)
    run_on(suite, "verified", programs.THROUGH_KILLS)
    run_on(suite, "secured", programs.SECURED, tls=True)


if __name__ == "__main__":
    run("kafka-queues", body)
