#!/usr/bin/env python3
"""A keyspace with a limit of memory, and its leader killed while it drops keys for it. Each key is written once, so what a
replica has and what it has dropped must come to what was acknowledged: no key is missing without a reason, none comes back. The
limit holds, and all replicas have the same keys."""
import argparse
import os
import sys
import threading
from typing import List

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, Node
from lib.report import Suite, expect, run, wait_until
from lib.resp import Closed, RespError, encode

LIMIT = 4 << 20
VALUE = b"x" * 300
BATCH = 50


class Writer(threading.Thread):
    """Pipelines of new keys, through one node after another."""

    def __init__(self, name: str, nodes: List[Node]) -> None:
        super().__init__(daemon=True)
        self.name, self.nodes = name, nodes
        self.sent = self.acked = self.refused = 0
        self.over = False

    def run(self) -> None:
        at = 0
        while not self.over:
            at += 1
            try:
                with self.nodes[at % len(self.nodes)].client() as client:
                    self.write(client)
            except (Closed, TimeoutError, OSError):
                pass  # what was not answered may have been done

    def write(self, client) -> None:  # type: ignore[no-untyped-def]
        while not self.over:
            first, self.sent = self.sent, self.sent + BATCH
            client.send_bytes(b"".join(encode("SET", f"{self.name}:{n}", VALUE) for n in range(first, first + BATCH)))
            for _ in range(BATCH):
                reply = client.receive()
                if not isinstance(reply, RespError):
                    self.acked += 1
                elif reply.name != "UNKNOWN":
                    self.refused += 1


def evicted(node: Node) -> int:
    mark = 'quorate_evicted_keys_total{keyspace="default"}'
    return int(next(line.split()[1] for line in node.metrics().splitlines() if line.startswith(mark)))


def keys(node: Node) -> int:
    """-1: it has just started, and does not serve yet."""
    with node.client() as client:
        info = client.call("INFO", "keyspace")
    if isinstance(info, RespError):
        return -1
    return sum(int(line.split("keys=")[1].split(",")[0]) for line in info.decode().split("\r\n") if "keys=" in line)


def accounted(node: Node) -> int:
    """Keys that it has or has dropped, read while it drops none."""
    def read() -> List[int]:
        dropped, there = evicted(node), keys(node)
        return [dropped, there] if there >= 0 and evicted(node) == dropped else []
    return sum(wait_until(read, f"node {node.id} stops dropping keys"))


def have_as_many(cluster: Cluster) -> bool:
    counts = {keys(n) for n in cluster.nodes}
    return len(counts) == 1 and -1 not in counts


def used(node: Node) -> int:
    with node.client() as client:
        info = client.call("INFO", "memory").decode()
    return int(next(line.split(":")[1] for line in info.split("\r\n") if line.startswith("used_memory:")))


def kill_while_evicting(suite: Suite, cluster: Cluster, number: int) -> None:
    leader = cluster.leader()
    others = [n for n in cluster.nodes if n is not leader]
    witness = others[0]
    before = accounted(witness)
    writers = [Writer(f"r{number}w{i}", others) for i in range(4)]
    for w in writers:
        w.start()
    start = evicted(witness)
    wait_until(lambda: evicted(witness) > start + 2000, "keys are dropped")
    leader.kill9()
    acked, dropped = sum(w.acked for w in writers), evicted(witness)
    wait_until(lambda: sum(w.acked for w in writers) > acked + 2000 and evicted(witness) > dropped + 1000, "writes flow and keys are dropped under the next leader")
    expect(used(witness) < LIMIT * 1.1, f"{used(witness)} bytes are used of {LIMIT}")
    for w in writers:
        w.over = True
    for w in writers:
        w.join()
    leader.start()
    for n in cluster.nodes:
        cluster.wait_caught_up(n)
    wait_until(lambda: have_as_many(cluster), "all replicas have as many keys")
    done = accounted(witness) - before
    acked, most = sum(w.acked for w in writers), sum(w.sent - w.refused for w in writers)
    suite.say(f"{acked} writes acknowledged, {most - acked} of unknown outcome; {evicted(witness)} keys dropped, "
              f"{keys(witness)} there")
    expect(acked <= done <= most, f"{acked} to {most} keys were written, and {done} are there or were dropped")


def main() -> None:
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--kills", type=int, default=5)
    words.add_argument("--short", action="store_true", help="2 kills")
    args = words.parse_args()

    def body(suite: Suite) -> None:
        with Cluster(os.path.join(suite.dir, "nodes"), flags=LONG_REQUEST_TIMEOUT) as cluster:
            cluster.start()
            with cluster.nodes[0].client() as client:
                client.must("CONFIG", "SET", "maxmemory", str(LIMIT), "maxmemory-policy", "allkeys-lru")
            for number in range(2 if args.short else args.kills):
                with suite.case(f"death {number + 1} of a leader that drops keys: none is missing without a reason"):
                    kill_while_evicting(suite, cluster, number)

    run("cache", body)


if __name__ == "__main__":
    main()
