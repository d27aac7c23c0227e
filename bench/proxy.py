#!/usr/bin/env python3
"""`quorate proxy` beside HAProxy with one thread, under wrk and in front of the same two backends.

Each figure is a median over rounds, in which the two proxies alternate. The results go to
bench/results/proxy.json, and with --docs to docs/reference/performance.md."""
# mypy: allow-untyped-calls

import argparse
import contextlib
import os
import re
import statistics
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import docs
import report
from targets import cpu_seconds

from lib.balancer import Child, Proxy, fast_backends, free_port, haproxy
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.report import expect

Figure = tuple[float, float]  # requests a second, and the proxy's CPU microseconds for one
Target = tuple[Child, int]  # a proxy and its port

MODES = {"http": "HTTP, a backend for each request", "tcp": "TCP, a backend for each connection"}


def measure(target: Target, seconds: int) -> Figure:
    child, port = target
    before = cpu_seconds(child.pid)
    report = subprocess.check_output(
        ["wrk", "-t1", "-c64", f"-d{seconds}s", f"http://127.0.0.1:{port}/"], text=True)
    cpu = cpu_seconds(child.pid) - before
    expect("Non-2xx" not in report and "errors" not in report, report)
    requests = int(re.findall(r"(\d+) requests in", report)[0])
    return float(re.findall(r"Requests/sec: *([\d.]+)", report)[0]), cpu * 1e6 / requests


def start(cluster: Cluster, stack: contextlib.ExitStack) -> dict[str, Target]:
    """Both proxies balance round robin, reuse connections and add X-Forwarded-For."""
    backends = [free_port(cluster) for _ in range(2)]
    stack.enter_context(fast_backends(cluster, backends))
    cluster.make_keyspace("services", "replicas=1")
    for port in backends:
        cluster.quorate("service", "add", "bench", f"127.0.0.1:{port}")
    servers = "".join(f" server s{port} 127.0.0.1:{port}\n" for port in backends)
    targets: dict[str, Target] = {}
    for mode in MODES:
        ours, theirs = free_port(cluster), free_port(cluster)
        route = f"127.0.0.1:{ours}=bench,balance=round-robin"
        options = " option forwardfor\n http-reuse always\n" if mode == "http" else ""
        section = (f"listen bench\n mode {mode}\n bind 127.0.0.1:{theirs}\n balance roundrobin\n"
                   f"{options}{servers}")
        targets[f"{mode} quorate"] = stack.enter_context(Proxy(cluster, f"--{mode}", route)), ours
        targets[f"{mode} haproxy"] = stack.enter_context(haproxy(cluster, section, theirs)), theirs
    return targets


def section(figures: dict[str, list[Figure]], machine: str, options: argparse.Namespace) -> str:
    rows = []
    for mode, label in MODES.items():
        (rate, cpu), (their_rate, their_cpu) = (
            [statistics.median(figure[i] for figure in figures[f"{mode} {name}"]) for i in (0, 1)]
            for name in ("quorate", "haproxy"))
        rows.append([label, "ratio ≥ 0.8", f"{rate:,.0f}", f"{their_rate:,.0f}",
                     f"{rate / their_rate:.2f}", f"{cpu:.1f}", f"{their_cpu:.1f}"])
    head = ["measurement", "target", "requests/s", "HAProxy", "ratio", "CPU µs", "HAProxy's"]
    banner = subprocess.check_output(["haproxy", "-v"], text=True)
    version = re.findall(r"version (\d+\.\d+)", banner)
    return (f"{machine}. HAProxy {version[0]}. Medians of {options.rounds} rounds.\n\n"
            f"{docs.table(head, rows)}")


def measure_all(options: argparse.Namespace) -> dict[str, list[Figure]]:
    figures: dict[str, list[Figure]] = {}
    with (tempfile.TemporaryDirectory(prefix="quorate-bench-") as directory,
          Cluster(directory, 1, LONG_REQUEST_TIMEOUT) as cluster, contextlib.ExitStack() as stack):
        cluster.start()
        targets = start(cluster, stack)
        for _ in range(options.rounds):
            for name, target in targets.items():
                figures.setdefault(name, []).append(measure(target, options.seconds))
    return figures


if __name__ == "__main__":
    report.run("proxy", report.parse_options(__doc__, seconds=5), measure_all, section)
