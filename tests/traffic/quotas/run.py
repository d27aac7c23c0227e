#!/usr/bin/env python3
"""The quotas of keyspaces and users on each protocol, with TLS and users. Words select cases."""
import json
import os
import re
import sys
import time
from contextlib import ExitStack, closing, contextmanager

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib import s3 as s3_tests
from lib.cluster import LONG_REQUEST_TIMEOUT
from lib.etcd import EtcdApiCluster, b64
from lib.kafka import KafkaCluster
from lib.patience import administer
from lib.report import expect, run, wait_until
from lib.resp import Closed, RespError

OFFERED = 200


def equal(got, expected):
    expect(got == expected, f"{got!r:.500} is not {expected!r:.500}")


def is_refusal(reply, limit):
    return isinstance(reply, RespError) and re.match(rf"OVERLOADED retry=\d+ limit={limit} ", reply)


@contextmanager
def started(cluster):
    for name in ("QUORATE_USER", "QUORATE_PASSWORD"):
        os.environ.pop(name, None)
    with cluster:
        cluster.start()
        cluster.add_admin()
        yield cluster


def add_user(cluster, name, *rules):
    administer(cluster, "user", "set", name, "on", ">password", "role=admin", *rules)


def connect(cluster, user="admin", keyspace="default"):
    client = cluster.nodes[0].client()
    wait_until(lambda: client.call("AUTH", user, "password") == "OK", f"{user} logs in")
    wait_until(lambda: client.call("SELECT", keyspace) == "OK", f"the node has {keyspace}")
    return client


def check_rate(offer):
    """`offer` makes OFFERED requests under a quota of one a second, and counts those that ran."""
    began = time.monotonic()
    admitted = offer()
    expect(admitted <= 2 + time.monotonic() - began, f"{admitted} requests were admitted")
    return admitted


def reached(cluster, limit):
    return next(row["reached"] for row in cluster.nodes[0].ask("/v1/limits")["limits"]
                if row["name"] == limit)


# ---- Redis ----

def redis_requests(directory):
    with started(KafkaCluster(directory, flags=LONG_REQUEST_TIMEOUT, tls=True)) as cluster:
        cluster.make_keyspace("shop", "max-requests=1")
        shop, other = connect(cluster, keyspace="shop"), connect(cluster)

        def increment():
            replies = shop.pipeline([("INCR", "n")] * OFFERED)
            expect(all(isinstance(r, int) or is_refusal(r, "keyspace.max-requests")
                       for r in replies), f"the replies are {set(replies)}")
            return sum(isinstance(r, int) for r in replies)
        admitted = check_rate(increment)
        equal(reached(cluster, "keyspace.max-requests"), OFFERED - admitted)
        expect("keyspace shop reached the quota keyspace.max-requests" in cluster.quorate("status"),
               "status warns")
        equal(other.pipeline([("SET", "k", 1)] * OFFERED), ["OK"] * OFFERED)
        cluster.nodes[0].kill9()
        cluster.make_whole()
        shop = connect(cluster, keyspace="shop")
        admitted += check_rate(increment)
        administer(cluster, "ks", "set", "shop", "max-requests=0")
        wait_until(lambda: shop.pipeline([("GET", "n")] * OFFERED) == [b"%d" % admitted] * OFFERED,
                   "without the quota each read shows the admitted writes")


def redis_transactions(directory):
    with started(KafkaCluster(directory, 1, LONG_REQUEST_TIMEOUT, tls=True)) as cluster:
        add_user(cluster, "ann", "quota=requests:1")
        ann, admin = connect(cluster, "ann"), connect(cluster)
        transaction = [("MULTI",), *[("INCR", "n")] * 10_000, ("EXEC",)]
        equal(ann.pipeline(transaction)[-1][-1], 10_000)
        replies = ann.pipeline([("SELECT", 1), ("WATCH", "n"), *transaction])
        equal((replies[:3], replies[-1].name), (["OK"] * 3, "EXECABORT"))
        expect(is_refusal(replies[3], "user.requests"), f"the first INCR replies {replies[3]!r}")
        for words in (("GET", "n"), ("AT", "local", "GET", "n"), ("PUBLISH", "c", "m")):
            expect(is_refusal(ann.call(*words), "user.requests"), f"{words} is refused")
        equal(admin.pipeline([("GET", "n"), ("SELECT", 1), ("GET", "n")]), [b"10000", "OK", None])

        cluster.make_keyspace("shop", "replicas=1", "max-requests=1")
        spanning = [("MULTI",), ("SELECT", "shop"), *[("INCR", "n")] * 10_000,
                    ("SELECT", "default"), ("INCR", "m"), ("EXEC",)]
        equal(admin.pipeline(spanning)[-1][-1], 1)
        expect(is_refusal(admin.pipeline(spanning)[2], "keyspace.max-requests"), "shop has paid")


UNCOUNTED = """multi exec select ping watch unwatch discard wait waitaof auth hello client asking
    readonly readwrite reset quit q.token q.txn echo time info role command cluster sentinel module
    q.members unsubscribe punsubscribe sunsubscribe q.session|close ft.dropindex q.consumer|pause
    q.consumer|drop q.dataset|drop acl config debug latency slowlog memory monitor lastsave
    bgrewriteaof ft._list q.consumer|list q.consumer|keyspaces q.dataset|list q.origin q.link
    q.subject q.ledger q.renew q.unlock q.feed|subscriptions""".split()
COUNTED = ["cluster|countkeysinslot", "cluster|getkeysinslot", "memory|usage"]


def redis_commands(directory):
    with started(KafkaCluster(directory, 1, LONG_REQUEST_TIMEOUT, tls=True)) as cluster:
        add_user(cluster, "ann", "quota=requests:1")
        ann, escaped, refused = connect(cluster, "ann"), {}, 0
        rows = [row for top in ann.must("COMMAND") for row in top[9] or [top]]
        for row in rows:
            name = row[0].decode()
            words = name.split("|")
            if name not in COUNTED and (words[-1] == "help" or {name, words[0]} & set(UNCOUNTED)):
                continue
            debt = [("MULTI",), *[("INCR", "n")] * (1 if refused else 10_000), ("EXEC",)]
            reply = ann.pipeline([*debt, (*words, *["1"] * (abs(row[1]) - len(words)))])[-1]
            if is_refusal(reply, "user.requests"):
                refused += 1
            elif not re.search("only the node|DEBUG command not allowed", str(reply)):
                escaped[name] = reply
        equal(escaped, {})
        expect(refused > 300, f"{refused} commands were refused")
        equal(ann.pipeline([("PING",), ("CLIENT", "SETNAME", "a")]), ["PONG", "OK"])


def redis_connections(directory):
    with started(KafkaCluster(directory, 1, LONG_REQUEST_TIMEOUT, tls=True)) as cluster:
        cluster.make_keyspace("shop", "replicas=1", "max-connections=2")
        first, second, third = (connect(cluster, keyspace="shop") for _ in range(3))
        equal([first.call("EXISTS", "k"), second.call("EXISTS", "k")], [0, 0])
        expect(is_refusal(third.call("SET", "k", 1), "keyspace.max-connections"), "the third")
        expect(is_closed(third), "a refused connection is closed")
        first.must("SELECT", "default")
        equal(connect(cluster, keyspace="shop").call("EXISTS", "k"), 0)

        administer(cluster, "role", "set", "*", "quota=connections:1")
        add_user(cluster, "ann")
        add_user(cluster, "bob", "quota=connections:2")
        ann, bobs = connect(cluster, "ann"), [connect(cluster, "bob") for _ in range(2)]
        equal([c.call("EXISTS", "k") for c in (ann, *bobs)], [0, 0, 0])
        expect(is_refusal(connect(cluster, "ann").call("EXISTS", "k"), "user.connections"),
               "the role * has each user's default")
        ann.close()
        wait_until(lambda: connect(cluster, "ann").call("EXISTS", "k") == 0, "ann has room again")


def is_closed(client):
    try:
        client.call("PING")
    except (Closed, OSError):
        return True
    return False


# ---- etcd ----

def etcd(directory):
    cluster = EtcdApiCluster(directory, 1, LONG_REQUEST_TIMEOUT, tls=True)
    with started(cluster), ExitStack() as stack:
        add_user(cluster, "ann", "quota=requests:1")
        add_user(cluster, "bob")
        administer(cluster, "ks", "set", "etcd", "auth=required")

        def put(connection, user):
            connection.request("POST", "/v3/kv/put", json.dumps({"key": b64("k")}),
                               {"Authorization": tokens[user]})
            reply = connection.getresponse()
            return reply.status, reply.read(), reply.headers
        tokens = {user: cluster.post("/v3/auth/authenticate",
                                     {"name": user, "password": "password"})[1]["token"]
                  for user in ("ann", "bob")}
        first, second = (stack.enter_context(closing(cluster.http())) for _ in range(2))
        check_rate(lambda: sum(put(first, "ann")[0] == 200 for _ in range(OFFERED)))
        redis = connect(cluster, "ann")
        wait_until(lambda: isinstance(redis.pipeline(
            [("MULTI",), *[("GET", "k")] * 10_000, ("EXEC",)])[-1], list), "ann runs into debt")
        status, body, fields = put(first, "ann")
        equal((status, json.loads(body)["message"]), (429, "etcdserver: too many requests"))
        expect(int(fields["Retry-After"]) > 9000, f"the debt is shared with Redis: {fields}")
        done = cluster.try_etcdctl("put", "k", "v", user="ann:password")
        expect(done.returncode and "too many requests" in done.stderr, f"etcdctl: {done}")
        watch = {"create_request": {"key": b64("k")}}
        equal(cluster.post("/v3/watch", watch, headers={"Authorization": tokens["ann"]})[0], 429)
        lease = cluster.etcdctl_json("lease", "grant", 600, user="bob:password")["ID"]
        cluster.etcdctl("lease", "keep-alive", "--once", f"{lease:x}", user="ann:password")

        administer(cluster, "ks", "set", "etcd", "max-connections=1")
        wait_until(lambda: put(first, "bob")[0] == 200 and put(second, "bob")[0] == 429,
                   "the second connection is refused")
        equal(put(second, "bob")[2]["Connection"], "close")
        done = cluster.try_etcdctl("get", "k", user="bob:password")
        expect(done.returncode and "too many requests" in done.stderr, f"etcdctl: {done}")
        first.close()
        wait_until(lambda: not cluster.try_etcdctl("get", "k", user="bob:password").returncode,
                   "the keyspace has room again")


# ---- S3 ----

def s3(directory):
    with started(s3_tests.S3Cluster(directory, 1, tls=True)) as cluster:
        cluster.key = cluster.add_user("bob", "role=admin")
        narrow = cluster.add_user("ann", "role=admin", "quota=connections:1")
        slow = cluster.bucket("slow", "replicas=1", "max-requests=1")
        plain = cluster.bucket("plain", "replicas=1")

        def put_all():
            replies = [cluster.raw("PUT", f"/{slow}/{n}", b"x") for n in range(OFFERED)]
            for reply in replies:
                expect(reply.status == 200 or (b"limit=keyspace.max-requests" in reply.body
                                               and reply.headers["Retry-After"]), f"{reply}")
            return sum(reply.status == 200 for reply in replies)
        admitted = check_rate(put_all)
        equal(len(s3_tests.names(cluster.s3(), slow)), admitted)  # boto3 waits and repeats

        first, second = (cluster.s3(key=narrow, attempts=1) for _ in range(2))
        first.put_object(Bucket=plain, Key="k", Body=b"v")
        with s3_tests.refused("SlowDown"):
            second.delete_object(Bucket=plain, Key="k")
        first.close()
        equal(s3_tests.read(cluster.s3(key=narrow), plain, "k"), b"v")


# ---- Kafka ----

def kafka(directory):
    with started(KafkaCluster(directory, 1, LONG_REQUEST_TIMEOUT, tls=True)) as cluster:
        cluster.create_topic("events")
        add_user(cluster, "ann", "quota=requests:20")
        add_user(cluster, "bob", "quota=connections:1")
        described = cluster.call("DescribeClientQuotas", 1, components=[], strict=False)
        equal((described.error_code, described.entries), (0, []))

        cluster.login = ("ann", "password")
        lines = "".join(f"{n}\n" for n in range(60))
        cluster.kcat("-P", "-t", "events", "-Xbatch.num.messages=1", text=lines)
        with cluster.connect() as c:
            wait_until(lambda: c.call("Metadata", 12, topics=[]).throttle_time_ms, "a throttle",
                       every=0)
        expect(reached(cluster, "user.requests"), "a throttled request is counted")
        equal(cluster.kcat("-C", "-t", "events", "-e", "-q"), lines)

        def is_served():
            try:
                return cluster.call("Metadata", 12, topics=[]).brokers
            except (Closed, OSError):
                return False
        cluster.login = ("bob", "password")
        with cluster.connect() as c:
            c.call("Metadata", 12, topics=[])
            expect(not is_served(), "the second connection is closed")
        wait_until(is_served, "bob has room again")


def topics(directory):
    with started(KafkaCluster(directory, 1, LONG_REQUEST_TIMEOUT, tls=True)) as cluster:
        cluster.login = ("admin", "password")
        administer(cluster, "topic", "create", "slow", "replicas=1", "max-requests=1")
        administer(cluster, "topic", "create", "plain", "replicas=1")
        redis = connect(cluster)
        wait_until(lambda: redis.call("Q.TOPIC", "ADD", "plain", "k", "v") == 0, "plain is led")

        def add_all():
            replies = redis.pipeline([("Q.TOPIC", "ADD", "slow", "k", "v")] * OFFERED)
            expect(all(isinstance(r, int) or is_refusal(r, "keyspace.max-requests")
                       for r in replies), f"the replies are {set(replies)}")
            return sum(isinstance(r, int) for r in replies)
        admitted = check_rate(add_all)
        transaction = [("MULTI",), *[("Q.TOPIC", "ADD", "slow", "k", "v")] * 1000, ("EXEC",)]
        wait_until(lambda: isinstance(redis.pipeline(transaction)[-1], list), "a debt", every=0.2)
        equal(redis.pipeline(transaction)[-1].name, "EXECABORT")
        transaction.insert(1, ("Q.TOPIC", "ADD", "plain", "k", "v"))
        equal(redis.pipeline(transaction)[-1].name, "EXECABORT")
        expect("topic:slow reached the quota" in cluster.quorate("status"), "status warns")

        for topic, is_throttled in (("plain", False), ("slow", True)):
            counts = [reached(cluster, "keyspace.max-requests")]
            cluster.kcat("-P", "-t", topic, text="last\n")
            counts.append(reached(cluster, "keyspace.max-requests"))
            lines = cluster.kcat("-C", "-t", topic, "-e", "-q").split()
            counts.append(reached(cluster, "keyspace.max-requests"))
            equal([counts[0] < counts[1], counts[1] < counts[2]], [is_throttled] * 2)
        equal(lines, ["v"] * (admitted + 1000) + ["last"])
        administer(cluster, "topic", "alter", "slow", "quorate.max.requests=default")
        wait_until(lambda: add_all() == OFFERED, "the quota is gone")


CASES = [
    ("Redis: a keyspace's rate holds through kill -9, and a refused write has no effect",
     redis_requests),
    ("Redis: a transaction is refused whole, and never its MULTI or SELECT", redis_transactions),
    ("Redis: a quota counts every command of the table, except the listed ones", redis_commands),
    ("Redis: connections count towards their keyspace and user", redis_connections),
    ("etcd: quotas refuse with a time to retry, and are shared with Redis", etcd),
    ("S3: quotas answer SlowDown, and boto3 gets through", s3),
    ("Kafka: a user's requests are throttled, and a further connection is closed", kafka),
    ("a topic's rate throttles Produce and Fetch, and refuses Q.TOPIC", topics),
]


def body(suite):
    for claim, case in suite.selected(CASES):
        with suite.case(claim):
            case(os.path.join(suite.dir, case.__name__))


if __name__ == "__main__":
    run("quotas", body)
