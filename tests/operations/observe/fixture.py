"""A cluster with TLS and users that samples its metrics five times a second."""
import json
import os
from contextlib import contextmanager

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, binary, run_limited
from lib.patience import administer
from lib.protocols import FourProtocols
from lib.report import expect, wait_until

FAST = ["--history-interval", "200ms"]
PASSWORD = "canary-admin-password"


def secured(directory, name, flags=(), nodes=3, kind=Cluster, **options):
    place = os.path.join(directory, name)
    return kind(place, nodes, ["--memory", "128MB", *LONG_REQUEST_TIMEOUT, *flags],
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


def with_all_protocols(directory, name, flags=(), nodes=3):
    return secured(directory, name, flags, nodes, FourProtocols)


@contextmanager
def serving(cluster):
    """Starts the cluster, with the topic `orders` and the bucket `photos`."""
    with started(cluster):
        administer(cluster, "settings", "chunk-groups=4")
        cluster.make_keyspace("etcd", "model=etcd", f"replicas={len(cluster.nodes)}")
        cluster.make_keyspace("photos", "model=bucket", f"replicas={len(cluster.nodes)}")
        made = json.loads(quorate(cluster.node(1), "user", "key", "create", "admin", "--json"))
        cluster.user = f"admin:{PASSWORD}"
        cluster.key = (made["id"], made["secret"])
        cluster.create_topic("orders", partitions=3, replicas=len(cluster.nodes))
        for node in cluster.nodes:
            wait_until(lambda n=node: cluster.raw("HEAD", "/photos", at=n).status == 200,
                       f"node {node.id} knows the access key")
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
