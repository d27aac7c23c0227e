#!/usr/bin/env python3
"""kcat on three nodes with TLS and users, through a `kill -9` of a partition's leader.
tests/kafka/compat has the long tests."""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.etcd import finish
from lib.kafka import KafkaCluster, running
from lib.kafka_txn import Producer
from lib.patience import administer
from lib.report import expect, run, wait_until

CODECS = ("gzip", "snappy", "lz4", "zstd")
IDEMPOTENT = ("-X", "enable.idempotence=true")
# librdkafka's defaults wait up to a second between attempts.
PROMPT = ("-X", "reconnect.backoff.max.ms=100", "-X", "fetch.wait.max.ms=20",
          "-X", "fetch.error.backoff.ms=20", "-X", "topic.metadata.refresh.interval.ms=200")


def lines(prefix, count):
    return "".join(f"{prefix} {i:06} {'.' * 50}\n" for i in range(count))


def same(got, wanted):
    expect(got == wanted, f"kcat read {got.count(os.linesep)} lines that are not the "
                          f"{wanted.count(os.linesep)} that it wrote, in their order")


def compressed(cluster):
    for codec in CODECS:
        cluster.kcat("-P", "-t", "first-use", "-p", 0, "-z", codec, *PROMPT, text=lines(codec, 100))
    same(cluster.kcat("-C", "-t", "first-use", "-p", 0, "-e", "-X", "check.crcs=true", *PROMPT),
         "".join(lines(codec, 100) for codec in CODECS))


def through_kill(cluster):
    cluster.create_topic("events")
    leader = cluster.partition_leader("events")
    before, after = lines("before", 5000), lines("after", 1000)
    with running(cluster.kcat_command("-P", "-E", "-t", "events", "-X", "batch.num.messages=50",
                                      *IDEMPOTENT, *PROMPT)) as producer:
        producer.stdin.write(before)
        producer.stdin.flush()
        wait_until(lambda: cluster.offset_at("events"), "kcat writes a record")
        leader.kill9()
        finish(producer, after)
    cluster.start()
    same(cluster.kcat("-C", "-t", "events", "-e", *PROMPT), before + after)


def in_group(cluster):
    cluster.create_topic("orders")
    for text in (lines("first", 10), lines("second", 10)):
        cluster.produce("orders", 0, text.splitlines())
        same(cluster.kcat("-G", "billing", "-e", "-X", "auto.offset.reset=earliest", *PROMPT,
                          "orders"), text)


def in_transaction(cluster):
    cluster.create_topic("invoices")
    Producer(cluster, "billing").write("invoices", ["fenced"])
    cluster.kcat("-P", "-t", "invoices", "-X", "transactional.id=billing", *PROMPT,
                 text=lines("committed", 10))
    same(cluster.kcat("-C", "-t", "invoices", "-c", 10, *PROMPT), lines("committed", 10))


def without_rights(cluster):
    administer(cluster, "user", "set", "reader", "on", ">password", "allow=read:topic:orders")
    cluster.login = ("reader", "password")
    same(cluster.kcat("-C", "-t", "orders", "-c", 10, *PROMPT), lines("first", 10))
    done = cluster.try_kcat("-P", "-t", "orders", text="forbidden\n")
    expect(done.returncode and "Topic authorization failed" in done.stderr, done.stderr)


def body(suite):
    with KafkaCluster(suite.dir, tls=True) as cluster:
        cluster.start()
        cluster.add_admin()
        with suite.case("a topic is created on first use, and takes each compression"):
            compressed(cluster)
        with suite.case("an idempotent producer loses and repeats nothing when the leader dies"):
            through_kill(cluster)
        with suite.case("a consumer group resumes at its committed offset"):
            in_group(cluster)
        with suite.case("a transactional producer aborts its predecessor's records, and commits"):
            in_transaction(cluster)
        with suite.case("a user who may only read cannot produce"):
            without_rights(cluster)


if __name__ == "__main__":
    run("kafka", body)
