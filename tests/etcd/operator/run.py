#!/usr/bin/env python3
"""An operator's tasks on an etcd keyspace, on the cluster of the manual: a host for each node, TLS,
and users with roles."""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import run_limited
from lib.etcd import RealEtcd, program
from lib.namespaces import in_namespaces
from lib.report import expect, run, wait_until
from lib.secured import SecuredCluster


def succeeds(done, text=""):
    expect(done.returncode == 0 and text in done.stdout, f"no {text!r} in {done}")


def fails(done, text):
    expect(done.returncode == 1 and text in done.stderr, f"no {text!r} in {done}")


def etcdctl(cluster, *words, user="admin"):
    """Logs in at the first node, by certificate."""
    chain, key = cluster.authority.user(user)
    env = {k: v for k, v in os.environ.items()
           if not k.startswith("ETCDCTL_") and not k.lower().endswith("_proxy")}
    return run_limited([program("etcdctl"), "--endpoints", f"https://{cluster.node(1).host}:2379",
                        "--cacert", cluster.authority.ca, "--cert", chain, "--key", key,
                        "--dial-timeout=60s", "--command-timeout=60s", *words],
                       env=env, cwd=cluster.dir)


def empty(cluster):
    succeeds(etcdctl(cluster, "endpoint", "status", "--cluster"), "3.7.0")
    succeeds(etcdctl(cluster, "endpoint", "health", "--cluster"))


def rights(cluster):
    """Each row has the roles that may run the command. The table is in security.md."""
    roles = ["reader", "writer", "operator", "admin"]
    for role in roles[:-1]:
        cluster.add_user(role, f"role={role}")
    for command, allowed in [
        ("put a 1", "writer admin"),
        ("get a", "reader writer admin"),
        ("member list", "reader writer operator admin"),
        ("endpoint status", "reader writer operator admin"),
        ("alarm list", "reader writer operator admin"),
        ("endpoint hashkv", "operator admin"),
        ("snapshot save rights.db", "admin"),
        ("defrag", "admin"),
        ("compact 2", "admin"),
        ("user list", "admin"),
    ]:
        for role in roles:
            done = etcdctl(cluster, *command.split(), user=role)
            if role in allowed.split():
                succeeds(done)
            else:
                expect(done.returncode and "permission denied" in done.stderr, f"{done}")


def restore(cluster):
    admin = cluster.by_password("admin")
    succeeds(etcdctl(cluster, "put", "a", "saved"))
    succeeds(etcdctl(cluster, "snapshot", "save", "snapshot.db"))
    succeeds(cluster.run(admin, "backup", "backup"))
    for source in "snapshot.db", "backup":
        succeeds(cluster.run({}, "backup", "verify", source, names_node=False), "intact: 1 key")
        succeeds(cluster.run(admin, "ks", "drop", "etcd", "--yes"))
        succeeds(cluster.run(admin, "restore", source, "etcd"))
        succeeds(etcdctl(cluster, "get", "a"), "saved")


def restricted_restore(cluster):
    cluster.quorate("ks", "create", "copy", "model=etcd")
    for i, (keys, is_enough) in enumerate([
        (["range=rw:copy:a*"], False),
        (["role=reader"], False),
        (["range=rw:etcd:*"], False),
        (["role=writer"], True),
    ]):
        cluster.add_user(f"user{i}", "+admin.read", "+admin.write", *keys)
        done = cluster.run(cluster.by_password(f"user{i}"), "restore", "snapshot.db", "copy")
        if is_enough:
            succeeds(done, "restored 1 key")
        else:
            fails(done, "all keys")


def migrate(cluster):
    with RealEtcd(os.path.join(cluster.dir, "source"), nodes=1) as source:
        source.start()
        source.etcdctl("put", "a", "1")
        words = ["import", source.endpoints().replace("http", "etcd"), "--keyspace", "imported"]
        succeeds(cluster.run(cluster.by_certificate("admin"), *words, "--switch"), "imported 1 key")


def wait_status(cluster, text):
    wait_until(lambda: text in cluster.quorate("status"),
               lambda: f"status has {text!r}: {cluster.quorate('status')}")


def alarm(cluster):
    chain, key = cluster.authority.user("admin")
    succeeds(run_limited(["curl", "-sSf", "--noproxy", "*", "--cacert", cluster.authority.ca,
                          "--cert", chain, "--key", key,
                          f"https://{cluster.node(1).host}:2379/v3/maintenance/alarm",
                          "-d", '{"action": "ACTIVATE", "memberID": 1, "alarm": "NOSPACE"}']))
    wait_status(cluster, "keyspace etcd refuses writes")
    why = cluster.run(cluster.by_certificate("admin"), "why-unavailable", "etcd")
    expect("alarm disarm" in why.stdout, f"{why}")
    succeeds(etcdctl(cluster, "alarm", "disarm"))
    wait_until(lambda: "alarm" not in cluster.quorate("status"), "the warning ends")


def removal(cluster):
    cluster.node(3).kill9()
    admin = cluster.by_password("admin")
    wait_until(lambda: not cluster.run(admin, "node", "remove", "3", "--force").returncode,
               "the dead node is removed")
    wait_status(cluster, "a replica on a removed node")


CASES = [
    ("etcdctl reports the status of an empty keyspace", empty),
    ("each built-in role has the rights that the manual lists", rights),
    ("an administrator verifies and restores a snapshot and a backup", restore),
    ("a restore needs the right to all keys of its keyspace", restricted_restore),
    ("an administrator imports from etcd", migrate),
    ("status warns while an alarm is active", alarm),
    ("status warns while a replica of a removed node is not rebuilt", removal),
]


def main(suite):
    with SecuredCluster(suite.dir, flags=["--etcd", "0.0.0.0:2379"]) as cluster:
        cluster.start()
        for claim, case in CASES:
            with suite.case(claim):
                case(cluster)


if __name__ == "__main__":
    for name in "etcd", "etcdctl":  # the namespaces have no network for a build
        program(name)
    in_namespaces("net")
    run("etcd-operator", main)
