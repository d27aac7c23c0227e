"""Clients of each protocol, and backups, while the log of one node hangs."""
import contextlib
import itertools
import json
import os

from lib import fillers
from lib.cluster import LONG_REQUEST_TIMEOUT, Node, run_limited
from lib.etcd import b64
from lib.patience import administer
from lib.protocols import FourProtocols
from lib.report import expect, wait_until
from slow_disks import SlowDisks

MIB = 1 << 20
HANG_MS = 3_600_000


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
                     for number, settings in enumerate(fillers.ENGINES)]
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
        done = run_limited([cluster.binary, "backup", backup,
                            "--node", f"127.0.0.1:{cluster.node(1).admin_port}"])
        expect(not done.returncode and "hung replicas" in done.stderr,
               f"the backup succeeds, and warns: {done.stderr}")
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


def serializable_reads_keep_their_floor(folder: str) -> None:
    """A read that finds the replica behind must go to the leader, also if its key is hot."""
    with SlowDisks(os.path.join(folder, "floor")) as cluster:
        cluster.flags += ["--hot-key-reads", "1"]
        cluster.start()
        cluster.wait_serving()
        cluster.etcd("kv/put", key=b64("hot"), value=b64("old"))
        administer(cluster, "rebalance", "pause")
        groups = wait_until(lambda: cluster.ask("/v1/groups?keyspace=etcd&leader=1"), "the groups")
        slow = next(n for n in cluster.nodes if n.id != groups["groups"][0]["leader-node"])

        def read() -> str:
            reply = cluster.etcd("kv/range", slow, key=b64("hot"), serializable=True)
            return reply["kvs"][0]["value"]

        wait_until(read, "the replica has the key")
        cluster.delay(slow, HANG_MS)
        cluster.etcd("kv/put", slow, key=b64("hot"), value=b64("new"))
        before = slow.metric("gateway_forwarded_total")
        values = [read() for _ in range(10)]
        asked = slow.metric("gateway_forwarded_total") - before
        # On a busy machine the leader may answer too late, which permits the old value.
        expect(b64("old") not in values or asked >= len(values),
               f"the leader got {asked} of these reads: {values}")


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


CASES = [
    ("each model is written, read and backed up while one log hangs", clients_pass_a_hung_log),
    ("watchers and consumers at a node go on while its log hangs", readers_follow_at_a_hung_log),
    ("a serializable read of a hot etcd key does not go back at a hung log",
     serializable_reads_keep_their_floor),
    ("a ledger member forwards while its log hangs, and votes again", ledger_member_forwards),
]
