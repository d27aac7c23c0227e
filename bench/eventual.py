#!/usr/bin/env python3
"""A keyspace that always takes writes beside a linearizable one, on the same three nodes: SETs of 50 connections, answered when two of three have them on disk. Then how
long a node takes to have what the others wrote while it stood still. The generator takes as much of the machine as the nodes: only ratios within a run mean something."""
import argparse
import os
import signal
import statistics
import sys
import tempfile
import time

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from targets import Cluster, Servers, Target, target_of

KEYS, VALUE_BYTES = 100_000, 256
KEYSPACES = {"linearizable": (), "eventual": ("consistency=eventual", "write=2")}


def write(target: Target, depth: int, seconds: float) -> dict[str, float]:
    cpu, written = target.cpu_seconds(), target.written_bytes()
    got = target.load("--connections", 50, "--keys", KEYS, "--size", VALUE_BYTES, "--rate", "max", "--reads", 0, "--pipeline", depth, "--duration", f"{seconds}s",
                      "--warmup", "0s", seconds=300)
    count = max(1, got["all_us"]["count"])
    return {"rate": got["rate"], "p50": got["all_us"]["p50"], "us": (target.cpu_seconds() - cpu) * 1e6 / count, "bytes": (target.written_bytes() - written) / count}


def come_together(cluster: Cluster, target: Target, seconds: float) -> float:
    """From when another node goes on until it has the key that was written last."""
    late = next(n for n in cluster.nodes if n.redis_port != target.port)
    os.kill(late.pid, signal.SIGSTOP)
    write(target, 16, seconds)
    with next(n for n in cluster.nodes if n.redis_port == target.port).client(timeout=20) as c:
        c.must("AUTH", "eventual", "-")
        c.must("SET", "last", str(time.time()))
        wanted = c.must("GET", "last")
    os.kill(late.pid, signal.SIGCONT)
    started = time.monotonic()
    with late.client(timeout=20) as c:
        c.must("AUTH", "eventual", "-")
        while c.call("AT", "local", "GET", "last") != wanted:
            time.sleep(0.01)
    return time.monotonic() - started


def main() -> None:
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--rounds", type=int, default=3)
    words.add_argument("--seconds", type=float, default=3, help="of one measurement")
    words.add_argument("--port", type=int, default=24000, help="the nodes listen from here on")
    args = words.parse_args()
    with tempfile.TemporaryDirectory() as directory, Servers(directory, args.port) as servers:
        cluster = servers.quorate(3)
        for name, settings in KEYSPACES.items():
            cluster.quorate("ks", "create", name, *settings)
        targets = [target_of(cluster, name, "--user", name, "--pass", "-") for name in KEYSPACES]
        for target in targets: # a key that exists already is what most writes meet
            write(target, 16, args.seconds)
        for depth in (1, 16):
            runs = {t.name: [] for t in targets}
            for turn in range(args.rounds):
                for t in targets if turn % 2 == 0 else targets[::-1]:
                    runs[t.name].append(write(t, depth, args.seconds))
            for name, all_of in runs.items():
                m = {what: statistics.median(r[what] for r in all_of) for what in all_of[0]}
                print(f"SET P={depth}, {name}: {m['rate']:,.0f}/s, median {m['p50']:,.0f} us, {m['us']:.1f} us of processors, {m['bytes']:,.0f} bytes to disks", flush=True)
        took = come_together(cluster, targets[1], args.seconds)
        print(f"a node that stood still for {args.seconds:.0f} s has all {took:.2f} s after it goes on")


if __name__ == "__main__":
    main()
