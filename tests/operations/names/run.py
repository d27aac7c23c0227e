#!/usr/bin/env python3
"""Host names, with the resolver's files replaced in a private mount namespace."""

import os
import socket
import sys
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.balancer import Proxy, free_port
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, binary
from lib.namespaces import in_namespaces, must
from lib.patience import patient
from lib.released import LEVEL_3, raise_level, released_binary
from lib.report import WATCHDOG, Skip, expect, run, wait_until

LONGEST = ".".join(letter * 61 for letter in "abcd")
FILES = {
    "hosts": f"127.0.0.1 localhost {LONGEST} {LONGEST[-64:]}\n"
    "127.0.0.2 twice.test\n127.0.0.3 twice.test\n",
    "resolv.conf": "nameserver 127.0.0.1\noptions timeout:30 attempts:5\n",
    "host.conf": "multi on\n",
}


def long_names(directory):
    flags = ["--announce", LONGEST, *LONG_REQUEST_TIMEOUT]
    with Cluster(os.path.join(directory, "long"), 2, flags) as cluster:
        cluster.start()
        cluster.add_node().start()
        for _ in range(2):
            cluster.wait_ready()
            with patient(cluster.node(3)) as client:
                expect(client.call("SET", "k", "v") == "OK", "a write fails")
                wait_until(
                    lambda c=client: c.call("CLUSTER", "NODES").count(LONGEST.encode()) == 3,
                    "all nodes have the whole name",
                )
            cluster.kill_all()
            cluster.start()


def long_names_in_upgrade(directory):
    def await_long_names(count):
        for node in filter(lambda n: n.alive(), cluster.nodes):
            with patient(node) as client:
                expect(client.call("SET", "k", "v") == "OK", "a write fails")
                wait_until(
                    lambda c=client: c.call("CLUSTER", "NODES").count(LONGEST.encode()) == count,
                    f"node {node.id} lists {count} long names",
                )

    with Cluster(
        os.path.join(directory, "upgrade"),
        flags=LONG_REQUEST_TIMEOUT,
        binary_file=released_binary(LEVEL_3),
        listeners=["etcd", "kafka", "s3"],
    ) as cluster:
        cluster.start()
        cluster.binary = binary()
        founders, joiner = list(cluster.nodes), cluster.add_node()
        joiner.flags += ["--announce", LONGEST[-64:]]  # the release has room for this address
        joiner.start()
        expect(joiner.wait_dead(), "a long name joins at level 3")
        joiner.flags[-1] = LONGEST
        for node in founders:
            joiner.start()
            wait_until(lambda: "needs format level 4" in joiner.log_since_start(), "the refusal")
            joiner.kill9()
            node.flags += ["--announce", LONGEST]
            node.terminate()
            node.start()
            cluster.wait_ready()
            wait_until(lambda n=node: "needs format level 4" in n.log(), "the node warns")
            await_long_names(0)
        cluster.nodes.remove(joiner)
        raise_level(cluster)
        cluster.nodes.append(joiner)
        cluster.start()
        await_long_names(4)


def silent_address(directory):
    """A listener with a full backlog drops each SYN."""
    with (
        socket.create_server(("127.0.0.2", 0), backlog=0) as silent,
        socket.create_connection(silent.getsockname()),
        socket.create_server(("127.0.0.3", silent.getsockname()[1])) as collector,
    ):
        flags = [f"--trace-to=http://twice.test:{silent.getsockname()[1]}", "--trace-sample=100%"]
        with Cluster(os.path.join(directory, "silent"), 1, flags) as cluster:
            cluster.start()
            with patient(cluster.node(1)) as client:
                client.call("SET", "k", "v")
            collector.settimeout(WATCHDOG)
            collector.accept()[0].close()


def ipv6_origin(directory):
    with socket.create_server(("::1", 0), family=socket.AF_INET6) as origin:
        address = f"[::1]:{origin.getsockname()[1]}"
        flags = ["--origin-http", address, *LONG_REQUEST_TIMEOUT]
        with Cluster(os.path.join(directory, "ipv6"), 1, flags) as cluster:
            cluster.start()
            cluster.quorate("origin", "set", "default", f"url=http://{address}/$key")
            with socket.create_connection(("127.0.0.1", cluster.node(1).redis_port)) as client:
                client.sendall(b"GET k\r\n")
                origin.settimeout(WATCHDOG)
                with origin.accept()[0] as load:
                    expect(f"Host: {address}\r".encode() in load.recv(4096), "a wrong Host")


def slow_names(directory):
    with (
        socket.socket(type=socket.SOCK_DGRAM) as silent,
        socket.create_server(("127.0.0.3", 0)) as backend,
        Cluster(os.path.join(directory, "slow"), 1, LONG_REQUEST_TIMEOUT) as cluster,
    ):
        silent.bind(("127.0.0.1", 53))
        cluster.start()
        cluster.make_keyspace("services", "replicas=1")
        for number in range(8):
            cluster.quorate("service", "add", "slow", f"slow{number}.test:1")
        cluster.quorate("service", "add", "good", f"twice.test:{backend.getsockname()[1]}")
        slow, good = free_port(cluster), free_port(cluster)
        routes = f"--tcp=127.0.0.1:{slow}=slow,balance=round-robin", f"--tcp=127.0.0.1:{good}=good"
        with Proxy(cluster, *routes, "--stop-timeout", "0s") as proxy:
            clients = [socket.create_connection(("127.0.0.1", slow)) for _ in range(8)]
            wait_until(lambda: proxy.values("requests_total")[0] == 8, "eight lookups wait")
            clients.append(socket.create_connection(("127.0.0.1", good)))
            backend.settimeout(WATCHDOG)
            backend.accept()[0].close()
            proxy.terminate()
            expect(proxy.wait() == 0, "the proxy fails at its stop")


CASES = [
    ("nodes with names of 247 bytes join and restart", long_names),
    ("long names wait for level 4 in an upgrade", long_names_in_upgrade),
    ("a name's silent first address does not hide the second", silent_address),
    ("an origin has an IPv6 address", ipv6_origin),
    ("slow names delay neither another name's second address nor a stop", slow_names),
]


def body(suite):
    if NO_NAMESPACE:
        raise Skip(NO_NAMESPACE)
    must("ip", "link", "set", "lo", "up")
    for name, text in FILES.items():
        Path(suite.dir, name).write_text(text)
        must("mount", "--bind", os.path.join(suite.dir, name), f"/etc/{name}")
    for claim, case in suite.selected(CASES):
        with suite.case(claim):
            case(suite.dir)


if __name__ == "__main__":
    NO_NAMESPACE = in_namespaces("net", "mount")
    run("names", body)
