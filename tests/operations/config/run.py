#!/usr/bin/env python3
"""Settings that cannot work are refused at once and by name, and SIGHUP never ends a node."""
import os
import signal
import sys
import tempfile

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import Cluster
from lib.report import expect, run_cases, wait_until
from lib.single import FLAGS, command, single_node
from lib.tls import Authority


def check_opens_the_files(directory):
    authority = Authority(tempfile.mkdtemp(dir=directory))
    chain, key = authority.node("1")
    user_chain, user_key = authority.user("ann")
    missing = os.path.join(authority.dir, "missing", "file")
    good = {"tls-cert": chain, "tls-key": key, "tls-ca": authority.ca, "rack": "Zürich 1",
            "audit-file": os.path.join(authority.dir, "audit.log")}

    def check(changes, end=""):
        lines = "".join(f"{name}: {value}\n" for name, value in (good | changes).items())
        return command("config", "check", "-", stdin=lines + end)

    for changes, end in ({}, ""), ({"dir": '"~"'}, ""), ({}, "---\n"):
        expect(check(changes, end)[0] == 0, f"{changes} {end}: {check(changes, end)}")
    expect(not os.path.exists(good["audit-file"]), "the check has created a file")
    files = "tls-cert tls-key tls-ca master-key-file log-file audit-file jwt-key-file"
    for changes, named in (*(({name: missing}, missing) for name in files.split()),
                           ({"tls-key": user_key}, user_key),
                           ({"tls-cert": user_chain, "tls-key": user_key}, "names no node"),
                           ({"master-key-file": chain}, "64 hex digits"), ({"dir": chain}, "--dir"),
                           ({"dir": "~"}, "line 6: YAML's null"), ({"rack": '"a\\tb"'}, "--rack"),
                           ({"rack": "ü" * 11}, "--rack"), ({"announce": "zürich"}, "--announce")):
        status, said = check(changes)
        expect(status == 1 and named in said, f"{changes}: {status} {said}")
    status, said = check({}, "---\nmemory: 1GB\n")
    expect(status == 1 and "line 7: only the first" in said, said)


def labels_are_text(directory):
    with Cluster(tempfile.mkdtemp(dir=directory), nodes=1, flags=FLAGS) as cluster:
        cluster.node(1).flags = ["--datacentre", "Zürich", "--rack", "Rack 1"]
        cluster.start()
        cluster.add_node().flags = ["--rack", "東京%2F"]
        cluster.start()
        racks = [node["rack"] for node in cluster.ask("/v1/nodes")["nodes"]]
        expect(racks == ["Zürich/Rack 1", "東京%2F"], f"{racks}")
        expect("Zürich/Rack 1" in cluster.quorate("node", "list"), "the table has another label")
        with cluster.node(1).client() as client:
            expect(repr("Zürich/Rack 1".encode()) in repr(client.must("Q.MEMBERS")), "Q.MEMBERS")


def another_value_max_cannot_join(directory):
    with Cluster(tempfile.mkdtemp(dir=directory), nodes=1, flags=FLAGS) as cluster:
        cluster.node(1).flags = ["--value-max", "1MB"]
        cluster.start()
        node = cluster.add_node()
        node.flags = ["--value-max", "2MB"]
        expect(node.start().wait_dead() == 1, "the node goes on")
        expect("--value-max 1048576" in node.log(), node.log())
        expect(len(cluster.ask("/v1/nodes")["nodes"]) == 1, "the node is a member")
        node.flags = ["--value-max", "1048576"]
        cluster.start()


def status_names_another_value_max(directory):
    """First of a founder, then of a member that is started again."""
    def wait_for_status():
        for at, named in (1, "2097152, here it is 1048576"), (3, "1048576, here it is 2097152"):
            def status(at=at):
                return command("status", node=cluster.node(at))[1]
            wait_until(lambda n=named, s=status: f"its --value-max is {n}" in s(), status,
                       every=0.2)

    def restart_third(value):
        cluster.node(3).terminate()
        cluster.node(3).flags = ["--value-max", value]
        cluster.node(3).start()

    with Cluster(tempfile.mkdtemp(dir=directory), flags=FLAGS) as cluster:
        for node in cluster.nodes:
            node.flags = ["--value-max", "2MB" if node.id == 3 else "1MB"]
            node.start()
        wait_for_status()
        restart_third("1MB")
        cluster.wait_ready()
        expect("refused" not in cluster.quorate("status"), "the warning stays")
        restart_third("2MB")
        wait_for_status()


def sighup_ends_no_node(directory):
    """The first signal comes from the master key's command, in the middle of the start."""
    key_command = f"kill -HUP $PPID; echo {'ab' * 32}"
    with single_node(directory, "--master-key-command", key_command) as node:
        wait_until(lambda: "SIGHUP" in node.log(), "the early signal is handled")
        before = node.log().count("SIGHUP")
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: node.log().count("SIGHUP") > before, "the signal is handled")
        node.process.send_signal(signal.SIGTERM)
        wait_until(lambda: node.process.send_signal(signal.SIGHUP) or not node.alive(),
                   "the node stops", every=0.001)
        expect(node.wait_dead() == 0, "SIGHUP cuts a clean stop short")


CASES = [
    ("config check opens the files that the settings name", check_opens_the_files),
    ("a rack's label is any text", labels_are_text),
    ("a node with another --value-max cannot join", another_value_max_cannot_join),
    ("status names a founder or member with another --value-max", status_names_another_value_max),
    ("SIGHUP ends no node, from its start to its stop", sighup_ends_no_node),
]

if __name__ == "__main__":
    run_cases("config", CASES)
