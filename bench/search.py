#!/usr/bin/env python3
"""What an index costs a write, and whether a selective query slows down as documents are added.

Three nodes serve redis-benchmark. Each figure is a median over rounds. The results go to
bench/results/search.json, and with --docs to docs/reference/performance.md."""
# mypy: allow-untyped-calls

import argparse
import os
import statistics
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import docs
import report
from targets import cpu_seconds

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.report import expect, wait_until

Figure = tuple[float, float]  # requests a second, and the nodes' CPU microseconds for one

SIZES = (100_000, 1_000_000)
RANDOM = "__rand_int__"  # redis-benchmark replaces each by another number of 12 digits
CREATE = ("FT.CREATE", "index", "PREFIX", 1, "doc:", "SCHEMA", "n", "NUMERIC", "t", "TAG")
WRITE = ("HSET", f"doc:{RANDOM}", "n", RANDOM, "t", RANDOM, "body", "x" * 64)
QUERY = ("FT.SEARCH", "index", f"@n:[{RANDOM}]")
# (label, target, the figure and its baseline)
ROWS = [("HSET, two indexed fields / no index", "ratio ≥ 0.6", "indexed 1", "plain 1"),
        ("the same, in pipelines of 16", "ratio ≥ 0.6", "indexed 16", "plain 16"),
        ("query with one hit, 1,000,000 / 100,000 documents", "ratio ≈ 1", *map(str, SIZES[::-1]))]


def measure(cluster: Cluster, words: tuple[str, ...], requests: int, keys: int,
            pipeline: int = 1) -> Figure:
    def cpu() -> float:
        return float(sum(cpu_seconds(node.pid) for node in cluster.nodes))

    before = cpu()
    output = subprocess.check_output(
        ["redis-benchmark", "-p", str(cluster.leader().redis_port), "--csv", "-n", str(requests),
         "-r", str(keys), "-P", str(pipeline), *words], text=True)
    return float(output.splitlines()[-1].split('","')[1]), (cpu() - before) * 1e6 / requests


def writes(cluster: Cluster, rounds: int) -> dict[str, list[Figure]]:
    figures: dict[str, list[Figure]] = {}
    with cluster.leader().client() as client:
        for _ in range(rounds):
            for kind in ("plain", "indexed"):
                if kind == "indexed":
                    client.must(*CREATE)
                for pipeline, requests in ((16, 200_000), (1, 40_000)):
                    figures.setdefault(f"{kind} {pipeline}", []).append(
                        measure(cluster, WRITE, requests, SIZES[0], pipeline))
                client.must("FLUSHALL")  # and the index with it
    return figures


def load(cluster: Cluster, size: int) -> None:
    with cluster.leader().client() as client:
        client.must(*CREATE)
        for at in range(0, size, 2000):
            replies = client.pipeline([("HSET", f"doc:{n}", "n", n, "t", n % 1000)
                                       for n in range(at, at + 2000)])
            expect(set(replies) == {2}, f"loading failed: {set(replies)}")
    wait_until(lambda: not cluster.leader().metric("indexes_building"), "the index")


def queries(clusters: dict[int, Cluster], rounds: int) -> dict[str, list[Figure]]:
    """The sizes alternate, because the machine's speed drifts."""
    figures: dict[str, list[Figure]] = {str(size): [] for size in clusters}
    for size, cluster in clusters.items():
        load(cluster, size)
    for _ in range(rounds):
        for size, cluster in clusters.items():
            figures[str(size)].append(measure(cluster, QUERY, 50_000, size))
            expect(not cluster.leader().metric("index_scans_total"), "a query scanned")
    return figures


def section(figures: dict[str, list[Figure]], machine: str, options: argparse.Namespace) -> str:
    rows = []
    for label, target, *names in ROWS:
        (rate, cpu), (base_rate, base_cpu) = (
            [statistics.median(figure[i] for figure in figures[name]) for i in (0, 1)]
            for name in names)
        rows.append([label, target, f"{rate:,.0f}", f"{base_rate:,.0f}", f"{rate / base_rate:.2f}",
                     f"{cpu / base_cpu:.2f}"])
    head = ["measurement", "target", "requests/s", "baseline", "ratio", "ratio of CPU"]
    return f"{machine}. Medians of {options.rounds} rounds.\n\n{docs.table(head, rows)}"


def measure_all(options: argparse.Namespace) -> dict[str, list[Figure]]:
    flags = ["--memory", "2GB", *LONG_REQUEST_TIMEOUT]
    with (tempfile.TemporaryDirectory(prefix="quorate-bench-") as directory,
          Cluster(f"{directory}/small", 3, flags) as small,
          Cluster(f"{directory}/large", 3, flags) as large):
        small.start()
        figures = writes(small, options.rounds)
        large.start()
        return figures | queries(dict(zip(SIZES, (small, large), strict=True)), options.rounds)


if __name__ == "__main__":
    report.run("search", report.parse_options(__doc__), measure_all, section)
