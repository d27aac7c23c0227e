"""The Watch service on real processes: what the simulator's clients do not ask for."""
import contextlib
import json

from lib.etcd import EtcdApiCluster, RealEtcd, b64
from lib.report import expect

FLAGS = ["--memory", "256MB"]


@contextlib.contextmanager
def stream(cluster, *requests, at=None, headers=None):
    """Sends the requests on one JSON stream. Yields a function for the next response."""
    with contextlib.closing(cluster.http(at)) as connection:
        connection.request("POST", "/v3/watch", "\n".join(map(json.dumps, requests)), headers or {})
        reply = connection.getresponse()

        def receive():
            line = json.loads(reply.readline())
            return line.get("result", line)

        yield receive


def create(key, end="", **options):
    return {"create_request": {"key": b64(key), "range_end": b64(end), **options}}


def put(cluster, key, value):
    status, reply = cluster.post("/v3/kv/put", {"key": b64(key), "value": b64(value)})
    expect(status == 200, f"put {key}: {reply}")
    return int(reply["header"]["revision"])


def answers_of(cluster):
    cluster.start()
    for value in "123":
        put(cluster, "a", value)
    cluster.post("/v3/kv/compaction", {"revision": 3})
    requests = [create("x", watch_id=1), create("x"), create("x"), create("x", watch_id=1),
                create("b", "a"), create("a", "a"), create("x", start_revision=-1),
                create("", "\0")]
    seen = []
    for sent, count in [(requests, len(requests)), ([create("a", start_revision=2)], 2),
                        ([create("a", start_revision=3, filters=["NODELETE"])], 2)]:
        with stream(cluster, *sent) as receive:
            seen += [receive() for _ in range(count)]
    for response in seen:
        del response["header"]
    return seen


def same_as_etcd(directory):
    with RealEtcd(directory + "/etcd", 1) as etcd:
        wanted = answers_of(etcd)
    with EtcdApiCluster(directory + "/same", 1, FLAGS) as cluster:
        got = answers_of(cluster)
    for ours, theirs in zip(got, wanted, strict=True):
        expect(ours == theirs, f"{ours}, but etcd says {theirs}")


def expect_fragments(receive, wanted):
    responses = [receive() for _ in wanted]
    got = [(len(r["events"]), r.get("fragment", False)) for r in responses]
    expect(got == wanted, f"events and fragment flags: {got}")


def fragments(directory):
    """A live watcher is served from the feed, and a later watcher from the history."""
    first, rest = (2, True), (1, False)
    with EtcdApiCluster(directory + "/fragments", 1, FLAGS) as cluster:
        cluster.start()
        for fragment, wanted in [(False, [(5, False)]), (True, [first, first, rest]),
                                 (True, [first, rest])]:
            keys = sum(count for count, _ in wanted)
            last = [put(cluster, f"k{i}", "v" * 700_000) for i in range(keys)][-1]
            request = create("k", "l", start_revision=last + 1, prev_kv=True, fragment=fragment)
            for is_live in True, False:
                with stream(cluster, request) as receive:
                    expect(receive()["created"], "the watch is created")
                    if is_live:
                        cluster.post("/v3/kv/deleterange", {"key": b64("k"), "range_end": b64("l")})
                    expect_fragments(receive, wanted)


def oversized_revision(directory):
    with EtcdApiCluster(directory + "/oversized", 1, ["--memory", "1GB"]) as cluster:
        cluster.start()
        for i in range(40):
            put(cluster, f"k{i}", "v" * 1_400_000)
        with stream(cluster, create("k", "l")) as plain, \
                stream(cluster, create("k", "l", prev_kv=True)) as previous, \
                stream(cluster, create("z")) as other:
            expect(plain()["created"] and previous()["created"] and other()["created"], "created")
            cluster.post("/v3/kv/deleterange", {"key": b64("k"), "range_end": b64("l")})
            revision = put(cluster, "z", "1")
            expect(len(plain()["events"]) == 40, "all deletes arrive without previous values")
            expect("too large" in previous()["cancel_reason"], "a cancellation says why")
            expect(int(other()["events"][0]["kv"]["mod_revision"]) == revision, "the feed goes on")


def without_leader(directory):
    with EtcdApiCluster(directory + "/leader", 3, FLAGS) as cluster:
        cluster.start()
        survivor, *others = cluster.nodes
        with stream(cluster, create("k"), at=survivor) as patient, \
                stream(cluster, create("k"), at=survivor,
                       headers={"Grpc-Metadata-hasleader": "true"}) as strict:
            expect(patient()["created"] and strict()["created"], "created")
            for node in others:
                node.kill9()
            ending = strict()
            expect(ending["error"]["message"] == "etcdserver: no leader", f"the end: {ending}")
            for node in others:
                node.start()
            cluster.wait_serving()
            revision = put(cluster, "k", "1")
            expect(int(patient()["events"][0]["kv"]["mod_revision"]) == revision, "it goes on")


def compaction_in_one_batch(directory):
    """The node is paused while the requests arrive, so it applies them in one iteration."""
    with EtcdApiCluster(directory + "/batch", 1, FLAGS) as cluster:
        cluster.start()
        revision, node = put(cluster, "k", "0"), cluster.node(1)
        with stream(cluster, create("k", prev_kv=True)) as receive, contextlib.ExitStack() as stack:
            expect(receive()["created"], "created")
            connections = [stack.enter_context(contextlib.closing(cluster.http()))
                           for _ in range(3)]
            compactions = 0
            while compactions < 3:
                requests = [("put", {"key": b64("k")})] * 2
                requests.append(("compaction", {"revision": revision + 2}))
                node.pause()
                for connection, (name, body) in zip(connections, requests, strict=True):
                    connection.request("POST", f"/v3/kv/{name}", json.dumps(body))
                node.resume()
                replies = [json.loads(c.getresponse().read()) for c in connections]
                compactions += "header" in replies[2]  # it may have come before the puts
                events = []
                while len(events) < 2:
                    response = receive()
                    expect("events" in response, f"the watcher ends: {response}")
                    events += response["events"]
                previous = [int(e.get("prev_kv", {}).get("mod_revision", 0)) for e in events]
                expect(previous == [revision, revision + 1], f"after {revision}: {events}")
                revision += 2


CASES = [
    ("watch ids, refusals and compaction are as in etcd", same_as_etcd),
    ("a large revision comes in fragments only if the watcher asks for them", fragments),
    ("an oversized revision ends only the watchers that it is too large for", oversized_revision),
    ("without a leader only streams with hasleader end", without_leader),
    ("a compaction right after a write spares its watchers", compaction_in_one_batch),
]
