#!/usr/bin/env python3
"""Three nodes of a build in the root of run.sh: writes, kill -9, reads. They start on directories
that this machine's build wrote, and that build reads what they wrote in the end.

usage: main_job.py ROOT [arm64]"""
import os
import secrets
import subprocess
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import Cluster
from lib.report import expect, run, wait_until

ROOT = sys.argv[1]
ARM64 = sys.argv[2:] == ["arm64"]
PROGRAM = "qemu-aarch64 -L /arm64 /build-arm64/quorate" if ARM64 else "/build/quorate"
# The path of this machine's program follows, and becomes the shell's unused $0.
IN_THE_ROOT = ["chroot", ROOT, "sh", "-c", f'exec {PROGRAM} "$@"']
MARKER = "value-that-must-not-be-on-an-encrypted-disk"
KEYS = 100


class Data:
    """What the cluster has acknowledged."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.values = {}
        self.rounds = 0

    def write(self):
        """New keys and new values for old ones, until they are in RocksDB's files."""
        self.rounds += 1
        with self.cluster.leader().client() as client:
            for i in range(KEYS):
                key, value = f"key:{i * self.rounds}", f"{MARKER}:{self.rounds}:{i}"
                client.must("SET", key, value)
                self.values[key] = value.encode()
            # Doubles and 128-bit floats give other digits.
            total = client.must("INCRBYFLOAT", f"sum:{self.rounds}", "1234567.1")
            expect(total == b"1234567.10000000000002274", f"INCRBYFLOAT gives {total}")
            self.values[f"sum:{self.rounds}"] = total
        for node in self.cluster.nodes:
            if node.serving():
                self.cluster.wait_caught_up(node)
                wait_until(lambda n=node: n.metric("store_dirty_bytes") == 0, "a checkpoint")

    def check(self):
        for node in self.cluster.nodes:
            if node.serving():
                with node.client() as client:
                    for key, value in self.values.items():
                        expect(client.must("GET", key) == value, f"{key} at node {node.id}")


def restart_all(cluster, prefix):
    cluster.kill_all()
    for node in cluster.nodes:
        node.prefix = prefix
    cluster.start()


def folders_with_marker(node):
    done = subprocess.run(["grep", "-rlaF", MARKER, "."], cwd=node.dir, capture_output=True,
                          text=True, check=False)
    return {path.split("/")[1] for path in done.stdout.split()}


def main_job(place, encrypted):
    flags = ["--checkpoint-every", "300ms", "--memory", "256MB"]
    if encrypted:
        with open(f"{place}/master", "w", encoding="ascii") as file:
            print(secrets.token_hex(32), file=file)
        flags += ["--master-key-file", f"{place}/master"]
    with Cluster(f"{place}/{'encrypted' if encrypted else 'plain'}", flags=flags) as cluster:
        data = Data(cluster)
        cluster.start()
        data.write()

        restart_all(cluster, IN_THE_ROOT)
        data.check()
        data.write()
        cluster.leader().kill9()
        cluster.wait_ready()
        data.write()
        cluster.make_whole()
        restart_all(cluster, IN_THE_ROOT)
        data.check()

        restart_all(cluster, [])
        data.check()
        cluster.kill_all()
        for node in cluster.nodes:
            found = folders_with_marker(node)
            expect(not found if encrypted else "store" in found, f"plain text is in {found}")


def body(suite):
    # The nodes' directories get the same path in the root as here.
    os.makedirs(ROOT + suite.dir)
    subprocess.run(["mount", "--bind", suite.dir, ROOT + suite.dir], check=True)
    try:
        for name in ("plain", "encrypted"):
            with suite.case(f"{name}: no write is lost"):
                main_job(suite.dir, name == "encrypted")
    finally:
        subprocess.run(["umount", "--lazy", ROOT + suite.dir], check=True)
        os.rmdir(ROOT + suite.dir)


if __name__ == "__main__":
    run("portable", body)
