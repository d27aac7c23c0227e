#!/usr/bin/env python3
"""How a server changes as things grow: keys, connections, the size of values, and data beyond --memory. Each curve beside Redis with
appendfsync always, where it has one. Writes bench/results/growth.json; with --docs also docs/reference/performance.md, plots and a table
for each. --short ends each curve earlier (a minute in all); whole, they take about half an hour."""
import argparse
import os
import shutil
import sys
import tempfile
import time
from typing import Callable

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import docs
from targets import Servers, Target, resident_kb, target_of, wait_until

KEY_BYTES = 16
Lines = dict[str, list[tuple[float, float]]]


class Run:
    """One curve's measurements: `at(x, server, figure=value ...)`, then a plot for each figure."""

    def __init__(self, args: argparse.Namespace) -> None:
        self.seconds, self.port, self.short = args.seconds, args.port, args.short
        self.found: dict[str, Lines] = {}

    def at(self, x: float, server: str, **figures: float) -> None:
        for figure, value in figures.items():
            self.found.setdefault(figure, {}).setdefault(server, []).append((x, value))
        print(f"  {x:>12,g}  {server:18} " + "  ".join(f"{n} {v:,.2f}" for n, v in figures.items()), file=sys.stderr, flush=True)

    def rate(self, target: Target, *words: object) -> dict:
        return target.load("--duration", f"{self.seconds:g}s", "--warmup", "0.3s", *words, seconds=self.seconds + 60)

    def plots(self, **names: tuple[str, str]) -> list[dict]:
        return [{"title": title, "y_name": unit, "lines": self.found[figure]} for figure, (title, unit) in names.items() if figure in self.found]


def each_server(run: Run, what: Callable[[Target, Servers], None], nodes: int, *flags: str) -> None:
    """Redis, then Quorate, one after the other: each has the whole machine."""
    for ours in (False, True):
        directory = tempfile.mkdtemp(prefix="quorate-growth-")
        try:
            with Servers(directory, run.port) as servers:
                name = f"Quorate, {nodes} node" + "s" * (nodes > 1)
                what(target_of(servers.quorate(nodes, *flags), name) if ours else servers.redis("Redis, 1 node", "--maxclients", "20000"), servers)
        finally:
            shutil.rmtree(directory, ignore_errors=True)


def restart(target: Target, servers: Servers) -> float:
    """Seconds from the start of a server that was killed until it answers for a key."""
    if servers.clusters:
        node = servers.clusters[0].nodes[0]
        node.kill9()
        began = time.monotonic()
        node.start()
        wait_until(node.is_ready, "the node is ready", watchdog=1800)
        target.pids = [node.pid]
        return time.monotonic() - began
    servers.processes[-1].kill()
    servers.processes[-1].wait()
    servers.port = target.port
    began = time.monotonic()
    target.pids = servers.redis(target.name, seconds=600).pids
    return time.monotonic() - began


def keys(run: Run) -> dict:
    counts = [10_000, 100_000] if run.short else [10_000, 100_000, 1_000_000, 10_000_000]

    def grow(target: Target, servers: Servers) -> None:
        empty = resident_kb(target.pids[0])
        for count in counts:
            target.load("--fill", "--keys", count, "--size", 100, "--duration", "0s", seconds=900)
            held = resident_kb(target.pids[0]) - empty
            reads = run.rate(target, "--rate", "max", "--reads", 100, "--keys", count, "--size", 100)
            writes = run.rate(target, "--rate", "max", "--reads", 0, "--keys", count, "--size", 100)
            run.at(count, target.name, memory=held * 1024 / count, get=reads["rate"], set=writes["rate"], restart=restart(target, servers))
    each_server(run, grow, 1, "--memory", "8GB")
    return {"title": "Number of keys", "x_name": "keys", "setting": f"One node holds all data in memory. Keys have {KEY_BYTES} B and values 100 B. The restart follows a `kill -9`.",
            "plots": run.plots(memory=("resident memory per key", "B"), get=("GET throughput", "/s"), set=("SET throughput", "/s"), restart=("restart time", "s"))}


def connections(run: Run) -> dict:
    def grow(target: Target, _: Servers) -> None:
        target.load("--fill", "--duration", "0s")
        for count in [10, 100, 1000] if run.short else [10, 100, 1000, 3000, 10_000]:
            both = run.rate(target, "--rate", "max", "--connections", count)
            steady = run.rate(target, "--rate", 5000, "--connections", count)
            run.at(count, target.name, rate=both["rate"], p99=steady["all_us"]["p99"] / 1000)
    each_server(run, grow, 3)
    return {"title": "Number of connections", "x_name": "connections", "setting": "Half of the requests are GETs and half are SETs, with values of 256 B.",
            "plots": run.plots(rate=("throughput", "/s"), p99=("p99 latency at 5,000 requests/s", "ms"))}


def sizes(run: Run) -> dict:
    def grow(target: Target, _: Servers) -> None:
        for size in [16, 1024, 65_536] if run.short else [16, 256, 4096, 65_536, 1 << 20, 8 << 20]:
            count = max(8, min(10_000, (64 << 20) // size))
            shape = ["--keys", count, "--size", size, "--connections", 8, "--rate", "max"]
            target.load("--fill", *shape, "--duration", "0s")
            writes, reads = run.rate(target, "--reads", 0, *shape), run.rate(target, "--reads", 100, *shape)
            run.at(size, target.name, set=writes["answered"] * size / writes["took_us"], get=reads["answered"] * size / reads["took_us"])
    each_server(run, grow, 3)
    return {"title": "Value size", "x_name": "B per value", "setting": "Eight connections read or write values of one size.",
            "plots": run.plots(set=("write throughput", "MB/s"), get=("read throughput", "MB/s"))}


def beyond_memory(run: Run) -> dict:
    memory, size = 256 << 20, 1024

    def grow(target: Target, servers: Servers) -> None:
        if not servers.clusters:
            return  # Redis has all of it in memory
        for times in [0.25, 1] if run.short else [0.25, 0.5, 1, 2, 4]:
            count = int(memory * times / size)
            target.load("--fill", "--keys", count, "--size", size, "--duration", "0s", seconds=900)
            for name, wanted in (("uniform", "uniform"), ("zipfian", "zipfian")):
                reads = run.rate(target, "--rate", "max", "--reads", 100, "--keys", count, "--distribution", wanted)
                run.at(times, name, get=reads["rate"], p99=reads["get_us"]["p99"] / 1000)
            run.at(times, "one node", memory=resident_kb(target.pids[0]) / 1024)
    each_server(run, grow, 1, "--memory", "256MB")
    return {"title": "Data larger than memory", "x_name": "x --memory",
            "setting": "One node runs with `--memory 256MB`. The data set is a multiple of that size, in values of 1 KB.\n"
                       "50 connections read keys with a uniform or a Zipfian distribution.",
            "plots": run.plots(get=("GET throughput", "/s"), p99=("GET p99 latency at full load", "ms"), memory=("resident memory", "MB"))}


CURVES = {"keys": keys, "connections": connections, "sizes": sizes, "memory": beyond_memory}


def main() -> int:
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("curves", nargs="*", metavar="CURVE", help=f"some of: {' '.join(CURVES)} (default: all)")
    words.add_argument("--short", action="store_true", help="end each curve earlier")
    words.add_argument("--seconds", type=float, help="of one measurement (default 3, short 1)")
    words.add_argument("--port", type=int, default=23000, help="the servers listen from here on (default 23000)")
    words.add_argument("--docs", action="store_true", help="write docs/reference/performance.md, too")
    args = words.parse_args()
    args.seconds = args.seconds or (1 if args.short else 3)
    wanted = args.curves or list(CURVES)
    if unknown := [c for c in wanted if c not in CURVES]:
        words.error(f"no such curve: {unknown[0]}")
    data = docs.with_earlier("growth", {"machine": docs.machine(), "curves": {}})
    for name in wanted:
        print(name, file=sys.stderr)
        data["curves"][name] = CURVES[name](Run(args))
        docs.save("growth", data)  # the next one may take long
    docs.finish("growth", data, args.docs)
    return 0


if __name__ == "__main__":
    sys.exit(main())
