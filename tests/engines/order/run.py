#!/usr/bin/env python3
"""Clients of redis-py append to lists in 8 partitions by MULTI/EXEC and Q.TXN, and read several at one moment, while one node after another is killed.
The lists tell in which order all of it happened; `quorate check` says whether there is one, in agreement with the clock. Ends with
`N passed, N failed, N skipped`. LONG=1: at least ten minutes of it."""
import os
import random
import sys
import threading
import time

import redis

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import Cluster, binary
from lib.history import NOT_DONE, History, now
from lib.redis_client import redis_client
from lib.report import expect, run_cases, wait_until

LONG = bool(os.environ.get("LONG"))
SECONDS = 600 if LONG else 0
KILLS = 8  # at least
CLIENTS = 12
LISTS = 8
LIST_STEPS = 2000  # of the history; then other lists: whole lists are read
KEYSPACE = "order"


def connect(node):
    return redis_client(port=node.redis_port, db=KEYSPACE, decode_responses=True)


def make_keyspace(cluster):
    cluster.make_keyspace(KEYSPACE, "partitions=hash:8")
    for node in cluster.nodes:
        wait_until(lambda n=node: takes_writes(n), f"node {node.id} takes writes")


def takes_writes(node):
    try:
        return connect(node).mset({f"ready:{node.id}:{i}": 1 for i in range(LISTS)})
    except redis.RedisError:
        return False


def is_refused(error):
    return str(error).split(" ", 1)[0] in NOT_DONE | {"ABORTED", "EXECABORT", "TRYAGAIN"}


class Writer(threading.Thread):
    """Transactions of a few steps, each an append or a read of a whole list, with clients of any node."""

    def __init__(self, cluster, history, number):
        super().__init__(daemon=True)
        self.cluster, self.history, self.number, self.ends = cluster, history, number, threading.Event()
        self.chance = random.Random(number)
        self.process = history.process()
        self.tried = self.done = self.thought = 0
        self.age = []

    def run(self):
        while not self.ends.is_set():
            try:
                client = connect(self.chance.choice(self.cluster.nodes))
                thinker = client.client()  # of one connection
                while not self.ends.is_set():
                    if self.chance.random() < 0.2:
                        self.think(thinker)
                    else:
                        self.step(client)
            except (redis.ConnectionError, redis.TimeoutError, redis.ResponseError):
                self.ends.wait(0.05)

    def any_key(self):
        return f"list:{self.chance.randrange(LISTS)}:{self.history.count // LIST_STEPS}"

    def think(self, client):
        """Read a list, and only then append to one. All of it counts as of the moment of COMMIT."""
        read, written = self.any_key(), self.any_key()
        self.tried += 1
        element, results, outcome = f"{self.number}.{self.tried}", [None, None], "failed"
        started = client.execute_command("Q.TXN", "BEGIN", *self.age, *self.chance.choice([(), ("LOCKING", "MS", 1000)]))
        invoked = now()
        try:
            results[0] = client.execute_command("LRANGE", read, 0, -1)
            client.execute_command("RPUSH", written, element)
            invoked, outcome = now(), "unknown"
            results[1:] = client.execute_command("Q.TXN", "COMMIT")
            outcome, self.age = "ok", []
            self.thought += 1
        except redis.ResponseError as error:
            if is_refused(error):
                outcome = "failed"
            self.age = ["AGE", started]
            self.leave(client)
        finally:
            self.write([(read, None), (written, element)], invoked, now(), outcome, results)

    @staticmethod
    def leave(client):
        try:
            client.execute_command("Q.TXN", "ABORT")
        except redis.ResponseError:
            pass  # COMMIT has ended it

    def step(self, client):
        self.tried += 1
        reads_only = self.chance.random() < 0.3
        steps = []
        for i in range(self.chance.randint(1, 4)):
            key = self.any_key()
            appends = not reads_only and self.chance.random() < 0.5
            steps.append((key, f"{self.number}.{self.tried}.{i}" if appends else None))
        pipe = client.pipeline(transaction=True)
        for key, element in steps:
            if element:
                pipe.rpush(key, element)
            else:
                pipe.lrange(key, 0, -1)
        invoked, results, outcome = now(), [None] * len(steps), "unknown"
        try:
            results = pipe.execute()
            outcome = "ok"
            self.done += 1
        except redis.ResponseError as error:
            if is_refused(error):
                outcome = "failed"
        finally:
            self.write(steps, invoked, now(), outcome, results)

    def write(self, steps, invoked, returned, outcome, results):
        for (key, element), result in zip(steps, results):
            if isinstance(result, list):
                result = f"[{' '.join(result)}]"
            self.history.add(self.process, "command", key, invoked, returned, outcome, value=f"RPUSH {element}" if element else "LRANGE 0 -1",
                             result=result, transaction=f"{self.number}.{self.tried}")
        if outcome == "unknown":
            self.process = self.history.process()

    def end(self):
        self.ends.set()
        self.join()


def kills_leave_one_order(folder):
    with Cluster(os.path.join(folder, "kills"), 3, flags=["--memory", "256MB"]) as cluster:
        cluster.start()
        make_keyspace(cluster)
        history = History(os.path.join(folder, "history.jsonl"))
        writers = [Writer(cluster, history, i) for i in range(CLIENTS)]
        for w in writers:
            w.start()

        def goes_on(what):
            done = sum(w.done for w in writers)
            wait_until(lambda: sum(w.done for w in writers) > done + 50, what)

        ends, kills = time.monotonic() + SECONDS, 0
        while kills < KILLS or time.monotonic() < ends:
            node = random.choice(cluster.nodes)
            goes_on("transactions are done")
            node.kill9()
            kills += 1
            goes_on("transactions are done without it")
            node.start()
            wait_until(lambda n=node: takes_writes(n), "it is back")
        wait_until(lambda: any(w.thought for w in writers), "a client that thinks between reading and writing gets through")
        for w in writers:
            w.end()
        well, said = history.check(binary())
        expect(well, said)
        expect("strictly serializable" in said, said)
        print(f"    {sum(w.thought for w in writers)} by clients that think, {sum(w.done for w in writers)} more of {sum(w.tried for w in writers)} transactions answered, {kills} kills; {said}")


CASES = [("lists in 8 partitions tell one order of all transactions, while nodes are killed", kills_leave_one_order)]

if __name__ == "__main__":
    run_cases("order", CASES)
