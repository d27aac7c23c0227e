#!/usr/bin/env python3
"""Whatever frees space works on full disks, and above a disk quota. For full disks each node has a
small tmpfs, in a mount namespace of this script."""

import contextlib
import functools
import json
import re
import shutil
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from lib import fillers
from lib.backup_agent import running_agent
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, run_limited
from lib.etcd import b64
from lib.ledger import Agent, name, open_ledger
from lib.namespaces import in_namespaces, mount_tmpfs, must
from lib.patience import administer
from lib.protocols import FourProtocols
from lib.report import Skip, aim, expect, run_cases, wait_until
from lib.resp import Client

FLAGS = ["--memory", "128MB", "--value-max", "512KB", "--wal-segment", "4MB"]
FLAGS += ["--request-timeout", "20s"]
DISK_MB = 128
ROUNDS = 5
QUOTA = 2 << 20
RECOVERY_SECONDS = 30
RECOVERY_BYTES = 8 << 20  # more than a node gains without a deletion
RESERVE_BYTES = 20 << 20  # for a start and a checkpoint
REFUSALS = 20  # in a row, and the disks count as full
WHY_NO_MOUNTS = in_namespaces("mount") if __name__ == "__main__" else None


@contextlib.contextmanager
def on_disks(directory, sizes):
    if WHY_NO_MOUNTS:
        raise Skip(WHY_NO_MOUNTS)
    with contextlib.ExitStack() as stack:
        cluster = FourProtocols(tempfile.mkdtemp(dir=directory), len(sizes), FLAGS)
        for node, size in zip(cluster.nodes, sizes, strict=True):
            Path(node.dir).mkdir()
            mount_tmpfs(node.dir, f"{size}m")
            stack.callback(must, "umount", node.dir)
        stack.enter_context(cluster).start()
        yield cluster


def take_free_space(node):
    """As another program on the same disk does."""
    with Path(node.dir, "other").open("ab", buffering=0) as file:
        for size in (1 << 20, 1 << 12):
            with contextlib.suppress(OSError):
                while file.write(bytes(size)) == size:
                    pass


def fill(data):
    """An earlier refusal does not count: the space of deleted data must return."""
    errors = []

    def stays_full():
        while not (error := data.add()):
            errors.clear()
        errors.append(error)
        is_large = data.size() * data.copies > 0.4 * (DISK_MB << 20)
        return is_large and errors[-REFUSALS:] == [data.full] * REFUSALS

    wait_until(stays_full, lambda: f"full disks refuse writes: {errors[-3:]}", 0.1)


def write(data, size):
    for _ in range(size // len(data.value)):
        wait_until(lambda: not data.add(), lambda: f"a write succeeds: {data.add()}", 0.1)


def recover(data):
    """The seconds from the first delete until RECOVERY_BYTES are written."""
    began = time.monotonic()
    data.free()
    kept = data.first
    write(data, RECOVERY_BYTES)
    seconds = time.monotonic() - began
    aim(seconds, RECOVERY_SECONDS, "writes return")
    expect(data.get(kept) == data.value, "the oldest item that was kept is there")
    return seconds


def fill_and_free(kind, rounds, directory):
    """In the last round another program takes what the nodes have left."""
    with on_disks(directory, [DISK_MB] * kind.nodes) as cluster:
        data, report = kind(cluster, "data"), []
        for left in reversed(range(rounds)):
            fill(data)
            if not left:
                for node in pause_with_reserves(cluster):
                    take_free_space(node)
                for node in cluster.nodes:
                    node.resume()
            size = data.size()
            report.append(f"{recover(data):.1f} s ({size >> 20} MiB)")
        print(f"    {kind.__name__} writes again after", ", ".join(report), flush=True)


def pause_with_reserves(cluster):
    """Pauses all nodes, and returns a majority that holds its reserves. A node releases its reserve
    after a failed write, and while a stale replica tries to catch up. If another program takes
    that space, no checkpoint fits any more."""

    def holds_reserve(node):
        return Path(node.dir, "reserve").stat().st_size >= RESERVE_BYTES

    def paused_majority():
        for node in cluster.nodes:
            node.pause()
        holders = list(filter(holds_reserve, cluster.nodes))
        if 2 * len(holders) > len(cluster.nodes):
            return holders
        for node in cluster.nodes:
            node.resume()
        return None

    return wait_until(paused_majority, "a majority holds its reserves", 0.2)


def restart_back_up_and_join(directory):
    with on_disks(directory, [DISK_MB] * 3) as cluster:
        administer(cluster, "settings", "chunk-groups=4")
        for kind in fillers.Etcd, fillers.Topic, fillers.Bucket, fillers.Ring:
            write(kind(cluster, kind.__name__.lower()), 1 << 20)
        data = fillers.Transaction(cluster, "data")
        fill(data)
        holders = pause_with_reserves(cluster)
        cluster.kill_all()
        for node in holders:
            take_free_space(node)
        cluster.start()
        fill(data)
        answer = verdict(cluster, "why-unavailable", data.name)
        expect(answer.returncode and "DISKFULL" in answer.stdout, answer.stdout)
        backup = str(Path(cluster.dir, "backup"))
        cluster.quorate("backup", backup)
        must(cluster.binary, "backup", "verify", backup)
        administer(cluster, "settings", "drop=erase")
        administer(cluster, "schedule", "set", "main", f"to={cluster.dir}", "every=1h", "keep=1d")
        with running_agent(cluster, "main"):
            wait_until(lambda: "last complete" in cluster.quorate("schedule", "list"), "a run", 1)
        newcomer = cluster.add_node()
        newcomer.start()
        wait_until(newcomer.is_ready, "a new node joins")
        recover(data)


def one_small_disk(directory):
    with on_disks(directory, [512, 512, 80]) as cluster:
        small, data = cluster.node(3), fillers.Etcd(cluster, "etcd")
        write(data, 1 << 20)
        with contextlib.closing(cluster.http(small)) as connection:
            request = {"create_request": {"key": b64("watched")}}
            connection.request("POST", "/v3/watch", json.dumps(request))
            events = connection.getresponse()
            expect(json.loads(events.readline())["result"]["created"], "the watch exists")
            write(data, 90 << 20)
            cluster.etcd("kv/put", key=b64("watched"), value=b64("1"))
            expect(json.loads(events.readline())["result"]["events"], "the watch gets its event")
        expect(small.metric("disk_full"), "the small disk is full")
        data.delete(range(data.end))
        wait_until(lambda: not small.metric("disk_full"), "the full node catches up with a delete")


def full_eventual_replica(directory):
    """The client's node lacks the last item, and has no space for a read repair."""
    with on_disks(directory, [80, 512, 512]) as cluster:
        data = fillers.Ring(cluster, "data")
        data.node = 2
        write(data, 80 << 20)
        data.node, last = 1, data.end - 1
        expect(data.get(last) == data.value, "the full node reads the last item")
        data.delete([last])
        expect(data.get(last) is None, "the item is deleted")


def writes_through_full_node(settings, directory):
    with on_disks(directory, [80, 512, 512]) as cluster:
        data = fillers.Redis(cluster, "data", settings)
        write(data, 80 << 20)
        expect(cluster.node(1).metric("disk_full"), "the client's node is full")
        expect(data.get(data.end - 1) == data.value, "the last item is there")
        with cluster.node(1).client() as client:
            client.must("AUTH", data.name, "-")
            commands = [("SET", "k", "v"), ("GET", "k"), ("DEL", "k"), ("GET", "k")]
            replies = client.pipeline(50 * commands)
        expect(replies == 50 * ["OK", b"v", 1, None], f"a pipeline keeps its order: {replies}")


def verdict(cluster, *words):
    node = f"127.0.0.1:{cluster.node(1).admin_port}"
    return run_limited([cluster.binary, *words, "--node", node])


def stale_replica(kind, directory):
    """The kept third fits on the small disk, but not beside the stale copy."""
    with on_disks(directory, [512, 512, DISK_MB]) as cluster:
        administer(cluster, "settings", "replace-after=10s")
        small, data = cluster.node(3), kind(cluster, "data")
        write(data, 135 << 20)
        wait_until(lambda: small.metric("disk_full"), "the small disk is full")
        data.free()
        wait_until(
            lambda: not verdict(cluster, "node", "ok-to-wipe", "2").returncode,
            lambda: f"the small node has a whole copy: {verdict(cluster, 'status').stdout}",
            0.5,
        )
        cluster.node(2).kill9()
        write(data, 1 << 20)
        for number in data.first, data.end - 1:
            expect(data.get(number) == data.value, f"item {number} is there")


class OnePartition(fillers.Redis):
    settings = ("partitions=hash:1",)


def large_disks_fill_at_once(directory):
    with on_disks(directory, [8192] * 3) as cluster:
        data = fillers.Script(cluster, "data")
        write(data, 60 << 20)
        reserves = [Path(node.dir, "reserve") for node in cluster.nodes]
        wait_until(lambda: min(f.stat().st_size for f in reserves) > 50 << 20, "working space")
        for node in cluster.nodes:
            size = shutil.disk_usage(node.dir).used + (64 << 20)
            node.pause()
            must("mount", "-o", f"remount,size={size}", node.dir)
            take_free_space(node)
            node.resume()
        fill(data)
        answer = verdict(cluster, "why-unavailable", data.name)
        expect(answer.returncode and "DISKFULL" in answer.stdout, answer.stdout)
        data.delete(range(data.end - 1))
        write(data, 1 << 20)
        expect(data.get(0) is None and data.get(data.end - 1) == data.value, "deletes and writes")


def working_space_is_taken(directory):
    """Another program takes each byte that the nodes release, until its file is deleted."""
    with on_disks(directory, [DISK_MB] * 3) as cluster:
        data, deleted = fillers.Redis(cluster, "data"), []
        fill(data)
        for number in range(data.end - 1):
            for node in cluster.nodes:
                take_free_space(node)
            deleted += [number] if data.call("DEL", f"k{number}") == 1 else []
            answer = verdict(cluster, "why-unavailable", data.name)
        expect(deleted, f"some deletes succeed: {answer.stdout}")
        kept = data.end - 1
        for node in cluster.nodes:
            Path(node.dir, "other").unlink()
        write(data, RECOVERY_BYTES)
        expect(data.get(kept) == data.value, "the item that was kept is there")
        expect(not any(map(data.get, deleted)), "deleted items stay deleted")


def await_quota(data):
    wait_until(lambda: data.add() == data.over_quota, lambda: f"{data.name}: {data.add()}", 0.03)


def quotas(directory):
    kinds = fillers.Transaction, fillers.Script, fillers.Ring, fillers.Registers
    with FourProtocols(tempfile.mkdtemp(dir=directory), 3, FLAGS) as cluster:
        cluster.start()
        administer(cluster, "settings", "chunk-groups=4")
        bystander = fillers.Redis(cluster, "bystander")
        for kind in *kinds, fillers.Etcd, fillers.Topic, fillers.Bucket:
            data = kind(cluster, kind.__name__.lower())
            administer(cluster, *data.change, data.name, "disk-quota=2mb")
            await_quota(data)
            expect(data.size() > 0.9 * QUOTA, f"{data.name} is refused at {data.size()} bytes")
            expect(not bystander.add(), "another keyspace takes writes")
            data.delete(range(data.end))
            write(data, QUOTA // 2)


def quota_of_agent(directory):
    with Cluster(tempfile.mkdtemp(dir=directory), 4, FLAGS, extra_ports=1) as cluster:
        cluster.start()
        ledger = open_ledger(cluster, None, "disk-quota=2mb")
        with Agent(cluster, ledger) as agent, Client("127.0.0.1", agent.port) as client:
            replies = []

            def is_refused():
                replies.append(name(client.call("SET", f"k{len(replies)}", fillers.VALUE[:50_000])))
                return replies[-REFUSALS:] == ["OOM"] * REFUSALS

            wait_until(is_refused, "the quota refuses the agent's writes", 0.03)
            for number, reply in enumerate(replies):
                exists = client.must("EXISTS", f"k{number}")
                expect((reply, exists) in (("OK", 1), ("OOM", 0)), f"{reply}, and EXISTS {exists}")
            mixed = [name(r) for r in client.pipeline([("SET", "a", 1), ("DEL", "k0")])]
            expect(mixed == ["OOM", 1], f"a delete beside a refused write: {mixed}")


def quota_below_segment_size(directory):
    with FourProtocols(tempfile.mkdtemp(dir=directory), 3, FLAGS) as cluster:
        cluster.start()
        data = fillers.Topic(cluster, "events")
        administer(cluster, *data.change, data.name, f"segment.bytes={1 << 30}", "disk-quota=8mb")
        await_quota(data)
        data.free()
        write(data, QUOTA // 2)


def quota_after_replay(directory):
    with FourProtocols(tempfile.mkdtemp(dir=directory), 3, LONG_REQUEST_TIMEOUT) as cluster:
        cluster.start()
        data = fillers.Topic(cluster, "events")
        write(data, 6 << 20)
        administer(cluster, *data.change, data.name, "disk-quota=5mb")
        cluster.kill_all()
        cluster.start()
        await_quota(data)
        data.free()
        write(data, 1 << 20)


def quotas_after_restart_and_restore(directory):
    backup = str(Path(directory, "backup"))
    kinds = fillers.Redis, fillers.Etcd, fillers.Topic, fillers.Bucket

    def expect_refusals(cluster):
        def sizes():
            return cluster.nodes[0].ask("/v1/local").get("disk-quotas", [])

        wait_until(lambda: sum(q["bytes"] > QUOTA for q in sizes()) == len(kinds), "sizes")
        for data in everything:
            data.cluster = cluster
            await_quota(data)

    with FourProtocols(tempfile.mkdtemp(dir=directory), 4, FLAGS) as cluster:
        cluster.start()
        everything = [kind(cluster, kind.__name__.lower()) for kind in kinds]
        for data in everything:
            write(data, 4 * QUOTA)
            administer(cluster, *data.change, data.name, "disk-quota=2mb")
        cluster.stop_all()
        cluster.start()
        expect_refusals(cluster)
        cluster.quorate("backup", backup)
        ledger = fillers.Ledger(cluster, "ledger")
        administer(cluster, *ledger.change, ledger.name, "disk-quota=2mb")
        await_quota(ledger)
        ledger.delete([0])
    with FourProtocols(tempfile.mkdtemp(dir=directory), 3, FLAGS) as cluster:
        cluster.start()
        cluster.quorate("restore", backup)
        expect_refusals(cluster)
        spec = Path(directory, "spec.yaml")
        spec.write_text(re.sub(r"(disk.quota\S*): .*", r"\1: 0", cluster.quorate("spec")))
        cluster.quorate("apply", "-f", str(spec))
        for data in everything:
            write(data, QUOTA)


def kept_drop(directory):
    with on_disks(directory, [DISK_MB] * 3) as cluster:
        administer(cluster, "settings", "drop=keep")
        live = fillers.Redis(cluster, "live")
        fill(fillers.Redis(cluster, "old"))
        administer(cluster, "ks", "drop", "old")

        def is_deleted():
            live.add()  # a node may have gained space by itself
            return "old@" not in cluster.quorate("ks", "dropped")

        wait_until(is_deleted, "the dropped keyspace is deleted")
        write(live, RECOVERY_BYTES)


def garbage_after_shortage(directory):
    """The garbage arises when more than half of the disk is free again."""
    stored = 'disk_used_bytes{files="store"}'
    with on_disks(directory, [2 * DISK_MB] * 3) as cluster:
        node, data = cluster.node(1), OnePartition(cluster, "data")
        write(data, RECOVERY_BYTES)
        take_free_space(node)
        wait_until(lambda: node.metric("disk_full"), "the disk is full")
        Path(node.dir, "other").unlink()
        wait_until(lambda: not node.metric("disk_full"), "the disk has space")
        wait_until(lambda: node.metric(stored) >= RECOVERY_BYTES // 2, "a checkpoint has the rows")
        administer(cluster, "ks", "drop", data.name)
        wait_until(lambda: node.metric(stored) < 1 << 20, "the rows leave the store")


WAYS = {
    "DEL across partitions": fillers.Transaction,
    "a script": fillers.Script,
    "expiry": fillers.Expiry,
    "FLUSHDB": fillers.Flush,
    "dropping a keyspace": fillers.Drop,
    "DEL in an eventual keyspace": fillers.Ring,
    "DEL of registers": fillers.Registers,
    "dropping a ledger": fillers.Ledger,
    "etcd's delete and compaction": fillers.Etcd,
    "an offset commit and DeleteRecords": fillers.Topic,
    "deleting large objects": fillers.Bucket,
    "deleting small objects": fillers.SmallObjects,
}
CASES = [
    ("full disks allow a restart, a backup, a new node and a delete", restart_back_up_and_join),
    ("a watch at the one full node gets its events, and a delete frees that node", one_small_disk),
    *(
        (f"a stale replica is rebuilt: {kind.__name__}", functools.partial(stale_replica, kind))
        for kind in (OnePartition, fillers.Redis, fillers.Etcd, fillers.Topic)
    ),
    ("full disks end the grace period of a dropped keyspace", kept_drop),
    ("garbage collection goes on after a shortage", garbage_after_shortage),
    ("a full eventual replica reads and deletes what it lacks", full_eventual_replica),
    *(
        (
            f"clients write through the one full node: {settings}",
            functools.partial(writes_through_full_node, settings.split()),
        )
        for settings in fillers.ENGINES
    ),
    ("scripts free large disks that another program has filled at once", large_disks_fill_at_once),
    ("writes return after another program has taken the working space", working_space_is_taken),
    ("a disk quota refuses the writes of a ledger's agent", quota_of_agent),
    ("a disk quota refuses writes of each model until data is deleted", quotas),
    ("deleting old records makes room in a quota below segment.bytes", quota_below_segment_size),
    ("deleting records that were replayed after kill -9 makes room", quota_after_replay),
    ("disk quotas pass through a restart, a restore and a spec", quotas_after_restart_and_restore),
    *(
        (f"five times, space returns by {way}", functools.partial(fill_and_free, kind, ROUNDS))
        for way, kind in WAYS.items()
    ),
]

if __name__ == "__main__":
    run_cases("space", CASES)
