#!/usr/bin/env python3
"""Hashes, sets, sorted sets and lists of many elements, together larger than `--memory`: they are whole on every node,
after a restart of all (the aim is 5 s), after their partition was split, and on a node that joined and took replicas."""
import argparse
import os
import sys
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.patience import administer
from lib.report import aim, expect, run, wait_until

MEMORY_MB = 64
RESTART_MAX = 5.0
KEYS = 4  # of each type, in different slots
FILL = "x" * 80


def element(kind: str, key: int, i: int) -> tuple[object, ...]:
    """The command that adds the i-th element."""
    name = f"{kind}:{key}"
    return {"hash": ("HSET", name, f"field{i}", f"{i}{FILL}"), "set": ("SADD", name, f"{i}{FILL}"),
            "sorted": ("ZADD", name, i, f"{i}{FILL}"), "list": ("RPUSH", name, f"{i}{FILL}")}[kind]


def probe(kind: str, key: int, i: int) -> tuple[tuple[object, ...], object]:
    """A command that finds the i-th element, and its answer."""
    name = f"{kind}:{key}"
    return {"hash": (("HGET", name, f"field{i}"), f"{i}{FILL}".encode()), "set": (("SISMEMBER", name, f"{i}{FILL}"), 1),
            "sorted": (("ZRANK", name, f"{i}{FILL}"), i), "list": (("LINDEX", name, i), f"{i}{FILL}".encode())}[kind]


KINDS = ("hash", "set", "sorted", "list")
LENGTH = {"hash": "HLEN", "set": "SCARD", "sorted": "ZCARD", "list": "LLEN"}


def write_all(client, count: int) -> None:
    for kind in KINDS:
        for key in range(KEYS):
            for start in range(0, count, 500):
                commands = [element(kind, key, i) for i in range(start, min(start + 500, count))]
                for reply in client.pipeline(commands):
                    expect(isinstance(reply, int), f"{commands[0][0]} answered {reply!r}")


def check_all(node, count: int) -> None:
    """Lengths, and elements from the whole of each value."""
    with node.client() as client:
        for kind in KINDS:
            for key in range(KEYS):
                length = client.call(LENGTH[kind], f"{kind}:{key}")
                expect(length == count, f"node {node.id}: {kind}:{key} has {length} elements, not {count}")
                probes = [probe(kind, key, i) for i in range(0, count, max(1, count // 200))]
                for (command, wanted), got in zip(probes, client.pipeline([p[0] for p in probes])):
                    got = got.encode() if isinstance(got, str) else got
                    expect(got == wanted, f"node {node.id}: {command} answers {got!r:.80}")


def restart_all(cluster, count: int) -> float:
    for n in cluster.nodes:
        n.kill9()
    started = time.monotonic()
    cluster.start()
    took = time.monotonic() - started
    for n in cluster.nodes:
        check_all(n, count)
    return took


def groups(cluster) -> list[dict]:
    answer = cluster.ask("/v1/groups")
    return [g for g in answer["groups"] if g["keyspace"] == "default"] if answer else []


def is_split(cluster) -> bool:
    return len(groups(cluster)) == 2


def is_drained(cluster, node: int) -> bool:
    found = groups(cluster)
    return len(found) == 2 and all(node not in [m["node"] for m in g["members"]] and len(g["members"]) == 3 for g in found)


def main() -> None:
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--short", action="store_true", help="a tenth of the elements")
    args = words.parse_args()
    count = 6_000 if args.short else 60_000

    def body(suite) -> None:
        with Cluster(os.path.join(suite.dir, "cluster"), flags=["--memory", f"{MEMORY_MB}MB", *LONG_REQUEST_TIMEOUT]) as cluster:
            leader = cluster.start()
            with suite.case(f"{len(KINDS) * KEYS} values of {count} elements are written and read on every node"):
                with leader.client() as client:
                    write_all(client, count)
                for n in cluster.nodes:
                    check_all(n, count)
            with suite.case("after a restart of all nodes they are whole"):
                took = restart_all(cluster, count)
                suite.say(f"{took:.2f} s")
                aim(took, RESTART_MAX, "all nodes restart with large collections")
            with suite.case("their partition is split, and each half has its values with all their elements"):
                administer(cluster, "group", "split", str(wait_until(lambda: groups(cluster), "the groups are listed")[0]["id"]))
                wait_until(lambda: is_split(cluster), "both halves are led")
                for n in cluster.nodes:
                    check_all(n, count)
            with suite.case("a node that joins and takes replicas has them, too"):
                cluster.add_node().start()
                wait_until(cluster.nodes[3].is_ready, "the new node is ready")
                cluster.drain(1)
                wait_until(lambda: is_drained(cluster, 1), "the first node has given its replicas away", watchdog=720)
                check_all(cluster.nodes[3], count)

    run("large", body)


if __name__ == "__main__":
    main()
