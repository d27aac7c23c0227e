#!/usr/bin/env python3
"""How far a node's work divides among threads: the CPU time of a request with one reactor and with
four, and the share of the busiest thread. The placement is fixed, so two cores are enough."""
# mypy: allow-untyped-calls

import argparse
import contextlib
import statistics
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent))
import docs
import report
from targets import Target

from lib.protocols import FourProtocols

Figures = dict[str, float]
Rows = dict[str, list[Figures]]  # by load, one entry for each round

PARTITIONS = 8
WARM_UP_SECONDS = 3  # replicas stay on the main reactor for 2 s after a keyspace is created
ONE = "--reactors", "1"
FOUR = "--reactors", "4", "--restless", "1000000000", "--spread-groups", "on"


@contextlib.contextmanager
def started(nodes: int, flags: tuple[str, ...]) -> Iterator[FourProtocols]:
    with (
        tempfile.TemporaryDirectory(prefix="quorate-bench-") as directory,
        FourProtocols(directory, nodes, flags) as cluster,
    ):
        cluster.start()
        cluster.quorate(
            "ks", "create", "load", f"partitions=hash:{PARTITIONS}", f"replicas={nodes}"
        )
        cluster.create_topic("events", PARTITIONS)
        cluster.must_s3("PUT", "/objects")
        yield cluster


def loads_of(c: FourProtocols) -> list[Target]:
    node = c.leader()
    redis = "--user", "load", "--pass", "any", "--pipeline", "16"
    kafka = "--protocol", "kafka", "--topic", "events", "--batch", "100", "--connections", "12"
    s3 = "--protocol", "s3", "--bucket", "objects", "--user", c.key[0], "--pass", c.key[1]
    large = "--size", "1MB", "--keys", "50", "--connections", "12"
    etcd = "--protocol", "etcd", "--pipeline", "10"
    return [
        Target("SET, 16 at a time", node.redis_port, [node.pid], *redis),
        Target("etcd Put, 10 at a time", c.etcd_port(node), [node.pid], *etcd),
        Target("Produce of 100 records", c.kafka_port(node), [node.pid], *kafka),
        Target("PutObject of 1 MB", c.s3_port(node), [node.pid], *s3, *large),
    ]


def cpu_ns_by_thread(pid: int) -> dict[str, int]:
    tasks = Path(f"/proc/{pid}/task").iterdir()
    return {task.name: int((task / "schedstat").read_text().split()[0]) for task in tasks}


def cost(target: Target, seconds: int) -> tuple[float, float]:
    """The µs for one request, of all threads and of the busiest."""
    before = cpu_ns_by_thread(target.pids[0])
    got = target.load("--rate", "max", "--reads", 0, "--warmup", "0s", "--duration", f"{seconds}s")
    spent = [ns - before.get(name, 0) for name, ns in cpu_ns_by_thread(target.pids[0]).items()]
    count = got["all_us"]["count"]
    return sum(spent) / 1000 / count, max(spent) / 1000 / count


def compare(one: Target, four: Target, seconds: int) -> Figures:
    (total_one, busiest_one), (total_four, busiest_four) = cost(one, seconds), cost(four, seconds)
    return {
        "total": total_one,
        "share_one": busiest_one / total_one,
        "share_four": busiest_four / total_four,
        "growth": total_four / total_one,
        "speed_up": min(busiest_one / busiest_four, 4 * busiest_one / total_four),
    }


def measure(options: argparse.Namespace) -> Rows:
    rows = {}
    for nodes, where in (1, "one node"), (3, "one of three nodes"):
        with started(nodes, ONE) as one, started(nodes, FOUR) as four:
            for pair in zip(loads_of(one), loads_of(four), strict=True):
                compare(*pair, WARM_UP_SECONDS)
                name = f"{pair[0].name}, {where}"
                rows[name] = [compare(*pair, options.seconds) for _ in range(options.rounds)]
    return rows


def section(rows: Rows, machine: str, options: argparse.Namespace) -> str:
    columns = {
        "total": ("CPU time, 1 reactor", "{:,.1f} µs"),
        "share_one": ("busiest thread, 1", "{:.0%}"),
        "share_four": ("busiest thread, 4", "{:.0%}"),
        "growth": ("CPU time, 4 to 1", "{:.2f}"),
        "speed_up": ("bound of the speed-up", "{:.1f}"),
    }

    def cells(rounds: list[Figures]) -> Iterator[str]:
        for figure, (_, form) in columns.items():
            yield form.format(statistics.median(one[figure] for one in rounds))

    head = ["load", *(title for title, _ in columns.values())]
    table = docs.table(head, [[name, *cells(rounds)] for name, rounds in rows.items()])
    return f"{machine}. Medians of {options.rounds} pairs of {options.seconds} s.\n\n{table}"


if __name__ == "__main__":
    report.run("reactors", report.parse_options(__doc__, seconds=2), measure, section)
