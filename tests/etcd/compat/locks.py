"""The Lock, Election and Lease services, through the JSON gateway. etcdctl and the client
libraries build their locks from keys instead, and the two kinds must exclude each other."""
import base64
import contextlib
import json
import tempfile

from lib.etcd import EtcdApiCluster, b64, cluster_under_test, read_line
from lib.report import expect, wait_until


def call(cluster, path, **body):
    status, reply = cluster.post(f"/v3/{path}", body)
    expect(status == 200, f"{path} {body}: {reply}")
    return reply


def refused(cluster, text, path, **body):
    status, reply = cluster.post(f"/v3/{path}", body)
    expect(status != 200 and text in reply["message"], f"{path} {body}: {reply}")


def begin(cluster, at, path, **body):
    """A call that waits. Closing the connection cancels it."""
    connection = cluster.http(at)
    connection.request("POST", f"/v3/{path}", json.dumps(body))
    return contextlib.closing(connection)


def answer(connection):
    return json.loads(connection.getresponse().read())


def grant(cluster):
    return call(cluster, "lease/grant", TTL=600)["ID"]


def wait_for_queue(cluster, name, length):
    def is_reached():
        span = {"key": b64(f"{name}/"), "range_end": b64(f"{name}0"), "count_only": True}
        status, reply = cluster.post("/v3/kv/range", span)
        return status == 200 and int(reply.get("count", 0)) == length

    wait_until(is_reached, f"{length} keys under {name}/")


def locks(cluster):
    name, node = b64("jobs"), cluster.node(2)
    first, second, third = (grant(cluster) for _ in range(3))
    refused(cluster, "lease not found", "lock/lock", name=name, lease=12345)
    key = call(cluster, "lock/lock", name=name, lease=first)["key"]
    expect(base64.b64decode(key).decode() == f"jobs/{int(first):x}", f"the key is {key}")
    expect(call(cluster, "lock/lock", name=name, lease=first)["key"] == key, "a second key")

    with begin(cluster, node, "lock/lock", name=name, lease=second):
        wait_for_queue(cluster, "jobs", 2)
    wait_for_queue(cluster, "jobs", 1)

    with begin(cluster, node, "lock/lock", name=name, lease=second) as expired:
        wait_for_queue(cluster, "jobs", 2)
        with begin(cluster, node, "lock/lock", name=name, lease=third) as waiting:
            wait_for_queue(cluster, "jobs", 3)
            call(cluster, "lease/revoke", ID=second)
            released = call(cluster, "lock/unlock", key=key)["header"]["revision"]
            held = answer(waiting)
        expect("session is expired" in answer(expired).get("message", ""), "held without a key")
    expect(int(held["header"]["revision"]) >= int(released), f"held too early: {held}")

    with cluster.running(cluster.etcdctl_command("lock", "--ttl", 600, "jobs")) as library:
        wait_for_queue(cluster, "jobs", 2)
        call(cluster, "lock/unlock", key=held["key"])
        lease = read_line(library).removeprefix("jobs/")
        with begin(cluster, node, "lock/lock", name=name) as without_lease:
            wait_for_queue(cluster, "jobs", 2)
            released = call(cluster, "lease/revoke", ID=int(lease, 16))["header"]["revision"]
            expect(int(answer(without_lease)["header"]["revision"]) >= int(released), "too early")


def cancelled_in_flight(directory):
    """The followers are paused, so the deadline passes while the key is being written."""
    with EtcdApiCluster(tempfile.mkdtemp(dir=directory), flags=["--request-timeout", "60s"]) as c:
        c.start()
        for path in "lock/lock", "election/campaign":
            lease, leader = grant(c), c.etcd_leader()
            before = int(call(c, "kv/put", key=b64("other"))["header"]["revision"])
            followers = [node for node in c.nodes if node is not leader]
            for node in followers:
                node.pause()
            status, reply = c.post(f"/v3/{path}", {"name": b64("jobs"), "lease": lease}, leader,
                                   {"grpc-timeout": "1S"})
            expect(status == 504, f"{path}: {reply}")
            for node in followers:
                node.resume()
            wait_until(lambda before=before: c.etcdctl_json("get", "other")["header"]["revision"]
                       == before + 2, f"the key of {path} is written and deleted")
            wait_for_queue(c, "jobs", 0)


def elections(cluster):
    name, node = b64("primary"), cluster.node(3)
    refused(cluster, "no leader", "election/leader", name=name)
    refused(cluster, "must be provided", "election/resign")
    one = call(cluster, "election/campaign", name=name, lease=grant(cluster), value=b64("a"))
    with (begin(cluster, node, "election/observe", name=name) as observer,
          begin(cluster, node, "election/campaign", name=name, lease=grant(cluster),
                value=b64("d")) as rival):
        stream = observer.getresponse()

        def observed():
            return base64.b64decode(json.loads(stream.readline())["result"]["kv"]["value"])

        expect(observed() == b"a", "the first value")
        wait_for_queue(cluster, "primary", 2)
        for value in "bc":
            call(cluster, "election/proclaim", leader=one["leader"], value=b64(value))
        expect(call(cluster, "election/leader", name=name)["kv"]["value"] == b64("c"), "the leader")
        call(cluster, "election/resign", leader=one["leader"])
        expect(int(answer(rival)["leader"]["rev"]) > int(one["leader"]["rev"]), "the token")
        values = [observed() for _ in range(3)]
        expect(values == [b"b", b"c", b"d"], f"observed {values}")
    refused(cluster, "not leader", "election/proclaim", leader=one["leader"], value=b64("e"))


def renewals(cluster):
    """More renewals than a stream may queue, of which every third names no lease."""
    ids = [grant(cluster), grant(cluster), "12345"] * 1500
    with contextlib.closing(cluster.http()) as connection:
        body = "\n".join(json.dumps({"ID": lease}) for lease in ids)
        connection.request("POST", "/v3/lease/keepalive", body)
        replies = [json.loads(line)["result"] for line in connection.getresponse()]
    wanted = [(lease, None if lease == "12345" else "600") for lease in ids]
    expect([(reply["ID"], reply.get("TTL")) for reply in replies] == wanted, "other replies")


def lease_permissions(cluster):
    node = cluster.node(1)
    mine, theirs = (f"{int(grant(cluster)):x}" for _ in range(2))
    cluster.etcdctl("put", "app/a", "1", "--lease", mine)
    cluster.etcdctl("put", "secret", "1", "--lease", theirs)
    for words in ("user add root:secret", "user grant-role root root", "role add app",
                  "role grant-permission app readwrite app/ --prefix", "user add ann:password",
                  "user grant-role ann app", "auth enable"):
        cluster.etcdctl(*words.split())
    for words in (["timetolive", "--keys"], ["keep-alive", "--once"], ["revoke"]):
        done = cluster.try_etcdctl("lease", *words, theirs, user="ann:password", at=node)
        expect("permission denied" in done.stderr, f"lease {words}: {done}")
        cluster.etcdctl("lease", *words, mine, user="ann:password", at=node)


def on_new_cluster(case, directory):
    with cluster_under_test(tempfile.mkdtemp(dir=directory)) as cluster:
        cluster.start()
        case(cluster)
