"""Where the replicas of topics are. The cases share a cluster, which gains a fourth node."""
from checks import TIMEOUT_MS, assignments, create, describe, has_error, same, values, wait_replicas

from lib.kafka_wire import Error
from lib.patience import administer
from lib.report import expect, wait_until


def reassign(cluster, topic, replicas, partition=0, **fields):
    return cluster.call("AlterPartitionReassignments", 1, timeout_ms=TIMEOUT_MS, **fields, topics=[
        {"name": topic, "partitions": [{"partition_index": partition, "replicas": replicas}]}
    ]).responses[0].partitions[0]


def ongoing(cluster, topic):
    reply = cluster.call("ListPartitionReassignments", 0, topics=None)
    return [(p.replicas, p.adding_replicas, p.removing_replicas)
            for t in reply.topics if t.name == topic for p in t.partitions]


def replication_factor(cluster):
    cluster.create_topic("spread", 6, replicas=1)
    same(sorted(p.replica_nodes for p in cluster.topic_metadata("spread").partitions),
         [[1], [1], [2], [2], [3], [3]])
    cluster.produce("spread", 0, ["kept"])
    for count in 3, 1:
        cluster.quorate("topic", "alter", "spread", f"replicas={count}")
        wait_replicas(cluster, "spread", lambda found, n=count: {len(r) for r in found} == {n})
        same(values(cluster, "spread"), ["kept"])
    cluster.quorate("topic", "delete", "spread")


def cancelled_reassignment(cluster):
    has_error(create(cluster, "stays", assignments=assignments([1])), Error.NONE)
    has_error(reassign(cluster, "stays", None), Error.NO_REASSIGNMENT_IN_PROGRESS)
    has_error(reassign(cluster, "stays", [9]), Error.INVALID_REPLICA_ASSIGNMENT)
    has_error(reassign(cluster, "stays", []), Error.INVALID_REPLICA_ASSIGNMENT)
    has_error(reassign(cluster, "stays", [2], partition=1), Error.UNKNOWN_TOPIC_OR_PARTITION)
    has_error(reassign(cluster, "stays", [1, 2], allow_replication_factor_change=False),
              Error.INVALID_REPLICATION_FACTOR)
    cluster.quorate("rebalance", "pause")
    has_error(reassign(cluster, "stays", [2]), Error.NONE)
    same(ongoing(cluster, "stays"), [([2, 1], [2], [1])])
    has_error(reassign(cluster, "stays", None), Error.NONE)
    same(ongoing(cluster, "stays"), [])
    cluster.quorate("rebalance", "resume")
    wait_replicas(cluster, "stays", lambda found: found == [[1]])


def preferred_leaders(cluster):
    """Whichever node leads first, two of the transfers go to another node."""
    def is_settled():
        found, = cluster.topic_metadata("led").partitions
        reply = cluster.call("ElectLeaders", 2,
                             topic_partitions=[{"topic": "led", "partitions": [0]}])
        expect(found.leader_id in {-1, found.replica_nodes[0]}, f"not preferred: {found}")
        result, = reply.replica_election_results[0].partition_result
        return result.error_code == Error.ELECTION_NOT_NEEDED

    cluster.create_topic("led")
    group = describe(cluster, "led")["partitions"][0]["group"]
    for node in cluster.nodes:
        administer(cluster, "group", "transfer", str(group), f"to={node.id}")
        wait_until(is_settled, "no election is needed", 0.1)
    cluster.quorate("topic", "delete", "led")


def drain(cluster):
    cluster.create_topic("drained", 4)
    has_error(create(cluster, "pinned", assignments=assignments([3])), Error.NONE)
    partitions = [("pinned", 0), *(("drained", i) for i in range(4))]
    for topic, partition in partitions:
        cluster.produce(topic, partition, ["before"])
    cluster.add_node()
    cluster.start()
    cluster.drain(3)
    for topic, partition in partitions:
        cluster.produce(topic, partition, ["during"])
    wait_until(lambda: cluster.ask("/v1/nodes")["nodes"][2]["state"] == "drained",
               lambda: cluster.quorate("rebalance", "status"), 0.2)
    has_error(create(cluster, "late", assignments=assignments([3])),
              Error.INVALID_REPLICA_ASSIGNMENT)
    cluster.node(3).kill9()
    wait_replicas(cluster, "drained", lambda found: all(set(r) == {1, 2, 4} for r in found))
    for topic, partition in partitions:
        same(values(cluster, topic, partition), ["before", "during"])


def nodes_down(cluster):
    cluster.quorate("rebalance", "pause")  # the new nodes stay empty, and so the first choice
    added = [cluster.add_node(), cluster.add_node()]
    cluster.start()
    wait_until(lambda: [n["state"] for n in cluster.ask("/v1/nodes")["nodes"]] == ["up"] * 5,
               "five nodes are up")
    for node in cluster.nodes:
        node.kill9()
    cluster.nodes = [node for node in cluster.nodes if node not in added]
    cluster.start()  # these nodes have never heard the other two
    cluster.create_topic("around", 6)
    for partition in cluster.topic_metadata("around").partitions:
        expect(not {4, 5} <= set(partition.replica_nodes), f"no majority is up: {partition}")
        cluster.produce("around", partition.partition_index, ["written"])
    wait_until(lambda: all(n["silent-ms"] >= 2000 for n in cluster.ask("/v1/nodes")["nodes"][3:]),
               "node 1 takes two nodes for down", 0.1)
    has_error(create(cluster, "stuck", assignments=assignments([1, 4, 5])),
              Error.INVALID_REPLICA_ASSIGNMENT)


NODES_DOWN = ("placement: a new topic avoids the nodes that are down", nodes_down)
CASES = [
    ("placement: partitions are spread, and follow the replication factor", replication_factor),
    ("placement: a reassignment is listed until it is cancelled", cancelled_reassignment),
    ("placement: without an assignment, any leader is the preferred leader", preferred_leaders),
    ("placement: a drain moves every partition with its records, assigned or not", drain),
]
