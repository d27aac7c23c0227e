#!/usr/bin/env python3
"""The storage of a keyspace with model=etcd, on real processes: backups, snapshots, accepted
losses, replicas that catch up or move, encryption, memory and disk space."""

import base64
import contextlib
import os
import re
import shutil
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from lib.cluster import LONG_ELECTION_TIMEOUT, Node, run_limited
from lib.etcd import EtcdApiCluster, b64
from lib.interceptor import Interceptor
from lib.report import Failed, expect, run_cases, wait_until

JUMP = 2**32
MIB = 2**20
ALL = {"key": b64("\0"), "range_end": b64("\0")}
SECRET = b"a-value-that-no-file-may-show"


def equal(got, wanted, what=""):
    expect(got == wanted, f"{what}: {got!s:.300}, not {wanted!s:.300}")


def call(cluster, path, body, at=None):
    """The reply of a request that may be repeated. It waits for a leader and for room."""

    def answer():
        status, reply = cluster.post(f"/v3/{path}", body, at)
        expect(status in (200, 429, 503), f"{path}: {status} {reply}")
        return status == 200 and reply

    return wait_until(answer, f"{path} is answered")


def put(cluster, key, value, at=None, **more):
    reply = call(cluster, "kv/put", {"key": b64(key), "value": b64(value), **more}, at)
    return int(reply["header"]["revision"])


def revision(cluster):
    return int(call(cluster, "kv/range", {"key": b64("none")})["header"]["revision"])


def rows(cluster):
    return call(cluster, "kv/range", ALL).get("kvs", [])


def fill(cluster, count, size, keys=None, at=None):
    def one(i):
        put(cluster, f"k{i % (keys or count):05}", SECRET + os.urandom(size), at)

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(one, range(count)))


def local_hash(cluster, node, at_revision):
    """A node that is behind would ask the leader, so the others are paused."""
    others = [other for other in cluster.nodes if other is not node and other.serving()]
    for other in others:
        other.pause()
    status, reply = cluster.post("/v3/maintenance/hashkv", {"revision": at_revision}, node)
    for other in others:
        other.resume()
    return status == 200 and reply["hash"]


def expect_equal_replicas(cluster, nodes):
    now = revision(cluster)
    hashes = {
        wait_until(
            lambda n=node: local_hash(cluster, n, now),
            f"node {node.id} has revision {now}",
            every=1,
        )
        for node in nodes
    }
    equal(len(hashes), 1, "different hashes")


def populate(cluster):
    """Keys of every kind: overwritten, deleted, long, binary, leased. Returns rows and revision."""
    call(cluster, "lease/grant", {"ID": 7, "TTL": 3600})
    fill(cluster, 120, 30_000, keys=100)
    put(cluster, "leased", "v", lease=7)
    put(cluster, b"\0\xff", "")
    call(cluster, "kv/deleterange", {"key": b64("k00001")})
    return rows(cluster), revision(cluster)


def expect_restored(cluster, wanted, old_revision):
    equal(rows(cluster), wanted, "rows")
    restored = revision(cluster)
    expect(restored >= old_revision + JUMP, f"revision {restored} follows {old_revision}")
    status, error = cluster.post("/v3/kv/range", {**ALL, "revision": old_revision})
    expect(status == 400 and "compacted" in error["message"], f"an old revision: {error}")
    lease = call(cluster, "lease/timetolive", {"ID": 7, "keys": True})
    equal((lease["grantedTTL"], lease["keys"]), ("3600", [b64("leased")]), "lease")
    equal(put(cluster, "k00000", "new"), restored + 1, "next revision")


def refusal(cluster, *words):
    try:
        output = cluster.quorate(*words)
    except Failed as failed:
        return str(failed)
    raise Failed(f"quorate {' '.join(words)} succeeded: {output}")


def backup(directory):
    place = os.path.join(directory, "backup")
    with EtcdApiCluster(
        os.path.join(directory, "source"), 1, settings=["replicas=1", "history-revisions=100000"]
    ) as source:
        source.start()
        source.make_keyspace("empty", "model=etcd", "replicas=1")
        wanted, old_revision = populate(source)
        source.quorate("backup", place)
    with EtcdApiCluster(os.path.join(directory, "target")) as target:
        for node in target.nodes:
            node.start()
        target.wait_ready()
        target.quorate("restore", place)
        expect_restored(target, wanted, old_revision)
        keyspaces = {k["name"]: k for k in target.ask("/v1/keyspaces")["keyspaces"]}
        equal(str(keyspaces["etcd"]["history-revisions"]), "100000", "setting")
        equal(keyspaces["empty"]["model"], "etcd", "model")
        expect("holds keys" in refusal(target, "restore", place, "etcd"), "a second restore")


def snapshot_at_survivor(directory):
    path = Path(directory, "survivor.db")
    with EtcdApiCluster(os.path.join(directory, "survivor"), tls=True) as source:
        source.start()
        wanted, old_revision = populate(source)
        source.enable_auth()
        survivor = source.etcd_leader()
        for node in source.nodes:
            if node is not survivor:
                node.kill9()
        source.etcdctl("snapshot", "save", path, at=survivor)
    with EtcdApiCluster(os.path.join(directory, "successor"), 1) as target:
        target.node(1).start()
        target.wait_ready()
        target.quorate("restore", str(path))
        listed = {k["name"]: k for k in target.ask("/v1/keyspaces")["keyspaces"]}
        expect(listed["etcd"]["auth"] == "required", "the restore has dropped auth=required")
        target.quorate("ks", "set", "etcd", "auth=optional")
        expect_restored(target, wanted, old_revision)


def restore_beside_first_client(directory):
    path = Path(directory, "overtaken.db")
    with EtcdApiCluster(os.path.join(directory, "before"), 1) as source:
        source.start()
        wanted, old_revision = populate(source)
        source.etcdctl("snapshot", "save", path)
    with EtcdApiCluster(os.path.join(directory, "overtaken"), 1) as target:
        target.node(1).start()
        target.wait_ready()
        overtaken = []

        def let_client_go_first(request):
            if (request.command, request.path.partition("?")[0]) == ("POST", "/v1/keyspaces"):
                wait_until(lambda: target.post("/v3/kv/range", ALL)[0] == 200, "a client reads")
                overtaken.append(request.path)

        with Interceptor(target.node(1).admin_port, let_client_go_first) as proxy:
            done = run_limited([target.binary, "restore", str(path), "--node", proxy.address])
        expect(done.returncode == 0 and "EXISTS" not in done.stderr, done.stderr)
        expect(overtaken, "the restore did not try to create the keyspace")
        expect_restored(target, wanted, old_revision)


def snapshot(directory):
    path = Path(directory, "snapshot.db")
    with EtcdApiCluster(os.path.join(directory, "saved")) as source:
        source.start()
        wanted, old_revision = populate(source)
        leader = source.etcd_leader()
        source.etcdctl(
            "snapshot", "save", path, at=next(n for n in source.nodes if n is not leader)
        )
    good = path.read_bytes()
    with EtcdApiCluster(os.path.join(directory, "restored"), 1) as target:
        target.node(1).start()
        target.wait_ready()
        for damaged, words in [
            (good[:-600], "damaged"),
            (good[:-1] + bytes([good[-1] ^ 1]), "SHA-256"),
            (good[:9000] + bytes([good[9000] ^ 1]) + good[9001:], "damaged"),
            (bytes(4096), "quorate import"),
        ]:
            path.write_bytes(damaged)
            expect(words in refusal(target, "restore", str(path)), f"no word of {words}")
        path.write_bytes(good)
        expect("model=redis" in refusal(target, "restore", str(path), "default"), "another model")
        with ThreadPoolExecutor(1) as pool:
            restored = pool.submit(target.quorate, "restore", str(path))
            while not restored.done():
                count = target.post("/v3/kv/range", {**ALL, "count_only": True})[1].get("count")
                expect(count in (None, str(len(wanted))), f"a client sees only {count} keys")
            restored.result()
        expect_restored(target, wanted, old_revision)
        expect("written to" in refusal(target, "restore", str(path)), "a second restore")


def lost_log(directory):
    with EtcdApiCluster(os.path.join(directory, "alone"), 1) as cluster:
        cluster.start()
        node = cluster.node(1)
        put(cluster, "kept", "v")
        node.terminate()
        cluster.start()
        told = put(cluster, "lost", "v")
        node.kill9()
        shutil.rmtree(os.path.join(node.dir, "wal"))
        Path(node.dir, "accept-loss").touch()
        cluster.start()
        equal(put(cluster, "new", "v"), told + JUMP, "revision")
        equal([base64.b64decode(row["key"]) for row in rows(cluster)], [b"kept", b"new"], "keys")
        node.kill9()
        cluster.start()
        equal(put(cluster, "new", "w"), told + JUMP + 1, "revision after another start")


def lost_log_and_crash(directory):
    """The node stops at its first write to the log, then at its second, and so on."""
    with EtcdApiCluster(os.path.join(directory, "crashing"), 1) as cluster:
        cluster.start()
        node = cluster.node(1)
        accepted = Path(node.dir, "accept-loss")
        put(cluster, "kept", "v")
        node.terminate()
        cluster.start()
        told = put(cluster, "lost", "v")
        node.kill9()
        shutil.rmtree(os.path.join(node.dir, "wal"))
        accepted.touch()
        failing = 0
        while accepted.exists():
            failing += 1
            node.start(QUORATE_FAIL_SYNC_AT=str(failing))
            wait_until(lambda: not node.alive() or not accepted.exists(), "a start or a stop")
            node.kill9()
        cluster.start()
        revision = put(cluster, "new", "v")
        expect(revision >= told + JUMP, f"revision {revision} follows {told}")


def lost_memory(directory):
    with EtcdApiCluster(
        os.path.join(directory, "memory"), settings=["durability=memory"]
    ) as cluster:
        cluster.start()
        group = next(g["id"] for g in cluster.ask("/v1/groups")["groups"] if g["id"] > 2)
        fill(cluster, 50, 10)
        told = revision(cluster)
        cluster.kill_all()
        for node in cluster.nodes:
            node.start()

        def recovered():
            with contextlib.suppress(Failed):
                return cluster.quorate("group", "recover", str(group), "--accept-loss")
            return None

        wait_until(recovered, "the group is recovered", every=0.2)
        after = put(cluster, "new", "v")
        expect(JUMP < after <= told + JUMP + 3, f"revision {after} after {told}")
        wait_until(lambda: all(f"replica healed part={group} " in node.log_since_start()
                               for node in cluster.nodes), "every replica may vote again")
        cluster.etcd_leader().kill9()
        expect(put(cluster, "new", "w") < 2 * JUMP, "the next leader raised the revision again")


def encrypted_with_short_log(directory, name, *more_flags):
    key = Path(directory, "master-key")
    key.touch(0o600)
    key.write_text(os.urandom(32).hex())
    flags = "--value-max 256KB --log-keep 1MB --checkpoint-dirty 1MB --wal-segment 2MB".split()
    return EtcdApiCluster(
        os.path.join(directory, name), flags=["--master-key-file", str(key), *flags, *more_flags]
    )


def log_holders(node):
    line = r'^quorate_wal_retained_for{group="\d+",node="(\d+)"} 1$'
    return {int(holder) for holder in re.findall(line, node.metrics(), re.M)}


def catch_up(directory):
    with encrypted_with_short_log(directory, "catch-up", *LONG_ELECTION_TIMEOUT) as cluster:
        cluster.start()
        fill(cluster, 350, 200_000)

        def term():
            return call(cluster, "kv/range", {"key": b64("none")})["header"]["raft_term"]

        def outage_under_one_leader(stop, resume):
            """Only the leader retains its log, so an outage with an election proves nothing."""
            expect_equal_replicas(cluster, cluster.nodes)
            began, leader = term(), cluster.etcd_leader()
            behind = next(node for node in cluster.nodes if node is not leader)
            wait_until(lambda: not leader.metric("wal_retained_bytes"), "nothing is retained")
            read = leader.metric("wal_entries_read_total")
            sent = leader.metric("snapshots_sent_total")
            stop(behind)
            fill(cluster, 250, 200_000, keys=50, at=leader)
            retained = leader.metric("wal_retained_bytes")
            holders = log_holders(leader)
            resume(behind)
            fill(cluster, 50, 200_000, keys=50, at=leader)
            wait_until(lambda: not leader.metric("wal_retained_bytes"), "the log is recycled")
            if term() != began:
                return False
            expect(retained > 8 * MIB, f"only {retained} bytes of log were retained")
            expect(behind.id in holders, f"the log was retained for {holders}, not {behind.id}")
            wait_until(lambda: not log_holders(leader), "no follower holds the log")
            equal(leader.metric("snapshots_sent_total"), sent, "snapshots")
            expect(leader.metric("wal_entries_read_total") > read, "no entry was read from disk")
            return True

        for outage in [(Node.pause, Node.resume), (Node.kill9, Node.start)]:
            wait_until(lambda o=outage: outage_under_one_leader(*o), "a leader outlasts the outage")
        expect_equal_replicas(cluster, cluster.nodes)


def replicas(directory):
    with encrypted_with_short_log(directory, "cluster") as cluster:
        cluster.start()
        call(cluster, "lease/grant", {"ID": 7, "TTL": 3600})
        first = put(cluster, "leased", "v", lease=7)
        leader = cluster.etcd_leader()
        behind = next(node for node in cluster.nodes if node is not leader)
        behind.kill9()
        fill(cluster, 200, 100_000, keys=50, at=leader)
        behind.start()
        fill(cluster, 20, 100_000, keys=50, at=leader)
        cluster.wait_ready()
        wait_until(lambda: behind.metric("snapshots_installed_total"), "a snapshot is installed")
        expect_equal_replicas(cluster, cluster.nodes)

        joined = cluster.add_node().start()
        cluster.wait_ready()
        cluster.drain(leader.id)
        wait_until(
            lambda: any(
                n["id"] == leader.id and n["state"] == "drained"
                for n in cluster.ask("/v1/nodes")["nodes"]
            ),
            "the node is drained",
            every=0.2,
        )
        leader.kill9()
        expect_equal_replicas(cluster, [node for node in cluster.nodes if node is not leader])
        old = call(cluster, "kv/range", {**ALL, "revision": first, "serializable": True}, joined)
        equal([row["key"] for row in old["kvs"]], [b64("leased")], "history on the new replica")
        call(cluster, "lease/revoke", {"ID": 7})
        equal(call(cluster, "kv/range", {**ALL, "count_only": True})["count"], "50", "keys")
        cluster.kill_all()
        for node in cluster.nodes:
            for path in Path(node.dir).rglob("*"):
                expect(
                    not path.is_file() or SECRET not in path.read_bytes(),
                    f"{path} is not encrypted",
                )


def outage(directory):
    with EtcdApiCluster(os.path.join(directory, "outage"), 1) as cluster:
        cluster.start()
        node = cluster.node(1)
        for lease, stop, go_on in [(1, node.pause, node.resume), (2, node.kill9, cluster.start)]:
            call(cluster, "lease/grant", {"ID": lease, "TTL": 3})
            put(cluster, "held", "v", lease=lease)
            stop()
            time.sleep(4)  # the outage, which outlasts the lease
            go_on()
            put(cluster, "other", "v")
            renewed = call(cluster, "lease/keepalive", {"ID": lease})["result"]
            equal(renewed.get("TTL"), "3", "the renewal after the outage")
            wait_until(lambda: len(rows(cluster)) == 1, "the lease ends without renewals")


def store_bytes(node):
    total = 0
    for path in Path(node.dir, "store").rglob("*.sst"):
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_size
    return total


def space(directory):
    with EtcdApiCluster(os.path.join(directory, "space"), 1, ["--memory", "256MB"]) as cluster:
        cluster.start()
        node = cluster.node(1)
        fill(cluster, 2000, 250_000, keys=100)
        for old in range(2, 2000, 5):
            call(cluster, "kv/range", {"key": b64(f"k{old % 100:05}"), "revision": old})
        peak = node.memory_kb("VmHWM") // 1024
        print(f"    500 MB of history: {peak} MiB resident, {store_bytes(node) // MIB} MiB stored")
        expect(peak < 256, f"{peak} MiB are resident")
        expect(store_bytes(node) > 350 * MIB, "the history is not on disk")
        wanted = rows(cluster)
        call(cluster, "kv/compaction", {"revision": revision(cluster), "physical": True})
        wait_until(
            lambda: store_bytes(node) < 60 * MIB,
            lambda: f"{store_bytes(node) // MIB} MiB become less than 60",
            every=0.2,
        )
        node.kill9()
        cluster.start()
        equal(rows(cluster), wanted, "rows")


def redis(directory):
    with EtcdApiCluster(os.path.join(directory, "redis"), 1) as cluster:
        cluster.start()
        client = cluster.node(1).client()
        client.must("AUTH", "etcd", "-")
        for words in (["LPUSH", "l", "v"], ["WATCH", "k"], ["FLUSHALL"], ["EVAL", "return 1", 0]):
            reply = client.call(*words)
            expect("model=etcd" in str(reply), f"{words}: {reply}")
        equal(revision(cluster), 1, "revision")


if __name__ == "__main__":
    run_cases(
        "etcd-storage",
        [
            ("a backup restores keys, versions and leases, above all earlier revisions", backup),
            (
                "a file from etcdctl snapshot save is restored, and a damaged one is refused",
                snapshot,
            ),
            ("an accepted loss of the only log raises the revision once", lost_log),
            ("a crash right after an accepted loss does not lose the raise", lost_log_and_crash),
            ("an accepted loss with durability=memory raises the revision once", lost_memory),
            ("a client creates the keyspace just before a restore", restore_beside_first_client),
            ("a lone survivor saves a snapshot", snapshot_at_survivor),
            ("encrypted replicas catch up by snapshot and move, with history and leases", replicas),
            ("a follower of a large keyspace catches up from the log on disk", catch_up),
            ("the holder of a lease can renew it after an outage", outage),
            (
                "history beyond --memory stays on disk, and its space returns after a compaction",
                space,
            ),
            ("a Redis command that does not apply gets an error", redis),
        ],
    )
