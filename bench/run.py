#!/usr/bin/env python3
"""Quorate beside Redis and beside the floor (bench/floor.c: what system calls, loopback and flushes allow three nodes), all
interleaved in one run on one device: only ratios within a run mean something. Writes bench/results/compare.json; with --docs also
docs/reference/performance.md."""
import argparse
import os
import shutil
import statistics
import sys
import tempfile
import time

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import docs
from disk import Disk
from targets import Servers, Target, target_of

KEYS, VALUE_BYTES, CONNECTIONS = 100_000, 256, 50
CLOSED = [("SET", 1), ("SET", 16), ("GET", 1), ("GET", 16)]  # what, and how many at once on a connection
OPEN = ["SET", "GET"]
LATENCIES = ("p50", "p90", "p99", "p99_9", "p99_99", "max")


def start_all(servers: Servers) -> list[Target]:
    three, one = servers.quorate(3), servers.quorate(1)
    three.quorate("ks", "create", "memory", "durability=memory")
    one.quorate("ks", "create", "memory", "durability=memory", "replicas=1")
    in_memory = ("--user", "memory", "--pass", "-")
    return [servers.redis("Redis, 1 node"),
            servers.redis_with_replicas("Redis, 2 replicas, WAIT 1", 2),
            target_of(one, "Quorate, 1 node"),
            target_of(three, "Quorate, 3 nodes"),
            servers.floor("the floor, 3 nodes"),
            target_of(one, "Quorate, 1 node, memory", *in_memory),
            target_of(three, "Quorate, 3 nodes, memory", *in_memory),
            servers.redis_with_tls("Redis, 1 node, TLS", only="P=16"),
            target_of(servers.quorate_with_tls(1), "Quorate, 1 node, TLS", only="P=16"),
            target_of(servers.quorate_with_tls(3), "Quorate, 3 nodes, TLS", only="P=16")]


def measure(target: Target, words: list[object], disk: Disk) -> dict:
    """One run of the load: rate, latencies in us; processor time and what reached the disk per operation, all nodes together."""
    written = target.written_bytes()
    before, cpu, started = disk.sample(), target.cpu_seconds(), time.monotonic()
    got = target.load("--connections", CONNECTIONS, "--keys", KEYS, "--size", VALUE_BYTES, "--warmup", "0s", *words)
    seconds, cpu = time.monotonic() - started, target.cpu_seconds() - cpu
    if got.get("errors"):
        raise RuntimeError(f"{target.name}: {got['errors']}")
    count = max(1, got["all_us"]["count"] - got["unsent"])
    result = {"rate": got["rate"], "rate_due": got["rate_due"], "unsent": got["unsent"], "cpu_us": cpu * 1e6 / count,
              "generator_us": got["generator_cpu_us"] / count, "generator_share": got["generator_cpu_us"] / got["took_us"],
              "late_p99": got["late_us"]["p99"], "disk_bytes": (target.written_bytes() - written) / count,
              **{name: got["all_us"][name] for name in LATENCIES}}
    if before:
        writes, flushes = disk.between(before, disk.sample(), seconds)
        result.update(writes=writes / count, flushes=flushes / count)
    return result


def shapes(seconds: float, rate: int) -> dict[str, list[object]]:
    """Name of a shape: the flags of its load."""
    reads = {"SET": 0, "GET": 100}
    found = {f"{what} P={depth}": ["--rate", "max", "--reads", reads[what], "--pipeline", depth, "--duration", f"{seconds:.1f}s"]
             for what, depth in CLOSED}
    for what in OPEN:
        found[f"{what} at {rate:,}/s"] = ["--rate", rate, "--reads", reads[what], "--duration", f"{seconds:.1f}s"]
    return found


def summary_of(runs: list[dict]) -> dict:
    """Medians; of the rate also the extremes."""
    names = set.intersection(*(set(r) for r in runs))
    rates = [r["rate"] for r in runs]
    return {**{name: statistics.median(r[name] for r in runs) for name in names}, "rate_min": min(rates), "rate_max": max(rates)}


def run_all(targets: list[Target], asked: dict[str, list[object]], rounds: int, disk: Disk) -> dict:
    """{shape: {target: [run]}}; the order of the targets turns in every round, so that slow drifts of the machine fall out."""
    runs = {shape: {t.name: [] for t in targets if t.only in shape} for shape in asked}
    for turn in range(rounds):
        for shape, words in asked.items():
            for t in targets if turn % 2 == 0 else targets[::-1]:
                if t.only in shape:
                    runs[shape][t.name].append(measure(t, words, disk))
        print(f"  round {turn + 1} of {rounds} done", file=sys.stderr, flush=True)
    return runs


def main() -> int:
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--quick", action="store_true", help="one short round")
    words.add_argument("--rounds", type=int, help="default 3")
    words.add_argument("--seconds", type=float, help="of one measurement (default 1.5)")
    words.add_argument("--rate", type=int, default=10_000, help="of the open loop, requests/s (default 10000)")
    words.add_argument("--dir", help="where the data goes (default: a new directory under TMPDIR)")
    words.add_argument("--port", type=int, default=23000, help="the servers listen from here on (default 23000)")
    words.add_argument("--docs", action="store_true", help="write docs/reference/performance.md, too")
    args = words.parse_args()
    rounds = args.rounds or (1 if args.quick else 3)
    seconds = args.seconds or (0.5 if args.quick else 1.5)
    directory = tempfile.mkdtemp(prefix="quorate-bench-", dir=args.dir)
    machine = docs.machine()
    began = time.monotonic()
    try:
        with Servers(directory, args.port) as servers:
            targets = start_all(servers)
            print(f"data in {directory}; {os.cpu_count()} cores; {KEYS:,} keys of {VALUE_BYTES} B",
                  flush=True)
            for t in targets:
                t.load("--fill", "--keys", KEYS, "--size", VALUE_BYTES, "--duration", "0s")
            disk = Disk(directory)
            runs = run_all(targets, shapes(seconds, args.rate), rounds, disk)
    finally:
        shutil.rmtree(directory, ignore_errors=True)
    data = {"machine": machine, "device": disk.name, "rounds": rounds, "seconds": seconds, "connections": CONNECTIONS,
            "keys": KEYS, "value_bytes": VALUE_BYTES, "took_s": round(time.monotonic() - began), "targets": [t.name for t in targets],
            "shapes": {shape: {name: {**summary_of(each), "runs": each} for name, each in by_target.items()}
                       for shape, by_target in runs.items()}}
    docs.finish("compare", data, args.docs)
    return 0


if __name__ == "__main__":
    sys.exit(main())
