#!/usr/bin/env python3
"""A bucket as the cache of another cluster's: boto3 on two clusters of three nodes, with TLS and
users. Words select cases."""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import crossings
import faults
import fences
import operations
from common import Pair, master_key_flags, start_with_users

from lib.report import run
from lib.s3 import S3Cluster


def body(suite):
    encrypted = master_key_flags(suite.dir, "source")
    with S3Cluster(os.path.join(suite.dir, "source"), flags=encrypted, tls=True) as source, \
            S3Cluster(os.path.join(suite.dir, "edge"), tls=True) as edge:
        start_with_users(source)
        source.key = source.add_user("admin")
        pair = Pair(source, edge).start_edge()
        for claim, case in operations.CASES + fences.CASES + faults.CASES + crossings.CASES:
            if suite.wants(claim):
                with suite.case(claim):
                    source.make_whole()
                    edge.make_whole()
                    case(pair)


if __name__ == "__main__":
    run("object-cache", body)
