#!/usr/bin/env python3
"""A command that is O(1) or O(log n) in Redis takes at most 3 times as many steps at 100,000
elements as at 1,000, in every configuration. A step is a row that a node's store reads, scans or
writes, or a KiB that it writes; /metrics counts them. Without LONG=1 the large size is 10,000,
three configurations run, and the proxy, the object cache, subjects and search are left out.

    tests/crossing/cost/run.py [--size N] [--verbose] [etcd] [kafka] [s3] [origin] [links]
                               [services] [object-cache] [proxy] [subjects] [search] [spilled]
                               [CONFIGURATION...]"""
import argparse
import itertools
import os
import re
import sys
from dataclasses import dataclass

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import etcd_api
import kafka_api
import link_api
import origin_api
import proxy_api
import s3_api
import search_api
import subject_api
from cases import CASES, DESTRUCTIVE, LIBRARY, NOT_MEASURED
from known import KNOWN, is_crdt
from lib.cluster import LONG_ELECTION_TIMEOUT, LONG_REQUEST_TIMEOUT, Cluster, Node
from lib.commands import Command, read_table, select
from lib.etcd import EtcdApiCluster
from lib.kafka import KafkaCluster
from lib.keyspaces import CONFIGURATIONS, Keyspace
from lib.refusals import Call, Refusals
from lib.report import Suite, expect, run, wait_until
from lib.resp import RespError
from lib.s3 import S3Cluster

IS_LONG = bool(os.environ.get("LONG"))
SHORT_CONFIGURATIONS = ("history-hash", "eventual", "registers")
LONG_PROTOCOLS = ("object-cache", "proxy", "subjects", "search", "spilled")
SMALL, LARGE, RATIO = 1000, 100_000 if IS_LONG else 10_000, 3
REQUEST_STEPS = 2  # for the request and its reply, so that a deeper tree alone does not fail
FEW_STEPS = 90  # a known case is over only below this: background work may inflate its baseline
COUNTERS = re.compile(r"^quorate_store_(hits|misses|scanned_rows|written_rows|written_bytes|"
                      r"sweep_reads)_total (\d+)$", re.M)
FLAGS = [*LONG_REQUEST_TIMEOUT, "--debug-commands", "on"]
# The fewest nodes that take each kind's whole path. Node 1 has a replica of everything.
CLUSTERS = {"linearizable": (1, "replicas=1"), "eventual": (2, "replicas=2"),
            "causal": (2, "replicas=2"), "registers": (1, "replicas=1"), "ledger": (4,)}
# The large values share a partition under both kinds of partitioning, and <other> has another.
KEYS = {kind: f"a{{a}}{kind}" for kind in ("string", "hash", "list", "set", "zset", "stream")}
KEYS["other"] = "z{b}other"
# A write before each measurement, so that no copy of the value that a cache holds is current.
WRITES = {"string": "SETRANGE <string> 9 <n>", "hash": "HSET <hash> e9 <n>",
          "list": "RPUSH <list> x", "set": "SADD <set> new<n>", "zset": "ZADD <zset> <n> moving",
          "other": "DEL <other>"}


@dataclass(frozen=True)
class Case:
    setup: str
    requests: str

    @property
    def is_destructive(self) -> bool:
        return self.requests.startswith(DESTRUCTIVE)


def parse_cases() -> list[Case]:
    return [Case(*line.rpartition(" => ")[::2]) for line in CASES.splitlines() if line]


def name_of(table: dict[str, Command], request: str) -> str:
    words = request.lower().split()
    return words[0] if words[0] in table else "|".join(words[:2])


def load_requests(size: int) -> dict[str, list[tuple]]:
    def chunks(command: str, kind: str, element) -> list[tuple]:
        return [(command, KEYS[kind], *(word for i in range(at, at + 500) for word in element(i)))
                for at in range(0, size, 500)]

    stream = KEYS["stream"]
    half_pending = [("XREADGROUP", "GROUP", "g", "c", "COUNT", 250, "STREAMS", stream, ">")]
    return {
        "string": [("SET", KEYS["string"], "x" * (size if size == SMALL else 100_000))],
        "hash": chunks("HSET", "hash", lambda i: (f"e{i}", i)),
        "list": chunks("RPUSH", "list", lambda i: (f"e{i}",)),
        "set": chunks("SADD", "set", lambda i: (f"e{i}",)),
        "zset": chunks("ZADD", "zset", lambda i: (i, f"e{i}")),
        "keys": [("SET", f"key:{i}", i) for i in range(size)],
        "index": [("FT.CREATE", "documents", "PREFIX", 1, "doc:", "SCHEMA", "n", "NUMERIC", "t",
                   "TAG"), *(("HSET", f"doc:{i}", "n", i, "t", f"e{i}") for i in range(size))],
        "stream": [*(("XADD", stream, f"{i}-1", "f", "v") for i in range(size)),
                   ("XGROUP", "CREATE", stream, "g", 0), *half_pending * (size // 500)],
    }


def steps_of(node: Node) -> float:
    counters = {name: int(value) for name, value in COUNTERS.findall(node.metrics())}
    expect(len(counters) == 6, f"/metrics has only these counters of the store: {counters}")
    sweep, written = counters.pop("sweep_reads"), counters.pop("written_bytes")
    return sum(counters.values()) - sweep + written / 1024


class Meter:
    def __init__(self, keyspace: Keyspace, table: dict[str, Command]):
        self.node = keyspace.cluster.node(1)
        self.client = keyspace.connect(self.node)
        self.is_replicated = is_crdt(keyspace.configuration)
        self.table = table
        self.refusals = Refusals(keyspace.configuration)
        self.size = 0
        self.numbers = itertools.count(100)
        self.loaded: set[str] = set()

    def steps(self) -> float:
        return steps_of(self.node)

    def calls(self, requests: str) -> list[Call]:
        values = {**KEYS, "mid": self.size // 2, "n": next(self.numbers), "library": LIBRARY}
        calls = []
        for request in filter(None, requests.split("; ")):
            words = [re.sub(r"<(\w+)>", lambda found: str(values[found[1]]), word)
                     for word in request.split()]
            keys = [word for word in words if word in KEYS.values() or word.startswith("key:")]
            calls.append(Call(name_of(self.table, request), tuple(words), tuple(keys)))
        return calls

    def send(self, calls: list[Call]) -> bool:
        """False: the configuration refuses one of them, as the manual says."""
        errors = []

        def is_served() -> bool:
            replies = self.client.pipeline([call.words for call in calls])
            errors[:] = [each for each in zip(calls, replies, strict=True)
                         if isinstance(each[1], RespError)]
            return not any(error.name in ("NOQUORUM", "STALE", "UNKNOWN") for _, error in errors)
        wait_until(is_served, lambda: f"{errors[0][0]!s:.100} is served: {errors[0][1]}")
        if any(self.refusals.find(*each) for each in errors):
            return False
        expect(not errors, errors and f"{errors[0][0]!s:.100}: {errors[0][1]}")
        return True

    def load(self, size: int) -> None:
        self.size = size
        self.send(self.calls("FLUSHALL"))
        for kind, requests in load_requests(size).items():
            calls = [Call(words[0].lower(), words, words[1:2]) for words in requests]
            if self.send(calls[:1]) and all(self.send(calls[at:at + 1000])
                                            for at in range(1, len(calls), 1000)):
                self.loaded.add(kind)

    def measure(self, case: Case) -> float | None:
        """None: refused."""
        if "<stream>" in case.requests and "stream" not in self.loaded:
            return None
        if case.is_destructive:  # the PREPARE of a flush starts a build of each index
            self.client.call("FT.DROPINDEX", "documents")
        writes = [write for kind, write in WRITES.items() if f"<{kind}>" in case.requests]
        self.client.pipeline([call.words for call in self.calls("; ".join(writes))])
        if not self.send(self.calls(case.setup)):
            return None
        before = self.steps()
        is_done = self.send(self.calls(case.requests))
        return self.steps() - before + REQUEST_STEPS if is_done else None

    def measure_warm(self, case: Case) -> float | None:
        """The first read of a large value may fill a cache."""
        first = self.measure(case)
        return first if first is None or case.is_destructive else min(first, self.measure(case))

    def least(self, case: Case, enough: float) -> float:
        """The first measurement of at most `enough` steps, else the least of several that found
        the node idle. A cold cache and the replication of earlier writes only add steps. So does
        a repair: replicas of an eventual keyspace compact a row at different times, and differ in
        between. With several replicas, only the watchdog ends the search."""
        found, while_idle = [], 0

        def is_decided() -> bool:
            nonlocal while_idle
            if found and case.is_destructive:
                self.load(self.size)
            found.append(self.measure(case))
            while_idle += found[-1] > enough and self.steps() == self.steps()
            return found[-1] <= enough or (while_idle == 5 and not self.is_replicated)
        wait_until(is_decided, lambda: f"{case.requests} on an idle node: {found[-5:]} steps")
        return min(found)


def check(suite: Suite, keyspace: Keyspace, table: dict[str, Command],
          options: argparse.Namespace) -> None:
    meter, faults = Meter(keyspace, table), []
    known = {case for case in parse_cases()
             if any(entry.covers(keyspace.configuration, case.requests) for entry in KNOWN)}
    meter.load(SMALL)
    small = {case: (meter.measure_warm if case in known else meter.measure)(case)
             for case in parse_cases()}
    small = {case: steps for case, steps in small.items() if steps is not None}
    meter.load(options.size)
    for case, steps in small.items():
        large = meter.measure_warm(case) if case in known else meter.least(case, RATIO * steps)
        text = f"{case.requests:.70}: {steps:.0f} steps at {SMALL}, {large:.0f} at {options.size}"
        if options.verbose:
            suite.say(text)
        if case not in known and large > RATIO * steps:
            faults.append(text)
        if case in known and large <= min(RATIO * steps, FEW_STEPS):
            faults.append(f"{text}, and known.py still lists it")
    suite.say(f"{len(small)} cases measured, {len(known & set(small))} of them in known.py")
    expect(not faults, "\n    ".join(faults))


# The other protocols, caches and links: the claim, the cluster and the check of each.
PROTOCOLS = {
    "etcd": ("etcd: point requests, pages and recent watches stay constant", EtcdApiCluster,
             etcd_api.check),
    "kafka": ("Kafka: records, queues, transactions and lookups stay constant", KafkaCluster,
              kafka_api.check),
    "s3": ("S3: objects, uploads and listings stay constant", S3Cluster, s3_api.check),
    "origin": ("a cache over an origin: hits, misses and writes stay constant",
               origin_api.OriginCluster, origin_api.check),
    "links": ("links: mirrored writes, cache hits and merges stay constant", link_api.LinkCluster,
              link_api.check),
    "object-cache": ("the cache of a bucket: hits and fills stay constant",
                     link_api.BucketLinkCluster, link_api.check_objects),
    "subjects": ("subjects: an export and an erasure are linear, and their pages constant", Cluster,
                 subject_api.check),
    "search": ("search and SQL: the cost grows no faster than the job", Cluster, search_api.check),
    "spilled": ("search and SQL on a spilled index: the cost grows no faster than the job",
                search_api.SmallCluster, search_api.check),
    "services": ("services: a renewal stays constant", Cluster, proxy_api.check_registry),
    "proxy": ("the proxy: a request stays constant beside many services and connections",
              proxy_api.TrustingCluster, proxy_api.check_proxy),
}


def check_protocol(suite: Suite, name: str, options: argparse.Namespace) -> None:
    claim, new_cluster, check_api = PROTOCOLS[name]
    with suite.case(claim), new_cluster(os.path.join(suite.dir, name), 1, FLAGS) as cluster:
        cluster.start()
        lines = check_api(cluster, lambda: steps_of(cluster.node(1)), (SMALL, options.size), RATIO)
        for line in lines if options.verbose else ():
            suite.say(line)


def check_classes(table: dict[str, Command]) -> None:
    measured = {name_of(table, request) for case in parse_cases()
                for request in case.requests.split("; ")}
    left_out = select(table, " ".join(NOT_MEASURED.values()))
    expect(not measured & left_out, f"both measured and left out: {sorted(measured & left_out)}")
    unmatched = set(table) ^ (measured | left_out)
    expect(not unmatched, f"cases.py and the command table differ in: {sorted(unmatched)}")


def body(suite: Suite) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="CONFIGURATION")
    parser.add_argument("--size", type=int, default=LARGE)
    parser.add_argument("--verbose", action="store_true", help="print the steps of every case")
    options = parser.parse_args()
    by_name = {configuration.name: configuration for configuration in CONFIGURATIONS}
    table = {}
    protocols = [name for name in PROTOCOLS if IS_LONG or name not in LONG_PROTOCOLS]
    names = options.names or [*protocols, *(by_name if IS_LONG else SHORT_CONFIGURATIONS)]
    for name in PROTOCOLS:
        if name in names:
            check_protocol(suite, name, options)
    configurations = [name for name in names if name not in PROTOCOLS]
    for name in configurations:
        nodes, *settings = CLUSTERS[by_name[name].kind]
        flags = FLAGS + LONG_ELECTION_TIMEOUT if nodes > 1 else FLAGS
        with (suite.case(f"{name}: constant and logarithmic commands stay so"),
              Cluster(os.path.join(suite.dir, name), nodes, flags) as cluster):
            cluster.start()
            with cluster.node(1).client() as client:
                table = read_table(client)
            keyspace = Keyspace(cluster, "measured", by_name[name], *settings, "--accept-risk")
            check(suite, keyspace, table, options)
    if configurations:
        with suite.case("each command has a case, or a reason to have none"):
            check_classes(table)


if __name__ == "__main__":
    run("cost", body)
