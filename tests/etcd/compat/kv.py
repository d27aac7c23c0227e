"""The KV service through the JSON gateway, and the life of an endpoint's keyspace."""
import contextlib
import json
from concurrent.futures import ThreadPoolExecutor

from lib.cluster import http_get
from lib.etcd import EtcdApiCluster, RealEtcd, b64, expect_line
from lib.report import expect, wait_until

FLAGS = ["--memory", "256MB"]


def json_requests():
    """Every field of the KV requests. The random requests of the Go client cover their meaning."""
    a, span = {"key": b64("a")}, {"key": b64("a"), "range_end": b64("\0")}
    for key in "abc":
        yield "put", {"key": b64(key), "value": b64(key * 2)}
    for options in ({"prev_kv": True}, {"ignore_value": True}, {"ignore_lease": True},
                    {"lease": 7}, {"key": ""}):
        yield "put", a | options
    for options in ({}, {"limit": 2}, {"revision": "3"}, {"revision": 99}, {"keys_only": True},
                    {"count_only": True, "serializable": True}, {"key": b64("z")},
                    {"sort_order": "DESCEND", "sort_target": "MOD"},
                    {"sort_order": 1, "sort_target": 4},
                    {"min_mod_revision": 4, "max_mod_revision": 5},
                    {"min_create_revision": 3, "max_create_revision": 3}):
        yield "range", span | options
    operations = [{"request_put": a | {"prev_kv": True}}, {"request_range": span},
                  {"request_txn": {"success": [{"request_delete_range": {"key": b64("b")}}]}}]
    for target, operand in enumerate(({"version": 1}, {"create_revision": 2}, {"mod_revision": 3},
                                      {"value": b64("cc")}, {"lease": 0})):
        yield "txn", {"compare": [span | operand | {"target": target, "result": target % 4}],
                      "success": operations, "failure": operations[1:2]}
    yield "txn", {"success": operations[:1] * 2}
    yield "deleterange", span | {"prev_kv": True}
    for revision in (4, 4, 99):
        yield "compaction", {"revision": revision}
    yield "range", a | {"revision": 2}


def comparable(answer):
    status, reply = answer
    if status != 200:
        return status, reply["code"], reply["message"]
    return reply | {"header": reply["header"]["revision"]}


def same_as_etcd(directory):
    with (EtcdApiCluster(f"{directory}/kv", 1, FLAGS) as ours,
          RealEtcd(f"{directory}/kv-etcd", 1) as etcd):
        ours.start()
        etcd.start()
        for name, request in json_requests():
            got, wanted = (comparable(side.post(f"/v3/kv/{name}", request))
                           for side in (ours, etcd))
            expect(got == wanted, f"{name} {request}\n{got}\n{wanted}")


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


def long_ranges_in_txn(directory):
    span = {"key": b64("k"), "range_end": b64("l")}
    ranges = [span | options for options in (
        {}, {"limit": 3}, {"limit": 100}, {"count_only": True}, {"range_end": b64("k001")},
        {"min_mod_revision": 4}, {"limit": 2, "sort_target": "MOD", "sort_order": "DESCEND"})]
    reads = [{"request_range": each} for each in ranges]
    never = [{"key": b64("absent"), "target": "VERSION", "version": 1}]
    nested = {"compare": never, "success": [{"request_txn": {"failure": reads}}], "failure": reads}
    with EtcdApiCluster(directory + "/txn", flags=FLAGS) as cluster:
        def put(i):
            cluster.post("/v3/kv/put", {"key": b64(f"k{i % 150:03}"), "value": b64("x" * 8000)})

        cluster.start()
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(put, range(150)))
            writes = pool.map(put, range(900))
            replies = [cluster.post("/v3/kv/txn", {"success": [{"request_txn": nested}, reads[0]]},
                                    node)[1] for node in cluster.nodes]
            list(writes)
        for reply in replies:
            inner, last = reply["responses"]
            at = {"revision": reply["header"]["revision"]}
            for request, got in zip([*ranges, span], [*inner["response_txn"]["responses"], last],
                                    strict=True):
                wanted = cluster.post("/v3/kv/range", request | at)[1] | {"header": at}
                expect(got["response_range"] == wanted, f"{request} differs from a Range at {at}")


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
        for _ in range(3):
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
        with contextlib.closing(cluster.http()) as connection:
            connection.request("POST", "/v3/watch", json.dumps({"create_request": put}))
            created = json.loads(connection.getresponse().readline())["result"]
        expect(created["header"]["revision"] == "2", f"a watch from now: {created}")


CASES = [
    ("KV requests in JSON get etcd's answers", same_as_etcd),
    ("a range in several pieces has the right rows, count and order", long_ranges),
    ("long ranges in a Txn have one revision beside writes", long_ranges_in_txn),
    ("a serializable read sees its endpoint's writes, and needs no quorum", without_quorum),
    ("a dropped keyspace is created again, and one of another model is refused", keyspace_changes),
]
