#!/usr/bin/env python3
"""A short rolling upgrade from release 8547c5c2, with TLS and logins, under load on all four
protocols. One node is downgraded again and one is killed, and then the level is raised."""

import argparse
import json
import random
import time

from upgrade import COMPACTING, kill_some, restart_with, under_load, with_program
from upgrade_level2 import Sessions, Transfers, Worker, Workers, make_redis_keyspaces

from lib import kafka_wire
from lib.cluster import ADMIN, LONG_REQUEST_TIMEOUT
from lib.etcd import b64
from lib.kafka import NOT_HERE, now_ms
from lib.kafka_txn import RETRIABLE
from lib.kafka_wire import Error
from lib.patience import administer
from lib.protocols import FourProtocols, exchange
from lib.released import LEVEL_3, raise_level, released_binary
from lib.report import Failed, expect, run

USER, PASSWORD = ADMIN
PARTITIONS = 3
PAUSE = 0.08  # between two requests of a client


class EtcdPuts(Worker):
    """Each key must keep the revision that its put was given."""

    subject, retriable = "etcd puts", {503, 504}

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.revisions = {}
        # The release makes the token, and both programs must take it.
        self.token = self.cluster.etcd("auth/authenticate", name=USER, password=PASSWORD)["token"]

    def open(self, node):
        return self.cluster.http(node)

    def request(self, connection, number):
        put = json.dumps({"key": b64(f"/{number}"), "value": b64(str(number))})
        reply = exchange(connection, "POST", "/v3/kv/put", put, {"Authorization": self.token})
        if reply.status != 200:
            return {reply.status: reply.body}
        self.revisions[number] = json.loads(reply.body)["header"]["revision"]
        return {}

    def judge(self):
        for node in self.cluster.nodes:
            span = {"key": b64("/"), "range_end": b64("0")}
            rows = self.cluster.etcd("kv/range", node, token=self.token, **span)["kvs"]
            found = {row["key"]: (row["value"], row["mod_revision"]) for row in rows}
            lost = [
                n
                for n, revision in self.revisions.items()
                if found.get(b64(f"/{n}")) != (b64(str(n)), revision)
            ]
            expect(not lost, f"node {node.id} has lost or changed acknowledged puts: {lost[:10]}")


class Records(Worker):
    """Each record must keep its offset. A request tries every partition, and one suffices."""

    subject, retriable = "Kafka records", NOT_HERE | RETRIABLE

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.values = {}  # by (partition, offset)

    def open(self, node):
        try:
            return self.cluster.connect(node)
        except Failed:  # a node that starts refuses logins until it knows the users
            return None

    def request(self, connection, number):
        batch = kafka_wire.batch([str(number)], now_ms())
        data = [{"index": partition, "records": batch} for partition in range(PARTITIONS)]
        topics = [{"name": "events", "partition_data": data}]
        reply = connection.call("Produce", 9, acks=-1, timeout_ms=30000, topic_data=topics)
        results = reply.responses[0].partition_responses
        stored = {(r.index, r.base_offset): b"%d" % number for r in results if not r.error_code}
        errors = {Error(r.error_code): r for r in results if r.error_code}
        expect(stored.keys().isdisjoint(self.values), f"an offset is given twice: {stored}")
        self.values |= stored
        self.errors |= errors
        return {} if stored else errors

    def judge(self):
        found = {
            (partition, record.offset): record.value
            for partition in range(PARTITIONS)
            for record in self.cluster.consume("events", partition)
        }
        lost = [place for place, value in self.values.items() if found.get(place) != value]
        expect(not lost, f"acknowledged records are lost or changed: {lost[:10]}")


class Objects(Worker):
    """Every fourth object is too large for a row, and has fragments."""

    subject, retriable = "S3 objects", {500, 503}

    @staticmethod
    def body(number):
        return random.Random(number).randbytes(100 if number % 4 else 70_000)

    def open(self, node):
        return self.cluster.s3_connection(node)

    def request(self, connection, number):
        reply = self.cluster.try_s3(connection, "PUT", f"/photos/{number}", self.body(number))
        return {} if reply.status == 200 else {reply.status: reply.body}

    def judge(self):
        connections = [self.open(node) for node in self.cluster.nodes]
        for number in self.acknowledged:
            connection = connections[number % len(connections)]
            reply = self.cluster.try_s3(connection, "GET", f"/photos/{number}")
            expect(reply.body == self.body(number), f"object {number}: {reply.body[:300]!r}")


def prepare(cluster):
    make_redis_keyspaces(cluster)
    administer(cluster, "settings", "chunk-groups=4")
    cluster.make_keyspace("etcd", "model=etcd")
    cluster.make_keyspace("photos", "model=bucket")
    cluster.wait_serving()
    cluster.create_topic("events", PARTITIONS)
    cluster.add_admin()
    key = json.loads(cluster.quorate("user", "key", "create", USER, "--json"))
    cluster.key = key["id"], key["secret"]
    administer(cluster, "user", "set", "default", "off")


def rolling_upgrade(suite, seed):
    old, chance = released_binary(LEVEL_3), random.Random(seed)
    flags = [*COMPACTING, "--checkpoint-every", "10s", *LONG_REQUEST_TIMEOUT]
    with with_program(FourProtocols(suite.dir, flags=flags, tls=True), old) as cluster:
        new = cluster.binary
        cluster.start()
        prepare(cluster)
        kinds = Transfers, Sessions, EtcdPuts, Records, Objects
        workers = Workers([kind(cluster, seed + i, PAUSE) for i, kind in enumerate(kinds)], 5)
        first, second, third = chance.sample(cluster.nodes, 3)
        with under_load(suite, workers):
            for node in first, second:
                restart_with(cluster, workers, node, new)
            kill_some(cluster, workers, chance, 1)
            for node, program in (first, old), (third, new), (first, new):
                restart_with(cluster, workers, node, program)
            level = cluster.ask("/v1/version")["version"]
            expect(level == 3, f"before the raise the cluster is at level {level}")
            suite.say(f"raised to level {raise_level(cluster)}")
            workers.go_on()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=int(time.time()))
    parser.add_argument("--short", action="store_true", help="has no effect")
    args = parser.parse_args()

    def body(suite):
        suite.say(f"seed {args.seed}")
        with suite.case(f"a rolling upgrade from {LEVEL_3} loses nothing on any protocol"):
            rolling_upgrade(suite, args.seed)

    run("upgrade_level3", body)


if __name__ == "__main__":
    main()
