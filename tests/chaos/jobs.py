#!/usr/bin/env python3
"""Queues as people build them: redis-py workers take jobs with BLPOP, or with BRPOPLPUSH and a list of what they are at, while the
leader is killed. Each job is done once and none is lost, also jobs longer than a reply that is kept without need. Clients that wait
are served in the order in which they came."""
import argparse
import os
import random
import sys
import threading
import time

import redis

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.redis_client import redis_client
from lib.report import WATCHDOG, expect, run, wait_until

WORKERS = 8  # of each kind
LONG = 3000  # bytes of every tenth job


class Jobs:
    """What was put into the queue, and how often each job was done."""

    def __init__(self, nodes):
        self.nodes = nodes
        self.done = {}
        self.lock = threading.Lock()
        self.failures = []
        self.ended = False
        self.all_pushed = threading.Event()

    def do(self, job):
        number = int(job.split(":")[0])
        with self.lock:
            self.done[number] = self.done.get(number, 0) + 1

    def connect(self, node):
        return redis_client(port=node.redis_port, decode_responses=True)


def again(jobs, nodes, what):
    """Do it at some node, and at another one when that fails, until it is done."""
    chance = random.Random(threading.get_ident())
    while True:
        node = chance.choice(nodes)
        try:
            with jobs.connect(node) as r:
                return what(r)
        except (redis.ConnectionError, redis.TimeoutError):
            time.sleep(0.02)
        except redis.ResponseError as e:
            if not str(e).startswith(("NOQUORUM", "UNKNOWN", "OVERLOADED", "NOTREADY")):
                raise


def produce(jobs, first, count):
    """Under a session each push runs once, however often it is sent."""
    session = again(jobs, jobs.nodes, lambda r: r.execute_command("Q.SESSION", "OPEN", "TTL", 3600))
    for i in range(count):
        number = first + i
        job = f"{number}:" + "x" * (LONG if number % 10 == 0 else 5)
        again(jobs, jobs.nodes, lambda r: r.execute_command("Q.SESSION", "CALL", session, i + 1, "LPUSH", "jobs", job))


def take(jobs, node):
    """BRPOP: the job is with the client as soon as it has left the queue, so its node stays up."""
    with jobs.connect(node) as r:
        while not jobs.ended:
            try:
                taken = r.brpop("jobs", timeout=1)
            except redis.ResponseError as e:
                if not str(e).startswith("NOQUORUM"):
                    jobs.failures.append(str(e))
                continue
            if taken:
                jobs.do(taken[1])


def take_safely(jobs, name):
    """BRPOPLPUSH into a list of its own: what is in there when a node has died was taken, and not answered."""
    mine = f"worker:{name}"
    while not jobs.ended:
        for job in again(jobs, jobs.nodes, lambda r: r.lrange(mine, 0, -1)):
            finish(jobs, mine, job)
        node = random.choice(jobs.nodes)
        try:
            with jobs.connect(node) as r:
                while not jobs.ended:
                    job = r.brpoplpush("jobs", mine, timeout=1)
                    if not job:
                        break  # a move that a dead node passed on may commit after the LRANGE
                    finish(jobs, mine, job)
        except (redis.ConnectionError, redis.TimeoutError, redis.ResponseError):
            time.sleep(0.02)


def finish(jobs, mine, job):
    jobs.do(job)
    again(jobs, jobs.nodes, lambda r: r.lrem(mine, 1, job))


def work(suite, cluster, count, kills):
    leader = cluster.leader()
    jobs = Jobs(cluster.nodes)
    others = [n for n in cluster.nodes if n is not leader]
    threads = [threading.Thread(target=produce, args=(jobs, i * (count // 4), count // 4)) for i in range(4)]
    workers = [threading.Thread(target=take, args=(jobs, others[i % 2])) for i in range(WORKERS)]
    workers += [threading.Thread(target=take_safely, args=(jobs, i)) for i in range(WORKERS)]
    for thread in threads + workers:
        thread.daemon = True
        thread.start()
    for i in range(kills):  # always the same machine: BRPOP's clients are at the others
        wait_until(lambda: len(jobs.done) > count * (i + 1) // (kills + 1), f"{len(jobs.done)} jobs are done", watchdog=360)
        leader.kill9()
        before = len(jobs.done)
        wait_until(lambda: len(jobs.done) > min(before + 50, count - 1), "jobs are done without it")
        leader.start()
        cluster.wait_ready()
        leader.client().call("PING")
        wait_until(lambda: cluster.caught_up(leader), "it has caught up")
    for thread in threads:
        thread.join(WATCHDOG)
        expect(not thread.is_alive(), "a producer does not come to its end")
    wait_until(lambda: len(jobs.done) == count, lambda: f"{len(jobs.done)} of {count} jobs are done")
    jobs.ended = True
    for worker in workers:
        worker.join()
    twice = [n for n, times in jobs.done.items() if times > 1]
    expect(not twice, f"{len(twice)} jobs were done twice, such as {twice[:5]}")
    expect(not jobs.failures, f"BRPOP answered {jobs.failures[:3]}")
    with jobs.connect(cluster.nodes[0]) as r:
        expect(r.llen("jobs") == 0, "jobs are left")
    suite.say(f"{count} jobs, leader {leader.id} killed {kills} times")


def blocked(cluster):
    count = 0
    for node in cluster.nodes:
        with node.client() as c:
            count += c.must("CLIENT", "LIST").count(b" flags=b ")
    return count


def order(cluster, count):
    """One after the other they wait, at all nodes; then as many elements come, one by one."""
    got, threads = [], []

    def wait(number):
        with redis_client(port=cluster.nodes[number % 3].redis_port, decode_responses=True) as r:
            got.append((number, r.blpop("line", timeout=0)[1]))

    for i in range(count):
        thread = threading.Thread(target=wait, args=(i,), daemon=True)
        thread.start()
        threads.append(thread)
        wait_until(lambda: blocked(cluster) == i + 1, f"{i + 1} clients wait")
    with redis_client(port=cluster.nodes[0].redis_port) as r:
        for i in range(count):
            r.rpush("line", i)
            threads[i].join(WATCHDOG)
    expect(got == [(i, str(i)) for i in range(count)], f"served: {got}")


def main():
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--short", action="store_true")
    args = words.parse_args()

    def body(suite):
        # A BRPOP whose leader dies waits for the next one, however long that takes: of one that is given up nobody knows what it took.
        with Cluster(os.path.join(suite.dir, "jobs"), flags=LONG_REQUEST_TIMEOUT) as cluster:
            cluster.start()
            with suite.case("clients that wait are served in the order in which they came"):
                order(cluster, 12)
            with suite.case("each job is done once, though the leader is killed meanwhile"):
                work(suite, cluster, 2000 if args.short else 10000, 1)

    run("jobs", body)


if __name__ == "__main__":
    main()
