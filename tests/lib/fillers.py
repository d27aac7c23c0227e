"""For each model and engine: how a client adds data, and how it frees space by the same protocol.
`add` returns None, or the protocol's error. The cluster is a FourProtocols."""

import contextlib
import os
import re

from lib import kafka_wire
from lib.cluster import run_limited
from lib.etcd import b64
from lib.kafka import now_ms
from lib.kafka_wire import Error
from lib.patience import administer, patient
from lib.report import expect, wait_until
from lib.resp import Closed, RespError
from lib.topics import delete_records

VALUE = os.urandom(200_000)
ENGINES = [  # settings of a Redis keyspace
    "consistency=linearizable",
    "consistency=eventual",
    "consistency=eventual read=1",
    "consistency=causal",
    "consistency=causal read=2",
    "leader=none",
]
RESTART = "the node restarts, and resumes when there is disk space"


class Filler:
    """Items have consecutive numbers. Those from `first` to before `end` are acknowledged."""

    nodes = 3
    copies = 1  # of a value on each node
    value = VALUE
    change = ("ks", "set")  # the command for its settings
    settings: tuple[str, ...] = ()

    def __init__(self, cluster, name, settings=None):
        self.cluster, self.name, self.first, self.end = cluster, name, 0, 0
        self.settings = settings or self.settings
        self.create()

    def create(self):
        self.cluster.make_keyspace(self.name, *self.settings)

    def put(self, number):
        raise NotImplementedError

    def delete(self, numbers):
        raise NotImplementedError

    def size(self):
        return (self.end - self.first) * len(self.value)

    def add(self):
        error = self.put(self.end)
        self.end += not error
        return error

    def free(self):
        """Deletes the older two thirds, so that a compaction has rows to keep."""
        kept = self.end - (self.end - self.first) // 3
        self.delete(range(self.first, kept))
        self.first = kept


class Redis(Filler):
    settings: tuple[str, ...] = ("partitions=hash:4",)
    full = "DISKFULL"
    over_quota = "OOM"
    node = 1  # gets the requests

    def call(self, *words):
        """A node restarts itself after a compaction without space: src/storage/store/rocks_room.c.
        Any other lost connection is a failure."""
        node = self.cluster.node(self.node)
        try:
            return self.call_once(node, words)
        except Closed:
            if RESTART not in node.log_since_start():
                raise
        wait_until(node.is_ready, "the node has restarted itself")
        return self.call_once(node, words)

    def call_once(self, node, words):
        with patient(node) as client:
            login = "AUTH", self.name, "-"
            wait_until(lambda: not isinstance(client.call(*login), RespError), "the keyspace")
            return client.call(*words)

    def must(self, *words):
        reply = self.call(*words)
        expect(not isinstance(reply, RespError), f"{words[0]}: {reply!r}")
        return reply

    def put(self, number):
        reply = self.call("SET", f"k{number}", self.value)
        return reply.name if isinstance(reply, RespError) else None

    def get(self, number):
        return self.must("GET", f"k{number}")

    def delete(self, numbers):
        for number in numbers:
            self.must("DEL", f"k{number}")


class Transaction(Redis):
    def delete(self, numbers):
        self.must("DEL", *(f"k{number}" for number in numbers))


class Script(Redis):
    def put(self, number):
        script = "return redis.call('SET', KEYS[1], ARGV[1])"
        reply = self.call("EVAL", script, 1, f"k{number}", self.value)
        return reply.name if isinstance(reply, RespError) else None

    def delete(self, numbers):
        for number in numbers:
            self.must("EVAL", "return redis.call('DEL', KEYS[1])", 1, f"k{number}")


class Expiry(Redis):
    def delete(self, numbers):
        for number in numbers:
            self.must("PEXPIRE", f"k{number}", 100)


class Flush(Redis):
    def free(self):
        self.must("FLUSHDB")
        self.first = self.end


class Drop(Redis):
    """The next write creates the keyspace again, which full disks refuse."""

    is_dropped = False

    def free(self):
        administer(self.cluster, "ks", "drop", self.name)
        self.first, self.is_dropped = self.end, True

    def put(self, number):
        if self.is_dropped:
            self.name, self.is_dropped = f"{self.name}x", False
            self.create()
        return super().put(number)


class Ring(Redis):
    settings = ("consistency=eventual", "partitions=hash:2")


class Registers(Redis):
    settings = ("leader=none", "partitions=hash:2")


class Ledger(Drop):
    """The history keeps each deleted value, and each node keeps a dropped ledger until told."""

    nodes = 4
    copies = 3
    settings = ("consistency=byzantine", "f=1")

    def free(self):
        self.delete([self.first])
        groups = self.cluster.ask("/v1/groups")["groups"]
        group = next(str(g["id"]) for g in groups if g["keyspace"] == self.name)
        super().free()
        for node in self.cluster.nodes:
            words = [self.cluster.binary, "ledger", "forget", group]
            words += ["--node", f"{node.host}:{node.admin_port}"]
            wait_until(lambda w=words: not run_limited(w).returncode, "ledger forget", 0.1)


class Etcd(Filler):
    settings = ("model=etcd",)
    full = over_quota = "etcdserver: mvcc: database space exceeded"

    def __init__(self, cluster, _name):
        super().__init__(cluster, cluster.etcd_keyspace)

    @staticmethod
    def key(number):
        return f"k{number:06}"

    def create(self):
        super().create()
        self.encoded = b64(self.value)

    def put(self, number):
        request = {"key": b64(self.key(number)), "value": self.encoded}
        return self.cluster.post("/v3/kv/put", request)[1].get("message")

    def get(self, number):
        return self.cluster.etcd_value(self.key(number))

    def delete(self, numbers):
        span = {"key": b64(self.key(numbers.start)), "range_end": b64(self.key(numbers.stop))}
        reply = self.cluster.etcd("kv/deleterange", **span)
        self.cluster.etcd("kv/compaction", revision=reply["header"]["revision"])


class Topic(Filler):
    full = over_quota = Error.STORAGE_ERROR
    change = ("topic", "alter")

    def create(self):
        self.cluster.create_topic(self.name, configs={"segment.bytes": 1 << 19})
        self.batch = kafka_wire.batch([self.value], now_ms())

    def put(self, _number):
        return self.cluster.try_produce(self.name, 0, self.batch).error_code or None

    def get(self, number):
        return self.cluster.consume(self.name, offset=number)[0].value

    def delete(self, numbers):
        """As a consumer does that cleans up behind itself."""
        self.cluster.commit("readers", self.name, {0: numbers.stop})
        delete_records(self.cluster, self.name, numbers.stop)


class Bucket(Filler):
    settings = ("model=bucket",)
    full = "InsufficientStorage"
    over_quota = "QuotaExceeded"

    def put(self, number):
        with contextlib.closing(self.cluster.s3_connection()) as connection:
            reply = self.cluster.try_s3(connection, "PUT", f"/{self.name}/k{number}", self.value)
        code = re.search(rb"<Code>(\w+)", reply.body)
        return code and code[1].decode()

    def get(self, number):
        return self.cluster.must_s3("GET", f"/{self.name}/k{number}").body

    def delete(self, numbers):
        for number in numbers:
            self.cluster.must_s3("DELETE", f"/{self.name}/k{number}")


class SmallObjects(Bucket):
    """These lie in the bucket's rows, and have no fragments."""

    value = VALUE[:60_000]
