#!/usr/bin/env python3
"""CPU time of the busiest node at a fixed request rate, on three nodes and on six.

The keyspace has three replicas. Each partition has one hash and its own load generator, so the
generator can be pointed at the partition's leader. The results go to bench/results/nodes.json, and
with --docs to docs/reference/performance.md."""
# mypy: allow-untyped-calls

import argparse
import collections
import contextlib
import itertools
import json
import os
import statistics
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import docs
import report
from targets import cpu_seconds

from lib.cluster import DIE_WITH_PARENT, LONG_REQUEST_TIMEOUT, Cluster, binary
from lib.report import expect, wait_until

SIZES = (3, 6)
KEYSPACE, PARTITIONS, SLOTS = "wide", 12, 16384
CONNECTIONS, FIELDS = 6, 1000  # of each partition
# command: (the words after the key, requests per second)
COMMANDS = {"HSET": ("{key} {value}", 1200), "HGET": ("{key}", 9600)}
CLIENTS = ("any node", "the leader")

Rounds = dict[str, list[list[float]]]  # by row and size: each round's CPU time of each node


def leader_ports(cluster: Cluster) -> dict[str, int]:
    """One key of each partition, with the Redis port of its leader."""
    found: dict[int, tuple[str, int]] = {}
    with cluster.nodes[0].client() as client:
        ranges = client.must("CLUSTER", "SLOTS")
        for key in map("hash{}".format, itertools.count()):
            slot = client.must("CLUSTER", "KEYSLOT", key)
            port = next(master[1] for first, last, master, *_ in ranges if first <= slot <= last)
            found.setdefault(slot * PARTITIONS // SLOTS, (key, port))
            if len(found) == PARTITIONS:
                break
    return dict(found.values())


def prepare(cluster: Cluster) -> None:
    def has_even_leaders() -> bool:
        led = collections.Counter(leader_ports(cluster).values())
        return set(led.values()) == {PARTITIONS // len(cluster.nodes)}

    cluster.start()
    cluster.make_keyspace(KEYSPACE, f"partitions=hash:{PARTITIONS}", "replicas=3")
    cluster.keyspace = KEYSPACE
    wait_until(has_even_leaders, "each node leads the same number of partitions", every=0.2)
    with cluster.nodes[0].client() as client:
        fields = [word for n in range(FIELDS) for word in (f"key:{n:012}", "v" * 256)]
        for key in leader_ports(cluster):
            client.must("HSET", key, *fields)


def start_generator(ports: list[int], command: str, key: str,
                    seconds: int) -> subprocess.Popen[str]:
    rest, rate = COMMANDS[command]
    flags = {"--command": f"{command} {key} {rest}", "--rate": rate // PARTITIONS,
             "--connections": CONNECTIONS, "--keys": FIELDS, "--duration": f"{seconds}s",
             "--warmup": "0s", "--user": KEYSPACE, "--pass": "-"}
    words = [binary(), "bench", "load", *(f"127.0.0.1:{port}" for port in ports), "--json",
             *(str(word) for flag in flags.items() for word in flag)]
    return subprocess.Popen(DIE_WITH_PARENT + words, stdout=subprocess.PIPE, text=True)


def measure(cluster: Cluster, command: str, clients: str, seconds: int) -> list[float]:
    """The CPU time of each node, in microseconds for each request to the cluster."""
    everywhere = [node.redis_port for node in cluster.nodes]
    leaders = leader_ports(cluster)
    before = [cpu_seconds(node.pid) for node in cluster.nodes]
    generators = [
        start_generator([port] if clients == "the leader" else everywhere, command, key, seconds)
        for key, port in leaders.items()]
    results = [json.loads(g.communicate(timeout=seconds + 60)[0]) for g in generators]
    used = [cpu_seconds(node.pid) - then for node, then in zip(cluster.nodes, before, strict=True)]
    answered = sum(result["answered"] for result in results)
    expect(not any(result["errors"] for result in results), f"{command} failed: {results}")
    if answered < 0.95 * COMMANDS[command][1] * seconds:
        print(f"warning: {len(cluster.nodes)} nodes did not sustain the rate of {command}",
              file=sys.stderr)
    return [cpu * 1e6 / answered for cpu in used]


def measure_all(options: argparse.Namespace) -> Rounds:
    rounds: Rounds = collections.defaultdict(list)
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="quorate-bench-"))
        clusters = []
        for size in SIZES:
            cluster = Cluster(os.path.join(directory, str(size)), size, LONG_REQUEST_TIMEOUT)
            clusters.append(stack.enter_context(cluster))
            prepare(cluster)
        for cluster in clusters:
            measure(cluster, "HSET", CLIENTS[0], 2)  # warm-up
        for _ in range(options.rounds):
            for command, clients, cluster in itertools.product(COMMANDS, CLIENTS, clusters):
                rounds[f"{command}, {clients}, {len(cluster.nodes)}"].append(
                    measure(cluster, command, clients, options.seconds))
            clusters.reverse()
    return rounds


def section(rounds: Rounds, machine: str, options: argparse.Namespace) -> str:
    rows = []
    for command, clients in itertools.product(COMMANDS, CLIENTS):
        few, many = (list(map(max, rounds[f"{command}, {clients}, {size}"])) for size in SIZES)
        change = statistics.median(b / a - 1 for a, b in zip(few, many, strict=True))
        rows.append([f"{COMMANDS[command][1]:,} {command}/s", clients,
                     *(f"{statistics.median(us):.1f}" for us in (few, many)), f"{change:+.0%}"])
    head = ["load", "sent to", *(f"{size} nodes, µs" for size in SIZES), "change"]
    return f"{machine}. Medians of {options.rounds} pairs of runs.\n\n{docs.table(head, rows)}"


if __name__ == "__main__":
    report.run("nodes", report.parse_options(__doc__, seconds=3), measure_all, section)
