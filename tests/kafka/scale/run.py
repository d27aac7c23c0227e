#!/usr/bin/env python3
"""10,000 partitions on three nodes, in one topic and in many. Times and memory are recorded."""
import contextlib
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from lib import kafka_wire
from lib.cluster import LONG_ELECTION_TIMEOUT, LONG_REQUEST_TIMEOUT
from lib.kafka import KafkaCluster, now_ms
from lib.report import WATCHDOG, aim, in_own_directory, run_cases, wait_until
from lib.s3 import same
from lib.topics import segment_files

FLAGS = [*LONG_REQUEST_TIMEOUT, *LONG_ELECTION_TIMEOUT]
TIMEOUT_MS = WATCHDOG * 500
PARTITIONS = 10000
WRITTEN = 20  # of the partitions


@contextlib.contextmanager
def measured(cluster, what, seconds):
    began = time.monotonic()
    yield
    took = time.monotonic() - began
    memory = max(node.memory_kb() for node in cluster.nodes if node.alive()) // 1024
    print(f"    {what}: {took:.1f} s; then {memory} MB on the largest node", flush=True)
    aim(took, seconds, what)
    aim(memory, 300, f"memory after this: {what}", "MB")


def wait_led(cluster, nodes):
    """Until the cluster map has a leader among these nodes for every group."""
    def are_led():
        summary, listed = cluster.ask("/v1/cluster"), cluster.ask("/v1/nodes")
        leaders = sum(n["leaders"] for n in listed["nodes"] if n["id"] in nodes) if listed else 0
        return summary and leaders == summary["groups"] >= PARTITIONS

    wait_until(are_led, "every partition has a leader", 0.25)


def delete(cluster, names):
    reply = cluster.call("DeleteTopics", 3, topic_names=names, timeout_ms=TIMEOUT_MS)
    same({t.error_code for t in reply.responses}, {0})
    for node in cluster.nodes:
        wait_until(lambda n=node: (local := n.ask("/v1/local")) and len(local["groups"]) == 2,
                   f"node {node.id} has only the core and the default keyspace", 0.5)


def story(cluster, topics):
    names, each = [f"large-{i}" for i in range(topics)], PARTITIONS // topics
    written = [(names[i // each], i % each) for i in range(0, PARTITIONS, PARTITIONS // WRITTEN)]
    size = f"{topics} x {each} partitions"

    with measured(cluster, f"{size} are created and led", 10):
        reply = cluster.call("CreateTopics", 4, timeout_ms=TIMEOUT_MS, topics=[
            {"name": name, "num_partitions": each, "replication_factor": 3} for name in names])
        same({t.error_code for t in reply.topics}, {0})
        wait_led(cluster, {1, 2, 3})
    for topic, partition in written:
        cluster.produce(topic, partition, ["before"])
    with measured(cluster, f"quorate status lists {size}", 2):
        wait_until(lambda: f"{names[0]} " in cluster.quorate("status"), "status has the topic", 1)
    with measured(cluster, f"{size} are led again after a kill", 10):
        cluster.node(3).kill9()
        wait_led(cluster, {1, 2})
    for topic, partition in written:
        cluster.produce(topic, partition, ["after"])
        same([record.value for record in cluster.consume(topic, partition)], [b"before", b"after"])
    with measured(cluster, f"a node restarts with {size}", 10):
        cluster.start()
    with measured(cluster, f"{size} are deleted from every node", 10):
        delete(cluster, names)


def delete_with_data(cluster, partitions=2000):
    cluster.create_topic("stored", partitions, replicas=3)
    batch, empty = kafka_wire.batch(["x"], now_ms()), set(range(partitions))

    def are_written():
        for node in cluster.nodes:
            data = [{"index": index, "records": batch} for index in empty]
            reply = cluster.call("Produce", 9, at=node, acks=-1, timeout_ms=TIMEOUT_MS,
                                 topic_data=[{"name": "stored", "partition_data": data}])
            empty.difference_update(p.index for t in reply.responses
                                    for p in t.partition_responses if not p.error_code)
        return not empty

    wait_until(are_written, "every partition has a record", 0.5)
    cluster.stop_all()  # with a checkpoint of each partition
    cluster.start()
    with measured(cluster, f"{partitions} partitions with data are deleted from every node", 3):
        delete(cluster, ["stored"])
        wait_until(lambda: not any(segment_files(node) for node in cluster.nodes),
                   "no segment file is left", 0.1)


def on_new_cluster(case, *arguments):
    def run(directory):
        with KafkaCluster(directory, flags=FLAGS) as cluster:
            cluster.start()
            case(cluster, *arguments)
            cluster.wait_ready()  # fails if a node has crashed
    return in_own_directory(run)


if __name__ == "__main__":
    run_cases("kafka-scale", [
        ("one topic with 10,000 partitions", on_new_cluster(story, 1)),
        ("2,000 topics with 5 partitions", on_new_cluster(story, 2000)),
        ("2,000 partitions with data are deleted", on_new_cluster(delete_with_data)),
    ])
