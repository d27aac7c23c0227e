#!/usr/bin/env python3
"""Locks with fencing tokens, by redis-py: a holder that is stopped past its lease and writes late is refused; clients that wait are
served in their order; while nodes are killed, tokens only rise and no write comes behind one of a later holder."""
import argparse
import os
import signal
import subprocess
import sys
import threading

import redis

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import DIE_WITH_PARENT, LONG_REQUEST_TIMEOUT, Cluster
from lib.redis_client import redis_client
from lib.report import WATCHDOG, expect, run, wait_until

LONG_MS = 3600000  # a lease that does not expire during the test

# Takes the lock, says so, and writes when it is told to.
HOLDER = """
import sys, redis
r = redis.Redis(port=int(sys.argv[1]), retry=None, socket_timeout=None)
token = r.execute_command("Q.LOCK", "door", 300)
print(token, flush=True)
sys.stdin.readline()
try:
    print(r.execute_command("FENCE", "door", token, "SET", "{door}state", "late"), flush=True)
except redis.ResponseError as e:
    print(e, flush=True)
"""


def connect(node):
    return redis_client(port=node.redis_port, decode_responses=True)


def overtaken(cluster):
    holder = subprocess.Popen(DIE_WITH_PARENT + [sys.executable, "-c", HOLDER, str(cluster.nodes[0].redis_port)],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    try:
        first = int(holder.stdout.readline())
        holder.send_signal(signal.SIGSTOP)
        with connect(cluster.nodes[1]) as r:
            second = r.execute_command("Q.LOCK", "door", LONG_MS, "WAIT", 0)
            expect(second > first, f"token {second} behind {first}")
            expect(r.execute_command("FENCE", "door", second, "SET", "{door}state", "new") in ("OK", True), "the new holder writes")
            holder.send_signal(signal.SIGCONT)
            answer = holder.communicate("\n", timeout=WATCHDOG)[0].strip()
            expect(answer.startswith("FENCED "), f"who was overtaken is answered {answer}")
            expect(r.get("{door}state") == "new", "the late write is there")
    finally:
        holder.kill()
        holder.wait(WATCHDOG)


def waiting(cluster):
    count = 0
    for node in cluster.nodes:
        with node.client() as c:
            count += c.must("CLIENT", "LIST").count(b" flags=b ")
    return count


def in_order(cluster, count):
    got = []

    def wait(number):
        with connect(cluster.nodes[number % 3]) as r:
            token = r.execute_command("Q.LOCK", "line", LONG_MS, "WAIT", 0)
            got.append(number)
            expect(r.execute_command("Q.UNLOCK", "line", token) == 1, "it was not the holder")

    with connect(cluster.nodes[0]) as r:
        token = r.execute_command("Q.LOCK", "line", LONG_MS)
        threads = []
        for i in range(count):
            threads.append(threading.Thread(target=wait, args=(i,), daemon=True))
            threads[-1].start()
            wait_until(lambda: waiting(cluster) == i + 1, f"{i + 1} clients wait")
        r.execute_command("Q.UNLOCK", "line", token)
        for thread in threads:
            thread.join()
    expect(got == list(range(count)), f"served: {got}")


def refused(r, *words):
    try:
        answer = r.execute_command(*words)
    except redis.ResponseError as e:
        answer = str(e)
    return str(answer).startswith("FENCED ")


def only_the_holder(cluster):
    cluster.quorate("ks", "set", "default", "require-fence=writer")
    try:
        with connect(cluster.nodes[1]) as r:
            expect(refused(r, "SET", "a", "1"), "somebody writes without a fence")
            other = r.execute_command("Q.LOCK", "writer", LONG_MS)
            expect(refused(r, "FENCE", "writer", other + 1, "SET", "a", "1"), "a token that nobody was given counts")
            expect(refused(r, "FENCE", "other", other, "SET", "a", "1"), "the fence of another lock counts")
            r.execute_command("FENCE", "writer", other, "SET", "a", "2")
            with r.pipeline() as p:
                p.execute_command("FENCE", "writer", other)
                p.incr("a")
                expect(p.execute()[1] == 3, "a transaction behind the fence is not done")
            with r.pipeline() as p:
                p.incr("a")
                try:
                    p.execute()
                    expect(False, "a transaction without a fence is done")
                except redis.ResponseError as e:
                    expect("FENCED " in str(e), str(e))
            expect(r.get("a") == "3", "reads need no fence")
    finally:
        cluster.quorate("ks", "set", "default", "require-fence=none")


class Holders:
    """Each takes the lock and writes its token, behind the fence; what a write replaces is an earlier one."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.ended = False
        self.failures = []
        self.writes = 0

    def work(self, number):
        latest, lease_ms = 0, 100
        while not self.ended:
            node = self.cluster.nodes[number % 3]
            try:
                with connect(node) as r:
                    while not self.ended:
                        token = r.execute_command("Q.LOCK", "many", lease_ms, "WAIT", 1000)
                        if token is None:
                            continue
                        if token <= latest:
                            self.failures.append(f"token {token} behind {latest}")
                        latest = token
                        before = r.execute_command("FENCE", "many", token, "SET", "{many}state", token, "GET")
                        if before and int(before) > token:
                            self.failures.append(f"{token} was written over {before}")
                        self.writes += 1
                        lease_ms = 100
                        if number % 2:  # the others let it time out
                            r.execute_command("Q.UNLOCK", "many", token)
            except (redis.ConnectionError, redis.TimeoutError):
                number += 1
            except redis.ResponseError as e:
                if str(e).startswith("FENCED"):  # the machine is too slow for this lease
                    lease_ms *= 2
                elif not str(e).startswith(("NOQUORUM", "UNKNOWN", "OVERLOADED", "NOTREADY")):
                    self.failures.append(str(e))


def goes_on(holders):
    before = holders.writes
    wait_until(lambda: holders.writes > before + 20, "holders write")


def under_kills(suite, cluster, kills):
    holders = Holders(cluster)
    threads = [threading.Thread(target=holders.work, args=(i,), daemon=True) for i in range(8)]
    for thread in threads:
        thread.start()
    for _ in range(kills):
        leader = cluster.leader()
        goes_on(holders)
        leader.kill9()
        goes_on(holders)
        leader.start()
        cluster.wait_ready()
    holders.ended = True
    for thread in threads:
        thread.join()
    expect(not holders.failures, f"{holders.failures[:3]}")
    suite.say(f"{holders.writes} writes behind a fence, {kills} leaders killed")


def main():
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--short", action="store_true")
    args = words.parse_args()

    def body(suite):
        with Cluster(os.path.join(suite.dir, "locks"), flags=LONG_REQUEST_TIMEOUT) as cluster:
            cluster.start()
            with suite.case("a holder that was stopped past its lease writes late, and is refused"):
                overtaken(cluster)
            with suite.case("clients get a lock in the order in which they began to wait"):
                in_order(cluster, 9)
            with suite.case("with require-fence a keyspace takes writes by the lock's holder alone"):
                only_the_holder(cluster)
            with suite.case("no write comes behind one of a later holder while leaders are killed"):
                under_kills(suite, cluster, 2 if args.short else 10)

    run("locks", body)


if __name__ == "__main__":
    main()
