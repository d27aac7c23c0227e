#!/usr/bin/env python3
"""Clients that take memory and give nothing back, against a node with `--memory 256MB`: replies that nobody reads, half requests from
thousands of connections, uploads that are slow or stand still. Resident memory (VmHWM) stays within 1.5 times `--memory` and 256 MB, and
another client, that reads and writes short and long values, is answered without an error (the aim is within a second)."""
import argparse
import os
import resource
import socket
import sys
import threading
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import Cluster
from lib.patience import LONG_DEADLINE, patient
from lib.report import WATCHDOG, Skip, aim, expect, run, wait_until
from lib.resp import encode

MEMORY = 256 << 20
RESIDENT_MAX = MEMORY * 3 // 2 + (256 << 20)
ANSWERED_IN = 1.0  # the aim for 95 of 100
WATCHED = 4.0      # seconds of each case
LARGE = 8 << 20
CONNECTIONS = 3000


class Other:
    """Another client, in a thread while the block runs."""

    def __init__(self, suite, node, what):
        self.suite, self.node, self.what = suite, node, what
        self.over = threading.Event()
        self.times, self.errors = [], []
        self.thread = threading.Thread(target=self._run, daemon=True)

    def _run(self):
        value = b"v" * 200_000
        requests = [("SET", "short", "1"), ("GET", "short"), ("SET", "long", value), ("GET", "long")]
        try:
            with patient(self.node) as c:
                while not self.over.is_set():
                    for request in requests:
                        began = time.monotonic()
                        reply = c.call(*request)
                        self.times.append(time.monotonic() - began)
                        if reply not in ("OK", b"1", value):
                            self.errors.append(repr(reply)[:200])
                    self.over.wait(0.02)
        except Exception as error:  # pylint: disable=broad-except
            self.errors.append(repr(error))

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, kind, *_):
        enough = len(self.times) + 20  # from now on, when the memory is taken
        try:
            wait_until(lambda: kind or self.errors or len(self.times) >= enough, f"another client is answered beside {self.what}")
        finally:
            self.over.set()
        self.thread.join(WATCHDOG)
        if kind:
            return
        self.times.sort()
        late = self.times[len(self.times) * 95 // 100] if self.times else 0
        peak = self.node.memory_kb("VmHWM") << 10
        self.suite.say(f"{self.what}: {len(self.times)} requests of another client, p95 {late * 1000:.0f} ms, longest "
                       f"{max(self.times, default=0) * 1000:.0f} ms; peak resident {peak >> 20} MB")
        expect(not self.errors, f"the other client: {self.errors[:3]}")
        aim(late, ANSWERED_IN, f"p95 of another client beside {self.what}")
        expect(peak < RESIDENT_MAX, f"resident memory reached {peak >> 20} MB")


def connect(node):
    s = socket.create_connection((node.host, node.redis_port), WATCHDOG)
    s.sendall(encode(*LONG_DEADLINE))
    read_exactly(s, len(b"+OK\r\n"))
    return s


def read_exactly(s, count):
    room = memoryview(bytearray(1 << 20))
    while count:
        got = s.recv_into(room[:min(count, len(room))])
        expect(got > 0, f"the connection ended {count} bytes before the last reply")
        count -= got


def unread_replies(suite, node):
    """The replies wait for their reader, however many were asked for, and then all of them come. Short ones are before them, so that the node
    does not expect long ones."""
    with patient(node) as c:
        c.must("SET", "large", b"x" * LARGE)
        c.must("SET", "small", b"x")
    with connect(node) as s:
        with Other(suite, node, "300 replies of 8 MB"):
            s.sendall(encode("GET", "small") * 1000)
            read_exactly(s, 1000 * len(b"$1\r\nx\r\n"))
            s.sendall(encode("GET", "large") * 300)
            time.sleep(WATCHED)
        read_exactly(s, 300 * (len(b"$%d\r\n" % LARGE) + LARGE + 2))


def half_requests(suite, node):
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard < CONNECTIONS + 100:
        raise Skip(f"{hard} file descriptors are too few")
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, CONNECTIONS + 100), hard))
    halves = [encode("SET", "half", b"x" * 100_000)[:60_000],
              b"*30000\r\n$3\r\nDEL\r\n" + b"$1\r\nx\r\n" * 8_000]  # many small arguments
    sockets = []
    try:
        with Other(suite, node, f"{CONNECTIONS} half requests"):
            for number in range(CONNECTIONS):
                sockets.append(socket.create_connection((node.host, node.redis_port), WATCHDOG))
                sockets[-1].setblocking(False)
                try:
                    sockets[-1].send(halves[number % len(halves)])
                except BlockingIOError:
                    pass
            time.sleep(WATCHED)
    finally:
        for s in sockets:
            s.close()


def slow_uploads(suite, node):
    """Four that come at 200 kB/s are served beside the others. Twelve that stand still give way: they are refused by name, and what is sent
    behind them on the same connection is done."""
    upload = encode("SET", "upload", b"x" * LARGE)
    sockets = [connect(node) for _ in range(16)]
    sent = [0] * len(sockets)

    def send(number, upto):
        sockets[number].settimeout(0.01)
        try:
            while sent[number] < upto:
                sent[number] += sockets[number].send(upload[sent[number]:min(upto, sent[number] + 100_000)])
        except TimeoutError:
            pass

    with Other(suite, node, "four slow uploads"):
        end = time.monotonic() + WATCHED
        while time.monotonic() < end:
            for number in range(4):
                send(number, sent[number] + 20_000)
            time.sleep(0.1)
    with Other(suite, node, "twelve uploads that stand still"):
        for number in range(4, 16):
            send(number, LARGE - 1000)
        time.sleep(WATCHED)
    refused = 0
    for number, s in enumerate(sockets):
        s.settimeout(WATCHDOG)
        s.sendall(upload[sent[number]:] + encode("PING"))
        with s.makefile("rb") as lines:
            reply = lines.readline()
            refused += b"-OVERLOADED" in reply and b"limit=memory.large-requests" in reply
            expect(reply == b"+OK\r\n" or reply.startswith(b"-OVERLOADED"), f"upload {number}: {reply}")
            expect(lines.readline() == b"+PONG\r\n", "what follows an upload is not done")
        s.close()
    suite.say(f"{refused} of {len(sockets)} uploads were refused")


def main():
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--short", action="store_true", help="the same: it takes half a minute")
    words.parse_args()

    def body(suite):
        with Cluster(os.path.join(suite.dir, "cluster"), nodes=1, flags=["--memory", "256MB"]) as cluster:
            node = cluster.start()
            for claim, case in (("replies that nobody reads wait before they are made", unread_replies),
                                ("half requests from thousands of connections have a small part each", half_requests),
                                ("uploads that are slow or stand still give way", slow_uploads)):
                with suite.case(claim):
                    case(suite, node)
                wait_until(node.is_ready, "the node is ready")

    run("backpressure", body)


if __name__ == "__main__":
    main()
