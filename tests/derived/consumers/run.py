#!/usr/bin/env python3
"""Subscriptions, triggers, views and processors on three nodes with TLS and users. Words select
cases. `SEED=7` draws other writes, and `LONG=1` makes 100,000 of them."""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import calls
import combinations
import erasures
import failures
import feeds
import reports
import topics
import views

from lib.cluster import LONG_REQUEST_TIMEOUT
from lib.kafka import KafkaCluster
from lib.patience import administer
from lib.report import run


def body(suite):
    with (calls.receiver() as one, calls.receiver() as other,
          KafkaCluster(os.path.join(suite.dir, "cluster"), tls=True, users=True, flags=[
              *LONG_REQUEST_TIMEOUT, "--saga-http", f"{one.address},{other.address}"]) as cluster):
        cluster.receivers = one, other
        cluster.start()
        administer(cluster, "settings", "merge-bytes=0")
        modules = (feeds, views, topics, combinations, reports, failures, erasures, calls)
        for claim, case in suite.selected(each for module in modules for each in module.CASES):
            with suite.case(claim):
                cluster.make_whole()
                case(cluster)


if __name__ == "__main__":
    run("consumers", body)
