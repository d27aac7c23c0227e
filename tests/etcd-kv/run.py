#!/usr/bin/python3
"""The KV service beside etcd on random requests, and the life of an endpoint's keyspace."""
import os
import random
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import http_get
from lib.etcd import EtcdApiCluster, RealEtcd, b64, expect_line
from lib.report import expect, run_cases, wait_until

FLAGS = ["--memory", "256MB"]
KEYS = ["a", "b", "b/1", "b/2", "c", "d", "e", "f"]


class Requests:
    def __init__(self, seed):
        self.random, self.revision = random.Random(seed), 1

    def some(self, chance, **fields):
        return {name: value for name, value in fields.items() if self.random.random() < chance}

    def past(self):
        return self.random.randint(max(1, self.revision - 12), self.revision + 1)

    def span(self, ends=(*KEYS, "\0")):
        key = "" if self.random.random() < 0.005 else self.random.choice(KEYS)
        return {"key": b64(key)} | self.some(0.5, range_end=b64(self.random.choice(ends)))

    def range(self):
        pick = self.random.randrange
        request = self.span()
        request |= self.some(0.3, limit=pick(4), sort_order=pick(3), sort_target=pick(5))
        request |= self.some(0.1, revision=self.past(), serializable=True, count_only=True,
                             min_mod_revision=self.past(), max_create_revision=self.past())
        # etcd cuts before it sorts when no order is named, and cannot sort by a value it omits.
        if request.get("sort_target"):
            request["sort_order"] = 1 + pick(2)
        return request | (self.some(0.2, keys_only=True) if request.get("sort_target") != 4 else {})

    def put(self):
        request = {"key": self.span()["key"]} | self.some(0.9, value=b64(str(self.random.random())))
        return request | self.some(0.3, prev_kv=True) | self.some(0.03, ignore_value=True)

    def delete_range(self):  # etcd does not see that a delete without an end covers a put
        return self.span(ends=KEYS) | self.some(0.5, prev_kv=True)

    def compare(self):
        target, operand = self.random.choice([
            (0, {"version": self.random.randrange(3)}), (1, {"create_revision": self.past()}),
            (2, {"mod_revision": self.past()}), (3, {"value": b64("0.5")}), (4, {"lease": 0})])
        return self.span() | {"target": target, "result": self.random.randrange(4)} | operand

    def txn(self, depth=0):
        def operation():
            kind = self.random.choice(["range", "range", "put", "delete_range", "txn"][:5 - depth])
            return {f"request_{kind}": self.txn(1) if kind == "txn" else getattr(self, kind)()}

        return {name: [make() for _ in range(self.random.randrange(3))] for name, make in
                (("compare", self.compare), ("success", operation), ("failure", operation))}

    def next(self):
        kind = self.random.choices(["range", "put", "deleterange", "txn", "compaction"],
                                   [30, 30, 3, 30, 2])[0]
        make = {"deleterange": self.delete_range, "compaction": lambda: {"revision": self.past()}}
        return f"/v3/kv/{kind}", (make.get(kind) or getattr(self, kind))()


def comparable(answer):
    status, reply = answer
    if status != 200:
        return reply["code"], reply["message"]
    return reply | {"header": reply["header"]["revision"]}


def same_as_etcd(directory):
    seed = int(os.environ.get("SEED", 1))
    requests = Requests(seed)
    with (EtcdApiCluster(f"{directory}/ours", flags=FLAGS) as ours,
          RealEtcd(f"{directory}/etcd", 1) as etcd):
        ours.start()
        etcd.start()
        for i in range(900):
            path, request = requests.next()
            node = ours.nodes[i // 100 % 3]
            if i % 100 == 0:  # raises this endpoint's floor, for the serializable reads
                ours.post("/v3/kv/range", {"key": b64("a")}, node)
            got = comparable(ours.post(path, request, node))
            if "duplicate key" in str(got) and str(request).count("request_txn") > 1:
                continue  # etcd misses a put in a nested Txn that a later nested Txn deletes
            wanted = comparable(etcd.post(path, request))
            expect(got == wanted, f"seed {seed}, step {i}: {path} {request}\n{got}\n{wanted}")
            if isinstance(got, dict):
                requests.revision = int(got["header"])


def long_ranges(directory):
    """The values fill several pieces."""
    with EtcdApiCluster(directory + "/long", flags=FLAGS) as cluster:
        cluster.start()
        keys = [b64(f"k{i:02}") for i in range(30)]
        for key in reversed(keys):
            cluster.post("/v3/kv/put", {"key": key, "value": b64("x" * 200_000)})
        span = {"key": b64("k"), "range_end": b64("l")}
        for node in cluster.nodes:
            for options, wanted in (({}, keys), ({"limit": 17}, keys[:17]),
                                    ({"limit": 3, "sort_target": "MOD", "sort_order": "ASCEND"},
                                     keys[:-4:-1]),
                                    ({"limit": 2, "max_mod_revision": 11}, keys[20:22])):
                reply = cluster.post("/v3/kv/range", span | options, node)[1]
                got = [kv["key"] for kv in reply["kvs"]], reply["count"], "more" in reply
                expect(got == (wanted, "30", "limit" in options), f"{options}: {got}")
        streamed = cluster.etcdctl_json("get", "--prefix", "--stream", "k")
        expect([kv["key"] for kv in streamed["kvs"]] == keys and streamed["count"] == 30, "stream")


def without_quorum(directory):
    with EtcdApiCluster(directory + "/quorum", flags=FLAGS) as cluster:
        cluster.start()
        key, node = {"key": b64("k")}, cluster.node(1)
        for i in range(30):
            at = cluster.nodes[i % 3]
            written = cluster.post("/v3/kv/put", key, at)[1]["header"]["revision"]
            read = cluster.post("/v3/kv/range", key | {"serializable": True}, at)[1]
            expect(read["header"]["revision"] == written, f"node {at.id} went back: {read}")
        local = {"quorate-level": "local"}
        wait_until(lambda: cluster.post("/v3/kv/range", key, node, local)[1]["header"]["revision"]
                   == written, "node 1 has applied the last write")
        cluster.node(2).kill9()
        cluster.node(3).kill9()
        reply = cluster.post("/v3/kv/range", key | {"serializable": True}, node)[1]
        expect(reply.get("count") == "1", f"a serializable read: {reply}")
        status, reply = cluster.post("/v3/kv/put", key, node, {"grpc-timeout": "1S"})
        expect(status in (503, 504), f"a write: {reply}")
        status, reply = cluster.post("/v3/kv/range", key, node, {"quorate-level": "fast"})
        expect(status == 400 and "quorate-level" in reply["message"], f"a bad level: {reply}")


def keyspace_changes(directory):
    with EtcdApiCluster(directory + "/life", 1, FLAGS) as cluster:
        cluster.start()
        put = {"key": b64("k")}
        first = cluster.post("/v3/kv/put", put)[1]["header"]
        redis = cluster.node(1).client()
        redis.must("SELECT", "etcd")
        with cluster.running(cluster.etcdctl_command("watch", "k", "--rev=1")) as watch:
            expect_line(watch, "PUT")
            cluster.quorate("ks", "drop", "etcd", "--yes")
            wait_until(watch.poll, "the watch fails, and does not resume in a new keyspace")
        reply = redis.call("GET", "k")
        expect("was dropped" in str(reply), f"a Redis client: {reply}")
        cluster.quorate("ks", "create", "etcd", "replicas=1")
        health = http_get("127.0.0.1", cluster.etcd_port(cluster.node(1)), "/health")
        expect(health[0] == 503 and "model=redis" in health[1], f"/health: {health}")
        status, reply = cluster.post("/v3/kv/put", put)
        expect(status == 400 and "model=redis" in reply["message"], f"another model: {reply}")
        cluster.quorate("ks", "drop", "etcd", "--yes")
        second = cluster.post("/v3/kv/put", put)[1]["header"]
        expect(second["revision"] == "2" and second["cluster_id"] != first["cluster_id"],
               f"a new keyspace: {second}, after {first}")


CASES = [
    ("random KV requests get etcd's answers", same_as_etcd),
    ("a range in several pieces has the right rows, count and order", long_ranges),
    ("a serializable read sees its endpoint's writes, and needs no quorum", without_quorum),
    ("a dropped keyspace is created again, and one of another model is refused", keyspace_changes),
]

if __name__ == "__main__":
    run_cases("etcd-kv", CASES)
