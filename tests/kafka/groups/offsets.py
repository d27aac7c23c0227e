"""Offsets, the administration of groups, and lag."""
import json
import re
from pathlib import Path

from lib.kafka_wire import Error
from lib.report import expect, wait_until
from members import (
    Classic,
    Consumer,
    ask,
    commit,
    describe,
    form_group,
    has_error,
    needs_quorate,
    reconcile,
    same,
)


def fetch(cluster, group, version, topics):
    """By partition: offset, leader epoch, metadata and error."""
    if version < 8:
        topics = topics and [{k: v for k, v in t.items() if k != "topic_id"} for t in topics]
        reply = ask(cluster, group, "OffsetFetch", version, group_id=group, topics=topics)
    else:
        reply = ask(cluster, group, "OffsetFetch", version, lambda reply: reply.groups[0],
                    groups=[{"group_id": group, "topics": topics}])
    return {p.partition_index: (p.committed_offset, p.committed_leader_epoch, p.metadata,
                                p.error_code)
            for t in has_error(reply, Error.NONE).topics for p in t.partitions}


def versions(cluster, name):
    topic = {"name": name, "topic_id": cluster.topic_metadata(name).topic_id}
    for version in range(2, 11):
        partition = {"partition_index": 1, "committed_offset": version,
                     "committed_leader_epoch": 3, "committed_metadata": "é"}
        has_error(ask(cluster, name, "OffsetCommit", version, lambda r: r.topics[0].partitions[0],
                      group_id=name, topics=[topic | {"partitions": [partition]}]), Error.NONE)
        same(fetch(cluster, name, version, None), {1: (version, 3 if version >= 6 else -1, "é", 0)})
    for version in range(1, 11):
        same(fetch(cluster, name, version, [topic | {"partition_indexes": [1, 0]}]),
             {0: (-1, -1, "", 0), 1: (10, 3 if version >= 5 else -1, "é", 0)})
    same(fetch(cluster, name, 9, []), {})
    same(fetch(cluster, f"{name}-none", 9, None), {})


def refusals(cluster, name):
    same(commit(cluster, name, "missing", 1), Error.UNKNOWN_TOPIC_OR_PARTITION)
    same(commit(cluster, name, name, 1, partition=4), Error.UNKNOWN_TOPIC_OR_PARTITION)
    same(commit(cluster, name, name, 1, metadata="x" * 4097), Error.OFFSET_METADATA_TOO_LARGE)
    for version, error in ((8, Error.ILLEGAL_GENERATION), (9, Error.GROUP_ID_NOT_FOUND)):
        same(commit(cluster, f"{name}-none", name, 1, version=version, member_id="m",
                    generation_id_or_member_epoch=1), error)
    same(fetch(cluster, name, 9, None), {})
    unknown = [{"name": "missing", "topic_id": b"x" * 16, "partition_indexes": [0]}]
    same(fetch(cluster, name, 9, unknown), {0: (-1, -1, "", Error.NONE)})
    same(fetch(cluster, name, 10, unknown), {0: (-1, -1, "", Error.UNKNOWN_TOPIC_ID)})


def delete_offset(cluster, group, topic):
    reply = ask(cluster, group, "OffsetDelete", 0, group_id=group,
                topics=[{"name": topic, "partitions": [{"partition_index": 0}]}])
    return reply.error_code or reply.topics[0].partitions[0].error_code


def delete_group(cluster, group):
    return ask(cluster, group, "DeleteGroups", 2, lambda reply: reply.results[0],
               groups_names=[group]).error_code


def deletion(cluster, name):
    other = f"{name}-other"
    cluster.create_topic(other)
    same((delete_offset(cluster, name, name), delete_group(cluster, name)),
         (Error.GROUP_ID_NOT_FOUND,) * 2)
    for fields in (None, {}, {"subscribed_topic_names": [], "subscribed_topic_regex": name}):
        same([commit(cluster, name, topic, 5) for topic in (name, other)], [Error.NONE] * 2)
        m, = (form_group(Classic(cluster, name)) if fields is None
              else reconcile([Consumer(cluster, name, **fields)], [4]))
        same(delete_group(cluster, name), Error.NON_EMPTY_GROUP)
        same(delete_offset(cluster, name, name), Error.GROUP_SUBSCRIBED_TO_TOPIC)
        same(delete_offset(cluster, name, other), Error.NONE)
        same([cluster.committed_offsets(name, topic) for topic in (name, other)], [{0: 5}, {}])
        same(m.leave() if fields is None else m.send(member_epoch=-1).error_code, Error.NONE)
        same(delete_group(cluster, name), Error.NONE)
        same((describe(cluster, name).group_state, fetch(cluster, name, 9, None)), ("Dead", {}))


def audit(cluster, name):
    needs_quorate(cluster)
    commit(cluster, name, name, 1)
    same((delete_offset(cluster, name, name), delete_group(cluster, name)), (Error.NONE,) * 2)

    def records():
        lines = [line for path in Path(cluster.dir).glob("audit-*")
                 for line in path.read_text().splitlines(keepends=True) if line.endswith("\n")]
        return {(r.get("what"), r.get("result")) for r in map(json.loads, lines)}

    wait_until(lambda: records() >= {(f"OffsetDelete {name} topic={name} partitions=1", "OK"),
                                     (f"DeleteGroups {name}", "OK")}, "the audit log has both")


def listed(cluster, prefix, **filters):
    """As a client joins the lists of all brokers."""
    return sorted((g.group_id, g.group_state, g.group_type) for node in cluster.nodes
                  for g in cluster.call("ListGroups", 5, at=node, **filters).groups
                  if g.group_id.startswith(prefix))


def listing(cluster, name):
    """The long ids fill several pages in each partition of the coordinator."""
    needs_quorate(cluster)
    empty = [f"{name}-{i:04}-{'x' * 480}" for i in range(5000)]
    topics = [{"name": name, "partitions": [{"partition_index": 0, "committed_offset": 1}]}]
    connections = [cluster.connect(cluster.nodes[i % 3]) for i in range(100)]
    for first in range(0, len(empty), len(connections)):
        for c, group in zip(connections, empty[first:], strict=False):
            c.send("OffsetCommit", 9, group_id=group, topics=topics)
        for c in connections:
            has_error(c.receive().topics[0].partitions[0], Error.NONE)
    for c in connections:
        c.close()
    reconcile([Consumer(cluster, name)], [4])
    stable = [(name, "Stable", "consumer")]
    for filters, wanted in (({}, stable + [(group, "Empty", "classic") for group in empty]),
                            ({"states_filter": ["stable"]}, stable),
                            ({"types_filter": ["Consumer", "share"]}, stable)):
        wait_until(lambda f=filters, w=wanted: listed(cluster, name, **f) == w,
                   f"the brokers list each group once, with {filters}")
    results = cluster.call("DeleteGroups", 3, groups_names=empty).results
    same([(r.group_id, r.error_code) for r in results], [(group, 0) for group in empty])


def retention(cluster, name):
    needs_quorate(cluster)
    same(commit(cluster, name, name, 1), Error.NONE)
    same(commit(cluster, name, name, 2, partition=1, version=4, retention_time_ms=200), Error.NONE)
    wait_until(lambda: cluster.committed_offsets(name, name) == {0: 1}, "one offset expires")


def samples(cluster, metric, label):
    pattern = rf"^quorate_kafka_consumer_group_{metric}{{{re.escape(label)}}} (\d+)$"
    return [int(value) for node in cluster.nodes
            for value in re.findall(pattern, node.metrics(), re.MULTILINE)]


def lag(cluster, name):
    needs_quorate(cluster)
    odd, odd_label = b'a"b\\c\n%\xff\xc3\xa9', "a%22b%5Cc%0A%25%FFé"
    for partition, count in enumerate((10, 5, 3)):
        cluster.produce(name, partition, ["x"] * count)
    for group, partition, offset in ((name, 0, 4), (name, 1, 3), (name, 2, 9), (odd, 0, 1)):
        same(commit(cluster, group, name, offset, partition), Error.NONE)
    form_group(Classic(cluster, name))
    wait_until(lambda: (samples(cluster, "lag", f'group="{name}",topic="{name}"'),
                        samples(cluster, "lag", f'group="{odd_label}",topic="{name}"'),
                        samples(cluster, "members", f'group="{name}"')) == ([8], [9], [1]),
               "one node reports the lag of each group", 0.2)
    for node in cluster.nodes:
        group, = (g for g in node.ask(f"/v1/topics/{name}")["consumers"] if g["group"] == name)
        same((group["state"], group["members"], group["lag"]), ("Stable", 1, 8))
        same([(o["partition"], o["offset"], o["lag"]) for o in group["offsets"]],
             [(0, 4, 6), (1, 3, 2), (2, 9, 0)])
    text = cluster.quorate("topic", "describe", name)
    expect(re.search(rf"^{name} +Stable +1 +8 +partition 0, by 6$", text, re.MULTILINE), text)


def deleted_topic(cluster, name):
    needs_quorate(cluster)

    def forgotten():
        return sum(node.metric("kafka_offset_cleanups_total") for node in cluster.nodes)

    cluster.create_topic(f"{name}-stays")
    same([commit(cluster, name, topic, 7) for topic in (name, f"{name}-stays")], [Error.NONE] * 2)
    before = forgotten()
    cluster.quorate("topic", "delete", name)
    cluster.create_topic(name)
    same(fetch(cluster, name, 9, [{"name": name, "partition_indexes": [0]}]), {0: (-1, -1, "", 0)})
    wait_until(lambda: forgotten() > before, "the coordinator deletes the offsets", 0.2)
    same([cluster.committed_offsets(name, t) for t in (name, f"{name}-stays")], [{}, {0: 7}])


CASES = [
    ("offsets: each version commits and fetches", versions),
    ("offsets: a bad commit is refused and stores nothing", refusals),
    ("offsets: a subscription protects them from deletion, and a member its group", deletion),
    ("offsets: deletions reach the audit log", audit),
    ("offsets: they expire after their retention", retention),
    ("offsets: those of a deleted topic go, and a new topic of its name has none", deleted_topic),
    ("lag is in the metrics, the admin route and quorate topic describe", lag),
    ("ListGroups names each of 5,000 groups once", listing),
]
