#!/usr/bin/env python3
"""A query with ten hits on an index that far exceeds the node's memory, beside a small index.

Each size has one node with --memory 1GB. The results go to bench/results/large_index.json, and with
--docs to docs/reference/performance.md. DOCUMENTS changes the larger size."""
# mypy: allow-untyped-calls

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import docs
import report
from search import RANDOM, measure

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.report import expect

SIZES = (100_000, int(os.environ.get("DOCUMENTS", "10000000")))
ASKED = 1000  # customers, spread evenly over the index
CREATE = "FT.CREATE orders SCHEMA customer TAG state TAG total NUMERIC note TEXT"
# The unused parameter keeps the query cache from answering.
QUERY = ("FT.SEARCH", "orders", f"@customer:{{{RANDOM}x0}}", "PARAMS", "2", "unused", RANDOM)
ROWS = {"rate": "queries a second", "cpu": "CPU of a query, µs", "memory": "peak memory, MB",
        "first": "first query after a `kill -9`, once the node is ready, ms"}


def order(n: int, size: int) -> str:
    group, customer = divmod(n % (size // 10), ASKED)
    return (f"HSET o:{n} customer {customer:012}x{group} state s{n % 5} total {n * 7919 % 100_000} "
            f"note 'shoes w{n % 5000}'\r\n")


def load(cluster: Cluster, size: int) -> None:
    with cluster.leader().client() as client:
        client.must(*CREATE.split())
    for at in range(0, size, 100_000):
        subprocess.run(["redis-cli", "-p", str(cluster.leader().redis_port), "--pipe"],
                       input="".join(order(n, size) for n in range(at, at + 100_000)),
                       text=True, check=True, stdout=subprocess.DEVNULL)


def first_query_after_kill(cluster: Cluster) -> float:
    node = cluster.leader()
    node.kill9()
    node.start()
    cluster.wait_ready()
    with node.client() as client:
        began = time.monotonic()
        reply = client.must(*(word.replace(RANDOM, f"{7:012}") for word in QUERY))
        took = time.monotonic() - began
    expect(reply[0] == 10 and not node.metric("index_scans_total"), f"a scan, or {reply}")
    return took * 1000


def measure_all(options: argparse.Namespace) -> dict[str, list[float]]:
    flags = ["--memory", "1GB", *LONG_REQUEST_TIMEOUT]
    with (tempfile.TemporaryDirectory(prefix="quorate-bench-") as directory,
          Cluster(f"{directory}/small", 1, flags) as small,
          Cluster(f"{directory}/large", 1, flags) as large):
        clusters = (small, large)
        figures: dict[str, list[float]] = {}
        for cluster, size in zip(clusters, SIZES, strict=True):
            cluster.start()
            load(cluster, size)
        rounds = [[measure(cluster, QUERY, 50_000, ASKED) for cluster in clusters]
                  for _ in range(2 * options.rounds)][options.rounds:]  # after a warm-up
        for i, name in enumerate(("rate", "cpu")):
            figures[name] = [statistics.median(pair[at][i] for pair in rounds) for at in (0, 1)]
        figures["memory"] = [cluster.leader().memory_kb("VmHWM") / 1024 for cluster in clusters]
        figures["first"] = [first_query_after_kill(cluster) for cluster in clusters]
        return figures


def section(figures: dict[str, list[float]], machine: str, options: argparse.Namespace) -> str:
    rows = [[label, *(f"{figure:,.0f}" for figure in figures[name]),
             f"{figures[name][1] / figures[name][0]:.2f}"] for name, label in ROWS.items()]
    head = ["measurement", *(f"{size:,} documents" for size in SIZES), "ratio"]
    return f"{machine}. Queries are medians of {options.rounds} rounds.\n\n{docs.table(head, rows)}"


if __name__ == "__main__":
    report.run("large_index", report.parse_options(__doc__), measure_all, section)
