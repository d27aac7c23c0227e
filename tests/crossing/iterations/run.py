#!/usr/bin/env python3
"""No request keeps the event loop for five million instructions (counter.py).

ONLY=REGEX selects the requests of a protocol by their names."""
import os
import re
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import counter
import of_etcd
import of_eventual
import of_kafka
import of_kafka_overdraft
import of_ledger
import of_redis
import of_s3
from known import KNOWN

from lib.protocols import FourProtocols
from lib.report import expect, run_cases

FLAGS = ["--request-timeout", "60s", "--reactors", "1", "--io", "thread"]


def count(directory, protocol, only):
    """The longest iteration of each case that has a long one."""
    flags = FLAGS + getattr(protocol, "FLAGS", [])
    with FourProtocols(directory, nodes=getattr(protocol, "NODES", 1), flags=flags) as cluster:
        node, names = cluster.node(1), []
        cluster.start()
        protocol.load(cluster)
        node.terminate()
        node.prefix = counter.prefix(directory)
        cluster.start()
        with node.client() as marker:
            for name, send in protocol.cases(cluster):
                if re.search(only, name):
                    marker.must(counter.MARK)
                    names.append(name)
                    send()
            marker.must(counter.MARK)
            for _ in range(5):  # valgrind writes only whole intervals
                marker.must("COMMAND")
        expect(node.terminate() == 0, node.log_since_start()[-600:])
    expect(names, "no case is selected")
    found = counter.long_iterations(directory, len(names) + 1)
    return {name: found[i] for i, name in enumerate(names, 1) if i in found}


def check(directory, protocol, only=""):
    directory = os.path.join(directory, f"{protocol.__name__}-{len(only)}")
    found = count(directory, protocol, os.environ.get("ONLY", only))
    long = [f"{name}: {functions.total() / 1e6:.0f} million, in "
            + ", ".join(function for function, _ in functions.most_common(5))
            for name, functions in found.items() if functions.total() > KNOWN.get(name, 0) * 1e6]
    expect(not long, "\n    ".join(long))


run_cases("iterations", [
    ("a script and a pattern yield", lambda d: check(d, of_redis, "EVAL <power>|^SSCAN")),
    ("a command with many arguments yields", lambda d: check(d, of_redis, "##")),
    ("a wide Kafka request yields", lambda d: check(d, of_kafka, "<wide>")),
    ("each Redis command yields", lambda d: check(d, of_redis)),
    ("an eventual keyspace yields", lambda d: check(d, of_eventual)),
    ("a function on a ledger yields", lambda d: check(d, of_ledger)),
    ("each etcd request yields", lambda d: check(d, of_etcd)),
    ("each Kafka request yields", lambda d: check(d, of_kafka)),
    ("wide Kafka requests yield beyond the memory budget", lambda d: check(d, of_kafka_overdraft)),
    ("each S3 request yields", lambda d: check(d, of_s3)),
])
