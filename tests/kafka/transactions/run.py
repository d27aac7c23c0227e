#!/usr/bin/env python3
"""Kafka's transactions, mostly with raw requests.

    tests/kafka/transactions/run.py [WORD...]   only the cases whose claims have one of the words"""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import backups
import failures
import library
import operating
import producers
import reading

from lib.kafka import KafkaCluster
from lib.report import run
from lib.topics import FLAGS


def run_on(suite, name, cases, nodes=3, **options):
    cases = suite.selected(cases)
    if not cases:
        return
    flags = [*FLAGS, "--checkpoint-every", "1s"]
    with KafkaCluster(os.path.join(suite.dir, name), nodes, flags, **options) as cluster:
        cluster.start()
        for claim, case in cases:
            with suite.case(claim):
                cluster.make_whole()
                cluster.wait_serving()
                case(cluster)
                cluster.wait_ready()  # fails if a node has crashed


def body(suite):
    run_on(suite, "one",
           operating.ON_A_NEW_NODE + producers.CASES + reading.CASES + operating.CASES, 1)
    run_on(suite, "three", failures.CASES)
    run_on(suite, "source", backups.CASES, 1)
    run_on(suite, "secured", library.CASES, tls=True)


if __name__ == "__main__":
    run("kafka-transactions", body)
