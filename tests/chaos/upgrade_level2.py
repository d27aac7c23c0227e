#!/usr/bin/env python3
"""The rolling upgrade of upgrade.py from release 8a6c1c4: node by node, back, again, then the
raise. The load also has what that release added: transactions and scripts over several partitions,
and an eventual keyspace with TTLs."""

import argparse
import collections
import random
import threading
import time
from http.client import HTTPException

from upgrade import RETRIABLE, Clients, any_write, forth_and_back, replicas_agree

from lib.patience import LONG_DEADLINE, administer
from lib.released import LEVEL_2, released_binary
from lib.report import WATCHDOG, expect, run, wait_until
from lib.resp import Closed, RespError

ACCOUNTS = [f"account:{i}" for i in range(12)]
TRANSFER = """redis.call('DECR', KEYS[1])
redis.call('INCR', KEYS[2])
return redis.call('SET', KEYS[3], 1)"""
OUT_OF_MEMORY = "return string.rep('x', 2^30)"
DEADLINE_MS = 4102444800000  # the year 2100


class Worker(threading.Thread):
    """Sends numbered requests to random nodes, each once, and remembers which were acknowledged.
    A subclass has `subject`, a name for reports, and these methods:

        open(node)              a connection, or None if the node cannot serve yet
        request(c, number)      the errors of the request by name; none if it is acknowledged
        judge()                 fails unless the cluster has all that was acknowledged
    """

    retriable = RETRIABLE | {"TRYAGAIN"}

    def __init__(self, cluster, seed, pause=0.01):
        super().__init__(daemon=True)
        self.cluster, self.random, self.pause = cluster, random.Random(seed), pause
        self.sent, self.acknowledged, self.errors = 0, set(), {}
        self.connections, self.stopping = {}, threading.Event()

    def run(self):
        while not self.stopping.wait(self.pause):
            node = self.random.choice(self.cluster.nodes)
            try:
                self.send(node)
            except (Closed, OSError, HTTPException):
                if connection := self.connections.pop(node, None):
                    connection.close()

    def send(self, node):
        self.connections[node] = self.connections.get(node) or self.open(node)
        if self.connections[node]:
            self.sent += 1
            errors = self.request(self.connections[node], self.sent - 1)
            self.errors.update(errors)
            if not errors:
                self.acknowledged.add(self.sent - 1)


class Workers:
    """The clients of an upgrade, as upgrade.under_load takes them."""

    def __init__(self, workers, step=10):
        """go_on() waits until each worker has `step` more acknowledgements."""
        self.workers, self.step = workers, step

    def start(self):
        for worker in self.workers:
            worker.start()

    def go_on(self):
        for worker, goal in [(w, len(w.acknowledged) + self.step) for w in self.workers]:
            wait_until(
                lambda w=worker, g=goal: len(w.acknowledged) >= g or not w.is_alive(),
                lambda w=worker: f"{w.subject} go on: {w.errors}",
            )
            expect(worker.is_alive(), f"the client of {worker.subject} has crashed")

    def stop(self):
        for worker in self.workers:
            worker.stopping.set()
        for worker in self.workers:
            worker.join(WATCHDOG)

    def judge(self, suite):
        for worker in self.workers:
            suite.say(f"{worker.subject}: {len(worker.acknowledged)} acks, {worker.sent} sent")
            worker.judge()
            odd = [error for name, error in worker.errors.items() if name not in worker.retriable]
            expect(not odd, f"errors that are not retriable in {worker.subject}: {odd}")


class RedisWorker(Worker):
    """A subclass has `keyspace` and commands(number)."""

    def open(self, node):
        client, login = node.client(), self.cluster.login
        commands = [["AUTH", *login]] if login else []
        if set(client.pipeline([*commands, ["SELECT", self.keyspace]])) == {"OK"}:
            return client
        client.close()
        return None

    def request(self, client, number):
        replies = client.pipeline(self.commands(number))
        replies += replies[-1] if isinstance(replies[-1], list) else []
        return {reply.name: reply for reply in replies if isinstance(reply, RespError)}

    def connect(self, node):
        client = wait_until(lambda: self.open(node), f"node {node.id} has {self.keyspace}")
        client.must(*LONG_DEADLINE)
        return client


class Transfers(RedisWorker):
    """Moves one unit between two accounts and writes a receipt, by MULTI or by a script."""

    subject, keyspace = "transfers", "bank"

    @staticmethod
    def accounts(number):
        return random.Random(number).sample(ACCOUNTS, 2)

    def commands(self, number):
        (debit, credit), receipt = self.accounts(number), f"receipt:{number}"
        if number % 2:
            return [["EVAL", TRANSFER, 3, debit, credit, receipt]]
        return [["MULTI"], ["DECR", debit], ["INCR", credit], ["SET", receipt, 1], ["EXEC"]]

    def judge(self):
        for node in self.cluster.nodes:
            with self.connect(node) as client:
                # One snapshot: a transfer with an unknown outcome may still commit.
                values = client.must("MGET", *ACCOUNTS, *(f"receipt:{n}" for n in range(self.sent)))
            done = {n for n, receipt in enumerate(values[len(ACCOUNTS) :]) if receipt}
            lost = sorted(self.acknowledged - done)
            expect(not lost, f"node {node.id} lacks acknowledged transfers: {lost[:10]}")
            due = collections.Counter()
            for debit, credit in map(self.accounts, done):
                due[debit] -= 1
                due[credit] += 1
            balances = [int(value or 0) for value in values[: len(ACCOUNTS)]]
            wanted = [due[account] for account in ACCOUNTS]
            expect(balances == wanted, f"node {node.id} has {balances}, receipts say {wanted}")


class Sessions(RedisWorker):
    """Writes keys with distant deadlines, renews such deadlines, and writes keys that expire."""

    subject = keyspace = "sessions"

    def commands(self, number):
        return [
            ["SET", f"session:{number}", number, "PXAT", DEADLINE_MS + number],
            ["INCR", "visits"],
            ["PEXPIREAT", "visits", DEADLINE_MS + number],
            ["SADD", "seen", number],
            ["PEXPIREAT", "seen", DEADLINE_MS + number],
            ["SET", f"brief:{number % 8}", number, "PX", 100],
            ["INCR", f"window:{number % 8}"],
            ["PEXPIRE", f"window:{number % 8}", 100],
        ]

    def state(self, node):
        with self.connect(node) as client:
            client.must("CLIENT", "LEVEL", "local")
            keys = sorted(client.must("KEYS", "*"))
            reads = [["SMEMBERS" if key == b"seen" else "GET", key] for key in keys]
            values = [sorted(v) if isinstance(v, list) else v for v in client.pipeline(reads)]
            deadlines = client.pipeline([["PEXPIRETIME", key] for key in keys])
        return {k.decode(): (v, d) for k, v, d in zip(keys, values, deadlines, strict=True)}

    def judge(self):
        def converged():
            first, *others = (self.state(node) for node in self.cluster.nodes)
            is_expired = not any(key.startswith("brief:") for key in first)
            return first if is_expired and all(other == first for other in others) else None

        state = wait_until(converged, "brief keys expire and the replicas converge", every=0.5)
        seen = set(state["seen"][0])
        lost = [
            n
            for n in sorted(self.acknowledged)
            if state.get(f"session:{n}") != (b"%d" % n, DEADLINE_MS + n) or b"%d" % n not in seen
        ]
        expect(not lost, f"acknowledged sessions are lost or changed: {lost[:10]}")
        visits, least = int(state["visits"][0]), len(self.acknowledged)
        expect(least <= visits <= self.sent, f"{visits} visits, not {least} to {self.sent}")
        for key in "visits", "seen":
            expect(state[key][1] >= DEADLINE_MS, f"{key} has the deadline {state[key][1]}")


def make_redis_keyspaces(cluster):
    administer(cluster, "settings", "clock-bound=0")  # a busy machine exceeds any bound
    cluster.make_keyspace("bank", "partitions=hash:3", "history=1h")
    cluster.make_keyspace("sessions", "consistency=eventual", "partitions=hash:2")


class Level2Clients(Clients):
    def __init__(self, suite, cluster, seed):
        super().__init__(suite, cluster, seed)
        make_redis_keyspaces(cluster)
        self.workers = Workers([Transfers(cluster, seed), Sessions(cluster, seed + 1)])

    def start(self):
        self.workers.start()
        super().start()

    def go_on(self):
        self.workers.go_on()
        super().go_on()

    def stop(self):
        self.workers.stop()
        super().stop()

    def judge(self, suite):
        self.workers.judge(suite)
        super().judge(suite)


def level_2_writes(chance):
    """Also scripts that fail midway, and transactions that a memory limit stops. Level 3 undoes
    such a transaction; below it, both programs have to keep its earlier writes."""
    key = f"counted{chance.randrange(40)}"
    if chance.random() < 0.02:
        return [["MULTI"], ["INCR", key], ["EVAL", OUT_OF_MEMORY, 0], ["EXEC"]]
    script = "redis.call('INCR', KEYS[1]) return redis.call(unpack(ARGV))"
    return chance.choice(
        [
            [any_write(chance)],
            [["MULTI"], ["INCR", key], any_write(chance), ["EXEC"]],
            [["EVAL", script, 1, key, *any_write(chance)]],
        ]
    )


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=int(time.time()))
    parser.add_argument("--short", action="store_true", help="fewer kills")
    args = parser.parse_args()

    def body(suite):
        suite.say(f"seed {args.seed}")
        old = released_binary(LEVEL_2)
        with suite.case(f"a rolling upgrade from {LEVEL_2}, back, again and a raise lose nothing"):
            forth_and_back(suite, LEVEL_2, args.short, args.seed, Level2Clients)
        with suite.case(f"replicas of {LEVEL_2} and of today's program apply a log alike"):
            replicas_agree(suite, old, args.seed, 4000 if args.short else 40000, level_2_writes)

    run("upgrade_level2", body)


if __name__ == "__main__":
    main()
