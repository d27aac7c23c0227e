"""Data for each row of the table of stored data. Items have numbers. A write may be repeated.
Unlike in lib/fillers.py, each item has its own value, and any running node gets the request."""
import http.client
import random
import time

from lib import fillers
from lib.etcd import b64
from lib.report import Failed, expect, wait_until
from lib.resp import Closed

FAILURES = (Failed, Closed, OSError, http.client.HTTPException)


def value_of(number, size=200):
    return random.Random(number).randbytes(size // 2).hex().encode()


def persist(action, what):
    """Repeats the action until it neither fails nor returns False."""
    problem = None

    def succeeds():
        nonlocal problem
        try:
            return (problem := action()) is not False
        except FAILURES as failure:
            problem = failure
            return False

    wait_until(succeeds, lambda: f"{what}: {problem}", 0.1)


class Load:
    kinds = ()  # the rows of the table that this load fills
    settings = ()
    also_needs = ()  # keyspaces besides its own, by their labels
    can_delete = False

    def __init__(self, site):
        self.site, self.name, self.items = site, type(self).__name__.lower(), range(0)
        self.create()

    def labels(self):
        return [self.name, *self.also_needs]

    def create(self):
        self.site.make_keyspace(self.name, *self.settings)

    def call(self, *words):
        return self.site.must(*words, keyspace=self.name,
                              at=random.choice(self.site.running()))

    def put(self, number):
        self.call("SET", f"k{number}", value_of(number))

    def has(self, number):
        return self.call("GET", f"k{number}") == value_of(number)

    def delete(self, number):
        self.call("DEL", f"k{number}")

    def add(self, count):
        for number in range(self.items.stop, self.items.stop + count):
            persist(lambda number=number: self.put(number), f"{self.name} takes item {number}")
            self.items = range(self.items.start, number + 1)

    def delete_oldest(self):
        persist(lambda: self.delete(self.items.start), f"{self.name} deletes an item")
        self.items = self.items[1:]

    def check(self):
        for number in self.items:
            persist(lambda number=number: self.has(number), f"{self.name} has item {number}")


# ---- Redis, on each engine ----

class Keys(Load):
    kinds = ("keys", "history", "feed", "backlogs", "indexes", "scripts", "log", "metadata",
             "diagnostics")
    settings = ("partitions=hash:2", "history=1h")

    def create(self):
        super().create()
        self.written = {}
        self.call("Q.FEED", "BEGIN")
        self.call("Q.FEED", "SUBSCRIBE", "reader", "k")
        self.call("FT.CREATE", "index", "SCHEMA", "n", "TAG")
        self.call("FUNCTION", "LOAD", "#!lua name=drill\nredis.register_function('read', "
                  "function(keys) return redis.call('HGET', keys[1], 'v') end)")

    def put(self, number):
        self.call("HSET", f"k{number}", "n", number, "v", value_of(number))
        self.written[number] = int(time.time()) + 2

    def has(self, number):
        key, value = f"k{number}", value_of(number)
        return (self.call("FCALL", "read", 1, key) == value
                and self.call("AT", f"ts:{self.written[number]}", "HGET", key, "v") == value
                and self.call("FT.SEARCH", "index", f"@n:{{{number}}}", "LIMIT", 0, 0) == [1])

    def lists_all(self, *command):
        changes = repr(self.call("Q.FEED", *command, 0, "COUNT", 10000))
        return all(f"b'k{number}'" in changes for number in self.items)

    def check(self):
        super().check()
        persist(lambda: self.lists_all("READ"), "the feed has each change")
        persist(lambda: self.lists_all("FETCH", "reader"), "the backlog has each change")


class Plain(Load):
    kinds, settings, can_delete = ("keys",), ("partitions=hash:3",), True


class Eventual(Load):
    kinds, can_delete = ("eventual-keys",), True
    settings = fillers.Ring.settings


class Sloppy(Load):
    kinds, settings = ("hinted-writes",), (*Eventual.settings, "sloppy=on")


class Registers(Load):
    kinds, settings, can_delete = ("registers",), fillers.Registers.settings, True


class Ledger(Load):
    kinds, settings = ("ledger",), fillers.Ledger.settings


class Private(Load):
    """A repeated request must get the stored answer."""

    kinds, settings = ("shares", "budgets", "replies"), ("partitions=hash:1",)

    def create(self):
        super().create()
        self.call("FT.CREATE", "people", "SCHEMA", "who", "TAG")
        self.call(*"Q.DATASET CREATE visits index=people unit=who epsilon=99 delay=1ms".split())
        self.call("Q.SUM", "OPEN", "round", "LENGTH", 1, "MIN", 2)
        self.call("Q.SUM", "ADD", "round", bytes(8), "TAG", "t")
        self.session, self.answers = self.call("Q.SESSION", "OPEN"), {}
        self.count_once()

    def count_once(self):
        return self.call("Q.SESSION", "CALL", self.session, 1, "INCR", "once")

    def query(self, number):
        return self.call("Q.DP", "COUNT", "visits", "*", "EPSILON", "0.001", "ID", f"q{number}")

    def put(self, number):
        self.answers[number] = self.query(number)

    def has(self, number):
        return self.query(number) == self.answers[number]

    def check(self):
        super().check()
        persist(lambda: expect(self.count_once() == 1, "INCR ran again"), "the stored reply")
        persist(lambda: b"t" in self.call("Q.SUM", "FREEZE", "round"), "the round has its share")


class Totals(Load):
    """A copy of some keys, and a sum that fails on each of them."""

    kinds, settings = ("consumer-results", "dead-letters"), ("partitions=hash:1",)
    also_needs = ("keys",)

    def create(self):
        super().create()
        self.call(*"Q.CONSUMER CREATE copy trigger from=keys/t: keys=$key copy=yes".split())
        self.call(*"Q.CONSUMER CREATE sum processor from=keys/t: keys=all sum=v".split(),
                  "on-error=skip")

    def put(self, number):
        self.site.must("HSETNX", f"t:{number}", "v", f"text {number}", keyspace="keys")

    def has(self, number):
        return self.call("HGET", f"t:{number}", "v") == f"text {number}".encode()

    def check(self):
        super().check()
        persist(lambda: self.call("XLEN", "sum:dead") == len(self.items), "each dead letter")


class Skips(Load):
    """A view whose total has room for one row. The view must not retract any other row."""

    kinds, settings, also_needs = ("skipped-rows",), ("partitions=hash:1",), ("keys",)

    def create(self):
        super().create()
        self.call(*"Q.CONSUMER CREATE v view from=keys/skip: keys=all sum=value".split(),
                  "on-error=skip")

    def put(self, number):
        self.site.must("SET", f"skip:{number}", f"9.{number:04}e26", keyspace="keys")
        self.site.must("SET", "skip:changing", f"9.{number:04}e26", keyspace="keys")

    def has(self, _number):
        return self.call("HGET", "all", "count") == b"1"


class Mirror(Load):
    kinds, settings, mode = ("linked-keys",), ("partitions=hash:1",), "mirror"

    def create(self):
        super().create()
        self.site.remote.add_keyspace(*self.settings, name=self.name)
        self.site.must("Q.LINK", "CREATE", self.name, f"into={self.name}", f"mode={self.mode}",
                       f"from=redis://{self.site.remote.redis_address}/{self.name}")

    def put(self, number):
        self.site.remote.must(self.name, f"SET k{number} {value_of(number).decode()}")
        return self.has(number)


class Cache(Mirror):
    kinds, mode = ("cached-keys",), "cache"


# ---- etcd, Kafka and S3 ----

class Etcd(Load):
    kinds, settings, can_delete = ("etcd-keys",), fillers.Etcd.settings, True

    def put(self, number):
        self.site.etcd("kv/put", key=b64(f"k{number}"), value=b64(value_of(number)))

    def has(self, number):
        return self.site.etcd_value(f"k{number}") == value_of(number)

    def delete(self, number):
        self.site.etcd("kv/deleterange", key=b64(f"k{number}"))


class Topic(Load):
    kinds = ("records", "kafka-coordinator")

    def labels(self):
        return [f"topic:{self.name}", "kafka:coordinator"]

    def create(self):
        self.site.create_topic(self.name, partitions=2)
        self.offsets = {}

    def put(self, number):
        self.offsets[number] = self.site.produce(self.name, number % 2, [value_of(number)])
        self.site.commit(f"group{number}", self.name, {0: number})

    def has(self, number):
        records = self.site.consume(self.name, number % 2, self.offsets[number])
        return ([record.value for record in records[:1]] == [value_of(number)]
                and self.site.committed_offsets(f"group{number}", self.name) == {0: number})


class Copies(Load):
    """One object in three is small enough for the bucket's rows."""

    kinds, settings, can_delete = ("objects", "fragments"), fillers.Bucket.settings, True

    @staticmethod
    def body(number):
        return value_of(number, 200_000 if number % 3 else 200)

    def put(self, number):
        self.site.must_s3("PUT", f"/{self.name}/k{number}", self.body(number))

    def has(self, number):
        return self.site.must_s3("GET", f"/{self.name}/k{number}").body == self.body(number)

    def delete(self, number):
        self.site.must_s3("DELETE", f"/{self.name}/k{number}")


class Coded(Copies):
    settings = ("model=bucket", "code=2+2")


class Edge(Copies):
    kinds, can_delete = ("cached-objects",), False

    def create(self):
        super().create()
        self.site.remote.add_keyspace(*self.settings, name=self.name)
        self.site.must("Q.LINK", "CREATE", self.name, f"into={self.name}", "mode=cache",
                       f"from=http://{self.site.remote.s3_address}/{self.name}")

    def put(self, number):
        self.site.remote.must_s3("PUT", f"/{self.name}/k{number}", self.body(number))
        return self.has(number)


LOADS = [Keys, Plain, Eventual, Sloppy, Registers, Ledger, Private, Totals, Skips, Mirror, Cache,
         Etcd, Topic, Copies, Coded, Edge]
