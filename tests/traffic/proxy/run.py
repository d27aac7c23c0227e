#!/usr/bin/env python3
"""`quorate proxy`, services and the PROXY protocol, judged by real clients. Words select cases."""

import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import balancing
import discovery
import faults
import nodes
import reloading
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.namespaces import in_namespaces, must
from lib.report import run


def chosen(suite, cases):
    return suite.selected((f"{case.__name__}: {case.__doc__}", case) for case in cases)


def body(suite):
    if cases := chosen(suite, balancing.CASES + discovery.CASES + faults.CASES + reloading.CASES):
        with Cluster(os.path.join(suite.dir, "registry"), 1, LONG_REQUEST_TIMEOUT) as cluster:
            cluster.start()
            cluster.make_keyspace("services", "replicas=1")
            for claim, case in cases:
                with suite.case(claim):
                    case(cluster)
    for claim, case in chosen(suite, nodes.CASES):
        with suite.case(claim):
            case(suite.dir)


if __name__ == "__main__":
    nodes.NO_NAMESPACE = in_namespaces("net")
    if not nodes.NO_NAMESPACE:
        must("ip", "link", "set", "lo", "up")
    run("proxy", body)
