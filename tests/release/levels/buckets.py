"""Buckets, their settings and access keys need level 3."""

from lib.cluster import Cluster, Node, run_limited
from lib.patience import administer
from lib.report import expect

CHANGES = [("ks", "create", "photos", "model=bucket"), ("settings", "garbage-delay=60"),
           ("user", "key", "create", "default")]


def check_refused(cluster: Cluster, node: Node) -> None:
    for words in CHANGES:
        done = run_limited([cluster.binary, *words, "--node", f"{node.host}:{node.admin_port}"])
        expect(done.returncode and "level 3" in done.stderr, f"{words}: {done.stderr}")


def check_accepted(cluster: Cluster) -> None:
    for words in CHANGES:
        administer(cluster, *words)
    expect("0 unreadable" in cluster.quorate("bucket", "check", "photos"),
           "the bucket is not served")
