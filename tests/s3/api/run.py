#!/usr/bin/env python3
"""The operations of the S3 API, with boto3 and raw requests. Words select cases."""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import browsers
import buckets
import copies
import defaults
import objects
import rights
import uploads

from lib.report import run
from lib.s3 import S3Cluster


def body(suite):
    """Each case gets a bucket of its own. The users come last, because they close the cluster."""
    cases = [*objects.CASES, *uploads.CASES, *buckets.CASES, *browsers.CASES, *copies.CASES,
             *defaults.CASES, *rights.CASES]
    with S3Cluster(suite.dir, flags=["--s3-domain", "s3.test"]) as cluster:
        cluster.start()
        for number, (claim, case) in enumerate(cases):
            if not suite.wants(claim):
                continue
            with suite.case(claim):
                if case.__module__ == "rights":
                    rights.secure(cluster)
                s3 = cluster.s3()
                s3.create_bucket(Bucket=f"box{number}")
                case(cluster, s3, f"box{number}")
                cluster.wait_ready()  # fails if a node has crashed


if __name__ == "__main__":
    run("s3-api", body)
