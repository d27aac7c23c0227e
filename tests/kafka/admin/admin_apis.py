"""The admin APIs, by raw requests."""
import re
from pathlib import Path

from checks import (
    BROKER,
    GROUP,
    TIMEOUT_MS,
    TOPIC,
    assignments,
    create,
    describe,
    has_error,
    same,
    values,
    wait_replicas,
)

from lib.cluster import ROOT
from lib.kafka import EARLIEST, LATEST
from lib.kafka_wire import APIS, Error
from lib.report import expect, wait_until

SET, DELETE, APPEND, SUBTRACT = range(4)
OF_TOPIC, OF_CLUSTER, DEFAULT = 1, 3, 5  # sources of a value
ADMIN_APIS = ("CreateTopics", "DeleteTopics", "CreatePartitions", "DescribeConfigs", "AlterConfigs",
              "IncrementalAlterConfigs", "ListConfigResources", "DescribeCluster",
              "DescribeTopicPartitions", "DescribeLogDirs", "ElectLeaders", "DescribeQuorum",
              "AlterPartitionReassignments", "ListPartitionReassignments", "UpdateFeatures")


def configs(**settings):
    return [{"name": name.replace("_", "."), "value": value} for name, value in settings.items()]


def describe_configs(cluster, kind, name, at=None):
    return cluster.call("DescribeConfigs", 4, at=at, include_synonyms=True, resources=[
        {"resource_type": kind, "resource_name": name}]).results[0]


def changed_settings(cluster, kind, name):
    """{name: (value, source)} of those that are not the default, on which all nodes agree."""
    found = [{c.name: (c.value, c.config_source)
              for c in describe_configs(cluster, kind, name, node).configs
              if c.config_source != DEFAULT and not c.read_only} for node in cluster.nodes]
    same(found[1:], found[:-1])
    return found[0]


def edit(cluster, kind, name, *edits, validate_only=False):
    changes = [{"name": n, "config_operation": op, "value": value} for n, op, value in edits]
    return cluster.call("IncrementalAlterConfigs", 1, validate_only=validate_only, resources=[
        {"resource_type": kind, "resource_name": name, "configs": changes}]).responses[0]


def delete(cluster, **topic):
    return cluster.call("DeleteTopics", 6, topics=[topic], timeout_ms=TIMEOUT_MS).responses[0]


def creation(cluster):
    made = create(cluster, "made", num_partitions=3, replication_factor=2,
                  configs=configs(retention_ms="1") + configs(retention_ms="60000"))
    has_error(made, Error.NONE)
    same((made.num_partitions, made.replication_factor), (3, 3))
    same([(c.name, c.value) for c in made.configs if c.config_source == OF_TOPIC],
         [("retention.ms", "60000")])
    for node in cluster.nodes:
        same(cluster.topic_metadata("made", node).topic_id, made.topic_id)
    has_error(create(cluster, "single", version=2, replication_factor=1), Error.NONE)
    same(len(cluster.topic_metadata("single").partitions[0].replica_nodes), 1)
    has_error(create(cluster, "n" * 249), Error.NONE)
    has_error(create(cluster, "checked", validate_only=True), Error.NONE)
    for name, fields, error in (
        ("made", {}, Error.TOPIC_ALREADY_EXISTS),
        ("", {}, Error.INVALID_TOPIC_EXCEPTION),
        ("n" * 250, {}, Error.INVALID_TOPIC_EXCEPTION),
        ("n" * 30000, {}, Error.INVALID_TOPIC_EXCEPTION),
        ("checked", {"num_partitions": 0}, Error.INVALID_PARTITIONS),
        ("checked", {"num_partitions": 2**31 - 1}, Error.INVALID_PARTITIONS),
        ("checked", {"replication_factor": 0}, Error.INVALID_REPLICATION_FACTOR),
        ("checked", {"replication_factor": 4}, Error.INVALID_REPLICATION_FACTOR),
        ("checked", {"configs": configs(no_such="1")}, Error.INVALID_CONFIG),
        ("checked", {"configs": configs(retention_ms=None)}, Error.INVALID_CONFIG),
        ("checked", {"configs": configs(min_insync_replicas="0")}, Error.INVALID_CONFIG),
        ("checked", {"assignments": assignments([1, 1])}, Error.INVALID_REPLICA_ASSIGNMENT),
        ("checked", {"assignments": assignments([9])}, Error.INVALID_REPLICA_ASSIGNMENT),
        ("checked", {"assignments": assignments([1], [1, 2])}, Error.INVALID_REPLICA_ASSIGNMENT),
        ("checked", {"assignments": assignments([1], [2])[1:]}, Error.INVALID_REPLICA_ASSIGNMENT),
        ("checked", {"assignments": assignments([1]), "num_partitions": 1}, Error.INVALID_REQUEST),
    ):
        has_error(create(cluster, name, **fields), error)
    twice = [{"name": "checked", "num_partitions": 1, "replication_factor": 1}] * 2
    same({t.error_code for t in cluster.call("CreateTopics", 7, topics=twice).topics},
         {Error.INVALID_REQUEST})
    has_error(cluster.topic_metadata("checked"), Error.UNKNOWN_TOPIC_OR_PARTITION)


def racing_creations(cluster):
    topic = {"name": "raced", "num_partitions": 1, "replication_factor": -1}
    connections = [cluster.connect(node) for node in cluster.nodes * 2]
    for c in connections:
        c.send("CreateTopics", 7, topics=[topic], timeout_ms=TIMEOUT_MS)
    errors = sorted(c.receive().topics[0].error_code for c in connections)
    for c in connections:
        c.close()
    same(errors, [Error.NONE] + [Error.TOPIC_ALREADY_EXISTS] * 5)


def first_leaders(cluster):
    def listed(name):
        found = cluster.call("Metadata", 12, topics=[{"name": name}],
                             allow_auto_topic_creation=True).topics[0]
        return not found.error_code and found.partitions

    for number in range(6):
        partition, = wait_until(lambda n=number: listed(f"fresh-{n}"), "the topic is listed", 0.001)
        expect(partition.leader_id > 0, f"a partition is listed without a leader: {partition}")


def first_use(cluster):
    def ask(name, may_create=True):
        return cluster.call("Metadata", 12, topics=[{"name": name}],
                            allow_auto_topic_creation=may_create).topics[0]

    has_error(ask("unwanted", may_create=False), Error.UNKNOWN_TOPIC_OR_PARTITION)
    has_error(ask("__transaction_state"), Error.UNKNOWN_TOPIC_OR_PARTITION)
    has_error(ask("not valid"), Error.INVALID_TOPIC_EXCEPTION)
    has_error(edit(cluster, BROKER, "", ("auto.create.topics.enable", SET, "false")), Error.NONE)
    has_error(ask("forbidden"), Error.UNKNOWN_TOPIC_OR_PARTITION)
    has_error(edit(cluster, BROKER, "", ("auto.create.topics.enable", DELETE, None),
                   ("num.partitions", SET, "2")), Error.NONE)
    has_error(ask("used"), Error.LEADER_NOT_AVAILABLE)
    cluster.produce("used", 1, ["first"])
    has_error(edit(cluster, BROKER, "", ("num.partitions", DELETE, None)), Error.NONE)
    names = {t.name for t in cluster.call("Metadata", 12, topics=None).topics}
    same(names & {"used", "unwanted", "forbidden", "__transaction_state"}, {"used"})


def delete_and_recreate(cluster):
    def segment_files():
        return {path for node in cluster.nodes for path in Path(node.dir).rglob("*")
                if path.is_file() and "segments" in path.parts and b"old life" in path.read_bytes()}

    old_id = cluster.create_topic("reborn", 2, configs={"retention.ms": 3600000})
    cluster.produce("reborn", 0, ["old life".ljust(600000)])  # so much is written at once
    cluster.commit("readers", "reborn", {0: 1})
    files = wait_until(segment_files, "a replica writes the batch")
    deleted = delete(cluster, topic_id=old_id)
    same((deleted.error_code, deleted.name), (Error.NONE, "reborn"))
    has_error(delete(cluster, topic_id=old_id), Error.UNKNOWN_TOPIC_ID)
    has_error(delete(cluster, name="reborn"), Error.UNKNOWN_TOPIC_OR_PARTITION)
    has_error(delete(cluster), Error.INVALID_REQUEST)
    expect(cluster.create_topic("reborn") != old_id, "the new topic has the old id")
    same(changed_settings(cluster, TOPIC, "reborn"), {})
    same(cluster.produce("reborn", 0, ["new life"]), 0)
    same(values(cluster, "reborn"), ["new life"])
    same(describe(cluster, "reborn")["consumers"], [])
    fetched = cluster.call("Fetch", 13, topics=[{"topic_id": old_id, "partitions": [{}]}])
    has_error(fetched.responses[0].partitions[0], Error.UNKNOWN_TOPIC_ID)
    wait_until(lambda: not any(path.exists() for path in files), "the old files are deleted")
    reply = cluster.call("DeleteTopics", 1, topic_names=["reborn"], timeout_ms=TIMEOUT_MS)
    has_error(reply.responses[0], Error.NONE)


def more_partitions(cluster):
    def grow(name="growing", validate_only=False, **fields):
        return cluster.call("CreatePartitions", 3, topics=[{"name": name} | fields],
                            timeout_ms=TIMEOUT_MS, validate_only=validate_only).results[0]

    cluster.create_topic("growing")
    cluster.produce("growing", 0, ["before"])
    has_error(grow(count=9, validate_only=True), Error.NONE)
    has_error(grow(count=2), Error.NONE)
    has_error(grow(count=2), Error.INVALID_PARTITIONS, "already has 2")
    has_error(grow(count=-1), Error.INVALID_PARTITIONS)
    has_error(grow("missing", count=2), Error.UNKNOWN_TOPIC_OR_PARTITION)
    placed = [{"broker_ids": [3, 1, 2]}]
    has_error(grow(count=4, assignments=placed), Error.INVALID_REPLICA_ASSIGNMENT)
    has_error(grow(count=3, assignments=placed), Error.NONE)
    same([p.replica_nodes for p in cluster.topic_metadata("growing").partitions][2:], [[3, 1, 2]])
    same(cluster.produce("growing", 2, ["after"]), 0)
    same(values(cluster, "growing"), ["before"])


def topic_settings(cluster):
    def change(*edits, **options):
        return edit(cluster, TOPIC, "tuned", *edits, **options)

    cluster.create_topic("tuned", configs={"segment.ms": 5000})
    has_error(change(("max.message.bytes", SET, "200"), ("cleanup.policy", APPEND, "compact"),
                     ("segment.ms", DELETE, None)), Error.NONE)
    has_error(change(("retention.ms", SET, "1"), validate_only=True), Error.NONE)
    has_error(change(("retention.ms", SET, "1"), ("segment.ms", SET, "0")), Error.INVALID_CONFIG)
    has_error(change(("retention.ms", APPEND, "1")), Error.INVALID_CONFIG, "not a list")
    has_error(change(*[("retention.ms", SET, "1")] * 2), Error.INVALID_REQUEST, "twice")
    has_error(change(("retention.ms", 9, "1")), Error.INVALID_REQUEST)
    has_error(change(("remote.storage.enable", SET, "true")), Error.INVALID_CONFIG)
    same(changed_settings(cluster, TOPIC, "tuned"),
         {"max.message.bytes": ("200", OF_TOPIC), "cleanup.policy": ("compact,delete", OF_TOPIC)})
    has_error(cluster.try_produce("tuned", 0, [("k", "x" * 200)]), Error.MESSAGE_TOO_LARGE)
    has_error(change(("cleanup.policy", SUBTRACT, "delete")), Error.NONE)
    same(changed_settings(cluster, TOPIC, "tuned")["cleanup.policy"], ("compact", OF_TOPIC))
    replaced = cluster.call("AlterConfigs", 2, resources=[
        {"resource_type": TOPIC, "resource_name": "tuned", "configs": configs(preallocate="true")}])
    has_error(replaced.responses[0], Error.NONE)
    same(changed_settings(cluster, TOPIC, "tuned"), {"preallocate": ("true", OF_TOPIC)})
    cluster.produce("tuned", 0, [("k", "x" * 200)])
    has_error(describe_configs(cluster, TOPIC, "missing"), Error.UNKNOWN_TOPIC_OR_PARTITION)


def broker_settings(cluster):
    cluster.create_topic("heir")
    has_error(edit(cluster, BROKER, "", ("log.retention.ms", SET, "5000000")), Error.NONE)
    same(changed_settings(cluster, TOPIC, "heir"), {"retention.ms": ("5000000", OF_CLUSTER)})
    for name in "", "2":
        same(changed_settings(cluster, BROKER, name), {"log.retention.ms": ("5000000", OF_CLUSTER)})
    has_error(edit(cluster, TOPIC, "heir", ("retention.ms", SET, "6000000")), Error.NONE)
    setting = next(c for c in describe_configs(cluster, TOPIC, "heir").configs
                   if c.name == "retention.ms")
    same([(s.name, s.value, s.source) for s in setting.synonyms],
         [("retention.ms", "6000000", OF_TOPIC), ("log.retention.ms", "5000000", OF_CLUSTER),
          ("log.retention.ms", "604800000", DEFAULT)])
    has_error(edit(cluster, BROKER, "", ("log.retention.ms", DELETE, None)), Error.NONE)
    has_error(edit(cluster, BROKER, "1", ("num.partitions", SET, "2")), Error.INVALID_CONFIG,
              "whole cluster")
    has_error(edit(cluster, GROUP, "g", ("consumer.session.timeout.ms", SET, "50000")),
              Error.INVALID_CONFIG)
    has_error(describe_configs(cluster, BROKER, "9"), Error.INVALID_REQUEST)


def documented_settings(cluster):
    page = Path(ROOT, "docs/reference/kafka-topics.md").read_text(encoding="utf-8")
    rows = [line.split("|")[1] for line in page.splitlines() if line.startswith("| `")]
    documented = set(re.findall(r"`([a-z0-9.]+)`", "".join(rows)))
    cluster.create_topic("documented")
    served = {c.name for kind, name in ((TOPIC, "documented"), (BROKER, "1"))
              for c in describe_configs(cluster, kind, name).configs}
    same(served - documented, set())
    same({name for name in documented - served if "." in name}, set())
    everything = [{"name": c.name, "value": c.value}
                  for c in describe_configs(cluster, TOPIC, "documented").configs]
    has_error(create(cluster, "copied", configs=everything), Error.NONE)


def descriptions(cluster):
    for name, count in ("page-b", 3), ("page-a", 2):
        cluster.create_topic(name, count)
    cursor, pages = None, []
    while cursor or not pages:
        reply = cluster.call("DescribeTopicPartitions", 0, response_partition_limit=2,
                             cursor=cursor, topics=[{"name": "page-b"}, {"name": "page-a"}])
        pages.append([(t.name, p.partition_index) for t in reply.topics for p in t.partitions])
        cursor = reply.next_cursor
    same(pages, [[("page-a", 0), ("page-a", 1)], [("page-b", 0), ("page-b", 1)], [("page-b", 2)]])
    described = cluster.call("DescribeCluster", 2)
    same([(b.broker_id, b.port) for b in described.brokers],
         [(n.id, cluster.kafka_port(n)) for n in cluster.nodes])
    same(described.cluster_id, cluster.call("Metadata", 12, topics=[]).cluster_id)
    has_error(cluster.call("DescribeCluster", 2, endpoint_type=2), Error.MISMATCHED_ENDPOINT_TYPE)
    listed = cluster.call("ListConfigResources", 1, resource_types=[TOPIC]).config_resources
    same({r.resource_name for r in listed},
         {t.name for t in cluster.call("Metadata", 12, topics=None).topics})


def offsets_topic(cluster):
    name, refused = "__consumer_offsets", Error.INVALID_TOPIC_EXCEPTION

    def leads_group():
        coordinator = cluster.coordinator("listed")
        found = cluster.topic_metadata(name, coordinator)
        return coordinator.id in {p.leader_id for p in found.partitions} and found

    listed = wait_until(leads_group, f"a group's coordinator leads a partition of {name}", 0.1)
    wait_until(lambda: not any(cluster.topic_metadata(name, n).error_code for n in cluster.nodes),
               f"every node lists {name}", 0.1)
    same([(t.name, t.topic_id) for t in cluster.call("Metadata", 12, topics=None).topics
          if t.is_internal], [(name, listed.topic_id)])
    same(cluster.call("Metadata", 12, topics=[{"topic_id": listed.topic_id}]).topics[0].name, name)
    described, = cluster.call("DescribeTopicPartitions", 0, topics=[{"name": name}]).topics
    for topic in listed, described:
        same([(topic.is_internal, p.partition_index, len(p.replica_nodes))
              for p in topic.partitions], [(True, index, 3) for index in range(8)])
    same(changed_settings(cluster, TOPIC, name)["cleanup.policy"], ("compact", OF_TOPIC))
    has_error(edit(cluster, TOPIC, name, ("cleanup.policy", SET, "compact"),
                   ("leader.replication.throttled.replicas", DELETE, None)), Error.NONE)
    same([cluster.offset_at(name, 7, time) for time in (EARLIEST, LATEST, 0)], [0, 0, -1])
    has_error(cluster.list_offset(None, name, 8, LATEST), Error.UNKNOWN_TOPIC_OR_PARTITION)
    has_error(create(cluster, name), Error.TOPIC_ALREADY_EXISTS)
    end, = cluster.call("OffsetForLeaderEpoch", 4, topics=[
        {"topic": name, "partitions": [{"leader_epoch": 1}]}]).topics[0].partitions
    same((end.error_code, end.leader_epoch, end.end_offset), (Error.NONE, 1, 0))

    empty = cluster.try_fetch(name, 0, 0)
    same((empty.error_code, empty.high_watermark, empty.records or b""), (Error.NONE, 0, b""))
    has_error(cluster.try_fetch(name, 0, 1), Error.OFFSET_OUT_OF_RANGE)
    cluster.commit("listed", name, {7: 0})
    wait_until(lambda: cluster.committed_offsets("listed", name) == {7: 0}, "the offset", 0.1)
    cluster.create_topic("matched")
    cluster.produce("matched", 0, ["seen"])
    same(cluster.kcat("-G", "pattern", "-Xauto.offset.reset=earliest", "-e", "-q",
                      "^(matched|__.*)$"), "seen\n")

    for result in (
        cluster.try_produce(name, 0, ["forged"]),
        delete(cluster, name=name),
        delete(cluster, topic_id=listed.topic_id),
        edit(cluster, TOPIC, name, ("retention.ms", SET, "1")),
        cluster.call("CreatePartitions", 3, topics=[{"name": name, "count": 50}]).results[0],
    ):
        has_error(result, refused, "group coordinator")


def offsets_topic_moves(cluster):
    name = "__consumer_offsets"
    last = [{"topic": name, "partitions": [7]}]

    def is_elected():
        reply = cluster.call("ElectLeaders", 2, topic_partitions=last, timeout_ms=TIMEOUT_MS)
        result, = reply.replica_election_results[0].partition_result
        return result.error_code == Error.ELECTION_NOT_NEEDED

    cluster.coordinator("listed")
    wait_replicas(cluster, name, bool)
    for nodes in [2], [3, 1, 2]:
        reply = cluster.call("AlterPartitionReassignments", 0, timeout_ms=TIMEOUT_MS, topics=[
            {"name": name, "partitions": [{"partition_index": 7, "replicas": nodes}]}])
        has_error(reply.responses[0].partitions[0], Error.NONE)
        wait_replicas(cluster, name, lambda replicas, nodes=nodes: replicas[7] == nodes)
    wait_until(is_elected, "the preferred replica leads", 0.1)
    directory, = cluster.call("DescribeLogDirs", 4, topics=last).results
    same([t.name for t in directory.topics], [name])
    reply = cluster.call("DeleteRecords", 2, topics=[{"name": name, "partitions": [{}]}])
    has_error(reply.topics[0].partitions[0], Error.POLICY_VIOLATION)


def quorum(cluster):
    def ask(name, version=2):
        topics = [{"topic_name": name, "partitions": [{"partition_index": 0}]}]
        return cluster.call("DescribeQuorum", version, topics=topics).topics[0].partitions[0]

    def is_caught_up(version):
        q = ask("__cluster_metadata", version)
        return q.leader_id in (1, 2, 3) and q.high_watermark > 0 and (
            [(v.replica_id, v.log_end_offset) for v in q.current_voters] ==
            [(node, q.high_watermark) for node in (1, 2, 3)])

    wait_until(lambda: all(map(is_caught_up, range(3))), "all voters have the cluster map", 0.1)
    has_error(ask("other"), Error.UNKNOWN_TOPIC_OR_PARTITION)
    fixed = {c.name: c.value for c in describe_configs(cluster, BROKER, "2").configs if c.read_only}
    same((fixed["broker.id"], fixed["log.retention.hours"]), ("2", "168"))


def fixed_behaviour(cluster):
    def update(name, level):
        return cluster.call("UpdateFeatures", 1,
                            feature_updates=[{"feature": name, "max_version_level": level}])

    same([(r.feature, r.error_code) for r in update("share.version", 1).results],
         [("share.version", Error.NONE)])
    for name, level in ("transaction.version", 1), ("unknown", 1):
        has_error(update(name, level), Error.INVALID_UPDATE_VERSION, "present level")
    has_error(edit(cluster, BROKER, "1", ("leader.replication.throttled.rate", SET, "1000")),
              Error.INVALID_CONFIG, "moves-per-node")
    unclean, = cluster.call("DescribeConfigs", 4, include_documentation=True, resources=[
        {"resource_type": BROKER, "resource_name": "1",
         "configuration_keys": ["unclean.leader.election.enable"]}]).results[0].configs
    same(unclean.documentation[:9], "No effect")


def empty_requests(cluster):
    with cluster.connect() as c:
        served = {api.api_key: api for api in c.call("ApiVersions", 3, client_software_name="test",
                                                     client_software_version="1").api_keys}
        for name in ADMIN_APIS:
            api = served[APIS[name].key]
            for version in range(api.min_version, api.max_version + 1):
                same((name, getattr(c.call(name, version), "error_code", 0)), (name, Error.NONE))


CASES = [
    ("CreateTopics creates, validates and refuses", creation),
    ("CreateTopics through all nodes at once creates one topic", racing_creations),
    ("a topic is created on first use, if client and cluster allow it", first_use),
    ("a topic that is created on first use is listed only with its leader", first_leaders),
    ("a deleted and recreated topic has no records, settings or offsets", delete_and_recreate),
    ("CreatePartitions adds partitions, and keeps the records", more_partitions),
    ("settings of a topic change, and take effect", topic_settings),
    ("settings of the default broker are inherited", broker_settings),
    ("settings equal those of the manual, and can be copied to a new topic", documented_settings),
    ("descriptions of partitions come in pages, and those of the cluster agree", descriptions),
    ("__consumer_offsets shows the coordinator, is empty, and cannot be changed", offsets_topic),
    ("__consumer_offsets is reassigned and elects its leaders", offsets_topic_moves),
    ("DescribeQuorum and the read-only settings describe the brokers", quorum),
    ("feature levels, throttles and unclean elections are reported as fixed", fixed_behaviour),
    ("an empty request of every admin API is answered in every version", empty_requests),
]
