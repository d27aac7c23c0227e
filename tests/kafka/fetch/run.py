#!/usr/bin/env python3
"""Produce, Fetch and the other APIs for records, with raw requests.

    tests/kafka/fetch/run.py [WORD...]      only the cases whose claims have one of the words"""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import failover
import fetching
import producing
from lib.kafka import KafkaCluster
from lib.report import run


def on_one_node(suite, cases):
    flags = ["--memory", "64MB", "--value-max", "1MB"]
    with KafkaCluster(os.path.join(suite.dir, "one"), 1, flags) as cluster:
        cluster.start()
        for claim, case in cases:
            with suite.case(claim), cluster.connect() as c:
                case(cluster, c)


def on_three_nodes(suite, cases):
    with KafkaCluster(os.path.join(suite.dir, "three")) as cluster:
        for node in cluster.nodes:
            node.flags += ["--rack", failover.rack_of(node)]
        cluster.start()
        for claim, case in cases:
            with suite.case(claim):
                cluster.make_whole()
                cluster.wait_serving()
                case(cluster)


def body(suite):
    if cases := suite.selected(producing.CASES + fetching.CASES):
        on_one_node(suite, cases)
    if cases := suite.selected(failover.CASES):
        on_three_nodes(suite, cases)


if __name__ == "__main__":
    run("kafka-fetch", body)
