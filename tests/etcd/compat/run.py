#!/usr/bin/env python3
"""The etcd API against etcd itself, its robustness tests and other clients. Words on the command
line select the cases whose claims contain them. SEED=7 chooses other requests and faults."""
import json
import os
import random
import shutil
import sys
import tempfile
import time
from functools import partial
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import kv
import watch
from locks import cancelled_in_flight, elections, lease_permissions, locks, on_new_cluster, renewals
from transcript import same_output

from lib.etcd import (
    PEERS,
    EtcdApiCluster,
    RealEtcd,
    cluster_under_test,
    expect_line,
    finish,
    locked,
    program,
)
from lib.install import install
from lib.report import expect, run_cases, wait_until

HERE = Path(__file__).resolve().parent
SEED = int(os.environ.get("SEED", "1"))
SCALE = 10 if os.environ.get("LONG") else 1
FENCED_CLIENTS = 50


def fresh(directory):
    return tempfile.mkdtemp(dir=directory)


def random_requests(directory):
    with cluster_under_test(fresh(directory)) as ours, RealEtcd(fresh(directory), 1) as etcd:
        ours.start()
        etcd.start()
        leader = ours.etcd_leader()
        follower = next(node for node in ours.nodes if node is not leader)
        words = [program("client"), "compare", etcd.endpoints(), str(SEED), str(25 * SCALE)]
        with ours.running(words, at=follower) as client:
            print(f"    seed {SEED}: {finish(client)}")


def wait_for_writes(cluster, count):
    def revision():
        done = cluster.try_etcdctl("-w", "json", "get", "any")
        return 0 if done.returncode else json.loads(done.stdout)["header"]["revision"]

    first = wait_until(revision, "a read")
    wait_until(lambda: revision() >= first + count, f"{count} more writes", 0.3)


def robustness(traffic, directory):
    choice, checker = random.Random(SEED), program("robustness")
    with cluster_under_test(fresh(directory), progress_interval="200ms") as cluster:
        cluster.start()
        history = os.path.join(cluster.dir, "history")
        with cluster.running([checker, traffic, history]) as client:
            expect_line(client, "running")
            for fault in range(6 * SCALE):
                wait_for_writes(cluster, 100)
                node = cluster.etcd_leader() if fault % 3 < 2 else choice.choice(cluster.nodes)
                if fault % 2:
                    node.pause()
                    time.sleep(choice.uniform(0.5, 3))
                    node.resume()
                else:
                    node.kill9()
                    wait_for_writes(cluster, 50)
                    cluster.start()
            wait_for_writes(cluster, 100)
            print(f"    {finish(client)}")


def fencing(directory):
    """The two runs mostly wait for leases to end, so they run side by side."""
    words = [program("client"), "fence", str(FENCED_CLIENTS)]
    with (EtcdApiCluster(fresh(directory), settings=["require-fence=writer"]) as fenced,
          EtcdApiCluster(fresh(directory), 1) as plain):
        fenced.start()
        plain.start()
        done = fenced.try_etcdctl("put", "resource", "0")
        expect(done.returncode and "fenc" in done.stderr, f"a write without a token: {done}")
        with fenced.running([*words, "with"]) as safe, plain.running([*words, "without"]) as unsafe:
            counts = json.loads(finish(safe)), json.loads(finish(unsafe))
    print(f"    with fencing {counts[0]}, without {counts[1]}")
    expect(counts[0] == {"violations": 0, "refused": FENCED_CLIENTS}, "an older token won")
    expect(counts[1]["violations"] >= FENCED_CLIENTS, "the test does not show the violation")


def python_client():
    place = PEERS / "etcd-python"
    with locked(place):
        install([sys.executable, "-m", "venv", str(place)])
        install([f"{place}/bin/pip", "install", "-q", "--no-compile", "etcd3==0.12.0",
                 "protobuf==3.20.3", "etcd3gw==2.8.0"])
    return [f"{place}/bin/python", f"{HERE}/python_client.py"]


def node_client():
    place = PEERS / "etcd-node"
    with locked(place):
        install(["npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", str(place),
                 "etcd3@1.1.2"])
        return ["node", shutil.copy(HERE / "node_client.js", place)]


def go_packages():
    return [program("packages")]


def usual_program(installed, directory):
    words = installed()
    with cluster_under_test(fresh(directory)) as cluster:
        cluster.start()
        with cluster.running(words, at=cluster.node(2)) as client:
            expect_line(client, "ok")
            finish(client)


if __name__ == "__main__":
    run_cases("etcd-compat", [
        ("random requests get etcd's replies, errors and events", random_requests),
        ("etcdctl prints what it prints with etcd", same_output),
        *kv.CASES,
        *watch.CASES,
        ("etcd's robustness traffic is linearizable under kills and pauses",
         partial(robustness, "etcd")),
        ("Kubernetes' robustness traffic is linearizable under kills and pauses",
         partial(robustness, "kubernetes")),
        ("the Lock service grants a lock in order", partial(on_new_cluster, locks)),
        ("a call that ends before its key is written leaves no key", cancelled_in_flight),
        ("the Election service reports every leader and value", partial(on_new_cluster, elections)),
        ("a Lease stream answers every renewal in order", partial(on_new_cluster, renewals)),
        ("a Lease call needs permission for its keys", partial(on_new_cluster, lease_permissions)),
        ("the packages of the Go client work", partial(usual_program, go_packages)),
        ("the Python clients run their usual programs", partial(usual_program, python_client)),
        ("the Node client runs its usual programs", partial(usual_program, node_client)),
        ("with fencing no older token wins, and without it one does", fencing),
    ])
