#!/usr/bin/env python3
"""One node with much data: memory per key, GETs of 5 million keys, and data beyond --memory.

The results go to bench/results/large.json, and with --docs to docs/reference/performance.md."""

import argparse
import json
import mmap
import os
import random
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import docs
from targets import Servers, Target, resident_kb, target_of
from versus import GET, PEERS, compare, start_peer

MEMORY_MB, LARGE_VALUE, HOT_KEYS = 256, 1000, 100
LARGE_KEYS = 4 * MEMORY_MB * 2**20 // LARGE_VALUE
IDLE_SECONDS = 5  # before memory is measured
BLOCK, DEVICE_READERS = 4096, 16

Row = tuple[str, float, str]  # the measure, its value, and the target


def fill(target: Target, keys: int, size: int) -> None:
    target.load("--fill", "--keys", keys, "--size", size, "--duration", "0s", seconds=600)


def memory_ratio(sides: list[Target]) -> float:
    ours, *peers = (resident_kb(side.pids[0]) for side in sides)
    return ours / min(peers)


def resident_rows(servers: Servers, rounds: int) -> list[Row]:
    """Keys of 16 B with values of 100 B, all in memory."""
    ours = target_of(servers.quorate(1, "--memory", "4GB"), "Quorate")
    sides = [ours, *(start_peer(servers, name) for name in PEERS)]
    for side in reversed(sides):
        fill(side, 1_000_000, 100)
    loaded = memory_ratio(sides)
    time.sleep(IDLE_SECONDS)
    idle = memory_ratio(sides)
    for side in sides:
        fill(side, 5_000_000, 100)
    ratios = compare(sides, (*GET, "--keys", 5_000_000), rounds, 1)["ratios"]
    return [
        ("memory at a million keys, relative to the smaller peer", idle, "at most 1.1"),
        ("the same directly after loading", loaded, ""),
        ("GETs of 5 million keys, relative to the faster peer", statistics.median(ratios), "1.1"),
    ]  # fmt: skip


def drop_page_cache(tables: list[Path]) -> None:
    for path in tables:
        try:
            with path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        except FileNotFoundError:
            continue  # a compaction has replaced it


def device_rate(directory: str) -> float:
    """Direct random reads per second of a file of 256 MB."""
    path = Path(directory, "device")
    with path.open("wb") as file:
        file.write(os.urandom(2**20) * 256)
        os.fsync(file.fileno())
    fd = os.open(path, os.O_RDONLY | os.O_DIRECT)
    end = time.monotonic() + 1

    def read(_: int) -> int:
        block, count = mmap.mmap(-1, BLOCK), 0
        while time.monotonic() < end:
            os.preadv(fd, [block], random.randrange(2**28 // BLOCK) * BLOCK)
            count += 1
        return count

    with ThreadPoolExecutor(DEVICE_READERS) as pool:
        total = sum(pool.map(read, range(DEVICE_READERS)))
    os.close(fd)
    return total


def cold_round(target: Target, directory: str, pipeline: int) -> tuple[float, float]:
    """Cold GETs per second, and the median in ms of resident GETs beside them."""
    second = ("--warmup", "0s", "--duration", "1s", *GET)
    target.load(*second, "--keys", HOT_KEYS, "--rate", 5000)
    drop_page_cache([path for path in Path(directory).rglob("*.sst") if path.is_file()])
    words = target.load_words(*second, "--keys", LARGE_KEYS, "--rate", "max",
                              "--pipeline", pipeline)  # fmt: skip
    with subprocess.Popen(words, stdout=subprocess.PIPE) as cold:
        hot = target.load(*second, "--keys", HOT_KEYS, "--rate", 1000, "--connections", 4)
        rate = json.loads(cold.communicate()[0])["rate"]
    return rate, hot["all_us"]["p50"] / 1000


def cold_rows(servers: Servers, rounds: int) -> list[Row]:
    target = target_of(servers.quorate(1, "--memory", f"{MEMORY_MB}MB"), "Quorate")
    fill(target, LARGE_KEYS, LARGE_VALUE)
    written = target.written_bytes() / (LARGE_KEYS * LARGE_VALUE)
    rows: list[Row] = [("bytes written per byte loaded", written, "at most 8")]
    for pipeline, name in (16, "pipeline 16"), (1, "no pipelining"):
        runs = [cold_round(target, servers.directory, pipeline) for _ in range(rounds)]
        rate, median = (statistics.median(each) for each in zip(*runs, strict=True))
        rows += [
            (f"cold GETs per second, {name}", rate, ""),
            ("the same, relative to the device", rate / device_rate(servers.directory), "0.5"),
            ("median of resident GETs beside them, ms", median, "at most 0.3"),
        ]
    peak = resident_kb(target.pids[0], "VmHWM") / 1024
    return [*rows, ("peak resident memory, MiB", peak, f"at most {MEMORY_MB}")]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--port", type=int, default=23000, help="the first port of the servers")
    parser.add_argument("--only-cold", action="store_true", help="only data beyond --memory")
    parser.add_argument("--docs", action="store_true", help="also update the manual")
    args = parser.parse_args()
    machine = docs.machine()
    rows: list[Row] = []
    for part in (cold_rows,) if args.only_cold else (resident_rows, cold_rows):
        with tempfile.TemporaryDirectory(prefix="quorate-bench-") as directory:
            with Servers(directory, args.port) as servers:
                rows += part(servers, args.rounds)
    docs.finish("large", {"machine": machine, "rows": rows}, args.docs)
    return 0


if __name__ == "__main__":
    sys.exit(main())
