#!/usr/bin/env python3
"""A cluster of the released program is restarted node by node with today's, goes on with both for a while, with kills and changes
of its groups, goes back to the released one, comes forward again and is raised to the newest level: under clients whose
history is checked, in three keyspaces. Nothing that was acknowledged is missing, and no call of a session runs twice."""
import argparse
import contextlib
import os
import random
import sys
import threading
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, Node
from lib.history import History
from lib.load import Load, read_back
from lib.patience import administer
from lib.released import RELEASED, raise_level, released_binary
from lib.report import WATCHDOG, Failed, expect, run, wait_until
from lib.resp import Closed, RespError

KEYSPACES = (None, "orders", "events", "quick")  # the default one, one cut by slots, one by keys, one in memory
RETRIABLE = {"NOQUORUM", "UNKNOWN", "OVERLOADED", "NOTREADY", "(closed)", "(silence)"}
# Small logs and early checkpoints: what one program wrote, another reads, sends as a snapshot, and recycles.
COMPACTING = ["--memory", "128MB", "--value-max", "256KB", "--wal-segment", "2MB", "--log-keep", "1MB",
              "--checkpoint-dirty", "512KB", "--checkpoint-every", "2s"]


class Versioned(Node):
    """A node whose program can be another at each start."""

    program = None

    def command(self):
        words = super().command()
        words[words.index(self.cluster.binary)] = self.program
        return words


def with_program(cluster, program):
    """The cluster, whose nodes start with this program until they get another."""
    plain, cluster.nodes = cluster.nodes, [Versioned(cluster, n.id) for n in cluster.nodes]
    for before, node in zip(plain, cluster.nodes):
        node.flags, node.program = before.flags, program
    return cluster


class Counter:
    """INCR under a session, each call repeated until it is answered: the answers count."""

    def __init__(self, nodes):
        self.nodes, self.calls, self.wrong = nodes, 0, None
        self.stopping = False
        self.thread = threading.Thread(target=self._run, daemon=True)

    def _ask(self, *words):
        turn = 0
        while True:
            node = self.nodes[turn % len(self.nodes)]
            turn += 1
            try:
                with node.client() as c:
                    reply = c.call(*words)
                if not isinstance(reply, RespError) or reply.name not in RETRIABLE:
                    return reply
            except (Closed, OSError):
                pass
            time.sleep(0.02)

    def _run(self):
        session = self._ask("Q.SESSION", "OPEN", "TTL", "3600")
        while not self.stopping and not self.wrong:
            self.calls += 1
            reply = self._ask("Q.SESSION", "CALL", session, str(self.calls), "INCR", "once")
            if reply != self.calls:
                self.wrong = f"call {self.calls} of a session answered {reply!r}"
            time.sleep(0.01)

    def start(self):
        self.thread.start()
        return self

    def stop(self):
        self.stopping = True
        self.thread.join(WATCHDOG)
        expect(not self.wrong, self.wrong)
        expect(self._ask("GET", "once") == str(self.calls).encode(), f"not {self.calls} after so many calls")


class Clients:
    """Load on every keyspace, in one history; keys are told apart by their prefix."""

    def __init__(self, suite, cluster, seed):
        self.cluster = cluster
        self.history = History(os.path.join(suite.dir, "upgrade.jsonl"))
        self.counter = Counter(cluster.nodes)
        self.loads = [Load(self.history, cluster.nodes, clients=10, think=0.02, seed=seed + i, prefix=f"{name or 'd'}:",
                           keyspace=name, value_bytes=100) for i, name in enumerate(KEYSPACES)]

    def start(self):
        for load in self.loads:
            load.start()
        self.counter.start()

    def go_on(self):
        """Every living node acknowledges writes into every keyspace, asked only now."""
        living = [n.id for n in self.cluster.nodes if n.serving()]
        before = [dict(load.acks) for load in self.loads]

        def all_do():
            return all(load.acks.get(n, 0) > old.get(n, 0) + 10 for load, old in zip(self.loads, before) for n in living)
        wait_until(all_do, lambda: f"writes flow through {living}: {[load.errors for load in self.loads]}")

    def stop(self):
        for load in self.loads:
            load.stop()
        self.counter.stop()

    def judge(self, suite):
        for load in self.loads:
            self.cluster.keyspace = load.keyspace
            wrong = read_back(self.history, self.cluster.nodes, load)
            expect(not wrong, f"{len(wrong)} wrong in {load.keyspace or 'default'}, first: {wrong[:1]}")
            odd = set(load.errors) - RETRIABLE
            expect(not odd, f"errors that are not said to be retriable: {[load.texts.get(name, name) for name in odd]}")
        self.cluster.keyspace = None
        fine, said = self.history.check(self.cluster.binary)
        suite.say(f"{self.history.count} operations; {self.counter.calls} calls of a session; "
                  f"{said.splitlines()[-1] if said else 'the checker said nothing'}")
        if not fine:
            raise Failed(f"{self.history.path}: {said[:2000]}")


@contextlib.contextmanager
def under_load(suite, clients):
    """The clients run during the block, and are judged after it."""
    clients.start()
    try:
        clients.go_on()
        yield clients
    finally:
        clients.stop()
    clients.judge(suite)


def restart_with(cluster, clients, node, program):
    """As an operator does it: stop, start the other program on the directory, wait until it has caught up."""
    code = node.terminate()
    expect(code == 0, f"node {node.id} did not stop cleanly: {code} {node.log_since_start()[-400:]}")
    node.program = program
    node.start()
    wait_until(node.is_ready, lambda: f"node {node.id} serves: {node.log_since_start()[-600:]}")
    cluster.wait_caught_up(node)
    clients.go_on()


def kill_some(cluster, clients, chance, rounds):
    for _ in range(rounds):
        victim = chance.choice(cluster.nodes)
        victim.kill9()
        clients.go_on()
        victim.start()
        cluster.wait_caught_up(victim)
        clients.go_on()


def groups(cluster, keyspace):
    answer = cluster.ask("/v1/groups")
    return [g for g in answer["groups"] if g["keyspace"] == keyspace] if answer else []


def reshape(cluster, clients, number):
    """What an operator may do while programs differ: split and merge a group, make and drop a keyspace."""
    before = wait_until(lambda: groups(cluster, "orders"), "the groups are listed")
    administer(cluster, "group", "split", str(before[0]["id"]))
    wait_until(lambda: len(groups(cluster, "orders")) == len(before) + 1, "a group is split", every=0.2)
    clients.go_on()
    cluster.make_keyspace(f"short{number}", "partitions=hash:2")
    wait_until(lambda: all(g["leader-node"] for g in groups(cluster, f"short{number}")), "a new keyspace is led", every=0.2)
    administer(cluster, "ks", "drop", f"short{number}")
    administer(cluster, "group", "merge", str(before[0]["id"]))
    wait_until(lambda: len(groups(cluster, "orders")) == len(before) and
               not any(g["operation"] for g in groups(cluster, "orders")), "it is merged again", every=0.2)
    clients.go_on()


def forth_and_back(suite, release, short, seed, workload=Clients):
    old = released_binary(release)
    chance = random.Random(seed)
    kills = 1 if short else 6
    with with_program(Cluster(os.path.join(suite.dir, "upgrade"), flags=COMPACTING), old) as cluster:
        new = cluster.binary
        cluster.start()
        wait_until(lambda: all(n.ask("/v1/groups") for n in cluster.nodes), "every node has the map")
        cluster.make_keyspace("orders", "partitions=hash:4")
        cluster.make_keyspace("events", "partitions=range")
        cluster.make_keyspace("quick", "durability=memory")
        wait_until(lambda: all(g["leader-node"] for name in KEYSPACES[1:] for g in groups(cluster, name)), "all groups are led")
        with under_load(suite, workload(suite, cluster, seed)) as clients:
            order = chance.sample(cluster.nodes, 3)
            for step, n in enumerate(order):
                restart_with(cluster, clients, n, new)
                if step < 2:
                    kill_some(cluster, clients, chance, kills)
                    reshape(cluster, clients, step)
            suite.say(f"forward in the order {[n.id for n in order]}, with {2 * kills} kills between")
            for n in chance.sample(cluster.nodes, 3):
                restart_with(cluster, clients, n, old)
            kill_some(cluster, clients, chance, kills)
            suite.say(f"back to {release}")
            for n in chance.sample(cluster.nodes, 3):
                restart_with(cluster, clients, n, new)
            suite.say(f"raised to level {raise_level(cluster)}")
            reshape(cluster, clients, 3)
            kill_some(cluster, clients, chance, kills)


def any_write(chance):
    """A write with any of its options, on few enough keys that they meet."""
    def key():
        return f"k{chance.randrange(40)}"

    def number():
        return str(chance.choice([0, 1, -1, 7, 10**6, 2**62]))
    ends = [["EX", "1000"], ["PX", "30"], ["KEEPTTL"], ["NX"], ["XX"], ["GET"], ["EXAT", "4102444800"], []]
    return chance.choice([
        lambda: ["SET", key(), chance.choice(["", "text", "x" * 50, number()]), *chance.choice(ends)],
        lambda: ["APPEND", key(), "more"], lambda: ["SETRANGE", key(), str(chance.randrange(80)), "part"],
        lambda: ["INCRBY", key(), number()], lambda: ["DECR", key()], lambda: ["INCRBYFLOAT", key(), "0.25"],
        lambda: ["GETSET", key(), "set"], lambda: ["GETDEL", key()], lambda: ["GETEX", key(), *chance.choice([["PERSIST"], ["EX", "2000"]])],
        lambda: ["MSET", key(), "a", key(), "b"], lambda: ["MSETNX", key(), "a", key(), "b"], lambda: ["DEL", key(), key()],
        lambda: ["EXPIRE", key(), chance.choice(["-1", "3000"]), *chance.choice([["NX"], ["XX"], ["GT"], ["LT"], []])],
        lambda: ["PEXPIREAT", key(), "4102444800000"], lambda: ["PERSIST", key()], lambda: ["RENAME", key(), key()],
        lambda: ["RENAMENX", key(), key()], lambda: ["COPY", key(), key(), *chance.choice([["REPLACE"], ["DB", "1"], []])],
        lambda: ["MOVE", key(), "1"], lambda: ["SETNX", key(), "new"], lambda: ["PSETEX", key(), "40", "soon gone"],
        lambda: ["SELECT", str(chance.randrange(3))], lambda: ["SWAPDB", "0", "2"] if chance.random() < 0.1 else ["TOUCH", key()],
        lambda: ["FLUSHDB"] if chance.random() < 0.02 else ["UNLINK", key()],
    ])()


def held(node):
    """{database: {key: [value, end]}} as this node's own replica has it."""
    found = {}
    with node.client() as c:
        c.must("CLIENT", "LEVEL", "local")
        for db in range(3):
            c.must("SELECT", str(db))
            keys = sorted(c.must("KEYS", "*"))
            answers = c.pipeline([w for k in keys for w in (("GET", k), ("PEXPIRETIME", k))])
            found[db] = {k: answers[2 * i:2 * i + 2] for i, k in enumerate(keys)}
    return found


def replicas_agree(suite, old, seed, writes, commands=lambda chance: [any_write(chance)]):
    """Two programs apply the same log, led by one and by the other: a rule that changed between them shows here."""
    chance = random.Random(seed)
    with with_program(Cluster(os.path.join(suite.dir, "agree"), flags=COMPACTING + LONG_REQUEST_TIMEOUT), old) as cluster:
        cluster.node(2).program = cluster.binary
        cluster.start()
        group = None
        for turn in range(4):
            to = cluster.node(1 + turn % 2)
            group = wait_until(lambda: groups(cluster, "default"), "the map is known")[0]["id"]

            def leads(to=to):
                with contextlib.suppress(Failed):  # that node may be behind for a moment
                    cluster.quorate("group", "transfer", str(group), f"to={to.id}")
                return cluster.leader() is to
            wait_until(leads, f"node {to.id} leads", every=0.5)
            with cluster.node(3).client() as c:
                for _ in range(writes // 4 // 50):
                    c.pipeline([command for _ in range(50) for command in commands(chance)])
        states = {}

        def equal():
            states.update({n.id: held(n) for n in cluster.nodes})
            return states[1] == states[2] == states[3]
        wait_until(equal, lambda: [f"database {db}, {key}: {[states[n][db].get(key) for n in states]}" for db in range(3)
                                       for key in states[1][db] if len({str(states[n][db].get(key)) for n in states}) > 1][:5], every=0.5)
        suite.say(f"{writes} writes; {[len(v) for v in states[1].values()]} keys are the same on all")


def members_of(cluster, keyspace):
    found = groups(cluster, keyspace)
    return {m["node"] for m in found[0]["members"]} if found else set()


def stands_still_and_goes_on(suite, old):
    """Five released nodes found a cluster, and a drain stands still: the map and the groups have counted replica numbers apart."""
    with with_program(Cluster(os.path.join(suite.dir, "founders"), 5, LONG_REQUEST_TIMEOUT), old) as cluster:
        cluster.start()
        wait_until(lambda: len(members_of(cluster, "core")) == len(members_of(cluster, "default")) == 3, "three replicas of each group are left", every=0.2)
        leaving = 5  # fullest and last: the planner keeps it in both
        expect(leaving in members_of(cluster, "core") & members_of(cluster, "default"), "node 5 holds none of them")
        with cluster.node(1).client() as c:
            for i in range(200):
                c.must("SET", f"k{i}", f"v{i}")
        cluster.drain(leaving)
        time.sleep(5)  # the input of this test: it has not moved on by then, and never will
        stood = [k for k in ("core", "default") if leaving in members_of(cluster, k)]
        suite.say(f"after 5 s still on node {leaving}: {', '.join(stood) or 'nothing'}")
        for n in cluster.nodes:
            n.terminate()
            n.program = cluster.binary
            n.start()
            wait_until(n.is_ready, lambda n=n: f"node {n.id} serves: {n.log_since_start()[-600:]}")
        wait_until(lambda: all(leaving not in members_of(cluster, k) and len(members_of(cluster, k)) == 3 for k in ("core", "default")),
                   lambda: f"node {leaving} is emptied: {[members_of(cluster, k) for k in ('core', 'default')]}", every=0.2)
        with cluster.node(2).client() as c:
            lost = [i for i in range(200) if c.call("GET", f"k{i}") != f"v{i}".encode()]
        expect(not lost, f"lost: {lost[:10]}")


def main():
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--seed", type=int, default=int(time.time()))
    words.add_argument("--short", action="store_true", help="fewer kills")
    args = words.parse_args()

    def body(suite):
        suite.say(f"seed {args.seed}")
        old = released_binary()
        with suite.case(f"a rolling restart from {RELEASED} to today's program, back, forth and a raised level lose nothing"):
            forth_and_back(suite, RELEASED, args.short, args.seed)
        with suite.case(f"replicas of {RELEASED} and of today's program hold the same after the same log"):
            replicas_agree(suite, old, args.seed, 4000 if args.short else 40000)
        with suite.case(f"a drain that stood still under {RELEASED} goes on by today's program alone"):
            stands_still_and_goes_on(suite, old)

    run("upgrade", body)


if __name__ == "__main__":
    main()
