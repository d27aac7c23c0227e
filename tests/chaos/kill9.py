#!/usr/bin/env python3
"""Kill -9 under 50 writing clients, half of the kills at the present leader, half at a follower; each killed
node is started again. No acknowledged write is missing, no read goes back, and writes through the other
nodes flow again. The aim for that is 1 s in the median and 3 s at worst."""
import argparse
import os
import random
import statistics
import sys
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import Cluster
from lib.history import History
from lib.load import Load, judge, read_back
from lib.report import aim, expect, run, wait_until

MEDIAN_MAX, WORST_MAX = 1.0, 3.0

# Small segments and early checkpoints: a follower that was away needs a snapshot soon.
COMPACTING = ["--value-max", "256KB", "--wal-segment", "2MB", "--log-keep", "1MB",
              "--checkpoint-dirty", "256KB", "--checkpoint-every", "200ms"]


WRITES_BETWEEN = 60  # acknowledged through each living node before the next disturbance
LOG_AWAY_BYTES = 16 << 20  # written while it is away


def writes_flow(load):
    """Every living node acknowledges writes of clients that are asked only now."""
    before = dict(load.acks)
    wait_until(lambda: all(load.acks.get(n, 0) > before.get(n, 0) + WRITES_BETWEEN for n in load.nodes_alive), "writes flow through every living node")


def kill_and_measure(suite, cluster, load, victim, what):
    others = [n for n in cluster.nodes if n is not victim]
    victim.kill9()
    away = cluster.first_write(others, f"probe{victim.id}")
    load.nodes_alive = [n.id for n in others]
    writes_flow(load)
    victim.start()
    back = cluster.wait_caught_up(victim)
    load.nodes_alive = [n.id for n in cluster.nodes]
    writes_flow(load)
    suite.say(f"killed {what} {victim.id}: writes flow again after {away * 1000:.0f} ms; "
              f"it caught up in {back:.2f} s")
    return away


def kills(suite, count, seed):
    chance = random.Random(seed)
    turns = (["leader", "follower"] * count)[:count]
    times = {"leader": [], "follower": []}
    with Cluster(os.path.join(suite.dir, "kills")) as cluster:
        cluster.start()
        history = History(os.path.join(suite.dir, "kills.jsonl"))
        load = Load(history, cluster.nodes, seed=seed).start()
        load.nodes_alive = [n.id for n in cluster.nodes]
        try:
            writes_flow(load)
            for what in turns:
                leader = cluster.leader()
                victim = leader if what == "leader" else chance.choice([n for n in cluster.nodes if n is not leader])
                times[what].append(kill_and_measure(suite, cluster, load, victim, what))
        finally:
            load.stop()
        judge(suite, history, cluster, load)
    for what, list_of in times.items():
        if list_of:
            suite.say(f"{what} kills: {len(list_of)}, writes flow again: median "
                      f"{statistics.median(list_of) * 1000:.0f} ms, worst {max(list_of) * 1000:.0f} ms")
    everything = times["leader"] + times["follower"]
    suite.say(f"all kills: {len(everything)}, writes flow again: median "
              f"{statistics.median(everything) * 1000:.0f} ms, worst {max(everything) * 1000:.0f} ms")
    aim(statistics.median(times["leader"]), MEDIAN_MAX, "kill -9: writes flow again after a leader's death, in the median")
    aim(max(everything), WORST_MAX, "kill -9: writes flow again after the worst kill")


def whole_cluster(suite, rounds, seed, name, flags):
    """All three at once: what was acknowledged was on disk, not in memory."""
    with Cluster(os.path.join(suite.dir, name), flags=flags) as cluster:
        cluster.start()
        history = History(os.path.join(suite.dir, f"{name}.jsonl"))
        load = Load(history, cluster.nodes, seed=seed, clients=30).start()
        load.nodes_alive = [n.id for n in cluster.nodes]
        try:
            for _ in range(rounds):
                writes_flow(load)
                cluster.kill_all()
                for n in cluster.nodes:
                    n.start()
                writes_flow(load)
        finally:
            load.stop()
        judge(suite, history, cluster, load)


def wait_checkpoints(nodes):
    """Under load: each node ends a checkpoint that began after this call, and so may drop the log before it."""
    before = {n: n.metric("checkpoints_total") for n in nodes}
    wait_until(lambda: all(n.metric("checkpoints_total") >= count + 2 for n, count in before.items()), "the nodes make checkpoints")


def comes_back(suite, name, seed, empty):
    """A follower misses writes until its log's continuation is compacted away (or its directory is emptied), comes
    back by snapshot, and then is half of the only quorum: it must hold everything."""
    with Cluster(os.path.join(suite.dir, name), flags=COMPACTING) as cluster:
        leader = cluster.start()
        history = History(os.path.join(suite.dir, f"{name}.jsonl"))
        load = Load(history, cluster.nodes, seed=seed, clients=30, think=0.004, value_bytes=400).start()
        load.nodes_alive = [n.id for n in cluster.nodes]
        try:
            writes_flow(load)
            victim = next(n for n in cluster.nodes if n is not leader)
            victim.kill9()
            load.nodes_alive = [n.id for n in cluster.nodes if n is not victim]
            written = leader.metric("wal_written_bytes_total") + LOG_AWAY_BYTES
            wait_until(lambda: leader.metric("wal_written_bytes_total") > written, "the leader writes more log than it keeps", watchdog=360)
            wait_checkpoints([n for n in cluster.nodes if n is not victim])
            if empty:
                victim.wipe()
            victim.start()
            seconds = cluster.wait_caught_up(victim)
            load.nodes_alive = [n.id for n in cluster.nodes]
            writes_flow(load)
        finally:
            load.stop()
        installed = victim.metric("snapshots_installed_total")
        expect(installed >= 1, "it caught up, but not by a snapshot")
        suite.say(f"node {victim.id} was back in {seconds:.2f} s, by {installed:.0f} snapshot")
        gone = [n for n in cluster.nodes if n is not victim][0]
        gone.kill9()
        cluster.wait_ready()
        wrong = read_back(history, [n for n in cluster.nodes if n is not gone], load)
        expect(not wrong, f"without node {gone.id}: {len(wrong)} wrong, first: {wrong[:1]}")
        gone.start()
        cluster.wait_caught_up(gone)
        other = [n for n in cluster.nodes if n is not victim and n is not gone][0]
        other.kill9()
        cluster.wait_ready()
        wrong = read_back(history, [n for n in cluster.nodes if n is not other], load)
        expect(not wrong, f"without node {other.id}: {len(wrong)} wrong, first: {wrong[:1]}")
        other.start()
        cluster.wait_ready()
        judge(suite, history, cluster, load)


def main():
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--kills", type=int, default=20)
    words.add_argument("--seed", type=int, default=int(time.time()))
    words.add_argument("--short", action="store_true", help="5 kills, and one of all nodes")
    args = words.parse_args()
    count = 5 if args.short else args.kills

    def body(suite):
        suite.say(f"seed {args.seed}")
        with suite.case(f"{count} kills under 50 writing clients lose nothing, and writes flow again"):
            kills(suite, count, args.seed)
        for name, flags in (("auto", []), ("thread", ["--io", "thread"]), ("buffered", ["--direct", "off"]),
                            ("both", ["--io", "thread", "--direct", "off"])):
            with suite.case(f"all three nodes killed at once lose nothing {' '.join(flags)}".rstrip()):
                whole_cluster(suite, 1 if args.short else 3, args.seed, name, flags)
            if args.short:
                return
        with suite.case("a follower whose log was compacted away catches up by snapshot"):
            comes_back(suite, "compacted", args.seed, empty=False)
        with suite.case("a follower whose directory is empty catches up by snapshot"):
            comes_back(suite, "emptied", args.seed, empty=True)

    run("kill9", body)


if __name__ == "__main__":
    main()
