#!/usr/bin/env python3
"""Bytes in memory per key and per element of a large value: one Quorate node with room for all of it, and one Redis."""
import argparse
import os
import shutil
import sys
import tempfile
from typing import Callable

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, HERE)
from targets import Client, RespError, Servers

Command = Callable[[int], tuple]

# What one element is, and the command that adds the i-th.
KINDS: tuple[tuple[str, Command], ...] = (
    ("keys of 16 B with values of 100 B", lambda i: ("SET", f"key:{i:012}", "v" * 100)),
    ("fields of a hash, 16 B with values of 16 B", lambda i: ("HSET", "hash", f"field:{i:010}", f"value:{i:010}")),
    ("members of a set, 16 B", lambda i: ("SADD", "set", f"member:{i:09}")),
    ("members of a sorted set, 16 B", lambda i: ("ZADD", "sorted", i, f"member:{i:09}")),
    ("elements of a list, 16 B", lambda i: ("RPUSH", "list", f"value:{i:010}")),
)


def load(port: int, first: int, end: int, command: Command) -> None:
    with Client("127.0.0.1", port, 30) as c:
        for start in range(first, end, 1000):
            for reply in c.pipeline([command(i) for i in range(start, min(end, start + 1000))]):
                if isinstance(reply, RespError):
                    raise RuntimeError(f"{command(start)[0]} answered {reply!r}")


def redis_bytes(port: int) -> int:
    with Client("127.0.0.1", port, 30) as c:
        info = c.call("INFO", "memory")
    return int(next(line.split(":")[1] for line in info.decode().splitlines() if line.startswith("used_memory:")))


def grown(port: int, used: Callable[[], float], count: int, command: Command) -> float:
    """Bytes for one more, by what the server says that it holds."""
    before = used()
    load(port, 0, count, command)
    return (used() - before) / count


def measure(port: int, count: int, command: Command) -> tuple[float, float]:
    """(Redis, Quorate), each fresh. Of Quorate rows and their tables: the log's tail, which is as long as --memory allows, is not for
    keys."""
    directory = tempfile.mkdtemp(prefix="quorate-memory-")
    try:
        with Servers(directory, port) as servers:
            theirs = servers.redis("Redis").port
            node = servers.quorate(1, "--memory", "4GB").nodes[0]
            return (grown(theirs, lambda: redis_bytes(theirs), count, command),
                    grown(node.redis_port, lambda: node.metric("store_memory_bytes"), count, command))
    finally:
        shutil.rmtree(directory, ignore_errors=True)


def main() -> int:
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--count", "--keys", type=int, default=1_000_000, help="keys, and elements of each value")
    words.add_argument("--port", type=int, default=23000, help="the servers listen from here on (default 23000)")
    words.add_argument("--binary", help="the server (default: $QUORATE_BIN, then build/quorate)")
    args = words.parse_args()
    if args.binary:
        os.environ["QUORATE_BIN"] = os.path.abspath(args.binary)
    print(f"{args.count:,} of each; bytes in memory for one")
    for what, command in KINDS:
        theirs, ours = measure(args.port, args.count, command)
        print(f"  {what:44} Redis {theirs:5.0f}   Quorate {ours:5.0f}   {ours / theirs:.2f}", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
