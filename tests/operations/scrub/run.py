#!/usr/bin/env python3
"""The scrubber of store files, and the positions from which scrubbers continue."""

import os
import struct
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from lib import fillers
from lib.cluster import LONG_REQUEST_TIMEOUT
from lib.patience import administer
from lib.protocols import FourProtocols
from lib.remedies import Site
from lib.report import expect, run_cases, wait_until
from lib.tables import damage_largest_table, load_beyond_log, restart_with_damage

REPAIR_DELAY_MS = 3000
FLAGS = ["--value-max", "512KB", "--wal-segment", "4MB", *LONG_REQUEST_TIMEOUT]


def write(data, count):
    for _ in range(count):
        wait_until(lambda: not data.add(), "a write")


def intact_copies(node):
    rows = (node.ask("/v1/stored") or {}).get("stored", [])
    return sum(len(row["intact"]) for row in rows if row["kind"] == "keys")


def damage(directory):
    with FourProtocols(tempfile.mkdtemp(dir=directory), 3, FLAGS) as cluster:
        cluster.start()
        data, away, node = fillers.Redis(cluster, "data"), cluster.node(2), cluster.node(3)
        write(data, 60)
        administer(cluster, "settings", "scrub-interval=1")
        cluster.stop_all()
        cluster.start()
        wait_until(lambda: node.metric("store_scrub_rounds_total"), "a round without damage")
        whole = intact_copies(node)
        away.terminate()
        name = damage_largest_table(node)
        wait_until(lambda: f"file={name}" in node.log(), "the scrubber names the file")
        expect(intact_copies(node) < whole, "a damaged replica counts as intact")
        write(data, 4)  # the node is needed for the quorum, and stays
        wait_until(lambda: not any(group["leads"] for group in node.ask("/v1/local")["groups"]),
                   "the damaged node hands over, or a snapshot would read the damage")
        administer(cluster, "rebalance", "pause")
        away.wipe()
        away.start()
        wait_until(lambda: (away.ask("/v1/local") or {}).get("uptime-ms", 0) > 2 * REPAIR_DELAY_MS,
                   "the time of a repair passes", 0.2)
        expect(Path(node.dir, "store", name).exists(), "an empty disk counted as another copy")
        administer(cluster, "rebalance", "resume")
        wait_until(lambda: intact_copies(node) == whole, "the repair")
        expect(not Path(node.dir, "store", name).exists(), "the damaged file is gone")
        with node.client() as client:
            client.must("AUTH", data.name, "-")
            for key in (f"k{number}" for number in range(data.end)):
                wait_until(lambda k=key: client.call("AT", "local", "GET", k) == data.value, key)


def position(node):
    """The words of the file `scrub` (docs/formats/identity.md)."""
    path = Path(node.dir, "scrub")
    return struct.unpack("<11Q4x", path.read_bytes()) if path.exists() else (0,) * 11


def restarts(directory):
    """The store is encrypted, and takes ten seconds at the scrubber's rate."""
    key = Path(directory, "key")
    key.touch(0o600)
    key.write_text(os.urandom(32).hex())
    flags = [*FLAGS, "--master-key-file", str(key), "--checkpoint-dirty", "16MB"]
    with FourProtocols(tempfile.mkdtemp(dir=directory), 1, flags) as cluster:
        cluster.start()
        node = cluster.node(1)
        with node.client() as client:
            for number in range(400):
                client.must("SET", number, fillers.VALUE)
        administer(cluster, "settings", "scrub-interval=1")
        began, after, last = wait_until(lambda: position(node)[1] and position(node)[:3], "a file")
        expect(after < last, "the round is under way")
        node.kill9()
        cluster.start()
        wait_until(lambda: position(node)[:2] != (began, after), "further progress")
        expect(position(node)[0] == began and position(node)[1] > after, f"at {position(node)}")


def salvage(settings, shares, heals=True):
    """Node 1 misses the last changes, so only nodes 2 and 3 have acknowledged those."""
    def case(directory):
        with Site(tempfile.mkdtemp(dir=directory), 3) as site:
            site.begin()
            rows = load_beyond_log(site, *settings)
            site.node(1).terminate()
            rows |= {"k1": b"changed", "k2": None, "new": b"added"}
            for key in "k1", "new":
                site.await_reply("OK", "SET", key, rows[key], keyspace="data")
            site.await_reply(0, "DEL", "k2", keyspace="data")
            site.stop_all()
            for node in site.nodes[1:]:
                node.start()
            wait_until(lambda: all(node.serving() for node in site.nodes[1:]), "the restart")
            for number in range(400):  # only the logs have these, and some fall into a lost range
                key, at = f"late{number % 199}", site.node(2 + number % 2)
                rows[key] = b"%d" % number
                site.await_reply("OK", "SET", key, number, keyspace="data", at=at)
            site.kill_all()
            restart_with_damage(site, shares)
            if heals:
                administer(site, "node", "ok-to-wipe", "1", "--wait")
            for node in site.nodes:
                level = () if "leader=none" in settings else ("AT", "local")
                for key, value in rows.items():
                    site.await_reply(value, *level, "GET", key, keyspace="data", at=node)
                if level:
                    site.await_reply(len(rows) - 1, *level, "DBSIZE", keyspace="data", at=node)
    return case


TWO = {2: 0.3, 3: 0.7}
CASES = [
    ("two damaged eventual replicas lose no change", salvage(["consistency=eventual"], TWO)),
    ("two damaged causal replicas lose no change", salvage(["consistency=causal"], TWO)),
    ("two damaged replicas of registers serve each key", salvage(["leader=none"], TWO, False)),
    ("a damaged replica of registers is rebuilt", salvage(["leader=none"], {3: 0.5})),
    ("damage that nobody reads is found, counted, and repaired once that is safe", damage),
    ("a round over the store continues after kill -9", restarts),
]

if __name__ == "__main__":
    run_cases("scrub", CASES)
