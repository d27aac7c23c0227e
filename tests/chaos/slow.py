#!/usr/bin/env python3
"""One follower at a hundredth of its speed (stopped 198 of every 200 ms), and writes faster than it can follow. The leader keeps
indexes for it, not bytes: its memory stays flat, what waits for the follower stays under its limits, one snapshot at a time is
on the way, and the aim is that the writes of the others take as long as when that follower is dead. Afterwards it catches up. (With all three well a
write waits for the faster of two followers, and now for the only one: that figure is printed beside.)"""
import argparse
import math
import os
import statistics
import sys
import threading
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.history import History
from lib.load import Load
from lib.patience import administer
from lib.report import WATCHDOG, aim, expect, run, wait_until

PERIOD, SHARE = 0.2, 0.01
GROWTH_MAX_KB = 24 * 1024  # of the leader's resident memory after the warm-up: a front table and a tail that breathe
RATIO_MAX = 1.2            # the aim for the p99 with the slow follower, over that with a dead one
RATE = 2000                # writes that stand for a second: phases are counted in writes, as memory grows with them


class Slow:
    """A node that runs for a share of the time. Signals to its own process id; it ends with the block."""

    def __init__(self, node, share=SHARE):
        self.node = node
        self.share = share
        self.over = threading.Event()
        self.thread = threading.Thread(target=self._run, daemon=True)

    def _run(self):
        while not self.over.is_set():
            self.node.process.send_signal(19)
            self.over.wait(PERIOD * (1 - self.share))
            self.node.process.send_signal(18)
            self.over.wait(PERIOD * self.share)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.over.set()
        self.thread.join(WATCHDOG)
        self.node.process.send_signal(18)


GROUPS = 8  # more than snapshots may be on their way to one node


def many_groups(cluster, leader):
    """A keyspace whose groups are all led by this node."""
    cluster.make_keyspace("many", f"partitions=hash:{GROUPS}")

    def led_there():
        answer = leader.ask("/v1/groups?keyspace=many")
        groups = answer["groups"] if answer else []
        return len(groups) == GROUPS and all(g["leader-node"] == leader.id for g in groups)
    wait_until(lambda: leader.ask("/v1/groups?keyspace=many") and all(
        n.ask("/v1/keyspaces/many") for n in cluster.nodes), "every node knows the keyspace")
    administer(cluster, "ks", "pin", "many", f"node={leader.id}")
    wait_until(led_there, "its groups are led by one node")


def outgrow_the_logs(node):
    """So much is written to each group that a follower that was away needs a snapshot of it."""
    with node.client() as c:
        c.must("AUTH", "many", "-")
        for i in range(40):
            batch = [("SET", f"big{j}", bytes([65 + i % 26]) * 50_000) for j in range(4 * GROUPS)]
            expect(all(reply == "OK" for reply in c.pipeline(batch)), "a write was refused")


def limit_of(node, name):
    answer = node.ask("/v1/limits")
    return next((row for row in answer["limits"] if row["name"] == name), None) if answer else None


def snapshots_do_not_pile_up(suite, cluster, leader, slow):
    many_groups(cluster, leader)
    slow.kill9()
    outgrow_the_logs(leader)
    senders = [n for n in cluster.nodes if n is not slow]  # the other one sends after an election

    def sent():
        return sum(n.metric("snapshots_sent_total") for n in senders)

    def are_sent():
        nonlocal most
        for n in senders:
            row = limit_of(n, "peer.snapshots")
            expect(row and row["use"] <= row["value"], f"snapshots pile up: {row}")
            most = max(most, row["use"])
        return sent() >= before + GROUPS
    before, most = sent(), 0
    started = time.monotonic()
    slow.start()
    wait_until(slow.is_ready, "it is back")
    with Slow(slow, 0.1):
        wait_until(are_sent, lambda: f"{GROUPS} groups are refilled, not {sent() - before:.0f}", watchdog=5 * WATCHDOG)
    suite.say(f"{GROUPS} groups refilled in {time.monotonic() - started:.1f} s, {most} at most at once, "
              f"{limit_of(leader, 'peer.snapshots')['reached']} times one waited")


class Watch:
    """Samples of the leader: resident memory, and the greatest use of some limits."""

    NAMES = ("raft.inflight-bytes", "raft.tail-bytes", "peer.queue-bytes")

    def __init__(self, leader):
        self.leader = leader
        self.resident, self.most = [], dict.fromkeys(self.NAMES, 0)

    def look(self):
        self.resident.append(self.leader.memory_kb())
        answer = self.leader.ask("/v1/limits")
        for row in answer["limits"] if answer else ():
            if row["name"] in self.most:
                self.most[row["name"]] = max(self.most[row["name"]], row.get("use", 0))
                expect(row["use"] <= row["value"] * 1.05, f"over its limit: {row}")


def p99(seconds):
    return seconds[int(len(seconds) * 0.99)] * 1000 if seconds else 0.0


def phase(load, seconds, watch=None):
    """The p50 and p99 in ms, and the rate, of the next `seconds * RATE` acknowledged writes."""
    load.take_seconds()
    started = time.monotonic()
    for _ in range(math.ceil(seconds)):
        goal = load.acknowledged + RATE * seconds / math.ceil(seconds)
        wait_until(lambda goal=goal: load.acknowledged >= goal, lambda: f"writes go on: {load.summary()}")
        if watch:
            watch.look()
    taken = load.take_seconds()
    return statistics.median(taken) * 1000, p99(taken), len(taken) / (time.monotonic() - started)


def main():
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--minutes", type=float, default=10.0)
    words.add_argument("--short", action="store_true", help="about 20 s in all")
    args = words.parse_args()
    total = 20.0 if args.short else args.minutes * 60
    rounds = 2 if args.short else 4
    each = total / rounds / 3.5

    def body(suite):
        flags = ["--memory", "128MB", "--value-max", "1MB", "--log-keep", "4MB", *LONG_REQUEST_TIMEOUT]
        with Cluster(os.path.join(suite.dir, "cluster"), flags=flags) as cluster:
            leader = cluster.start()
            administer(cluster, "ks", "pin", "default", f"node={leader.id}")
            slow = next(n for n in cluster.nodes if n is not leader)
            others = [n for n in cluster.nodes if n is not slow]
            watch = Watch(leader)
            load = Load(History(os.path.join(suite.dir, "slow.jsonl")), others, clients=24, registers=2000, think=0.006, mix=(100, 0, 0, 0),
                        value_bytes=500, silent_after=WATCHDOG).start()
            whole, apart, together = [], [], []
            with suite.case("writes go on beside a follower at 1% of its speed, and memory stays flat"):
                phase(load, each / 2)
                for _ in range(rounds):
                    whole.append(phase(load, each))
                    slow.kill9()
                    apart.append(phase(load, each))
                    slow.start()
                    cluster.wait_caught_up(slow)
                    with Slow(slow):
                        phase(load, each / 2, watch)  # the warm-up: the tail kept for it fills
                        together.append(phase(load, each, watch))
                load.stop()
                p50s = [statistics.median(x[0] for x in xs) for xs in (whole, apart, together)]
                p99s = [statistics.median(x[1] for x in xs) for xs in (whole, apart, together)]
                ratio = p99s[2] / p99s[1]
                warm = max(watch.resident[: max(3, len(watch.resident) // 3)])
                growth = max(watch.resident) - warm
                suite.say(f"p50/p99 in ms with all well {p50s[0]:.2f}/{p99s[0]:.2f}, without it {p50s[1]:.2f}/{p99s[1]:.2f}, "
                          f"with it slow {p50s[2]:.2f}/{p99s[2]:.2f}: "
                          f"ratio {ratio:.2f} (rounds {', '.join(f'{b[1] / a[1]:.2f}' for a, b in zip(apart, together))}); "
                          f"{statistics.median(x[2] for x in together):.0f} writes/s")
                suite.say(f"leader resident {warm >> 10} MB warm, {growth / 1024:+.1f} MB at most since; "
                          + ", ".join(f"{n} {v >> 10} KB" for n, v in watch.most.items())
                          + f"; snapshots sent {leader.metric('snapshots_sent_total'):.0f}; {load.summary()}")
                expect(growth < GROWTH_MAX_KB, f"the leader grew by {growth >> 10} MB")
                expect(not load.errors, f"errors: {load.errors} {load.texts}")
                if not args.short:  # a few seconds beside other tests tell nothing of a p99: there it is only printed
                    aim(ratio, RATIO_MAX, "p99 of writes beside a slow follower, over that beside a dead one", unit="times")
            with suite.case("a node that comes back slow is refilled a few groups at a time"):
                snapshots_do_not_pile_up(suite, cluster, leader, slow)
            with suite.case("at its own speed again, it catches up"):
                suite.say(f"caught up in {cluster.wait_caught_up(slow):.1f} s")

    run("slow", body)


if __name__ == "__main__":
    main()
