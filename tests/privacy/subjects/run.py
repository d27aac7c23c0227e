#!/usr/bin/env python3
"""Export, erasure and purge of data subjects, with TLS, users and encryption at rest.
Words select cases."""
import fcntl
import json
import os
import re
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import marker
import outside
import records
import verdicts
from forensics import recoverable
from people import PEOPLE, People, equal, says

from lib.cluster import binary
from lib.patience import administer
from lib.report import expect, in_own_directory, run, wait_until

ANN, BOB = "ann-canary", "bob-stays"
STEPS = ("compact", "rotate", "manifest", "drain-log", "checkpoint", "destroy")


def write(client, subject):
    """Eight keys of every type, one of them large and one in another database."""
    tag, value = "{" + subject + "}", subject + "-value"
    for words in (("SET", f"name:{tag}", value, "PXAT", 4_000_000_000_000),
                  ("HSET", f"user:{tag}", "mail", value, "photo", b"\xff\x00"),
                  ("RPUSH", f"log:{tag}", *(f"{value}-{n}" for n in range(5000))),
                  ("SADD", f"tags:{tag}", value), ("ZADD", f"scores:{tag}", "1.5", value),
                  ("XADD", f"events:{tag}", "1-1", "what", value),
                  ("JSON.SET", f"doc:{tag}", "$", json.dumps({"note": value})),
                  ("SET", f"moved:{tag}", value), ("MOVE", f"moved:{tag}", 3)):
        client.must(*words)


def set_listing_time(path, microseconds):
    with open(path, encoding="ascii") as file:
        text = file.read()
    with open(path, "w", encoding="ascii") as file:
        file.write(re.sub(r'(?<="subjects-us":)\d+', str(microseconds), text))


@contextmanager
def backup_after_its_cut(cluster, *words):
    """A backup takes its timestamp, and then waits for the lock on the keys file's directory."""
    def is_waiting():
        with open("/proc/locks", encoding="ascii") as locks:
            return any("->" in line and f":{os.fstat(lock).st_ino} " in line for line in locks)

    lock = os.open(os.path.dirname(cluster.keys), os.O_RDONLY)
    fcntl.flock(lock, fcntl.LOCK_EX)
    with ThreadPoolExecutor() as pool:
        backup = pool.submit(cluster.with_keys, "backup", *words)
        try:
            wait_until(is_waiting, "the backup waits for the lock")
            yield
        finally:
            os.close(lock)
        backup.result()


def commands(directory):
    with People(directory, encrypts=False) as cluster:
        client = cluster.begin()
        for key in ("a", "b"):  # the first write of each partition
            says(client.call("EVAL", "redis.call('SELECT', 15) redis.call('SET', KEYS[1], 1)", 1,
                             key), "reserves database 15")
            says(client.pipeline([("MULTI",), ("SELECT", 15), ("SET", key, 1), ("EXEC",)]),
                 "reserves database 15")
        for subject in (ANN, BOB):
            write(client, subject)
        client.must("FT.CREATE", "users", "PREFIX", 1, "user:", "SCHEMA", "mail", "TAG")
        cluster.quorate("dp", "create", "users", "keyspace=people", "index=users", "unit=mail",
                        "max-rows=1", "epsilon=1")
        client.must("SET", ANN, "in the slot, but without a tag")
        value, found = ANN + "-value", cluster.export(ANN)
        equal({key.split(":")[0]: row["value"] for key, row in found.items()}, {
            "name": value, "moved": value, "tags": [value], "scores": [[value, "1.5"]],
            "user": [["mail", value], ["photo", {"hex": "ff00"}]], "doc": {"note": value},
            "log": [f"{value}-{n}" for n in range(5000)], "events": [["1-1", ["what", value]]]})
        equal(found[f"name:{{{ANN}}}"]["expires-ms"], 4_000_000_000_000)
        equal(found[f"moved:{{{ANN}}}"]["database"], 3)

        key = client.must("Q.SUBJECT", "KEY", ANN)
        equal((len(key), client.must("Q.SUBJECT", "KEY", ANN)), (32, key))
        expect(key != client.must("Q.SUBJECT", "KEY", BOB), "each subject has its own key")
        for words in (("MOVE", ANN, 15), ("SWAPDB", 0, 15), ("COPY", ANN, "x", "DB", 15),
                      ("EVAL", "redis.call('SELECT', 15) return redis.call('GET', 'k')", 0)):
            says(client.call(*words), "reserves database 15")
        says(client.call("Q.SUBJECT", "ERASE", "a}b"), "hash tag")
        says(client.call("Q.SUBJECT", "RECORDS", "x", 0), "only the nodes")
        says(cluster.connect("default").call("Q.SUBJECT", "ERASE", ANN), "subjects=hashtag")
        for setting in ("partitions=range", "consistency=eventual", "durability=memory"):
            says(cluster.refusal("ks", "create", "x", "subjects=hashtag", setting), "hashtag needs")
        administer(cluster, "user", "set", "clerk", "on", ">password", "+@all", "keyspace=*",
                   "~name:*", f"~{ANN}")
        for verb in ("KEYS", "ERASE"):
            says(cluster.connect(user="clerk").call("Q.SUBJECT", verb, ANN), "NOPERM")

        before = cluster.export(BOB)
        says(cluster.quorate("subject", "erase", "people", ANN), "deleted 8 keys")
        cluster.kill_all()
        cluster.start()
        client = cluster.connect()
        equal((cluster.export(ANN), cluster.export(BOB)), ({}, before))
        equal(client.must("EXISTS", ANN), 1)
        status = cluster.status(ANN)
        equal((status["keys"], status["has-key"], status["purged"]), (0, False, False))
        says(cluster.refusal("subject", "purge", "people"), "does not encrypt its disk")
        key_of_bob = client.must("Q.SUBJECT", "KEY", BOB)
        client.must("FLUSHALL")
        equal(client.must("Q.SUBJECT", "KEY", BOB), key_of_bob)
        expect(client.must("Q.SUBJECT", "KEY", ANN) != key, "an erased key does not come back")
        audit = b"".join(open(node.dir + ".audit", "rb").read() for node in cluster.nodes)
        without_rules = audit.replace(b"~" + ANN.encode(), b"")
        expect(b"ERASE hmac:" in audit and ANN.encode() not in without_rules,
               "the audit log has the erasure under a hash")
        spec = cluster.path("cluster.yaml")
        with open(spec, "w", encoding="utf-8") as file:
            file.write(cluster.quorate("spec"))
        says(cluster.quorate("spec"), "subjects: hashtag")
        cluster.quorate("diff", "-f", spec)


def backups(directory):
    with People(os.path.join(directory, "old")) as old:
        client = old.begin()
        client.must("Q.FEED", "SUBSCRIBE", "reader", "name:")
        for subject in (ANN, BOB):
            write(client, subject)
        client.pipeline([("SET", f"name:{{{n}}}", n) for n in range(2000)])
        client.must("SET", "nobody's", "plain")
        key_of_bob, before = client.must("Q.SUBJECT", "KEY", BOB), old.export(BOB)
        monday, stale = old.path("monday"), old.path("stale.keys")
        says(old.refusal("backup", monday), "cannot be erased from a plain backup")
        says(old.refusal("export", monday + ".rdb", "people"), "cannot be erased")
        old.with_keys("backup", monday)
        shutil.copy(old.keys, stale)
        says(old.with_keys("backup", "verify", monday), "2017 keys")

        old.quorate("subject", "erase", "people", ANN)
        old.leader().kill9()
        client = old.connect()
        wait_until(lambda: client.call("SET", f"name:{{{ANN}}}", "returned") == "OK", "a write")
        tuesday = json.loads(old.with_keys("backup", old.path("tuesday"), "--json"))
        # As a copy from the time of that backup, before it has created her new key.
        set_listing_time(stale, (tuesday["stamp"] >> 12) + 1)
        says(old.with_keys("backup", "verify", monday), "2009 keys")
        says(old.with_keys("backup", "verify", monday), "rows of subjects were not checked")
        says(old.refusal("backup", "keys", old.keys), "--master-key-file")
        old.quorate("backup", "keys", old.keys, "--master-key-file", old.master)

        # The cluster that has erased her does not take her back, even with the old keys.
        client.must("FLUSHALL")
        client.must("Q.FEED", "UNSUBSCRIBE", "reader")
        says(old.with_keys("restore", monday, "people", keys=stale), "rows of erased subjects")
        equal((old.export(ANN), old.export(BOB)), ({}, before))

    with People(os.path.join(directory, "new")) as new:
        new.master, new.keys = old.master, old.keys
        client = new.begin()
        client.must("Q.SUBJECT", "KEY", BOB)
        says(new.refusal("restore", monday, "people", "--master-key-file", old.master,
                         "--keys", old.keys), "another key")
        administer(new, "ks", "drop", "people")
        says(new.refusal("restore", old.path("tuesday"), "people", "--master-key-file", old.master,
                         "--keys", stale), "must not be older")
        says(new.with_keys("restore", monday, "people"), "restored 2009 keys")
        client = new.connect()
        equal((new.export(ANN), new.export(BOB)), ({}, before))
        equal(client.must("MGET", "nobody's", "name:{1999}"), [b"plain", b"1999"])
        equal(client.must("Q.SUBJECT", "KEY", BOB), key_of_bob)
        client.must("Q.FEED", "SUBSCRIBE", "reader", "name:", "FROM", "restored:reader")
        changes, place = [], 0
        while (page := client.must("Q.FEED", "FETCH", "reader", place, "COUNT", 1000))[1]:
            place, changes = page[0], changes + page[1]
        equal(len(changes), 2001)
        expect(BOB in str(changes) and ANN not in str(changes), "the backlog lacks only her")


def generations(directory):
    def partitions():
        return old.ask("/v1/groups?keyspace=people")["groups"]

    def reshape(verb, count):
        administer(old, "group", verb, str(partitions()[0]["id"]))
        wait_until(lambda: len(partitions()) == count, f"a {verb}")

    def restore(cluster, backup, keys):
        cluster.begin()
        administer(cluster, "ks", "drop", "people")
        cluster.with_keys("restore", backup, "people", "staff", keys=keys)
        for keyspace, erased in (("people", "7"), ("staff", "8")):
            values = cluster.connect(keyspace).pipeline([("GET", f"{{{n}}}") for n in subjects])
            equal(values, [None if n == erased else n.encode() for n in subjects])

    subjects = [str(n) for n in range(5000)]  # several pages of keys in each partition
    with People(os.path.join(directory, "old"), nodes=1) as old:
        old.begin()
        old.make_keyspace("staff", *PEOPLE, "replicas=1")
        for keyspace in ("people", "staff"):
            old.connect(keyspace).pipeline([("SET", f"{{{n}}}", n) for n in subjects])
        old.with_keys("backup", old.path("monday"))
        set_listing_time(old.keys, 2**62)  # by a host whose clock is ahead
        shutil.copy(old.keys, old.path("stale.keys"))
        reshape("split", 3)
        old.quorate("subject", "erase", "people", "7")
        reshape("merge", 2)
        with backup_after_its_cut(old, old.path("tuesday"), "--base", old.path("monday")):
            old.quorate("subject", "erase", "staff", "8")
            old.connect("staff").must("Q.SUBJECT", "KEY", "8")  # must not open the old row
        says(old.with_keys("backup", "verify", old.path("tuesday")), "9998 keys")
        says(old.refusal("restore", old.path("tuesday"), "people", "--master-key-file", old.master,
                         "--keys", old.path("stale.keys")), "must not be older")
    with People(os.path.join(directory, "new"), nodes=1) as new:
        new.master = old.master
        restore(new, old.path("monday"), old.keys)
        new.with_keys("backup", new.path("wednesday"))
    with People(os.path.join(directory, "third"), nodes=1) as third:
        third.master = old.master
        restore(third, new.path("wednesday"), new.keys)


def crashes(directory):
    """One node, so that no other replica can repair a loss."""
    def has_reached(step):
        report = node.ask("/v1/keyspaces/people/purge")
        return report["purged-mark"] >= mark or report["step"] in STEPS[STEPS.index(step):]

    def write_all():
        written.append(str(len(written)))
        for client in clients:
            client.must("SET", written[-1], "v" * 1000)
        clients[0].must("Q.TOPIC", "ADD", "events", "k", written[-1])

    kinds = {"ring": ["consistency=eventual"], "cells": ["leader=none"],
             "ranges": ["partitions=range"]}
    with People(directory, nodes=1) as cluster:
        node, written = cluster.node(1), []
        cluster.begin()
        cluster.quorate("topic", "create", "events")
        for name, settings in kinds.items():
            cluster.make_keyspace(name, "replicas=1", *settings)
        cluster.connect("default").pipeline([("SELECT", 15), ("SET", "fifteen", "stays")])
        clients = [cluster.connect(name) for name in ("people", "default", *kinds)]
        for step, stop in (*((step, node.kill9) for step in STEPS), ("rotate", node.terminate)):
            clients[0].must("Q.SUBJECT", "ERASE", ANN)
            mark = clients[0].must("Q.SUBJECT", "MARK")
            with subprocess.Popen([binary(), "subject", "purge", "people", *cluster.command_flags,
                                   "--node", f"127.0.0.1:{node.admin_port}"],
                                  stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as command:
                wait_until(lambda s=step: write_all() or has_reached(s), step, every=0)
                stop()
                command.kill()
            cluster.start()
            clients = [cluster.connect(name) for name in ("people", "default", *kinds)]
            for client in clients:
                equal(set(client.pipeline([("GET", key) for key in written])), {b"v" * 1000})
            values = []
            while (records := clients[0].must("Q.TOPIC", "READ", "events", 0, len(values))[1]):
                values += [record[3].decode() for record in records]
            equal(values, written)
        says(cluster.quorate("subject", "purge", "people"), "purged on all nodes")
        equal(clients[1].pipeline([("SELECT", 15), ("GET", "fifteen")])[1], b"stays")


def first_start(directory):
    with People(directory) as cluster:
        for node in cluster.nodes:
            node.flags += ["--reactors", "2"]
        write(cluster.begin(), ANN)
        kinds = {"mvcc": "model=etcd", "ring": "consistency=eventual"}
        for name, setting in kinds.items():
            cluster.make_keyspace(name, setting)
            wait_until(lambda n=name: cluster.connect(n).call("SET", "k", "v") == "OK", "a write")
        cluster.quorate("subject", "erase", "people", ANN)
        says(cluster.quorate("subject", "purge", "people"), "purged on all nodes")
        cluster.kill_all()
        equal([recoverable(n.dir, cluster.master, ANN.encode()) for n in cluster.nodes], [[]] * 3)
        cluster.start()
        for name in kinds:
            wait_until(lambda n=name: cluster.connect(n).call("GET", "k") == b"v", name)


def purge(directory):
    def holders(text):
        return {node.id for node in cluster.nodes if recoverable(node.dir, cluster.master, text)}

    with People(directory) as cluster:
        client = cluster.begin("history=1h")
        cluster.quorate("topic", "create", "events")
        client.must("Q.TOPIC", "ADD", "events", "k", "a record in a segment file")
        for words in (("RPUSH", f"flushed:{{{ANN}}}", *[ANN] * 5000), ("FLUSHALL",),
                      ("FT.CREATE", "users", "PREFIX", 1, "user:", "SCHEMA", "mail", "TEXT")):
            client.must(*words)
        client.must("Q.FEED", "BEGIN")
        client.must("Q.FEED", "SUBSCRIBE", "reader", "")
        client.must("SADD", f"unlinked:{{{ANN}}}", *(f"{ANN}{n}" for n in range(5000)))
        client.must("SET", f"large:{{{ANN}}}", ANN * 50_000)
        for subject in (ANN, BOB):
            write(client, subject)
        client.must("MSET", *(word for n in range(9) for word in (f"k{n}", n)), f"t:{{{ANN}}}", ANN)
        session = client.must("Q.SESSION", "OPEN")
        client.must("Q.SESSION", "CALL", session, 1, "GETSET", f"t:{{{ANN}}}", ANN)
        key = client.must("Q.SUBJECT", "KEY", ANN)
        cluster.stop_all()  # tables and manifests have her now
        cluster.start()
        client, before = cluster.connect(), cluster.export(BOB)
        client.must("UNLINK", f"unlinked:{{{ANN}}}")
        client.must("CONFIG", "SET", "slowlog-log-slower-than", 0)
        client.must("SET", f"late:{{{ANN}}}", ANN)
        expect("late:" in str(client.must("SLOWLOG", "GET", -1)), "the slow log has her key")
        says(cluster.quorate("subject", "purge", "people"), "no subject")
        cluster.quorate("subject", "erase", "people", ANN)
        equal((holders(ANN.encode()), holders(key)), ({1, 2, 3}, {1, 2, 3}))
        wait_until(lambda: "subject purge people" in cluster.quorate("status"), "status advises it")
        equal(cluster.node(1).metric("subjects_unpurged_keyspaces"), 1)

        mark = client.must("Q.SUBJECT", "MARK")
        says(client.call("Q.SUBJECT", "PURGE", mark), "'reader' has not read the deletions")
        client.must("Q.FEED", "ACK", "reader", client.must("Q.FEED", "BARRIER", "reader"))
        client.must("SET", "later", "stays in the feed")
        cluster.node(3).kill9()
        says(cluster.refusal("subject", "purge", "people"), "the purge is incomplete")
        equal([node["purged"] for node in cluster.status(ANN)["nodes"]], [True, True, False])
        equal(holders(ANN.encode()), {3})
        expect("late:" not in str(client.must("SLOWLOG", "GET", -1)), "the slow log is emptied")

        cluster.start()
        says(cluster.quorate("subject", "purge", "people"), "purged on all nodes")
        cluster.kill_all()
        equal((holders(ANN.encode()), holders(key)), (set(), set()))
        equal(holders(BOB.encode()), {1, 2, 3})
        cluster.start()
        client = cluster.connect()
        expect(cluster.status(ANN)["purged"], "the nodes remember the purge")
        equal(cluster.export(BOB), before)
        says(client.must("Q.FEED", "READ", 0), "stays in the feed")
        says(client.must("Q.FEED", "FETCH", "reader", 0), "stays in the feed")
        says(client.must("Q.TOPIC", "READ", "events", 0, 0), "a record in a segment file")
        equal(cluster.node(1).metric("subjects_unpurged_keyspaces"), 0)
        for node in cluster.nodes:
            expect("cannot be" not in node.log_since_start(), f"node {node.id} reads all its files")


def indexes(directory):
    """Only an index has the word in lower case. Long articles spill the index, and stay pending."""
    text = " ".join(f"w{n % 50}" for n in range(9000))
    with People(directory, nodes=1) as cluster:
        def traces(*words):
            return [bool(recoverable(cluster.node(1).dir, cluster.master, word.encode()))
                    for word in words]

        def groups():
            return cluster.ask("/v1/groups?keyspace=people")["groups"]

        def write_articles(subject):
            client.pipeline([("HSET", f"{n}{{{subject}}}", "name", f"{subject}WORD", "text", text)
                             for n in range(10)])

        cluster.flags += ["--checkpoint-every", "1s"]
        client = cluster.begin()
        administer(cluster, "settings", "merge-bytes=0")
        client.must("FT.CREATE", "resident", "SCHEMA", "name", "TAG")
        client.must("FT.CREATE", "spilled", "SCHEMA", "name", "TAG", "text", "TEXT", "NOSTEM")
        slot = client.must("CLUSTER", "KEYSLOT", ANN)
        write_articles(BOB)
        for verb, words, count in (("split", [f"at={slot}"], 3), ("merge", [], 2)):
            write_articles(ANN)
            wait_until(lambda: traces(f"{ANN}word") == [True], "an index is stored", every=1)
            write_articles(ANN)
            administer(cluster, "group", verb, str(groups()[slot // 8192]["id"]), *words)
            wait_until(lambda c=count: len(groups()) == c, f"a {verb}")
            cluster.quorate("subject", "erase", "people", ANN)
            says(cluster.quorate("subject", "purge", "people"), "purged on all nodes")
            cluster.kill_all()
            equal(traces(ANN, f"{BOB}word"), [False, True])
            cluster.start()
            client = cluster.connect()
            equal(client.must("FT.SEARCH", "spilled", "w7", "LIMIT", 0, 0), [10])


def holds(directory):
    with People(os.path.join(directory, "old"), nodes=1) as old:
        old.begin().must("MSET", f"name:{{{ANN}}}", 1, f"name:{{{BOB}}}", 2)
        for name in "case-1", "case-2", "case-2":
            old.quorate("subject", "hold", "people", ANN, name)
        says(old.refusal("subject", "release", "people", BOB, "case-1"), "another subject")
        says(old.refusal("subject", "hold", "default", ANN, "case-3"), "subjects=hashtag")
        old.quorate("subject", "release", "people", ANN, "case-1")
        old.kill_all()
        old.start()
        says(old.refusal("subject", "erase", "people", ANN), "legal hold")
        says(old.refusal("ks", "drop", "people"), "legal hold")
        says(old.quorate("subject", "erase", "people", BOB), "deleted 1 key")
        old.with_keys("backup", old.path("monday"))
        old.with_keys("restore", old.path("monday"), "people", "--as", "copy")
        says(old.refusal("subject", "erase", "copy", ANN), "legal hold")
        for keyspace in "people", "copy":
            listed = json.loads(old.quorate("subject", "holds", keyspace, "--json"))["holds"]
            equal([row["name"] for row in listed], ["case-2"])
            old.quorate("subject", "release", keyspace, ANN, "case-2")
        old.quorate("subject", "erase", "people", ANN)
        says(old.refusal("subject", "purge", "people"), "subject erase copy")
        old.quorate("subject", "erase", "copy", ANN)
        old.quorate("subject", "purge", "people")


def stalled(directory):
    with People(directory, nodes=1) as cluster:
        client = cluster.begin()
        client.must("Q.FEED", "SUBSCRIBE", "reader", "")
        client.must("SET", "{42}", 1)
        client.must("Q.SUBJECT", "ERASE", 42)
        says(cluster.refusal("subject", "purge", "people"), "'reader' has not read the deletions")


def large(directory):
    count = 1_000_000 if os.environ.get("LONG") else 20_000
    with People(directory, nodes=1) as cluster:
        client = cluster.begin()
        for first in range(0, count, 2000):
            client.must("MSET", *(w for n in range(first, first + 2000) for w in (f"{n}{{42}}", n)))
        client.must("MOVE", "0{42}", 9)
        client.must("SET", "42", "in the slot, but without a tag")
        equal(len(client.must("Q.SUBJECT", "SCAN", 42, 0)[1]) <= 1024, True)
        equal(cluster.status("42")["keys"], count)
        rows = json.loads(cluster.quorate("subject", "export", "people", "42"))["keys"]
        equal(sorted(int(r["value"]) for r in rows if r["key"] == r["value"] + "{42}"),
              list(range(count)))
        says(cluster.quorate("subject", "erase", "people", "42"), f"deleted {count} keys")
        cluster.kill_all()
        cluster.start()
        equal(cluster.connect().must("DBSIZE"), 1)
        expect(cluster.status("42")["erased-ms"], "the erasure is recorded")


CASES = [
    ("export has every type, and an erasure deletes one subject and its key for good", commands),
    ("an old backup with the current keys file lacks the erased subject only", backups),
    ("the subjects' keys outlast a split, a merge and two restores", generations),
    ("a crash at any step of a purge loses nothing of any keyspace", crashes),
    ("nodes purge without ever having restarted, also with two reactors", first_start),
    ("after a purge the remaining keys open nothing of the subject in any directory", purge),
    ("no stored index keeps a purged subject, also just after a split or a merge", indexes),
    ("a legal hold refuses an erasure, also after a restart and a restore", holds),
    ("a large subject is exported and erased in pages", large),
    ("a purge names a stalled subscription, and ends", stalled),
    *marker.CASES,
    *outside.CASES,
    *records.CASES,
    *verdicts.CASES,
]


def body(suite):
    for claim, case in suite.selected(CASES):
        for name in "QUORATE_USER", "QUORATE_PASSWORD":  # of the cluster of an earlier case
            os.environ.pop(name, None)
        with suite.case(claim):
            in_own_directory(case)(suite.dir)


if __name__ == "__main__":
    run("subjects", body)
