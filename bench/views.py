#!/usr/bin/env python3
"""How many writes a second a view keeps up with, and what a read of it costs.

Three nodes serve redis-benchmark. Each figure is a median over rounds. The results go to
bench/results/views.json, and with --docs to docs/reference/performance.md."""
# mypy: allow-untyped-calls

import argparse
import os
import statistics
import sys
import tempfile
import time

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import docs
import report
from search import RANDOM, measure

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.report import expect, wait_until

KEYS, WRITES, READS = 100_000, 300_000, 100_000
WRITE = ("HSET", f"order:{RANDOM}", "customer", RANDOM, "total", RANDOM, "note", "x" * 64)
READ = ("HGET", f"spend:{RANDOM}", "total")
# (label, target, the figure and its baseline)
ROWS = [("writes that reach the view / writes without a view", "≥ 20,000/s", "view", "plain"),
        ("reads of the view / reads of its keys without a view", "", "read", "plain read")]


def one_round(cluster: Cluster, number: int) -> dict[str, float]:
    name = f"reports{number}"
    cluster.quorate("ks", "create", name)
    read = ("--dbnum", str(16 + number), *READ)
    figures = {"plain": measure(cluster, WRITE, WRITES, KEYS, 16)[0]}
    with cluster.leader().client() as view:
        wait_until(lambda: view.call("SELECT", name) == "OK", "the keyspace")
        view.must("Q.CONSUMER", "CREATE", "spend", "VIEW", "from=default/order:",
                  "keys=spend:$customer", "sum=total")
        wait_until(lambda: isinstance(view.call("DBSIZE"), int), "the first build")
        began = time.monotonic()
        measure(cluster, WRITE, WRITES, KEYS, 16)
        expect(view.must("DBSIZE") > KEYS // 2, "the view lacks keys")
        figures["view"] = WRITES / (time.monotonic() - began)
        figures["read"] = measure(cluster, read, READS, KEYS)[0]
        cluster.quorate("view", "verify", "spend", f"into={name}")
        view.must("Q.CONSUMER", "DROP", "spend")
    with cluster.leader().client() as source:
        wait_until(lambda: not source.must("Q.FEED", "SUBSCRIPTIONS"), "the subscription ends")
    return figures | {"plain read": measure(cluster, read, READS, KEYS)[0]}


def section(rounds: list[dict[str, float]], machine: str, options: argparse.Namespace) -> str:
    rows = []
    for label, target, *names in ROWS:
        rate, base = (statistics.median(figures[name] for figures in rounds) for name in names)
        rows.append([label, target, f"{rate:,.0f}", f"{base:,.0f}", f"{rate / base:.2f}"])
    head = ["measurement", "target", "requests/s", "baseline", "ratio"]
    return f"{machine}. Medians of {options.rounds} rounds.\n\n{docs.table(head, rows)}"


def measure_all(options: argparse.Namespace) -> list[dict[str, float]]:
    with (tempfile.TemporaryDirectory(prefix="quorate-bench-") as directory,
          Cluster(directory, 3, ["--memory", "2GB", *LONG_REQUEST_TIMEOUT]) as cluster):
        cluster.start()
        return [one_round(cluster, number) for number in range(options.rounds)]


if __name__ == "__main__":
    report.run("views", report.parse_options(__doc__), measure_all, section)
