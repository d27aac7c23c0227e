#!/usr/bin/env python3
"""Do reads wait for the disk? Every durable write of every node is delayed; GETs are measured alone and beside durable SETs, on
three Quorate nodes and on a Redis with appendfsync always under the same delay."""
import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import docs
from targets import DIE_WITH_PARENT, Servers, Target, binary, target_of

KEYS, WRITERS = 100_000, 50


def beside_writes(target: Target, seconds: float, *words: object) -> tuple[dict, dict]:
    """(what the GETs saw, what the SETs beside them saw). The SETs begin before the GETs and end after them."""
    writes = subprocess.Popen(DIE_WITH_PARENT + target.load_words("--rate", "max", "--reads", 0, "--keys", KEYS, "--connections", WRITERS,
                                                                  "--warmup", "0s", "--duration", f"{seconds + 0.8:.1f}s"),
                              stdout=subprocess.PIPE, text=True)
    reads = target.load("--reads", 100, "--keys", KEYS, "--warmup", "0.3s", "--duration", f"{seconds:.1f}s", *words)
    return reads, json.loads(writes.communicate(timeout=30)[0])


def measure(target: Target, seconds: float, rate: int) -> dict:
    alone = target.load("--rate", "max", "--reads", 100, "--keys", KEYS, "--warmup", "0.3s", "--duration", f"{seconds:.1f}s")
    beside, sets = beside_writes(target, seconds, "--rate", "max")
    steady, _ = beside_writes(target, seconds, "--rate", rate)
    return {"alone": alone["rate"], "beside": beside["rate"], "sets": sets["rate"], **{p: steady["get_us"][p] for p in ("p50", "p99", "max")}}


def main() -> int:
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--quick", action="store_true", help="a second for each measurement")
    words.add_argument("--seconds", type=float, help="of one measurement (default 3)")
    words.add_argument("--delay", type=int, default=5000, help="of every durable write, microseconds (default 5000)")
    words.add_argument("--rate", type=int, default=10_000, help="GETs/s whose waiting times are told (default 10000)")
    words.add_argument("--port", type=int, default=23000, help="the servers listen from here on (default 23000)")
    words.add_argument("--docs", action="store_true", help="write docs/reference/performance.md, too")
    args = words.parse_args()
    slow = {"LD_PRELOAD": os.path.join(os.path.dirname(binary()), "slow_disk.so"), "SLOW_DISK_US": str(args.delay)}
    machine = docs.machine()
    directory = tempfile.mkdtemp(prefix="quorate-slow-disk-")
    try:
        with Servers(directory, args.port) as servers:
            targets = [servers.redis("Redis, 1 node", env=slow),
                       target_of(servers.quorate(3, "--io", "thread", env=slow), "Quorate, 3 nodes")]
            for t in targets:
                t.load("--fill", "--keys", KEYS, "--duration", "0s")
            results = {t.name: measure(t, args.seconds or (1 if args.quick else 3), args.rate) for t in targets}
    finally:
        shutil.rmtree(directory, ignore_errors=True)
    docs.finish("slow_disk", {"machine": machine, "delay_us": args.delay, "writers": WRITERS, "rate": args.rate, "targets": results},
                args.docs)
    return 0


if __name__ == "__main__":
    sys.exit(main())
