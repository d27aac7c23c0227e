"""Kafka's own tools. Each call starts a JVM, so admin_apis.py has the details."""
import json
import re
from pathlib import Path

from checks import assignments, create, describe, has_error, same, values, wait_replicas

from lib.cluster import run_limited
from lib.kafka import java, output_of
from lib.kafka_wire import Error
from lib.patience import administer
from lib.report import expect, wait_until


def says(output, wanted):
    expect(re.search(wanted, output), f"no {wanted!r} in: {output}")


def topic_command(cluster):
    def tool(*words):
        return cluster.tool("TopicCommand", "--topic", "tool", *words)

    says(tool("--create", "--partitions", 2, "--config", "retention.ms=90000"), "Created topic")
    tool("--alter", "--partitions", 3)
    topic_id = describe(cluster, "tool")["topic"]["topic-id"]
    output = tool("--describe")
    says(output, rf"TopicId: {topic_id}\s+PartitionCount: 3\s+ReplicationFactor: 3\s+"
                 r"Configs: retention.ms=90000\n")
    says(output, r"Partition: 2\s+Leader: \d\s+Replicas: \d,\d,\d\s+Isr: \d,\d,\d")
    tool("--delete")
    has_error(cluster.topic_metadata("tool"), Error.UNKNOWN_TOPIC_OR_PARTITION)


def config_command(cluster):
    topic = ("--entity-type", "topics", "--entity-name", "configured")
    cluster.create_topic("configured", configs={"segment.ms": 5000})
    cluster.tool("ConfigCommand", *topic, "--alter", "--delete-config", "segment.ms",
                 "--add-config", "cleanup.policy=[compact,delete],retention.bytes=4096")
    same(describe(cluster, "configured")["topic"]["settings"],
         {"cleanup.policy": "compact,delete", "retention.bytes": "4096"})
    says(cluster.tool("ConfigCommand", *topic, "--describe"),
         "retention.bytes=4096 sensitive=false synonyms=.DYNAMIC_TOPIC_CONFIG")
    says(cluster.tool("ConfigCommand", "--entity-type", "brokers", "--entity-name", 1,
                      "--describe", "--all"), "auto.create.topics.enable=true")


def leader_election_command(cluster):
    """The rebalancer would move the leader by itself, so it is paused."""
    def wait_leader(node):
        wait_until(lambda: all(cluster.topic_metadata("elected", n).partitions[0].leader_id == node
                               for n in cluster.nodes), f"node {node} leads", 0.1)

    cluster.quorate("rebalance", "pause")
    cluster.create_topic("elected")
    partition = describe(cluster, "elected")["partitions"][0]
    preferred, other, _ = partition["nodes"]
    if partition["leader-node"] != other:
        administer(cluster, "group", "transfer", str(partition["group"]), f"to={other}")
    wait_leader(other)
    says(cluster.tool("LeaderElectionCommand", "--election-type", "preferred", "--topic", "elected",
                      "--partition", 0), "Successfully completed leader election")
    wait_leader(preferred)
    for election_type in 0, 1:
        reply = cluster.call("ElectLeaders", 2, election_type=election_type,
                             topic_partitions=[{"topic": "elected", "partitions": [0, 1]}])
        same([p.error_code for p in reply.replica_election_results[0].partition_result],
             [Error.ELECTION_NOT_NEEDED, Error.UNKNOWN_TOPIC_OR_PARTITION])
    cluster.quorate("rebalance", "resume")


def reassign_partitions_command(cluster):
    has_error(create(cluster, "moved", assignments=assignments([1], [2])), Error.NONE)
    cluster.produce("moved", 0, ["a", "b"])
    wanted = [[3], [3, 1, 2]]
    plan = Path(cluster.dir, "plan.json")
    plan.write_text(json.dumps({"version": 1, "partitions": [
        {"topic": "moved", "partition": i, "replicas": nodes} for i, nodes in enumerate(wanted)]}))
    says(cluster.tool("ReassignPartitionsCommand", "--execute", "--reassignment-json-file", plan),
         "Successfully started")
    wait_replicas(cluster, "moved", lambda replicas: replicas == wanted)
    output = cluster.tool("ReassignPartitionsCommand", "--verify", "--reassignment-json-file", plan)
    same(output.count("is completed"), 2)
    same(values(cluster, "moved"), ["a", "b"])


def log_dirs_command(cluster):
    has_error(create(cluster, "sized", assignments=assignments([2])), Error.NONE)
    cluster.produce("sized", 0, ["x" * 1000])
    output = cluster.tool("LogDirsCommand", "--describe", "--topic-list", "sized")
    same({(broker["broker"], p["partition"], p["size"])
          for broker in json.loads(output.splitlines()[-1])["brokers"]
          for directory in broker["logDirs"] for p in directory["partitions"]},
         {(2, "sized-0", describe(cluster, "sized")["partitions"][0]["bytes"])})


def metadata_quorum(cluster):
    output = output_of(run_limited(java("MetadataQuorumCommand", "--bootstrap-server",
                                        cluster.bootstrap(), "describe", "--replication")))
    same(sorted(line.split()[-1] for line in output.splitlines()[1:]),
         ["Follower", "Follower", "Leader"])


CASES = [
    ("MetadataQuorumCommand lists the voters", metadata_quorum),
    ("TopicCommand creates, alters, describes and deletes", topic_command),
    ("ConfigCommand alters and describes", config_command),
    ("LeaderElectionCommand makes the preferred replica lead", leader_election_command),
    ("ReassignPartitionsCommand moves and adds replicas", reassign_partitions_command),
    ("LogDirsCommand shows where a partition is, and its size", log_dirs_command),
]
