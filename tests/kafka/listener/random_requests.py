"""Random requests to every advertised API and version, made from the codec's declarations. Their
values come from a small set, so that they meet each other's topics, groups and producers. Some
frames are damaged. SEED and REQUESTS in the environment choose another run."""

import collections
import contextlib
import os
import random
import socket
import struct

from helpers import equal, started

from lib import kafka_wire
from lib.kafka import now_ms
from lib.kafka_wire import APIS, NUMBERS, STRUCTS
from lib.report import WATCHDOG, expect, wait_until

WORDS = {  # by a part of the field's name
    "group": ["g", "h"], "key": ["g", "h", "producer_byte_rate"], "topic": ["t", "u"],
    "protocol_type": ["consumer"], "member": ["", "m"], "assignor": ["uniform", "range"],
    "regex": ["t.*", "("], "mechanism": ["PLAIN", "SCRAM-SHA-256", "OAUTHBEARER"],
    "principal": ["User:a", "User:*"], "host": ["*"], "entity_type": ["user", "client-id"],
    "transactional_id": ["x", "y"], "state": ["Ongoing", "Empty"],
    "value": ["1", "1024", "compact", "true"],
    "name": ["t", "u", "1", "retention.ms", "segment.bytes", "cleanup.policy"],
}
ODD_WORDS = ["", "t", "g", "\0", "%s%n", "é" * 200, "x" * 32767]


class Maker:
    def __init__(self, rng, topic_id):
        self.rng, self.topic_id = rng, topic_id
        self.members = collections.deque([""], 4)
        self.producer = {"transactional_id": "x", "producer_id": 0, "producer_epoch": 0}

    def number(self, f):
        if f.kind == "BOOL":
            return self.rng.random() < 0.5
        if f.kind == "FLOAT64":
            return self.rng.choice([0, -1, 1e9, 1e300, float("nan"), float("inf")])
        bits = 8 * struct.calcsize(NUMBERS[f.kind])
        if self.rng.random() < 0.05:
            return self.rng.choice([-2**(bits - 1), 2**(bits - 1) - 1, -2, 100])
        if "timeout" in f.name:
            return 10000
        return self.rng.choice([f.default, f.default, 0, 0, 1, 1, -1, 2, 3, 4])

    def word(self, f):
        if self.rng.random() < 0.05:
            return self.rng.choice(ODD_WORDS)
        if f.name == "member_id" and self.rng.random() < 0.7:
            return self.rng.choice(self.members)
        return self.rng.choice(next((v for k, v in WORDS.items() if k in f.name), ["", "t"]))

    def value(self, f):
        rng = self.rng
        known = self.producer.get(f.name.removeprefix("v3_and_below_"))
        if known is not None and rng.random() < 0.9:
            return known
        if f.struct:
            return self.fields(f.struct)
        if f.kind in NUMBERS:
            return self.number(f)
        if f.kind == "STRING":
            return self.word(f)
        if f.kind == "UUID":
            return rng.choice([self.topic_id, self.topic_id, bytes(16), rng.randbytes(16)])
        if f.kind == "RECORDS" and rng.random() < 0.8:
            transactional = (self.producer["producer_id"], self.producer["producer_epoch"], 0,
                             kafka_wire.TRANSACTIONAL)
            return kafka_wire.batch([("k", "v")], now_ms(),
                                    *rng.choice([(), (0, 0, 0), (0, 1, 1), transactional]))
        subscription = kafka_wire.encode_embedded("consumer_protocol_subscription", topics=["t"])
        return rng.choice([b"", b"\0a\0b", subscription, rng.randbytes(32)])

    def fields(self, name):
        chosen = {}
        for f in STRUCTS[name]:
            if self.rng.random() < (0.6 if f.nullable_since < 100 else 0.03):
                continue
            count = self.rng.choice([0, 1, 1, 1, 2, 3])
            chosen[f.name] = [self.value(f) for _ in range(count)] if f.array else self.value(f)
        return chosen

    def damaged(self, frame):
        data = bytearray(frame)
        for _ in range(self.rng.randrange(1, 4)):
            data[self.rng.randrange(8, len(data))] = self.rng.choice([0, 1, 127, 128, 255])
        return bytes(data[:self.rng.choice([len(data), self.rng.randrange(len(data))])])


def exchange(cluster, maker, api, version):
    """Returns whether the request was answered. The half-close ends a request that waits."""
    fields = maker.fields(f"{APIS[api].prefix}_request")
    with cluster.connect() as c, contextlib.suppress(kafka_wire.Closed):
        if maker.rng.random() < 0.1:
            c.send_frame(maker.damaged(kafka_wire.request_frame(api, version, fields)))
            c.pending.clear()
        else:
            c.send(api, version, **fields)
        if api in ("Fetch", "ShareFetch", "JoinGroup", "SyncGroup"):
            with contextlib.suppress(TimeoutError):
                c.socket.settimeout(0.02)
                c.socket.recv(1, socket.MSG_PEEK)
            c.socket.settimeout(WATCHDOG)
        with contextlib.suppress(OSError):
            c.socket.shutdown(socket.SHUT_WR)
        if not c.pending:
            c.receive_frame()
            return False
        response = c.receive()
        if getattr(response, "member_id", None):
            maker.members.append(response.member_id)
        if fields.get("transactional_id") and getattr(response, "producer_id", -1) >= 0:
            maker.producer = {name: (fields | vars(response))[name] for name in maker.producer}
        return True
    return False


def random_requests(directory):
    seed, count = int(os.environ.get("SEED", 1)), int(os.environ.get("REQUESTS", 4000))
    rng, names = random.Random(seed), {api.key: name for name, api in APIS.items()}
    with started(directory) as cluster:
        node = cluster.node(1)
        cluster.quorate("topic", "defaults", "delete.topic.enable=false",
                        "group.initial.rebalance.delay.ms=0")
        cluster.create_topic("u", 2)
        maker, answered = Maker(rng, cluster.create_topic("t", 2)), set()
        cluster.coordinator("g")
        served = cluster.call("ApiVersions", 3).api_keys
        for i in range(count):
            a = served[i % len(served)]
            api = names[a.api_key]
            version = rng.randint(max(a.min_version, APIS[api].min), a.max_version)
            try:
                if exchange(cluster, maker, api, version):
                    answered.add(a.api_key)
            finally:
                expect(node.alive(), f"seed {seed}, request {i}, {api}: {node.log()[-1500:]}")
        equal([names[a.api_key] for a in served if a.api_key not in answered], [], "never answered")
        wait_until(lambda: node.metric("kafka_connections") == 0, "all connections are closed")
        cluster.create_topic("after")
        equal(cluster.produce("after", 0, ["v"]), 0, "the first offset of a new topic")


CASES = [("random requests to all APIs get well-formed responses or a close", random_requests)]
