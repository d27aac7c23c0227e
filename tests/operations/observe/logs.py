"""quorate logs."""
import json
import os
import subprocess

from fixture import (
    PASSWORD,
    attempt,
    command_line,
    connect,
    quorate,
    restart,
    secured,
    serving,
    started,
    with_all_protocols,
)
from lib.cluster import DIE_WITH_PARENT, binary, run_limited
from lib.patience import administer
from lib.report import expect, wait_until


def mark(node, *texts):
    with connect(node) as client:
        for text in texts:
            client.must("DEBUG", "LOG", text)


def marks(lines):
    found = [json.loads(line) for line in lines.splitlines() if line.endswith("}")]
    return [(line["node"], line["text"].split(": ")[1]) for line in found
            if line["text"].startswith("DEBUG LOG")]


def merged_with_a_right(directory):
    with started(secured(directory, "logs", ["--debug-commands", "on"])) as cluster:
        first = cluster.node(1)
        administer(cluster, "user", "set", "watcher", "on", f">{PASSWORD}", "role=operator")
        with connect(first) as client:
            client.must("ACL", "SETUSER", "logger", "on", f">{PASSWORD}", "+admin.logs")
        for node in cluster.nodes:
            wait_until(lambda n=node: attempt(n, "logs", user="logger").returncode == 0, "the user")
            mark(node, f"from-{node.id}")
        lines = quorate(first, "logs", "--json", user="logger")
        expect(sorted(marks(lines)) == [(n, f"from-{n}") for n in (1, 2, 3)], lines)
        times = [json.loads(line)["time"] for line in lines.splitlines()]
        expect(times == sorted(times), "lines are in the order of their time")
        expect(not marks(quorate(first, "logs", "--json", "--since", "0s")), "--since selects")

        refused = attempt(first, "logs", user="watcher")
        expect(refused.returncode == 1 and "+admin.logs" in refused.stderr and not refused.stdout,
               f"{refused}")
        expect(attempt(first, "status", user="logger").returncode == 1, "the right gives no more")
        expect(first.ask("/v1/nodes/2/relay?path=/v1/logs") is None, "a relay needs less right")

        mark(first, "\x9b2J é")
        expect(r"LOG: \u009b2J é" in quorate(first, "logs"), "text stays text")
        mark(first, *(f"{n}-{'x' * 200}" for n in range(2000)))
        done = attempt(first, "logs", "--json")
        expect("node 1 has overwritten" in done.stderr and (1, "from-1") not in marks(done.stdout)
               and (2, "from-2") in marks(done.stdout), done.stderr)


def follows_through_a_kill(directory):
    with started(secured(directory, "follow", ["--debug-commands", "on"])) as cluster:
        first, second = cluster.node(1), cluster.node(2)
        path, expected = os.path.join(cluster.dir, "followed"), []

        def said(suffix=""):
            with open(path + suffix, encoding="utf-8") as file:
                return file.read()

        def arrives(node, text):
            mark(node, text)
            expected.append((node.id, text))
            wait_until(lambda: marks(said()) == expected, lambda: f"{marks(said())} is {expected}")

        with open(path, "wb") as out, open(path + ".err", "wb") as errors, subprocess.Popen(
                DIE_WITH_PARENT + command_line(first, "logs", "--follow", "--json"),
                stdout=out, stderr=errors) as follower:
            try:
                arrives(first, "before")
                first.kill9()
                wait_until(lambda: "node 1 is left out" in said(".err"), "the dead node is named")
                arrives(second, "meanwhile")
                restart(first)
                arrives(first, "after")
                expect("node 1 has restarted" in said(".err"), said(".err"))
            finally:
                follower.kill()


def copied_to_a_topic(directory):
    flags = ["--debug-commands", "on", "--log-topic", "__logs"]
    with serving(with_all_protocols(directory, "log-topic", flags)) as cluster:
        first, second = cluster.node(1), cluster.node(2)

        def arrives(*wanted):
            wait_until(lambda: set(wanted) <= set(marks(cluster.try_kcat(
                "-C", "-t", "__logs", "-e", "-q").stdout)), f"the topic has {wanted}", every=0.3)

        mark(first, *(f"{n}-{'x' * 200}" for n in range(2000)))
        for node in cluster.nodes:
            mark(node, f"early-{node.id}")
        wait_until(lambda: first.metric("log_topic_failures_total"), "the missing topic is counted")
        cluster.create_topic("__logs", partitions=2, configs={"max.message.bytes": "20000"})
        arrives(*((n, f"early-{n}") for n in (1, 2, 3)))
        dropped = first.metric("log_topic_dropped_lines_total")
        copied = {line["line"] for line in map(json.loads, cluster.kcat(
            "-C", "-t", "__logs", "-e", "-q").splitlines()) if line["node"] == 1}
        expect(dropped and len(copied) + dropped == max(copied), f"{dropped} lines are dropped")

        first.kill9()
        mark(second, "meanwhile é")
        restart(first)
        mark(first, "after")
        arrives((2, "meanwhile é"), (1, "after"))

        quorate(second, "topic", "delete", "__logs")
        failures = second.metric("log_topic_failures_total")
        wait_until(lambda: mark(second, "lost") or
                   second.metric("log_topic_failures_total") > failures, "the topic is missed")
        cluster.create_topic("__logs", replicas=1)
        for node in cluster.nodes:
            mark(node, "again")
        arrives(*((n, "again") for n in (1, 2, 3)))
        refused = run_limited([binary(), "start", "--dir", f"{cluster.dir}/x",
                               "--log-topic", "a b"])
        expect(refused.returncode and "--log-topic" in refused.stderr, f"{refused}")


CASES = [
    ("logs: the lines of all nodes are merged, and need their own right", merged_with_a_right),
    ("logs: --follow prints each line once through a kill -9", follows_through_a_kill),
    ("logs: --log-topic copies each line or counts it as dropped", copied_to_a_topic),
]
