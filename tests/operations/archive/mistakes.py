"""An operator finds the moment before a mistake, and returns to it."""

import os
import re
from pathlib import Path

from lib.backup_agent import at_ms
from lib.etcd import b64
from lib.report import expect, wait_until
from lib.topics import equal
from rig import started

LARGE = os.urandom(300_000)  # in chunks
LONG_SCRIPT = "local n = 0 for i = 1, 3e6 do n = n + i % 7 end return redis.call('set', KEYS[1], n)"


def write_all(c, text):
    c.redis("default", f"SET k {text}", f"RPUSH list {text}", ("EVAL", LONG_SCRIPT, 1, text))
    c.redis("orders", "MULTI", *(f"SET {text}{i} {i}" for i in range(20)), "EXEC")
    c.etcd("kv/put", key=b64("k"), value=b64(text))
    c.produce("events", 0, [text])
    c.must_s3("PUT", f"/photos/{text}", LARGE + text.encode())


def four_protocols(directory):
    with started(directory) as c:
        c.create_topic("events", 2)
        c.must_s3("PUT", "/photos")
        c.make_keyspace("orders", "partitions=hash:4")
        write_all(c, "imaged")
        with c.archiving():
            c.make_keyspace("later", "partitions=hash:2")
            c.redis("later", "SET k new")
            write_all(c, "logged")
            lease = c.etcd("lease/grant", TTL=600)["ID"]
            c.etcd("kv/put", key=b64("leased"), value=b64("1"), lease=lease)
            c.commit("readers", "events", {0: 2})
            good = c.await_point()

            c.redis("orders", "FLUSHALL")
            c.quorate("ks", "drop", "later", "--yes")
            write_all(c, "wrong")
            c.must_s3("DELETE", "/photos/imaged")
            c.commit("readers", "events", {0: 3})
            c.await_point()
            marks = {(m["event"], m["keyspace"]): m["before-ms"] for m in c.archive()["marks"]}
            equal(sorted(marks), [("drop", "later"), ("flush", "orders")])
            text = c.run("restore", c.repository, "--list", says=["flush of orders"])
            before_flush = re.search(r"  (\S+ \S+ \+00:00)  flush", text)[1]
            c.restore(before_flush, "orders", "--as", "rescued", says=["the recovery point is 20"])
            equal(c.redis("rescued", "DBSIZE"), 40)
            c.restore(at_ms(marks["drop", "later"]), "later")
            equal(c.redis("later", "GET k"), b"new")

            names = "default", "orders", "etcd", "photos", "topic:events"
            c.restore(good, *names, "--replace")
            equal(c.redis("default", "LRANGE list 0 -1"), [b"imaged", b"logged"])
            equal(c.redis("default", "EXISTS imaged logged wrong"), 2)
            equal(c.redis("orders", "DBSIZE"), 40)
            equal((c.etcd_value("k"), c.etcd_value("leased")), (b"logged", b"1"))
            equal([r.value for r in c.consume("events")], [b"imaged", b"logged"])
            equal(c.committed_offsets("readers", "events"), {0: 2})
            for name in "imaged", "logged":
                equal(c.must_s3("GET", f"/photos/{name}").body, LARGE + name.encode())
            expect(b"wrong" not in c.must_s3("GET", "/photos").body, "a later object is restored")

            c.redis("orders", "SET after 1")
            c.restore(c.await_point(), "orders", "--as", "again")
            equal(c.redis("again", "DBSIZE"), 41)


def gaps(directory):
    with started(directory) as c:
        c.make_keyspace("carts", "consistency=eventual")
        c.redis("carts", "SET cart backed-up")
        c.run("restore", directory, "--at", "latest", status=1, says=["has no archive"])
        c.run("restore", directory, "--at", "noon", status=2, says=["'noon' is no time"])
        with c.archiving("lease=3s"):
            wait_until(lambda: "last complete backup" in c.run("schedule", "list"), "a backup")
            c.redis("carts", "SET cart newer")
            c.redis("default", "SET k before")
            c.await_point()
        c.redis("default", "SET k between")
        wait_until(lambda: c.archive()["lag-ms"] > 5000, "the status shows the lag", 0.2)
        with c.agent():
            c.await_point()
        first, second = c.listed()["ranges"][-2:]
        expect('quorate_archive_gaps{schedule="main"} ' in c.node(1).metrics(), "no metric")
        c.run("status", status=None, says=["in the archive"])
        said = c.restore(at_ms(second["from-ms"] - 100), "--replace", status=1)
        earlier, later = re.search(r"earlier one is (.*); the .* later one is (.*)", said).groups()
        c.restore(earlier, "default", "carts", "--replace", says=["carts is leaderless"])
        equal(c.redis("default", "GET k"), b"before")
        equal(c.redis("carts", "GET cart"), b"backed-up")
        c.restore(later, "default", "--replace")
        equal(c.redis("default", "GET k"), b"between")
        c.restore(at_ms(first["from-ms"] - 60_000), status=1, says=["the nearest later one"])
        c.restore("latest", "nowhere", status=1, says=["no recovery point with these keyspaces"])


def splits_and_merges(directory):
    def groups():
        return [g for g in c.ask("/v1/groups")["groups"] if g["keyspace"] == "orders"]

    def reshape(count, *words):
        c.run("group", *words)
        wait_until(lambda: len(groups()) == count, f"{count} partitions")
        c.redis("orders", *(f"INCR n{i}" for i in range(100)))

    with started(directory) as c:
        c.make_keyspace("orders", "partitions=hash:2")
        c.redis("orders", *(f"INCR n{i}" for i in range(100)))
        with c.archiving("lease=3s"):
            reshape(3, "split", groups()[0]["id"], "at=1000")
            split = c.await_point()
            reshape(2, "merge", groups()[0]["id"])
            merged = c.await_point()
        left = min(groups(), key=lambda g: g["slot-first"])["id"]
        reshape(3, "split", left, "at=2000")  # no point sees this partition
        reshape(2, "merge", left)
        reshape(1, "merge", left)
        with c.agent():
            unseen = c.await_point()
        equal(len(c.files("*/image-*")), 2)  # the first ones of default and orders
        for count, at in (2, split), (3, merged), (6, unseen):
            c.restore(at, "orders", "--as", f"copy{count}")
            values = c.redis(f"copy{count}", ("MGET", *(f"n{i}" for i in range(100))))
            equal(values, [b"%d" % count] * 100)


def accepted_loss(directory):
    def is_recovered():
        groups = c.serving_node().ask("/v1/groups")["groups"]
        number = next(group["id"] for group in groups if group["keyspace"] == "fast")
        return "HASLEADER" in c.run(
            "group", "recover", number, "--accept-loss", "--json", status=None
        )

    with started(directory, 3) as c:
        c.make_keyspace("fast", "durability=memory")
        with c.archiving():
            c.redis("fast", "SET k early")
            before = c.await_point()
            c.redis("fast", *(f"SET k{i} maybe" for i in range(100)))
            c.kill_all()
            for node in c.nodes:
                node.start()
            c.first_write(c.nodes, "elected")
            wait_until(is_recovered, "the recovery", 0.3)
            size = c.redis("fast", "SET k late", "DBSIZE")
            after = c.await_point()
        expect("a loss of its entries was accepted" in Path(c.dir, "agents.log").read_text(), "log")
        for name, at, keys in ("early", before, 1), ("late", after, size):
            c.restore(at, "fast", "--as", name)
            equal((c.redis(name, "GET k"), c.redis(name, "DBSIZE")), (name.encode(), keys))


CASES = [
    ("an accepted loss ends a chain, and the points on both sides stay", accepted_loss),
    ("all four protocols return to the moment before a flush and a drop", four_protocols),
    ("a time in a gap is refused with the nearest points, and leaderless data is older", gaps),
    ("a replay passes splits and merges, also those between two points", splits_and_merges),
]
