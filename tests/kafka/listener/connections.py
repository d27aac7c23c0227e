"""Frames, the order of responses, the end of a connection, and clients that take too much."""

import contextlib
import os
import socket
import ssl
import struct
import threading

from helpers import (
    MIB,
    equal,
    expect_closed,
    fetch_fields,
    framed,
    produce_fields,
    produced,
    request,
    started,
)

from lib import kafka_wire
from lib.kafka import now_ms
from lib.kafka_wire import APIS, Connection, Error
from lib.report import expect, wait_until

SMALL = ("--memory", "128MB", "--value-max", "2MB")
DAY_MS = 86_400_000


def header(key, version):
    return struct.pack(">hhih", key, version, 7, -1)


def reached(node, limit):
    return node.metric(f'limit_reached_total{{limit="{limit}"}}')


def wait_for_metric(node, name, value):
    wait_until(lambda: node.metric(name) == value, lambda: f"{name} is {node.metric(name)}")


def expect_within_memory(node):
    expect(node.memory_kb("VmHWM") < 128 * 1024, f"the node took {node.memory_kb('VmHWM')} KB")


def bad_frames(directory):
    metadata = APIS["Metadata"].key
    bad = {
        "has no header": framed(b""),
        "of 9 bytes has no header": framed(bytes(9)),
        "of 4294967295 bytes exceeds": b"\xff" * 4,
        f"of {3 * MIB + 1} bytes exceeds": struct.pack(">i", 3 * MIB + 1),
        "of 1195725856 bytes exceeds": b"GET / HTTP/1.1\r\n\r\n",
        "API key -1 ": framed(header(-1, 0)),
        "API key 38 ": framed(header(38, 0)),
        "API key 32767 ": framed(header(32767, 0)),
        "version 14 of Metadata": framed(header(metadata, 14)),
        "version -1 of Metadata": framed(header(metadata, -1)),
        "cannot decode a Produce": framed(header(APIS["Produce"].key, 2) + bytes(10)),
        "cannot decode a Metadata": framed(header(metadata, 1) + struct.pack(">i", 2**31 - 1)),
        "cannot decode a ApiVersions": framed(struct.pack(">hhih", 18, 0, 7, 100)),
    }
    with started(directory, *SMALL) as cluster:
        node, tries = cluster.node(1), 0

        def is_refused_and_logged(reason, data):
            nonlocal tries
            tries += 1
            with cluster.connect() as c:
                c.send("Metadata", 12)
                c.socket.sendall(data)
                equal(len(c.receive().brokers), 1, f"the response before {reason}")
                expect_closed(c, reason)
            return reason in node.log()  # the log has a rate limit

        for reason, data in bad.items():
            wait_until(lambda r=reason, d=data: is_refused_and_logged(r, d), reason, 0.2)
        equal(node.metric("kafka_bad_requests_total"), tries, "bad requests")
        wait_for_metric(node, "kafka_connections", 0)


def size_limits(directory):
    def padded(size):
        return kafka_wire.request_frame("Metadata", 12, {}).ljust(size, b"\0")

    with started(directory, *SMALL) as cluster:
        with cluster.connect() as c:
            c.send_frame(padded(3 * MIB))
            equal(c.receive_frame()[:4], b"\0\0\0\1", "the response to the largest request")
            expect(c.call("ApiVersions", 3).api_keys, "the connection is out of step")
        with cluster.connect() as c:
            c.socket.sendall(struct.pack(">i", 32 * 1024 + 1) + header(18, 0))
            expect_closed(c, "a large request before the login")
        for count in 100_001, 1_500_000:
            with cluster.connect() as c:
                c.send_frame(header(3, 1) + struct.pack(">i", count) + bytes(2 * count))
                expect_closed(c, f"a request for {count} topics")


def fragments(directory):
    with started(directory) as cluster, cluster.connect() as c, cluster.connect() as other:
        for byte in request("Metadata", 12, 1) + request("ApiVersions", 3, 2):
            c.socket.sendall(bytes([byte]))
            other.call("ApiVersions", 0)  # the node has had an iteration with this byte
        equal([c.receive_frame()[3] for _ in range(2)], [1, 2], "correlation ids")


def order(directory):
    """Connection.receive checks each correlation id."""
    with started(directory, "--reactors", "2", tls=True) as cluster, cluster.connect() as c:
        cluster.create_topic("t", 3)
        large = os.urandom(300_000)
        counts, expected = [0, 0, 0], []
        for i in range(1500):
            partition, acks = i % 3, 0 if i % 7 == 0 else -1
            if i % 100 == 50:
                c.send("Produce", 9, **produce_fields("missing", ["refused at once"]))
                expected.append(
                    lambda r: produced(r).error_code == Error.UNKNOWN_TOPIC_OR_PARTITION)
            elif i % 100 == 99:
                c.send("ListOffsets", 7, replica_id=-1, topics=[
                    {"name": "t", "partitions": [{"partition_index": 0, "timestamp": -1}]}])
                expected.append(lambda r, n=counts[0]: r.topics[0].partitions[0].offset == n)
            else:
                value = large if i % 500 == 1 else "v"
                c.send("Produce", 9, **produce_fields("t", [value], partition, acks))
                if acks:
                    expected.append(lambda r, n=counts[partition]: produced(r).base_offset == n)
                counts[partition] += 1
        for i, is_right in enumerate(expected):
            response = c.receive()
            expect(is_right(response), f"response {i} is {response}")


def closing_clients(directory):
    with started(directory) as cluster:
        node = cluster.node(1)
        cluster.create_topic("t")
        cluster.create_topic("empty")
        unanswered = request("Produce", 9, **produce_fields("t", ["v"], acks=0))
        with cluster.connect() as c:
            c.socket.sendall(unanswered * 2000 + unanswered[:20])
        wait_until(lambda: cluster.offset_at("t") == 2000, "the requests of a closed connection")

        with cluster.connect() as c:
            c.send("Produce", 9, **produce_fields("t", ["v"]))
            c.socket.shutdown(socket.SHUT_WR)
            equal(produced(c.receive()).base_offset, 2000, "the response after a half-close")
            expect_closed(c, "nothing")

        for linger in (0, 0), (1, 0):  # an orderly close, and a reset
            end = cluster.offset_at("t")
            with cluster.connect() as c:
                c.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", *linger))
                c.socket.sendall(request("Fetch", 12, **fetch_fields("empty", DAY_MS)) + unanswered)
                wait_for_metric(node, "kafka_fetches_waiting", 1)
            wait_for_metric(node, "kafka_fetches_waiting", 0)
            wait_until(lambda n=end: cluster.offset_at("t") == n + 1, "the request behind a Fetch")
        wait_for_metric(node, "kafka_connections", 0)


def stop(directory):
    with started(directory) as cluster, cluster.connect() as waiting, cluster.connect() as idle:
        node = cluster.node(1)
        cluster.create_topic("t")
        waiting.send("Fetch", 12, **fetch_fields("t", DAY_MS))
        wait_for_metric(node, "kafka_fetches_waiting", 1)
        node.terminate()
        equal(node.process.returncode, 0, "the exit status")
        expect_closed(waiting, "a waiting Fetch")
        expect_closed(idle, "nothing")


def idle_connections(directory):
    with started(directory, "--kafka-idle-timeout", "3s") as cluster:
        node = cluster.node(1)
        cluster.create_topic("empty")
        cluster.create_topic("t")
        cluster.produce("t", 0, [bytes(900_000)])
        with contextlib.ExitStack() as stack:
            waiting, silent, partial, deaf = (
                stack.enter_context(cluster.connect()) for _ in range(4))
            waiting.send("Fetch", 12, **fetch_fields("empty", DAY_MS))
            partial.socket.sendall(request("Metadata", 12)[:-1])
            deaf.socket.sendall(request("Fetch", 12, **fetch_fields("t")) * 100)
            expect_closed(silent, "nothing")
            expect_closed(partial, "half a request")
            wait_for_metric(node, "kafka_connections", 1)
            cluster.produce("empty", 0, ["v"])
            expect(waiting.receive().responses[0].partitions[0].records, "the Fetch has no records")


def connection_limit(directory):
    with started(directory, "--clients-max", "3") as cluster, contextlib.ExitStack() as stack:
        node = cluster.node(1)
        wait_for_metric(node, "kafka_connections", 0)
        first, second = (stack.enter_context(cluster.connect()) for _ in range(2))
        for c in first, second:
            c.call("ApiVersions", 3)
        stack.enter_context(node.client()).call("PING")
        with cluster.connect() as c:
            expect_closed(c, "a connection above the limit")
        equal(node.metric("kafka_connections_rejected_total") >= 1, True, "it is counted")
        first.close()
        wait_for_metric(node, "kafka_connections", 1)
        expect(cluster.call("ApiVersions", 3).api_keys, "the freed place is not used")


def wrong_transport(directory):
    with started(directory, tls=True) as secure, started(directory) as plain:
        with Connection("127.0.0.1", secure.kafka_port(secure.node(1))) as c:
            c.send("ApiVersions", 3)
            expect_closed(c, "plaintext at a TLS port")
        error = None
        try:
            Connection("127.0.0.1", plain.kafka_port(plain.node(1)), secure.tls).close()
        except (ssl.SSLError, ConnectionResetError) as e:
            error = e
        expect(error, "a plain port completes a TLS handshake")
        for cluster, reason in (secure, "does not use TLS"), (plain, "uses TLS, which is off"):
            wait_until(lambda c=cluster, r=reason: r in c.node(1).log(), f"the log says: {reason}")
            expect("door=kafka" in cluster.node(1).log(), "the log does not name the port")


def one_deaf_client(directory):
    """It asks for 270 MB, and gets all of it when it begins to read."""
    with started(directory, *SMALL) as cluster, cluster.connect() as c:
        node = cluster.node(1)
        cluster.create_topic("t")
        cluster.produce("t", 0, [bytes(900_000)])
        for _ in range(300):
            c.send("Fetch", 12, **fetch_fields("t"))
        wait_until(lambda: reached(node, "client.unread-bytes"), "the node stops reading")
        expect(node.metric("kafka_fetched_bytes_total") < 100 * MIB, "the node has read on")
        for _ in range(300):
            expect(len(c.receive().responses[0].partitions[0].records) > 900_000, "no records")
        expect_within_memory(node)


def send_and_ignore_errors(c, data):
    with contextlib.suppress(OSError):
        c.socket.sendall(data)


def expect_service_within_memory(cluster, start_hog):
    """300 clients each want to hold 2 MB or more of a node of 128 MB."""
    node, large = cluster.node(1), kafka_wire.batch([bytes(900_000)], now_ms())
    cluster.create_topic("t")
    for _ in range(3):
        cluster.produce("t", 0, large)
    with contextlib.ExitStack() as stack:
        for _ in range(300):
            start_hog(stack.enter_context(cluster.connect()))
        wait_until(lambda: sum(reached(node, f"memory.{kind}") for kind in (
            "large-requests", "replies")), "a memory limit is reached")
        with cluster.connect() as c:
            expect(c.call("Metadata", 12).brokers, "there is no broker")
            equal(produced(c.call("Produce", 9, **produce_fields("t", large))).base_offset, 3,
                  "the offset of a large batch")
            expect(c.call("Fetch", 12, **fetch_fields("t")).responses[0].partitions[0].records,
                   "a Fetch has no records")
        wait_until(lambda: "while other clients wait for memory" in node.log(), "an eviction")
    print(f"     peak memory {node.memory_kb('VmHWM') // 1024} MiB")
    expect_within_memory(node)
    wait_for_metric(node, "kafka_connections", 0)


def many_deaf_clients(directory, max_bytes=8 * MIB):
    fetches = request("Fetch", 12, **fetch_fields("t") | {"max_bytes": max_bytes}) * 20

    def start_hog(c):
        c.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        c.socket.sendall(fetches)

    with started(directory, *SMALL) as cluster:
        expect_service_within_memory(cluster, start_hog)


def many_stalled_uploads(directory):
    most = struct.pack(">i", 3 * MIB) + header(APIS["Produce"].key, 9) + bytes(2 * MIB)
    with started(directory, *SMALL) as cluster:
        expect_service_within_memory(cluster, lambda c: threading.Thread(
            target=send_and_ignore_errors, args=(c, most), daemon=True).start())


def wide_requests_in_strict_mode(directory):
    def list_offsets(topics):
        topic = struct.pack(">hciiq", 1, b"u", 1, 0, -1)
        return framed(header(APIS["ListOffsets"].key, 1) + struct.pack(">ii", -1, topics)
                      + topic * topics)

    with started(directory, *SMALL, "--memory-strict") as cluster, contextlib.ExitStack() as stack:
        clients = [stack.enter_context(cluster.connect()) for _ in range(12)]
        for c in clients:
            c.socket.sendall(list_offsets(40_000))
        for c in clients:
            with c.socket.makefile("rb") as responses:
                (size,) = struct.unpack(">i", responses.read(4))
                equal(struct.unpack_from(">ii", responses.read(size)), (7, 40_000), "id and topics")
            c.socket.sendall(list_offsets(150_000))
            expect_closed(c, "a wider request")
        expect("cannot decode a ListOffsets" in cluster.node(1).log(), "the log gives no reason")
        expect_within_memory(cluster.node(1))


def wide_produce_requests(directory):
    """Each request decodes to 16 times its size. All arrive in one iteration of the node."""
    topics = [{"name": "", "partition_data": []}] * 60_000
    frame = request("Produce", 9, acks=-1, timeout_ms=60_000, topic_data=topics)
    with started(directory, *SMALL, "--memory-strict") as cluster, contextlib.ExitStack() as stack:
        node = cluster.node(1)
        clients = [stack.enter_context(cluster.connect()) for _ in range(60)]
        for c in clients:
            c.socket.sendall(frame[:-1])
        cluster.call("ApiVersions", 3)
        node.pause()
        for c in clients:
            c.socket.sendall(frame[-1:])
        node.resume()
        sizes = set()
        for c in clients:
            with c.socket.makefile("rb") as responses:
                sizes.add(len(responses.read(struct.unpack(">i", responses.read(4))[0])))
        expect(len(sizes) == 1 and min(sizes) > 3 * len(topics), f"sizes of responses: {sizes}")
        print(f"     peak memory {node.memory_kb('VmHWM') // 1024} MiB")
        expect_within_memory(node)


def back_pressure(directory):
    """Without a quorum nothing is acknowledged, and the producer's 400 MB stay in its socket."""
    with started(directory, *SMALL, nodes=3) as cluster:
        cluster.create_topic("t", replicas=3)
        leader = cluster.partition_leader("t")
        others = [node for node in cluster.nodes if node is not leader]
        one = request("Produce", 9, **produce_fields("t", [bytes(500_000)]))
        with cluster.connect(leader) as c:
            for node in others:
                node.pause()
            c.socket.settimeout(2)
            with contextlib.suppress(TimeoutError):
                for _ in range(800):
                    c.socket.sendall(one)
            expect_within_memory(leader)
            equal(leader.metric("kafka_produced_batches_total"), 0, "acknowledged batches")
            equal(len(cluster.call("Metadata", 12, at=leader).topics), 1, "another client's topics")
            for node in others:
                node.resume()
        cluster.produce("t", 0, ["after"])
        wait_for_metric(leader, "kafka_connections", 0)


CASES = [
    ("a bad frame closes its connection after the earlier responses, with a reason", bad_frames),
    ("requests are served up to their size limits", size_limits),
    ("a request may arrive byte by byte", fragments),
    ("1,500 pipelined requests are applied and answered in order, over TLS", order),
    ("a closing client's writes are applied, and its waits are cancelled", closing_clients),
    ("a node stops cleanly beside waiting and idle connections", stop),
    ("silent, stalled and deaf connections time out, and a waiting one does not", idle_connections),
    ("Kafka and Redis clients share --clients-max", connection_limit),
    ("TLS at a plain port, and the reverse, end at once", wrong_transport),
    ("a client that does not read is paused, and loses nothing", one_deaf_client),
    ("300 clients that never read leave memory for others", many_deaf_clients),
    ("300 clients that never read, and ask for one byte, leave memory for others",
     lambda directory: many_deaf_clients(directory, 1)),
    ("300 stalled uploads leave memory for others", many_stalled_uploads),
    ("strict mode refuses a request that is too wide for its memory", wide_requests_in_strict_mode),
    ("60 wide Produce requests at once stay within the memory", wide_produce_requests),
    ("a producer without a quorum is held back", back_pressure),
]
