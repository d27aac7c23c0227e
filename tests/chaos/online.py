#!/usr/bin/env python3
"""Live traffic is checked while it runs (`quorate check --online`). One node is made to answer reads of one key
from the past: every node logs it and counts it (the aim is within 5 s). And a minute of kill -9 and SIGSTOP under
load, without that, raises no alarm (--minutes for longer)."""
import argparse
import os
import random
import subprocess
import sys
import threading
import time

from redis.exceptions import RedisError

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import DIE_WITH_PARENT, Cluster
from lib.history import History
from lib.load import Load
from lib.redis_client import redis_client
from lib.report import WATCHDOG, expect, run, wait_until

ALERT_SECONDS = 5.0
WARM_UP = 8.0  # of healthy traffic under the watch, whose windows begin after some seconds
CHAOS_SECONDS = 60


class Watch:
    """`quorate check --online` beside the cluster; wait() gives its exit status and what it said."""

    def __init__(self, cluster, path, seconds=None):
        self.path, self.seconds = path, seconds
        words = [cluster.binary, "check", "--online", "--sample", "1/1", *(["--seconds", str(seconds)] if seconds else [])]
        for n in cluster.nodes:
            words += ["--node", f"{n.host}:{n.admin_port}"]
        with open(path, "wb") as out:
            self.process = subprocess.Popen(DIE_WITH_PARENT + words, stdin=subprocess.DEVNULL, stdout=out, stderr=out)

    def said(self):
        with open(self.path, encoding="utf-8", errors="replace") as f:
            return f.read()

    def wait(self):
        status = self.process.wait(self.seconds + WATCHDOG)
        return status, self.said()


class Traffic:
    """redis-py clients on all nodes: registers with values of their own, flags whose values repeat, counters, keys with a
    time to live, deletes."""

    def __init__(self, cluster, clients=6, seed=1):
        self.cluster = cluster
        self.stopping = False
        self.done = 0
        self.threads = [threading.Thread(target=self.work, args=(i, random.Random(seed * 100 + i)), daemon=True)
                        for i in range(clients)]

    def start(self):
        for t in self.threads:
            t.start()
        return self

    def stop(self):
        self.stopping = True
        for t in self.threads:
            t.join(WATCHDOG)

    def act(self, c, number, chance, count):
        key = f"r{chance.randrange(6)}"
        what = chance.randrange(12)
        if what < 5:
            c.get(key)
        elif what < 7:
            c.set(key, f"{number}.{count}")
        elif what == 7:
            c.set("flag", chance.choice(["on", "off"]))
        elif what == 8:
            c.get("flag")
        elif what == 9:
            c.incr("counter")
        elif what == 10:
            c.set("mortal", f"{number}.{count}", px=chance.randrange(20, 400))
        else:
            chance.choice([lambda: c.get("mortal"), lambda: c.get("counter"), lambda: c.delete("d"),
                           lambda: c.setnx("d", f"{number}.{count}"), lambda: c.mget("r0", "r1"),
                           lambda: c.mset({"r4": f"m{number}.{count}"}), lambda: c.getset("d", f"g{number}.{count}"),
                           lambda: c.get("d")])()

    def work(self, number, chance):
        node = self.cluster.nodes[number % len(self.cluster.nodes)]
        count, c = 0, None
        while not self.stopping:
            try:
                c = c or redis_client(node.host, node.redis_port, socket_timeout=4)
                count += 1
                self.act(c, number, chance, count)
                self.done += 1
            except RedisError:
                c = None
                time.sleep(0.05)
            time.sleep(0.002)


def alerts(cluster):
    return {n.id: n.metric("checker_violations_total") for n in cluster.nodes if n.serving()}


def logged(cluster, key):
    return all(f"{key}\" level=" in n.log() and "consistency violation" in n.log() for n in cluster.nodes)


def read_from_the_past(node, key):
    with node.client() as c:
        c.must("DEBUG", "STALE-READ", key)


def ends_violated(suite, cluster):
    """A watch that ends by itself reports what it found. On a slow machine it may end before it has checked enough: the next one is longer."""
    for seconds in (8, 16, 32, 64, 128):
        status, said = Watch(cluster, os.path.join(suite.dir, f"stale{seconds}.watch"), seconds).wait()
        suite.say(said.strip().splitlines()[-1])
        if status != 0 or " 0 violations" not in said:
            break
    expect(status == 1 and "VIOLATED" in said, f"exit {status}: {said[-500:]}")


def stale_reads_are_found(suite, rounds):
    with Cluster(os.path.join(suite.dir, "stale"), flags=["--debug-commands", "on"]) as cluster:
        cluster.start()
        traffic = Traffic(cluster).start()
        watch = Watch(cluster, os.path.join(suite.dir, "stale.watch"))
        try:
            time.sleep(WARM_UP)
            expect(not any(alerts(cluster).values()), f"alarm without a cause: {watch.said()}")
            for i in range(rounds):
                before = alerts(cluster)
                node = cluster.nodes[i % 3]
                key = f"r{i}"
                read_from_the_past(node, key)
                started = time.monotonic()
                wait_until(lambda before=before, key=key: all(v > before[n] for n, v in alerts(cluster).items()) and logged(cluster, key),
                           "every node counts and logs a violation that the online checker found", aim_seconds=ALERT_SECONDS)
                took = time.monotonic() - started
                read_from_the_past(node, "")
                suite.say(f"node {node.id} answered {key} from the past: counted and logged by all after {took * 1000:.0f} ms")
            watch.process.kill()
            watch.process.wait(WATCHDOG)
            read_from_the_past(cluster.node(1), "r3")
            ends_violated(suite, cluster)
        finally:
            traffic.stop()


def chaos_raises_no_alarm(suite, seconds, seed):
    chance = random.Random(seed)
    with Cluster(os.path.join(suite.dir, "chaos")) as cluster:
        cluster.start()
        history = History(os.path.join(suite.dir, "chaos.jsonl"))
        load = Load(history, cluster.nodes, seed=seed, clients=12, prefix="load-").start()
        traffic = Traffic(cluster, seed=seed).start()
        kills = pauses = checked = 0

        def checks_enough():
            """One watch with faults under it. On a slow machine one is not enough."""
            nonlocal kills, pauses, checked
            watch = Watch(cluster, os.path.join(suite.dir, "chaos.watch"), seconds)
            while watch.process.poll() is None:
                time.sleep(chance.uniform(5, 9))
                victim = chance.choice(cluster.nodes)
                if chance.random() < 0.4:
                    victim.kill9()
                    time.sleep(chance.uniform(0.2, 2))
                    victim.start()
                    cluster.wait_caught_up(victim)
                    kills += 1
                else:
                    victim.pause()
                    time.sleep(chance.uniform(0.1, 4))
                    victim.resume()
                    pauses += 1
            status, said = watch.wait()
            suite.say(said.strip().splitlines()[-1])
            expect(status == 0, f"a false alarm, exit {status}: {said[-3000:]}")
            checked += int(said.rpartition(" checked")[0].split()[-1])
            return checked > 100 * seconds / 60
        try:
            wait_until(checks_enough, lambda: f"enough operations are checked, not {checked}", watchdog=seconds + 3 * WATCHDOG)
        finally:
            traffic.stop()
            load.stop()
        suite.say(f"{kills} kills, {pauses} pauses, {traffic.done} operations of redis-py, {history.count} of others")
        whole, text = history.check(cluster.binary)
        expect(whole, text[-2000:])


def main():
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--short", action="store_true", help="one stale read, half a minute of chaos")
    words.add_argument("--minutes", type=float, default=1, help="of chaos; an hour is 60")
    words.add_argument("--seed", type=int, default=int(time.time()))
    words.add_argument("--only", default="", help="stale or chaos")
    args = words.parse_args()
    seconds = 30 if args.short else int(args.minutes * 60)

    def body(suite):
        suite.say(f"seed {args.seed}")
        if args.only != "chaos":
            with suite.case("reads from the past are told by every node"):
                stale_reads_are_found(suite, 1 if args.short else 3)
        if args.only != "stale":
            with suite.case("kills and pauses raise no alarm"):
                chaos_raises_no_alarm(suite, seconds, args.seed)

    run("online", body, watchdog=3600 + 2 * seconds)


if __name__ == "__main__":
    main()
