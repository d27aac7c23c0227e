"""Directories and backups of release 8a6c1c4, opened by today's program."""

import json
import os
import subprocess
import tempfile
import time

import level2
from content import differing, expect_equal, expect_sessions, is_known, shape
from level2 import DATA, DEADLINE_MS, LEADERLESS, ask, connect

from lib import ledger
from lib.cluster import run_limited
from lib.patience import administer
from lib.released import raise_level
from lib.report import expect, wait_until
from lib.resp import RespError

ENGINES = ("default", "orders", "eventual", "causal", "registers")


def unpack(directory, name, data=DATA):
    place = tempfile.mkdtemp(prefix=name, dir=directory)
    archive = os.path.join(data, f"{name}.tar.xz")
    subprocess.run(["tar", "-xJf", archive, "-C", place], check=True, timeout=60)
    with open(os.path.join(place, "expected.json"), encoding="ascii") as f:
        return place, json.load(f)


def by_command(reads):
    return {f"{keyspace}: {' '.join(command)}": reply for keyspace, command, reply in reads}


def expect_reads(cluster, reads, when):
    """Through every node. Only the replicas of leaderless keyspaces and of a ledger may lag."""
    lagging = [read for read in reads if read[0] in (*LEADERLESS, "ledger")]
    current = [read for read in reads if read not in lagging]
    for node in cluster.nodes:
        expect_equal(by_command(ask(node, current)), by_command(current), f"node {node.id} {when}")

        def differences(node=node):
            return differing(by_command(ask(node, lagging)), by_command(lagging))

        wait_until(
            lambda d=differences: not d(),
            lambda d=differences, n=node: f"node {n.id} {when}: {d()}",
            every=0.2,
        )


def expect_feed(cluster, changes):
    """The recorded changes are still there, and a consumer can resume at a recorded position."""
    for after, wanted in (0, changes), (changes[-6]["place"], changes[-5:]):
        found = level2.feed(cluster.node(1), cluster.binary, after)[: len(wanted)]
        expect_equal(
            dict(enumerate(is_known(found, wanted))),
            dict(enumerate(wanted)),
            f"the feed after {after}",
        )


def expect_user(node, reads):
    value = by_command(reads)["default: GET plain:string"].encode()
    with node.client() as client:
        expect(isinstance(client.call("AUTH", "ann", "wrong"), RespError), "any password is taken")
        client.must("AUTH", "ann", "secret")
        expect(client.call("GET", "plain:string") == value, "the user cannot read its key")
        refusal = client.call("GET", "ttl:string")
        expect(ledger.name(refusal) == "NOPERM", f"the user reads another key: {refusal!r}")


def expect_ledger_proof(cluster, ledger_id):
    proof = wait_until(
        lambda: isinstance(p := ledger.says(cluster.node(2), "Q.PROOF", "by:3"), bytes) and p,
        "the ledger gives a proof",
    )
    verdict = ledger.verify(cluster.dir, ledger_id, proof)
    expect(not verdict.startswith("refused"), f"a proof of the ledger is {verdict}")


def expect_whole(cluster, expected, when):
    expect_reads(cluster, expected["reads"], when)
    one = cluster.node(1)
    expect_sessions(one, expected["sessions"])
    expect_feed(cluster, expected["feed"])
    expect_user(one, expected["reads"])
    if "ledger-id" in expected:
        expect_ledger_proof(cluster, expected["ledger-id"])


def write_everywhere(cluster):
    """A replica changes to a level's rules with the first entry that is written at that level."""
    for node in cluster.nodes:
        for keyspace in ENGINES:
            with connect(node, keyspace) as client:
                for i in range(4):  # keys of both partitions
                    client.must("SET", f"new:{i}", node.id)


def increment_old_counters(cluster, reads):
    """Increments add to what the release counted, and keep its deadline."""
    old, wanted = by_command(reads), []
    for keyspace in ENGINES:
        with connect(cluster.nodes[-1], keyspace) as client:
            for key, deadline in ("ttl:counter", DEADLINE_MS), ("persisted:counter", -1):
                client.must("INCRBY", key, 7)
                total = int(old[f"{keyspace}: GET {key}"]) + 7
                wanted.append([keyspace, ["GET", key], str(total)])
                wanted.append([keyspace, ["PEXPIRETIME", key], deadline])
            client.must("INCRBY", "expired:counter", 7)
            wanted.append([keyspace, ["GET", "expired:counter"], "7"])
            wanted.append([keyspace, ["PEXPIRETIME", "expired:counter"], -1])
    expect_reads(cluster, wanted, "after increments")
    return wanted


def after_the_deadline(reads):
    """The reads of single keys, with the replies that are due once DEADLINE_MS has passed."""
    due = []
    for keyspace, command, reply in reads:
        life = command[1].partition(":")[0]
        if life == "ttl":
            due.append([keyspace, ["EXISTS", command[1]], 0])
        elif life in ("persisted", "large", "deleted") or command == ["GET", "expired:counter"]:
            due.append([keyspace, command, reply])
    return due


def check_directories(directory, name, nodes):
    place, expected = unpack(directory, name)
    with level2.cluster_at(place, nodes, encrypted=name == "encrypted") as cluster:
        cluster.cluster_id = expected["cluster-id"]
        level2.start_on_day(cluster, 5, time.time())
        level = cluster.ask("/v1/version")["version"]
        expect(level == 2, f"the directories opened at level {level}")
        expect_whole(cluster, expected, "as opened")
        found = is_known(shape(cluster.node(1)), expected["shape"])
        expect_equal(found, expected["shape"], "the cluster map")

        level = raise_level(cluster)
        write_everywhere(cluster)
        expect_whole(cluster, expected, f"at level {level}")
        changed = increment_old_counters(cluster, expected["reads"])

        cluster.kill_all()
        level2.start_on_day(cluster, 25, time.time())
        unchanged = [read for read in expected["reads"] if read[1][1] != "persisted:counter"]
        expect_reads(cluster, after_the_deadline(unchanged + changed), "after the deadline")


def restore(cluster, place, expected, encrypted=False):
    backup = os.path.join(place, "backup")
    keys = level2.backup_key_flags(place) if encrypted else []
    verified = run_limited([cluster.binary, "backup", "verify", backup, "--rehearse", *keys])
    expect(verified.returncode == 0, f"backup verify: {verified.stdout}{verified.stderr}")
    cluster.quorate("restore", backup, "--accept-risk", *keys)
    expect_reads(cluster, expected["backup"], "after the restore")
    return expected["backup"]


def check_backup(directory, name):
    """Into a new cluster, which works at the newest level."""
    with level2.cluster_at(tempfile.mkdtemp(prefix="target", dir=directory), 1) as cluster:
        level2.start_on_day(cluster, 5, time.time())
        administer(cluster, "settings", "clock-bound=0")
        reads = restore(cluster, *unpack(directory, name), encrypted=name == "encrypted")
        increment_old_counters(cluster, reads)


def check_backup_at_level_2(directory):
    """The target is the node of the other fixture, emptied."""
    place, _ = unpack(directory, "encrypted")
    with level2.cluster_at(place, 1, encrypted=True) as cluster:
        level2.start_on_day(cluster, 5, time.time())
        for keyspace in ENGINES[1:]:
            administer(cluster, "ks", "drop", keyspace, "--yes")
        with cluster.node(1).client() as client:
            client.must("FLUSHALL")
        reads = restore(cluster, *unpack(directory, "cluster"))
        level = raise_level(cluster)
        write_everywhere(cluster)
        expect_reads(cluster, reads, f"at level {level}")
        increment_old_counters(cluster, reads)


CASES = [
    ("an 8a6c1c4 cluster is whole", lambda d: check_directories(d, "cluster", 4)),
    ("an encrypted 8a6c1c4 directory is whole", lambda d: check_directories(d, "encrypted", 1)),
    ("an 8a6c1c4 backup is restored", lambda d: check_backup(d, "cluster")),
    ("an 8a6c1c4 backup is restored at level 2", check_backup_at_level_2),
    ("an encrypted 8a6c1c4 backup is restored", lambda d: check_backup(d, "encrypted")),
]
