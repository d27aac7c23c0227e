"""A cluster whose replicas stay where a case puts them."""

import os
import shutil
from pathlib import Path

from lib.cluster import LONG_REQUEST_TIMEOUT
from lib.patience import administer
from lib.remedies import POLL, Site
from lib.report import wait_until

KEYS = [f"{letter}{i}" for letter in "agmsy" for i in range(8)]


class RecoverySite(Site):
    def __init__(self, directory, nodes=3, is_encrypted=False, **options):
        super().__init__(directory, nodes, LONG_REQUEST_TIMEOUT, **options)
        if is_encrypted:
            key = Path(directory, "master.key")
            key.touch(0o600)
            key.write_text(os.urandom(32).hex(), encoding="ascii")
            self.flags += ["--master-key-file", str(key)]

    def bootstrap(self, at=None):
        """kcat exits if its first address refuses before kcat has added the others."""
        return super().bootstrap(at or next(n for n in self.nodes if n.serving()))

    def leader_now(self):
        """A node that joins after a recovery has another id than its number in the test."""
        for node in self.nodes:
            own = (node.ask("/v1/local") or {}).get("node")
            rows = (node.view() or {}).get("nodes", [])
            if any(row["id"] == own and row["role"] == "leader" for row in rows):
                return node
        return None

    def groups(self, keyspace=""):
        path = f"/v1/groups?keyspace={keyspace}" if keyspace else "/v1/groups"
        return wait_until(lambda: self.ask(path), path)["groups"]

    def reshape(self, keyspace, verb, index, *words):
        """Splits or merges the keyspace's partition at `index`."""
        before = self.groups(keyspace)

        def is_done():
            now = self.groups(keyspace)
            if len(now) == len(before) and not now[index]["operation"]:
                self.output("group", verb, str(before[index]["id"]), *words)
            return len(now) != len(before)

        wait_until(is_done, f"{verb} in {keyspace}", POLL)

    def move(self, keyspace, index, node):
        """Moves a replica to the node, unless the node has one."""

        def holders():
            return [m["node"] for m in self.groups(keyspace)[index]["members"]]

        before, group = holders(), str(self.groups(keyspace)[index]["id"])
        if node.id not in before:
            administer(self, "group", "move", group, f"from={before[0]}", f"to={node.id}")
            wait_until(lambda: before[0] not in holders(), f"a move in {keyspace}", POLL)

    def await_logs(self):
        """Each running replica has applied what its leader has now."""

        def positions():
            answers = [n.ask("/v1/local") for n in self.nodes if n.serving()]
            return [(g["id"], g["applied"]) for a in answers for g in a["groups"]]

        newest = dict(sorted(positions()))
        for group in self.groups():
            if group["keyspace"] == "ring":  # each replica has its own log
                newest[group["id"]] = 0
        wait_until(lambda: all(at >= newest.get(g, 0) for g, at in positions()), "equal logs", POLL)

    def fill(self, keyspace, value):
        with next(n for n in self.nodes if n.serving()).client() as client:
            wait_until(lambda: client.call("SELECT", keyspace) == "OK", keyspace)
            for key in KEYS:
                client.must("SET", key, value)

    def values(self, keyspace, keys=KEYS):
        with next(n for n in self.nodes if n.serving()).client() as client:
            client.must("SELECT", keyspace)
            return [client.must("GET", key) for key in keys]

    def scan(self, keyspace):
        cursor, keys = self.must("SCAN", 0, keyspace=keyspace)
        while cursor != b"0":
            cursor, more = self.must("SCAN", cursor, keyspace=keyspace)
            keys += more
        return sorted({key.decode() for key in keys})

    def snapshot(self, node):
        self.await_logs()
        node.kill9()
        shutil.copytree(node.dir, f"{node.dir}.snapshot")
        node.start()
        self.wait_ready()

    def roll_back(self, node):
        node.kill9()
        node.wipe()
        os.rename(f"{node.dir}.snapshot", node.dir)
