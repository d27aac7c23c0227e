#!/usr/bin/env python3
"""Keyspaces of registers (leader=none) on real nodes: their commands, and what clients of the others feel when a node is killed. Ends with
`N passed, N failed, N skipped`."""
import os
import shutil
import sys
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.report import Failed, Suite, aim, expect, run, wait_until
from lib.resp import Closed, RespError
from engines.registers.swaps import Swaps

FLAGS = ["--memory", "128MB", *LONG_REQUEST_TIMEOUT]


def says(node, *words) -> object:
    """One answer, errors and lost connections as values."""
    try:
        with node.client() as c:
            selected = c.call("SELECT", "flags")
            return c.call(*words) if selected == "OK" else selected
    except (Closed, OSError) as lost:
        return lost


def open_flags(cluster: Cluster, *settings: str) -> None:
    """A keyspace of registers, which each node serves."""
    cluster.make_keyspace("flags", "consistency=linearizable", "leader=none", *settings)
    for n in cluster.nodes:
        wait_until(lambda n=n: says(n, "SET", f"ready:{n.id}", "1") == "OK", f"node {n.id} takes writes")


def name(answer: object) -> object:
    return answer.name if isinstance(answer, RespError) else answer


def refusal(cluster: Cluster, *words: str) -> str:
    try:
        return "done: " + cluster.quorate(*words)
    except Failed as why:
        return str(why)


def explained(node, *words) -> dict:
    told = says(node, "Q.EXPLAIN", *words)
    return dict(zip(told[::2], told[1::2])) if isinstance(told, list) else {"reply": told}


def commands_run(suite: Suite) -> None:
    with Cluster(os.path.join(suite.dir, "commands"), 3, flags=FLAGS) as cluster:
        cluster.start()
        open_flags(cluster, "partitions=hash:2")
        a, b, c = cluster.nodes
        for at, words, wanted in (
            (a, ("SETNX", "k", "1"), 1), (b, ("SETNX", "k", "2"), 0), (c, ("GET", "k"), b"1"), (b, ("INCR", "k"), 2),
            (a, ("SET", "k", "x", "IFEQ", "1"), None), (a, ("SET", "k", "x", "IFEQ", "2"), "OK"), (c, ("Q.CAS", "k", "x", ""), 1),
            (b, ("GET", "k"), b""), (b, ("SETNX", "k", "3"), 0), (a, ("APPEND", "k", "ab"), 2), (b, ("GETSET", "k", "z"), b"ab"),
            (c, ("EXPIREAT", "k", "33177117420"), 1), (a, ("EXPIRETIME", "k"), 33177117420), (b, ("DEL", "k"), 1), (c, ("GET", "k"), None), (c, ("SET", "k", "y", "XX"), None)):
            told = says(at, *words)
            expect(told == wanted, f"{words}: {told!r}, not {wanted!r}")
        for words in (("MSET", "a", "1", "b", "2"), ("DEL", "a", "b"), ("FLUSHDB",), ("DBSIZE",)):
            expect(name(says(a, *words)) == "ONEKEY", f"{words}: {says(a, *words)!r}")
        expect(name(says(a, "LPUSH", "l", "x")) == "ERR", "lists are refused")
        with a.client() as c:
            told = [name(c.call(*words)) for words in (("SELECT", "flags"), ("WATCH", "k"), ("MULTI",), ("SET", "k", "1"), ("EXEC",))]
            expect(told == ["OK", "OK", "OK", "QUEUED", "ONEKEY"], f"a transaction is refused: {told}")
        wait_until(lambda: [explained(a, "SET", "price", str(i))[b"round-trips"] for i in range(3)][1:] == [1, 1],
                   "a write again takes one round")  # a round begins anew when a disk is slow
        wait_until(lambda: explained(b, "GET", "price")[b"round-trips"] == 1, "and so does a read, when the third replica has it, too")
        row = wait_until(lambda: [line for line in cluster.quorate("group", "list", "flags").splitlines()[1:2] if "~" not in line], "nobody lags")[0].split()
        expect(row[1] == "flags" and row[3] == "-", f"nobody leads: {row}")
        told = refusal(cluster, "group", "transfer", row[0], "to=2")
        expect("is leaderless" in told, f"no leader hands over: {told}")
        id = says(a, "Q.SESSION", "OPEN")
        expect([says(n, "Q.SESSION", "CALL", id, "1", "INCR", "once") for n in cluster.nodes] == [1, 1, 1], "tried at each node it runs once")
        for n in cluster.nodes:
            n.kill9()
        cluster.start()
        for n in cluster.nodes:
            wait_until(lambda n=n: says(n, "GET", "once") == b"1", "what was acknowledged is there after a power cut")
        expect(says(b, "Q.SESSION", "CALL", id, "1", "INCR", "once") == 1, "and is remembered")


def texts(node, keys: list) -> dict | None:
    """What all of them hold, "" where there is nothing; None: one of them has no answer now."""
    try:
        with node.client() as c:
            told = c.pipeline([("SELECT", "flags"), *(("GET", key) for key in keys)])[1:]
    except (Closed, OSError):
        return None
    if any(isinstance(text, RespError) for text in told):
        return None
    return {key: (text or b"").decode() for key, text in zip(keys, told)}


def check_kept(swaps: Swaps, nodes: list) -> None:
    for n in nodes:
        lost = swaps.lost(wait_until(lambda n=n: texts(n, list(swaps.known)), f"node {n.id} answers"))
        expect(not lost, f"node {n.id}: {len(lost)} lost, {lost[:1]}")


def go_on(loads: list[Swaps], nodes: list, since: float) -> float:
    """Wait until each of these nodes has served the clients of each load; the time by then."""
    wait_until(lambda: all(load.answered(since, n.id) > 2 * len(load.clients) for load in loads for n in nodes), "clients of the living nodes go on")
    return time.monotonic()


def a_kill_stops_nobody(suite: Suite) -> None:
    with Cluster(os.path.join(suite.dir, "kill"), 3, flags=FLAGS) as cluster:
        cluster.start()
        open_flags(cluster)
        swaps = Swaps(cluster.nodes, "flags", think=0.05).start()
        beside = Swaps(cluster.nodes, "default", clients=10, think=0.05, seed=2).start()
        for node in cluster.nodes:
            wait_until(lambda: min(len(swaps.known), len(beside.known)) > 100, "many keys are there")
            began = time.monotonic()
            node.kill9()
            others = [n for n in cluster.nodes if n is not node]
            over = go_on([swaps, beside], others, time.monotonic())
            killed, quiet = swaps.worst(began, over, node.id), swaps.worst(over, go_on([swaps, beside], others, over), node.id)
            suite.say(f"node {node.id} killed: others' clients waited {killed * 1000:.0f} ms at most, {quiet * 1000:.0f} ms when nothing happened; "
                      f"those of a keyspace with a leader {beside.worst(began, over, node.id) * 1000:.0f} ms")
            aim(killed, 0.1, "longest wait of a client of registers when another node is killed")
            node.start()
            wait_until(node.is_ready, "it is back")
            back = time.monotonic()
            wait_until(lambda node=node, back=back: swaps.answered(back, node.id) > 100, "its clients, too")
        swaps.stop()
        beside.stop()
        suite.say(f"{swaps.count()} swaps")
        check_kept(swaps, cluster.nodes)


def replicas_move_under_load(suite: Suite) -> None:
    with Cluster(os.path.join(suite.dir, "move"), 3, flags=FLAGS) as cluster:
        cluster.start()
        open_flags(cluster, "partitions=hash:2")
        swaps = Swaps(cluster.nodes, "flags", think=0.05).start()
        wait_until(lambda: len(swaps.known) > 100, "many keys are there")
        comes = cluster.add_node()
        comes.start()
        wait_until(comes.is_ready, "a node has joined")
        cluster.drain(1)

        def is_empty() -> bool:
            return all(1 not in [m["node"] for m in g["members"]] for g in groups(cluster))

        began = time.monotonic()
        wait_until(is_empty, "node 1 has no replica", every=0.2)
        suite.say(f"moved in {time.monotonic() - began:.1f} s; clients waited {swaps.worst(began, time.monotonic()) * 1000:.0f} ms at most")
        swaps.stop()
        check_kept(swaps, cluster.nodes)


def groups(cluster: Cluster) -> list:
    return wait_until(lambda: cluster.ask("/v1/groups?keyspace=flags"), "a node lists the groups")["groups"]


def copy_back(node: object, kept: str) -> None:
    """Its directory, as it was when `kept` was made."""
    shutil.rmtree(node.dir)
    os.rename(kept, node.dir)


def grow(cluster: Cluster) -> object:
    """From one replica to three; the node of the first one."""
    open_flags(cluster, "partitions=hash:1", "replicas=1", "--accept-risk")
    first = groups(cluster)[0]["members"][0]["node"]
    cluster.quorate("ks", "set", "flags", "replicas=3")
    wait_until(lambda: all(len(g["members"]) == 3 and not g["operation"] for g in groups(cluster)), "there are three", every=0.2)
    return cluster.nodes[first - 1]


def lost_promises(suite: Suite, name: str, lose: object, grows: bool = False) -> None:
    """Who lost them takes part in nothing, and is made anew without an operator. Then it counts as any other."""
    with Cluster(os.path.join(suite.dir, name), 3, flags=FLAGS) as cluster:
        cluster.start()
        if not grows:
            open_flags(cluster, "partitions=hash:2")
        node, kept = grow(cluster) if grows else cluster.nodes[2], os.path.join(cluster.dir, "kept")
        others = [n for n in cluster.nodes if n != node]
        node.kill9()
        shutil.copytree(node.dir, kept)
        node.start()
        swaps = Swaps(cluster.nodes, "flags", think=0.05).start()
        wait_until(lambda: len(swaps.known) > 100 and swaps.answered(0, node.id) > 100, "many keys are there")
        before = {g["id"]: max(m["replica"] for m in g["members"] if m["node"] == node.id) for g in groups(cluster)}
        node.kill9()
        lose(node, kept)
        is_empty = not os.path.exists(node.dir)
        node.start()
        began = time.monotonic()
        if is_empty:
            wait_until(node.is_ready, "it is ready")
            voters = [(g["id"], m["replica"]) for g in node.ask("/v1/groups?keyspace=flags")["groups"] for m in g["members"]
                      if m["node"] == node.id and m["role"] == "voter"]
            expect(all(replica > before[group] for group, replica in voters), f"it is ready with lost replicas: {voters}")

        def is_back() -> bool:
            return all(not g["operation"] and [m for m in g["members"] if m["node"] == node.id and m["replica"] > before[g["id"]]] for g in groups(cluster))

        wait_until(is_back, "it has other replicas in place of those", every=0.2)
        suite.say(f"{name}: made anew in {time.monotonic() - began:.1f} s")
        others[1].kill9()
        at = time.monotonic()
        wait_until(lambda: swaps.answered(at, others[0].id) > 50 and swaps.answered(at, node.id) > 50, "it and one other are a majority")
        swaps.stop()
        check_kept(swaps, [others[0], node])


def replicas_come_and_go(suite: Suite) -> None:
    with Cluster(os.path.join(suite.dir, "number"), 5, flags=FLAGS) as cluster:
        cluster.start()
        open_flags(cluster, "replicas=3")
        swaps = Swaps(cluster.nodes, "flags", think=0.05).start()
        wait_until(lambda: len(swaps.known) > 100, "many keys are there")
        for wanted in (5, 1, 3):
            cluster.quorate("ks", "set", "flags", f"replicas={wanted}", *(["--accept-risk"] if wanted == 1 else []))
            began = time.monotonic()
            wait_until(lambda wanted=wanted: all(len(g["members"]) == wanted and not g["operation"] for g in groups(cluster)), f"there are {wanted}", every=0.2)
            suite.say(f"{wanted} replicas after {time.monotonic() - began:.1f} s; clients waited {swaps.worst(began, time.monotonic()) * 1000:.0f} ms at most")
        swaps.stop()
        check_kept(swaps, cluster.nodes)


def a_backup_is_restored(suite: Suite) -> None:
    """It is taken while clients compare and set, and one of three nodes is away."""
    where, dump = os.path.join(suite.dir, "flags.backup"), os.path.join(suite.dir, "flags.rdb")
    with Cluster(os.path.join(suite.dir, "source"), 3, flags=FLAGS) as cluster:
        cluster.start()
        open_flags(cluster, "partitions=hash:4")
        a, b, c = cluster.nodes
        began = time.monotonic()
        expect([says(a, "SET", "ends", "x", "EX", "100000"), says(b, "SET", "gone", "x"), says(c, "DEL", "gone")] == ["OK", "OK", 1], "keys are made")
        expect(says(a, "SET", "empty", "") == "OK" and says(a, "SET", "long", "y" * 900000) == "OK", "and others")
        swaps = Swaps(cluster.nodes, "flags", think=0.02).start()
        wait_until(lambda: len(swaps.known) > 100, "many keys are there")
        c.kill9()
        done = {key: dict(pairs) for key, pairs in list(swaps.done.items())}
        cluster.quorate("backup", where)
        cluster.quorate("backup", "verify", where)
        cluster.quorate("export", dump, "flags")
        swaps.stop()
    with Cluster(os.path.join(suite.dir, "target"), 3, flags=FLAGS) as cluster:
        cluster.start()
        cluster.quorate("restore", where)
        a, b, _ = cluster.nodes
        wait_until(lambda: says(b, "GET", "empty") == b"", "an empty text is there")
        expect(says(a, "GET", "gone") is None, "what was deleted is not")
        left = says(a, "TTL", "ends")
        expect(100000 - (time.monotonic() - began) - 1 <= left <= 100000, f"ends are kept: {left}")
        expect(says(b, "STRLEN", "long") == 900000, "long ones, too")
        lost = swaps.lost(wait_until(lambda: texts(a, list(swaps.known)), "it answers"), done)  # what was acknowledged before it began
        expect(not lost, f"{len(lost)} lost, {lost[:1]}")
        expect(says(b, "Q.CAS", "empty", "", "1") == 1, "restored keys are written")


CASES = [
    ("commands on one key run at any node, once; others are refused by name", commands_run),
    ("kill -9 of any node stops nobody who compares and sets at the others, and loses nothing", a_kill_stops_nobody),
    ("replicas move to another node while clients compare and set, and nothing is lost", replicas_move_under_load),
    ("a replica on a new disk is made anew by itself, and counts again", lambda suite: lost_promises(suite, "disk", lambda node, kept: shutil.rmtree(node.dir))),
    ("the first replica of a keyspace that has grown is made anew, too", lambda suite: lost_promises(suite, "grown", copy_back, True)),
    ("a directory that was copied back is noticed, and its replicas are made anew", lambda suite: lost_promises(suite, "older", copy_back)),
    ("the number of replicas changes while clients compare and set", replicas_come_and_go),
    ("a backup has what was acknowledged, and is restored", a_backup_is_restored),
]


def body(suite: Suite) -> None:
    for claim, case in suite.selected(CASES):
        with suite.case(claim):
            case(suite)


if __name__ == "__main__":
    run("registers", body)
