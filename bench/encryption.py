#!/usr/bin/env python3
"""What encryption at rest costs: processor time and rate of a request, with a master key beside without, in turn. The data is three times
as large as the memory, so most GETs read tables. Medians."""
import argparse
import os
import secrets
import statistics
import sys
import tempfile

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from targets import Servers, Target, target_of

KEYS, VALUE_BYTES, MEMORY = 200_000, 1000, "64MB"
SHAPES = {"SET": (0, 1), "SET, 16 at a time": (0, 16), "GET": (100, 1), "GET, 16 at a time": (100, 16)}


def measure(target: Target, reads: int, depth: int, seconds: float) -> dict[str, float]:
    cpu = target.cpu_seconds()
    got = target.load("--connections", 50, "--keys", KEYS, "--size", VALUE_BYTES, "--rate", "max", "--reads", reads, "--pipeline", depth,
                      "--duration", f"{seconds}s", "--warmup", "0s", seconds=600)
    return {"us": (target.cpu_seconds() - cpu) * 1e6 / max(1, got["all_us"]["count"]), "rate": got["rate"]}


def main() -> None:
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--rounds", type=int, default=3)
    words.add_argument("--seconds", type=float, default=3, help="of one measurement")
    words.add_argument("--port", type=int, default=23000, help="the nodes listen from here on")
    args = words.parse_args()
    with tempfile.TemporaryDirectory() as directory, Servers(directory, args.port) as servers:
        key = os.path.join(directory, "master.key")
        with open(key, "w", encoding="ascii") as f:
            f.write(secrets.token_hex(32))
        targets = [target_of(servers.quorate(1, "--memory", MEMORY), "plain"),
                   target_of(servers.quorate(1, "--memory", MEMORY, "--master-key-file", key), "encrypted")]
        for target in targets:
            target.load("--fill", "--connections", 50, "--keys", KEYS, "--size", VALUE_BYTES, "--rate", "max", "--duration", "1s", seconds=600)
        for shape, (reads, depth) in SHAPES.items():
            runs = {t.name: [] for t in targets}
            for turn in range(args.rounds):
                for t in targets if turn % 2 == 0 else targets[::-1]:
                    runs[t.name].append(measure(t, reads, depth, args.seconds))
            plain, sealed = ({what: statistics.median(r[what] for r in runs[t.name]) for what in ("us", "rate")} for t in targets)
            print(f"{shape}: plain {plain['us']:.1f} us, {plain['rate']:,.0f}/s; encrypted {sealed['us']:.1f} us, {sealed['rate']:,.0f}/s; "
                  f"{sealed['us'] / plain['us'] - 1:+.0%} time, {sealed['rate'] / plain['rate'] - 1:+.0%} rate", flush=True)


if __name__ == "__main__":
    main()
