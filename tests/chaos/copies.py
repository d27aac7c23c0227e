#!/usr/bin/env python3
"""Clients that keep copies of what they read (CLIENT TRACKING), at all nodes, while nodes are killed, paused and cut off. A copy counts as
read when the client's node has answered a PING and has not said that the copy is void: the history of such reads, of ordinary ones and of
writes must be linearizable. Then what it costs: writes of a key that a stopped node's clients keep, and of one that they do not."""
import argparse
import os
import random
import sys
import threading
import time
from typing import Dict, List, Optional

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import Cluster, Node
from lib.history import NOT_DONE, History, now
from lib.patience import patient
from lib.proxy import Proxies, isolate
from lib.report import Suite, aim, expect, run, wait_until
from lib.resp import Client, Closed, Push, RespError

KEYS = 5
LEASE = 0.5  # seconds that a node may believe in copies without its leader


class Keeper:
    """A connection with the copies that it keeps."""

    def __init__(self, client: Client) -> None:
        self.client = client
        self.copies: Dict[str, Optional[str]] = {}
        self.client.must("HELLO", "3")
        self.must("CLIENT", "TRACKING", "ON")

    def call(self, *words: str) -> object:
        self.client.send(*words)
        while True:
            reply = self.client.receive()
            if not isinstance(reply, Push):
                return reply
            expect(reply[0] == b"invalidate", f"told {reply}")
            if reply[1] is None:
                self.copies.clear()
            else:
                for key in reply[1]:
                    self.copies.pop(key.decode(), None)

    def must(self, *words: str) -> object:
        reply = self.call(*words)
        if isinstance(reply, RespError):
            raise Closed(str(reply))
        return reply


class User(threading.Thread):
    def __init__(self, history: History, nodes: List[Node], number: int) -> None:
        super().__init__(daemon=True)
        self.history, self.nodes, self.number = history, nodes, number
        self.random = random.Random(number)
        self.process = history.process()
        self.stopping = False
        self.values = self.from_copies = self.reads = 0
        self.crash: Optional[Exception] = None

    def operation(self, keeper: Keeper) -> None:
        key, write = f"c{self.random.randrange(KEYS)}", self.random.random() < 0.15
        self.values += write
        value = f"{self.number}.{self.values}" if write else None
        invoked, outcome, result = now(), "unknown", None
        try:
            kept = not write and key in keeper.copies
            reply = keeper.call("SET", key, value) if value else keeper.call("PING") if kept else keeper.call("GET", key)
            if isinstance(reply, RespError):
                outcome = "failed" if reply.name in NOT_DONE else "unknown"
                expect(outcome == "failed" or reply.name == "UNKNOWN", f"an error that nothing explains: {reply}")
            elif kept and key not in keeper.copies:
                outcome = "failed"  # it was void: nothing was read
            else:
                outcome = "ok"
                if kept:
                    result = keeper.copies[key]
                elif not write:
                    result = None if reply is None else reply.decode()  # type: ignore[attr-defined]
                    keeper.copies[key] = result
                self.from_copies += kept
                self.reads += not write
        finally:
            self.history.add(self.process, "set" if write else "get", key, invoked, now(), outcome, value=value, result=result)
            if outcome == "unknown":
                self.process = self.history.process()

    def run(self) -> None:
        try:
            while not self.stopping:
                try:
                    keeper = Keeper(self.random.choice([n for n in self.nodes if n.alive()]).client(timeout=4))  # it may be paused
                    with keeper.client:
                        for _ in range(self.random.randrange(50, 2000)):
                            self.operation(keeper)
                            if self.stopping:
                                break
                except (Closed, TimeoutError, OSError, IndexError):
                    time.sleep(0.02)
        except Exception as error:  # pylint: disable=broad-except
            self.crash = error


def strike(cluster: Cluster, net: Proxies, turn: int) -> str:
    leader = cluster.leader()
    node = leader if turn % 2 else random.choice([n for n in cluster.nodes if n is not leader])
    who = "leader" if node is leader else "follower"
    if turn % 6 < 2:
        node.kill9()
        time.sleep(0.8)
        node.start()
        return f"{who} killed"
    if turn % 6 < 4:
        node.pause()
        time.sleep(1.2)
        node.resume()
        return f"{who} paused"
    isolate(net, node, [n for n in cluster.nodes if n is not node])
    time.sleep(1.2)
    net.heal()
    return f"{who} cut off"


def under_chaos(suite: Suite, cluster: Cluster, net: Proxies, seconds: int) -> None:
    history = History(os.path.join(suite.dir, "copies.jsonl"))
    users = [User(history, cluster.nodes, n) for n in range(1, 10)]
    for u in users:
        u.start()
    end, struck = time.monotonic() + seconds, []
    while time.monotonic() < end or len(struck) < 6:  # each kind once
        struck.append(strike(cluster, net, len(struck)))
        cluster.wait_ready()
        time.sleep(0.7)

    def copies_are_kept() -> bool:
        return any(u.crash for u in users) or sum(u.from_copies for u in users) > max(100, sum(u.reads for u in users) / 10)
    try:
        wait_until(copies_are_kept, "a tenth of the reads are copies")
    finally:
        for u in users:
            u.stopping = True
    for u in users:
        u.join()
        if u.crash:
            raise u.crash
    good, said = history.check(cluster.binary)
    reads, copies = sum(u.reads for u in users), sum(u.from_copies for u in users)
    suite.say(f"{', '.join(struck)}; {copies} of {reads} reads were copies")
    suite.say(said.splitlines()[-1])
    expect(good, said)


def slow_node_delays_once(suite: Suite, cluster: Cluster) -> None:
    leader = cluster.leader()
    node = next(n for n in cluster.nodes if n is not leader)
    with patient(leader) as writer:
        writer.must("MSET", "kept", "1", "other", "1")
        keeper = Keeper(patient(node))
        keeper.must("GET", "kept")
        node.pause()
        try:
            took = []
            for key in ("other", "kept", "kept"):
                began = time.monotonic()
                writer.must("SET", key, "2")
                took.append(time.monotonic() - began)
        finally:
            node.resume()
    suite.say("a key that a stopped node's clients keep: %.0f ms, then %.0f ms; another: %.0f ms" % (took[1] * 1e3, took[2] * 1e3, took[0] * 1e3))
    aim(took[1], 2 * LEASE, "the first write of a key that clients of a stopped node cache")
    aim(max(took[0], took[2]), LEASE / 2, "other writes beside a stopped node whose clients cache keys")
    keeper.must("PING")
    expect("kept" not in keeper.copies, "its client hears first that the copy is void")
    keeper.client.close()


def main() -> None:
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--short", action="store_true")
    words.add_argument("--seconds", type=int, default=60)
    args = words.parse_args()
    seconds = 16 if args.short else args.seconds

    def body(suite: Suite) -> None:
        cluster = Cluster(suite.dir, flags=["--memory", "128MB"], extra_ports=6)
        net = Proxies(cluster)
        with cluster:
            cluster.start()
            try:
                with suite.case("copies are as good as reads while nodes are killed, paused and cut off"):
                    under_chaos(suite, cluster, net, seconds)
                with suite.case("a stopped node delays writes of what its clients keep, once"):
                    cluster.wait_ready()
                    slow_node_delays_once(suite, cluster)
            finally:
                net.close()

    run("copies", body)


if __name__ == "__main__":
    main()
