#!/usr/bin/env python3
"""Disks that fail or fill up while their node runs, and racks. Words select cases."""
import contextlib
import json
import os
import shutil
import sys
import tempfile
from collections import Counter
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from lib.cluster import LONG_REQUEST_TIMEOUT, run_limited
from lib.namespaces import in_namespaces, mount_tmpfs, must
from lib.patience import administer
from lib.protocols import FourProtocols
from lib.remedies import SMALL
from lib.report import Skip, expect, run_cases, wait_until
from lib.s3 import S3Cluster, fill, verify

MIB = 1 << 20
SIZES = [200_000] * 24


@contextlib.contextmanager
def mounted(path, mib):
    if NO_NAMESPACES:
        raise Skip(NO_NAMESPACES)
    Path(path).mkdir(parents=True, exist_ok=True)
    mount_tmpfs(str(path), f"{mib}m")
    try:
        yield
    finally:
        if Path(path).is_mount():
            must("umount", "--lazy", str(path))


class Site(S3Cluster):
    def __init__(self, directory, nodes, chunk_disks=""):
        super().__init__(tempfile.mkdtemp(dir=directory), nodes,
                         ["--wal-segment", "4MB", "--value-max", "1MB"],
                         ["chunk-groups=8", "replace-after=10"])
        self.mounts, self.unmounts = [], contextlib.ExitStack()
        for node in self.nodes:
            for name in chunk_disks:
                node.flags += ["--chunk-dir", str(self.mount(f"{node.dir}-{name}", 32))]

    def mount(self, path, mib):
        self.unmounts.enter_context(mounted(path, mib))
        self.mounts.append(Path(path))
        return Path(path)

    def __exit__(self, *_):
        self.kill_all()
        self.unmounts.close()

    def load(self, *settings):
        self.start()
        bodies = fill(self.s3(), self.bucket("box", *settings), SIZES)
        self.await_intact(None)
        return bodies

    def intact(self):
        rows = json.loads(self.quorate("status", "--stored", "--json"))["stored"]
        return next(row["intact"] for row in rows if row["kind"] == "fragments")

    def await_intact(self, count):
        count = min(len(self.nodes), 3) if count is None else count
        wait_until(lambda: self.intact() == count, lambda: f"{self.intact()} intact copies", 0.2)

    def await_copies(self, chunks, *but):
        def counts():
            return Counter(f.name for disk in {*self.mounts} - {*but} for f in fragments(disk))
        wait_until(lambda: list(counts().values()) == [3] * chunks, counts, 0.2)
        self.await_intact(3)


def fragments(root):
    return list(Path(root).glob("*.*/*-*"))


def directory_of(node, path):
    return next(d for d in node.ask("/v1/local")["directories"] if d["path"] == str(path))


def use_up(disk):
    with contextlib.suppress(OSError), Path(disk, "filler").open("ab", 0) as filler:
        while True:
            filler.write(bytes(MIB))


def one_of_two(directory):
    with Site(directory, 3, "ab") as site:
        bodies, node, (lost, other, *_) = site.load("code=2+1"), site.node(1), site.mounts
        kept = {f: f.stat().st_ino for f in fragments(other)}
        expect(kept and fragments(lost), "one disk has all fragments")
        expect(directory_of(node, lost)["disk-bytes"] == 32 * MIB, "the size of the disk")
        must("umount", "--lazy", str(lost))
        site.await_intact(2)
        node.kill9()
        site.start()
        expect(node.metric(f'directory_failed{{kind="chunks",path="{lost}"}}'), "the metric")
        site.await_copies(len(bodies))
        expect(kept == {f: f.stat().st_ino for f in kept}, "the other disk was rewritten")
        expect(not list(lost.iterdir()), "the node has written to the mount point")
        expect("chunk-disk" in site.quorate("forecast"), "the forecast")
        site.node(2).kill9()
        verify(site.s3(node), "box", bodies)


def read_only(directory):
    with Site(directory, 4, "a") as site:
        bodies, disk = site.load(), site.mounts[0]
        wait_until(lambda: not run_limited(["mount", "-o", "remount,ro", str(disk)]).returncode,
                   "no file is being written")
        site.await_copies(len(bodies), disk)
        stale = fragments(disk)
        must("mount", "-o", "remount,rw", str(disk))
        wait_until(lambda: not any(f.exists() for f in stale), "the former members are deleted")
        verify(site.s3(), "box", bodies)


def full_chunk_disk(directory):
    with Site(directory, 4, "a") as site:
        bodies = site.load()
        use_up(site.mounts[0])
        wait_until(lambda: directory_of(site.node(1), site.mounts[0])["state"] == "full", "full")
        bodies |= fill(site.s3(), "box", SIZES, "later")
        wait_until(lambda: directory_of(site.node(1), site.mounts[0])["disk-free"] > MIB, "moves")
        site.await_copies(len(bodies))
        verify(site.s3(), "box", bodies)


def full_data_disk(directory):
    with Site(directory, 3) as site:
        node, spare = site.node(3), site.add_node()
        disk = site.mount(node.dir, 96)
        site.start()
        site.make_keyspace("wide", "partitions=hash:4")
        site.make_keyspace("carts", "consistency=eventual", "partitions=hash:2")
        site.make_keyspace("votes", "leader=none", "partitions=hash:2")
        with site.node(1).client() as client:
            client.must("SELECT", "wide")
            client.must("SET", "first", "kept")

            def is_evacuated():
                use_up(disk)
                client.call("SET", os.urandom(1), bytes(100_000))
                return not site.replicas_on(node)
            wait_until(is_evacuated, lambda: site.quorate("rebalance", "status"), 0.1)
            expect(client.must("GET", "first") == b"kept", "a key is lost")
        expect(site.replicas_on(spare) == 10, "a partition lacks a replica")
        site.make_keyspace("later", "partitions=hash:4")
        expect(not site.replicas_on(node), "a new partition is on the full disk")


def small_disk(directory):
    with Site(directory, 1) as site:
        site.start()
        site.make_keyspace("large", "partitions=hash:1", "replicas=2", "--accept-risk")
        with site.node(1).client() as client:
            client.must("SELECT", "large")
            for n in range(120):
                client.must("SET", str(n), bytes(MIB // 2))
        wait_until(lambda: site.ask("/v1/groups?keyspace=large")["groups"][0]["bytes"] > 55 * MIB,
                   "the size is reported")
        node = site.add_node()
        site.mount(node.dir, 64)
        site.start()
        wait_until(lambda: site.replicas_on(node) >= 2 and "1 of the 2 replicas"
                   in site.quorate("rebalance", "status"), "only the small partitions move", 0.2)


def vanished(directory):
    with Site(directory, 1) as site:
        node, root = site.node(1), Path(site.node(1).dir, "chunks")
        names = site.load("replicas=1")
        administer(site, "settings", "garbage-delay=1")
        for is_down, damage in [(False, lambda: fragments(root)[0].unlink()),
                                (False, lambda: os.truncate(fragments(root)[0], 0)),
                                (True, lambda: os.truncate(fragments(root)[0], 0)),
                                (True, lambda: shutil.rmtree(root))]:
            if is_down:
                node.kill9()
            damage()
            site.start()
            site.await_intact(0)
            old = fragments(root)
            fill(site.s3(), "box", SIZES)
            wait_until(lambda old=old: not any(f.exists() for f in old), "garbage is collected")
            site.await_intact(1)
        verify(site.s3(), "box", names)


def emptied(directory):
    with Site(directory, 3, "a") as site:
        site.load()
        sizes = {f: f.stat().st_size for f in fragments(site.mounts[0])}
        for n, path in enumerate(sizes):
            if n % 2:
                path.unlink()
            else:
                os.truncate(path, 0)
        wait_until(lambda: sizes == {f: f.stat().st_size for f in fragments(site.mounts[0])},
                   "the fragments are rebuilt")
        site.await_intact(3)


def hang_below(node, path):
    """Returns a file. While it exists, the node blocks when it opens a file below `path`."""
    shim, switch = f"{node.dir}-hanging_open.so", Path(f"{node.dir}-switch")
    must("cc", "-shared", "-fPIC", "-o", shim, str(Path(__file__).with_name("hanging_open.c")))
    node.env = {"LD_PRELOAD": shim, "HANG_PATH": path, "HANG_SWITCH": str(switch)}
    return switch


def hanging(directory):
    with FourProtocols(tempfile.mkdtemp(dir=directory), 3, SMALL + LONG_REQUEST_TIMEOUT) as site:
        node = site.node(1)
        hung, other = f"{node.dir}-a", f"{node.dir}-b"
        for disk in hung, other:
            Path(disk).mkdir()
            node.flags += ["--chunk-dir", disk]
        switch = hang_below(node, hung)
        site.start()
        administer(site, "settings", "chunk-groups=8", "replace-after=10", "scrub-interval=1")
        administer(site, "topic", "create", "events")
        site.make_keyspace("box", "model=bucket")
        wait_until(lambda: site.must_s3("PUT", f"/box/{os.urandom(4).hex()}", bytes(SIZES[0]))
                   and fragments(hung), "the scrubber has work on the disk")
        site.quorate("node", "ok-to-stop", "2", "--wait")
        switch.touch()
        for key, size in enumerate(SIZES[1:], 1):
            site.must_s3("PUT", f"/box/{key}", bytes(size), at=site.node(2))
        wait_until(lambda: not site.ask("/v1/tolerance?stop=2")["ok"], "the disk is in doubt", 0.5)
        for _ in range(40):
            site.produce("events", 0, ["x" * 500_000])
        wait_until(lambda: sum(f.stat().st_size for f in Path(node.dir, "segments").rglob("*"))
                   > 10 * MIB, "the node writes the topic's segments", 0.5)
        wait_until(lambda: len(fragments(other)) >= len(SIZES), "the other disk takes over", 0.5)
        site.quorate("node", "ok-to-stop", "2", "--wait")
        deleted = fragments(other)[0]
        deleted.unlink()
        wait_until(deleted.exists, "the inventory of the other disk goes on", 0.5)
        verified = node.metric("chunk_verified_bytes_total")
        wait_until(lambda: node.metric("chunk_verified_bytes_total") > verified,
                   "the scrubber goes on", 0.5)


def hanging_segments(directory):
    """The log works, so only a test write shows the hang."""
    with contextlib.ExitStack() as stack:
        site = FourProtocols(tempfile.mkdtemp(dir=directory), 3, SMALL + LONG_REQUEST_TIMEOUT)
        switches = {node.id: hang_below(node, "segments/") for node in site.nodes}
        for node in site.nodes:
            stack.enter_context(mounted(f"{node.dir}/segments", 256))
        stack.enter_context(site).start()
        site.create_topic("events")
        hung = site.partition_leader("events")
        other = next(node for node in site.nodes if node is not hung)
        site.quorate("node", "ok-to-stop", str(other.id), "--wait")
        switches[hung.id].touch()
        wait_until(lambda: site.partition_leader("events") is not hung, "another node leads", 0.5)
        for _ in range(40):
            site.produce("events", 0, ["x" * 500_000])
        wait_until(lambda: not site.ask(f"/v1/tolerance?stop={other.id}")["ok"],
                   "the disk is in doubt", 0.5)
        switches[hung.id].unlink()
        site.quorate("node", "ok-to-stop", str(other.id), "--wait")


def racks(directory):
    with Site(directory, 5) as site:
        for node, rack in zip(site.nodes, "aaabb", strict=True):
            node.flags += ["--rack", rack]
        site.start()
        site.node(5).kill9()
        wait_until(lambda: not site.ask("/v1/nodes")["nodes"][4]["alive"], "node 5 is silent")
        bodies = fill(site.s3(), site.bucket("box", "code=3+1"), SIZES)
        expect(len(site.fragments()) == 4 * len(bodies), "a member is on the dead node")
        site.start()
        wait_until(lambda: len(site.fragments(site.node(5))) == len(bodies), "rack b has its half")
        site.wait_repaired(4 * len(bodies))
        expect(len(site.fragments(site.node(4))) == len(bodies), "rack b has one fragment")


if __name__ == "__main__":
    NO_NAMESPACES = in_namespaces("mount")
    run_cases("s3-disks", [
        ("a failed disk costs only its own fragments, also through a restart", one_of_two),
        ("the fragments of a read-only disk are rebuilt on a spare node", read_only),
        ("a disk that hangs holds up neither topics nor the other disk", hanging),
        ("a topic's leader hands over while its disk for segments hangs", hanging_segments),
        ("chunk groups leave a full disk", full_chunk_disk),
        ("replicas leave a full data disk", full_data_disk),
        ("a small disk gets no replica that would fill it", small_disk),
        ("a node whose only copies vanish is not intact", vanished),
        ("deleted and empty files are rebuilt without a read", emptied),
        ("new groups avoid a dead node, and the racks are even when it returns", racks)])
