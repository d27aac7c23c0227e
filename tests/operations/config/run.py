#!/usr/bin/env python3
"""Settings that cannot work are refused at once and by name, and SIGHUP never ends a node."""
import os
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import ADMIN_PORT, DIE_WITH_PARENT, Cluster, binary, free_offset, run_limited
from lib.report import WATCHDOG, expect, run_cases, wait_until
from lib.single import FLAGS, PASSWORD, command, require_login, single_node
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


def check_agrees_with_start(directory):
    """A state is a change of the files and of the settings of a node that has run once."""
    place = Path(tempfile.mkdtemp(dir=directory))
    home, port = place / "node", ADMIN_PORT + free_offset(1)
    good = {"dir": home / "data", "master-key-file": home / "key", "chunk-dir": home / "chunks",
            "audit-file": home / "data/audit.log", "log-file": home / "data/log", "memory": "128MB",
            "admin-port": port, "peer-port": port - 1000, "redis-port": port - 2000}

    def compare(changes, starts):
        config = place / "quorate.yaml"
        config.write_text("".join(f"{name}: {value}\n"
                                  for name, value in (good | changes).items() if value))
        before = {path: path.stat().st_mtime_ns for path in home.rglob("*")}
        status, said = command("config", "check", config)
        expect(before == {path: path.stat().st_mtime_ns for path in home.rglob("*")},
               f"{changes}: the check has written")
        with subprocess.Popen([*DIE_WITH_PARENT, binary(), "start", "--config", config], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as node:
            has_started = bool(node.stdout.readline())
            running = command("config", "check", config) if has_started else (0, "")
            node.terminate()
            refusal = node.communicate(timeout=WATCHDOG)[1]
        expect(has_started == starts == (status == 0) and running[0] == 0,
               f"{changes}: check: {said}, beside the node: {running}, start: {refusal}")

    (home / "chunks").mkdir(parents=True)
    (home / "key").write_text("ab" * 32)
    (home / "other-key").write_text("cd" * 32)
    (home / "both-keys").write_text("cd" * 32 + "\n" + "ab" * 32)
    compare({}, True)
    shutil.copytree(home, place / "saved")
    for script, changes, starts in (
            ("", {}, True),
            ("", {"master-key-file": home / "both-keys"}, True),
            ("", {"master-key-file": None, "master-key-command": f"cat {home}/key"}, True),
            ("rm data/boot data/guard", {}, True),
            ("", {"master-key-file": None}, False),
            ("", {"master-key-file": home / "other-key"}, False),
            ("", {"cluster-id": "ab" * 16}, False),
            ("", {"node": 2, "peers": f"2=127.0.0.1:{port - 1000}"}, False),
            ("", {"chunk-dir": None}, False),
            ("", {"chunk-dir": f"{home}/chunks,{home}/absent"}, False),
            ("", {"host": "192.0.2.1"}, False),
            ("rm -r chunks/*", {}, False),
            ("rm -r data/*", {}, False),
            *((f"rm data/{name}", {}, False) for name in ("identity", "keys")),
            *((f"echo damaged > data/{name}", {}, False)
              for name in ("identity", "keys", "guard", "secret", "members", "fenced"))):
        subprocess.run(["sh", "-ec", f"rm -r node; cp -r saved node; cd node; {script}"], cwd=place,
                       check=True, timeout=WATCHDOG)
        compare(changes | {"# state": repr(script)}, starts)
    with socket.create_server(("127.0.0.1", port)):
        subprocess.run(["sh", "-ec", "rm -r node; cp -r saved node"], cwd=place, check=True)
        compare({}, False)
    status, said = command("config", "check", "-", stdin=f"dir: {place}/new\nhost: 192.0.2.1\n")
    expect(status == 0 and "warning" in said, f"the file of another machine: {said}")


def profile_gives_defaults(directory):
    authority = Authority(tempfile.mkdtemp(dir=directory))
    profile = Path(authority.dir, "profile.yaml")
    with single_node(directory, *authority.node_flags("1"), tls=authority.context()) as node:
        require_login(node)
        with socket.create_server(("127.0.0.1", 0)) as closed:
            dead = closed.getsockname()[1]
        lines = (f"nodes: 127.0.0.1:{dead}, 127.0.0.1:{node.admin_port}\nuser: admin\n"
                 f"tls-ca: {os.path.basename(authority.ca)}\npassword: {PASSWORD}\n")

        def run(text, *words, encoding="utf-8"):
            profile.write_bytes(text.encode(encoding))
            done = run_limited([binary(), *words], input="",
                               env=os.environ | {"QUORATE_PROFILE": str(profile)})
            return done.returncode, done.stdout + done.stderr

        dump = os.path.join(authority.dir, "dump.rdb")
        for words in (["status"], ["feed", "default", "until=now"], ["export", dump],
                      ["import", dump, "--dir", dump + ".state"], ["sql", "SELECT 1"],
                      ["check", "--online", "--seconds", "1"]):
            expect((said := run(lines, *words))[0] == 0, f"{words}: {said}")
        said = run(lines, "user", "list", "--node", f"localhost:{node.admin_port}", "--tls-ca",
                   authority.ca)
        expect(said[0] == 0, f"with the profile's own CA: {said}")
        for encoding in "utf-8-sig", "utf-16":
            said = run(lines.replace("\n", "\r\n"), "user", "list", encoding=encoding)
            expect(said[0] == 0, f"{encoding}: {said}")
        expect(run(lines, "user", "list", "--user", "admin")[0] == 1, "--user got the password")
        for text, named in (("", "name: value"), ("user: a\n", "go together"),
                            ("nodes: a\n", "10.0.0.1:8379"), (lines * 2, "line 5"),
                            (lines + f"{PASSWORD}: 1\n", "line 5")):
            status, said = run(text, "status")
            expect(status == 2 and named in said and PASSWORD not in said, f"{text}: {said}")
        expect(run("", "help")[0] == 0, "a wrong profile hides the help")

        other = Authority(tempfile.mkdtemp(dir=directory))
        https = f"nodes: https://127.0.0.1:{node.admin_port}\nuser: admin\npassword: {PASSWORD}\n"
        for text, words, tls in (
                (lines, "node list --node http://{}", None),
                (https, "node list --node http://{}", None),
                (lines, f"import {dump} --dir {dump}.other --to redis://{{}}", None),
                (lines, "check --online --seconds 1 --node http://{}", None),
                (lines, f"node list --tls-ca {other.ca} --node {{}}", other.node("1"))):
            profile.write_text(text)
            sent = first_bytes(words, profile, tls)
            expect(sent and b"uthorization" not in sent and PASSWORD.encode() not in sent,
                   f"{words}: another server gets {sent}")


def first_bytes(words, profile, certificate):
    """What the command sends to a server of this test."""
    with socket.create_server(("127.0.0.1", 0)) as server, subprocess.Popen(
            [binary(), *words.format(f"127.0.0.1:{server.getsockname()[1]}").split()],
            env=os.environ | {"QUORATE_PROFILE": str(profile)},
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as client:
        try:
            server.settimeout(WATCHDOG)
            connection = server.accept()[0]
            if certificate:
                context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
                context.load_cert_chain(*certificate)
                connection = context.wrap_socket(connection, server_side=True)
            with connection:
                return connection.recv(4096)
        finally:
            client.kill()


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
    ("config check agrees with start in each state of a directory", check_agrees_with_start),
    ("a profile gives commands the defaults of their node, TLS and login", profile_gives_defaults),
    ("config check opens the files that the settings name", check_opens_the_files),
    ("a rack's label is any text", labels_are_text),
    ("a node with another --value-max cannot join", another_value_max_cannot_join),
    ("status names a founder or member with another --value-max", status_names_another_value_max),
    ("SIGHUP ends no node, from its start to its stop", sighup_ends_no_node),
]

if __name__ == "__main__":
    run_cases("config", CASES)
