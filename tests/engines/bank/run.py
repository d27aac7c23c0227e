#!/usr/bin/env python3
"""Money moves between accounts in 8 partitions, on real nodes, while one after another is killed: by plain MULTI/EXEC of clients that know
nothing of partitions. All that they hold together stays the same at every moment; every transfer that was answered is there once, none that
was refused, and no key stays locked. Ends with `N passed, N failed, N skipped`. LONG=1: at least ten minutes of it; LONG=N: N seconds."""
import os
import random
import sys
import threading
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import Cluster
from lib.patience import LONG_DEADLINE
from lib.report import aim, expect, run_cases, wait_until
from lib.resp import Closed, RespError

LONG = int(os.environ.get("LONG") or 0)
CLIENTS = 50
ACCOUNTS = 200
MONEY = 1000
SECONDS = 600 if LONG == 1 else LONG
KILLS = 6  # at least
LOCKED_MAX = 5.0
KEYSPACE = "bank"


def account(i):
    return f"account:{i}"


def open_bank(cluster):
    node = cluster.nodes[0]
    cluster.make_keyspace(KEYSPACE, "partitions=hash:8")
    for n in cluster.nodes:
        wait_until(lambda n=n: says(n, "SET", f"ready:{n.id}", "1") == "OK", f"node {n.id} takes writes")
    pairs = [word for i in range(ACCOUNTS) for word in (account(i), MONEY)]
    wait_until(lambda: says(node, "MSET", *pairs) == "OK", "all accounts have money")


def says(node, *words):
    """One answer, errors and lost connections as values."""
    try:
        with node.client() as c:
            selected = c.call("SELECT", KEYSPACE)
            if selected != "OK":
                return selected
            c.call(*LONG_DEADLINE)
            return c.call(*words)
    except (Closed, OSError) as lost:
        return lost


class Loop(threading.Thread):
    """Does `step` with a client of some node, again and again, and begins anew where the connection ends."""

    def __init__(self, cluster, number):
        super().__init__(daemon=True)
        self.cluster, self.number, self.ends = cluster, number, threading.Event()
        self.chance = random.Random(number)
        self.wrong = None

    def run(self):
        while not self.ends.is_set() and not self.wrong:
            try:
                with self.chance.choice(self.cluster.nodes).client() as client:
                    if client.call("SELECT", KEYSPACE) != "OK":  # it has started a moment ago
                        raise Closed
                    while not self.ends.is_set() and not self.wrong:
                        self.step(client)
            except Closed:
                self.ends.wait(0.05)
            except Exception as error:  # a request without an answer, too
                self.wrong = f"client {self.number}: {error!r}"

    def end(self):
        self.ends.set()
        self.join()


class Payer(Loop):
    def __init__(self, cluster, number):
        super().__init__(cluster, number)
        self.paid, self.unsure, self.refused, self.count = set(), set(), set(), 0

    def step(self, client):
        a, b = self.chance.sample(range(ACCOUNTS), 2)
        amount, self.count = self.chance.randint(1, 50), self.count + 1
        line = b"%d:%d" % (self.number, self.count)
        self.unsure.add(line)
        *_, answer = client.pipeline([("MULTI",), ("DECRBY", account(a), amount), ("INCRBY", account(b), amount),
                                      ("RPUSH", f"ledger:{self.number}", line), ("EXEC",)])
        if isinstance(answer, RespError):
            if answer.name == "UNKNOWN":
                return
            self.refused.add(line)
        elif isinstance(answer, list) and len(answer) == 3:
            self.paid.add(line)
        else:
            self.wrong = f"EXEC answered {answer!r}"
        self.unsure.discard(line)


class Auditor(Loop):
    """Reads everything at one moment: by one MGET, or by a MULTI of reads."""

    def __init__(self, cluster, number):
        super().__init__(cluster, number)
        self.sums = 0

    def step(self, client):
        keys = [account(i) for i in range(ACCOUNTS)]
        client.call(*LONG_DEADLINE)  # transfers keep the default, so that some are refused or have an unknown outcome
        if self.number % 2:
            held = client.call("MGET", *keys)
        else:
            *_, held = client.pipeline([("MULTI",), *(("GET", k) for k in keys), ("EXEC",)])
        if isinstance(held, RespError):
            return
        total = sum(int(h) for h in held)
        if total != ACCOUNTS * MONEY:
            self.wrong = f"all accounts hold {total}, not {ACCOUNTS * MONEY}: half a transfer"
        self.sums += 1


def check_ledgers(node, payers):
    for p in payers:
        lines = says(node, "LRANGE", f"ledger:{p.number}", 0, -1)
        expect(isinstance(lines, list), f"the ledger cannot be read: {lines}")
        expect(len(lines) == len(set(lines)), f"payer {p.number}: a transfer was done twice")
        expect(p.paid <= set(lines), f"payer {p.number}: {len(p.paid - set(lines))} answered transfers are lost")
        expect(not p.refused & set(lines), f"payer {p.number}: refused transfers were done")


def all_keys_are_free(cluster):
    """A write of each account takes its lock."""
    node, slowest = cluster.nodes[0], 0
    for i in range(ACCOUNTS):
        began = time.monotonic()
        wait_until(lambda i=i: isinstance(says(node, "INCRBY", account(i), 0), int), f"account {i} can be written")
        slowest = max(slowest, time.monotonic() - began)
    aim(slowest, LOCKED_MAX, "longest time that a key stays locked after transactions and kills have ended")


def wait_for(loops, condition, what):
    """Fails as soon as a client has seen something wrong."""
    wait_until(lambda: condition() or any(t.wrong for t in loops), what)
    for t in loops:
        expect(not t.wrong, t.wrong)


def kills_lose_no_money(folder):
    with Cluster(os.path.join(folder, "kills"), 3, flags=["--memory", "256MB"]) as cluster:
        cluster.start()
        open_bank(cluster)
        payers = [Payer(cluster, i) for i in range(CLIENTS)]
        auditors = [Auditor(cluster, i) for i in (1000, 1001)]
        for t in payers + auditors:
            t.start()

        def money_moves(what):
            paid = sum(len(p.paid) for p in payers)
            wait_for(payers + auditors, lambda: sum(len(p.paid) for p in payers) > paid + 50, what)

        def sums_are_read():
            before = [(a, a.sums) for a in auditors]
            wait_for(payers + auditors, lambda: all(a.sums > sums for a, sums in before), "each auditor reads a sum while money moves")

        began, kills = time.monotonic(), 0
        while kills < KILLS or time.monotonic() < began + SECONDS:
            node = random.choice(cluster.nodes)
            money_moves("money moves")
            node.kill9()
            kills += 1
            money_moves("money moves without it")
            node.start()
            wait_until(lambda n=node: says(n, "PING") == "PONG", "it is back")
            sums_are_read()
        for t in payers + auditors:
            t.ends.set()
        for t in payers + auditors:
            t.end()
        for t in payers + auditors:
            expect(not t.wrong, t.wrong)
        all_keys_are_free(cluster)
        held = says(cluster.nodes[0], "MGET", *(account(i) for i in range(ACCOUNTS)))
        expect(sum(int(h) for h in held) == ACCOUNTS * MONEY, "there is another sum at the end")
        check_ledgers(cluster.nodes[0], payers)
        print(f"    {sum(len(p.paid) for p in payers)} transfers, {sum(len(p.unsure) for p in payers)} of unknown outcome, "
              f"{sum(len(p.refused) for p in payers)} refused, {sum(a.sums for a in auditors)} sums, {kills} kills in {time.monotonic() - began:.0f} s")


def a_wrong_sum_is_noticed(folder):
    with Cluster(os.path.join(folder, "wrong"), 3, flags=["--memory", "256MB"]) as cluster:
        cluster.start()
        open_bank(cluster)
        expect(says(cluster.nodes[0], "DECRBY", account(0), 1) == MONEY - 1, "half a transfer is made")
        for number in (1000, 1001):
            auditor = Auditor(cluster, number)
            auditor.start()
            wait_until(lambda a=auditor: a.sums or a.wrong, "the auditor reads a sum")
            auditor.end()
            expect(f"hold {ACCOUNTS * MONEY - 1}," in str(auditor.wrong), f"auditor {number} reports {auditor.wrong}")


CASES = [("no money is lost, and no key stays locked, while nodes are killed", kills_lose_no_money),
         ("the auditors notice a wrong sum", a_wrong_sum_is_noticed)]

if __name__ == "__main__":
    run_cases("bank", CASES)
