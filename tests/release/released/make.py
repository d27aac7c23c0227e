#!/usr/bin/env python3
"""Make the fixtures of this folder with the released program: `make.py [single] [three]` writes data/NAME.tar.xz, a directory
of each node and what was in it. Its clocks say 2024 (libfaketime). Once made they stay: they are
what users have on their disks."""
import json
import os
import random
import subprocess
import sys
import tempfile
import time

from content import FLAGS, WRITTEN_AT, clock, rows, shape
from lib.cluster import Cluster
from lib.released import released_binary
from lib.report import expect, wait_until
from lib.resp import RespError

HERE = os.path.dirname(os.path.abspath(__file__))
LONG_AGO, FOR_EVER = (WRITTEN_AT + 5) * 1000, 4102444800000  # 2100
LATER = (WRITTEN_AT + 20 * 86400) * 1000


def groups(cluster, keyspace):
    answer = cluster.ask("/v1/groups")
    return [g for g in answer["groups"] if g["keyspace"] == keyspace] if answer else []


def rests(cluster, keyspace, count):
    def is_so():
        found = groups(cluster, keyspace)
        return len(found) == count and all(g["leader-node"] and not g["operation"] for g in found)
    wait_until(is_so, lambda: f"{keyspace} has {count} groups at rest: {groups(cluster, keyspace)}", every=0.1)


def patiently(client, *words):
    """Until it is done: groups are moving."""
    for _ in range(200):
        reply = client.call(*words)
        if not isinstance(reply, RespError):
            return reply
        time.sleep(0.05)
    raise AssertionError(f"{words}: {reply}")


def write_strings(client, chance, count):
    """Strings of all kinds and lengths, counters, what ended, ends and never will."""
    for i in range(count):
        client.must("SET", f"text:{i}", "".join(chance.choices("abcdefgh ", k=chance.choice([0, 1, 20, 43, 44, 45, 300, 3000]))))
        client.must("SET", b"\x00\xff\r\n bytes:%d" % i, bytes(chance.randrange(256) for _ in range(chance.randrange(60))))
        client.must("INCRBY", f"number:{i}", str(chance.choice([1, -7, 2**62, i])))
        client.must("SET", f"ended:{i}", "x", "PXAT", str(LONG_AGO))
        client.must("SET", f"ends:{i}", f"{i}", "PXAT", str(LATER + i))
        client.must("SET", f"stays:{i}", f"{i}", "PXAT", str(FOR_EVER + i))
    client.must("INCRBYFLOAT", "float", "3.25")
    client.must("APPEND", "float", "0")
    client.must("SETRANGE", "holes", "9000", "end")


def write_databases(node, chance):
    """Databases that were swapped, emptied and copied between."""
    with node.client() as c:
        write_strings(c, chance, 30)
        for db in (1, 2, 3, 15):
            c.must("SELECT", str(db))
            write_strings(c, chance, 3)
        c.must("SWAPDB", "1", "2")
        c.must("SELECT", "3")
        c.must("FLUSHDB")
        c.must("SET", "after", "the flush")
        c.must("SELECT", "0")
        c.must("COPY", "text:1", "copied", "DB", "3")
        c.must("MOVE", "text:2", "15") if c.must("EXISTS", "text:2") else None
        c.must("RENAME", "text:3", "renamed")
        c.must("PERSIST", "ends:1")
        c.must("EXPIRE", "number:1", str(20 * 86400))
        c.must("MSET", "a{t}", "1", "b{t}", "2")
        c.must("MULTI")
        c.must("INCR", "in-exec")
        c.must("SET", "in-exec:2", "v")
        c.must("EXEC")


def call_sessions(node):
    """[id, seq, command, reply]: asked again, each answers the same."""
    kept = []
    with node.client() as c:
        for s in range(3):
            session = c.must("Q.SESSION", "OPEN", "TTL", str(30 * 86400)).decode()
            for seq in range(1, 6):
                command = ["INCR", f"called:{s}"]
                kept.append([session, seq, command, c.must("Q.SESSION", "CALL", session, str(seq), *command)])
        closed = c.must("Q.SESSION", "OPEN", "TTL", "3600").decode()
        c.must("Q.SESSION", "CLOSE", closed)
    return kept


def pack(name, cluster, nodes, expected):
    with open(os.path.join(cluster.dir, "expected.json"), "w", encoding="ascii") as f:
        json.dump(expected, f, sort_keys=True, indent=0)
    target = os.path.join(HERE, "data", f"{name}.tar.xz")
    names = ["expected.json"] + [f"node{n.id}" for n in nodes] + (["backup"] if os.path.isdir(os.path.join(cluster.dir, "backup")) else [])
    subprocess.run(["tar", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--mtime=@0", "-cSf", target[:-3], *names], cwd=cluster.dir, check=True)
    subprocess.run(["xz", "-9e", "-f", target[:-3]], check=True)
    print(f"{target}: {os.path.getsize(target)} bytes")


def started(directory, name, nodes, program):
    cluster = Cluster(os.path.join(directory, name), nodes, flags=FLAGS + ["--checkpoint-every", "2s"], binary_file=program)
    for n in cluster.nodes:
        n.env = clock(time.time(), WRITTEN_AT + time.time() - BEGAN)
    return cluster


def what_is_there(cluster, sessions):
    cluster.quorate("rebalance", "pause")  # so that a later planner leaves all as it is
    one = cluster.node(1)
    return {"cluster-id": cluster.cluster_id, "sessions": sessions, "rows": rows(one), "shape": shape(one)}


def leave_a_tail(cluster, chance):
    """Entries that no checkpoint has: the log is replayed over the store."""
    with cluster.node(1).client() as c:
        for i in range(20):
            patiently(c, "SET", f"tail:{i}", "t" * chance.randrange(100))
        c.must("MULTI")
        c.must("INCR", "in-exec")
        c.must("DEL", "text:5")
        c.must("EXEC")
        c.must("SELECT", "2")
        c.must("FLUSHDB")


def make_single(directory, program):
    chance = random.Random(1)
    with started(directory, "single", 1, program) as cluster:
        cluster.start()
        one = cluster.node(1)
        wait_until(lambda: one.ask("/v1/groups"), "it has a map")
        write_databases(one, chance)
        sessions = call_sessions(one)
        time.sleep(3)  # a checkpoint
        leave_a_tail(cluster, chance)
        sessions += call_sessions(one)
        expected = what_is_there(cluster, sessions)
        cluster.kill_all()
        pack("single", cluster, cluster.nodes, expected)


def fill(cluster, name, count):
    with cluster.node(1).client() as c:
        c.must("AUTH", name, "-")
        for i in range(count):
            patiently(c, "SET", f"{name}:{i:04}", f"value {i}", *(["PXAT", str(LATER)] if i % 5 == 0 else []))


def recover(cluster, name):
    """All died with entries in memory: an operator lets the group go on."""
    group = groups(cluster, name)[0]["id"]

    def is_led():
        for n in cluster.nodes:
            subprocess.run([cluster.binary, "group", "recover", str(group), "--accept-loss", "--node", f"127.0.0.1:{n.admin_port}"],
                           capture_output=True, timeout=20, check=False)
        with cluster.node(1).client() as c:
            c.must("AUTH", name, "-")
            return c.call("SET", "after", "the recovery") == "OK"
    wait_until(is_led, "the group in memory goes on", every=0.5)


def make_three(directory, program):
    chance = random.Random(2)
    with started(directory, "three", 3, program) as cluster:
        for n in cluster.nodes:
            n.flags = ["--rack", f"r{n.id}"]
        cluster.start()
        wait_until(lambda: all(n.ask("/v1/groups") for n in cluster.nodes), "every node has the map")
        cluster.quorate("settings", "merge-bytes=0", "replace-after=1h")
        cluster.make_keyspace("orders", "partitions=hash:3", "level=follower")
        cluster.make_keyspace("events", "partitions=range")
        cluster.make_keyspace("quick", "durability=memory")
        for name, count in (("orders", 3), ("events", 1), ("quick", 1)):
            rests(cluster, name, count)
        write_databases(cluster.node(1), chance)
        for name in ("orders", "events", "quick"):
            fill(cluster, name, 120)
        four = cluster.add_node()  # comes and goes: members with numbers, a removed node in the map
        four.env = dict(cluster.node(1).env)
        four.start()
        wait_until(four.is_ready, "node 4 serves")
        time.sleep(5)
        cluster.quorate("node", "drain", "4")
        wait_until(lambda: {n["id"]: n["replicas"] for n in cluster.ask("/v1/nodes?leader=1")["nodes"]}[4] == 0, "node 4 is empty", every=0.5, watchdog=270)
        cluster.quorate("node", "remove", "4")
        four.kill9()
        cluster.nodes.pop()
        cluster.quorate("group", "split", str(groups(cluster, "events")[0]["id"]), "at=events:0040")
        rests(cluster, "events", 2)
        cluster.quorate("group", "split", str(groups(cluster, "events")[1]["id"]), "at=events:0080")
        rests(cluster, "events", 3)
        lower = groups(cluster, "orders")[0]["id"]
        cluster.quorate("group", "split", str(lower))
        rests(cluster, "orders", 4)
        cluster.quorate("group", "split", str(groups(cluster, "orders")[1]["id"]))
        rests(cluster, "orders", 5)
        cluster.quorate("group", "merge", str(groups(cluster, "events")[0]["id"]))
        rests(cluster, "events", 2)
        cluster.quorate("group", "merge", str(lower))
        rests(cluster, "orders", 4)
        fill(cluster, "events", 130)
        cluster.kill_all()
        cluster.start()
        recover(cluster, "quick")
        cluster.quorate("ks", "set", "quick", "durability=disk")
        sessions = call_sessions(cluster.node(2))
        time.sleep(3)  # a checkpoint
        cluster.quorate("backup", os.path.join(cluster.dir, "backup"))
        backed_up = rows(cluster.node(1))
        leave_a_tail(cluster, chance)
        fill(cluster, "orders", 140)
        expected = what_is_there(cluster, sessions)
        expected["backup"] = backed_up
        expect(expected["rows"]["orders"] != backed_up["orders"], "the backup is of another moment")
        cluster.kill_all()
        pack("three", cluster, cluster.nodes, expected)


MAKERS = {"single": make_single, "three": make_three}
BEGAN = time.time()

if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as work:
        for wanted in sys.argv[1:] or MAKERS:
            MAKERS[wanted](work, released_binary())
