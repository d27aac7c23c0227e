"""Backups beside lost data, and with lost keys."""

import json
import re
from pathlib import Path

from common import command, key_flags, redis, started

from lib.cluster import run_limited
from lib.interceptor import Interceptor
from lib.patience import administer
from lib.report import expect, wait_until
from lib.s3 import KIB, MIB, S3Cluster, data, fill, names, upload_parts, verify
from lib.topics import equal, segment_files
from lib.topics import fill as fill_topic


def manifest(path):
    return json.loads(Path(path, "manifest.json").read_text(encoding="ascii"))["manifest"]


def lost_partition(directory):
    with started(directory, 3, tls=True, users=True) as c:
        c.create_topic("scratch", 1, 1)
        c.create_topic("events")
        c.produce("events", 0, ["a"])
        c.commit("readers", "events", {0: 1})
        c.make_keyspace("single", "replicas=1", "partitions=hash:6")
        c.partition_leader("scratch").kill9()
        for name, *flags in (
            ("with", "--include", "default", "--include", "topic:e*"),
            ("without", "--exclude", "topic:scratch,single"),
        ):
            command(c, "backup", f"{directory}/{name}", *flags, says=["the selected keyspaces"])
            held = {k["name"] for k in manifest(f"{directory}/{name}")["keyspaces"]}
            equal(held, {"default", "topic:events", "kafka:coordinator"})
        path = f"{directory}/rest"
        command(c, "backup", path, "--include", "events", status=1, says=["matches no keyspace"])
        missing = ["topic:scratch, partition 0: all offsets", "missing from single: slots "]
        command(c, "backup", path, "--skip-damaged", status=3, says=missing)
        equal(manifest(path)["format"], 9)
        command(c, "backup", "verify", path, "--rehearse", status=3, says=missing)
    with started(f"{directory}/target", users=True) as c:
        command(c, "restore", path, "--accept-risk", says=missing)
        equal(len(c.consume("events")), 1)


def recorded_map(c):
    return {path: (200, json.dumps(c.ask(path)).encode())
            for path in ("/v1/cluster", "/v1/groups", "/v1/keyspaces")}


def back_up_with_map(c, node, old, *words):
    """Through a proxy that answers like a node that was cut off when the map was `old`."""
    with Interceptor(node.admin_port, lambda r: old.get(r.path.partition("?")[0])) as proxy:
        return run_limited([c.binary, "backup", *words, "--node", proxy.address])


def old_settings(directory):
    with started(directory, 1) as c:
        c.etcd("kv/range", key="aw==")  # waits for the last keyspace of the start
        old, path = recorded_map(c), f"{directory}/backup"
        administer(c, "ks", "set", "default", "description=new")
        done = back_up_with_map(c, c.node(1), old, path)
        expect(done.returncode == 0, done.stderr)
        equal({k["name"]: k.get("description") for k in manifest(path)["keyspaces"]}["default"],
              "new")


def old_map(directory):
    """The upper half of the split is down."""
    def halves():
        groups = c.ask("/v1/groups?keyspace=single")["groups"]
        is_idle = all(group["leader-node"] and not group.get("operation") for group in groups)
        return [(group["id"], group["leader-node"]) for group in groups] if is_idle else []

    with started(directory, 3) as c:
        administer(c, "rebalance", "pause")
        c.make_keyspace("single", "replicas=1", "partitions=hash:1")
        c.etcd("kv/range", key="aw==")  # waits for the last keyspace of the start
        [(lower, holder)] = wait_until(halves, "a leader")
        old, other = recorded_map(c), holder % 3 + 1
        administer(c, "group", "split", str(lower))
        [(upper, _)] = wait_until(lambda: halves()[1:], "the split", 0.1)
        administer(c, "group", "move", str(upper), f"from={holder}", f"to={other}")
        wait_until(lambda: [node for _, node in halves()] == [holder, other], "the move", 0.1)
        c.node(other).kill9()
        done = back_up_with_map(c, c.node(holder), old, f"{directory}/backup", "--skip-damaged")
        said = done.stdout + done.stderr
        expect(done.returncode == 3 and "missing from single: slots 8192" in said, said)


def lost_bucket(directory):
    path = f"{directory}/backup"
    with started(directory, 3, flags=()) as c:
        c.make_keyspace("single", "model=bucket", "replicas=1")
        c.make_keyspace("safe", "model=bucket")
        c.must_s3("PUT", "/safe/large", data(100 * KIB))
        holder = wait_until(
            lambda: c.ask("/v1/groups?keyspace=single")["groups"][0]["leader-node"], "a leader"
        )
        c.node(holder).kill9()
        command(c, "backup", path, status=1, says=["--skip-damaged", "--exclude single"])
        says = ["missing from single: the keys from", '"missing":1']
        command(c, "backup", path, "--skip-damaged", "--json", status=3, says=says)
    command(c, "backup", "verify", path, "--rehearse", status=3, says=["1 keys"])


def lost_objects(directory):
    path, keys = f"{directory}/backup", key_flags(directory)
    with S3Cluster(directory, 1) as c:
        c.start()
        s3, box = c.s3(), c.bucket("box", "replicas=1")
        fill(s3, box, [100 * KIB], "broken")
        s3.complete_multipart_upload(**upload_parts(s3, box, "parts", [data(5 * MIB), b"end"]))
        upload_parts(s3, box, "o0001", [data(100 * KIB)])
        for fragment in c.fragments():
            fragment.unlink()
        bodies = fill(s3, box, [10, 100 * KIB])
        command(c, "backup", path, *keys, status=1, says=["broken0000", "--skip-damaged"])
        missing = ["box: object broken0000", "box: object parts", "open upload of o0001"]
        command(c, "backup", path, *keys, "--skip-damaged", status=3, says=missing)
        expect("broken" not in command(c, "backup", "verify", path, status=3), "a name is plain")
    with S3Cluster(f"{directory}/target", 1) as c:
        c.start()
        command(c, "restore", path, *keys, "--accept-risk", says=missing)
        equal(names(c.s3(), box), sorted(bodies))
        verify(c.s3(), box, bodies)
        equal(json.loads(c.quorate("bucket", "check", "--json"))["problems"], [])


def damage_leader(c):
    c.create_topic("events")
    fill_topic(c, "events", 2)
    command(c, "backup", f"{c.dir}/before")  # its checkpoint writes the segment file
    with segment_files(c.partition_leader("events"))[0].open("r+b") as file:
        file.seek(900_000)
        file.write(b"damage")


def other_replica(directory):
    with started(directory, 3) as c:
        damage_leader(c)
        command(c, "backup", f"{directory}/backup", "--skip-damaged", says=["holds all"])


def lost_offsets(directory):
    path = f"{directory}/backup"
    with started(directory) as c:
        damage_leader(c)
        command(c, "backup", path, status=1, says=["--skip-damaged", "topic:events"])
        said = command(c, "backup", path, "--skip-damaged", status=3)
    [(first, last)] = re.findall(r"topic:events, partition 0: offsets (\d+) to (\d+)", said)
    with started(f"{directory}/target") as c:
        command(c, "restore", path, "--accept-risk")
        equal(
            [r.offset for r in c.consume("events")], [*range(int(first)), *range(int(last) + 1, 80)]
        )
        command(c, "restore", path, "topic:events", "--replace", status=1, says=["lacks a part"])


def lost_key(directory):
    path, keys = f"{directory}/backup", key_flags(directory)
    with started(directory) as c:
        c.make_keyspace("orders", "replicas=1")
        redis(c, "orders", ("SET", "k", "v"))
        command(c, "backup", path, *keys)
        command(c, "ks", "erase", "orders")
        command(c, "backup", "keys", keys[-1])
        command(c, "backup", "verify", path, *keys, status=1, says=["orders cannot be restored"])
        command(c, "backup", "verify", path, says=["were not checked"])


CASES = [
    ("a partition without a quorum can be excluded, or skipped and named", lost_partition),
    ("a map that predates a split hides no partition", old_map),
    ("a map that predates a setting hides no setting", old_settings),
    ("a bucket without a quorum is skipped beside an intact one", lost_bucket),
    ("lost objects are skipped and named, and the others restore", lost_objects),
    ("records that one replica has lost are read from another", other_replica),
    ("lost offsets are named, and the records around them restore", lost_offsets),
    ("verify fails with key files that cannot restore the backup", lost_key),
]
