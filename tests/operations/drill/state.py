"""What clients and operators can read of a cluster's data and settings, as one dictionary."""

import hashlib
import re

from administration import GROUPS, SCRIPT

from lib import kafka_share
from lib.etcd import b64
from lib.kafka import EARLIEST

READS = {
    "string": ["GET {}"],
    "hash": ["HMGET {} tag field", "HLEN {}"],
    "list": ["LRANGE {} 0 -1"],
    "set": ["SMEMBERS {}"],
    "zset": ["ZRANGE {} 0 -1 WITHSCORES"],
    "stream": ["XRANGE {} - +", "XPENDING {} group"],
    "ReJSON-RL": ["JSON.GET {}"],
}
KEYSPACE_READS = (
    "FUNCTION LIST WITHCODE",
    f"SCRIPT EXISTS {hashlib.sha1(SCRIPT.encode()).hexdigest()}",
    "FT.SEARCH alias @tag:{x} NOCONTENT",
)
ALL_ETCD_KEYS = {"key": b64("\0"), "range_end": b64("\0")}


def redis_state(site, number, has_scan):
    """By number, because clients must not need a new one."""
    with site.selected(number) as client:
        if not has_scan:
            yield "values", [client.must("GET", f"k{{{i}}}") for i in range(8)]
            return
        for key in client.must("KEYS", "*"):
            kind = client.must("TYPE", key)
            replies = [client.must(*read.format(key.decode()).split()) for read in READS[kind]]
            value = sorted(replies[0]) if kind == "set" else replies
            yield key, (value, client.must("PEXPIRETIME", key))
        for read in KEYSPACE_READS:
            yield read, str(client.call(*read.split()))


def etcd_state(site):
    for row in site.etcd("kv/range", **ALL_ETCD_KEYS).get("kvs", []):
        yield row["key"], row
    yield "leases", site.etcd("lease/leases").get("leases")


def topic_state(site, name, partitions):
    yield "settings", site.ask(f"/v1/topics/{name}")["topic"]["effective"]
    for partition in range(partitions):
        yield partition, (site.offset_at(name, partition, EARLIEST), site.consume(name, partition))
    for group in GROUPS:
        yield group, site.committed_offsets(group, name)
    if name == "jobs":
        yield "queue settings", kafka_share.settings_of(site, name)
        at, groups = site.coordinator(name), [{"group_id": name}]
        topics = site.call("DescribeShareGroupOffsets", 1, at=at, groups=groups).groups[0].topics
        yield "queue", [(p.start_offset, p.lag) for topic in topics for p in topic.partitions]


def bucket_state(site, name):
    keys = re.findall("<Key>(.*?)<", site.must_s3("GET", f"/{name}").body.decode())
    objects = [f"/{key}{query}" for key in keys for query in ("", "?tagging")]
    for target in "", "?uploads", "?cors", "?lifecycle", *objects:
        reply = site.s3_reply("GET", f"/{name}{target}")
        yield target, (reply.status, reply.headers["x-amz-meta-n"], reply.body)


def data_of(site, label, k):
    if k["model"] == "topic":
        return topic_state(site, label.removeprefix("topic:"), k["groups"])
    if k["model"] == "bucket":
        return bucket_state(site, label)
    if k["model"] == "etcd":
        return etcd_state(site)
    if k.get("origin") or label in ("view", "mirror"):  # these wait for an operator
        return []
    number = 0 if label == "default" else k.get("number", k["id"])
    return [("number", number), *redis_state(site, number, "leader" not in k)]


def read_state(site):
    users = site.ask("/v1/backup/users")["users"]
    state = {("user", user["name"], user["role"]): user["rules"] for user in users}
    state["settings"] = site.ask("/v1/settings")["settings"] | {"anonymous": None}
    state["Kafka's settings"] = site.ask("/v1/kafka/settings")["settings"]
    for part in re.split(r"\n(?= {0,2}\S)", site.quorate("spec")):
        # `default` exists before a restore, and is marked only if the restore takes a risk.
        is_default = part.startswith("  default:")
        state["spec", part.replace("\n    accept-risk: yes", "") if is_default else part] = True
    state |= {("database 3", item): value for item, value in redis_state(site, 3, True)}
    for label, k in site.keyspaces().items():
        state[label, "catalogue row"] = k["row"]
        state |= {(label, item): value for item, value in data_of(site, label, k)}
    return state


def differences(wanted, found):
    names = [name for name in wanted | found if wanted.get(name) != found.get(name)]
    return "".join(f"\n{n}: {wanted.get(n)!r:.600} became {found.get(n)!r:.600}" for n in names[:9])
