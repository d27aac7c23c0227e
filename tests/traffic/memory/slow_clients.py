"""Clients that stop in the middle of a large request or reply, beside one that does not."""

import contextlib
import functools
import http.client
import json
import resource
import socket
import time

from lib import kafka_wire, resp
from lib.cluster import LONG_REQUEST_TIMEOUT
from lib.etcd import b64
from lib.kafka import now_ms
from lib.patience import administer, patient
from lib.protocols import FourProtocols, exchange, signed_headers
from lib.report import WATCHDOG, aim, expect, wait_until
from lib.s3 import KIB, MIB, data, same

VALUE = "v" * (600 * KIB)
SENT_BYTES = 500 * KIB


def narrow_socket(stack, port):
    """Small segments keep the kernel's buffers small, as on a slow line."""
    s = stack.enter_context(socket.socket())
    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16 * KIB)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, MIB)
    s.settimeout(WATCHDOG)
    s.connect(("127.0.0.1", port))
    return s


def http_request(method, target, headers, body=b""):
    fields = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
    head = f"{method} {target} HTTP/1.1\r\n{fields}content-length: {len(body)}\r\n\r\n"
    return head.encode() + body


def s3_request(cluster, method, target, body=b""):
    headers = signed_headers(cluster.key, time.time(), method, target, {"host": "127.0.0.1"})
    return http_request(method, target, headers, body)


def response(s):
    reply = http.client.HTTPResponse(s)
    reply.begin()
    same(reply.status, 200, "the status")
    return reply


def parked_transfers(directory):
    body = data(MIB + 12345)
    large = data(5 * MIB)  # Linux may give the node's socket a buffer of 4 MiB
    flags = [*LONG_REQUEST_TIMEOUT, "--memory", "128MB"]
    with FourProtocols(directory, 3, flags) as cluster, contextlib.ExitStack() as stack:
        cluster.start()
        administer(cluster, "settings", "chunk-groups=4")
        cluster.make_keyspace("box", "model=bucket")
        wait_until(lambda: try_put(cluster, body), "the bucket takes an object")
        cluster.must_s3("PUT", "/box/large", large)
        uploads, downloads = [], []
        for number in range(12):
            request = s3_request(cluster, "PUT", f"/box/{number}", body)
            up, down = (narrow_socket(stack, cluster.s3_port()) for _ in range(2))
            up.sendall(request[: (number + 1) * 30000])
            uploads.append((up, request[(number + 1) * 30000 :]))
            down.sendall(s3_request(cluster, "GET", "/box/large"))
            downloads.append(response(down))
        cluster.must_s3("PUT", "/box/b", body)
        for number, (up, rest) in enumerate(uploads):
            up.sendall(rest)
            response(up).read()
            expect(cluster.must_s3("GET", f"/box/{number}").body == body, "an upload differs")
        expect(all(reply.read() == large for reply in downloads), "a download differs")


def many_parked_downloads(directory):
    """If each kept a large buffer, they would exceed the 32 MiB for parked transfers."""
    body = data(MIB)
    flags = [*LONG_REQUEST_TIMEOUT, "--memory", "128MB"]
    with FourProtocols(directory, 1, flags) as cluster, contextlib.ExitStack() as stack:
        cluster.start()
        cluster.make_keyspace("box", "model=bucket", "replicas=1")
        wait_until(lambda: try_put(cluster, body), "the bucket takes an object")
        downloads = []
        for _ in range(60):
            down = narrow_socket(stack, cluster.s3_port())
            down.sendall(s3_request(cluster, "GET", "/box/a"))
            downloads.append(response(down))
        expect(all(reply.read() == body for reply in downloads), "a download differs")


def try_put(cluster, body):
    with contextlib.closing(cluster.s3_connection()) as c:
        return cluster.try_s3(c, "PUT", "/box/a", body).status == 200


# Each returns its port, a large write, a large read, and a function that tries both.


def of_redis(cluster):
    def is_served():
        with patient(cluster.node(1)) as c:
            return c.call("SET", "a", VALUE) == "OK" and len(c.call("GET", "a")) == len(VALUE)

    write = resp.encode("PING") + resp.encode("SET", "a", VALUE)
    return cluster.node(1).redis_port, write, resp.encode("GET", "a"), is_served


def of_etcd(cluster):
    calls = {
        "/v3/kv/put": json.dumps({"key": b64("a"), "value": b64(VALUE)}).encode(),
        "/v3/kv/range": json.dumps({"key": b64("a")}).encode(),
    }

    def is_served():
        with contextlib.closing(cluster.http()) as c, contextlib.suppress(ConnectionError):
            return all(exchange(c, "POST", *call, {}).status == 200 for call in calls.items())

    requests = (http_request("POST", path, {"host": "a"}, body) for path, body in calls.items())
    return cluster.etcd_port(cluster.node(1)), *requests, is_served


def of_kafka(cluster):
    def frame(*request):
        body = kafka_wire.request_frame(*request)
        return len(body).to_bytes(4, "big") + body

    def is_served():
        return (
            not cluster.try_produce("t", 0, batch).error_code
            and cluster.try_fetch("t", 0, 0).records
        )

    cluster.create_topic("t", replicas=1)
    batch = kafka_wire.batch([VALUE], now_ms())
    written = [{"name": "t", "partition_data": [{"index": 0, "records": batch}]}]
    read = [{"topic": "t", "partitions": [{"partition": 0, "partition_max_bytes": MIB}]}]
    write = frame("ApiVersions", 0, {}) + frame("Produce", 9, {"acks": -1, "topic_data": written})
    return (
        cluster.kafka_port(cluster.node(1)),
        write,
        frame("Fetch", 12, {"topics": read}),
        is_served,
    )


def of_s3(cluster):
    def is_served():
        return try_put(cluster, body) and cluster.must_s3("GET", "/box/a").body == body

    body = VALUE.encode()
    cluster.make_keyspace("box", "model=bucket", "replicas=1")
    write = s3_request(cluster, "PUT", "/box/slow", body)
    return cluster.s3_port(), write, s3_request(cluster, "GET", "/box/a"), is_served


def seconds_of(is_served, times):
    began = time.monotonic()
    for _ in range(times):
        wait_until(is_served, "the fast client is served")
    return time.monotonic() - began


def crowd(protocol, directory):
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with FourProtocols(directory, 1, LONG_REQUEST_TIMEOUT) as cluster:
        cluster.start()
        port, write, read, is_served = protocol(cluster)
        seconds_of(is_served, 1)
        alone = seconds_of(is_served, 30)
        for who, request in ("writers", write[:SENT_BYTES]), ("readers", read):
            with contextlib.ExitStack() as stack:
                for _ in range(1000):
                    with contextlib.suppress(ConnectionError):  # the node may evict the client
                        narrow_socket(stack, port).send(request)
                what = f"{protocol.__name__[3:]} beside 1,000 stalled {who}"
                aim(seconds_of(is_served, 1), 5, f"{what}: the first write and read")
                aim(seconds_of(is_served, 30) / alone, 2, f"{what}: slowdown", "times")
        peak = cluster.node(1).memory_kb("VmHWM")
        expect(peak < MIB, f"the node took {peak} KiB")


CASES = [
    ("stalled S3 transfers block no other, and end with the right bytes", parked_transfers),
    ("only the first few downloads that stop keep a large buffer", many_parked_downloads),
    *(
        (f"{name}: a fast client is served beside 1,000 slow ones", functools.partial(crowd, of))
        for name, of in {"Redis": of_redis, "etcd": of_etcd, "Kafka": of_kafka, "S3": of_s3}.items()
    ),
]
