"""ApiVersions and Metadata."""

import re
import struct
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from functools import partial
from pathlib import Path

from helpers import equal, produce_fields, produced, started

from lib.cluster import ROOT
from lib.kafka import LATEST, KafkaCluster
from lib.kafka_wire import APIS, Codec, Error, Reader
from lib.proxy import Proxies, isolate
from lib.report import expect, wait_until


def versions(directory):
    page = Path(ROOT, "docs/reference/kafka.md").read_text()
    rows = re.findall(r"^\| (\d+) \| (\w+) \| (\d+)-(\d+) \|", page, re.MULTILINE)
    documented = [(int(key), int(first), int(last)) for key, _, first, last in rows]
    equal([APIS[row[1]].key for row in rows], [row[0] for row in documented], "keys of the names")

    def table(response):
        return [(a.api_key, a.min_version, a.max_version) for a in response.api_keys]

    with started(directory) as cluster, cluster.connect() as c:
        for version in 5, 32767, -1:
            c.send_frame(struct.pack(">hhih", 18, version, 9, -1) + b"a future body")
            r = Reader(c.receive_frame())
            equal(r.number("i"), 9, "the correlation id")
            response = Codec(0).decode("api_versions_response", r)
            equal((response.error_code, table(response), r.read()),
                  (Error.UNSUPPORTED_VERSION, documented, b""), f"version {version}")
        for version in range(5):
            equal(table(c.call("ApiVersions", version)), documented, f"version {version}")


def topics(directory):
    with started(directory, "--rack", "r1") as cluster, cluster.connect() as c:
        def ask(version, *wanted, **fields):
            listed = [{"topic_id" if isinstance(w, bytes) else "name": w} for w in wanted]
            response = c.call("Metadata", version, topics=listed, **fields)
            return [(t.name, t.error_code, len(t.partitions)) for t in response.topics]

        topic_id = cluster.create_topic("t", 2)
        for version in range(14):
            equal(ask(version, "t"), [("t", 0, 2)], f"version {version}")
            equal(ask(version), [] if version else [("t", 0, 2)], f"no names in version {version}")
        response = c.call("Metadata", 13)
        equal([(t.name, t.topic_id) for t in response.topics], [("t", topic_id)], "all topics")
        equal((response.controller_id, response.brokers[0].rack, len(response.cluster_id)),
              (1, "r1", 22), "the cluster")
        equal(ask(12, topic_id, b"\7" * 16, topic_id),
              [("t", 0, 2), (None, Error.UNKNOWN_TOPIC_ID, 0)], "by id")
        equal(ask(12, "z", "t", "a b", "", "t", "z", allow_auto_topic_creation=False),
              [("z", Error.UNKNOWN_TOPIC_OR_PARTITION, 0), ("t", 0, 2),
               ("a b", Error.INVALID_TOPIC_EXCEPTION, 0), ("", Error.INVALID_TOPIC_EXCEPTION, 0)],
              "by name")

        equal(ask(3, "new"), [("new", Error.LEADER_NOT_AVAILABLE, 0)], "the first use")
        wait_until(lambda: ask(3, "new") == [("new", 0, 1)], "the topic is created")
        cluster.quorate("topic", "defaults", "auto.create.topics.enable=false")
        equal(ask(12, "other"), [("other", Error.UNKNOWN_TOPIC_OR_PARTITION, 0)], "with the switch")
        equal({t.name for t in c.call("Metadata", 1).topics}, {"t", "new"}, "the topics")


def failover(directory):
    with started(directory, nodes=3) as cluster:
        cluster.create_topic("t", replicas=3)
        dead = cluster.partition_leader("t")
        before = cluster.topic_metadata("t", dead).partitions[0]
        first, second = (node for node in cluster.nodes if node is not dead)
        dead.kill9()

        def view(node):
            response = cluster.call("Metadata", 12, at=node)
            p, brokers = response.topics[0].partitions[0], [b.node_id for b in response.brokers]
            expect(p.leader_id in brokers or (p.leader_id, p.error_code) == (
                -1, Error.LEADER_NOT_AVAILABLE), f"the leader is no broker: {response}")
            return brokers, p

        for node in first, second:
            def has_new_leader(node=node):
                brokers, p = view(node)
                return dead.id not in brokers and p.leader_id > 0 and p

            p = wait_until(has_new_leader, "a new leader")
            expect(p.leader_epoch > before.leader_epoch, f"{p} follows {before}")
            equal((sorted(p.replica_nodes), sorted(p.isr_nodes), p.offline_replicas),
                  ([1, 2, 3], [first.id, second.id], [dead.id]), "the replicas")

        second.kill9()
        wait_until(lambda: view(first)[1].leader_id == -1, "no leader without a quorum")
        wait_until(lambda: cluster.topic_metadata("x", first).error_code
                   == Error.LEADER_NOT_AVAILABLE, "a cut-off node calls no topic unknown")


def restarts(directory):
    with KafkaCluster(tempfile.mkdtemp(dir=directory)) as cluster, ThreadPoolExecutor(3) as pool:
        cluster.start()
        cluster.create_topic("t", 2)

        def first_answer(node):
            with suppress(OSError):
                return cluster.topic_metadata("t", node)

        for _ in range(3):
            cluster.kill_all()
            answers = [pool.submit(wait_until, partial(first_answer, node), "an answer", 0.001)
                       for node in cluster.nodes]
            cluster.start()
            equal([len(answer.result().partitions) for answer in answers], [2] * 3, "partitions")


class ProxiedCluster(KafkaCluster):
    def listener_port(self, protocol, node):
        return super().listener_port(protocol, node) + 50  # the proxies have the usual ports


def cut_links(directory):
    cluster = ProxiedCluster(tempfile.mkdtemp(dir=directory))
    with cluster, closing(Proxies(cluster)) as net:
        cluster.start()
        cluster.create_topic("t", 3)
        first, second, third = cluster.nodes

        def hears(node):
            return [n["id"] for n in node.ask("/v1/nodes")["nodes"] if n["alive"]]

        isolate(net, third, [first])
        for node in first, third:
            wait_until(lambda node=node: len(hears(node)) == 2, "one link is cut")
            wait_until(lambda node=node: all(
                p.leader_id > 0 for p in cluster.topic_metadata("t", node).partitions),
                f"node {node.id} names all leaders")

        def sends_client_away():
            with cluster.connect(third) as c:
                brokers = c.call("Metadata", 12, topics=[{"name": "t"}]).brokers
                try:
                    c.call("ApiVersions", 0)
                except OSError:
                    return [b.node_id for b in brokers]
            return None

        isolate(net, third, [second])
        equal(wait_until(sends_client_away, "the connection is closed", 0.1), [1, 2, 3], "brokers")


def ask_deposed_leader(cluster, net):
    leader = cluster.partition_leader("t")
    with cluster.connect(leader) as c:
        c.call("ApiVersions", 0)
        leader.pause()
        isolate(net, leader, [node for node in cluster.nodes if node is not leader])
        cluster.produce("t", 0, ["b"])
        c.send("ListOffsets", 7, replica_id=-1, topics=[
            {"name": "t", "partitions": [{"timestamp": LATEST}]}])
        leader.resume()
        return c.receive().topics[0].partitions[0]


def deposed_leader(directory):
    """A node that steps down before it reads the request refuses without asking its replica.
    Such a round proves nothing, and the test cannot exclude it, so there are several rounds."""
    cluster = ProxiedCluster(tempfile.mkdtemp(dir=directory))
    with cluster, closing(Proxies(cluster)) as net:
        cluster.start()
        cluster.create_topic("t")
        cluster.produce("t", 0, ["a"])
        for _ in range(4):
            reply = ask_deposed_leader(cluster, net)
            expect(reply.error_code, f"the deposed leader lists the stale end {reply.offset}")
            net.heal()
            cluster.wait_ready()


def lost_disk(directory):
    with started(directory, nodes=3) as cluster:
        cluster.create_topic("t", replicas=1)
        lost = cluster.partition_leader("t")
        lost.kill9()
        lost.wipe()
        cluster.start()
        for node in cluster.nodes:
            def is_offline(node=node):
                p = cluster.topic_metadata("t", node).partitions[0]
                return (p.leader_id, p.isr_nodes) == (-1, [])

            wait_until(is_offline, f"node {node.id} names no leader", 0.1)


def forwarding(directory):
    with KafkaCluster(tempfile.mkdtemp(dir=directory)) as cluster:
        broker, other = cluster.node(1), cluster.node(3)
        other.flags = []
        for node in cluster.nodes:
            node.start()
        cluster.wait_ready()
        topic = {"name": "t", "num_partitions": -1, "replication_factor": -1,
                 "assignments": [{"partition_index": 0, "broker_ids": [other.id]}]}
        cluster.call("CreateTopics", 7, at=broker, topics=[topic], timeout_ms=30000)
        p = wait_until(lambda: [p for p in cluster.topic_metadata("t", broker).partitions
                                if p.leader_id > 0], "a leader")[0]
        equal((p.leader_id, p.replica_nodes), (broker.id, [other.id]), "the placement")
        reply = produced(cluster.call("Produce", 9, at=broker, **produce_fields("t", ["v"])))
        equal((reply.error_code, reply.base_offset), (0, 0), "a forwarded Produce")
        equal([r.value for r in cluster.consume("t")], [b"v"], "a forwarded Fetch")


CASES = [
    ("ApiVersions gives the reference's table, also for an unknown version", versions),
    ("Metadata finds topics by name and id in each version, and creates one on use", topics),
    ("Metadata follows the death of a leader and of a quorum", failover),
    ("Metadata names the partitions of a topic from the first answer after a restart", restarts),
    ("Metadata names leaders beyond a cut link; a cut-off broker sends clients away", cut_links),
    ("a deposed leader that is cut off lists no offset", deposed_leader),
    ("Metadata names no leader for a partition that has lost its only disk", lost_disk),
    ("a broker forwards to a leader that has no listener", forwarding),
]
