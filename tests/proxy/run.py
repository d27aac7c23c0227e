#!/usr/bin/python3
"""`quorate proxy`, services and the PROXY protocol, judged by real clients. Words select cases."""

import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
import balancing
import discovery
import nodes
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.report import run


def chosen(cases):
    return [case for case in cases if not sys.argv[1:] or case.__name__ in sys.argv[1:]]


def body(suite):
    if cases := chosen(balancing.CASES + discovery.CASES):
        with Cluster(os.path.join(suite.dir, "registry"), 1, LONG_REQUEST_TIMEOUT) as cluster:
            cluster.start()
            cluster.make_keyspace("services", "replicas=1")
            for case in cases:
                with suite.case(case.__doc__):
                    case(cluster)
    for case in chosen(nodes.CASES):
        with suite.case(case.__doc__):
            case(suite.dir)


if __name__ == "__main__":
    run("proxy", body)
