#!/usr/bin/env python3
"""Hit rates of a cache, beside redis-server with the same policy: a client asks for keys by Zipf's law and writes those that are
missing. Both may keep as many keys of the same size; how much memory that takes each server is measured first.

    cache.py [--keys 50000] [--room 5000] [--asks 200000] [POLICY...]
"""
import argparse
import os
import random
import subprocess
import sys
import tempfile
from bisect import bisect_left
from itertools import accumulate
from typing import Dict, List

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "tests"))
from lib.cluster import DIE_WITH_PARENT, binary
from lib.report import wait_until
from lib.resp import Client, Closed, RespError

VALUE = b"x" * 200
BATCH = 50


def zipf(keys: int, asks: int, seed: int) -> List[int]:
    """Ranks, by the exponent 0.99 that YCSB takes."""
    sums = list(accumulate(1 / (rank + 1) ** 0.99 for rank in range(keys)))
    chance = random.Random(seed)
    names = list(range(keys))
    chance.shuffle(names)
    return [names[bisect_left(sums, chance.random() * sums[-1])] for _ in range(asks)]


def info(client: Client, section: str) -> Dict[str, str]:
    lines = client.must("INFO", section).decode().split("\r\n")
    return dict(line.split(":", 1) for line in lines if ":" in line)


def answers(port: int) -> bool:
    try:
        with Client("127.0.0.1", port, 1) as client:
            return client.call("SET", "ready", "1") == "OK"
    except (Closed, TimeoutError):
        return False


def hit_rate(port: int, policy: str, room: int, asks: List[int]) -> float:
    with Client("127.0.0.1", port, 30) as client:
        client.must("CONFIG", "SET", "maxmemory", "0")
        client.must("FLUSHALL")
        empty = int(info(client, "memory")["used_memory"])
        for first in range(0, room, BATCH):
            client.pipeline([("SET", f"fill:{n}", VALUE) for n in range(first, first + BATCH)])
        full = int(info(client, "memory")["used_memory"])
        client.must("FLUSHALL")
        client.must("CONFIG", "SET", "maxmemory", str(full), "maxmemory-policy", policy)
        hits = counted = 0
        for first in range(0, len(asks), BATCH):
            keys = [f"page:{n}" for n in asks[first:first + BATCH]]
            found = client.pipeline([("GET", key) for key in keys])
            missing = [key for key, value in zip(keys, found) if value is None]
            for reply in client.pipeline([("SET", key, VALUE, "EX", "100000") for key in dict.fromkeys(missing)]):
                if isinstance(reply, RespError):
                    sys.exit(f"{policy}: {reply}")
            if first >= len(asks) // 4:  # until then it fills
                counted += len(keys)
                hits += len(keys) - len(missing)
        if full == empty or not int(info(client, "stats")["evicted_keys"]):
            sys.exit(f"{policy}: nothing was dropped")
        return 100 * hits / counted


def main() -> None:
    words = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    words.add_argument("policies", nargs="*", default=["allkeys-lru", "allkeys-lfu", "allkeys-random", "volatile-lru"])
    words.add_argument("--keys", type=int, default=50000, help="different ones (50000)")
    words.add_argument("--room", type=int, default=5000, help="keys that fit (5000)")
    words.add_argument("--asks", type=int, default=200000)
    words.add_argument("--port", type=int, default=27900, help="and the three behind it (27900)")
    args = words.parse_args()
    asks = zipf(args.keys, args.asks, 1)
    shared = "/dev/shm" if os.access("/dev/shm", os.W_OK) else None
    with tempfile.TemporaryDirectory(prefix="quorate-cache-", dir=shared) as scratch:
        commands = {
            "Quorate": [binary(), "start", "--dir", os.path.join(scratch, "q"), "--redis-port", str(args.port),
                        "--peer-port", str(args.port + 1), "--admin-port", str(args.port + 2)],
            "Redis": ["redis-server", "--port", str(args.port + 3), "--bind", "127.0.0.1", "--save", "", "--dir", scratch],
        }
        ports = {"Quorate": args.port, "Redis": args.port + 3}
        servers = [subprocess.Popen(DIE_WITH_PARENT + c, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
                   for c in commands.values()]
        try:
            for port in ports.values():
                wait_until(lambda p=port: answers(p), "the servers answer")
            print(f"{'policy':16} {'Quorate':>8} {'Redis':>8}   hits in %")
            for policy in args.policies:
                rates = {name: hit_rate(port, policy, args.room, asks) for name, port in ports.items()}
                print(f"{policy:16} {rates['Quorate']:8.1f} {rates['Redis']:8.1f}", flush=True)
        finally:
            for server in servers:
                server.kill()
                server.wait()


if __name__ == "__main__":
    main()
