#!/usr/bin/env python3
"""A control plane with a leader election, beside all jobs of lib/neighbours.py."""
import json
import os
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "kubernetes"))
from control_plane import CONVERGENCE, ControlPlane

from lib.neighbours import JOBS, SharedCluster, running
from lib.report import expect, run_cases, wait_until

MEMORY = 2**30
SECONDS = 600 if os.environ.get("LONG") else 60
FLAGS = ["--memory", str(MEMORY), "--memory-strict", "--request-timeout", "60s"]


def lease_of(plane):
    path = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager"
    return json.loads(plane.kubectl("get", "--raw", path).stdout or "{}").get("spec")


def terms(cluster):
    return {group["id"]: group["term"] for group in cluster.node(1).ask("/v1/local")["groups"]}


def beside_tenants(directory):
    """The controller manager exits when it loses its lease, and ControlPlane notices that."""
    with SharedCluster(f"{directory}/tenants", 3, FLAGS) as cluster, \
            ControlPlane(cluster.dir) as plane:
        cluster.start()
        cluster.quorate("rebalance", "pause")
        plane.start(cluster.endpoints(), elects=True)
        first = wait_until(lambda: lease_of(plane), "a leader", 1, CONVERGENCE)
        with running(cluster, JOBS) as rounds:
            before = terms(cluster)
            time.sleep(SECONDS)
            last, after = lease_of(plane), terms(cluster)
        peak = max(1024 * node.memory_kb("VmHWM") for node in cluster.nodes) / MEMORY
        counts = ", ".join(f"{name} {sum(each)}/{len(each)}" for name, each in rounds.items())
        print(f"    peak memory {peak:.2f} of --memory; rounds that succeeded: {counts}")
        expect(last["acquireTime"] == first["acquireTime"] and last != first,
               f"the lease is {last}")
        elected = [group for group, term in before.items() if term and after[group] != term]
        expect(not elected, f"elections in the groups {elected}")
        expect(all(any(each) for each in rounds.values()), "a job has always failed")
        expect(peak <= 1.1, f"a node has used {peak:.2f} times --memory")


if __name__ == "__main__":
    run_cases("tenants", [("a leader keeps its lease beside other tenants' jobs", beside_tenants)])
