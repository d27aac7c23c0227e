"""Six nodes in three racks. Each has two small file systems of a random size."""
import contextlib
import os
import shutil
from pathlib import Path

from lib import recipes, remedies
from lib.cluster import EXTRA_PORT
from lib.namespaces import mount_tmpfs, must
from lib.patience import administer
from lib.report import expect, wait_until

RACKS = "abc"
NODES_MAX = 60  # with those that replace others


class Disk:
    def __init__(self, path, megabytes):
        self.path, self.megabytes = Path(path), megabytes
        self.is_broken = False
        self.path.mkdir()
        mount_tmpfs(self.path, f"{megabytes}m")

    def fill(self):
        with open(self.path / "ballast", "ab", buffering=0) as file:
            for size in 1 << 20, 1 << 12:
                with contextlib.suppress(OSError):
                    while file.write(bytes(size)) == size:
                        pass

    def is_filled(self):
        return (self.path / "ballast").exists()

    def free(self):
        (self.path / "ballast").unlink(missing_ok=True)

    def fail(self):
        """The files are gone, and nothing can be written."""
        self.discard()
        must("mount", "-t", "tmpfs", "-o", "ro,size=1m", "tmpfs", self.path)
        self.is_broken = True

    def discard(self):
        must("umount", "--lazy", self.path)

    def replace(self):
        self.discard()
        mount_tmpfs(self.path, f"{self.megabytes}m")
        self.is_broken = False


class Site(remedies.Site):
    """`remote` is a second cluster, the source of links."""

    def __init__(self, directory, rng):
        self.rng, self.members = rng, []
        self.remote = recipes.Site(f"{directory}-remote")
        self.remote.flags += ["--value-max", "1MB"]
        super().__init__(directory, len(RACKS), offset=0, flags=[
            "--request-timeout", "10s", "--value-max", "1MB", "--checkpoint-dirty", "1MB",
            "--link-to", f"{self.remote.redis_address},{self.remote.s3_address}"])
        for node, rack in zip(self.nodes, RACKS, strict=True):
            self.equip(node, rack)

    def __exit__(self, kind, *_):
        self.remote.kill_all()
        self.kill_all()
        for node in self.members:
            for disk in node.disks:
                if kind:  # the mounts end with this process
                    disk.free()
                    shutil.copytree(disk.path, f"{disk.path}.kept")
                disk.discard()

    def listener_port(self, protocol, node):
        return EXTRA_PORT + self.listeners.index(protocol) * NODES_MAX + node.id

    def equip(self, node, rack):
        node.rack = rack
        node.disks = [Disk(node.dir, self.rng.randrange(160, 320)),
                      Disk(f"{node.dir}-chunks", self.rng.randrange(96, 256))]
        node.dir = os.path.join(node.dir, "data")
        node.flags += ["--rack", rack, "--chunk-dir", str(node.disks[1].path)]
        self.members.append(node)
        return node

    def add_member(self, rack):
        node = self.equip(self.add_node(), rack).start()
        number = wait_until(lambda: (node.ask("/v1/local") or {}).get("node"), node.log, 0.1)
        expect(number == node.id, f"node {node.id} has joined as {number}")
        return node

    def begin(self):
        self.remote.start()
        self.start()
        administer(self, "settings", "chunk-groups=6", "replace-after=10", "garbage-delay=30",
                   "clock-bound=0")
        for rack in RACKS:
            self.add_member(rack)
        self.wait_ready()

    def running(self):
        return [node for node in self.members if node.serving()]

    def verdict(self):
        """The row of each keyspace, topic and bucket. Empty: the state is unknown."""
        answer = self.ask("/v1/tolerance") or {"unknown": True}
        return {} if "unknown" in answer else {row["name"]: row for row in answer["keyspaces"]}

    def listing(self, what):
        """The groups or the nodes, by the newest map. A restarted node has an old map at first."""
        answers = filter(None, (node.ask(f"/v1/{what}") for node in self.running()))
        return max(answers, key=lambda answer: answer["epoch"])[what]

    def voters(self):
        """For each group, its keyspace and the ids of its nodes."""
        return [(group["keyspace"], [m["node"] for m in group["members"] if m["role"] == "voter"])
                for group in self.listing("groups")]
