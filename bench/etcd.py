#!/usr/bin/env python3
"""Quorate's etcd API beside etcd 3.7: three durable nodes each, with default settings.

Each figure is the median over rounds that measure both sides one after the other. The results go
to bench/results/etcd.json, and with --docs to docs/reference/performance.md."""
# mypy: allow-untyped-calls

import argparse
import contextlib
import http.client
import json
import os
import shutil
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import docs
from targets import cpu_seconds

from lib.etcd import EtcdApiCluster, RealEtcd, b64, expect_line, finish, program
from lib.report import Failed, wait_until

Side = EtcdApiCluster | RealEtcd
Figures = dict[str, float]
Options = argparse.Namespace

KEYS = 10_000
LARGE_VALUE = 15_000
LARGE_RATE = 1000  # puts a second while a follower is stopped: 15 MB/s
STALLED_VALUE = 1024
ATTEMPT_SECONDS = 0.05  # etcd drops a write that it has forwarded to a dead leader

# (measurement, figure, label, target)
ROWS = [
    ("put", "rate", "Put/s, 100 connections", "ratio ≥ 3"),
    ("put", "cpu_us", "server CPU per Put, µs", "ratio ≤ 0.5"),
    ("streams", "rate", "Put/s, 100 connections with 10 streams each", "ratio ≥ 5"),
    ("single", "rate", "Put/s, one client", "ratio ≥ 1"),
    ("range", "rate", "linearizable Range/s, 100 connections", "ratio ≥ 3"),
    ("failover", "ms", "first Put after `kill -9` of the leader, ms", "ratio ≤ 0.5"),
    ("delay", "p50_ms", "from sending a Put to its event at a follower, median ms", "< 5"),
    ("stalled", "p99_ratio", "Put p99 with 1,000 stalled watchers, over p99 without", "≤ 1.2"),
    ("fanout", "events", "events of 100 Puts received by 10,000 watchers", "1,000,000"),
    ("fanout", "rate", "events/s to those watchers", ""),
    ("list", "cpu_ms", "server CPU for {list_keys:,} keys in pages of 500, ms", "ratio ≤ 0.2"),
    ("resume", "ms", "500 watchers resume behind {changes:,} changes, ms", "ratio ≤ 1"),
]
# Quorate alone, because no target is a ratio: (figure, label, target)
LARGE_ROWS = [
    ("rate", "Put/s", ""),
    ("compacting", "the same during compaction, as a fraction", "≥ 0.9"),
    ("peak_mib", "peak resident memory of a node, MiB", "≤ {memory}"),
    ("catch_up", "catch-up under load after a stop of {stop:g} s, s", "catches up"),
]


def load_command(mode: str, **flags: object) -> list[str]:
    return [program("load"), *(f"-{name}={value}" for name, value in flags.items()), mode]


def load(side: Side, mode: str, nodes: list[Any] | None = None, **flags: object) -> Figures:
    with started_load(side, mode, nodes, **flags) as child:
        child.wait()
        return result_of(child)


@contextlib.contextmanager
def started_load(side: Side, mode: str, nodes: list[Any] | None = None,
                 **flags: object) -> Iterator[Any]:
    endpoints = ",".join(side.endpoint(node) for node in nodes or side.nodes)
    words = ["env", f"ETCDCTL_ENDPOINTS={endpoints}", *load_command(mode, **flags)]
    with side.running(words) as child:
        yield child


def result_of(child: Any) -> Figures:
    figures: Figures = json.loads(finish(child))
    if figures.get("failed"):
        print(f"    {figures['failed']:.0f} requests failed and are not counted", flush=True)
    return figures


def by_role(side: Side) -> list[Any]:
    """The leader, then the followers."""
    leader = side.etcd_leader()
    return [leader, *(node for node in side.nodes if node is not leader)]


def put(side: Side, options: Options) -> Figures:
    before = sum(cpu_seconds(node.pid) for node in side.nodes)
    figures = load(side, "put", seconds=options.seconds)
    used = sum(cpu_seconds(node.pid) for node in side.nodes) - before
    return figures | {"cpu_us": used / figures["requests"] * 1e6}


def paged_list(side: Side, options: Options) -> Figures:
    """The puts make a new revision, so no round gains from the one before."""
    load(side, "put", streams=10, count=options.list_keys, keys=options.list_keys)
    time.sleep(2)  # for the servers' background writes
    before = sum(cpu_seconds(node.pid) for node in side.nodes)
    figures = load(side, "list", keys=max(options.list_keys, KEYS))
    return figures | {"cpu_ms": (sum(cpu_seconds(node.pid) for node in side.nodes) - before) * 1000}


def is_written(side: Side, node: Any) -> bool:
    with contextlib.closing(side.http(node)) as connection:
        connection.timeout = ATTEMPT_SECONDS
        try:
            connection.request("POST", "/v3/kv/put", json.dumps({"key": b64("failover")}))
            return bool(connection.getresponse().status == 200)
        except (OSError, http.client.HTTPException):
            return False


def failover(side: Side, _: Options) -> Figures:
    leader, follower = by_role(side)[:2]
    wait_until(lambda: is_written(side, follower), "a write before the kill")
    began = time.monotonic()
    leader.kill9()
    wait_until(lambda: is_written(side, follower), "a write after the kill", every=0.002)
    took = time.monotonic() - began
    side.start()
    time.sleep(2)  # a node that has just started may not vote yet
    return {"ms": took * 1000}


def stalled(side: Side, options: Options) -> Figures:
    def p99() -> float:
        return load(side, "put", seconds=options.seconds, value=STALLED_VALUE)["p99_ms"]

    without = p99()
    with started_load(side, "stall", streams=10) as watchers:
        expect_line(watchers, "watching")
        load(side, "put", count=2000, value=STALLED_VALUE)  # fills the buffers of their streams
        return {"p99_ratio": p99() / without}


def revision(side: Side, node: Any) -> int:
    """What this node has applied; 0 if it does not answer."""
    with contextlib.suppress(OSError, KeyError, http.client.HTTPException):
        reply = side.post("/v3/kv/range", {"key": b64("any"), "serializable": True}, node)[1]
        return int(reply["header"]["revision"])
    return 0


def catch_up(side: Side, options: Options, keys: int) -> float:
    """Seconds until a follower that was stopped is less than a second behind the leader."""
    leader, other, follower = by_role(side)

    def is_close() -> bool:
        target = revision(side, leader)
        time.sleep(1)
        return 0 < target <= revision(side, follower)

    with started_load(side, "put", [leader, other], value=LARGE_VALUE, keys=keys,
                      rate=LARGE_RATE) as writers:
        follower.pause()
        time.sleep(options.stop)
        follower.resume()
        began = time.monotonic()
        try:
            wait_until(is_close, "the follower catches up", watchdog=5 * options.stop + 60)
        except Failed:
            return float("inf")
        took = time.monotonic() - began
        result_of(writers)
    return took


def large(side: Side, options: Options) -> Figures:
    """Each key is written twice, so the compaction removes half of the values."""
    count = int(options.gib * 2**30 / LARGE_VALUE)
    shape: dict[str, Any] = {"value": LARGE_VALUE, "keys": count // 2}
    load(side, "put", count=count, **shape)
    filled = revision(side, side.etcd_leader())
    normal = load(side, "put", seconds=2 * options.seconds, **shape)["rate"]
    with started_load(side, "put", **shape) as writers:
        least = time.monotonic() + 2 * options.seconds
        compact = side.etcdctl_command("--command-timeout=30m", "compaction", "--physical", filled)
        with side.running(compact) as compaction:
            finish(compaction)
        time.sleep(max(0, least - time.monotonic()))
        compacting = result_of(writers)["rate"]
    return {"rate": normal, "compacting": compacting / normal,
            "catch_up": catch_up(side, options, count // 2),
            "peak_mib": max(node.memory_kb("VmHWM") for node in side.nodes) / 1024}


MEASUREMENTS: dict[str, Callable[[Side, Options], Figures]] = {
    "single": lambda side, o: load(side, "put", by_role(side), connections=1, seconds=o.seconds),
    "put": put,
    "streams": lambda side, o: load(side, "put", streams=10, seconds=o.seconds),
    "range": lambda side, o: load(side, "range", seconds=o.seconds),
    "delay": lambda side, _: load(side, "delay", by_role(side), count=40),
    "failover": failover,
    "fanout": lambda side, _: load(side, "fanout", streams=100, count=100),
    "stalled": stalled,
    "resume": lambda side, o: load(side, "resume", connections=50, streams=10, count=o.changes),
    "list": paged_list,
}


@contextlib.contextmanager
def started(name: str, options: Options) -> Iterator[Side]:
    directory = tempfile.mkdtemp(prefix="quorate-bench-")
    side: Side = (EtcdApiCluster(directory, flags=["--memory", f"{options.memory}MB"])
                  if name == "Quorate"
                  else RealEtcd(directory, flags=["--quota-backend-bytes", str(64 << 30)]))
    try:
        with side:
            side.start()
            yield side
    finally:
        shutil.rmtree(directory)


def measure(options: Options) -> Iterator[tuple[str, str, Figures]]:
    """(measurement, side, figures) of each round."""
    names = ["Quorate", "etcd"]
    wanted = [name for name in MEASUREMENTS if name in options.rows]
    with contextlib.ExitStack() as stack:
        sides = {name: stack.enter_context(started(name, options)) for name in names if wanted}
        for side in sides.values():
            load(side, "put", count=KEYS)  # every key, so that each Range finds one
        for what in wanted:
            for _ in range(1 if what == "fanout" else options.rounds):
                names.reverse()
                for name in names:
                    yield what, name, MEASUREMENTS[what](sides[name], options)
    if "large" in options.rows:
        with started("Quorate", options) as side:
            yield "large", "Quorate", large(side, options)


def number(value: float) -> str:
    if value == float("inf"):
        return "never"
    return f"{value:,.0f}" if value >= 100 else f"{value:.2f}"


def large_section(figures: Figures, options: Options, machine: str) -> str:
    rows = [[label.format(**vars(options)), target.format(**vars(options)), number(figures[figure])]
            for figure, label, target in LARGE_ROWS]
    table = docs.table([f"{options.gib:g} GiB of 15 KB values", "target", "Quorate"], rows)
    return f"{machine}. One run.\n\n{table}"


def section(results: dict[str, dict[str, list[Figures]]], options: Options, machine: str) -> str:
    rows = []
    for what, figure, label, target in ROWS:
        if len(results.get(what, {})) == 2:
            ours, theirs = (statistics.median(one[figure] for one in results[what][name])
                            for name in ("Quorate", "etcd"))
            rows.append([label.format(**vars(options)), target, number(ours), number(theirs),
                         f"{ours / theirs:.2f}"])
    table = docs.table(["measurement", "target", "Quorate", "etcd", "ratio"], rows)
    return f"{machine}. Medians of {options.rounds} rounds of {options.seconds:g} s.\n\n{table}"


def main() -> int:
    every = [*MEASUREMENTS, "large"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rows", nargs="*", default=every, help=f"some of: {' '.join(every)}")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=2, help="of one measurement")
    parser.add_argument("--list-keys", type=int, default=150_000, help=f"at least {KEYS}")
    parser.add_argument("--changes", type=int, default=50_000, help="that resumed watchers pass")
    parser.add_argument("--gib", type=float, default=10, help="the size of the large keyspace")
    parser.add_argument("--stop", type=float, default=60, help="seconds that a follower is stopped")
    parser.add_argument("--memory", type=int, default=2048, help="Quorate's --memory, in MiB")
    parser.add_argument("--docs", action="store_true", help="also update the manual")
    options = parser.parse_args()
    if unknown := set(options.rows) - set(every):
        parser.error(f"there is no row {' '.join(unknown)}")
    for name in ("etcd", "etcdctl", "load"):
        program(name)
    machine = docs.machine()
    results: dict[str, dict[str, list[Figures]]] = {}
    try:
        for what, name, figures in measure(options):
            print(what, name, *(f"{k}={number(v)}" for k, v in figures.items()), flush=True)
            results.setdefault(what, {}).setdefault(name, []).append(figures)
    finally:  # a failure in one row keeps the rows before it
        path = docs.save("etcd", {"machine": machine, "options": vars(options), "rows": results})
        bodies = {}
        if results.keys() - {"large"}:
            bodies["etcd"] = section(results, options, machine)
        if "large" in results:
            bodies["large etcd"] = large_section(results["large"]["Quorate"][0], options, machine)
        print("", *bodies.values(), f"written to {os.path.relpath(path)}", sep="\n\n")
        for name, body in bodies.items() if options.docs else []:
            docs.write_section(name, body, {})
    return 0


if __name__ == "__main__":
    sys.exit(main())
