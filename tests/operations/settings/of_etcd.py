"""Effects of the settings of etcd listeners, seen through the JSON gateway."""
import contextlib
import json
from http.client import HTTPConnection
from pathlib import Path

from effects import SMALL, Rig, shows

from lib.cluster import EXTRA_PORT
from lib.etcd import EtcdApiCluster, b64
from lib.report import WATCHDOG, expect, wait_until


def started(rig: Rig, *flags: str) -> EtcdApiCluster:
    cluster = rig.of_case.enter_context(EtcdApiCluster(rig.path("etcd"), 1, [*SMALL, *flags]))
    cluster.start()
    return cluster


@shows("--etcd")
def each_listener_of_a_file_serves_its_own_keyspace(rig: Rig) -> None:
    cluster = rig.of_case.enter_context(EtcdApiCluster(rig.path("etcd"), 1, SMALL))
    port, config = EXTRA_PORT + cluster.offset, Path(rig.path("config"))
    config.write_text(f"etcd:\n  - 127.0.0.1:{port}\n  - events=127.0.0.1:{port + 1}\n")
    cluster.node(1).flags = ["--config", str(config)]
    cluster.start()
    cluster.post("/v3/kv/put", {"key": b64("k")})
    with contextlib.closing(HTTPConnection("127.0.0.1", port + 1, WATCHDOG)) as events:
        events.request("POST", "/v3/kv/range", json.dumps({"key": b64("k")}))
        reply = json.load(events.getresponse())
    expect(reply["header"]["revision"] == "1" and "kvs" not in reply, f"events has {reply}")
    listeners = cluster.node(1).ask("/v1/nodes")["nodes"][0]["listeners"]
    named = {x["keyspace"]: x["address"] for x in listeners if x["protocol"] == "etcd"}
    expect(named == {"etcd": f"127.0.0.1:{port}", "events": f"127.0.0.1:{port + 1}"}, f"{named}")


@shows("--etcd-request-max")
def a_larger_request_is_refused(rig: Rig) -> None:
    put = {"key": b64("k"), "value": b64("x" * 5000)}
    expect(started(rig).post("/v3/kv/put", put)[0] == 200, "the default refuses 5 KB")
    reply = started(rig, "--etcd-request-max", "4KB").post("/v3/kv/put", put)[1]
    expect(reply.get("message") == "etcdserver: request is too large", f"{reply}")


@shows("--etcd-progress-interval")
def an_idle_watcher_is_told_the_revision(rig: Rig) -> None:
    """The default interval is longer than the watchdog."""
    cluster = started(rig, "--etcd-progress-interval", "100ms")
    create = {"create_request": {"key": b64("idle"), "progress_notify": True}}
    with contextlib.closing(cluster.http()) as watch:
        watch.request("POST", "/v3/watch", json.dumps(create))
        responses = (json.loads(line)["result"] for line in watch.getresponse())
        expect(next(responses).get("created"), "the watch is not created")
        revision = cluster.post("/v3/kv/put", {"key": b64("other")})[1]["header"]["revision"]
        progress = next(r for r in responses if r["header"]["revision"] == revision)
    expect("events" not in progress, f"{progress}")


@shows("history-revisions")
def older_revisions_are_compacted(rig: Rig) -> None:
    cluster = started(rig)

    def read(revision: int) -> dict:
        return cluster.post("/v3/kv/range", {"key": b64("k"), "revision": revision})[1]

    for _ in range(30):
        cluster.post("/v3/kv/put", {"key": b64("k")})
    expect("kvs" in read(2), "the history is compacted without the setting")
    cluster.quorate("ks", "set", "etcd", "history-revisions=10")
    wait_until(lambda: "compacted" in read(2).get("message", ""), "revision 2 is compacted")
    expect("kvs" in read(22), "one of the last ten revisions is gone")


@shows("auth")
def anonymous_clients_are_refused(rig: Rig) -> None:
    cluster, key = started(rig), {"key": b64("k")}
    expect(cluster.post("/v3/kv/range", key)[0] == 200, "the default refuses an anonymous client")
    cluster.quorate("ks", "set", "etcd", "auth=required")
    status, reply = cluster.post("/v3/kv/range", key)
    expect(status != 200 and "header" not in reply, f"an anonymous client gets {reply}")
