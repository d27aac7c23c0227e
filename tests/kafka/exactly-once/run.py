#!/usr/bin/env python3
"""Programs that depend on Kafka's transactions, on three nodes and through kills. Words select
cases, as in `tests/kafka/exactly-once/run.py Flink`. With SERVER=kafka they run on Kafka itself."""
import os
import sys
import tempfile
from functools import partial

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import connect
import copier
import smoke
import word_count

from lib.kafka import cluster_under_test
from lib.report import run_cases

CASES = [
    (f"TransactionalMessageCopier copies exactly once through {copier.KILLS} kills", copier.check),
    ("StreamsSmokeTest succeeds with exactly_once_v2 through a kill", smoke.check),
    ("the Streams example counts each word once through kills",
     partial(word_count.check, "streams")),
    ("the Flink example counts each word once through kills", partial(word_count.check, "flink")),
    ("Connect's exactly-once source delivers each record once through kills", connect.check),
]


def on_new_cluster(case, directory):
    with cluster_under_test(tempfile.mkdtemp(dir=directory)) as cluster:
        cluster.start()
        case(cluster)
        cluster.wait_ready()  # fails if a node has crashed


if __name__ == "__main__":
    run_cases("kafka-exactly-once",
              [(claim, partial(on_new_cluster, case)) for claim, case in CASES])
