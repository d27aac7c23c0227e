#!/usr/bin/env python3
"""Debian's etcdctl, etcd's Go client and the JSON gateway on three nodes with TLS and users,
through a `kill -9` of the leader. The subfolders have the long tests."""
import contextlib
import json
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.etcd import EtcdApiCluster, b64, expect_line, finish, program, read_line
from lib.report import expect, run


def equal(got, wanted):
    expect(got == wanted, f"{got!r}, not {wanted!r}")


def users(cluster):
    cluster.etcdctl("role", "add", "reader")
    cluster.etcdctl("role", "grant-permission", "reader", "--prefix", "read", "app/")
    cluster.etcdctl("user", "add", "ann:password")
    cluster.etcdctl("user", "grant-role", "ann", "reader")
    cluster.etcdctl("put", "app/a", "1")
    equal(cluster.etcdctl("get", "app/a", user="ann:password"), "app/a\n1\n")
    for user, words, error in [("ann:password", ["put", "app/a", "2"], "permission denied"),
                               ("ann:password", ["get", "other"], "permission denied"),
                               ("ann:wrong", ["get", "app/a"], "authentication failed"),
                               ("", ["get", "app/a"], "user name is empty")]:
        done = cluster.try_etcdctl(*words, user=user)
        expect(done.returncode and error in done.stderr, f"{user} {words}: {done}")


def through_kill(cluster):
    leader = cluster.etcd_leader()
    survivor = next(node for node in cluster.nodes if node is not leader)
    lease = cluster.etcdctl("lease", "grant", 600).split()[1]
    before = cluster.etcdctl_json("put", "ctl/a", "1", "--lease", lease)["header"]["revision"]
    watch = cluster.etcdctl_command("watch", "--prefix", "ctl/", "--rev", before)

    def expect_event(*lines):
        for line in lines:
            expect_line(watcher, line)

    with cluster.running(watch) as watcher:
        expect_event("PUT", "ctl/a", "1")
        leader.kill9()
        cluster.wait_serving()
        swap = 'value("ctl/a") = "1"\n\nput ctl/b 2\n\nput ctl/b wrong\n\n'
        equal(cluster.etcdctl("txn", text=swap, at=survivor), "SUCCESS\n\nOK\n")
        expect_event("PUT", "ctl/b", "2")
        cluster.etcdctl("lease", "revoke", lease, at=survivor)
        expect_event("DELETE", "ctl/a", "")
    equal(cluster.etcdctl("lock", "ctl-lock", "echo", "held", at=survivor), "held\n")
    leader.start()
    cluster.wait_serving()
    equal(cluster.etcdctl("get", "--prefix", "ctl/", at=leader), "ctl/b\n2\n")
    equal(cluster.etcdctl("get", "--prefix", "ctl/", "--rev", before, at=leader), "ctl/a\n1\n")


def go_through_kill(cluster):
    with cluster.running([program("client"), "survive"]) as go:
        expect_line(go, "running")
        cluster.etcd_leader().kill9()
        print(f"    the Go client: {finish(go, os.linesep)}")


def expiry(cluster):
    lease = cluster.etcdctl("lease", "grant", 600).split()[1]
    with cluster.running(cluster.etcdctl_command("lock", "--ttl", 2, "abandoned")) as holder:
        read_line(holder)
    equal(cluster.etcdctl("lock", "abandoned", "echo", "taken"), "taken\n")
    expect("remaining" in cluster.etcdctl("lease", "timetolive", lease), "the long lease ended")


def gateway(cluster):
    login = {"name": "root", "password": "secret"}
    headers = {"Authorization": cluster.post("/v3/auth/authenticate", login)[1]["token"]}

    def post(path, body):
        return cluster.post(f"/v3/{path}", body, headers=headers)

    key = b64(b"json/\x00\xff")
    revision = post("kv/put", {"key": key, "value": b64("1")})[1]["header"]["revision"]
    stored = {"key": key, "value": b64("1"), "create_revision": revision,
              "mod_revision": revision, "version": "1"}
    equal(post("kv/range", {"key": key})[1]["kvs"], [stored])
    txn = {"compare": [{"key": key, "target": "VERSION", "version": 1}],
           "success": [{"request_range": {"key": key}}]}
    equal(post("kv/txn", txn)[1]["responses"][0]["response_range"]["kvs"], [stored])
    with contextlib.closing(cluster.http()) as connection:
        create = {"create_request": {"key": key, "start_revision": revision}}
        connection.request("POST", "/v3/watch", json.dumps(create), headers)
        stream = connection.getresponse()
        equal(json.loads(stream.readline())["result"]["created"], True)
        equal(json.loads(stream.readline())["result"]["events"], [{"kv": stored}])
    nested = b'{"success":[{"request_txn":' * 10_000 + b"{}" + b"}]}" * 10_000
    for path, body in [("kv/put", {}), ("kv/put", b'{"key":'), ("kv/put", {"key": "not base64!"}),
                       ("kv/put", {"key": key, "value": b64("x" * 1_600_000)}), ("kv/txn", nested)]:
        status, error = post(path, body)
        expect((status, error["code"]) == (400, 3), f"{body!s:.60}: {status} {error}")
    equal(post("kv/range", {"key": key})[1]["kvs"], [stored])


def limits(cluster):
    with cluster.running([program("client"), "limits"]) as go:
        finish(go)


def health(cluster):
    with cluster.running([program("client"), "health"], user="") as go:
        finish(go)


CASES = [
    ("a user gets only the key ranges of its roles", users),
    ("KV, Txn, watch, lease and lock survive a kill -9 of the leader", through_kill),
    ("the Go client goes on through a kill -9 of the leader", go_through_kill),
    ("the lock of a killed client ends with its lease", expiry),
    ("the JSON gateway serves requests and refuses bad ones", gateway),
    ("oversized, malformed and deeply nested requests get errors", limits),
    ("grpc.health answers without a login", health),
]


def main(suite):
    with EtcdApiCluster(suite.dir, flags=["--memory", "256MB"], tls=True) as cluster:
        cluster.etcdctl_program = "etcdctl"
        cluster.start()
        cluster.enable_auth()
        for claim, case in suite.selected(CASES):
            with suite.case(claim):
                cluster.make_whole()
                cluster.wait_serving()
                case(cluster)


if __name__ == "__main__":
    run("etcd", main)
