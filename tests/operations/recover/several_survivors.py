"""Recovery from nodes whose replicas differ."""

import os
import re
import shutil
from functools import partial
from pathlib import Path

from recovery_site import KEYS, RecoverySite

from lib import walfile
from lib.kafka_txn import Producer, committed_values
from lib.patience import administer
from lib.recover import command, losses, recover, reports
from lib.report import expect, wait_until
from lib.tables import damage_store, load_beyond_log, restart_with_damage
from lib.topics import equal

EMPTY_LOST = ["--empty-lost"]


def two_of_five(directory):
    with RecoverySite(directory, 5, is_encrypted=True, tls=True, users=True) as site:
        site.begin()
        site.make_keyspace("shop", "replicas=5", "partitions=hash:4")
        site.fill("shop", "old")
        survivors = [site.node(2), site.node(5)]
        survivors[0].kill9()
        site.fill("shop", "new")
        site.await_logs()
        site.kill_all()
        files = reports(survivors)
        expect(b"shop" not in Path(files[1]).read_bytes(), "a report is not encrypted")
        for given, text in (files[1:], "no report is of"), (files * 2, "two reports"):
            expect(text in command(survivors[0], "plan", *given, status=1), text)
        text = command(survivors[0], "apply", *files, "--empty-lost", "--accept-loss", status=1)
        expect("other options" in text, text)
        survivors[0].start()
        wait_until(lambda: "node starts" in survivors[0].log_since_start(), "the node starts")
        survivors[0].kill9()
        expect("new reports" in command(survivors[0], "plan", *files, status=1), "a stale report")
        recover(survivors, "--empty-lost")
        site.wait_ready()
        equal(set(site.values("shop")), {b"new"})
        site.await_replicas(2)


def snapshots(directory):
    with RecoverySite(directory) as site:
        site.begin()
        first, second, third = site.nodes
        administer(site, "rebalance", "pause")
        site.make_keyspace("moved", "partitions=range", "replicas=1")
        site.make_keyspace("ring", "consistency=eventual", "partitions=hash:1")
        site.move("moved", 0, first)
        site.reshape("default", "split", 0)
        for name in "default", "moved", "ring":
            site.fill(name, "1")
        site.snapshot(first)
        site.must("FLUSHDB", keyspace="moved")
        site.reshape("moved", "split", 0, "at=g")
        site.reshape("moved", "split", 1, "at=s")
        site.move("moved", 1, second)
        site.reshape("default", "merge", 0)
        site.fill("moved", "2")
        site.snapshot(second)
        site.reshape("default", "split", 0, "at=100")
        first.kill9()
        for name in "default", "ring":
            site.fill(name, "3")
        site.kill_all()
        shutil.copytree(first.dir, f"{first.dir}.lost")
        site.roll_back(first)
        site.roll_back(second)
        equal(losses(recover(site.nodes), "uncovered"), [])
        site.wait_ready()
        mixed = [b"2" if "g" <= key < "s" else b"1" for key in KEYS]
        equal(site.values("moved"), mixed)
        equal(site.scan("moved"), KEYS)
        equal(set(site.values("default")), {b"3"})
        wait_until(lambda: set(site.values("ring")) == {b"3"}, "the replicas converge", 0.25)
        administer(site, "ks", "set", "moved", "replicas=3")
        administer(site, "rebalance", "resume")
        site.await_replicas(3)
        administer(site, "rebalance", "pause")
        while len(site.groups("moved")) > 1:
            site.reshape("moved", "merge", 0)
        equal(site.values("moved"), mixed)
        first.kill9()
        first.wipe()
        os.rename(f"{first.dir}.lost", first.dir)
        site.refusal("NODE_FENCED", first)
        first.wipe()  # a new disk adopts the timeline
        administer(site, "rebalance", "resume")
        site.start()
        third.kill9()
        site.await_service()


def late_survivor(directory, flags=()):
    with RecoverySite(directory) as site:
        site.begin()
        first, late, _ = site.nodes
        administer(site, "rebalance", "pause")
        site.make_keyspace("single", "partitions=hash:1", "replicas=1")
        site.move("single", 0, late)
        site.fill("single", "kept")
        site.await_logs()
        wait_until(lambda: len(first.ask("/v1/local")["groups"]) == 2, "the old replica is gone")
        equal(len(losses(recover([first], *flags), "uncovered")), 1)
        site.await_reply("OK", "SET", "canary", "newer")
        site.refusal("NODE_FENCED", late)
        plan = recover([first, late])
        equal([text.split(":")[0] for text in losses(plan, "emptied")], ["single"] * len(flags))
        if flags:
            return
        equal(losses(plan, "uncovered"), [])
        equal([text.split(":")[0] for text in losses(plan, "diverged")], ["default"])
        site.wait_ready()
        equal(set(site.values("single")), {b"kept"})
        equal(site.must("GET", "canary", at=late), b"newer")


def different_reports(directory, mistake):
    with RecoverySite(directory) as site:
        site.begin()
        survivors = site.nodes[:2]
        administer(site, "rebalance", "pause")
        site.make_keyspace("ring", "consistency=eventual", "partitions=hash:1")
        for node in survivors:
            site.make_keyspace(f"only{node.id}", "partitions=hash:1", "replicas=1")
            site.move(f"only{node.id}", 0, node)
            site.fill(f"only{node.id}", "kept")
        site.await_logs()
        site.node(1).kill9()
        for name in "default", "ring":
            site.fill(name, "kept")
        site.kill_all()
        mistake(site, survivors)
        equal(losses(recover(survivors), "uncovered"), [])
        site.wait_ready()
        for name in "default", "only1", "only2", "ring":
            equal(set(site.values(name)), {b"kept"}, name)
            site.fill(name, "new")


def apply_on_first(_site, survivors):
    command(survivors[0], "apply", *reports(survivors), "--accept-loss")


def apply_other_sets(site, survivors):
    apply_on_first(site, survivors)
    command(survivors[1], "apply", "--accept-loss")


def run_separately(site, survivors):
    for node in reversed(survivors):
        recover([node], "--empty-lost")
        site.await_reply(b"alive", "GET", "canary", at=node)


def conflicting_ids(directory):
    with RecoverySite(directory) as site:
        site.begin()
        site.await_logs()
        for node in site.nodes[:2]:
            recover([node])
            site.wait_ready()
            site.make_keyspace(f"new{node.id}", "replicas=1", "--accept-risk")
        site.kill_all()
        text = command(site.node(1), "plan", *reports(site.nodes[:2]), status=1)
        expect("recovered separately" in text, text)


def kafka_state(directory):
    with RecoverySite(directory) as site:
        site.begin()
        administer(site, "rebalance", "pause")
        site.create_topic("events", 1, 1)
        producers = {name: Producer(site, name) for name in ("committed", "orphan", "open")}
        for name, producer in producers.items():
            producer.write("events", [name])
        holder = site.partition_leader("events")
        site.snapshot(holder)
        producers["committed"].commit()
        producers["orphan"].abort()
        producers["orphan"].write("events", ["lost"] * 20)
        producers["open"].write_offset("staged", "events", 1)
        site.commit("readers", "events", {0: 20})
        site.kill_all()
        site.roll_back(holder)
        expect(
            "Kafka transaction open is aborted" in losses(recover(site.nodes), "transaction"), ""
        )
        site.wait_ready()
        equal(wait_until(lambda: site.committed_offsets("readers", "events"), "offsets"), {0: 3})
        expect(producers["open"].try_end(True), "an aborted transaction commits")
        successor = Producer(site, "orphan")
        successor.write("events", ["new"])
        successor.commit()
        equal(committed_values(site, "events"), ["committed", "new"])
        equal(site.committed_offsets("staged", "events"), {})


def started_corrupt_replicas(directory):
    with RecoverySite(directory) as site:
        site.begin()
        rows = load_beyond_log(site)
        restart_with_damage(site, {1: 0.3, 2: 0.7})
        site.warning("GROUP_LOST_ROWS")
        site.kill_all()
        text = command(site.node(1), "plan", *reports(site.nodes[:2]))
        expect("without its unreadable rows" in text, text)
        plan = recover(site.nodes, "--use-damaged")
        equal([g["sources"] for g in plan["groups"] if g["keyspace"] == "data"], [[3]])
        site.wait_ready()
        site.await_replicas(3)
        expect(site.values("data", rows) == list(rows.values()), "rows are lost")


def started_corrupt_survivor(directory):
    with RecoverySite(directory) as site:
        site.begin()
        rows = load_beyond_log(site)
        survivor = site.node(1)
        site.node(3).kill9()
        site.await_reply("OK", "SET", "in-log", "only", keyspace="data")
        site.kill_all()
        damage_store(survivor, 0.5)
        for _ in range(2):
            survivor.start()
            wait_until(lambda: "node starts" in survivor.log_since_start(), "a start")
            survivor.kill9()
        plan = recover([survivor])
        expect("without its unreadable rows" in str(losses(plan, "damaged")), plan)
        site.wait_ready()
        kept = sum(a == b for a, b in zip(site.values("data", rows), rows.values(), strict=True))
        expect(90 <= kept < 100, f"{kept} of 100 keys are left")
        equal(site.must("GET", "in-log", keyspace="data"), b"only")
        equal(site.must("DBSIZE", keyspace="data"), kept + 1)


def idle_follower(directory):
    with RecoverySite(directory) as site:
        site.begin()
        administer(site, "rebalance", "pause")
        site.make_keyspace("busy", "partitions=hash:1")
        site.await_logs()
        leader = site.leader_now()
        follower = next(node for node in site.nodes if node is not leader)
        site.restart(follower)
        oldest = Path(walfile.segments(follower.dir)[0])
        for _ in range(100):
            site.await_reply("OK", "SET", "k", os.urandom(1 << 20), keyspace="busy")
        wait_until(lambda: not oldest.exists(), "the oldest log file is recycled")


def incomplete_collections(directory):
    def items(count=200):
        return [os.urandom(900 if number % 9 else 90) for number in range(count)]

    with RecoverySite(directory, 1) as site:
        site.begin()
        writes = []
        for i in range(5):
            writes += [("HSET", f"h{i}", *items()), ("SADD", f"s{i}", *items())]
            writes += [("RPUSH", f"l{i}", *items()), ("LTRIM", f"l{i}", 30, -30)]
            writes += [("ZADD", f"z{i}", 1, item) for item in items()]
            writes += [("XADD", f"x{i}", "MAXLEN", 150, "*", "f", item) for item in items()]
            writes += [("SPOP", f"s{i}", 50), ("COPY", f"h{i}", f"{{h{i}}}copy")]
        node = site.node(1)
        with node.client() as client:
            client.pipeline(writes)
        before = {key: site.must("DUMP", key) for key in site.scan("default")}
        site.stop_all()
        shutil.rmtree(f"{node.dir}/wal")  # or the short log would rebuild the rows
        damage_store(node, 0.5)
        recover([node])
        site.wait_ready()
        changed = [now for key in before if (now := site.must("DUMP", key)) != before[key]]
        expect(changed in ([None], [None, None]), f"{len(changed)} keys have changed")
        equal(site.must("DBSIZE"), len(before) - len(changed))


def incomplete_objects(directory):
    objects = {f"small{number}": os.urandom(3000) for number in range(300)}
    with RecoverySite(directory, 1) as site:
        site.begin()
        site.must_s3("PUT", "/files")
        objects["large"] = os.urandom(2 << 20)
        for name, body in objects.items():
            site.must_s3("PUT", f"/files/{name}", body)
        site.stop_all()
        node = site.node(1)
        shutil.rmtree(f"{node.dir}/wal")  # or the short log would rebuild the rows
        damage_store(node, 0.5)
        recover([node])
        site.wait_ready()
        listed = re.findall("<Key>(.*?)</Key>", site.must_s3("GET", "/files").body.decode())
        expect(280 < len(listed) < len(objects) and "large" in listed, f"{len(listed)} are listed")
        for name in listed:
            expect(site.must_s3("GET", f"/files/{name}").body == objects[name], f"{name} differs")


def lost_topic_index(directory):
    with RecoverySite(directory, 1) as site:
        site.begin()
        site.create_topic("events", 1, 1)
        site.produce("events", 0, ["the last copy"])
        node = site.node(1)
        saved = Path(node.dir, "map")
        wait_until(lambda: saved.exists() and b"events" in saved.read_bytes(), "the map is saved")
        site.stop_all()
        shutil.rmtree(f"{node.dir}/wal")  # or the short log would rebuild the index
        for table in Path(node.dir, "store").glob("*.sst"):
            os.truncate(table, 100)
        plan = recover([node], "--empty-lost")
        site.wait_ready()
        site.produce("events", 0, ["new"])
        site.restart(node)
        files = Path(node.dir, "segments").glob("quarantine-*")
        expect(any(b"the last copy" in file.read_bytes() for file in files), "records are deleted")
        expect("no index" in str(losses(plan, "quarantine")), plan)


def corrupt_replicas(directory):
    with RecoverySite(directory) as site:
        site.begin()
        site.await_logs()
        site.node(3).terminate()
        with site.node(1).client() as client:
            for i in range(100):
                client.must("SET", f"key{i}", os.urandom(20_000))
        site.stop_all()
        for node in site.nodes[:2]:
            shutil.rmtree(f"{node.dir}/wal")  # or the short log would rebuild the rows
            table = max(Path(node.dir, "store").glob("*.sst"), key=lambda p: p.stat().st_size)
            with table.open("r+b") as f:
                f.seek(table.stat().st_size // 2)
                f.write(bytes(64))
        text = command(site.node(3), "plan", *reports(site.nodes))
        expect("--use-damaged" in text, text)
        plan = recover(site.nodes, "--use-damaged")
        expect("without its unreadable rows" in str(losses(plan, "damaged")), plan)
        site.wait_ready()
        site.await_replicas(3)
        kept = sum(site.must("EXISTS", f"key{i}") for i in range(100))
        expect(90 <= kept < 100, f"{kept} of 100 keys are left")


CASES = [
    ("two survivors of five continue from the newer replicas", two_of_five),
    ("snapshots from between splits, merges and moves give each key its newest value", snapshots),
    ("a node that is found later supplies the uncovered partitions", late_survivor),
    ("committed offsets are clamped, and Kafka transactions end", kafka_state),
    ("two corrupt replicas keep their readable rows beside a lagging third", corrupt_replicas),
    ("an intact third is chosen after two corrupt nodes have started", started_corrupt_replicas),
    ("a corrupt survivor that has started keeps its rows and its log", started_corrupt_survivor),
    ("an object that has lost its content is no longer listed", incomplete_objects),
    ("a collection that has lost a page is deleted, and stops no node", incomplete_collections),
    ("the files of a topic without an index are quarantined", lost_topic_index),
    ("the plan names a copy that --empty-lost gave up", partial(late_survivor, flags=EMPTY_LOST)),
    ("a restarted follower of an idle group recycles its log", idle_follower),
    ("survivors unite after a skipped apply", partial(different_reports, mistake=apply_on_first)),
    ("survivors unite after different plans", partial(different_reports, mistake=apply_other_sets)),
    ("survivors unite after separate runs", partial(different_reports, mistake=run_separately)),
    ("timelines that gave one id to different keyspaces are refused", conflicting_ids),
]
