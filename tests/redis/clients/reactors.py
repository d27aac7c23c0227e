#!/usr/bin/env python3
"""A node whose connections live on four reactors and move all the time: what its clients see is what one reactor shows. Alone:
tests/redis/clients/reactors.py DIR, with $QUORATE_BIN, for a build with a sanitizer."""
import os
import random
import sys
import threading

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.report import expect, wait_until
from lib.resp import Closed, RespError, encode

FLAGS = ("--reactors", "4", "--restless", "3", "--clients-max", "60", *LONG_REQUEST_TIMEOUT)
CONNECTIONS = 30


def count_up(node, number, rounds, failures):
    """Pipelines of any length, cut anywhere: each reply comes once, in order."""
    chance = random.Random(number)
    key, at = f"count{number}", 0
    try:
        with node.client() as c:
            for _ in range(rounds):
                many = chance.randrange(1, 60)
                got = c.pipeline([("INCR", key) if i % 2 == 0 else ("GET", key) for i in range(2 * many)])
                wanted = [v for i in range(at + 1, at + many + 1) for v in (i, b"%d" % i)]
                expect(got == wanted, f"connection {number} after {at}: {got[:4]}")
                at += many
    except Exception as error:  # pylint: disable=broad-except
        failures.append(f"connection {number}: {error!r}")


def in_order(node):
    failures = []
    threads = [threading.Thread(target=count_up, args=(node, i, 40, failures)) for i in range(CONNECTIONS)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    expect(not failures, "; ".join(failures[:3]))


def about_the_node(node):
    """What concerns other connections reaches them wherever they are."""
    clients = [node.client() for _ in range(CONNECTIONS)]
    for _ in range(5):
        for c in clients:
            c.must("PING")
    one, other, third = clients[:3]
    ids = {int(line.split()[0][3:]) for line in one.must("CLIENT", "LIST").decode().splitlines()}
    expect({c.must("CLIENT", "ID") for c in clients} <= ids, "CLIENT LIST has all")
    expect(f"connected_clients:{len(ids)}" in one.must("INFO", "clients").decode(), "INFO counts them all")
    other.send("BLPOP", "queue", "0")
    third.must("RPUSH", "queue", "a")
    expect(other.receive() == [b"queue", b"a"], "BLPOP hears of RPUSH")
    one.must("WATCH", "seen")
    third.must("SET", "seen", "1")
    one.must("MULTI")
    one.must("GET", "seen")
    expect(one.must("EXEC") is None, "WATCH sees a write of another connection")
    other.must("SUBSCRIBE", "news")
    for i in range(100):
        expect(third.must("PUBLISH", "news", i) == 1, "PUBLISH")
    expect([int(other.receive()[2]) for _ in range(100)] == list(range(100)), "messages in order")
    for c in clients:
        c.close()


def begin_anew(node):
    """Who a client is, is asked again at each RESET, while its socket's reactor reads the next one."""
    clients = [node.client() for _ in range(4)]
    for _ in range(5000):
        for c in clients:
            c.send_bytes(encode("RESET"))
    for c in clients:
        expect({c.receive() for _ in range(5000)} == {"RESET"}, "all are answered")
        c.close()


def slow_readers(node):
    """Who does not read holds up nobody, and gets all in the end."""
    with node.client() as c:
        c.must("SET", "large", "x" * 3000000)
    slow = [node.client() for _ in range(8)]
    for c in slow:
        for _ in range(4):
            c.send("GET", "large")
    with node.client() as c:
        for i in range(200):
            c.must("SET", "small", i)
    for c in slow:
        expect([len(c.receive()) for _ in range(4)] == [3000000] * 4, "all replies of who read late")
        c.close()


def connections_counted(node):
    """The limit is the node's, whatever reactor they are on."""
    held = [node.client() for _ in range(60)]
    for c in held:
        c.must("PING")
    try:
        with node.client() as c:
            refused = c.call("PING")
        expect(isinstance(refused, RespError) and "max number of clients" in refused, f"the 61st hears {refused}")
    except Closed:
        pass
    told = [line.split() for line in node.metrics().splitlines() if line.startswith("quorate_reactor_connections{")]
    expect(len(told) == 4 and sum(int(n) for _, n in told) >= 60, f"/metrics counts {told}")
    for c in held:
        c.close()


def check(directory):
    with Cluster(directory, nodes=1, flags=FLAGS) as cluster:
        cluster.start()
        node = cluster.node(1)
        for part in (in_order, about_the_node, begin_anew, slow_readers, connections_counted):
            wait_until(lambda: node.metric("redis_connected_clients") == 0, "all earlier connections are gone")
            part(node)
        node.terminate()


if __name__ == "__main__":
    check(sys.argv[1])
