"""A cluster in two datacentres, and what the cases ask of it."""
import os
from contextlib import contextmanager

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.patience import administer
from lib.report import Failed, expect, wait_until

FLAGS = ["--memory", "128MB", *LONG_REQUEST_TIMEOUT]
FRA, NYC = {1, 2, 3}, {4, 5}


def equal(got, expected):
    expect(got == expected, f"{got!r:.500} is not {expected!r:.500}")


def with_tls(directory, nodes, flags=()):
    return Cluster(directory, nodes, [*FLAGS, *flags], tls=True)


@contextmanager
def started(cluster, far="nyc"):
    for name in ("QUORATE_USER", "QUORATE_PASSWORD"):
        os.environ.pop(name, None)
    for node in cluster.nodes:
        node.flags += ["--datacentre", "fra" if node.id in FRA else far]
    with cluster:
        cluster.start()
        wait_until(lambda: all(n["rack"] for n in cluster.ask("/v1/nodes")["nodes"]), "the labels")
        for name in ("core", "default"):
            administer(cluster, "ks", "set", name, "datacentres=fra")
            wait_for_members(cluster, name, FRA, 0)
        cluster.add_admin()
        yield cluster


def connect(node, keyspace="shop"):
    client = node.client()
    wait_until(lambda: client.call("AUTH", "admin", "password") == "OK", "admin logs in")
    wait_until(lambda: client.call("SELECT", keyspace) == "OK", f"the node has {keyspace}")
    return client


def groups(cluster, keyspace="shop"):
    return wait_until(lambda: cluster.ask(f"/v1/groups?keyspace={keyspace}"), "a map")["groups"]


def nodes_of(group, role):
    return {member["node"] for member in group["members"] if member["role"] == role}


def wait_for_members(cluster, keyspace, voters, observers, count=1):
    def are_placed():
        found = groups(cluster, keyspace)
        return len(found) == count and all(
            nodes_of(g, "voter") == voters and len(nodes_of(g, "observer")) == observers
            and g["leader-node"] and not g["operation"] for g in found) and found
    return wait_until(are_placed, lambda: f"{keyspace} is placed: {groups(cluster, keyspace)}")


def refusal(cluster, *words):
    try:
        administer(cluster, *words)
    except Failed as refused:
        return str(refused)
    raise Failed(f"{words} is not refused")


def set_all(client, value):
    equal(client.pipeline([("SET", f"k{n}", value) for n in range(100)]), ["OK"] * 100)


def wait_for_own_copy(node, value):
    """The node answers from its own replica, and has the value in every key."""
    def has_all():
        forwarded = node.metric("gateway_forwarded_total")
        replies = client.pipeline([("AT", "local", "GET", f"k{n}") for n in range(100)])
        return replies == [value] * 100 and node.metric("gateway_forwarded_total") == forwarded
    with connect(node) as client:
        wait_until(has_all, f"node {node.id} has {value}")


def files_with(node, text):
    def has_text(path):
        try:
            with open(path, "rb") as file:
                return text in file.read()
        except FileNotFoundError:
            return False
    paths = (os.path.join(top, name) for top, _, names in os.walk(node.dir) for name in names)
    return [path for path in paths if has_text(path)]
