#!/usr/bin/python3
"""Real nodes with many partitions, slow disks and parked sagas.
Ends with `N passed, N failed, N skipped`."""
import contextlib
import itertools
import json
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib import fillers
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, Node
from lib.etcd import b64
from lib.protocols import FourProtocols
from lib.report import expect, run_cases, wait_until

MIB = 1 << 20
HANG_MS = 3_600_000
ENGINES = ["consistency=linearizable", "consistency=eventual", "consistency=eventual read=1",
           "consistency=causal", "consistency=causal read=2", "leader=none"]
SHIM = os.path.join(os.path.dirname(os.path.abspath(__file__)), "slow_disk.c")


def local(node: Node) -> dict:
    return wait_until(lambda: node.ask("/v1/local"), f"node {node.id} tells of itself")


def tails_share_a_budget(folder: str) -> None:
    """With a dead follower no entry is on all members, so only the budget cuts the logs."""
    flags = ["--memory", "96MB", "--value-max", "1MB", *LONG_REQUEST_TIMEOUT]
    with Cluster(os.path.join(folder, "tails"), flags=flags) as cluster:
        cluster.start()
        cluster.make_keyspace("wide", "partitions=hash:40")
        writer, other, dead = cluster.nodes
        dead.kill9()
        budget, value = 96 * MIB // 6, "x" * 16000
        with writer.client() as client:
            client.must("SELECT", "wide")
            for turn in range(24):  # 96 MB
                replies = client.pipeline([("SET", f"k{i}", f"{turn}{value}") for i in range(250)])
                expect(replies == ["OK"] * 250, f"writes succeed: {set(map(str, replies))}")
                for node in (writer, other):
                    used = local(node)["memory-used"]  # logs, and 4 MB of rows
                    expect(used <= 4 * budget, f"node {node.id} keeps {used / MIB:.0f} MiB")
        cluster.start()
        with dead.client() as client:
            wait_until(lambda: client.call("SELECT", "wide") == "OK", "the third node is back")
            last = f"23{value}".encode()
            for i in range(0, 250, 10):
                wait_until(lambda i=i: client.call("AT", "local", "GET", f"k{i}") == last,
                           "it catches up")


class SlowDisks(FourProtocols):
    def __init__(self, folder: str, nodes: int = 3):
        super().__init__(folder, nodes, flags=["--io", "thread", *LONG_REQUEST_TIMEOUT])
        shim = os.path.join(folder, "slow_disk.so")
        subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", shim, SHIM], check=True)
        for node in self.nodes:
            node.env = {"LD_PRELOAD": shim, "SLOW_DISK_FILE": f"{node.dir}.delay"}

    def delay(self, node: Node, ms: int) -> None:
        with open(node.env["SLOW_DISK_FILE"], "wb") as file:
            file.truncate(ms)

    def write(self) -> None:
        with self.nodes[0].client() as client:
            client.must("INCR", "n")


def led_by(node: Node) -> list[int]:
    return [group["id"] for group in local(node)["groups"] if group["leads"]]


def slow_leader_hands_over(folder: str) -> None:
    with SlowDisks(os.path.join(folder, "one")) as cluster:
        cluster.start()
        cluster.make_keyspace("wide", "partitions=hash:9")
        slow = cluster.leader()
        cluster.delay(slow, 400)
        wait_until(lambda: cluster.write() or not led_by(slow),
                   lambda: f"node {slow.id} gives up groups {led_by(slow)}")
        expect(slow.metric("disk_slow") == 1, "its metric says why")
        cluster.delay(slow, 0)
        wait_until(lambda: slow.metric("disk_slow") == 0, "the disk is well again", every=0.5)
        wait_until(lambda: led_by(slow), "and the node gets leaders again")


def slow_disks_move_nothing(folder: str) -> None:
    with SlowDisks(os.path.join(folder, "all")) as cluster:
        def write_after(pause: float) -> None:
            """Writes that overlap put the disks out of step."""
            time.sleep(pause)
            cluster.write()

        cluster.start()
        for ms in (400, 900):  # below and above the longest election timeout
            for node in cluster.nodes:
                cluster.delay(node, ms + 50 * (node.id - 2))
            wait_until(lambda: cluster.write() or all(n.metric("disk_slow") for n in cluster.nodes),
                       "all disks are slow")
            term = cluster.leader().own_row()["term"]
            with ThreadPoolExecutor(6) as pool:
                list(pool.map(write_after, [0.07 * (i % 5) for i in range(40)]))
            moves = cluster.leader().own_row()["term"] - term
            # A busy machine may cause one election.
            expect(moves <= 1, f"leadership moved {moves} times with writes of {ms} ms")


def hang_log(cluster: SlowDisks, node: Node) -> None:
    cluster.delay(node, HANG_MS)
    cluster.write()
    wait_until(lambda: "disk stalls" in node.log_since_start(), "the node notices its disk")


def write_and_read(data: fillers.Filler) -> None:
    wait_until(lambda: not data.add(), lambda: f"{data.name} takes a write: {data.add()}")
    expect(data.get(data.end - 1) == data.value, f"{data.name} returns the write")


def clients_pass_a_hung_log(folder: str) -> None:
    with SlowDisks(os.path.join(folder, "hung")) as cluster:
        cluster.start()
        keyspaces = [fillers.Redis(cluster, f"keys{number}", settings.split())
                     for number, settings in enumerate(ENGINES)]
        others = [kind(cluster, kind.__name__.lower())
                  for kind in (fillers.Etcd, fillers.Topic, fillers.Bucket, fillers.SmallObjects)]
        for data in keyspaces + others:
            write_and_read(data)
        hang_log(cluster, cluster.node(1))
        for data in others:
            write_and_read(data)
        for data, node in itertools.product(keyspaces, cluster.nodes):
            data.node = node.id
            write_and_read(data)
            expect(data.must("DEL", f"k{data.end - 1}") == 1, f"{data.name} deletes the write")
            write_and_read(data)
        backup = os.path.join(folder, "backup")
        cluster.quorate("backup", backup)
    with FourProtocols(os.path.join(folder, "restored"), flags=LONG_REQUEST_TIMEOUT) as restored:
        restored.start()
        restored.quorate("restore", backup)
        for data in keyspaces:
            data.cluster = restored
            wait_until(lambda data=data: data.get(data.end - 1) == data.value,
                       f"the backup has the last write of {data.name}")


def readers_follow_at_a_hung_log(folder: str) -> None:
    with SlowDisks(os.path.join(folder, "readers")) as cluster:
        for node in cluster.nodes:
            node.flags += ["--rack", f"rack{node.id}"]
        cluster.start()
        hung = cluster.node(1)
        etcd, topic = fillers.Etcd(cluster, "etcd"), fillers.Topic(cluster, "topic")
        write_and_read(etcd)
        with contextlib.closing(cluster.http(hung)) as connection:
            watch = {"create_request": {"key": b64(etcd.key(etcd.end))}}
            connection.request("POST", "/v3/watch", json.dumps(watch))
            events = connection.getresponse()
            expect(json.loads(events.readline())["result"]["created"], "the watch exists")
            hang_log(cluster, hung)
            write_and_read(etcd)
            expect(json.loads(events.readline())["result"]["events"], "the watch gets its event")
        write_and_read(topic)
        wanted = {"partition": 0, "fetch_offset": topic.end - 1, "partition_max_bytes": MIB}
        reply = cluster.call("Fetch", 12, at=hung, rack_id="rack1", min_bytes=1,
                             max_wait_ms=HANG_MS,
                             topics=[{"topic": topic.name, "partitions": [wanted]}])
        expect(reply.responses[0].partitions[0].records, "a consumer in the rack gets its record")


def ledger_member_forwards(folder: str) -> None:
    with SlowDisks(os.path.join(folder, "ledger"), nodes=4) as cluster:
        cluster.start()
        ledger, hung = fillers.Ledger(cluster, "ledger"), cluster.node(1)
        write_and_read(ledger)
        hang_log(cluster, hung)
        with hung.client() as client:
            client.must("AUTH", "ledger", "-")
            client.must("CLIENT", "DEADLINE", 40_000)  # a member's own write fails after a minute
            client.must("SET", "k", "v")
        cluster.delay(hung, 0)
        cluster.node(4).kill9()
        write_and_read(ledger)  # the quorum needs the member again


def parked_saga_is_shown(folder: str) -> None:
    with Cluster(os.path.join(folder, "sagas"), nodes=1, flags=LONG_REQUEST_TIMEOUT) as cluster:
        cluster.start()
        node, path = cluster.node(1), os.path.join(folder, "saga.json")
        unanswered = {"name": "pay", "do": "pay", "undo": "refund",
                      "retries": 0, "undo_retries": 0, "limit_ms": 10}
        with open(path, "w", encoding="utf-8") as file:
            json.dump({"steps": [unanswered]}, file)
        cluster.quorate("saga", "define", "order", path)
        expect(node.metric("sagas_parked") == 0, "none is parked yet")
        cluster.quorate("saga", "start", "order", "{}", "id=first")
        wait_until(lambda: node.metric("sagas_parked") == 1, "the metric counts it")
        expect("1 parked saga" in cluster.quorate("status"), cluster.quorate("status"))
        node.kill9()
        cluster.start()
        wait_until(lambda: node.metric("sagas_parked") == 1, "also after a restart")
        cluster.quorate("saga", "retry", "first", "settled=yes")
        wait_until(lambda: node.metric("sagas_parked") == 0, "until it is settled")
        expect("parked" not in cluster.quorate("status"), cluster.quorate("status"))


if __name__ == "__main__":
    run_cases("limits", [
        ("the log tails of many partitions share one budget", tails_share_a_budget),
        ("a leader with a slow disk hands over until the disk is well", slow_leader_hands_over),
        ("leadership stays where it is when all disks are slow", slow_disks_move_nothing),
        ("each model is written, read and backed up while one log hangs",
         clients_pass_a_hung_log),
        ("watchers and consumers at a node go on while its log hangs",
         readers_follow_at_a_hung_log),
        ("a ledger member forwards while its log hangs, and votes again", ledger_member_forwards),
        ("a parked saga shows in metrics and status", parked_saga_is_shown),
    ])
