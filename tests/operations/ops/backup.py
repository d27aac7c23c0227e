"""Backups of a cluster that goes on: under load, while groups split, merge and die, damaged ones."""
import http.client
import json
import os
import random
import subprocess
import threading
import time

from verbs import asked, done, led, make_keyspace, quorate, start
from chain import Load, judge, read_all
from lib.cluster import DIE_WITH_PARENT, binary
from lib.report import WATCHDOG, expect, wait_until

LONG = bool(os.environ.get("LONG"))


def ask(node, method, path):
    """What the admin door answers, with the status it began with."""
    connection = http.client.HTTPConnection("127.0.0.1", node.admin_port, timeout=WATCHDOG)
    try:
        connection.request(method, path)
        answer = connection.getresponse()
        try:
            return answer.status, answer.read()
        except http.client.IncompleteRead as broken:
            return 0, broken.partial
    finally:
        connection.close()


def answered(node, method, path):
    status, body = ask(node, method, path)
    expect(status == 200, f"{method} {path}: {status} {body}")
    return body


def backups_under_load_are_consistent_and_restore_elsewhere(directory):
    writers, rounds = 6, 12 if LONG else 4
    with start(os.path.join(directory, "source")) as cluster:
        one = cluster.node(1)
        number = make_keyspace(one, "orders", "partitions=hash:8")
        with one.client() as c:
            for i in range(2000):
                c.call("SET", f"d{i}", "x" * random.randrange(200), "EX", "100000")
        taken = []
        with Load(cluster, number, writers) as load:
            for i in range(rounds):
                load.goes_on()
                before = dict(load.acknowledged)
                where = os.path.join(directory, f"backup{i}")
                done("backup", where, node=cluster.nodes[i % 3])
                taken.append((where, before, dict(load.issued)))
        expect(not load.errors, f"the load met errors: {load.errors[:3]}")
    for i, (where, before, issued) in enumerate(taken):
        done("backup", "verify", where, node=None)
        with start(os.path.join(directory, f"target{i}"), nodes=1) as target:
            node = target.node(1)
            # Another number of partitions than it had, every other time.
            if i % 2:
                done("ks", "create", "orders", "partitions=hash:3", "replicas=1", node=node)
            done("restore", where, "--accept-risk", node=node)
            here = asked("ks", "show", "orders", node=node)["keyspace"]["id"]
            judge(read_all(node, here), load, before, issued, writers)
            with node.client() as c:
                expect(c.call("DBSIZE") == 2000, f"the default keyspace has {c.call('DBSIZE')} keys")
                expect(90000 < c.call("TTL", "d7") <= 100000, f"d7 expires in {c.call('TTL', 'd7')} s")
            code, _, said = quorate("restore", where, "--accept-risk", node=node)
            expect(code == 1 and "holds" in said and "already" in said, f"restored over what is there: {said}")


def all_at_once(client, *requests):
    for words in requests:
        client.send(*words)
    return [client.receive() for _ in requests]


class Collections:
    """One of each type, with the numbers from 0 on; each transaction adds the next one to all of them."""

    def __init__(self, node, first):
        self.node, self.next, self.stopped, self.problem = node, first, False, None
        self.thread = threading.Thread(target=self.run)

    def run(self):
        with self.node.client() as c:
            while not self.stopped:
                n = str(self.next)
                *_, reply = all_at_once(c, ["MULTI"], ["RPUSH", "list", n], ["HSET", "hash", "f" + n, n],
                                        ["SADD", "set", "m" + n], ["ZADD", "zset", n, "m" + n], ["EXEC"])
                if reply != [self.next + 1, 1, 1, 1]:
                    self.problem = f"number {n} gave {reply}"
                    return
                self.next += 1

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stopped = True
        self.thread.join()


def collections_are_backed_up_while_they_are_written(directory):
    first, where = 100000, os.path.join(directory, "collections")
    with start(os.path.join(directory, "filled")) as cluster:
        node = cluster.leader()
        with node.client() as c:
            for i in range(0, first, 500):
                n = [str(j) for j in range(i, i + 500)]
                replies = all_at_once(c, ["RPUSH", "list", *n], ["HSET", "hash", *(w for j in n for w in ("f" + j, j))],
                                      ["SADD", "set", *("m" + j for j in n)], ["ZADD", "zset", *(w for j in n for w in (j, "m" + j))])
                expect(replies == [i + 500, 500, 500, 500], f"numbers from {i} on gave {replies}")
            for i in range(200):
                replies = all_at_once(c, ["RPUSH", f"list{i}", "b", "a", "b", i], ["HSET", f"hash{i}", "a", 1, "b", i],
                                      ["SADD", f"set{i}", 3, i + 10, 1], ["ZADD", f"zset{i}", "-inf", "a", "0.1", i, "1e300", "c"],
                                      ["PEXPIREAT", f"set{i}", 33177117420000 + i])
                expect(replies == [4, 2, 3, 3, 1], f"small ones gave {replies}")
            c.must("HPEXPIREAT", "hash7", 33177117420000, "FIELDS", 1, "a")
            c.must("PEXPIREAT", "zset", 33177117420000)
        with Collections(node, first) as load:
            wait_until(lambda: load.next > first + 10 or load.problem, "it is written")
            before = load.next
            done("backup", where, node=node)
            after = load.next + 1
        expect(not load.problem, load.problem)
    done("backup", "verify", where, node=None)
    with start(os.path.join(directory, "filled-again"), nodes=1) as target:
        done("restore", where, "--accept-risk", node=target.node(1))
        with target.node(1).client() as c:
            found = [int(n) for n in c.must("LRANGE", "list", 0, -1)]
            count = len(found)
            expect(found == list(range(count)) and before <= count <= after, f"{count} of {before} to {after} numbers")
            fields = c.must("HGETALL", "hash")
            expect(dict(zip(fields[::2], fields[1::2])) == {b"f%d" % n: b"%d" % n for n in found}, "the hash is another")
            expect(set(c.must("SMEMBERS", "set")) == {b"m%d" % n for n in found}, "the set is another")
            expect(c.must("ZRANGE", "zset", 0, -1, "WITHSCORES") == [w for n in found for w in (b"m%d" % n, b"%d" % n)],
                   "the sorted set is another")
            for i in range(200):
                replies = [c.must("LRANGE", f"list{i}", 0, -1), c.must("HGETALL", f"hash{i}"), c.must("SMEMBERS", f"set{i}"),
                           c.must("ZRANGE", f"zset{i}", 0, -1), c.must("PEXPIRETIME", f"set{i}")]
                n = b"%d" % i
                expect(replies == [[b"b", b"a", b"b", n], [b"a", b"1", b"b", n], [b"1", b"3", b"%d" % (i + 10)],
                                   [b"a", n, b"c"], 33177117420000 + i], f"number {i} came back as {replies}")
            expect(c.must("HPEXPIRETIME", "hash7", "FIELDS", 2, "a", "b") == [33177117420000, -1], "a field lives on")
            expect(c.must("PEXPIRETIME", "zset") == 33177117420000, "the sorted set lives on")
            expect(c.must("DBSIZE") == 804, f"{c.must('DBSIZE')} keys")


def streams_come_back_with_their_groups(directory):
    where = os.path.join(directory, "streams")
    asks = [["XRANGE", "s", "-", "+"], ["XINFO", "GROUPS", "s"], ["XPENDING", "s", "g"], ["XPENDING", "s", "h"],
            ["XINFO", "STREAM", "s"], ["XINFO", "STREAM", "empty"], ["XINFO", "GROUPS", "empty"], ["XRANGE", "wide", "-", "+"],
            ["PEXPIRETIME", "wide"], ["DBSIZE"]]
    with start(os.path.join(directory, "streams-from"), nodes=1) as cluster:
        node = cluster.node(1)
        with node.client() as c:
            for i in range(1, 3001):
                c.must("XADD", "s", f"{i}-{i % 3}", "field", i, "other", "x" * (i % 100))
            c.must("XGROUP", "CREATE", "s", "g", 0)
            c.must("XGROUP", "CREATE", "s", "h", 100, "ENTRIESREAD", 100)
            c.must("XREADGROUP", "GROUP", "g", "one", "COUNT", 1200, "STREAMS", "s", ">")
            c.must("XREADGROUP", "GROUP", "g", "two", "COUNT", 200, "STREAMS", "s", ">")
            c.must("XREADGROUP", "GROUP", "h", "one", "COUNT", 5, "STREAMS", "s", ">")
            c.must("XGROUP", "CREATECONSUMER", "s", "h", "idle")
            c.must("XDEL", "s", "2500-1")
            c.must("XGROUP", "CREATE", "empty", "g", "$", "MKSTREAM")
            c.must("XADD", "wide", "5-5", *range(10000))
            c.must("XADD", "wide", "5-6", "a", "b")
            c.must("PEXPIREAT", "wide", 33177117420000)
            wanted = [c.must(*ask) for ask in asks]
            times = c.must("XPENDING", "s", "g", "1200", "1201", 10)
        done("backup", where, node=node)
    with start(os.path.join(directory, "streams-to"), nodes=1) as target:
        done("restore", where, "--accept-risk", node=target.node(1))
        with target.node(1).client() as c:
            for ask, before in zip(asks, wanted):
                after = c.must(*ask)
                expect(after == before, f"{ask} gave {str(before)[:300]} and gives {str(after)[:300]}")
            again = c.must("XPENDING", "s", "g", "1200", "1201", 10)
            expect([(p[0], p[1], p[3]) for p in again] == [(p[0], p[1], p[3]) for p in times], f"pending: {again}")


def groups_that_were_split_are_backed_up_whole(directory):
    where = os.path.join(directory, "split-backup")
    with start(os.path.join(directory, "split")) as cluster:
        one = cluster.node(1)
        numbers = {"orders": make_keyspace(one, "orders", "partitions=hash:2"),
                   "events": make_keyspace(one, "events", "partitions=range")}
        done("rebalance", "pause", node=one)  # or the planner merges the small halves again
        wrote = {}
        for name, number in numbers.items():
            with one.client() as c:
                c.call("SELECT", str(number))
                for i in range(400):
                    wrote[(name, f"k{i:03}")] = f"v{i}".encode()
                    expect(c.call("SET", f"k{i:03}", f"v{i}") == "OK", f"a write into {name}")
            groups = asked("group", "list", name, node=one)["groups"]
            done("group", "split", str(groups[0]["id"]), *(["at=k200"] if name == "events" else []), node=one)
            wait_until(lambda n=name, count=len(groups) + 1: len(asked("group", "list", n, node=one)["groups"]) == count and
                       led(one, n), f"{name} is split", every=0.2)
            with one.client() as c:
                c.call("SELECT", str(number))
                for i in range(0, 400, 7):  # some rows of before the split, some of after it
                    wrote[(name, f"k{i:03}")] = b"later"
                    wait_until(lambda k=f"k{i:03}", c=c: c.call("SET", k, "later") == "OK", "a write after the split")
        done("backup", where, node=one)
    done("backup", "verify", where, node=None)
    with start(os.path.join(directory, "split-target"), nodes=1) as target:
        node = target.node(1)
        done("restore", where, "--accept-risk", node=node)
        for name in numbers:
            found = read_all(node, asked("ks", "show", name, node=node)["keyspace"]["id"])
            wanted = {k: v for (n, k), v in wrote.items() if n == name}
            expect(found == wanted, f"{name}: {len(found)} of {len(wanted)} keys, "
                                    f"differing: {[k for k in wanted if found.get(k) != wanted[k]][:5]}")


def rows_are_read_after_their_group_is_gone(directory):
    """Its right half is merged away between the cut and the reading, and another replica moved."""
    with start(os.path.join(directory, "gone")) as cluster:
        one = cluster.node(1)
        number = make_keyspace(one, "events", "partitions=range")
        keys = {f"k{i:03}" for i in range(400)}
        with one.client() as c:
            c.call("SELECT", str(number))
            for key in sorted(keys):
                expect(c.call("SET", key, key * 10) == "OK", "a write")

        def groups():
            return asked("group", "list", "events", node=one)["groups"]
        done("settings", "merge-bytes=0", node=one)
        left = groups()[0]["id"]
        done("group", "split", str(left), "at=k200", node=one)
        wait_until(lambda: len(groups()) == 2 and led(one, "events"), "it is split", every=0.2)
        right = max(g["id"] for g in groups())

        def post(path):
            return [json.loads(answered(n, "POST", path)) for n in cluster.nodes]
        states = {}

        def has_settled():
            for n in cluster.nodes:
                for g in json.loads(answered(n, "GET", "/v1/backup"))["groups"]:
                    if g["state"] != "none":
                        states[g["group"]] = (g["state"], n)
            return all(states[g][0] in ("ready", "failed") for g in (left, right) if g in states)

        def make_cut():
            """Its stamp, or None. A hold lasts about a second at most; like `quorate backup`, begin again if it ends before the cut."""
            states.clear()
            post("/v1/backup/end")
            held = {g["group"]: g["hlc"] for answer in post("/v1/backup/hold?id=7&for-ms=1000") for g in answer["groups"]}
            if left not in held or right not in held:
                return None
            at = max(held.values())
            post(f"/v1/backup/cut?id=7&stamp={at}")
            wait_until(has_settled, lambda: f"the cut is ready or has failed: {states}")
            return at if all(g in states and states[g][0] == "ready" for g in (left, right)) else None
        stamp = wait_until(make_cut, lambda: f"the cut is ready: {states}")
        done("group", "merge", str(left), node=one)
        wait_until(lambda: len(groups()) == 1 and not groups()[0].get("operation"), "they are one", every=0.2)
        holder = states[right][1]
        wait_until(lambda: right not in {g["group"] for g in json.loads(answered(holder, "GET", "/v1/backup"))["groups"]}, "its replica is gone there", every=0.2)
        with one.client() as c:
            c.call("SELECT", str(number))
            for key in sorted(keys):
                c.call("DEL", key)
        for group, wanted in ((left, {k for k in keys if k < "k200"}), (right, {k for k in keys if k >= "k200"})):
            rows = answered(states[group][1], "GET", f"/v1/groups/{group}/rows?stamp={stamp}")
            found = {k for k in keys if (k * 11).encode() in rows}
            expect(found == wanted, f"group {group}: {len(found)} of {len(wanted)} keys")
        post("/v1/backup/end")
        expect(ask(holder, "GET", f"/v1/groups/{right}/rows?stamp={stamp}")[0] != 200, "rows are there after the end")


def has_unread(port):
    """Has a connection to this port bytes that the process behind it has not read?"""
    with open("/proc/net/tcp", encoding="ascii") as f:
        rows = [line.split() for line in f][1:]
    return any(row[1].endswith(f":{port:04X}") and row[3] == "01" and int(row[4].split(":")[1], 16) for row in rows)


def a_node_that_was_away_leaves_nothing_out(directory):
    """It is asked for a backup in the moment in which it wakes up, and has yet to hear of a keyspace."""
    with start(os.path.join(directory, "away")) as cluster:
        for i in range(12 if LONG else 5):
            wait_until(lambda: all(n.is_ready() for n in cluster.nodes), "all are there")
            leader = cluster.node(wait_until(lambda: cluster.node(1).ask("/v1/nodes")["core-leader"], "the core has a leader"))
            away = next(n for n in cluster.nodes if n is not leader)
            name, where = f"made{i}", os.path.join(directory, f"away{i}")
            away.pause()
            done("ks", "create", name, node=leader)

            def is_written(name=name, leader=leader):
                with leader.client() as c:
                    return c.call("SELECT", name) == "OK" and c.call("SET", "a", "b") == "OK"
            wait_until(is_written, "it takes a write")
            backup = subprocess.Popen(DIE_WITH_PARENT + [binary(), "backup", where, "--node", f"127.0.0.1:{away.admin_port}"],
                                      stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
            wait_until(lambda away=away: has_unread(away.admin_port), "its question waits for an answer")
            away.resume()
            _, said = backup.communicate(timeout=WATCHDOG)
            expect(backup.returncode == 0, said)
            with open(os.path.join(where, "manifest.json"), encoding="utf-8") as f:
                manifest = json.load(f)["manifest"]
            number = {k["name"]: k["id"] for k in manifest["keyspaces"]}.get(name)
            rows = sum(g["rows"] for g in manifest["groups"] if g["keyspace"] == number)
            expect(rows == 1, f"{rows} rows of {name} are in the backup")


def a_keyspace_comes_back_with_its_settings_and_newer_tokens(directory):
    where, kept, master = (os.path.join(directory, name) for name in ("kept-settings", "settings.keys", "settings.master"))
    with open(master, "w", encoding="ascii") as f:
        f.write("5a" * 32 + "\n")
    flags = ["--master-key-file", master, "--keys", kept]
    wanted = {"maxmemory": 100 << 20, "policy": "allkeys-lru", "require-fence": "writer", "history": "1h", "notify": "AKE"}
    with start(os.path.join(directory, "settings-from"), nodes=1) as cluster:
        node = cluster.node(1)
        make_keyspace(node, "orders", "replicas=1", *(f"{name}={value}" for name, value in wanted.items()), "--accept-risk")
        make_keyspace(node, "carts", "replicas=1", "consistency=eventual", "--accept-risk")
        with node.client() as c:
            c.must("SELECT", "orders")
            for _ in range(100):  # its log is longer than the next one's
                c.must("Q.UNLOCK", "writer", c.must("Q.LOCK", "writer", 3600000))
            token = c.must("Q.LOCK", "writer", 3600000)
            c.must("FENCE", "writer", token, "SET", "a", 1)
        done("backup", where, *flags, node=node)
        code, _, said = quorate("export", os.path.join(directory, "carts.rdb"), "carts", node=node)
        expect(code == 1 and "quorate backup" in said, f"an export without what is there: {code} {said}")
    with start(os.path.join(directory, "settings-to"), nodes=1) as cluster:
        node = cluster.node(1)
        done("restore", where, "--accept-risk", *flags, node=node)
        shown = asked("ks", "show", "orders", node=node)["keyspace"]
        expect({name: shown.get(name) for name in wanted} == wanted, f"its settings are {shown}")
        with node.client() as c:
            c.must("SELECT", "orders")
            expect(c.must("FENCE", "writer", token, "SET", "a", 2) == "OK", "who held the lock holds it")
            c.must("Q.UNLOCK", "writer", token)
            expect(c.must("Q.LOCK", "writer", 3600000) > token, "a token below one that was given before")
        code, _, said = quorate("backup", where + "2", *flags, node=node)
        expect(code == 1 and "another cluster" in said, f"the keys of the first backup were written over: {code} {said}")
    done("backup", "verify", where, *flags, node=None)


def a_damaged_backup_is_noticed(directory):
    where = os.path.join(directory, "damaged")
    with start(os.path.join(directory, "damage"), nodes=1) as cluster:
        one = cluster.node(1)
        with one.client() as c:
            for i in range(500):
                c.call("SET", f"k{i}", "v" * 100)
        done("backup", where, node=one)
        code, _, said = quorate("backup", where, node=one)
        expect(code == 1 and "never overwritten" in said, f"a second backup into it: {said}")
        path = os.path.join(where, "group-2.rows")
        with open(path, "rb") as f:
            whole = f.read()
        for at in (0, 20, 40, len(whole) // 2, len(whole) - 1):
            with open(path, "wb") as f:
                f.write(whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1:])
            code, _, said = quorate("backup", "verify", where)
            expect(code == 1 and "damaged" in said, f"byte {at} flipped: {code} {said}")
        for size in (0, 30, 100, len(whole) - 1):
            with open(path, "wb") as f:
                f.write(whole[:size])
            expect(quorate("backup", "verify", where)[0] == 1, f"cut to {size} bytes: whole?")
        with one.client() as c:
            c.call("FLUSHALL")
        code, _, said = quorate("restore", where, node=one)
        expect(code == 1 and "nothing was written" in said, f"a damaged one is restored: {said}")
        with open(path, "wb") as f:
            f.write(whole)
        manifest = os.path.join(where, "manifest.json")
        with open(manifest, "rb") as f:
            text = f.read()
        for at in range(0, len(text), 7):
            with open(manifest, "wb") as f:
                f.write(text[:at] + bytes([text[at] ^ 1]) + text[at + 1:])
            expect(quorate("backup", "verify", where)[0] == 1, f"byte {at} of the manifest flipped: whole?")
        os.unlink(manifest)
        code, _, said = quorate("backup", "verify", where)
        expect(code == 1 and "not a complete backup" in said, said)
        with open(manifest, "wb") as f:
            f.write(text)
        done("restore", where, node=one)
        with one.client() as c:
            expect(c.call("DBSIZE") == 500, "not all came back")


def a_backup_while_nodes_die_is_whole(directory):
    writers, rounds = 4, 12 if LONG else 4
    with start(os.path.join(directory, "dying")) as cluster:
        number = make_keyspace(cluster.node(1), "orders", "partitions=hash:8")
        taken = []
        with Load(cluster, number, writers) as load:
            for i in range(rounds):
                load.goes_on()
                victim = cluster.nodes[1 + i % 2]
                where = os.path.join(directory, f"dying{i}")
                before = dict(load.acknowledged)
                child = subprocess.Popen(DIE_WITH_PARENT + [binary(), "backup", where, "--node",
                                         f"127.0.0.1:{cluster.node(1).admin_port}"], stdin=subprocess.DEVNULL,
                                         stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
                if i % 2 == 0:  # else the node is gone before the first question
                    wait_until(lambda w=where, c=child: os.path.isdir(w) or c.poll() is not None, "it begins", every=0.001)
                    time.sleep(random.random() * 0.1)  # somewhere within
                victim.kill9()
                _, said = child.communicate(timeout=WATCHDOG)
                expect(child.returncode == 0, f"the backup failed: {said}")
                taken.append((where, before, dict(load.issued)))
                victim.start()
                wait_until(victim.is_ready, f"node {victim.id} is back")
        expect(not load.errors, f"the load met errors: {load.errors[:3]}")
    for i, (where, before, issued) in enumerate(taken):
        with start(os.path.join(directory, f"dying-target{i}"), nodes=1) as target:
            node = target.node(1)
            done("restore", where, "--accept-risk", node=node)
            judge(read_all(node, asked("ks", "show", "orders", node=node)["keyspace"]["id"]), load, before, issued, writers)
