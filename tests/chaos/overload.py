#!/usr/bin/env python3
"""Two keyspaces of one cluster, led by one node: A at overload, and B with 200 requests a second on one connection. What B's
requests take alone, beside processes that burn as much time of the processors elsewhere (so that a busy machine is told from a
queue inside), and beside A; first with as many requests as A's connections carry, then with more than A's share of the node. B sees no error;
its latencies are aims. The second case asserts the bulkhead by counts: A stops at its window, and never fills the node.
Needs redis-benchmark."""
import argparse
import os
import re
import selectors
import shutil
import subprocess
import sys
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import DIE_WITH_PARENT, LONG_REQUEST_TIMEOUT, Cluster, http_get
from lib.patience import LONG_DEADLINE, administer
from lib.report import WATCHDOG, Skip, aim, expect, run, wait_until
from lib.resp import Client, RespError, encode

RATE = 200
# Aims of B beside A. Medians, because what the 99th of a hundred waits for on a busy machine is a processor or the disk: without shares
# GET took 30 to 130 ms beside the flood.
GET_MAX_MS, SET_MAX_MS, P99_MAX_MS = 25.0, 200.0, 1200.0
GOAL = 1.5                            # printed, not asserted: a p99 of B beside A to that beside burners


def probe(port, keyspace, seconds):
    """Runs in a process of its own: SET and GET in turn, at RATE; prints the milliseconds of each."""
    try:
        os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(10))  # its own wait for a processor is not B's
    except OSError:
        pass
    sets, gets, errors = [], [], 0
    with Client("127.0.0.1", port) as c:
        c.must("AUTH", keyspace, "-")
        c.must(*LONG_DEADLINE)
        start, number = time.perf_counter(), 0
        while time.perf_counter() < start + seconds or number < 20:
            time.sleep(max(0.0, start + number / RATE - time.perf_counter()))
            began = time.perf_counter()
            reply = c.call(*(("SET", "probe", str(number)) if number % 2 == 0 else ("GET", "probe")))
            (gets if number % 2 else sets).append((time.perf_counter() - began) * 1000)
            errors += isinstance(reply, RespError)
            number += 1
    print(errors, *sets)
    print(*gets)


def flood(port, keyspace, connections, depth):
    """In a process of its own, until it is ended: pipelines of SETs, the next as soon as one is answered. Prints, twice a second, how many
    were done, how many refused at the share, and how many answered otherwise. (redis-benchmark ends at the first error.)"""
    words = [encode("SET", f"key:{i}", "." * 100) for i in range(depth)]
    pipeline = b"".join(words)
    at, counts, say_at = selectors.DefaultSelector(), [0, 0, 0], 0.0

    def begin():
        c = Client("127.0.0.1", port)
        c.must("AUTH", keyspace, "-")
        c.must(*LONG_DEADLINE)
        c.socket.setblocking(False)
        return {"socket": c.socket, "client": c, "to_send": pipeline, "left": depth, "rest": b""}
    for _ in range(connections):
        one = begin()
        at.register(one["socket"], selectors.EVENT_READ | selectors.EVENT_WRITE, one)
    while True:
        for key, events in at.select(0.1):
            one = key.data
            if events & selectors.EVENT_WRITE and one["to_send"]:
                one["to_send"] = one["to_send"][one["socket"].send(one["to_send"]):]
                if not one["to_send"]:
                    at.modify(one["socket"], selectors.EVENT_READ, one)
            if events & selectors.EVENT_READ:
                data = one["rest"] + one["socket"].recv(1 << 18)
                whole, _, one["rest"] = data.rpartition(b"\r\n")
                whole += b"\r\n" if whole else b""
                done, refused, lines = whole.count(b"+OK\r\n"), whole.count(b" limit=keyspace.share "), whole.count(b"\r\n")
                counts = [counts[0] + done, counts[1] + refused, counts[2] + lines - done - refused]
                one["left"] -= lines
                if one["left"] == 0:
                    one["to_send"], one["left"] = pipeline, depth
                    at.modify(one["socket"], selectors.EVENT_READ | selectors.EVENT_WRITE, one)
        if time.monotonic() > say_at:
            print(*counts, flush=True)
            say_at = time.monotonic() + 0.5


class Probed:
    def __init__(self, node, seconds):
        done = subprocess.run(DIE_WITH_PARENT + [sys.executable, os.path.abspath(__file__), "--probe", str(node.redis_port), "b", str(seconds)],
                              capture_output=True, text=True, timeout=seconds + WATCHDOG, check=False)
        expect(done.returncode == 0, f"the probe ended: {done.stderr[-300:]}")
        first, second = done.stdout.splitlines()
        words = first.split()
        self.errors = int(words[0])
        self.sets, self.gets = sorted(map(float, words[1:])), sorted(map(float, second.split()))

    @staticmethod
    def at(sorted_ms, share):
        return sorted_ms[min(len(sorted_ms) - 1, int(len(sorted_ms) * share))]

    def p99(self, what):
        return self.at(what, 0.99)

    def __str__(self):
        return " ".join(f"{name} {self.at(ms, 0.5):.2f}/{self.at(ms, 0.99):.2f}/{ms[-1]:.1f}" for name, ms in (("SET", self.sets), ("GET", self.gets)))


class Running:
    """Processes of this test, ended with the block, by their ids."""

    def __init__(self, *commands, out=None):
        self.commands = commands
        self.out = out
        self.processes = []

    def __enter__(self):
        for words in self.commands:
            self.processes.append(subprocess.Popen(DIE_WITH_PARENT + words, stdin=subprocess.DEVNULL, stdout=self.out or subprocess.DEVNULL,
                                                   stderr=subprocess.DEVNULL))
        return self

    def __exit__(self, *_):
        for p in self.processes:
            p.kill()
        for p in self.processes:
            p.wait(WATCHDOG)


def make_keyspaces(cluster, node):
    """a and b, both led by this node; the number of a."""
    for name in ("a", "b"):
        cluster.make_keyspace(name)
        wait_until(lambda name=name: all(n.ask(f"/v1/keyspaces/{name}") for n in cluster.nodes), f"every node knows {name}")
        administer(cluster, "ks", "pin", name, f"node={node.id}")

    def led_there():
        answer = node.ask("/v1/groups")
        leads = [g["leader-node"] for g in answer["groups"] if g["keyspace"] in ("a", "b")] if answer else []
        return leads == [node.id, node.id]
    wait_until(led_there, "both are led by one node")
    return wait_until(lambda: node.ask("/v1/keyspaces/a"), "a is listed")["keyspace"]["id"]


def benchmark(node, number):
    return ["redis-benchmark", "-p", str(node.redis_port), "--dbnum", str(number), "-t", "set", "-d", "100", "-r", "100000",
            "-c", "50", "-P", "16", "-n", "1000000000"]


def own_flood(node):
    return [sys.executable, os.path.abspath(__file__), "--flood", str(node.redis_port), "a", "40", "1000"]


def flood_counts(path):
    """The last line that the flood printed."""
    with open(path, encoding="ascii") as lines:
        whole = lines.read().split("\n")[:-1]
    return [int(count) for count in whole[-1].split()] if whole else [0, 0, 0]


def commands_of(node):
    return node.metric("redis_commands_total")


def reached(node, name):
    status, body = http_get(node.host, node.admin_port, "/metrics")
    found = re.search(rf'^quorate_limit_reached_total\{{limit="{re.escape(name)}"\}} (\d+)$', body, re.M)
    expect(status == 200 and found, f"no metric of {name}")
    return int(found[1])


def beside(suite, node, load, seconds, what, is_loaded, out=None):
    with Running(load, out=out) as running:
        wait_until(is_loaded, f"A is under way, for B {what}")
        before = commands_of(node)
        b = Probed(node, seconds)
        rate = (commands_of(node) - before) / seconds
        wait_until(lambda: commands_of(node) > before + 10 * RATE * seconds, "A asks ten times as much as B")
        expect(running.processes[0].poll() is None, "the load ended by itself")
    suite.say(f"B {what} ({rate:.0f}/s in all): {b}")
    expect(b.errors == 0, f"{b.errors} errors of B")
    aim(b.at(b.gets, 0.5), GET_MAX_MS, f"median GET of keyspace B {what}", unit="ms")
    aim(b.at(b.sets, 0.5), SET_MAX_MS, f"median SET of keyspace B {what}", unit="ms")
    aim(max(b.p99(b.gets), b.p99(b.sets)), P99_MAX_MS, f"p99 of keyspace B {what}", unit="ms")
    return b


def main():
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--seconds", type=float, default=20.0, help="of each measurement")
    words.add_argument("--short", action="store_true", help="about 20 s in all")
    words.add_argument("--probe", nargs=3, help=argparse.SUPPRESS)
    words.add_argument("--flood", nargs=4, help=argparse.SUPPRESS)
    args = words.parse_args()
    if args.flood:
        flood(int(args.flood[0]), args.flood[1], int(args.flood[2]), int(args.flood[3]))
    if args.probe:
        probe(int(args.probe[0]), args.probe[1], float(args.probe[2]))
        return
    seconds = 3.0 if args.short else args.seconds

    def body(suite):
        if not shutil.which("redis-benchmark"):
            raise Skip("there is no redis-benchmark")
        with Cluster(os.path.join(suite.dir, "cluster"), flags=["--memory", "512MB", *LONG_REQUEST_TIMEOUT]) as cluster:  # redis-benchmark ends at an error
            node = cluster.start()
            number = make_keyspaces(cluster, node)
            suite.say("milliseconds: p50/p99/max")
            with suite.case("a keyspace is served beside another one at overload"):
                suite.say(f"B alone: {Probed(node, seconds)}")
                with Running(*[[sys.executable, "-c", "while True: pass"]] * 4):
                    burnt = Probed(node, seconds)
                suite.say(f"B beside 4 burners: {burnt}")
                idle = commands_of(node)
                b = beside(suite, node, benchmark(node, number), seconds, "beside A, 50 connections of 16 requests",
                           lambda: commands_of(node) > idle + 5000)
                ratios = [b.p99(x) / burnt.p99(y) for x, y in ((b.sets, burnt.sets), (b.gets, burnt.gets))]
                suite.say(f"p99 beside A to that beside burners: SET {ratios[0]:.1f}, GET {ratios[1]:.1f} (goal {GOAL})")
        # The node's own request timeout decides when it refuses a keyspace at its share.
        with Cluster(os.path.join(suite.dir, "share"), flags=["--memory", "512MB"]) as cluster:
            node = cluster.start()
            make_keyspaces(cluster, node)
            with suite.case("a keyspace that asks for more than its share is held back, and its neighbour is served"):
                path = os.path.join(suite.dir, "flood")
                with open(path, "w", encoding="ascii") as out:
                    beside(suite, node, own_flood(node), seconds, "beside A, 40 connections of 1000 requests",
                           lambda: reached(node, "keyspace.window") and flood_counts(path)[0], out)
                done, refused, other = flood_counts(path)
                suite.say(f"A: {done} done, {refused} refused at keyspace.share, {other} answered otherwise; it was stopped at its window "
                          f"{reached(node, 'keyspace.window')} times, node.writes was reached {reached(node, 'node.writes')} times")
                expect(reached(node, "keyspace.window") > 0, "A did not come to its window")
                expect(done and not other, f"{other} answers of A are neither done nor refused by name")
                expect(reached(node, "node.writes") == 0, "A filled the node")

    run("overload", body)


if __name__ == "__main__":
    main()
