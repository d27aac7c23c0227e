#!/usr/bin/env python3
"""Values of every encoding go between Quorate and each Redis and Valkey by DUMP and RESTORE."""

import os
import sys

TESTS = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[:0] = [TESTS, os.path.join(TESTS, "redis")]
import exchange  # noqa: E402
from lib import peers  # noqa: E402
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster  # noqa: E402
from lib.report import Suite, expect, run  # noqa: E402


def body(suite: Suite) -> None:
    with Cluster(suite.dir, nodes=1, flags=LONG_REQUEST_TIMEOUT) as cluster:
        cluster.start()
        port = cluster.leader().redis_port
        for server in peers.SERVERS:
            with suite.case(f"values are exchanged with {server}"):
                passed, failures = exchange.with_redis("127.0.0.1", port, server)
                expect(passed and not failures, "\n    ".join(failures))


if __name__ == "__main__":
    run("exchange", body)
