#!/usr/bin/env python3
"""How many writes a second a ledger of four nodes takes (consistency=byzantine f=1), and on what they spend their processor time: 50 connections, shared out
among the nodes, 16 SETs at a time. `perf` samples all nodes in one more round, if it is here. The generator takes its part of the same cores."""
import argparse
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import threading

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import docs
import where
from targets import Servers, Target, wait_until

KEYS, VALUE_BYTES, CONNECTIONS, AT_ONCE = 100_000, 64, 50, 16
# A sample belongs to the first of these that one of its callers is.
ACTIVITIES = [("commands on keys", r"run_on_text|functions_run"), ("Merkle tree of the state", r"pages_update|pages_tidy"), ("history", r"append_header|find_previous|writer_\w+"),
              ("checkpoints of the store", r"checkpoint_turn|run_checkpoint|store_tidy|BackgroundCompaction"),
              ("requests, votes, proofs", r"ledgers_\w+|on_written|release|disk_\w+"), ("write-ahead log and Raft", r"submit_turn|wal_\w+|log_turn|raft_\w+|keep|apply_turn")]


def activity(frames: list[tuple[str, str]]) -> str:
    if "libsodium" in frames[0][1]:
        return "signatures and hashes"  # it keeps no frames, so nobody knows who called
    names = [re.sub(r".*::|\(.*", "", name) for name, _ in frames]
    found = next((called for called, pattern in ACTIVITIES if any(re.fullmatch(pattern, name) for name in names)), None)
    if found:
        return found
    return f"kernel: {where.first(where.KERNEL, ' '.join(names)) or 'other'}" if "kernel" in frames[0][1] else "clients, event loop, other"


def views(servers: Servers) -> int:
    """View changes that members asked for."""
    count = 0
    for node in servers.clusters[0].nodes:
        with open(node.log_path, encoding="utf-8") as log:
            count += sum("requesting a change to view" in line for line in log)
    return count


def measure(servers: Servers, target: Target, seconds: float, recorded: str | None = None) -> dict:
    got: dict = {}
    before, changed = target.cpu_seconds(), views(servers)
    load = threading.Thread(target=lambda: got.update(target.load(
        "--rate", "max", "--reads", 0, "--keys", KEYS, "--size", VALUE_BYTES, "--connections", CONNECTIONS, "--pipeline", AT_ONCE, "--warmup", "0s",
        "--duration", f"{seconds}s")))
    load.start()
    if recorded:
        subprocess.run(["perf", "record", "-q", "-e", "cpu-clock", "-F", "499", "-g", "-o", recorded, "-p", ",".join(map(str, target.pids)), "--", "sleep", str(seconds)],
                       check=True, stderr=subprocess.DEVNULL)
    load.join()
    return {"rate": got["rate"], "p50": got["all_us"]["p50"], "p99": got["all_us"]["p99"], "views": views(servers) - changed,
            "cpu_us": (target.cpu_seconds() - before) * 1e6 / max(1, got["all_us"]["count"])}


def main() -> int:
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--seconds", type=float, default=5, help="of each round (default 5)")
    words.add_argument("--rounds", type=int, default=3)
    words.add_argument("--port", type=int, default=24000, help="the nodes listen from here on (default 24000)")
    words.add_argument("--docs", action="store_true", help="write docs/reference/performance.md, too")
    args = words.parse_args()
    machine = docs.machine()
    parts: dict[str, float] = {}
    with tempfile.TemporaryDirectory(prefix="quorate-ledger-") as directory, Servers(directory, args.port) as servers:
        cluster = servers.quorate(4, "--reactors", "1")
        cluster.quorate("ks", "create", "ledger", "consistency=byzantine", "f=1")

        def takes_writes(node) -> bool:
            with node.client() as c:
                return c.call("AUTH", "ledger", "-") == "OK" and c.call("SET", "ready", "1") == "OK"
        for node in cluster.nodes:
            wait_until(lambda node=node: takes_writes(node), f"node {node.id} takes writes")
        target = Target("ledger", cluster.nodes[0].redis_port, [n.pid for n in cluster.nodes], *(f"127.0.0.1:{n.redis_port}" for n in cluster.nodes[1:]),
                        "--user", "ledger", "--pass", "-")
        measure(servers, target, args.seconds)  # a key that exists already is what most writes meet
        rounds = [measure(servers, target, args.seconds) for _ in range(args.rounds)]
        if shutil.which("perf"):
            recorded = os.path.join(directory, "perf.data")
            sampled = measure(servers, target, args.seconds, recorded)
            for found in where.shares(recorded, activity).values():
                for name, share in found.items():
                    parts[name] = parts.get(name, 0) + share * sampled["cpu_us"] / len(target.pids)
    medians = {name: statistics.median(r[name] for r in rounds) for name in rounds[0]}
    docs.finish("ledger", {"machine": machine, "keys": KEYS, "value_bytes": VALUE_BYTES, "connections": CONNECTIONS, "at_once": AT_ONCE, "rounds": rounds, **medians,
                           "parts": parts}, args.docs)
    return 0


if __name__ == "__main__":
    sys.exit(main())
