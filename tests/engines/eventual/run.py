#!/usr/bin/env python3
"""Eventual keyspaces with real nodes: long pipelines, lost disks and nodes, restarts and restores.
Ends with `N passed, N failed, N skipped`."""

import itertools
import json
import os
import sys
import threading
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import Cluster, http_get
from lib.report import expect, run_cases, wait_until
from lib.resp import Closed, RespError, encode

FLAGS = ["--request-timeout", "60s"]
EVENTUAL = ["consistency=eventual", "partitions=hash:1"]


def says(node, keyspace, *words):
    """The reply, or None while the node does not serve the keyspace."""
    try:
        with node.client() as client:
            reply = client.call(*words) if client.call("SELECT", keyspace) == "OK" else None
    except Closed:
        return None
    return None if isinstance(reply, RespError) else reply


def make_keyspace(cluster, name, *settings):
    cluster.make_keyspace(name, *settings)
    for node in cluster.nodes:
        wait_until(lambda n=node: says(n, name, "SET", "up", 1), f"node {node.id} serves {name}")


def members(cluster):
    groups = cluster.ask("/v1/groups")["groups"]
    return {g["keyspace"]: {m["node"] for m in g["members"]} for g in groups}


def pipelines_keep_their_order(directory):
    kinds = {
        "ev": EVENTUAL,
        "ca": ["consistency=causal"],
        "re": ["leader=none", "partitions=hash:1"],
    }
    steps = [(("INCR",), 1), (("SET", 7), "OK"), (("GET",), b"7"), (("DEL",), 1)]
    commands = [(w[0], f"k{i}", *w[1:]) for i in range(100) for w, _ in steps]
    with Cluster(os.path.join(directory, "pipelines"), 4, flags=FLAGS) as cluster:
        cluster.start()
        for name, settings in kinds.items():
            make_keyspace(cluster, name, *settings)
        for name, node in itertools.product(kinds, cluster.nodes):
            with node.client() as client:
                client.must("SELECT", name)
                data = b"".join(encode(*words) for words in commands)
                sender = threading.Thread(target=client.send_bytes, args=(data,))
                sender.start()
                replies = [client.receive() for _ in commands]
                sender.join()
            expect(replies == [r for _, r in steps] * 100, f"{name} at node {node.id}: {replies}")


def empty_replica_is_not_ready(directory):
    with Cluster(os.path.join(directory, "empty"), flags=FLAGS) as cluster:
        cluster.start()
        make_keyspace(cluster, "ev", *EVENTUAL)
        first, second, empty = cluster.nodes
        expect(says(first, "ev", "AT", "w=all", "SET", "k", "v") == "OK", "the key is written")
        wait_until(lambda: says(empty, "ev", "AT", "local", "GET", "k"), "node 3 has the key")

        empty.kill9()
        expect(says(first, "ev", "SET", "late", "v") == "OK", "a write goes on without node 3")
        wait_until(lambda: first.metric("replication_lag_ms") > 0, "the lag is measured")
        expect(first.metric("eventual_unconfirmed_changes") > 0, "no change is unconfirmed")

        # With write=2 of 3 the empty replica needs both others, and one of them is paused.
        empty.wipe()
        second.pause()
        empty.start()
        wait_until(lambda: (empty.ask("/v1/local") or {}).get("resyncing"), "node 3 resyncs")
        expect(http_get(empty.host, empty.admin_port, "/readyz")[0] == 503, "node 3 is ready")
        expect(empty.metric("replicas_resyncing") > 0, "the metric shows no resync")
        expect("not resynced yet" in cluster.quorate("status"), "status shows no resync")

        second.resume()
        wait_until(empty.is_ready, "node 3 is ready")
        expect(says(empty, "ev", "AT", "local", "MGET", "k", "late") == [b"v"] * 2, "keys lack")


def last_replica_is_copied(directory):
    with Cluster(os.path.join(directory, "last"), flags=FLAGS) as cluster:
        cluster.start()
        cluster.quorate("rebalance", "pause")  # the new nodes get no other replicas
        pair = []
        for _ in range(2):
            pair.append(cluster.add_node().start().id)
            cluster.wait_ready()
        make_keyspace(cluster, "ev", *EVENTUAL)
        expect(members(cluster)["ev"] > set(pair), f"the replicas are on {members(cluster)}")
        expect(says(cluster.node(1), "ev", "AT", "w=all", "SET", "k", "v") == "OK", "it is written")
        for number in pair:
            cluster.node(number).kill9()
            cluster.quorate("node", "remove", str(number), "--force")
        cluster.quorate("rebalance", "resume")
        left = {node.id for node in cluster.nodes} - set(pair)
        wait_until(lambda: members(cluster)["ev"] == left, "the keyspace has three replicas")
        for number in left:
            node = cluster.node(number)
            wait_until(lambda n=node: says(n, "ev", "AT", "local", "GET", "k") == b"v", "a copy")


def node_serves_alone_after_a_restart(directory):
    key = os.path.join(directory, "master-key")
    with open(os.open(key, os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
        file.write(os.urandom(32).hex())
    sizes = []
    for name, flags in (("plain", []), ("encrypted", ["--master-key-file", key])):
        with Cluster(os.path.join(directory, name), flags=FLAGS + flags) as cluster:
            cluster.start()
            joined = cluster.add_node().start()
            cluster.wait_ready()
            make_keyspace(cluster, "shopping", *EVENTUAL, "read=1", "write=1", "replicas=4")
            alone = (cluster.node(1), joined)
            for node in alone:
                path = Path(node.dir, "map")
                wait_until(path.exists, "the map is saved")
                if flags:  # the addresses may be shorter, but by less than the keyspace's rows
                    wait_until(lambda p=path: p.stat().st_size > min(sizes) - 50, "the map grows")
                    expect(b"shopping" not in path.read_bytes(), "the map is encrypted")
                else:
                    wait_until(lambda p=path: b"shopping" in p.read_bytes(), "the map is current")
                    sizes.append(path.stat().st_size)
            cluster.kill_all()
            for node in alone:
                node.start()
                wait_until(lambda n=node: says(n, "shopping", "SET", "k", 1), "it serves alone")
                node.kill9()


def largest_values_are_restored(directory):
    values = {"largest": b"x" * (64 << 10), "small": b"y"}
    fields = [word for i in range(3000) for word in (f"field{i}", "v")]
    flags = [*FLAGS, "--value-max", "64KB"]
    backup = os.path.join(directory, "backup")
    with Cluster(os.path.join(directory, "source"), flags=flags) as cluster:
        cluster.start()
        make_keyspace(cluster, "ev", *EVENTUAL)
        for key, value in values.items():
            expect(says(cluster.node(1), "ev", "SET", key, value) == "OK", f"{key} is written")
        expect(says(cluster.node(1), "ev", "HSET", "hash", *fields) == 3000, "the hash is written")
        expect(says(cluster.node(1), "ev", "INCRBY", "count", 5) == 5, "the counter is written")
        cluster.quorate("backup", backup)
    with open(os.path.join(backup, "manifest.json")) as file:
        manifest = json.load(file)["manifest"]
    expect(manifest["format"] == 5, "programs of level 2 would accept this backup")
    with Cluster(os.path.join(directory, "target"), flags=flags) as cluster:
        cluster.start()
        cluster.quorate("restore", backup)
        node = cluster.node(1)
        for key, value in {**values, "count": b"5"}.items():
            expect(says(node, "ev", "GET", key) == value, f"{key} is not restored")
        expect(says(node, "ev", "HLEN", "hash") == 3000, "the hash is not restored")


CASES = [
    ("a pipeline keeps its order at every node", pipelines_keep_their_order),
    ("a node is not ready while its replica is empty", empty_replica_is_not_ready),
    ("the last replica is copied when the other nodes are removed", last_replica_is_copied),
    ("a node that restarts alone serves its replica", node_serves_alone_after_a_restart),
    ("values of the maximum size are restored", largest_values_are_restored),
]

if __name__ == "__main__":
    run_cases("eventual", CASES)
