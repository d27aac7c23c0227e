"""Long etcd requests: many keys, and many operations or a sort."""
import contextlib
import json
import re
from pathlib import Path

from lib.cluster import ROOT
from lib.etcd import b64
from lib.report import expect

SIZE, OPERATIONS, LEASE = 20_000, 100, 7
ALL = {"key": b64("k"), "range_end": b64("l")}
SORTED = ALL | {"sort_order": "DESCEND", "sort_target": "VALUE"}
CASES = {
    "Range": ("kv/range", ALL),
    "Range with a long JSON text": ("kv/range", {"key": b64("x"), "unknown": [0] * 5 * SIZE}),
    "Range sorted": ("kv/range", SORTED),
    "Range sorted with a limit": ("kv/range", SORTED | {"limit": 5000}),
    "Txn that reads": ("kv/txn", {"success": [{"request_range": SORTED}]}),
    "Txn that writes": ("kv/txn", {"compare": [ALL | {"target": "MOD", "result": "GREATER"}],
                                   "success": [{"request_range": ALL | {"count_only": True}}] * 3
                                   + [{"request_put": {"key": b64("x")}}]}),
    "Watch": ("watch", {"create_request": ALL | {"start_revision": 1}}),
    "Hash": ("maintenance/hash", {}),
    "HashKV": ("maintenance/hashkv", {}),
    "Snapshot": ("maintenance/snapshot", {}),
    "LeaseTimeToLive": ("lease/timetolive", {"ID": LEASE, "keys": True}),
    "LeaseLeases": ("lease/leases", {}),
    "Leader": ("election/leader", {"name": b64("k")}),
    "DeleteRange": ("kv/deleterange",
                    {"key": b64("k/1"), "range_end": b64("k/2"), "prev_kv": True}),
    "LeaseRevoke": ("lease/revoke", {"ID": LEASE}),
    "Compact": ("kv/compaction", {"revision": SIZE // OPERATIONS + 5, "physical": True}),
    "Defragment": ("maintenance/defragment", {}),
}
LEFT_OUT = {
    "it has one key or none":
        r"Put|LeaseGrant|LeaseKeepAlive|Unlock|Proclaim|Resign|Status|Alarm|Check",
    "it is about the cluster map": r"(Auth|User|Role|Member)\w+|MoveLeader|Downgrade",
    "it reads as Leader or Range does": r"Lock|Campaign|Observe|RangeStream",
}


def load(cluster):
    protos = "".join(path.read_text() for path in Path(ROOT, "src/wire/etcd").glob("*.proto"))
    covered = "|".join([*LEFT_OUT.values(), *(name.split()[0] for name in CASES)])
    missing = [name for name in re.findall(r"rpc (\w+)", protos) if not re.fullmatch(covered, name)]
    expect(not missing, f"no case for {missing}")
    cluster.etcd("lease/grant", ID=LEASE, TTL=36000)
    for first in range(0, SIZE, OPERATIONS):
        cluster.etcd("kv/txn", success=[
            {"request_put": {"key": b64(f"k/{i}"), "value": b64(str(i * 7919 % SIZE)),
                             "lease": LEASE}}
            for i in range(first, first + OPERATIONS)])


def send(cluster, path, body):
    with contextlib.closing(cluster.http()) as connection:
        connection.request("POST", f"/v3/{path}", json.dumps(body))
        response, events = connection.getresponse(), 0
        expect(response.status == 200, f"{path}: {response.status}")
        while events < SIZE and (line := response.readline()):
            events += line.count(b'"kv":')


@contextlib.contextmanager
def watch(cluster, requests):
    """Yields the responses of a stream. It sends OPERATIONS requests after as many responses."""
    texts = [json.dumps(request).encode() for request in requests]
    batches = (b"".join(texts[i:i + OPERATIONS]) for i in range(0, len(texts), OPERATIONS))

    def responses(sock, response):
        for count, line in enumerate(response, 1):
            if count % OPERATIONS == 0:
                sock.sendall(next(batches, b""))
            yield json.loads(line)["result"]

    with contextlib.closing(cluster.http()) as connection:
        connection.request("POST", "/v3/watch", next(batches),
                           {"Content-Length": sum(map(len, texts))})
        sock = connection.sock
        with connection.getresponse() as response:
            yield responses(sock, response)


def close_many_watchers(cluster):
    requests = [{"create_request": {"key": b64(f"w/{i}"), "range_end": b64("x")}}
                for i in range(SIZE // 2)]
    with watch(cluster, requests) as responses:
        expect(all(next(responses)["created"] for _ in requests), "all watchers are created")
    for _ in range(3):  # the node sees the end of the stream before it answers these
        cluster.etcd("kv/range", key=b64("x"))


def watch_large_revision(cluster):
    keys = {"key": b64("k/2"), "range_end": b64("k/6"), "prev_kv": True}
    reply = cluster.etcd("kv/deleterange", **keys)
    request = {"create_request": keys | {"start_revision": reply["header"]["revision"]}}
    with watch(cluster, [request]) as responses:
        events = next(r["events"] for r in responses if "events" in r)
    expect([e["prev_kv"] for e in events] == reply["prev_kvs"], "one response has all events")


def watch_live_revision(cluster):
    keys = {"key": b64("k/10"), "range_end": b64("k/16"), "prev_kv": True}
    with watch(cluster, [{"create_request": keys}]) as responses:
        expect(next(responses)["created"], "the watcher is created")
        reply = cluster.etcd("kv/deleterange", **keys)
        events = next(responses)["events"]
    expect([e["prev_kv"] for e in events] == reply["prev_kvs"], "one response has all events")


def watch_long_requests(cluster):
    requests = [{"create_request": {"key": b64("x"), "watch_id": i,
                                    "unknown": [0] * (i % 2 * SIZE)}} for i in range(1, 5)]
    with watch(cluster, requests) as responses:
        ids = [next(responses)["watch_id"] for _ in requests]
    expect(ids == ["1", "2", "3", "4"], f"short requests wait for long ones: {ids}")


def cases(cluster):
    yield "Watch with long JSON texts", lambda: watch_long_requests(cluster)
    yield "Watch of a large revision", lambda: watch_large_revision(cluster)
    yield "Watch of a large revision, live", lambda: watch_live_revision(cluster)
    for name, request in CASES.items():
        yield name, lambda request=request: send(cluster, *request)
    yield "Watch stream that closes", lambda: close_many_watchers(cluster)
