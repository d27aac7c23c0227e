#!/usr/bin/env python3
"""Write the fixtures in data/8a6c1c4 with that release: `make_level2.py [cluster] [encrypted]`.
They are made once and never again."""

import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time

import level2
from content import WRITTEN_AT, shape
from level2 import DATA, DAY, DEADLINE_MS, LEADERLESS, ask, connect
from make import call_sessions, groups

from lib.released import LEVEL_2, released_binary
from lib.report import expect, wait_until
from lib.resp import RespError

TOMORROW_MS = (WRITTEN_AT + DAY) * 1000  # of the keys named expired:*
SCRIPT = "return redis.call('INCRBY', KEYS[1], ARGV[1])"
LIBRARY = """#!lua name=shop
redis.register_function{function_name='price', flags={'no-writes'},
    callback=function(keys) return redis.call('GET', keys[1]) end}"""
KEYSPACES = {
    "orders": ["partitions=hash:2", "history=240h"],
    "eventual": ["consistency=eventual", "partitions=hash:2"],
    "causal": ["consistency=causal"],
    "registers": ["leader=none"],
}
READ = {
    "string": ["GET"],
    "counter": ["GET"],
    "hash": ["HGETALL"],
    "list": ["LRANGE", "0", "-1"],
    "set": ["SMEMBERS"],
    "zset": ["ZRANGE", "0", "-1", "WITHSCORES"],
    "stream": ["XRANGE", "-", "+"],
}


def kinds_of(keyspace):
    if keyspace in ("registers", "ledger"):
        return ["string", "counter"]
    return [kind for kind in READ if kind != "stream" or keyspace not in LEADERLESS]


def write_command(kind, key, elements):
    arguments = {
        "string": ["SET", "".join(elements)],
        "counter": ["INCRBY", len(elements)],
        "hash": ["HSET", *(word for e in elements for word in (e, e.upper()))],
        "list": ["RPUSH", *elements],
        "set": ["SADD", *elements],
        "zset": ["ZADD", *(word for i, e in enumerate(elements) for word in (f"{i}.5", e))],
        "stream": ["XADD", "*", "first", elements[0]],
    }[kind]
    return [arguments[0], key, *arguments[1:]]


def run_all(node, keyspace, commands):
    with connect(node, keyspace) as client:
        for command, reply in zip(commands, client.pipeline(commands), strict=True):
            expect(not isinstance(reply, RespError), f"{keyspace}: {command[:3]}: {reply}")


def fill(cluster, keyspace):
    """Write a key of each kind and lifetime through every node. Returns commands that read them."""
    lifetimes = ["plain", "large", "ttl", "persisted", "deleted", "expired"]
    keys = [(life, kind, f"{life}:{kind}") for life in lifetimes for kind in kinds_of(keyspace)]
    # 200 elements need several pages. Encrypted files and leaderless rows do not compress well.
    is_encrypted = "--master-key-file" in cluster.flags
    has_pages = keyspace == "default" or not (is_encrypted or keyspace in LEADERLESS)
    large = 200 if has_pages and len(cluster.nodes) > 1 else 10
    for node in cluster.nodes:
        commands = []
        for life, kind, key in keys:
            count = large if life == "large" and node.id == 1 else 2
            commands.append(write_command(kind, key, [f"n{node.id}e{i}" for i in range(count)]))
        run_all(node, keyspace, commands)
        settle(cluster, [[keyspace, [READ[k][0], key, *READ[k][1:]]] for _, k, key in keys])
    commands, reads = [], []
    for life, kind, key in keys:
        commands += {
            "ttl": [["PEXPIREAT", key, DEADLINE_MS]],
            "persisted": [["PEXPIREAT", key, TOMORROW_MS], ["PERSIST", key]],
            "deleted": [["DEL", key]],
            "expired": [["PEXPIREAT", key, TOMORROW_MS]],
        }.get(life, [])
        if life != "expired":
            reads += [[READ[kind][0], key, *READ[kind][1:]], ["PEXPIRETIME", key]]
    run_all(cluster.node(1), keyspace, commands)
    return [[keyspace, command] for command in reads]


def settle(cluster, reads):
    """The replies to these reads, once all nodes agree on them."""

    def agreed():
        first, *others = (ask(node, reads) for node in cluster.nodes)
        return first if all(other == first for other in others) else None

    found = wait_until(agreed, "all nodes give the same replies", every=0.2)
    errors = [read for read in found if isinstance(read[2], dict) and "error" in read[2]]
    expect(not errors, f"reads are refused: {errors[:5]}")
    return found


def fill_extras(node):
    """What only keyspaces with a leader have. Returns (reads a backup keeps, other reads)."""
    run_all(node, "default", [
        ["HPEXPIREAT", "plain:hash", DEADLINE_MS, "FIELDS", "1", "n1e0"],
        ["XGROUP", "CREATE", "plain:stream", "workers", "0"],
        ["XREADGROUP", "GROUP", "workers", "ann", "COUNT", "1", "STREAMS", "plain:stream", ">"],
        ["PFADD", "visitors", "a", "b", "c"],
        ["FUNCTION", "LOAD", LIBRARY],
    ])  # fmt: skip
    with node.client() as client:
        sha = client.must("SCRIPT", "LOAD", SCRIPT).decode()
    data = [
        ["HPEXPIRETIME", "plain:hash", "FIELDS", "2", "n1e0", "n1e1"],
        ["XPENDING", "plain:stream", "workers"],
        ["PFCOUNT", "visitors"],
    ]
    other = [
        ["EVALSHA", sha, "1", "plain:counter", "0"],
        ["FCALL_RO", "price", "1", "plain:string"],
        ["FUNCTION", "LIST", "WITHCODE"],
        ["ACL", "LIST"],
    ]
    return [["default", c] for c in data], [["default", c] for c in other]


def overwrite_with_history(node):
    """Change keys of both partitions in transactions. Returns reads of the moments between."""
    reads, keys = [], [f"account:{i}" for i in range(6)]
    with connect(node, "orders") as client:
        for turn in range(3):
            client.must("MSET", *(word for key in keys for word in (key, f"{key} {turn}")))
            client.must("HSET", "large:hash", "n1e7", f"turn {turn}")
            client.must("MGET", *keys)  # waits until the transaction is resolved
            time.sleep(0.2)
            seconds, microseconds = client.must("TIME")
            at = ["AT", f"ts:{int(seconds)}.{int(microseconds):06}"]
            reads += [[*at, "MGET", *keys], [*at, "HGET", "large:hash", "n1e7"]]
            time.sleep(0.2)
    return [["orders", c] for c in reads], [["orders", ["MGET", *keys]]]


def populate(cluster, settings, backup_flags):
    """Fill all keyspaces, back them up, and write on. Returns the content of expected.json."""
    one = cluster.node(1)
    cluster.quorate("settings", "merge-bytes=0", "replace-after=1h", "clock-bound=0")
    for name, own in KEYSPACES.items():
        cluster.make_keyspace(name, *own, *settings)
    cluster.quorate("role", "set", "clerk", "+@read", "~account:*")
    cluster.quorate("user", "set", "bob", "on", "role=clerk", "home=orders")
    core_member = cluster.node(groups(cluster, "core")[0]["leader-node"])
    with core_member.client() as client:
        client.must("ACL", "SETUSER", "ann", "on", ">secret", "+@read", "~plain:*")
    with connect(one, "orders") as client:
        client.must("Q.FEED", "BEGIN")
    names = ["default", *KEYSPACES]
    data = [read for name in names for read in fill(cluster, name)]
    extra_data, other = fill_extras(one)
    past, accounts = overwrite_with_history(one)
    data += extra_data + accounts
    expired = [[n, ["EXISTS", f"expired:{kind}"], 0] for n in names for kind in kinds_of(n)]
    backed_up = settle(cluster, data)
    cluster.quorate("backup", os.path.join(cluster.dir, "backup"), *backup_flags)
    # The backup took a checkpoint, so the following writes are only in the logs.
    for name in names:
        run_all(one, name, [["INCRBY", "ttl:counter", 100], ["SET", "plain:string", "newer"]])
    sessions = call_sessions(one)
    return {
        "cluster-id": cluster.cluster_id,
        "backup": backed_up + expired,
        "sessions": sessions,
        "reads": settle(cluster, data + other + past) + expired,
        "feed": level2.feed(one, cluster.binary, 0),
    }


def fill_ledger(cluster, expected):
    cluster.make_keyspace("ledger", "consistency=byzantine", "f=1")
    for node in cluster.nodes:
        with connect(node, "ledger") as client:
            wait_until(lambda n=node, c=client: c.call("SET", f"by:{n.id}", n.id) == "OK", "ledger")
            client.must("INCRBY", "plain:counter", node.id)
    run_all(cluster.node(1), "ledger", [["SET", "deleted", "x"], ["DEL", "deleted"]])
    keys = ["plain:counter", "deleted", *(f"by:{node.id}" for node in cluster.nodes)]
    expected["reads"] += settle(cluster, [["ledger", ["GET", key]] for key in keys])
    expected["ledger-id"] = cluster.node(1).log().split(": this node is one of 4")[0][-64:]


def key_in(client, group, name):
    slots = range(group["slot-first"], group["slot-last"] + 1)
    keys = (f"{name}:{i}" for i in range(1000))
    return next(key for key in keys if client.must("CLUSTER", "KEYSLOT", key) in slots)


def is_locked(node, key):
    with connect(node, "bank") as client:
        client.must("CLIENT", "DEADLINE", 1000)
        unlocked = client.call("GET", f"{{{key}}}:other")
        return unlocked is None and isinstance(client.call("GET", key), RespError)


def leave_prepared(cluster, expected):
    """Kill all nodes with two transactions open: one is prepared in both of its partitions and has
    to commit, the other in one of two and has to abort. Each partition has one replica. The anchors
    are on `first`, which runs only while all other nodes are stopped, so it cannot decide."""
    by_node = {group["members"][0]["node"]: group for group in groups(cluster, "bank")}
    first, second, absent = (cluster.node(number) for number in sorted(by_node)[:3])
    driver = next(node for node in cluster.nodes if node not in (first, second, absent))
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(connect(driver, "bank")) for _ in range(2)]
        places = {"from": first, "to": second, "kept": first, "missed": absent}
        key = {name: key_in(clients[0], by_node[node.id], name) for name, node in places.items()}
        for name in places:
            clients[0].must("SET", key[name], 100)
        transfers = ("from", "to"), ("kept", "missed")
        for client, (debit, credit) in zip(clients, transfers, strict=True):
            client.pipeline([["MULTI"], ["DECRBY", key[debit], 30], ["INCRBY", key[credit], 30]])
        first.pause()
        absent.pause()
        for client in clients:
            client.send("EXEC")
        time.sleep(0.3)  # the driver sends its PREPAREs; is_locked fails if it has not
        driver.pause()
        second.pause()
        absent.kill9()
        for node, names in (first, ["from", "kept"]), (second, ["to"]):
            node.resume()
            for name in names:
                wait_until(lambda n=node, k=key[name]: is_locked(n, k), name, watchdog=15)
            node.kill9()
        driver.kill9()
    balances = {"from": "70", "to": "130", "kept": "100", "missed": "100"}
    expected["reads"] += [["bank", ["GET", key[name]], value] for name, value in balances.items()]


def finish_cluster(cluster, expected):
    """Add what needs four nodes, and kill them."""
    fill_ledger(cluster, expected)
    cluster.quorate("rebalance", "pause")
    wait_until(
        lambda: not any(g["operation"] for g in cluster.ask("/v1/groups")["groups"]),
        "no replica is moving",
    )
    expected["shape"] = shape(cluster.node(1))
    leave_prepared(cluster, expected)


def pack(data, name, cluster, expected, *more):
    with open(os.path.join(cluster.dir, "expected.json"), "w", encoding="ascii") as f:
        json.dump(expected, f, sort_keys=True)
    os.makedirs(data, exist_ok=True)
    target = os.path.join(data, f"{name}.tar")
    names = ["expected.json", "backup", *more, *(f"node{node.id}" for node in cluster.nodes)]
    options = ["--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--mtime=@0"]
    options.append("--exclude=reserve")  # 12 MiB of random bytes, which a node writes again
    subprocess.run(["tar", *options, "-cSf", target, *names], cwd=cluster.dir, check=True)
    subprocess.run(["xz", "-f", target], check=True)
    print(f"{target}.xz: {os.path.getsize(target + '.xz')} bytes")


def make_cluster(directory, program):
    with level2.cluster_at(directory, 4, program) as cluster:
        level2.start_on_day(cluster, 0, time.time())
        cluster.make_keyspace("bank", "partitions=hash:4", "replicas=1", "--accept-risk")
        expected = populate(cluster, [], [])
        finish_cluster(cluster, expected)
        pack(DATA, "cluster", cluster, expected)


def make_encrypted(directory, program):
    with level2.cluster_at(directory, 1, program, encrypted=True) as cluster:
        level2.start_on_day(cluster, 0, time.time())
        settings = ["replicas=1", "--accept-risk"]
        expected = populate(cluster, settings, level2.backup_key_flags(directory))
        expected["shape"] = shape(cluster.node(1))
        cluster.kill_all()
        pack(DATA, "encrypted", cluster, expected, "backup.keys")


MAKERS = {"cluster": make_cluster, "encrypted": make_encrypted}

if __name__ == "__main__":
    for wanted in sys.argv[1:] or MAKERS:
        with tempfile.TemporaryDirectory() as work:
            MAKERS[wanted](work, released_binary(LEVEL_2))
