#!/usr/bin/env python3
"""The administration of topics on real nodes: by `quorate topic`, by raw requests and by Kafka's
own tools. Words select cases, as in `tests/kafka/admin/run.py TopicCommand`."""
import contextlib
import os
import shutil
import sys
import tempfile

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import admin_apis
import command_line
import kafka_tools
import placement

from lib.cluster import LONG_ELECTION_TIMEOUT, LONG_REQUEST_TIMEOUT
from lib.kafka import KafkaCluster
from lib.report import run

# A change that meets an election has an unknown outcome, and these cases compare exact replies.
FLAGS = [*LONG_REQUEST_TIMEOUT, *LONG_ELECTION_TIMEOUT]
# The cases of one list share a cluster.
SHARING = [command_line.CASES + admin_apis.CASES + kafka_tools.CASES, placement.CASES,
           [placement.NODES_DOWN]]


@contextlib.contextmanager
def started(suite):
    failed = suite.failed
    with KafkaCluster(tempfile.mkdtemp(dir=suite.dir), flags=FLAGS) as cluster:
        cluster.start()
        yield cluster
        cluster.wait_ready()  # fails if a node has crashed
    if suite.failed == failed:
        shutil.rmtree(cluster.dir)


def body(suite):
    for cases in SHARING:
        wanted = suite.selected(cases)
        if not wanted:
            continue
        with started(suite) as cluster:
            for claim, case in wanted:
                with suite.case(claim):
                    case(cluster)


if __name__ == "__main__":
    run("kafka-admin", body)
