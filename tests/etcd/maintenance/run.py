#!/usr/bin/env python3
"""The Cluster and Maintenance services, the health routes, and how Quorate's own tools and
settings treat an etcd keyspace."""
import base64
import contextlib
import hmac
import json
import os
import re
import sys
import time
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.etcd import EtcdApiCluster, b64, expect_line
from lib.report import Failed, expect, run, wait_until

JWT_SECRET = b"a secret of at least thirty-two bytes"


def equal(got, wanted):
    expect(got == wanted, f"{got!r}, not {wanted!r}")


def get(cluster, path, at=None, headers=None):
    with contextlib.closing(cluster.http(at)) as connection:
        connection.request("GET", path, headers=headers or {})
        reply = connection.getresponse()
        return reply.status, reply.read().decode()


def members(cluster, at=None):
    listed = cluster.etcdctl_json("member", "list", at=at)["members"]
    return {member["ID"]: member.get("clientURLs") for member in listed}


def refused(cluster, words, *claims):
    done = cluster.try_etcdctl(*words, at=cluster.node(1))
    expect(done.returncode and all(claim in done.stderr for claim in claims), f"{done}")


def member_list(cluster):
    for node in cluster.nodes:
        equal(members(cluster, node), {n.id: [cluster.endpoint(n)] for n in cluster.nodes})
    refused(cluster, ["member", "add", "x", "--peer-urls=http://127.0.0.1:1"], "quorate start")
    refused(cluster, ["member", "update", "1", "--peer-urls=http://127.0.0.1:1"], "quorate start")
    refused(cluster, ["member", "promote", "1"], "quorate status")
    refused(cluster, ["member", "remove", "63"], "member not found")
    refused(cluster, ["downgrade", "enable", "3.6"], "quorate version")


def move_leader(cluster):
    cluster.quorate("rebalance", "pause")
    leader = cluster.etcd_leader()
    target = next(node for node in cluster.nodes if node is not leader)
    equal(cluster.post("/v3/maintenance/transfer-leadership", {"targetID": target.id}, leader)[0],
          200)
    equal(cluster.etcd_leader().id, target.id)
    reply = cluster.post("/v3/maintenance/transfer-leadership", {"targetID": 99})[1]
    equal(reply["message"], "etcdserver: bad leader transferee")
    cluster.quorate("rebalance", "resume")


def hashes(cluster):
    def of_all(revision):
        for node in cluster.nodes:  # raises each endpoint's floor
            cluster.etcdctl("get", "h", at=node)
        rows = cluster.etcdctl_json("endpoint", "hashkv", "--rev", revision)
        found = {row["HashKV"]["hash"] for row in rows}
        expect(len(rows) == 3 and len(found) == 1, f"the replicas differ: {rows}")
        return found.pop()

    first = cluster.etcdctl_json("put", "h", "1")["header"]["revision"]
    before = of_all(first)
    cluster.etcdctl("put", "h", "2")
    equal(of_all(first), before)
    expect(of_all(first + 1) != before, "another value has the same hash")
    cluster.etcdctl("compact", "--physical", first + 1)
    cluster.etcdctl("defrag")
    refused(cluster, ["endpoint", "hashkv", "--rev", first], "has been compacted")
    equal(cluster.etcdctl("get", "h"), "h\n2\n")


def alarms(cluster):
    equal(get(cluster, "/health"), (200, '{"health":"true","reason":""}'))
    cluster.post("/v3/maintenance/alarm", {"action": "ACTIVATE", "memberID": 2, "alarm": "NOSPACE"})
    equal(cluster.etcdctl("alarm", "list").split(), ["memberID:2", "alarm:NOSPACE"])
    refused(cluster, ["put", "a", "1"], "database space exceeded")
    equal(get(cluster, "/health"), (503, '{"health":"false","reason":"ALARM NOSPACE"}'))
    equal(get(cluster, "/health?exclude=NOSPACE")[0], 200)
    equal(get(cluster, "/health?exclude=CORRUPT&exclude=NO%53PACE")[0], 200)
    cluster.etcdctl("alarm", "disarm")
    cluster.etcdctl("put", "a", "1")
    equal(cluster.post("/v3/maintenance/alarm", {"action": 7})[0], 400)


def reports(cluster):
    """Every view has the numbers that etcdctl sees."""
    lease = cluster.etcdctl("lease", "grant", 600).split()[1]
    revision = cluster.etcdctl_json("put", "r", "1", "--lease", lease)["header"]["revision"]
    cluster.etcdctl("compact", revision)
    keys = cluster.etcdctl_json("get", "--prefix", "")["count"]
    wanted = {"revision": revision, "compacted": revision, "keys": keys, "leases": 1, "watchers": 1}
    endpoints = cluster.endpoints().replace("http://", "")
    node = cluster.node(2)
    with cluster.running(cluster.etcdctl_command("watch", "r", "--rev", revision), node) as watcher:
        expect_line(watcher, "PUT")
        row = ["etcd", *map(str, wanted.values()), endpoints]
        wait_until(lambda: row in map(str.split, cluster.quorate("status").splitlines()),
                   lambda: f"status has {row}: {cluster.quorate('status')}")
        shown = dict(line.split(None, 1) for line in
                     cluster.quorate("ks", "show", "etcd").splitlines())
        equal({name: int(shown[name]) for name in wanted}, wanted)
        wait_until(lambda: [k["etcd"] for k in (node.ask("/v1/survey") or {}).get("keyspaces", [])
                            if "etcd" in k] == [wanted | {"endpoints": endpoints}],
                   "the page's document has the same")
        metrics = get(cluster, "/metrics", node)[1]
    for line in (f'quorate_etcd_revision{{keyspace="etcd"}} {revision}', "etcd_server_has_leader 1",
                 "etcd_debugging_mvcc_watcher_total 1", f"etcd_debugging_mvcc_keys_total {keys}"):
        expect(line in metrics.splitlines(), f"/metrics lacks {line}")
    explained = cluster.quorate("explain", "etcd")
    expect("model etcd" in explained and "disks of 2 of 3" in explained, explained)
    listed = [line.split() for line in cluster.quorate("ks", "list").splitlines()]
    equal(listed[-1][-4:], ["linearizable", "disk", "-", "etcd"])
    expect("merged" not in cluster.quorate("price", "etcd"),
           "price describes an eventual keyspace")
    try:
        cluster.quorate("export", f"{cluster.node(1).dir}.rdb", "etcd")
    except Failed as refusal:
        expect("model=etcd" in str(refusal), str(refusal))
    else:
        raise Failed("the keyspace is exported")
    equal(json.loads(get(cluster, "/version")[1])["etcdserver"], "3.7.0")


def probes(cluster):
    node = cluster.node(1)
    equal(get(cluster, "/readyz", node), (200, "ok\n"))
    equal(get(cluster, "/readyz/nothing", node)[0], 404)
    cluster.node(2).kill9()
    cluster.node(3).kill9()
    wait_until(lambda: get(cluster, "/health", node)[0] == 503, "/health fails without a quorum")
    status, text = get(cluster, "/readyz", node)
    expect(status == 503 and "[-]linearizable_read" in text and text.count("[-]") == 1, text)
    for path in "/livez", "/health?serializable=true", "/readyz?exclude=linearizable_read":
        equal((path, get(cluster, path, node)[0]), (path, 200))
    node.terminate()
    node.start()
    wait_until(lambda: node.ask("/v1/groups"), "the node has started")
    wait_until(lambda: get(cluster, "/health?serializable=true", node)[0] == 200,
               "a node that has started without a quorum serves local reads")
    equal(get(cluster, "/livez", node)[0], 200)


def total(cluster, node, pattern):
    """The sum of the series that begin with the pattern."""
    values = re.findall(rf"^{pattern}\S* (\S+)$", get(cluster, "/metrics", node)[1], re.M)
    expect(values, f"/metrics has no {pattern}")
    return sum(map(float, values))


def standard_metrics(cluster):
    leader = cluster.etcd_leader()
    node, other = (n for n in cluster.nodes if n is not leader)
    growing = ["etcd_server_leader_changes_seen_total", "etcd_server_proposals_applied_total",
               "etcd_server_proposals_committed_total", "etcd_mvcc_db_total_size_in_use_in_bytes",
               "etcd_disk_wal_fsync_duration_seconds_count",
               "etcd_network_client_grpc_sent_bytes_total",
               "etcd_network_client_grpc_received_bytes_total",
               "etcd_network_peer_received_bytes_total",
               f'etcd_network_peer_sent_bytes_total{{To="{other.id}"',
               f'etcd_network_peer_round_trip_time_seconds_count{{To="{other.id}"',
               f'etcd_network_peer_sent_failures_total{{To="{leader.id}"',
               'grpc_server_started_total{grpc_type="unary"',
               'grpc_server_handled_total{grpc_type="unary"']
    before = {name: total(cluster, node, name) for name in growing}
    leader.kill9()
    wait_until(lambda: cluster.post("/v3/kv/put", {"key": b64("k")}, node)[0] == 200, "a put")
    for name in growing:
        wait_until(lambda name=name: total(cluster, node, name) > before[name], f"{name} grows")
    wait_until(lambda: total(cluster, node, "etcd_disk_backend_commit_duration_seconds_count"),
               "a checkpoint is timed", every=1)
    expect(total(cluster, node, "etcd_server_quota_backend_bytes") > 2**20, "no room on the disk")
    failed = total(cluster, node, "etcd_server_proposals_failed_total")
    other.kill9()
    equal(cluster.post("/v3/kv/put", {"key": b64("k")}, node)[0], 503)
    equal(total(cluster, node, "etcd_server_proposals_failed_total"), failed + 1)


def lease_through_outages(cluster):
    def remaining():
        reply = wait_until(lambda: cluster.post("/v3/lease/timetolive", lease)[1].get("TTL"), "TTL")
        return int(reply)

    outage = 8
    lease = {"ID": cluster.post("/v3/lease/grant", {"TTL": 3000})[1]["ID"]}
    wait_until(lambda: remaining() <= 2995, "the lease ages", every=0.5)
    for victims in cluster.nodes[1:], cluster.nodes:
        began, before = time.monotonic(), remaining()
        for node in victims:
            node.kill9()
        time.sleep(outage)
        for node in victims:
            node.start()
        cluster.wait_serving()
        cluster.etcdctl("put", "k", "v")
        lost = before - remaining()
        expect(-2 <= lost <= time.monotonic() - began - outage + 2, f"the lease lost {lost} s")


def replace_member(cluster):
    revision = cluster.etcdctl_json("put", "m", "1")["header"]["revision"]
    new = cluster.add_node()
    new.start()
    wait_until(lambda: members(cluster, cluster.node(1)).get(new.id) == [cluster.endpoint(new)],
               "the new node is a member")
    wait_until(lambda: re.search(rf"^{new.id} +up", cluster.quorate("status"), re.M),
               "the new node can take replicas")
    cluster.etcdctl("member", "remove", 3, at=cluster.node(1))
    equal(sorted(members(cluster, new)), [1, 2, new.id])
    wait_until(lambda: re.search(r"^3 +drained", cluster.quorate("status"), re.M),
               "node 3 is drained")
    for node in new, cluster.node(3):  # the second has no replica now
        reply = cluster.post("/v3/kv/range", {"key": b64("m"), "serializable": True}, node)[1]
        equal(int(reply["kvs"][0]["mod_revision"]), revision)


def basic(login):
    return f"Basic {b64(login)}"


def jwt(user, secret=JWT_SECRET):
    def encode(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=")

    claims = {"sub": user, "exp": int(time.time()) + 3600}
    text = b".".join(encode(json.dumps(part).encode()) for part in ({"alg": "HS256"}, claims))
    return f"Bearer {text.decode()}.{encode(hmac.digest(secret, text, 'sha256')).decode()}"


def metrics_need_a_login(cluster):
    """Node 3 is drained. At level 4 it may still change users and roles."""
    cluster.etcdctl("user", "add", "root:secret", at=cluster.node(1))
    cluster.etcdctl("role", "add", "r", at=cluster.node(3))
    cluster.etcdctl("user", "grant-role", "root", "root", at=cluster.node(1))
    cluster.etcdctl("auth", "enable", at=cluster.node(1))
    root = {"name": "root", "password": "secret"}
    token = cluster.post("/v3/auth/authenticate", root)[1]["token"]
    for name, rule in ("prometheus", "+admin.metrics"), ("app", "+get"):
        with cluster.node(1).client() as client:
            client.must("AUTH", "root", "secret")
            client.must("ACL", "SETUSER", name, "on", ">secret", rule)
    for login, wanted in (("", 400), (token, 200), (f"Bearer {token}", 200),
                          (basic("root:secret"), 200), (basic("prometheus:secret"), 200),
                          (basic("app:secret"), 403), (basic("root:wrong"), 401), ("Basic !", 401),
                          (jwt("prometheus"), 200), (jwt("app"), 403),
                          (jwt("root", b"forged"), 401)):
        status, text = get(cluster, "/metrics", headers={"Authorization": login} if login else {})
        equal((login, status, "quorate_up" in text), (login, wanted, wanted == 200))
    equal(get(cluster, "/readyz"), (200, "ok\n"))


CASES = [
    ("MemberList has the real nodes, and other changes name the command to use", member_list),
    ("MoveLeader transfers the leadership", move_leader),
    ("HashKV agrees between replicas and follows the data", hashes),
    ("the NOSPACE alarm refuses puts and fails /health until it is disarmed", alarms),
    ("status, ks, explain, the page and the metrics report the keyspace", reports),
    ("without a quorum a node is live but not ready", probes),
    ("the series of etcd's alerts follow writes and failures", standard_metrics),
    ("a lease neither loses nor gains the time of an outage", lease_through_outages),
    ("a node that joins becomes a member, and MemberRemove drains one", replace_member),
    ("/metrics needs a login once authentication is on", metrics_need_a_login),
]


def main(suite):
    key = Path(suite.dir, "jwt-key")
    key.write_bytes(JWT_SECRET)
    key.chmod(0o600)
    flags = ["--memory", "256MB", "--checkpoint-every", "5s", "--jwt-key-file", str(key)]
    with EtcdApiCluster(suite.dir, flags=flags) as cluster:
        cluster.start()
        for claim, case in CASES:
            with suite.case(claim):
                for node in cluster.nodes:
                    if not node.serving():
                        node.start()
                cluster.wait_serving()
                case(cluster)


if __name__ == "__main__":
    run("etcd-maintenance", main)
