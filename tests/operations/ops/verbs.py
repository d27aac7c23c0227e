"""The verbs of `quorate` against a cluster, as an operator calls them."""
import json
import os
import subprocess
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import DIE_WITH_PARENT, LONG_REQUEST_TIMEOUT, Cluster, binary
from lib.report import WATCHDOG, expect, wait_until


def quorate(*words, node=None, program=None):
    """Run to the end: (exit status, what it printed, what it complained)."""
    at = ["--node", f"127.0.0.1:{node.admin_port}"] if node else []
    done = subprocess.run(DIE_WITH_PARENT + [program or binary(), *words, *at], capture_output=True, text=True,
                          timeout=WATCHDOG, stdin=subprocess.DEVNULL, check=False)
    return done.returncode, done.stdout, done.stderr


def asked(*words, node):
    """Run with --json; the answer."""
    code, out, complaint = quorate(*words, "--json", node=node)
    expect(code == 0, f"quorate {' '.join(words)}: {code} {out} {complaint}")
    return json.loads(out)


def done(*words, node):
    code, out, complaint = quorate(*words, node=node)
    expect(code == 0, f"quorate {' '.join(words)}: {code} {out} {complaint}")
    return out


def has_map(node):
    return quorate("ks", "list", node=node)[0] == 0


def start(directory, nodes=3, flags=()):
    cluster = Cluster(directory, nodes, flags=[*LONG_REQUEST_TIMEOUT, *flags])
    cluster.start()
    for n in cluster.nodes:
        wait_until(lambda n=n: has_map(n), f"node {n.id} has the map")
    return cluster


def led(node, keyspace):
    code, out, _ = quorate("group", "list", keyspace, "--json", node=node)
    groups = json.loads(out)["groups"] if code == 0 else []
    return groups and all(g["leader-node"] for g in groups)


def make_keyspace(node, name, *settings):
    """Its number, when every node knows that all its groups are led."""
    node.cluster.make_keyspace(name, *settings)
    for n in node.cluster.nodes:
        wait_until(lambda n=n: led(n, name), f"node {n.id} knows the leaders of {name}")
    return asked("ks", "show", name, node=node)["keyspace"]["id"]
