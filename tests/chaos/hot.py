#!/usr/bin/env python3
"""One partition takes all writes that the machine can send, while its leader and another member are replaced and it is split, again and
again with a new keyspace. Each of these ends, and every acknowledged write is there, in the order of its connection, and once."""
import argparse
import os
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import Cluster, free_offset
from lib.patience import administer, patient
from lib.report import WATCHDOG, Failed, aim, expect, run, wait_until
from lib.resp import Closed, RespError, encode

NODES, SPARE = 3, 1
WRITERS, DEPTH, KEYS = 6, 64, 3000
ENDS_WITHIN = 60  # seconds: the aim for one move or split under full load
PADDING = b"." * 100


class Writer(threading.Thread):
    """Pipelines of SETs with numbers that rise, and of an INCR each: a number that is acknowledged is there, or a later one."""

    def __init__(self, number, nodes, keyspace):
        super().__init__(daemon=True)
        self.number, self.nodes, self.keyspace = number, nodes, keyspace
        self.counter = f"n{number}"
        self.sent, self.acknowledged = {}, {}
        self.counted = self.perhaps = self.next = self.writes = 0
        self.errors = {}
        self.stopping = False
        self.crash = None

    def key(self, n):
        return f"w{self.number}.{n % KEYS}"

    def run(self):
        turn = self.number
        while not self.stopping and not self.crash:
            node = self.nodes[turn % len(self.nodes)]
            turn += 1
            try:
                with node.client() as c:
                    c.must("AUTH", self.keyspace, "-")
                    while not self.stopping:
                        self.write(c)
            except (Closed, TimeoutError, AssertionError) as error:
                self.note(type(error).__name__)
                time.sleep(0.01)
            except Exception as error:  # pylint: disable=broad-except
                self.crash = error

    def write(self, client):
        numbers = range(self.next, self.next + DEPTH)
        self.next += DEPTH
        for n in numbers:
            self.sent[self.key(n)] = n
        self.perhaps += 1
        client.send_bytes(b"".join(encode("SET", self.key(n), b"%d %s" % (n, PADDING)) for n in numbers) + encode("INCR", self.counter))
        for n in numbers:
            reply = client.receive()
            if reply == "OK":
                self.acknowledged[self.key(n)] = n
                self.writes += 1
            else:
                self.note(reply.name)
        reply = client.receive()
        if isinstance(reply, RespError):
            self.note(reply.name)
        else:
            self.counted += 1
            self.perhaps -= 1

    def note(self, name):
        self.errors[name] = self.errors.get(name, 0) + 1

    def wrong(self, client):
        """What is not as it was acknowledged."""
        count = int(client.must("GET", self.counter) or 0)
        if not self.counted <= count <= self.counted + self.perhaps:
            yield f"{self.counter} is {count} after {self.counted} acknowledged and {self.perhaps} unknown"
        keys = list(self.sent)
        for at in range(0, len(keys), 500):
            part = keys[at : at + 500]
            for key, value in zip(part, client.pipeline([("GET", k) for k in part])):
                least = self.acknowledged.get(key, -1)
                n = -1 if value is None else int(value.split()[0])
                if not least <= n <= self.sent[key]:
                    yield f"{key} is {n}; acknowledged was {least}, sent {self.sent[key]}"


class Mover:
    def __init__(self, cluster):
        self.cluster, self.keyspace = cluster, None
        self.took, self.refused = {}, 0

    def groups(self):
        """None: nobody answers now, or something is under way."""
        answer = self.cluster.ask("/v1/groups")
        own = [g for g in answer["groups"] if g["keyspace"] == self.keyspace] if answer else []
        return own if own and all(g["operation"] is None and g["leader-node"] for g in own) else None

    def rest(self, what):
        return wait_until(self.groups, lambda: f"{what} ends: {self.cluster.ask('/v1/groups')}")

    def reach(self, what, is_there, command):
        """One that is refused, such as while the one before it is finished, is asked for again."""
        began, why = time.monotonic(), None
        while not is_there(groups := self.rest(what)):
            expect(time.monotonic() < began + 5 * WATCHDOG, f"{what} is not done after {5 * WATCHDOG} s: {why}")
            try:
                self.cluster.quorate("group", what, *command(groups))
            except (Failed, subprocess.TimeoutExpired) as error:
                self.refused += 1
                why = error
                time.sleep(0.05)
        self.took.setdefault(what, []).append(time.monotonic() - began)

    def replace(self, group, leader):
        """Its leader, or another member, gives way to a node that has none. The cluster may move some by itself, too."""
        gone = next(m for m in group["members"] if (m["node"] == group["leader-node"]) == leader)

        def now(groups):
            return next(g["members"] for g in groups if g["id"] == group["id"])

        def command(groups):
            holders = {m["node"] for m in now(groups)}
            return str(group["id"]), f"from={gone['node']}", f"to={next(n.id for n in self.cluster.nodes if n.id not in holders)}"

        self.reach("move", lambda groups: gone["replica"] not in {m["replica"] for m in now(groups)}, command)

    def disturb(self, number):
        group = self.rest("founding")[0]
        self.replace(group, leader=number % 2 == 0)
        middle = (group["slot-first"] + group["slot-last"] + 1) // 2
        self.reach("split", lambda groups: len(groups) == 2, lambda _: (str(group["id"]), f"at={middle}"))
        self.replace(self.rest("split")[number % 2], leader=number % 4 < 2)


def judge(writers, node):
    for w in writers:
        expect(not w.crash, f"writer {w.number}: {w.crash!r}")
        with patient(node) as c:
            c.must("AUTH", w.keyspace, "-")
            wrong = list(w.wrong(c))
        expect(not wrong, f"{w.keyspace}: {len(wrong)} are wrong through node {node.id}, first: {wrong[:3]}")


def one_round(cluster, mover, number, errors):
    """The writes that were acknowledged."""
    mover.keyspace = f"hot{number}"
    cluster.make_keyspace(mover.keyspace, "partitions=hash:1")
    mover.rest("founding")
    writers = [Writer(i, cluster.nodes, mover.keyspace) for i in range(WRITERS)]
    for w in writers:
        w.start()
    try:
        wait_until(lambda: all(w.writes or w.crash for w in writers), "all writers are acknowledged")
        mover.disturb(number)
    finally:
        for w in writers:
            w.stopping = True
        for w in writers:
            w.join()
            for name, count in w.errors.items():
                errors[name] = errors.get(name, 0) + count
    judge(writers, cluster.nodes[number % len(cluster.nodes)])
    administer(cluster, "ks", "drop", mover.keyspace, "--yes")
    return sum(w.writes for w in writers)


def hot(suite, rounds):
    with Cluster(os.path.join(suite.dir, "hot"), nodes=NODES, offset=free_offset(NODES + SPARE)) as cluster:
        cluster.start()
        for _ in range(SPARE):
            cluster.add_node().start()
        wait_until(lambda: all(n.is_ready() for n in cluster.nodes), "all nodes serve")
        mover, errors, writes, done, began = Mover(cluster), {}, 0, 0, time.monotonic()
        try:
            for number in range(rounds):
                writes += one_round(cluster, mover, number, errors)
                done += 1
        finally:
            told = ", ".join(f"{len(t)} {what}s (median {sorted(t)[len(t) // 2]:.1f} s, worst {max(t):.1f} s)" for what, t in mover.took.items())
            suite.say(f"{done} rounds in {time.monotonic() - began:.0f} s: {told}; {mover.refused} refused at first")
            suite.say(f"{writes} writes acknowledged; errors: {errors or 'none'}")
        for what, took in mover.took.items():
            aim(max(took), ENDS_WITHIN, f"the slowest {what} of a partition under full load")


def main():
    options = argparse.ArgumentParser(description=__doc__)
    options.add_argument("--short", action="store_true")
    options.add_argument("--rounds", type=int)
    chosen = options.parse_args()
    rounds = chosen.rounds or (3 if chosen.short else 100)

    def cases(suite):
        with suite.case("a partition moves and splits under all writes there can be, and nothing is lost"):
            hot(suite, rounds)

    run("hot", cases)


if __name__ == "__main__":
    main()
