#!/usr/bin/env python3
"""`quorate feed` while nodes are killed, all of them at once too, and the reader itself: every change comes, each key's in order, and what
comes twice has the same place. And the outbox: a consumer of a stream sees an event exactly if the keys of its transaction changed."""
import argparse
import json
import os
import random
import signal
import subprocess
import sys
import threading

import redis

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import DIE_WITH_PARENT, LONG_REQUEST_TIMEOUT, Cluster
from lib.redis_client import redis_client
from lib.report import WATCHDOG, expect, run, wait_until

# The last one is what SELECT says of a keyspace that a node which has just started has not heard of.
PASSES = ("NOQUORUM", "UNKNOWN", "OVERLOADED", "NOTREADY", "value is not an integer")


class Feed:
    """The command, started again where it was when it has been killed."""

    def __init__(self, cluster, directory, keyspace):
        self.cluster, self.keyspace = cluster, keyspace
        self.place = os.path.join(directory, f"{keyspace}.place")
        self.lines, self.errors, self.ended = [], [], False
        self.process = None
        self.start()

    def start(self):
        at = next(n for n in self.cluster.nodes if n.serving())
        self.process = subprocess.Popen(
            DIE_WITH_PARENT + [self.cluster.binary, "feed", self.keyspace, f"file={self.place}", "--node", f"127.0.0.1:{at.admin_port}"],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.thread = threading.Thread(target=self.read, args=(self.process,), daemon=True)
        self.thread.start()

    def read(self, process):
        for line in process.stdout:
            if line.endswith("\n"):
                self.lines.append(json.loads(line))
        self.errors.append(process.stderr.read())

    def kill(self):
        self.process.send_signal(signal.SIGKILL)
        self.process.wait(WATCHDOG)
        self.thread.join()


class Writers:
    """Each counts its key up; a value is written once, or its fate is unknown."""

    def __init__(self, cluster, keyspace, count):
        self.cluster, self.keyspace = cluster, keyspace
        self.written = [[] for _ in range(count)]
        self.ended = False
        self.threads = [threading.Thread(target=self.write, args=(i,), daemon=True) for i in range(count)]
        for thread in self.threads:
            thread.start()

    def write(self, number):
        value = 0
        while not self.ended:
            node = random.choice(self.cluster.nodes)
            try:
                with redis_client(port=node.redis_port) as r:
                    r.execute_command("SELECT", self.keyspace)
                    while not self.ended:
                        value += 1
                        r.set(f"k{number}", value)
                        self.written[number].append(value)
            except (redis.ConnectionError, redis.TimeoutError):
                pass
            except redis.ResponseError as e:
                if not str(e).startswith(PASSES):
                    raise

    def stop(self):
        self.ended = True
        for thread in self.threads:
            thread.join()


def check_lines(feed, writers):
    places, told = {}, {}
    for line in feed.lines:
        expect(places.setdefault(line["place"], line) == line, f"one place, two changes: {line}")
    for place, line in sorted(places.items(), key=lambda p: [int(x) for x in p[0].split("-")]):
        told.setdefault(line["key"], []).append(int(line["value"]))
    for number, written in enumerate(writers.written):
        values = told.get(f"k{number}", [])
        expect(values == sorted(set(values)), f"k{number} is told out of order")
        missing = set(written) - set(values)
        expect(not missing, f"{len(missing)} changes of k{number} are not told, such as {sorted(missing)[:3]}")
    # As it came, without what was told before: each key's order.
    seen, latest = set(), {}
    for line in feed.lines:
        if line["place"] in seen:
            continue
        seen.add(line["place"])
        expect(int(line["value"]) > latest.get(line["key"], 0), f"{line} comes behind {latest[line['key']] if line['key'] in latest else 0}")
        latest[line["key"]] = int(line["value"])
    return len(places), len(feed.lines) - len(places)


def told(feed, writers):
    latest = {line["key"]: int(line["value"]) for line in feed.lines[:]}
    return all(latest.get(f"k{i}", 0) >= w[-1] for i, w in enumerate(writers.written) if w)


def follow(suite, cluster, keyspace, kills):
    feed = Feed(cluster, suite.dir, keyspace)
    wait_until(lambda: os.path.exists(feed.place), "the feed begins")
    writers = Writers(cluster, keyspace, 6)
    try:
        for i in range(kills):
            before = len(feed.lines)
            wait_until(lambda: len(feed.lines) > before + 300, "changes come")
            feed.kill()
            down = cluster.nodes if i % 2 else [cluster.leader()]
            for node in down:
                node.kill9()
            for node in down:
                node.start()
            cluster.wait_ready()
            feed.start()
        writers.stop()
        wait_until(lambda: told(feed, writers), lambda: f"the last changes come: {feed.errors}")
    finally:
        writers.ended = True
        feed.kill()
    changes, again = check_lines(feed, writers)
    suite.say(f"{keyspace}: {changes} changes, {again} of them came again; {kills} kills")


def outbox(suite, cluster, count):
    """Transfers write their event in the same MULTI; a watched key makes some of them do nothing."""
    seen, applied, ended = {}, set(), threading.Event()
    node = cluster.nodes

    def consume():
        latest = "0"
        while not ended.is_set():
            try:
                with redis_client(port=random.choice(node).redis_port, decode_responses=True) as r:
                    while not ended.is_set():
                        for _, entries in r.xread({"events": latest}, count=100, block=200):
                            for latest, fields in entries:
                                seen[fields["transfer"]] = seen.get(fields["transfer"], 0) + 1
            except (redis.ConnectionError, redis.TimeoutError, redis.ResponseError):
                pass

    def transfer(number):
        try:
            with redis_client(port=random.choice(node).redis_port, decode_responses=True) as r:
                with r.pipeline() as p:
                    p.watch("balance")
                    balance = int(p.get("balance") or 0)
                    p.multi()
                    p.set("balance", balance + 1)
                    p.set(f"transfer:{number}", balance)
                    p.xadd("events", {"transfer": number})
                    p.execute()
        except (redis.ConnectionError, redis.TimeoutError, redis.WatchError, redis.ResponseError):
            pass

    consumer = threading.Thread(target=consume, daemon=True)
    consumer.start()
    workers = [threading.Thread(target=lambda first=i: [transfer(n) for n in range(first, count, 4)], daemon=True) for i in range(4)]
    for worker in workers:
        worker.start()
    leader = cluster.leader()
    wait_until(lambda: len(seen) > count // 10, "events come")
    leader.kill9()
    for worker in workers:
        worker.join()
    leader.start()
    cluster.wait_ready()
    with redis_client(port=node[0].redis_port, decode_responses=True) as r:
        applied = {str(n) for n in range(count) if r.exists(f"transfer:{n}")}
        balance = int(r.get("balance"))
    wait_until(lambda: len(seen) >= len(applied), "all events are seen")
    ended.set()
    consumer.join()
    expect(set(seen) == applied, f"events and keys differ: {sorted(set(seen) ^ applied)[:5]}")
    expect(balance == len(applied) and max(seen.values()) == 1, f"{balance} transfers, {len(applied)} events")
    suite.say(f"{len(applied)} of {count} transactions were done, and as many events seen")


def too_late(cluster):
    with redis_client(port=cluster.nodes[0].redis_port, decode_responses=True) as r:
        r.execute_command("Q.FEED", "BEGIN", "1mb")
        place = r.execute_command("Q.FEED", "READ", "$")[0]
        for i in range(60):
            r.set("large", str(i) + "x" * 60000)
    done = subprocess.run([cluster.binary, "feed", "default", f"after={place}", "until=now", "--node",
                           f"127.0.0.1:{cluster.nodes[0].admin_port}"], capture_output=True, text=True, timeout=WATCHDOG, check=False)
    expect(done.returncode == 1 and "TOOLATE" in done.stdout + done.stderr, f"{done.returncode} {done.stderr}")


def main():
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--short", action="store_true")
    args = words.parse_args()

    def body(suite):
        with Cluster(os.path.join(suite.dir, "feed"), flags=LONG_REQUEST_TIMEOUT) as cluster:
            cluster.start()
            with suite.case("every change comes, each key's in order, while nodes and the reader are killed"):
                follow(suite, cluster, "default", 2 if args.short else 10)
            with suite.case("the same of a keyspace with several partitions"):
                cluster.make_keyspace("many", "partitions=hash:4")
                follow(suite, cluster, "many", 2 if args.short else 10)
            with suite.case("who comes too late is told so"):
                too_late(cluster)
            with suite.case("an event written in a transaction is seen exactly if its keys changed"):
                outbox(suite, cluster, 400 if args.short else 4000)

    run("feed", body)


if __name__ == "__main__":
    main()
