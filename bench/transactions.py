#!/usr/bin/env python3
"""What it costs when the keys of one request lie in several partitions: three nodes, a keyspace of eight partitions, 50 connections that ask
again as soon as they are answered. Of each shape: requests a second, their median time, and the processor time of all nodes for one. The generator takes as much of
the machine as the nodes, so only ratios within a run mean something."""
import argparse
import os
import selectors
import socket
import statistics
import subprocess
import sys
import tempfile
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, HERE)
from targets import Cluster, cpu_seconds

CONNECTIONS = 50
PARTITIONS = 8


def encode(*words):
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words)


def ask(port, *requests):
    with socket.create_connection(("127.0.0.1", port), 10) as s:
        file = s.makefile("rb")
        replies = []
        for words in requests:
            s.sendall(encode(*words))
            replies.append(file.readline())
        return replies


def tags(port):
    """One for each partition, by its slot."""
    found, i = {}, 0
    while len(found) < PARTITIONS:
        tag = b"{%d}" % i
        slot = int(ask(port, (b"CLUSTER", b"KEYSLOT", tag))[0][1:])
        found.setdefault(slot * PARTITIONS // 16384, tag)
        i += 1
    return [found[p] for p in range(PARTITIONS)]


def execute(*commands):
    return encode(b"MULTI") + b"".join(commands) + encode(b"EXEC")


def shapes(tag):
    """name: (a request with key number n, the lines with which its reply is complete)."""
    def key(partition, n):
        return b"%s:%d" % (tag[partition % PARTITIONS], n)

    def two(other):
        def request(n):
            return execute(encode(b"SET", key(n, n), b"v" * 64), encode(b"SET", key(n + other, n + 1), b"v" * 64))
        return request

    def with_record(n):
        return execute(encode(b"SET", key(n, n), b"v" * 64), encode(b"Q.TOPIC", b"ADD", b"eight", key(n, n), b"v" * 64))

    def mset(keys, spread):
        return lambda n: encode(b"MSET", *(w for i in range(keys) for w in (key(n + i * spread, n + i), b"v" * 64)))

    return {"EXEC of 2 keys in 1 partition": (two(0), b"*2\r\n+OK\r\n+OK\r\n"), "EXEC of 2 keys in 2 partitions": (two(1), b"*2\r\n+OK\r\n+OK\r\n"),
            "EXEC of a key and a record": (with_record, tuple(b"*2\r\n+OK\r\n:%d\r\n" % p for p in range(PARTITIONS))),
            "MSET of 2 keys in 1 partition": (mset(2, 0), b"+OK\r\n"), "MSET of 2 keys in 2 partitions": (mset(2, 1), b"+OK\r\n"),
            "MSET of 10 keys in 1 partition": (mset(10, 0), b"+OK\r\n"), "MSET of 10 keys in 8 partitions": (mset(10, 1), b"+OK\r\n")}


def load(nodes, request, end, seconds):
    """Times of all requests."""
    selector, times, number = selectors.DefaultSelector(), [], 0
    for i in range(CONNECTIONS):
        s = socket.create_connection(("127.0.0.1", nodes[i % len(nodes)].redis_port), 10)
        s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        s.sendall(encode(b"SELECT", b"eight"))
        s.recv(64)
        number += 97
        s.sendall(request(number))
        selector.register(s, selectors.EVENT_READ, [time.monotonic(), b""])
    ends = time.monotonic() + seconds
    while time.monotonic() < ends:
        for ready, _ in selector.select(1):
            state = ready.data
            state[1] += ready.fileobj.recv(4096)
            if b"-" in state[1]:
                sys.exit(f"refused: {state[1]!r}")
            if state[1].endswith(end):
                now = time.monotonic()
                times.append(now - state[0])
                number += 97
                state[0], state[1] = now, b""
                ready.fileobj.sendall(request(number))
    for ready in list(selector.get_map().values()):
        ready.fileobj.close()
    return times


def main():
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--rounds", type=int, default=3)
    words.add_argument("--seconds", type=float, default=3)
    args = words.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        cluster = Cluster(directory, nodes=3)
        try:
            cluster.start()
            nodes = cluster.nodes
            make = [os.environ["QUORATE_BIN"], "ks", "create", "eight", f"partitions=hash:{PARTITIONS}", "--node", f"127.0.0.1:{nodes[0].admin_port}"]
            while subprocess.run(make, capture_output=True, check=False).returncode:
                time.sleep(0.2)
            subprocess.run([make[0], "topic", "create", "eight", f"partitions={PARTITIONS}", *make[-2:]], capture_output=True, check=True)
            tag = tags(nodes[0].redis_port)
            everywhere = (b"MSET", *(w for t in tag for w in (t, b"v")))
            while any(ask(n.redis_port, (b"SELECT", b"eight"), everywhere) != [b"+OK\r\n"] * 2 for n in nodes):
                time.sleep(0.2)
            told = {name: [] for name in shapes(tag)}
            for _ in range(args.rounds):
                for name, (request, end) in shapes(tag).items():
                    before = sum(cpu_seconds(n.pid) for n in nodes)
                    times = load(nodes, request, end, args.seconds)
                    told[name].append((len(times) / args.seconds, statistics.median(times) * 1e3, (sum(cpu_seconds(n.pid) for n in nodes) - before) * 1e6 / len(times)))
            for name, rounds in told.items():
                rate, ms, us = (statistics.median(r[i] for r in rounds) for i in range(3))
                print(f"{name:32} {rate:7.0f}/s {ms:7.2f} ms {us:6.0f} us")
        finally:
            cluster.kill_all()


if __name__ == "__main__":
    main()
