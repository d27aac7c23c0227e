"""The time estimate of quorate status."""
import re
import time

from fixture import connect, quorate, secured, started
from lib.patience import administer
from lib.report import aim, expect, wait_until


def drain_has_an_estimate(directory):
    with started(secured(directory, "drain", nodes=4)) as cluster:
        node, estimates = cluster.node(1), []
        cluster.make_keyspace("wide", "partitions=hash:32")
        with connect(node, "wide") as client:
            client.pipeline([("SET", f"k{n}", "x" * 4000) for n in range(2000)])
        administer(cluster, "settings", "moves-at-once=1")
        cluster.drain(4)

        def is_drained():
            found = re.search(r"about ([\d.]+) s left;", quorate(node, "status"))
            if found:
                estimates.append((time.monotonic(), float(found[1])))
            return node.ask("/v1/nodes")["nodes"][3]["state"] == "drained"
        wait_until(is_drained, "node 4 is drained", every=0.2)
        expect(estimates, "status never had an estimate")
        took, said = time.monotonic() - estimates[0][0], estimates[0][1]
        print(f"    the first estimate was {said:.1f} s, and the rest took {took:.1f} s")
        aim(max(took / said, said / took), 2, "the error of the rebalancing estimate", "times")
        wait_until(lambda: " left;" not in quorate(node, "status"), "the estimate ends", every=0.2)


CASES = [("rebalancing: status estimates the time of a drain", drain_has_an_estimate)]
