#!/usr/bin/env python3
"""Nodes right after their start: what `/readyz` promises, and admin routes before a node has the
cluster map. Ends with `N passed, N failed, N skipped`."""
import http.client
import os
import re
import sys
import threading
from functools import partial

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, http_get
from lib.report import WATCHDOG, expect, run_cases, wait_until
from lib.resp import Closed


def request(node, method, path):
    """The status of the answer."""
    connection = http.client.HTTPConnection(node.host, node.admin_port, timeout=WATCHDOG)
    try:
        connection.request(method, path)
        answer = connection.getresponse()
        answer.read()
        return answer.status
    finally:
        connection.close()


def readiness(node):
    """(status, text) of /readyz, or None while the port is closed."""
    try:
        return http_get(node.host, node.admin_port, "/readyz")
    except OSError:
        return None


def connect(node):
    try:
        return node.client()
    except Closed:
        return None


def first_commands_are_served(directory):
    with Cluster(os.path.join(directory, "first"), 1, flags=LONG_REQUEST_TIMEOUT) as cluster:
        node = cluster.node(1).start()
        with wait_until(lambda: connect(node), "the port is open", every=0.001) as client:
            replies = client.pipeline([("INFO", "cluster"), ("SET", "k", "v"),
                                       ("CONFIG", "SET", "notify-keyspace-events", "Ex"),
                                       ("ACL", "SETUSER", "app")])
            expect(replies[1:] == ["OK"] * 3, f"the first commands are answered {replies[1:]}")
            cluster.wait_ready()
            expect(client.call("INFO", "cluster") == replies[0], "INFO cluster has changed")


def ready_node_has_caught_up(directory):
    with Cluster(os.path.join(directory, "missed"), flags=LONG_REQUEST_TIMEOUT) as cluster:
        cluster.start()
        late = cluster.node(3)
        for turn in range(3):
            late.kill9()
            cluster.make_keyspace(f"shop{turn}")
            with cluster.node(1).client() as client:
                client.must("ACL", "SETUSER", f"app{turn}", "on", ">secret", "allcommands", "~*")
            late.start()
            wait_until(late.is_ready, "the restarted node is ready", every=0.001)
            with late.client() as client:
                client.must("SELECT", f"shop{turn}")
                client.must("HSET", "cart", "apples", 3)
                client.must("AUTH", f"app{turn}", "secret")


def joined_node_takes_replicas(directory):
    with Cluster(os.path.join(directory, "joined"), flags=LONG_REQUEST_TIMEOUT) as cluster:
        cluster.start()
        joined = cluster.add_node().start()
        wait_until(joined.is_ready, "the new node is ready", every=0.001)
        states = {row["id"]: row["state"] for row in joined.ask("/v1/nodes")["nodes"]}
        expect(states[4] == states[1], f"the cluster map has the nodes as {states}")


def admin_routes(node):
    """(method, path) of every route, from the list that the node gives for an unknown path."""
    _, text = http_get(node.host, node.admin_port, "/none")
    listed = re.findall(r"^  (GET|POST) +(/\S*)", text, re.M)
    expect(("GET", "/metrics") in listed, f"the routes are {listed}")
    return listed


def applied(node):
    return {group["id"]: group["applied"] for group in node.ask("/v1/local")["groups"]}


def has_applied(node, target):
    return all(index >= target.get(group, 0) for group, index in applied(node).items())


def write_checkpoint(cluster, node):
    """A ready node may have its map from another node, while its own replica is still empty."""
    for target in [applied(other) for other in cluster.nodes]:
        wait_until(partial(has_applied, node, target), "the node has applied as much as the others")
    with node.client() as client:
        wait_until(lambda: "started" in str(client.call("BGREWRITEAOF")), "a checkpoint begins")
        wait_until(lambda: b"aof_rewrite_in_progress:0" in client.must("INFO", "persistence"),
                   "the checkpoint ends")


def routes_answer_without_a_map(directory):
    with Cluster(os.path.join(directory, "routes")) as cluster:
        cluster.start()
        node = cluster.node(1)
        write_checkpoint(cluster, node)  # without any map, a node refuses most routes
        cluster.make_keyspace("shop", "partitions=hash:2")
        cluster.make_keyspace("carts", "consistency=eventual")
        wait_until(lambda: node.ask("/v1/keyspaces/carts"), "node 1 knows both keyspaces")
        routes = admin_routes(node)
        groups = [str(group["id"]) for group in node.ask("/v1/groups")["groups"]]
        wait_until(lambda: len(node.ask("/v1/local")["groups"]) == len(groups),
                   "node 1 has every replica")
        cluster.kill_all()

        node.flags = ["--request-timeout", "100ms"]  # most routes wait for the missing quorum
        node.start()
        status, text = wait_until(lambda: readiness(node), "the admin port is open")
        expect(status == 503, f"a node without a quorum answers /readyz with {status}: {text}")
        expect(request(node, "POST", "/v1/backup/hold?id=1&for-ms=1") < 500, "a backup is held")
        for method, route in routes:
            for name in ["shop", "carts", *groups] if "*" in route else [""]:
                request(node, method, route.replace("*", name))
                expect(node.alive(), f"{method} {route} has ended the node")
        expect(request(node, "GET", "/metrics") == 200, "/metrics is served")


def routes_answer_during_splits(directory):
    with Cluster(os.path.join(directory, "splits"), flags=LONG_REQUEST_TIMEOUT) as cluster:
        cluster.start()
        cluster.make_keyspace("shop", "partitions=hash:1")
        done, failures = threading.Event(), []

        def keep_asking(node):
            try:
                while not done.is_set():
                    request(node, "POST", "/v1/backup/hold?id=1&for-ms=1")
                    request(node, "POST", "/v1/backup/end")
                    request(node, "GET", "/metrics")
            except (OSError, http.client.HTTPException) as error:
                failures.append(f"node {node.id}: {error!r}")

        def has_split_enough():
            expect(not failures, f"a node stopped answering: {failures}")
            groups = cluster.ask("/v1/groups?keyspace=shop")["groups"]
            if len(groups) < 6:  # refused while the group's previous split is under way
                request(cluster.node(1), "POST", f"/v1/groups/{groups[0]['id']}/split")
            return len(groups) >= 6

        askers = [threading.Thread(target=keep_asking, args=(node,)) for node in cluster.nodes]
        for asker in askers:
            asker.start()
        try:
            wait_until(has_split_enough, "the keyspace has six partitions", every=0.1)
        finally:
            done.set()
            for asker in askers:
                asker.join(WATCHDOG)
        expect(not failures, f"a node stopped answering: {failures}")


CASES = [
    ("a new node serves ACL and CONFIG as soon as it serves SET", first_commands_are_served),
    ("a ready node knows users and keyspaces made while it was down", ready_node_has_caught_up),
    ("a node that joins is ready when the cluster counts on it", joined_node_takes_replicas),
    ("a restarted node without a quorum survives every admin route", routes_answer_without_a_map),
    ("nodes survive scrapes and backups while partitions split", routes_answer_during_splits),
]

if __name__ == "__main__":
    run_cases("startup", CASES)
