"""Clients and backends that misbehave."""

import contextlib
import json
import select
import signal
import socket
import struct
from concurrent.futures import ThreadPoolExecutor

from backends import Backend, balanced, connect, fetch, register, same
from lib.balancer import Proxy, free_port
from lib.report import WATCHDOG, expect, wait_until
from lib.resp import Client, encode

SIGNATURE = b"\r\n\r\n\0\r\nQUIT\n"


def raw_backend(cluster, name):
    server = socket.create_server(("127.0.0.1", free_port(cluster)))
    server.settimeout(WATCHDOG)
    register(cluster, name, server.getsockname()[1])
    return server


def wrong_greeting(cluster):
    """a backend that takes the PROXY header for commands, or answers too much, gets no command"""

    def answer(greeting):
        for _ in range(4):
            with server.accept()[0] as s, s.makefile("rb") as received:
                same(received.read(len(SIGNATURE)), SIGNATURE)
                s.sendall(greeting)
                with contextlib.suppress(ConnectionResetError):
                    expect(b"SET\r\n$1" not in received.read(), "the backend got the command")

    with raw_backend(cluster, "older") as server, ThreadPoolExecutor() as pool:
        for greeting in (b"-ERR unknown command\r\n", b"+OK\r\n", b"+RESET\r\n+OK\r\n"):
            port = free_port(cluster)
            with (
                Proxy(cluster, "--resp", f"127.0.0.1:{port}=older,send-proxy=on"),
                Client("127.0.0.1", port) as c,
            ):
                answering = pool.submit(answer, greeting)
                same(c.call("SET", "k", "v").name, "TRYAGAIN")
                answering.result()


def aborting_clients(cluster):
    """a client that resets its connection is no failure of a backend"""

    def is_gone():
        if select.select([server], [], [], 0)[0]:
            with server.accept()[0] as relayed, contextlib.suppress(ConnectionError):
                relayed.sendall(b"+RESET\r\n")
                relayed.makefile("rb").read()
        return proxy.values("clients") == [0]

    port = free_port(cluster)
    with (
        raw_backend(cluster, "blamed") as server,
        Proxy(cluster, "--resp", f"127.0.0.1:{port}=blamed,send-proxy=on,timeout=1h") as proxy,
    ):
        for is_accepted in (True, False):
            if not is_accepted:
                proxy.process.send_signal(signal.SIGSTOP)
            with socket.create_connection(("127.0.0.1", port), WATCHDOG) as s:
                if is_accepted:
                    wait_until(lambda: proxy.values("clients") == [1], "the client is accepted")
                    proxy.process.send_signal(signal.SIGSTOP)
                s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                s.sendall(encode("PING"))
            proxy.process.send_signal(signal.SIGCONT)
            wait_until(is_gone, "the client is gone")
            same(proxy.values("backend_failures_total"), [0])


def slow_probe(cluster):
    """a slow upload does not keep a recovered backend's only probe"""
    port, backend_port = free_port(cluster), free_port(cluster)
    register(cluster, "recovers", backend_port)
    with (
        Proxy(cluster, "--http", f"127.0.0.1:{port}=recovers,timeout=0s") as proxy,
        contextlib.ExitStack() as stack,
    ):
        same([fetch(port)[0], fetch(port)[0], *proxy.values("backend_breaker_open")], [503, 503, 1])
        backend = stack.enter_context(Backend(cluster, backend_port))

        def upload_probes():
            s = stack.enter_context(socket.create_connection(("127.0.0.1", port), WATCHDOG))
            s.sendall(b"PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n")
            return backend.connections

        wait_until(upload_probes, "an upload is the probe", every=0.2)
        wait_until(lambda: fetch(port)[0] == 200, "another request probes", every=0.2)


def surplus(cluster):
    """bytes after a response answer no other request"""
    with balanced(cluster, "talks", 1) as (_, port, _):
        same(fetch(port, "/surplus"), (200, b"ok"))
        same(json.loads(fetch(port, "/next")[1])["path"], "/next")


def descriptors(cluster):
    """idle backend connections are closed rather than exceed --clients-max"""
    with (
        balanced(cluster, "many-idle", 3, ",balance=round-robin", "--clients-max", "2") as (
            _,
            port,
            backends,
        ),
        connect(port) as c,
    ):
        for _ in range(6):
            c.request("GET", "/")
            c.getresponse().read()
        expect(sum(b.connections for b in backends) > 3, "three connections stayed open")


CASES = [wrong_greeting, aborting_clients, slow_probe, surplus, descriptors]
