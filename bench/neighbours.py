#!/usr/bin/env python3
"""What one team's job costs the etcd client of another team, on one node and on three.

Each job loads one of two clusters. Both get 200 etcd requests a second in a keyspace that the job
does not use. The second cluster shares only the machine with the job, as a separate server would.
ONLY=REGEX selects rows, as in ONLY='Lua.* 3'."""
# mypy: allow-untyped-calls

import argparse
import json
import os
import re
import statistics
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests"))
import docs
import report

from lib.cluster import LONG_REQUEST_TIMEOUT
from lib.neighbours import JOBS, SharedCluster, running
from lib.report import expect

FLAGS = ["--memory", "2GB", *LONG_REQUEST_TIMEOUT]
PROBE = "--keys 100 --rate 200 --connections 20"
Row = tuple[str, int, list[list[float]]]  # job, nodes, and a pair of p99s for reads and for writes


def p99_ms(clusters: list[SharedCluster], reads: int, seconds: int) -> list[float]:
    options = f"{PROBE} --reads {reads} --duration {seconds}s"
    probes = [c.load("etcd", options, c.etcd_port(c.node(1))) for c in clusters]
    return [json.loads(probe.communicate()[0])["all_us"]["p99"] / 1000 for probe in probes]


def measure(job: str, nodes: int, options: argparse.Namespace) -> Row:
    with (tempfile.TemporaryDirectory(prefix="quorate-bench-") as directory,
          SharedCluster(f"{directory}/shared", nodes, FLAGS) as shared):
        shared.start()
        with SharedCluster(f"{directory}/separate", nodes, FLAGS) as separate:
            separate.start()
            for c in shared, separate:
                c.run_load("etcd", f"{PROBE} --fill --duration 0s", c.etcd_port(c.node(1)))
            with running(shared, [job]) as results:
                kinds = [[p99_ms([shared, separate], reads, options.seconds)
                          for _ in range(options.rounds)] for reads in (100, 0)]
    expect(any(results[job]), f"{job} has always failed")
    row = job, nodes, [[statistics.median(side) for side in zip(*rounds, strict=True)]
                       for rounds in kinds]
    print(*row, file=sys.stderr, flush=True)
    return row


def measure_all(options: argparse.Namespace) -> list[Row]:
    return [measure(job, nodes, options) for nodes in (1, 3) for job in JOBS
            if re.search(os.environ.get("ONLY", ""), f"{job} {nodes}")]


def cells(shared: float, separate: float) -> list[str]:
    mark = "**" if shared > 2 * separate + 2 else ""
    return [f"{mark}{shared:.1f}{mark}", f"{separate:.1f}"]


def section(rows: list[Row], machine: str, options: argparse.Namespace) -> str:
    head = ["job", "nodes", "read p99, ms", "separate", "write p99, ms", "separate"]
    lines = [[job, str(nodes), *cells(*reads), *cells(*writes)]
             for job, nodes, (reads, writes) in rows]
    return (f"{machine}. Medians of {options.rounds} rounds of {options.seconds} s.\n\n"
            f"{docs.table(head, lines)}")


if __name__ == "__main__":
    report.run("neighbours", report.parse_options(__doc__, seconds=3), measure_all, section)
