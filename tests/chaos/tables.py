#!/usr/bin/env python3
"""One bit flipped in a file of one node's store, at rest and while the node runs: the node names the file, mends that by itself, and is
refilled by the others. No key is missing on it, nor on a node that joins meanwhile, nor in a SCAN or a backup. A node that is alone goes
on with what can be read when an operator accepts the loss."""
import argparse
import contextlib
import json
import os
import shutil
import sys
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib import walfile
from lib.cluster import LONG_ELECTION_TIMEOUT, LONG_REQUEST_TIMEOUT, Cluster, run_limited
from lib.patience import administer
from lib.report import Failed, expect, run, wait_until
from lib.resp import Closed, RespError

IN_THE_STORE_SOON = ["--checkpoint-dirty", "256KB", "--checkpoint-every", "300ms", "--log-keep", "1MB", "--wal-segment", "2MB",
                     "--value-max", "256KB", "--memory", "64MB", *LONG_REQUEST_TIMEOUT]
FOOTER = 53  # bytes, of a RocksDB table
GROUP = 2  # the default keyspace's
VALUE = "v" * 200


def varint(data, at):
    value = shift = 0
    while True:
        byte = data[at]
        value |= (byte & 127) << shift
        at, shift = at + 1, shift + 7
        if byte < 128:
            return value, at


def places(path):
    """{kind of block: where in the table a byte of it is}"""
    with open(path, "rb") as f:
        data = f.read()
    if data.startswith(b"\x93QUORATE SEALED"):  # a changed bit is one in plain; what is where, is a guess
        return {"first block": 4096 + 20, "middle": len(data) // 3, "index": len(data) - 3000, "properties": len(data) - 1000,
                "list of blocks": len(data) - FOOTER - 20, "footer": len(data) - FOOTER + 2, "last bytes": len(data) - 3}
    end = data[-FOOTER:]
    meta, at = varint(end, 1)
    meta_bytes, at = varint(end, at)
    index, at = varint(end, at)
    return {"first block": 20, "middle": meta // 3, "index": index + 7, "properties": data.rfind(b"rocksdb.", 0, meta) + 9,
            "list of blocks": meta + meta_bytes // 2, "footer": len(data) - FOOTER + 2, "last bytes": len(data) - 3}


def files(node):
    """[(size, path)] of its store."""
    with os.scandir(os.path.join(node.dir, "store")) as folder:
        return sorted((f.stat().st_size, f.path) for f in folder)


def settle(node):
    """Until no compaction makes or deletes files: all that are there are in use then."""
    seen = [None, 0]

    def rests():
        now = time.monotonic()
        with contextlib.suppress(FileNotFoundError):
            found = files(node)
            if found != seen[0]:
                seen[:] = found, now
        return now - seen[1] > 0.3
    wait_until(rests, f"the files of node {node.id}'s store stay")


def flip(node, kind):
    """The file's name."""
    is_table = kind not in ("MANIFEST", "CURRENT")
    _, path = max(f for f in files(node) if (".sst" if is_table else kind) in f[1])
    walfile.flip(path, places(path)[kind] if is_table else os.path.getsize(path) // 3)
    return os.path.basename(path)


def write(cluster, count):
    with cluster.leader().client() as c:
        for at in range(0, count, 500):
            for reply in c.pipeline([("SET", f"k{i:07}", f"{i}{VALUE}") for i in range(at, min(at + 500, count))]):
                expect(reply == "OK", f"SET: {reply!r}")


def scan(node, level):
    """How many keys this node finds; None while it does not tell."""
    try:
        with node.client() as c:
            c.must("CLIENT", "LEVEL", level)
            if level == "local":  # polled, also at a damaged replica that cannot answer
                c.must("CLIENT", "DEADLINE", 1500)
            cursor, keys = b"0", set()
            while True:
                reply = c.call("SCAN", cursor, "COUNT", "2000")
                if isinstance(reply, RespError):
                    return None
                cursor, some = reply
                keys.update(some)
                if cursor == b"0":
                    return len(keys)
    except (Closed, TimeoutError, OSError):
        return None


def members(cluster):
    """The nodes that have a replica of the default keyspace; None while that changes."""
    answer = cluster.ask("/v1/groups")
    group = next((g for g in answer["groups"] if g["id"] == GROUP), None) if answer else None
    return {m["node"] for m in group["members"]} if group and not group["operation"] else None


def wait_whole(cluster, keys, what, replicas=None):
    """Each replica has all keys by itself, and each node finds all; nobody starts a node again."""
    replicas = replicas or cluster.nodes
    for node in replicas:
        def whole(node=node):
            expect(node.alive(), f"{what}: node {node.id} ended: {node.log_since_start()[-600:]}")
            return scan(node, "local") == keys
        wait_until(whole, lambda node=node: f"{what}: node {node.id} has all {keys} keys, not {scan(node, 'local')}", every=0.1)
    for node in replicas:
        wait_until(lambda node=node: cluster.caught_up(node), f"{what}: node {node.id} catches up")
    for node in cluster.nodes:
        found = scan(node, "lease")
        expect(found == keys, f"{what}: SCAN at node {node.id} finds {found} of {keys} keys")


def expect_named(node, before, file, what):
    said = node.log()[before:]
    told = [line for line in said.splitlines() if "store damaged: " in line]
    expect(told, f"{what}: node {node.id} does not tell of damage: {said[-600:]}")
    expect(file in told[0] or not file.endswith(".sst"), f"{what}: {file} is not named: {told[0]}")


def told_damaged(node):
    """The file that its admin door names while the node cannot be refilled."""
    scan(node, "local")  # it may not have met it yet
    local = node.ask("/v1/local")
    return local and local.get("damaged-file")


def expect_shown(cluster, node, file):
    for n in cluster.nodes:
        if n is not node:
            n.pause()
    wait_until(lambda: told_damaged(node) == file, f"node {node.id} names {file}")
    expect(f'quorate_store_damaged{{file="{file}"}} 1' in node.metrics(), "/metrics does not name the file")
    status = [cluster.binary, "status", "--node", f"{node.host}:{node.admin_port}"]
    wait_until(lambda: file in run_limited(status).stdout, f"quorate status names {file}")
    for n in cluster.nodes:
        n.resume()


def at_rest(suite, cluster, keys, kind):
    node = cluster.followers()[0]
    settle(node)
    node.kill9()
    file, before = flip(node, kind), len(node.log())
    node.start()
    if kind == "middle":
        expect_shown(cluster, node, file)
    wait_whole(cluster, keys, kind)
    expect(node.metric("store_damaged") == 0, "/metrics still tells of damage")
    expect_named(node, before, file, kind)
    suite.say(f"{kind} of {file}: {keys} keys on each node")


def running(suite, cluster, keys):
    """It has no row in memory, so that it reads the file."""
    node = cluster.followers()[0]
    node.kill9()
    node.start()
    cluster.wait_caught_up(node)
    settle(node)
    pid, (file, before) = node.pid, (flip(node, "middle"), len(node.log()))

    def is_met():
        scan(node, "local")
        return "store damaged: " in node.log()[before:]
    wait_until(is_met, "the damage is met")
    wait_whole(cluster, keys, "running")
    expect_named(node, before, file, "running")
    expect(node.alive() and node.pid == pid, "somebody had to start it")
    suite.say(f"{file}: {keys} keys on each node, by the same process")


def leader_without_memory(cluster):
    """It reads its files when it is asked for rows."""
    node = cluster.followers()[0]
    node.kill9()
    node.start()
    cluster.wait_caught_up(node)
    cluster.wait_ready()
    make_leader(cluster, node)
    settle(node)
    return node


def make_leader(cluster, node):
    def leads():  # it is asked to, and may be behind for a moment
        if cluster.leader_now() is not node:
            with contextlib.suppress(Failed):
                cluster.quorate("group", "transfer", str(GROUP), f"to={node.id}")
        return cluster.leader_now() is node
    wait_until(leads, f"node {node.id} leads", every=0.5)


def backed_up(suite, cluster, keys):
    """None that lacks something: it breaks off, and begins again at another replica."""
    leader = leader_without_memory(cluster)
    file, before, place = flip(leader, "middle"), len(leader.log()), os.path.join(suite.dir, "backup")
    said = None

    def reads_the_damaged_node():
        """After an election the backup reads a healthy replica, which shows nothing."""
        nonlocal said
        make_leader(cluster, leader)
        shutil.rmtree(place, ignore_errors=True)
        taken = run_limited([cluster.binary, "backup", place, "--node", f"127.0.0.1:{leader.admin_port}"])
        said = taken.stderr
        expect(taken.returncode == 0, f"a backup of damaged rows: {said}")
        return f"group {GROUP} was interrupted" in said
    wait_until(reads_the_damaged_node, "a backup meets the damage")
    wait_whole(cluster, keys, "backup")
    expect_named(leader, before, file, "backup")
    with open(os.path.join(place, "manifest.json"), encoding="utf-8") as f:
        rows = sum(g["rows"] for g in json.load(f)["manifest"]["groups"])
    expect(rows == keys, f"the backup has {rows} of {keys} keys")
    suite.say(f"{file}: {said.splitlines()[0]}; the backup has {rows} keys")


def joining(suite, cluster, keys):
    """The leader that sends everything to the new node meets the damage at that."""
    newcomer = cluster.add_node().start()
    cluster.wait_ready()
    sender = leader_without_memory(cluster)
    leaver = next(n for n in cluster.nodes if n not in (sender, newcomer))
    file, before = flip(sender, "middle"), len(sender.log())
    administer(cluster, "group", "move", str(GROUP), f"from={leaver.id}", f"to={newcomer.id}")
    wait_until(lambda: members(cluster) == {n.id for n in cluster.nodes if n is not leaver}, "the new node is a member")
    wait_whole(cluster, keys, "joining", [n for n in cluster.nodes if n is not leaver])
    expect_named(sender, before, file, "joining")
    suite.say(f"{file}: {keys} keys on each replica, the new one too")


def leftover(cluster, keys):
    """A store from before a move has the rows of the deleted replica again. The next replica there begins at their checkpoint."""
    def move(source, target):
        administer(cluster, "group", "move", str(GROUP), f"from={source.id}", f"to={target.id}")
        wait_until(lambda: members(cluster) == {n.id for n in cluster.nodes if n is not source}, f"node {source.id} has left")

    node = next(n for n in cluster.nodes if n.id in members(cluster))
    other = next(n for n in cluster.nodes if n.id not in members(cluster))
    store, older = os.path.join(node.dir, "store"), node.dir + ".store"
    node.terminate()
    shutil.copytree(store, older)
    cluster.start()
    move(node, other)
    wait_until(lambda: "is no longer a member and is deleted" in node.log_since_start(), "the replica is deleted")
    with other.client() as c:
        c.must("DEL", *(f"k{i:07}" for i in range(keys // 2, keys)))
    node.terminate()
    shutil.rmtree(store)
    os.rename(older, store)
    cluster.start()
    move(other, node)
    wait_whole(cluster, keys // 2, "leftover", [n for n in cluster.nodes if n is not other])


def alone(suite, directory, keys):
    """It says what nobody can give back, and goes on with the rest when that is accepted."""
    with Cluster(directory, nodes=1, flags=IN_THE_STORE_SOON) as cluster:
        cluster.start()
        write(cluster, keys)
        node = cluster.nodes[0]
        cluster.stop_all()  # then all rows are in the store, and none in memory
        cluster.start()
        settle(node)
        file = flip(node, "middle")
        scan(node, "lease")
        code, said = node.wait_dead(), node.log_since_start()
        expect(code == 1 and file in said and "partition 2 (slot" in said and "accept-loss" in said, f"{code}: {said}")
        with open(os.path.join(node.dir, "accept-loss"), "w", encoding="ascii"):
            pass
        node.start()
        cluster.wait_ready()
        found = scan(node, "lease")
        expect(0.9 * keys < found < keys, f"{found} of {keys} keys are left")
        with node.client() as c:
            expect(c.must("DBSIZE") == found, "DBSIZE counts keys that are lost")
            deleted = sum(c.pipeline([("DEL", f"k{i:07}") for i in range(keys)]))
            expect((deleted, c.must("DBSIZE")) == (found, 0), f"{deleted} of {found} keys could be deleted")
        suite.say(f"{file}: {found} of {keys} keys are left")


def main():
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--short", action="store_true")
    words.add_argument("--keys", type=int, default=0)
    args = words.parse_args()
    keys = args.keys or (8000 if args.short else 50000)
    kinds = ["middle", "index"] if args.short else ["first block", "middle", "index", "properties", "list of blocks", "footer",
                                                     "last bytes", "MANIFEST", "CURRENT"]

    def body(suite):
        with Cluster(os.path.join(suite.dir, "cluster"), nodes=3, flags=IN_THE_STORE_SOON + LONG_ELECTION_TIMEOUT) as cluster:
            cluster.start()
            write(cluster, keys)
            cluster.stop_all()  # then all rows are in the stores
            cluster.start()
            administer(cluster, "rebalance", "pause")
            for kind in kinds:
                with suite.case(f"a node at rest: {kind}"):
                    at_rest(suite, cluster, keys, kind)
            with suite.case("a node that runs mends it by itself"):
                running(suite, cluster, keys)
            with suite.case("a backup of damaged rows begins again"):
                backed_up(suite, cluster, keys)
            with suite.case("a node that joins has all keys"):
                joining(suite, cluster, keys)
            with suite.case("a replica that finds the rows of an earlier one catches up from them"):
                leftover(cluster, keys)
        with suite.case("a node that is alone goes on with what is left, by an operator's word"):
            alone(suite, os.path.join(suite.dir, "alone"), 8000)

    run("tables", body)


if __name__ == "__main__":
    main()
