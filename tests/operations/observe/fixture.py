"""A cluster with TLS and users that samples its metrics five times a second."""
import json
import os
from contextlib import contextmanager

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, binary, run_limited
from lib.patience import administer
from lib.report import expect, wait_until

FAST = ["--history-interval", "200ms"]
PASSWORD = "canary-admin-password"


def secured(directory, name, flags=(), nodes=3, **options):
    place = os.path.join(directory, name)
    return Cluster(place, nodes, ["--memory", "128MB", *LONG_REQUEST_TIMEOUT, *flags],
                   tls=True, **options)


@contextmanager
def started(cluster):
    for name in ("QUORATE_USER", "QUORATE_PASSWORD"):
        os.environ.pop(name, None)
    with cluster:
        cluster.start()
        cluster.add_admin(PASSWORD)
        administer(cluster, "user", "set", "default", "off")
        yield cluster


def connect(node, keyspace="default"):
    client = node.client()
    wait_until(lambda: client.call("AUTH", "admin", PASSWORD) == "OK", "admin logs in")
    wait_until(lambda: client.call("SELECT", keyspace) == "OK", f"the node has {keyspace}")
    return client


def command_line(node, *words):
    return [binary(), *words, "--node", f"{node.host}:{node.admin_port}",
            *node.cluster.command_flags]


def attempt(node, *words, user="admin"):
    return run_limited(command_line(node, *words), env=os.environ | {"QUORATE_USER": user})


def quorate(node, *words, user="admin"):
    done = attempt(node, *words, user=user)
    expect(done.returncode == 0, f"{words}: {done.returncode} {done.stdout}{done.stderr}")
    return done.stdout


def restart(node):
    node.start()
    wait_until(lambda: node.is_ready() and node.ask("/v1/config"), f"node {node.id} is ready")


def samples(node, *words):
    """Each sample as a dictionary, with its time under `at`."""
    history = json.loads(quorate(node, "metrics", "--json", *words))
    names = ["at", *(series["name"] for series in history["series"])]
    return [dict(zip(names, sample, strict=True)) for sample in history["samples"]]
