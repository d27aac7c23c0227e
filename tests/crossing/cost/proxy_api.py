"""A renewal and a request through the proxy cost as much with many services as with few."""
import contextlib
import json
import os
import re
import shutil
import socket
from collections.abc import Callable

from growth import compare

from lib.balancer import Proxy, fast_backends, free_port
from lib.cluster import Cluster, http_get, run_limited
from lib.report import WATCHDOG, Skip, expect
from lib.resp import Client

LEASE_MS = 600_000
# The proxy's own cost is in instructions. A search through all services or connections adds only a
# few for each, so the bound is tight.
PROXY_SIZES, PROXY_RATIO, REPEATS = (4, 400), 1.25, 12
# Callgrind counts the event loop, and within it switches off for the work that timers start.
TOGGLES = ("proxy_turn", "flows_sweep", "discovery_flush", "cluster_client_tick",
           "cluster_client_on_event")
DNS_QUERY = b"\0\1\0\0\0\1\0\0\0\0\0\0\3web\7service\7quorate\x08internal\0\0\1\0\1"


class TrustingCluster(Cluster):
    def __init__(self, directory: str, count: int, flags: list[str]):
        super().__init__(directory, count, [*flags, "--trusted-proxies", "127.0.0.1"])


def renewal(service: str, port: int) -> list[tuple]:
    address = f"127.0.0.1:{port}"
    return [("MULTI",), ("HSET", service, address, json.dumps({"lease-ms": LEASE_MS})),
            ("HPEXPIRE", service, LEASE_MS, "FIELDS", 1, address), ("EXEC",)]


def open_registry(cluster: Cluster) -> Client:
    cluster.make_keyspace("services", "replicas=1")
    client = cluster.node(1).client()
    client.must("SELECT", "services")
    return client


def check_registry(cluster: Cluster, steps: Callable[[], float], sizes: tuple[int, int],
                   ratio: float) -> list[str]:
    """Returns a line for each request."""
    def grow(first: int, end: int) -> dict[str, Callable[[], object]]:
        client.pipeline([words for i in range(first, end)
                         for words in renewal(f"other-{i}", 1) + renewal("api", i + 1)])
        return {"a renewal": lambda: client.pipeline(renewal("api", 1)),
                "the read of one service": lambda: client.must("HGETALL", "other-1")}

    with open_registry(cluster) as client:
        return compare(grow, steps, sizes, ratio)


class Instructions:
    """Those of a process under callgrind, so far."""

    def __init__(self, pid: int, profile: str):
        self.pid, self.profile, self.dumps, self.total = pid, profile, 0, 0

    def __call__(self) -> float:
        done = run_limited(["vgdb", f"--pid={self.pid}", "--max-invoke-ms=0", "dump"])
        expect(done.returncode == 0, done.stdout + done.stderr)
        self.dumps += 1
        with open(f"{self.profile}.{self.dumps}", encoding="utf-8") as file:
            self.total += int(re.search(r"^totals: (\d+)", file.read(), re.M)[1])
        return self.total


def check_proxy(cluster: Cluster, *_: object) -> list[str]:
    """The proxy has as many idle connections as there are services."""
    if not shutil.which("valgrind") or not shutil.which("haproxy"):
        raise Skip("valgrind or HAProxy is not installed")
    backend, http, resp, dns = (free_port(cluster) for _ in range(4))
    profile = os.path.join(cluster.dir, "profile")
    callgrind = ["valgrind", "--tool=callgrind", f"--callgrind-out-file={profile}",
                 *(f"--toggle-collect={name}" for name in TOGGLES)]

    def ask_dns() -> None:
        with socket.socket(type=socket.SOCK_DGRAM) as s:
            s.settimeout(WATCHDOG)
            s.sendto(DNS_QUERY, ("127.0.0.1", dns))
            expect(s.recv(512).endswith(socket.inet_aton("127.0.0.1")), "an A record")

    def grow(first: int, end: int) -> dict[str, Callable[[], object]]:
        idle = [stack.enter_context(Client("127.0.0.1", resp)) for _ in range(first, end)]
        for client in idle:
            client.send("PING")
        expect(all(client.receive() == "PONG" for client in idle), "each has a backend")
        registry.pipeline([words for i in range(first, end) for words in renewal(f"other-{i}", 1)])
        proxy.wait_for(lambda: sum(proxy.values("service_instances", '"other-')) == end,
                       "the proxy has all services")
        requests = {
            "a Redis command": lambda: idle[0].must("GET", "k"),
            "an HTTP connection": lambda: expect(http_get("127.0.0.1", http, "/")[0] == 200, "200"),
            "a DNS query": ask_dns}
        return {name: lambda r=request: [r() for _ in range(REPEATS)]
                for name, request in requests.items()}

    with contextlib.ExitStack() as stack:
        registry = stack.enter_context(open_registry(cluster))
        stack.enter_context(fast_backends(cluster, [backend]))
        registry.pipeline(renewal("web", backend))
        proxy = stack.enter_context(Proxy(
            cluster, "--http", f"127.0.0.1:{http}=web", "--resp", f"127.0.0.1:{resp}=quorate-redis",
            "--dns", f"127.0.0.1:{dns}", prefix=callgrind))
        instructions = Instructions(proxy.pid, profile)
        expect(instructions() > 0, "callgrind finds the event loop")
        return compare(grow, instructions, PROXY_SIZES, PROXY_RATIO)
