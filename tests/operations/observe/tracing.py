"""One trace from the frontend to the disk of each replica."""
import base64
import http.client
import importlib
import os
import secrets
from contextlib import closing
from pathlib import Path

from collector import Collector
from fixture import PASSWORD, connect, restart, secured, serving, started, with_all_protocols
from lib.cluster import LONG_ELECTION_TIMEOUT, LONG_REQUEST_TIMEOUT, Cluster
from lib.etcd import b64
from lib.kafka import confluent_kafka, python_package
from lib.released import LEVEL_2, released_binary
from lib.report import WATCHDOG, expect, wait_until

KEY, VALUE = "canary-key", "canary-value"


class Context:
    def __init__(self, flags="01"):
        self.trace, self.parent = secrets.token_hex(16), secrets.token_hex(8)
        self.header = f"00-{self.trace}-{self.parent}-{flags}"


def request_span(collector, context, name):
    def arrived():
        expect(not collector.failures, f"the decoder refuses a batch: {collector.failures}")
        return collector.children(context.trace, context.parent, name)
    span, = wait_until(arrived, f"the span {name} arrives")
    expect(span.is_server and span.began < span.ended, f"{span}")
    return span


def wait_children(collector, parent, name, count=1):
    def arrived():
        found = collector.children(parent.trace, parent.id, name)
        return found if len(found) >= count else None
    return wait_until(arrived, lambda: f"{parent.name} has {count} times {name}: "
                      f"{[(s.name, s.node) for s in collector.spans if s.trace == parent.trace]}")


def check_replicated(collector, write, nodes=(1, 2, 3)):
    appends = wait_children(collector, write, "append", len(nodes) - 1)
    expect(sorted(s.node for s in [write, *appends]) == list(nodes), f"{write} {appends}")
    for replica in (write, *appends):
        disk, = wait_children(collector, replica, "disk write")
        expect(disk.node == replica.node and disk.began <= disk.ended, f"{disk}")
        expect(disk.attributes["quorate.index"] == write.attributes["quorate.index"], f"{disk}")


def check_write(collector, context, name, protocol, keyspace):
    """Returns whether the leader is another node than the frontend."""
    root = request_span(collector, context, name)
    expect(not root.is_error and root.attributes["db.system.name"] == protocol
           and root.attributes.get("db.namespace") == keyspace, f"{root}")
    write = wait_children(collector, root, "write")[-1]
    check_replicated(collector, write)
    return write.node != root.node


def redis_write(_, node, context):
    with connect(node) as client:
        client.must("CLIENT", "TRACE", context.header)
        client.must("SET", KEY, VALUE)


def etcd_write(cluster, node, context):
    python_package("grpcio", "1.86.1")
    grpc = importlib.import_module("grpc")

    def field(number, text):
        return bytes([number << 3 | 2, len(text)]) + text.encode()
    _, login = cluster.post("/v3/auth/authenticate", {"name": "admin", "password": PASSWORD}, node)
    trust = grpc.ssl_channel_credentials(Path(cluster.authority.ca).read_bytes())
    with grpc.secure_channel(f"127.0.0.1:{cluster.etcd_port(node)}", trust,
                             [("grpc.enable_http_proxy", 0)]) as channel:
        channel.unary_unary("/etcdserverpb.KV/Put")(
            field(1, KEY) + field(2, VALUE), timeout=WATCHDOG,
            metadata=[("token", login["token"]), ("traceparent", context.header)])


def kafka_write(cluster, node, context):
    cluster.kcat("-P", "-t", "orders", "-k", KEY, "-z", "zstd", "-H", f"other={VALUE}",
                 "-H", f"traceparent={context.header}", at=node, text=VALUE * 50)


def s3_client(cluster, node, context):
    client = cluster.s3(node)
    client.meta.events.register("before-sign.s3", lambda request, **_: request.headers.add_header(
        "traceparent", context.header))
    return client


def s3_write(cluster, node, context):
    s3_client(cluster, node, context).put_object(Bucket="photos", Key=KEY, Body=VALUE.encode())


def admin_post(cluster, node, context, path, body, password=PASSWORD):
    login = base64.b64encode(f"admin:{password}".encode()).decode()
    with closing(http.client.HTTPSConnection(node.host, node.admin_port, timeout=WATCHDOG,
                                             context=cluster.tls)) as connection:
        connection.request("POST", path, body,
                           {"Authorization": f"Basic {login}", "traceparent": context.header})
        return connection.getresponse().status


def admin_write(cluster, node, context):
    status = admin_post(cluster, node, context, "/v1/keyspaces", f"name=canary{context.parent}")
    expect(status == 200, f"the keyspace is not made: {status}")


WRITES = [(redis_write, "set", "redis", "default"),
          (etcd_write, "etcdserverpb.KV/Put", "etcd", "etcd"),
          (kafka_write, "Produce", "kafka", "orders"),
          (s3_write, "PutObject", "s3", "photos"),
          (admin_write, "POST /v1/keyspaces", "quorate", None)]


def every_protocol(directory):
    with Collector() as collector, serving(with_all_protocols(
            directory, "traces", ["--trace-to", collector.url, *LONG_ELECTION_TIMEOUT])) as cluster:
        contexts = []
        for write, name, protocol, keyspace in WRITES:
            write(cluster, cluster.node(1), Context("00"))
            was_forwarded = False
            for node in cluster.nodes:
                contexts.append(context := Context())
                write(cluster, node, context)
                was_forwarded |= check_write(collector, context, name, protocol, keyspace)
            expect(was_forwarded or protocol == "kafka", f"no {name} crossed to another node")
        expect(admin_post(cluster, cluster.node(1), Context(), "/v1/keyspaces", "", "wrong") == 401,
               "a wrong password is accepted")
        for method, target in (("GET", "/photos/a"), ("OPTIONS", "/photos/a"), ("POST", "/photos")):
            expect(cluster.raw(method, target, headers={"traceparent": Context().header},
                               signed=False, at=cluster.node(1)).status >= 400, method)

        cluster.node(2).kill9()
        restart(cluster.node(2))
        cluster.wait_caught_up(cluster.node(2))
        contexts.append(context := Context())
        redis_write(cluster, cluster.node(2), context)
        check_write(collector, context, "set", "redis", "default")

        expect({s.trace for s in collector.spans} == {c.trace for c in contexts},
               "a request without a sampled context, or without a login, was traced")
        expect(len({s.id for s in collector.spans}) == len(collector.spans), "span ids repeat")
        expect(not any(b"canary" in body for body in collector.bodies), "a span has user data")
        stored = b"".join(path.read_bytes() for path in Path(cluster.node(1).dir, "wal").rglob("*")
                          if path.is_file())
        expect(VALUE.encode() in stored, "the log is not where this test looks")
        expect(not any(bytes.fromhex(c.trace) in stored for c in contexts), "a context is stored")


def redis_requests(collector, cluster):
    cluster.make_keyspace("wide", "partitions=hash:4")
    cluster.make_keyspace("carts", "consistency=eventual", "write=3")
    keys = [f"{KEY}{n}" for n in range(16)]

    def traced(keyspace, name, *commands):
        with connect(cluster.node(1), keyspace) as client:
            wait_until(lambda: client.call("SET", KEY, VALUE) == "OK", f"{keyspace} takes writes")
            client.must("CLIENT", "TRACE", (context := Context()).header)
            client.pipeline(commands)
        return request_span(collector, context, name)

    def groups(root, name, count):
        wait_until(lambda: len({s.attributes["quorate.group"] for s in collector.children(
            root.trace, root.id, name)}) == count, f"{root.name} reaches {count} partitions")

    root = traced("wide", "mset", ("MSET", *(word for key in keys for word in (key, VALUE))))
    groups(root, "write", 4)
    check_replicated(collector, wait_children(collector, root, "write")[0])
    groups(traced("wide", "mget", ("MGET", *keys)), "read", 4)
    groups(traced("wide", "dbsize", ("DBSIZE",)), "read", 4)
    groups(traced("default", "get", ("GET", KEY)), "read", 1)
    groups(traced("default", "exec", ("MULTI",), ("SET", KEY, VALUE), ("EXEC",)), "write", 1)
    for write in wait_children(collector, traced("carts", "set", ("SET", KEY, "x")), "write", 3):
        wait_children(collector, write, "disk write")
    left = traced("wide", "set", ("SET", KEY, VALUE), ("SELECT", "default"))
    expect(left.attributes["db.namespace"] == "wide", f"{left}")
    failed = traced("default", "eval", ("EVAL", "return redis.error_reply(ARGV[1])", 0, VALUE))
    expect(failed.is_error and failed.attributes["error.type"] == "ERR", f"{failed}")


def large_object(collector, cluster):
    client = s3_client(cluster, cluster.node(1), context := Context())
    client.put_object(Bucket="photos", Key=KEY, Body=os.urandom(3 << 20))
    fragments = wait_children(collector, request_span(collector, context, "PutObject"),
                              "fragment write", 3)
    expect({s.node for s in fragments} == {1, 2, 3}, f"{fragments}")
    for fragment in fragments:
        wait_children(collector, fragment, "disk write")
    client.get_object(Bucket="photos", Key=KEY)["Body"].read()
    wait_children(collector, request_span(collector, context, "GetObject"), "fragment read")
    expect(cluster.raw("GET", f"/photos/{KEY}2", headers={
        "traceparent": (context := Context()).header}).status == 404, "the object exists")
    missing = request_span(collector, context, "GetObject")
    expect(missing.is_error and missing.attributes["error.type"] == "NoSuchKey", f"{missing}")


def records_of_many_traces(collector, cluster):
    contexts = [Context("00"), *(Context() for _ in range(20))]
    producer = confluent_kafka().Producer(cluster.librdkafka_config() | {
        "linger.ms": 60000, "batch.num.messages": len(contexts) + 1})
    producer.list_topics("orders", WATCHDOG)
    for header in ("nonsense", *(c.header for c in contexts)):
        producer.produce("orders", VALUE, partition=0, headers={"traceparent": header})
    expect(producer.flush(WATCHDOG) == 0, "the records are not sent")
    root = request_span(collector, contexts[1], "Produce")
    expect(root.links == [c.trace for c in contexts[2:18]], f"{root}")


def other_requests(directory):
    with Collector() as collector, serving(with_all_protocols(
            directory, "spans", ["--trace-to", collector.url, *LONG_ELECTION_TIMEOUT])) as cluster:
        redis_requests(collector, cluster)
        large_object(collector, cluster)
        records_of_many_traces(collector, cluster)
        _, login = cluster.post("/v3/auth/authenticate", {"name": "admin", "password": PASSWORD})
        cluster.post("/v3/kv/range", {"key": b64(KEY), "revision": 99},
                     headers={"Authorization": login["token"],
                              "traceparent": (context := Context()).header})
        failed = request_span(collector, context, "etcdserverpb.KV/Range")
        expect(failed.is_error and wait_children(collector, failed, "read"), f"{failed}")
        expect(not any(b"canary" in body for body in collector.bodies), "a span has user data")


def login_and_rejections(directory):
    headers = Path(directory, "headers")
    headers.write_bytes(b"X-Team: a\r\n\r\nAuthorization: Bearer secret")
    with Collector() as collector:
        collector.reply = b'{"partialSuccess":{"rejectedSpans":"3","errorMessage":"too old"}}'
        flags = ["--trace-to", collector.url, "--trace-headers-file", str(headers)]
        with started(secured(directory, "rejected", flags, nodes=1)) as cluster:
            node = cluster.node(1)
            redis_write(cluster, node, Context())
            wait_until(lambda: node.metric("trace_rejected_spans_total") >= 3, "the rejections")
            wait_until(lambda: "too old" in node.log(), "the log has the collector's reason")
            node.terminate()
            collector.status = 400
            cluster.start()
            redis_write(cluster, node, Context())
            wait_until(lambda: node.metric("trace_rejected_spans_total"), "a refused batch counts")
        expect(collector.logins == {"Bearer secret"}, f"the logins are {collector.logins}")


def sampling(directory):
    with Collector() as collector, started(secured(
            directory, "sampled", ["--trace-to", collector.url, "--trace-sample", "10%"],
            nodes=1)) as cluster, connect(cluster.node(1)) as client:
        for _ in range(3000):
            client.call("GET", KEY)
        client.must("CLIENT", "TRACE", (last := Context()).header)
        client.must("SET", KEY, VALUE)
        request_span(collector, last, "set")
        roots = [s for s in collector.spans if s.name == "get"]
        expect(200 < len(roots) < 400, f"{len(roots)} of 3000 are sampled")  # six sigma
        expect(all(not s.parent and collector.children(s.trace, s.id, "read") for s in roots),
               "a sampled request is the root of its own trace")


def other_threads(directory):
    """The hidden flag --restless moves replicas to another thread without regard to load."""
    flags = ["--reactors", "2", "--restless", "1000000", "--spread-groups", "on"]
    with Collector() as collector, started(secured(directory, "threads", [
            "--trace-to", collector.url, *flags, *LONG_ELECTION_TIMEOUT])) as cluster:
        seen = set()

        def all_have_moved():
            moved = {node.id for node in cluster.nodes
                     if node.metric('reactor_replicas{reactor="1"}')}
            redis_write(cluster, cluster.node(1), context := Context())
            check_write(collector, context, "set", "redis", "default")
            seen.update(moved)
            return len(seen) == 3
        wait_until(all_have_moved, lambda: f"each node has moved a replica, not only {seen}")


def older_peers(directory):
    for name in ("QUORATE_USER", "QUORATE_PASSWORD"):
        os.environ.pop(name, None)
    flags = ["--memory", "128MB", *LONG_REQUEST_TIMEOUT]
    with Collector() as collector, Cluster(os.path.join(directory, "mixed"), 3, flags) as cluster:
        new, cluster.binary = cluster.binary, released_binary(LEVEL_2)
        cluster.start()
        cluster.binary = new
        old, upgraded = cluster.leader(), cluster.followers()

        def traced_write(node):
            with node.client() as client:
                wait_until(lambda: client.call("SET", KEY, "x") == "OK", "there is a leader")
                client.must("CLIENT", "TRACE", (context := Context()).header)
                client.must("SET", KEY, VALUE)
                expect(client.call("GET", KEY) == VALUE.encode(), "the value differs")
            root = request_span(collector, context, "set")
            expect(not root.is_error, "the write failed")
            return root

        for node in upgraded:
            node.terminate()
            node.flags += ["--trace-to", collector.url]
            node.start()
            cluster.wait_ready()
            traced_write(node)
        old.terminate()  # so a new node leads, and each write waits for the other one's disk
        for node in upgraded:
            wait_children(collector, traced_write(node), "write")
        expect(not any(s.name == "append" for s in collector.spans), "TRACE is sent at level 2")


CASES = [
    ("traces: a write of each protocol has spans on every replica and its disk", every_protocol),
    ("traces: transactions, reads, large objects, batches and errors", other_requests),
    ("traces: --trace-sample takes its share of direct reads", sampling),
    ("traces: the collector gets a login, and its rejections are counted", login_and_rejections),
    ("traces: replicas on other threads report their spans", other_threads),
    ("traces: a node of an earlier release gets no context", older_peers),
]
