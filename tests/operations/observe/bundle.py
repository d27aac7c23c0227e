"""quorate bundle and quorate status --bundle."""
import base64
import io
import json
import os
import re
import signal
import socket
import subprocess
import tarfile
from pathlib import Path

from fixture import FAST, PASSWORD, attempt, connect, quorate, secured, started
from lib.cluster import EXTRA_PORT, binary, run_limited
from lib.patience import administer
from lib.report import WATCHDOG, expect, wait_until

BOUNDARY, MASTER_KEY = "canary-boundary", "5ec2e7" + "ab" * 29
HASH = re.compile("#[0-9a-f]{16}")


def documents(path):
    with tarfile.open(path) as archive:
        return {member.name.removeprefix("quorate-bundle/").removesuffix(".json"):
                archive.extractfile(member).read().decode() for member in archive}


def offline(*words):
    return run_limited([binary(), *words])


def report_violation(node):
    subprocess.run(["curl", "-sSf", "-o", os.devnull, "--cacert", node.cluster.command_flags[1],
                    "-u", f"admin:{PASSWORD}", "-d", "key=canary-violated&text=read canary-value",
                    f"https://{node.host}:{node.admin_port}/v1/alerts"], check=True)


def plant_canaries(cluster, origin):
    """Returns the secrets that the cluster chose. Checks that the node shows each canary."""
    node = cluster.node(1)
    administer(cluster, "settings", "merge-bytes=0")
    cluster.make_keyspace("shop", "partitions=range", "description=canary-description")
    cluster.make_keyspace("cached")
    administer(cluster, "origin", "set", "cached", f"url=http://{origin}/canary-url/$key")
    administer(cluster, "user", "set", "canary-user", "on", ">canary-password", "~canary-rule:*")
    key = json.loads(quorate(node, "user", "key", "create", "canary-user", "--json"))

    def is_split():
        groups = node.ask("/v1/groups?keyspace=shop")["groups"]
        if len(groups) == 1:
            attempt(node, "group", "split", str(groups[0]["id"]), f"at={BOUNDARY}")
        return len(groups) == 2 and not any(g["operation"] for g in groups)
    wait_until(is_split, "the keyspace is split", every=0.2)
    report_violation(node)
    with connect(node, "cached") as client:
        client.call("GET", "canary-missed")
    with connect(node, "shop") as client:
        client.call("AUTH", "canary-stranger", "canary-guess")
        client.must("CLIENT", "SETNAME", "canary-client")
        client.must("CONFIG", "SET", "slowlog-log-slower-than", 0)
        client.must("SET", "canary-slow", "canary-value")
        client.must("DEBUG", "LOG", "canary-debug")
        expect("canary-slow" in repr(client.call("SLOWLOG", "GET")), "the slow log has a canary")
        wait_until(lambda: client.pipeline([("GET", "canary-hot")] * 3000)
                   and "canary-hot" in str(node.ask("/v1/hot-keys")), "a key is hot")
    for path, canary in (("logs", "canary-violated"), ("logs", "canary-debug"),
                         ("groups", BOUNDARY), ("config", MASTER_KEY),
                         ("keyspaces", "canary-description")):
        expect(canary in str(node.ask(f"/v1/{path}")), f"/v1/{path} lacks {canary}")
    with open(os.path.join(node.dir, "secret"), encoding="ascii") as file:
        return [key["id"], key["secret"], *re.findall("[0-9a-f]{32,}", file.read())]


def expect_no_canary(found, secrets):
    texts = ["canary", "$argon2", MASTER_KEY, *secrets]
    texts += [form for text in texts for form in
              (text.encode().hex(), base64.b64encode(text.encode()[:6]).decode())]
    for name, content in found.items():
        json.loads(content)
        leaked = [text for text in texts if text in content]
        expect(not leaked, f"{name} has {leaked}")


def has_no_canary(directory):
    cluster = secured(directory, "canaries", [*FAST, "--debug-commands", "on",
                                              "--master-key-command", f"echo {MASTER_KEY}"],
                      extra_ports=1)
    origin = f"127.0.0.1:{EXTRA_PORT + cluster.offset}"
    cluster.flags += ["--origin-http", origin]
    with started(cluster):
        node, path = cluster.node(1), os.path.join(cluster.dir, "out.tar.gz")
        secrets = plant_canaries(cluster, origin)
        expect(len(secrets) > 2, "the cluster has a secret")
        expect("3 of 3 nodes" in quorate(node, "bundle", path), "all nodes answer")
        found = documents(path)
        expect_no_canary(found, [*secrets, origin])
        expect(not json.loads(found["manifest"])["missing"], found["manifest"])
        expect(len(found) == 7 + 3 * 9, f"{[*found]}")
        expect(json.loads(found["node-2/history-fine"])["samples"], "it has the history")
        expect(json.loads(found["node-2/config"])["version"], "it has the version")
        expect("consistency violation #" in found["node-1/logs"], "it has the violation")
        expect(HASH.search(found["node-1/hot-keys"]), "it has the hot key")
        unlisted = [line for name in ("node-1/logs", "node-2/logs", "node-1/events")
                    for line in re.findall(r'\{[^{]*"text":"#[^}]*', found[name])]
        expect(not unlisted, f"ordinary messages are not on the allow-list: {unlisted}")

        def boundary(groups):
            left, right = (g for g in json.loads(groups)["groups"] if g["keyspace"] == "shop")
            expect(left["to"] == right["from"] and HASH.fullmatch(left["to"]), f"{left} {right}")
            return left["to"]
        administer(cluster, "user", "set", "watcher", "on", f">{PASSWORD}", "role=operator")
        os.remove(path)
        result = json.loads(quorate(node, "bundle", path, "--json", user="watcher"))
        expect({m["document"] for m in result["missing"]} == {"logs"}, f"{result}")
        expect(boundary(found["groups"]) != boundary(documents(path)["groups"]), "the salt is new")

        node.kill9()
        os.remove(path)
        expect(offline("bundle", path, "--dir", node.dir).returncode == 0, "--dir needs no key")
        expect_no_canary(documents(path), secrets)


def without_a_quorum(directory):
    with started(secured(directory, "outage", FAST)) as cluster:
        node, dead, path = cluster.node(1), cluster.node(3), os.path.join(cluster.dir, "out.tar.gz")

        def is_healthy():
            Path(path).unlink(missing_ok=True)
            quorate(node, "bundle", path)
            return "no warnings" in offline("status", "--bundle", path).stdout
        wait_until(is_healthy, "a bundle shows a healthy cluster", every=0.2)
        cluster.node(2).kill9()
        dead.kill9()

        def warnings(text):
            return re.sub(r"[\d.]+ (ms|s)\b", "", text.partition("warnings:")[2])

        def agrees():
            os.remove(path)
            done = attempt(node, "bundle", path, "--dir", dead.dir)
            expect(done.returncode == 0 and "1 of 3 nodes" in done.stdout and
                   all(f"node {n} is left out" in done.stderr for n in (2, 3)), f"{done}")
            judged = warnings(offline("status", "--bundle", path).stdout)
            return "silent" in judged and judged == warnings(quorate(node, "status"))
        wait_until(agrees, "the bundle has the warnings of the cluster", every=0.2)
        found = {name: json.loads(text) for name, text in documents(path).items()}
        expect([(m["node"], m["error"]) for m in found["manifest"]["missing"]]
               == [(2, "UNREACHABLE"), (3, "UNREACHABLE")], f"{found['manifest']}")
        expect(found["directory/directory"]["node"] == 3 and found["directory/events"]["events"]
               and found["directory/history-fine"]["samples"], "the dead node's directory is read")
        state = json.loads(offline("status", "--bundle", path, "--json").stdout)
        expect(state["groups"] == found["groups"], "--json prints the documents")
        bad_files_are_refused(cluster, path)


def bad_files_are_refused(cluster, path):
    def refused(text, *words):
        done = offline(*words)
        expect(done.returncode == 1 and text in done.stderr, f"{words}: {done}")
    other = os.path.join(cluster.dir, "other.tar.gz")
    subprocess.run(["tar", "-xzf", path, "-C", cluster.dir], check=True)
    subprocess.run(["tar", "-czf", other, "-C", cluster.dir, "./quorate-bundle"], check=True)
    original, repacked = (offline("status", "--bundle", each).stdout for each in (path, other))
    expect(original == repacked, "a bundle that tar has packed again is read")
    with open(path, "rb") as file:
        whole = file.read()
    wrong_checksum = whole[:-6] + bytes([whole[-6] ^ 1]) + whole[-5:]
    for content in (b"", b"text\n" * 200, whole[:-4], wrong_checksum):
        with open(other, "wb") as file:
            file.write(content)
        refused("damaged", "status", "--bundle", other)
    refused("No such file", "status", "--bundle", other + "x")
    refused("cannot write", "bundle", os.path.join(other, "x"))
    with tarfile.open(other, "w:gz", compresslevel=1) as archive:
        member = tarfile.TarInfo("quorate-bundle/manifest.json")
        numbers = b"[" + b"0," * 30_000_000 + b"0]"
        member.size = len(numbers)
        archive.addfile(member, io.BytesIO(numbers))
    refused("30 million values", "status", "--bundle", other)
    os.remove(other)
    expect(offline("bundle", other, "--dir", cluster.node(3).dir).returncode == 0, "--dir alone")
    expect(os.stat(other).st_mode & 0o077 == 0, "only the owner can read a bundle")
    refused("made with --dir", "status", "--bundle", other)
    link, new = os.path.join(cluster.dir, "link"), os.path.join(cluster.dir, "new.tar.gz")
    os.symlink(new, link)
    before = sorted(os.listdir(cluster.dir))
    for existing in (path, link, cluster.dir):
        refused("already exists", "bundle", existing, "--dir", cluster.node(3).dir)
    refused("not a node's data directory", "bundle", new, "--dir", cluster.dir)
    refused("cannot connect", "bundle", new, "--node", f"127.0.0.1:{cluster.node(3).admin_port}")
    expect(sorted(os.listdir(cluster.dir)) == before and Path(path).read_bytes() == whole,
           "a failed command leaves the files alone")


def interrupted(directory):
    place = os.path.join(directory, "interrupted")
    os.mkdir(place)
    for number in (signal.SIGINT, signal.SIGKILL):
        with socket.create_server(("127.0.0.1", 0)) as silent, subprocess.Popen(
                [binary(), "bundle", os.path.join(place, "out.tar.gz"),
                 "--node", f"127.0.0.1:{silent.getsockname()[1]}"]) as command:
            silent.settimeout(WATCHDOG)
            with silent.accept()[0]:
                command.send_signal(number)
                command.wait()
        expect(not os.listdir(place), f"{number.name} leaves {os.listdir(place)}")


CASES = [
    ("bundle: no canary key, value or password is in it", has_no_canary),
    ("bundle: it needs no quorum, and status judges it offline", without_a_quorum),
    ("bundle: an interrupted command leaves no file", interrupted),
]
