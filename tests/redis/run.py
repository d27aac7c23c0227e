#!/usr/bin/env python3
"""The golden transcripts of Redis 7.0.15 replayed over TCP against a three-node cluster: once through its
leader, once through a follower. Prints every difference, counts each transcript as one test, and ends with `N passed, N failed, N skipped`."""
import glob
import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.dirname(HERE))
sys.path.insert(0, HERE)
import exchange
import transcript
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.report import expect, run


def body(suite):
    files = sorted(glob.glob(os.path.join(HERE, "golden", "*.txt")))
    # Among so many requests one may meet an election: its reply comes later then, and is the same.
    with Cluster(suite.dir, flags=["--debug-commands", *LONG_REQUEST_TIMEOUT]) as cluster:
        leader = cluster.start()
        for role, node in (("leader", leader), ("follower", cluster.followers()[0])):
            for claim, path in suite.selected((f"{os.path.basename(path)} through the {role}", path) for path in files):
                with suite.case(claim):
                    good, failures = transcript.replay(path, "127.0.0.1", node.redis_port)
                    expect(good and not failures, "\n".join(f.text for f in failures))
        if suite.wants(claim := "values go to redis-server, or come from there, and back"):
            with suite.case(claim):
                good, failures = exchange.with_redis("127.0.0.1", leader.redis_port)
                expect(good and not failures, "\n".join(failures))


if __name__ == "__main__":
    run("redis", body)
