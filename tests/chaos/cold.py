#!/usr/bin/env python3
"""Rows that workers fetch from RocksDB are never stale: clients read, overwrite and delete keys
of more data than the memtable holds, through a `kill -9`, and compare each reply with a model."""

import argparse
import os
import random
import sys
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, Node
from lib.report import Suite, expect, run

CLIENTS, KEYS, VALUE_BYTES, PIPELINE = 4, 4000, 4000, 32


class Owner:
    """One client, and the model of the keys that only this client uses."""

    def __init__(self, number: int) -> None:
        self.random = random.Random(number)
        self.keys = [f"{number}:{i}" for i in range(KEYS)]
        self.model: dict[str, bytes] = {}

    def write(self, key: str) -> tuple[tuple, object]:
        old, self.model[key] = self.model.get(key), self.random.randbytes(VALUE_BYTES)
        return ("SET", key, self.model[key], "GET"), old

    def step(self) -> tuple[tuple, object]:
        """A request and its expected reply."""
        key, other = self.random.choices(self.keys, k=2)
        kind = self.random.randrange(6)
        if kind < 2:
            return self.write(key)
        if kind == 2:
            return ("DEL", key), int(self.model.pop(key, None) is not None)
        if kind == 3:
            return ("MGET", key, other), [self.model.get(key), self.model.get(other)]
        return ("GET", key), self.model.get(key)

    def send(self, node: Node, steps: list[tuple[tuple, object]]) -> None:
        with node.client() as client:
            at = 0
            while at < len(steps):
                batch = steps[at : at + self.random.choice((1, PIPELINE))]
                replies = client.pipeline([words for words, _ in batch])
                for (words, wanted), reply in zip(batch, replies, strict=True):
                    # A read cannot be repeated at a new leader if writes were sent behind it.
                    if words[0] in ("GET", "MGET") and str(reply).startswith("NOQUORUM"):
                        continue
                    expect(reply == wanted, f"{words[:2]}: {reply!r:.80}, not {wanted!r:.80}")
                at += len(batch)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--short", action="store_true")
    count = 4000 if parser.parse_args().short else 40000
    owners = [Owner(number) for number in range(CLIENTS)]

    def work(nodes: list[Node]) -> None:
        def one(number: int) -> None:
            owner = owners[number]
            owner.send(nodes[number % len(nodes)], [owner.step() for _ in range(count)])

        with ThreadPoolExecutor(CLIENTS) as pool:
            list(pool.map(one, range(CLIENTS)))

    def body(suite: Suite) -> None:
        flags = ["--memory", "64MB", "--value-max", "1MB", *LONG_REQUEST_TIMEOUT]
        with Cluster(os.path.join(suite.dir, "cluster"), flags=flags) as cluster:
            leader = cluster.start()
            with suite.case("every reply is that of the model, through every node"):
                for owner in owners:
                    owner.send(leader, [owner.write(key) for key in owner.keys])
                work(cluster.nodes)
                for node in cluster.nodes:
                    expect(node.metric("store_fetched_rows_total") > 0, f"{node.id} fetched none")
            with suite.case("the followers have applied the same"):
                leader.kill9()
                work([node for node in cluster.nodes if node is not leader])

    run("cold", body)


if __name__ == "__main__":
    main()
