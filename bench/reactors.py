#!/usr/bin/env python3
"""What a request costs a node with one reactor and with two, by reactor: processor time, as rates say little while the generator needs
the same processors. The second reactor has all connections, and of the third node the partition, too. Medians of rounds in turn."""
import argparse
import os
import statistics
import subprocess
import sys
import tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, HERE)
from targets import Cluster, Node

SHAPES = {"set": ("SET", "set", 1, 40000), "set16": ("SET, 16 at a time", "set", 16, 400000), "get": ("GET", "get", 1, 80000)}
AWAY = ("--reactors", "2", "--restless", "1000000000", "--spread-groups")
FLAGS = {"one": ("--reactors", "1"), "sockets": (*AWAY, "off"), "all": (*AWAY, "on")}
TICKS = os.sysconf("SC_CLK_TCK")


def seconds_by_thread(pid: int) -> dict[str, float]:
    """The node's own thread is `first`; reactors have their names; all others are added up."""
    found = {"first": 0.0, "reactor-1": 0.0, "others": 0.0}
    for task in os.listdir(f"/proc/{pid}/task"):
        with open(f"/proc/{pid}/task/{task}/stat", encoding="ascii") as f:
            name, rest = f.read().split("(", 1)[1].rsplit(")", 1)
        who = "first" if int(task) == pid else name if name in found else "others"
        found[who] += sum(int(t) for t in rest.split()[11:13]) / TICKS
    return found


def load(node: Node, command: str, depth: int, count: int) -> None:
    subprocess.run(["redis-benchmark", "-p", str(node.redis_port), "-t", command, "-c", "50", "-P", str(depth), "-n", str(count),
                    "-d", "256", "-r", "100000", "-q"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, timeout=120, check=True)


def cost(node: Node, shape: str) -> dict[str, float]:
    """us of processor time of one request, by thread."""
    _, command, depth, count = SHAPES[shape]
    before = seconds_by_thread(node.pid)
    load(node, command, depth, count)
    return {who: (s - before[who]) * 1e6 / count for who, s in seconds_by_thread(node.pid).items()}


def main() -> None:
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--rounds", type=int, default=3)
    words.add_argument("shapes", nargs="*", default=list(SHAPES), help=f"some of: {' '.join(SHAPES)}")
    args = words.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        clusters = {name: Cluster(os.path.join(directory, name), nodes=1, flags=flags) for name, flags in FLAGS.items()}
        try:
            for cluster in clusters.values():
                cluster.start()
                load(cluster.nodes[0], "set", 16, 100000)
            for shape in args.shapes:
                told: dict[str, list[dict[str, float]]] = {name: [] for name in clusters}
                for _ in range(args.rounds):
                    for name, cluster in clusters.items():
                        told[name].append(cost(cluster.nodes[0], shape))
                costs = {name: {who: statistics.median(t[who] for t in told[name]) for who in told[name][0]} for name in told}
                one = sum(costs["one"].values())
                print(f"{SHAPES[shape][0]}: one reactor {one:.1f} us", flush=True)
                for name in ("sockets", "all"):
                    c = costs[name]
                    print(f"    {name} on the second: {c['first']:.1f} + {c['reactor-1']:.1f} us, others {c['others']:.1f}; "
                          f"in all {sum(c.values()) / one - 1:+.0%}", flush=True)
        finally:
            for cluster in clusters.values():
                cluster.kill_all()


if __name__ == "__main__":
    main()
