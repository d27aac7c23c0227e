#!/usr/bin/env python3
"""Quorate against the faster of Redis 8.8 and Valkey 9.1, for strings, collections and partitions.

Each ratio is the median over rounds that measure both sides one after the other. Writes are
measured twice: on this machine's disk, and with slower flushes (bench/slow_disk.c). The results go
to bench/results/versus.json, and with --docs to docs/reference/performance.md."""

import argparse
import os
import statistics
import sys
import tempfile
import time
from dataclasses import dataclass
from typing import Any

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import docs
from targets import Servers, Target, target_of

from lib.cluster import binary
from lib.peers import server_program
from lib.resp import Client

PEERS = ("redis-8.8", "valkey-9.1")
KEYS = 100_000
SLOW_DISK_US = 2000
WARM_UP_SECONDS = 3  # of writes: a new log allocates its files, and a running one reuses them
HASH = "HSET {key} " + " ".join(f"field{i} {{value}}" for i in range(10))
ZADD = "ZADD sorted {random} {key}"

Flags = tuple[object, ...]
COLLECTION_WRITES: dict[str, Flags] = {
    "LPUSH list {value}": (),
    "SADD set {key}": ("--keys", 10**9),  # Redis does not log a SADD of an existing member
    ZADD: (),
    "XADD stream * field {value}": (),
}
GET: Flags = ("--reads", 100)
SET: Flags = ("--reads", 0)
LONE: Flags = ("--pipeline", 1)


@dataclass(frozen=True)
class Row:
    name: str
    flags: Flags
    ours: str
    aim: float
    theirs: tuple[str, ...] = PEERS
    fill: Flags = ()

    def writes(self) -> bool:
        return self.name.startswith(("SET", *(words.split()[0] for words in COLLECTION_WRITES)))


def command(words: str) -> Flags:
    return ("--command", words, "--size", 16)


ROWS = [
    Row("GET", GET, "one", 1.1),
    Row("GET, no pipelining", GET + LONE, "one", 1.0),
    Row("SET", SET, "one", 1.5),
    Row("SET, no pipelining", SET + LONE, "one", 1.05),
    Row("SET, three nodes", SET, "three", 2.3, ("valkey-9.1, 2 replicas, WAIT 1",)),
    Row("SET, eight partitions", SET, "eight", 0.85, ("one",)),
    Row("GET, leaderless, three nodes", GET, "leaderless", 0.3, ("three",)),
    Row("HGETALL of 10 fields", command("HGETALL {key}"), "one", 1.0, fill=command(HASH)),
    Row("ZRANGE of 20", command("ZRANGE sorted 5000 5019"), "one", 0.8, fill=command(ZADD)),
    *(
        Row(words.split()[0] + suffix, command(words) + more, ours, aim, fill=command(words))
        for words, more in COLLECTION_WRITES.items()
        for suffix, ours, aim in (("", "one", 1.0), (", three nodes", "three", 0.45))
    ),
]


def peer_env(name: str) -> dict[str, str]:
    return {"PEER_PROGRAM": server_program(name)}  # type: ignore[no-untyped-call]


def start_peer(servers: Servers, name: str, env: dict[str, str] | None = None) -> Target:
    return servers.redis(name, env=peer_env(name) | (env or {}))


def start_all(servers: Servers, delay_us: int) -> dict[str, Target]:
    folder = os.path.dirname(binary())  # type: ignore[no-untyped-call]
    library = os.environ.get("SLOW_DISK_LIBRARY") or os.path.join(folder, "slow_disk.so")
    if delay_us and not os.path.exists(library):
        raise SystemExit(f"there is no {library}: build the target slow_disk")
    disk = {"LD_PRELOAD": library, "SLOW_DISK_US": str(delay_us)} if delay_us else {}
    flags = ["--io", "thread"] if delay_us else []  # the library does not see io_uring
    one: Any = servers.quorate(1, *flags, env=disk)  # the library of the tests has no annotations
    three: Any = servers.quorate(3, *flags, env=disk)
    one.quorate("ks", "create", "eight", "partitions=hash:8", "replicas=1")
    three.quorate("ks", "create", "leaderless", "leader=none")
    targets = [
        *(start_peer(servers, name, disk) for name in PEERS),
        servers.redis_with_replicas(f"{PEERS[1]}, 2 replicas, WAIT 1", 2,
                                    peer_env(PEERS[1]) | disk),
        target_of(one, "one"),
        target_of(one, "eight", "--user", "eight", "--pass", "-"),
        target_of(three, "three"),
        target_of(three, "leaderless", "--user", "leaderless", "--pass", "-"),
    ]
    return {target.name: target for target in targets}


def fill(target: Target, row: Row) -> None:
    if row.fill:
        with Client("127.0.0.1", target.port, 60) as client:  # type: ignore[no-untyped-call]
            client.must("FLUSHALL")
    target.load("--fill", "--keys", KEYS, "--duration", "0s", *row.fill)


def measure(target: Target, flags: Flags, seconds: float) -> dict[str, float]:
    """The rate, and the CPU time of all server processes in microseconds per request."""
    cpu = target.cpu_seconds()
    closed_loop = ("--rate", "max", "--pipeline", 16, "--keys", KEYS, "--warmup", "0s")
    got = target.load(*closed_loop, "--duration", f"{seconds * 1000:.0f}ms", *flags)
    if got.get("errors"):
        raise RuntimeError(f"{target.name}: {got['errors']}")
    cpu_us = (target.cpu_seconds() - cpu) * 1e6 / max(1, got["all_us"]["count"])
    return {"rate": got["rate"], "cpu_us": cpu_us}


def compare(sides: list[Target], flags: Flags, rounds: int, seconds: float) -> dict[str, Any]:
    """The first side against the fastest of the others."""
    runs: dict[str, list[dict[str, float]]] = {side.name: [] for side in sides}
    for turn in range(rounds):
        for side in sides[::-1] if turn % 2 else sides:
            runs[side.name].append(measure(side, flags, seconds))
    medians = {
        name: {what: statistics.median(run[what] for run in each) for what in each[0]}
        for name, each in runs.items()
    }
    ours = sides[0].name
    peer = max((side.name for side in sides[1:]), key=lambda name: medians[name]["rate"])
    ratios = [a["rate"] / max(b["rate"], 1) for a, b in zip(runs[ours], runs[peer], strict=True)]
    return {"peer": peer, "ours": medians[ours], "theirs": medians[peer], "ratios": sorted(ratios)}


def flush_ms() -> float:
    """The median time of an append with fdatasync, where the servers keep their data."""
    seconds = []
    with tempfile.TemporaryFile(buffering=0) as file:
        for _ in range(500):
            began = time.perf_counter()
            file.write(bytes(4096))
            os.fdatasync(file.fileno())
            seconds.append(time.perf_counter() - began)
    return 1000 * statistics.median(seconds)


def measure_rows(rows: list[Row], delay_us: int, args: argparse.Namespace) -> dict[str, Any]:
    """The comparison of each row, by name."""
    found = {}
    with (tempfile.TemporaryDirectory(prefix="quorate-bench-") as directory,
          Servers(directory, args.port) as servers):
        targets = start_all(servers, delay_us)
        for target in targets.values():
            measure(target, SET, WARM_UP_SECONDS)
        for row in rows:
            sides = [targets[name] for name in (row.ours, *row.theirs)]
            for side in sides:
                fill(side, row)
            found[row.name] = compare(sides, row.flags, args.rounds, args.seconds)
    return found


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rows", nargs="*", help="only the rows whose names contain one of these")
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--seconds", type=float, default=0.7, help="of one measurement")
    parser.add_argument("--port", type=int, default=23000, help="the first port of the servers")
    parser.add_argument("--docs", action="store_true", help="also update the manual")
    args = parser.parse_args()
    rows = [row for row in ROWS if not args.rows or any(part in row.name for part in args.rows)]
    data = {"machine": docs.machine(), "rounds": args.rounds, "seconds": args.seconds,
            "flush_ms": flush_ms(), "delay_ms": SLOW_DISK_US / 1000}
    plain = measure_rows(rows, 0, args)
    writes = [row for row in rows if row.writes()]
    slow = measure_rows(writes, SLOW_DISK_US, args) if writes else {}
    data["rows"] = [{"name": row.name, "aim": row.aim, **plain[row.name],
                     "slow": slow.get(row.name)} for row in rows]
    docs.finish("versus", data, args.docs)
    return 0


if __name__ == "__main__":
    sys.exit(main())
