#!/usr/bin/env python3
"""Write data/8547c5c2/cluster.tar.xz with that release. It is made once and never again."""

import random
import tempfile

import level2
import level3
import make_level2
from level2 import DAY, DEADLINE_MS, connect
from level3 import BUCKETS, FAR_PORT, KEY, LOGIN, OPEN, TOPICS
from make_level2 import run_all, settle

from lib.etcd import b64
from lib.kafka_share import ACCEPT, RELEASE, Member, Queue
from lib.kafka_txn import Producer
from lib.released import LEVEL_3, released_binary
from lib.report import wait_until

FRAGMENTED_BYTES = 66_000  # a smaller object is stored in its row
# The clients' clock is not the nodes'.
TOPIC_SETTINGS = {"retention.ms": -1, "message.timestamp.after.max.ms": 2**62}
TRANSACTION_MS = 20 * DAY * 1000
TRIGGER = """#!lua name=audit
redis.register_function('note', function(keys) redis.call('INCR', keys[1]) end)"""
PAILLIER_MODULUS = 2**2047 + 1  # the node does not factor it


def reads_of(keyspace, *lines):
    return [[keyspace, line.split()] for line in lines]


def write(cluster, keyspace, *lines):
    run_all(cluster.node(1), keyspace, [line.split() for line in lines])


def add_user(cluster):
    """Late, because a cluster with users takes definitions only through some of its nodes."""
    name, password = cluster.login = LOGIN
    cluster.quorate("user", "set", name, "on", "role=admin")
    node = ["--node", f"127.0.0.1:{cluster.node(1).admin_port}"]
    level3.run(cluster, "user", "password", name, "scram", *node, input=password)
    level3.run(cluster, "user", "key", "import", name, KEY[0], *node, input=KEY[1])


def fill_documents(cluster):
    """JSON, indexes, a data set, a view, a trigger and the other additions to Redis keyspaces."""
    cluster.make_keyspace("shop", "partitions=hash:2", "description=documents")
    cluster.make_keyspace("reports")
    run_all(cluster.node(1), "shop", [["FUNCTION", "LOAD", TRIGGER]])
    write(
        cluster,
        "shop",
        "FT.CREATE orders ON JSON PREFIX 1 order: SCHEMA $.customer AS customer TAG"
        " $.total AS total NUMERIC SORTABLE $.note AS note TEXT",
        "FT.ALIASADD sales orders",
        "Q.DATASET CREATE spending index=orders unit=customer bounds=total:0:500 epsilon=2"
        " delay=1ms",
        "Q.FEED SUBSCRIBE reader order:",
    )
    for definition in (
        "view create spend into=reports keys=spend:$customer sum=total",
        "trigger create audit into=shop keys=changes function=note",
    ):
        cluster.quorate(*definition.split(), "from=shop/order:")
    for number, customer in enumerate(["ann", "bob", "ann", "eve"]):
        document = f'{{"customer":"{customer}","total":{10 * number},"note":"shoes","tags":[1]}}'
        write(cluster, "shop", f"JSON.SET order:{number} $ {document}")
    write(
        cluster,
        "shop",
        "JSON.ARRAPPEND order:1 $.tags null 2.5",
        f"PEXPIREAT order:3 {DEADLINE_MS}",
        "Q.DP COUNT spending * EPSILON 0.5",
        "XADD log IDMP producer first * f v",
        "XGROUP CREATE log workers 0",
        "XREADGROUP GROUP workers ann STREAMS log >",
        "Q.SUM OPEN round LENGTH 1 MIN 2",
        "Q.SUM ADD round 12345678",
    )
    run_all(cluster.node(1), "shop", [
        ["Q.PAILLIER", "INIT", "votes", PAILLIER_MODULUS.to_bytes(256, "big")],
        ["Q.PAILLIER", "ADD", "votes", (2**4000 + 2).to_bytes(512, "big")],
    ])  # fmt: skip
    with connect(cluster.node(1), "shop") as client:
        wait_until(lambda: client.call("GET", "changes") == b"6", "the trigger has run")
    backed_up = reads_of(
        "shop",
        *(f"JSON.GET order:{number}" for number in range(4)),
        "PEXPIRETIME order:3",
        "FT.SEARCH sales shoe SORTBY total NOCONTENT",
        "FT.SEARCH orders @customer:{bob}",
        "XRANGE log - +",
        "XPENDING log workers",
        "Q.PAILLIER GET votes",
        "GET changes",
    )
    other = reads_of("shop", "Q.DP BUDGET spending", "Q.SUM INFO")
    other += reads_of("reports", "HGETALL spend:ann", "HGETALL spend:bob")
    return backed_up, other


def fill_subjects(cluster):
    cluster.make_keyspace("people", "subjects=hashtag")
    write(cluster, "people", "SET name:{42} Ann", "SET name:{43} Bob", "HSET card:{43} city Oslo")
    cluster.quorate("subject", "erase", "people", "42", "--yes")
    return reads_of("people", "GET name:{42}", "GET name:{43}", "HGETALL card:{43}")


def fill_origin(cluster):
    """Nothing listens at the origin's address, so the write stays pending."""
    cluster.make_keyspace("pages")
    options = ["prefix=page:", "ttl=480h", "write=behind", "conditional=no"]
    cluster.quorate("origin", "set", "pages", "url=http://127.0.0.1:1/$suffix", *options)
    write(cluster, "pages", "SET page:home pending")
    return reads_of("pages", "GET page:home")


def fill_links(cluster, far):
    for mode, settings in ("mirror", []), ("cache", []), ("merge", ["consistency=eventual"]):
        far.make_keyspace(mode, *settings, "replicas=1", "--accept-risk")
        write(far, mode, "SET linked old", "SADD members a b")
        cluster.make_keyspace(mode, *settings)
        source = f"from=redis://127.0.0.1:{FAR_PORT}/{mode}"
        cluster.quorate("link", "create", mode, f"mode={mode}", source)
        with connect(cluster.node(1), mode) as client:
            wait_until(lambda c=client: c.call("SCARD", "members") == 2, f"the {mode} has the keys")
    return reads_of("mirror", "SMEMBERS members") + reads_of("merge", "SMEMBERS members")


def fill_etcd(cluster):
    """Returns a revision of the past, with its state."""
    cluster.make_keyspace("etcd", "model=etcd")
    cluster.etcd("lease/grant", ID=7, TTL=20 * DAY)
    cluster.etcd("kv/put", key=b64("/leased"), value=b64("held"), lease=7)
    cluster.etcd("kv/put", key=b64("/deleted"), value=b64("once"))
    revisions = [
        cluster.etcd("kv/put", key=b64("/changed"), value=b64(f"turn {turn}"))["header"]["revision"]
        for turn in range(4)
    ]
    cluster.etcd("kv/deleterange", key=b64("/deleted"))
    cluster.etcd("kv/compaction", revision=revisions[1])
    return revisions[2], level3.etcd_state(cluster, cluster.node(1), revisions[2])


def fill_topics(cluster):
    """Returns the identities of the producers whose transactions stay open."""
    cluster.quorate("topic", "defaults", f"transaction.max.timeout.ms={TRANSACTION_MS}")
    for topic in "events", "payments":
        cluster.create_topic(topic, TOPICS[topic], configs=TOPIC_SETTINGS)
    for partition in range(TOPICS["events"]):
        cluster.produce("events", partition, [("key", f"value {i}") for i in range(5)])
    cluster.commit("readers", "events", {0: 2, 1: 3})
    queue = Queue(cluster, "jobs", configs=TOPIC_SETTINGS)
    queue.produce("done", "released", "done too")
    with Member(queue) as member:
        member.take(3)
        member.close_session({0: ACCEPT, 1: RELEASE, 2: ACCEPT})
    ended = Producer(cluster, "ended")
    for value, end in ("committed", ended.commit), ("aborted", ended.abort):
        ended.write("payments", [value])
        end()
    identities = {}
    for offset, name in enumerate(OPEN, 1):
        producer = Producer(cluster, name, timeout_ms=TRANSACTION_MS)
        producer.write("payments", [name])
        producer.write_offset(name, "events", offset)
        identities[name] = producer.identity()
    return identities


def fill_buckets(cluster):
    headers = {"content-type": "text/x", "x-amz-meta-owner": "ann", "x-amz-tagging": "a=1"}
    for bucket, code in BUCKETS.items():
        cluster.make_keyspace(bucket, "model=bucket", f"code={code}")
        for key, size in ("small", 100), ("large", FRAGMENTED_BYTES), ("deleted", 100):
            cluster.must_s3("PUT", f"/{bucket}/{key}", random.Random(key).randbytes(size), headers)
        cluster.must_s3("DELETE", f"/{bucket}/deleted")
    for name, size in zip(OPEN, (100, FRAGMENTED_BYTES), strict=True):
        (upload,) = level3.elements(cluster.must_s3("POST", f"/coded/{name}?uploads"), "UploadId")
        part = f"/coded/{name}?partNumber=1&uploadId={upload}"
        cluster.must_s3("PUT", part, random.Random(name).randbytes(size))


def make(directory, program):
    with level3.linked_clusters(directory, program) as (cluster, far):
        cluster.flags += ["--origin-http", "127.0.0.1:1"]
        level3.start_on_day(0, far, cluster)
        one = cluster.node(1)
        cluster.quorate("settings", "chunk-groups=4")
        cluster.make_keyspace("bank", "partitions=hash:4", "replicas=1", "--accept-risk")
        cluster.login = None
        backed_up, other = fill_documents(cluster)
        backed_up += fill_subjects(cluster) + fill_links(cluster, far)
        other += fill_origin(cluster)
        past, producers = fill_etcd(cluster), fill_topics(cluster)
        fill_buckets(cluster)
        add_user(cluster)
        at_backup = {"reads": settle(cluster, backed_up), "state": level3.state(cluster, one)}
        expected = make_level2.populate(cluster, [], level2.backup_key_flags(directory))
        # These writes are only in the logs.
        cluster.etcd("kv/put", key=b64("/newer"), value=b64("than the backup"))
        cluster.produce("events", 0, ["newer"])
        cluster.must_s3("PUT", "/copies/newer", b"than the backup")
        write(cluster, "people", "SET name:{43} Bobby")
        expected["level 3"] = {
            "backup": at_backup,
            "reads": settle(cluster, backed_up + other),
            "state": level3.state(cluster, one),
            "past": past,
            "producers": producers,
        }
        make_level2.finish_cluster(cluster, expected)
        far.kill_all()
        make_level2.pack(level3.DATA, "cluster", cluster, expected, "backup.keys", "far/node1")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as work:
        make(work, released_binary(LEVEL_3))
