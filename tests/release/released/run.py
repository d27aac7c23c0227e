#!/usr/bin/env python3
"""What the released program left on disks, and what its users rely on, against today's: directories of a node and of a cluster, a
backup, and every command, flag, route and shape of a reply. README.md says how the fixtures are made. Ends with `N passed,
N failed, N skipped`."""
import copy
import functools
import json
import operator
import os
import subprocess
import tempfile
import time

import check_level2
import check_level3
import contract
from content import FAKETIME, FLAGS, WRITTEN_AT, clock, differing, expect_equal, expect_sessions, is_known, rows, shape
from lib.cluster import Cluster, binary, run_limited
from lib.released import LEVEL_2, LEVEL_3, RELEASED
from lib.report import Skip, expect, run_cases, wait_until

HERE = os.path.dirname(os.path.abspath(__file__))
DAY = 86400


def unpacked(directory, name, nodes):
    """A cluster on a copy of the fixture, days after it was written, and what it has to hold."""
    if not os.path.exists(FAKETIME):
        raise Skip(f"there is no {FAKETIME}: what ends in days cannot be compared")
    place = tempfile.mkdtemp(prefix=name, dir=directory)
    subprocess.run(["tar", "-xJf", os.path.join(HERE, "data", f"{name}.tar.xz"), "-C", place], check=True, timeout=60)
    with open(os.path.join(place, "expected.json"), encoding="ascii") as f:
        expected = json.load(f)
    cluster = Cluster(place, nodes, flags=FLAGS)
    cluster.cluster_id = expected["cluster-id"]
    now = time.time()
    for n in cluster.nodes:
        n.env = clock(now, WRITTEN_AT + 5 * DAY)
    return cluster, expected


def a_directory_of_one_node(directory):
    cluster, expected = unpacked(directory, "single", 1)
    with cluster:
        cluster.start()
        one = cluster.node(1)
        expect_equal(rows(one), expected["rows"], "rows")
        expect_equal(is_known(shape(one), expected["shape"]), expected["shape"], "the map")
        expect_sessions(one, expected["sessions"])
        expect_equal(rows(one), expected["rows"], "rows after the calls")
        one.kill9()
        one.start()
        cluster.wait_ready()
        expect_equal(rows(one), expected["rows"], "rows after a start of today's own log")


def directories_of_a_cluster(directory):
    cluster, expected = unpacked(directory, "three", 3)
    for n in cluster.nodes:
        said = run_limited([cluster.binary, "wal", "verify", n.dir])
        expect(said.returncode == 0, f"quorate wal verify of node {n.id}: {said.stdout}{said.stderr}")
    with cluster:
        cluster.start()
        for n in cluster.nodes:
            wait_until(lambda n=n: n.ask("/v1/groups") and all(g["leader-node"] for g in n.ask("/v1/groups")["groups"]), f"node {n.id} knows who leads")
        for n in cluster.nodes:
            expect_equal(rows(n), expected["rows"], f"rows through node {n.id}")
        for n in cluster.nodes:  # its own replicas, not the leaders'
            wait_until(lambda n=n: not differing(rows(n, "local"), expected["rows"]), lambda n=n: f"rows of node {n.id}: {differing(rows(n, 'local'), expected['rows'])}")
        expect_equal(is_known(shape(cluster.node(1)), expected["shape"]), expected["shape"], "the map")
        expect_sessions(cluster.node(3), expected["sessions"])


def without_encodings(keyspaces):
    """A restore writes each value anew."""
    return {name: {db: {key: row[:2] for key, row in held.items()} for db, held in databases.items()} for name, databases in keyspaces.items()}


def a_backup(directory):
    source, expected = unpacked(directory, "three", 3)
    where = os.path.join(source.dir, "backup")
    target = Cluster(os.path.join(directory, "target"), 1, flags=FLAGS)
    target.node(1).env = source.node(1).env
    with target:
        target.start()
        one = target.node(1)
        wait_until(lambda: one.ask("/v1/groups"), "it has a map")
        for words in (["backup", "verify", where], ["restore", where, "--accept-risk", "--node", f"127.0.0.1:{one.admin_port}"]):
            said = run_limited([binary(), *words])
            expect(said.returncode == 0, f"quorate {words[0]}: {said.stdout}{said.stderr}")
        expect_equal(without_encodings(rows(one)), without_encodings(expected["backup"]), "rows of the backup")


@functools.cache
def todays_contract(directory):
    return contract.collect(os.path.join(directory, "contract"))


def the_contract(directory):
    for release in contract.FILES:
        lost = contract.missing(todays_contract(directory), contract.recorded(release))
        expect(not lost, f"{len(lost)} things that programs may rely on are not as in {release}: {lost[:12]}")


def planted_omissions(directory):
    omissions = [(RELEASED, "command line", "start", "flags", "--dir"), (RELEASED, "redis", "commands", "get"),
                 (RELEASED, "admin", "routes", "POST /v1/settings"), (LEVEL_2, "command line", "saga"),
                 (LEVEL_2, "settings", "keyspace", "sloppy"), (LEVEL_3, "command line", "start", "flags", "--s3-domain"),
                 (LEVEL_3, "admin", "routes", "GET /v1/topics"), (LEVEL_3, "metrics", "process_max_fds"),
                 (LEVEL_3, "reference", "choices", "residency", "strict"), (LEVEL_3, "kafka", "0", "v9")]
    for release, *path, name in omissions:
        today = copy.deepcopy(todays_contract(directory))
        place = functools.reduce(operator.getitem, path, today)
        del place[place.index(name) if isinstance(place, list) else name]
        lost = contract.missing(today, contract.recorded(release))
        expect(any(f"{name} is gone" in line for line in lost), f"the contract of {release} does not miss {name} in {path}")


CASES = [
    ("commands, flags, routes and answers are those released, or more", the_contract),
    ("the contracts notice a missing flag, command, route, metric or setting", planted_omissions),
    ("a directory of one released node is whole", a_directory_of_one_node),
    ("the directories of a released cluster are whole", directories_of_a_cluster),
    ("a released backup is restored", a_backup),
    *check_level2.CASES,
    *check_level3.CASES,
]


if __name__ == "__main__":
    run_cases("released", CASES)
