#!/usr/bin/env python3
"""Caches over an HTTP origin and over PostgreSQL, on three nodes with TLS and users. Words select
cases."""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import differential
import postgres
import postgres_application
import reads
import writes
from common import ADDRESSES, Origin, Setup

from lib.cluster import EXTRA_PORT, LONG_REQUEST_TIMEOUT, Cluster
from lib.patience import administer
from lib.report import run


def body(suite):
    with Cluster(os.path.join(suite.dir, "cluster"), flags=LONG_REQUEST_TIMEOUT,
                 extra_ports=ADDRESSES, tls=True, users=True) as cluster:
        ports = [EXTRA_PORT + cluster.offset + i for i in range(ADDRESSES)]
        cluster.flags += ["--origin-http", ",".join(f"127.0.0.1:{port}" for port in ports)]
        cluster.start()
        administer(cluster, "settings", "merge-bytes=0")
        for claim, case in (reads.CASES + writes.CASES + differential.CASES + postgres.CASES
                            + postgres_application.CASES):
            if suite.wants(claim):
                with suite.case(claim), Origin(ports[0]) as origin:
                    cluster.make_whole()
                    case(Setup(cluster, origin, ports))


if __name__ == "__main__":
    run("origins", body)
