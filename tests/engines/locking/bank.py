"""A cluster with a keyspace of eight partitions. The keys a, b, c and d lie in four of them."""

import contextlib
import os
import tempfile
import threading

from lib.cluster import ADMIN, LONG_REQUEST_TIMEOUT, Cluster
from lib.redis_client import redis_client
from lib.report import expect, wait_until
from lib.resp import Closed, RespError

NAME = "bank"


def connect(node, login=ADMIN):
    client = node.client()
    if node.cluster.has_users:
        client.must("AUTH", *login)
    client.must("SELECT", NAME)
    return client


def library_client(node):
    return redis_client(node.host, node.redis_port, db=NAME, username=ADMIN[0], password=ADMIN[1],
                        ssl=True, ssl_ca_certs=node.cluster.authority.ca)


def takes_writes(node):
    try:
        pairs = (word for i in range(40) for word in (f"ready:{i}", 1))
        return connect(node).call("MSET", *pairs) == "OK"
    except AssertionError, Closed:
        return False


@contextlib.contextmanager
def bank(folder, nodes=1, secured=False, flags=LONG_REQUEST_TIMEOUT):
    directory = os.path.join(tempfile.mkdtemp(dir=folder), NAME)
    with Cluster(directory, nodes, ["--memory", "256MB", *flags], tls=secured,
                 users=secured) as cluster:
        cluster.start()
        cluster.make_keyspace(NAME, "partitions=hash:8", f"replicas={nodes}", "--accept-risk")
        for node in cluster.nodes:
            wait_until(lambda n=node: takes_writes(n), f"node {node.id} takes writes")
        yield cluster


def equal(got, expected):
    expect(got == expected, f"expected {expected!r}, got {got!r}")


def refused(reply, *words):
    expect(isinstance(reply, RespError) and all(w in reply for w in words), f"{words}: {reply!r}")


@contextlib.contextmanager
def beside(*steps):
    """Runs each step again and again, in a thread of its own."""
    ends = threading.Event()

    def repeat(step):
        while not ends.is_set():
            step()

    threads = [threading.Thread(target=repeat, args=(step,), daemon=True) for step in steps]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        ends.set()
        for thread in threads:
            thread.join()
