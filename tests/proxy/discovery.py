"""Registrations and DNS."""

import collections
import json
import os
import sys

from backends import Backend, balanced, fetch, register, same
from lib.balancer import Proxy, fast_backends, free_port, haproxy, service_run
from lib.cluster import run_limited
from lib.report import expect, wait_until

ZONE = "service.quorate.internal"


def listed(cluster, name):
    return json.loads(cluster.quorate("service", "list", name, "--json"))["services"].get(name, {})


def dig(port, *words):
    return run_limited(["dig", "@127.0.0.1", "-p", str(port), "+time=60", *words]).stdout


def leases(cluster):
    """an instance is listed while its check passes, and its lease ends after kill -9"""
    with (
        Backend(cluster) as backend,
        service_run(
            cluster, "checked", backend.server_port, "check=/health", "lease=3s", "weight=7"
        ) as runner,
    ):
        runner.wait_for(lambda: listed(cluster, "checked"), "the instance is listed")
        expect(
            f"127.0.0.1:{backend.server_port}" in cluster.quorate("service", "list"), "the table"
        )
        for backend.health in (500, 200):
            runner.wait_for(
                lambda: bool(listed(cluster, "checked")) == (backend.health == 200),
                "the list follows the check",
            )
        runner.kill9()
        wait_until(lambda: not listed(cluster, "checked"), "the lease has ended", every=0.2)


def draining(cluster):
    """SIGTERM drains an instance before its command is stopped, and the command's status is kept"""
    port = free_port(cluster)
    command = [
        sys.executable,
        "-m",
        "http.server",
        "--bind",
        "127.0.0.1",
        "-d",
        cluster.dir,
        str(port),
    ]
    with (
        balanced(cluster, "web", 1) as (proxy, front, (other,)),
        service_run(cluster, "web", port, "drain=1h", command=command) as runner,
    ):
        proxy.wait_backends(2)
        runner.terminate()
        wait_until(lambda: sum(proxy.values("backend_draining")), "the instance is draining")
        for _ in range(5):
            same(json.loads(fetch(front)[1])["port"], other.server_port)
        same(fetch(port)[0], 200)
        runner.terminate()
        same(runner.wait(), 0)
        same(len(listed(cluster, "web")), 1)
    with service_run(
        cluster, "web", port, command=["sh", "-c", "exit $#", "sh", "--tls", "--help"]
    ) as runner:
        same(runner.wait(), 2)


def records(cluster):
    """dig gets A, AAAA and SRV records over UDP and TCP, and the right negative answers"""
    port = free_port(cluster)
    for address, *settings in (
        ("10.0.0.1:80", "weight=3"),
        ("10.0.0.1:81",),
        ("[2001:db8::1]:82",),
        ("db.example:83",),
        ("10.0.0.9:84", "draining=yes"),
    ):
        cluster.quorate("service", "add", "mixed", address, *settings)
    with cluster.node(1).client() as c:
        c.must("SELECT", "services")
        c.must(
            "HSET",
            "many",
            *(x for i in range(100) for x in (f"10.1.0.{i}:80", "{}")),
            "bad\n:1",
            "{}",
        )
        c.must("SET", "no-hash", "1")
    with Proxy(cluster, "--dns", f"127.0.0.1:{port}") as proxy:
        for transport in ("+notcp", "+tcp"):
            same(dig(port, transport, "+short", f"mixed.{ZONE}").split(), ["10.0.0.1"])
            same(dig(port, transport, "+short", f"mixed.{ZONE}", "AAAA").split(), ["2001:db8::1"])
            same(
                sorted(dig(port, transport, "+short", f"_mixed._tcp.{ZONE}", "SRV").splitlines()),
                [
                    "0 256 81 0a000001.addr.quorate.internal.",
                    "0 256 82 20010db8000000000000000000000001.addr.quorate.internal.",
                    "0 256 83 db.example.",
                    "0 768 80 0a000001.addr.quorate.internal.",
                ],
            )
        same(dig(port, "+noall", "+additional", f"_mixed._tcp.{ZONE}", "SRV").count("\n"), 2)
        same(dig(port, "+short", "0a000001.addr.quorate.internal").split(), ["10.0.0.1"])
        same(dig(port, "+noall", "+answer", f"MiXeD.{ZONE}").split()[:2], [f"MiXeD.{ZONE}.", "5"])
        expect(
            f" {cluster.node(1).redis_port} "
            in dig(port, "+short", f"_quorate-redis._tcp.{ZONE}", "SRV"),
            "the node is no service",
        )
        for words, status in (
            ([f"mixed.{ZONE}", "TXT"], "NOERROR"),
            ([ZONE], "NOERROR"),
            ([f"none.{ZONE}"], "NXDOMAIN"),
            (["example.org"], "REFUSED"),
        ):
            answer = dig(port, *words)
            expect(f"status: {status}" in answer and "ANSWER: 0" in answer, answer)
        for edns, limit in (("+noedns", 512), ("+bufsize=4096", 1200)):
            answer = dig(port, edns, "+ignore", f"many.{ZONE}")
            expect(" tc " in answer and limit - 16 < int(answer.split()[-1]) <= limit, answer)
        first, second = (dig(port, "+short", f"many.{ZONE}").split() for _ in range(2))
        expect(
            len(set(first)) == 100 and first != second,
            "the addresses are incomplete, or not shuffled",
        )
        same(proxy.values("invalid_registrations"), [1])


def server_template(cluster):
    """HAProxy follows the SRV records and their weights"""
    heavy, light, dns, front = (free_port(cluster) for _ in range(4))
    register(cluster, "followed", heavy, "weight=3")

    def counts():
        return collections.Counter(fetch(front)[1].decode() for _ in range(40))

    with (
        fast_backends(cluster, [heavy, light]),
        Proxy(cluster, "--dns", f"127.0.0.1:{dns}"),
        haproxy(
            cluster,
            f"resolvers quorate\n nameserver proxy 127.0.0.1:{dns}\n accepted_payload_size 1200\n"
            f"listen front\n bind 127.0.0.1:{front}\n balance roundrobin\n"
            f" server-template s 4 _followed._tcp.{ZONE} resolvers quorate init-addr none",
            front,
        ),
    ):
        wait_until(
            lambda: counts() == {str(heavy): 40}, "HAProxy has the first instance", every=0.2
        )
        register(cluster, "followed", light)
        wait_until(
            lambda: counts() == {str(heavy): 30, str(light): 10}, "HAProxy splits 3:1", every=0.2
        )
        cluster.quorate("service", "remove", "followed", f"127.0.0.1:{heavy}")
        wait_until(lambda: counts() == {str(light): 40}, "HAProxy drops an instance", every=0.2)


def outage(cluster):
    """the last list is served through an outage and a restart; without one, DNS says SERVFAIL"""
    dns = free_port(cluster)
    with balanced(cluster, "kept", 1, "", "--dns", f"127.0.0.1:{dns}") as (proxy, port, _):
        saved = os.path.join(proxy.dir, "services.json")
        wait_until(
            lambda: os.path.exists(saved) and b'"kept"' in open(saved, "rb").read(),
            "the list is saved",
        )
        cluster.kill_all()
        try:
            proxy.kill9()
            proxy.start()
            proxy.wait_ready()
            same((fetch(port)[0], dig(dns, "+short", f"kept.{ZONE}").split()), (200, ["127.0.0.1"]))
            same(proxy.values("list_is_current"), [0])
            proxy.kill9()
            os.truncate(saved, 20)
            proxy.start()
            proxy.wait_for(
                lambda: "status: SERVFAIL" in dig(dns, "+tcp", f"kept.{ZONE}"), "SERVFAIL"
            )
            same(fetch(port)[0], 503)
        finally:
            cluster.start()
        proxy.wait_ready()
        same(fetch(port)[0], 200)


CASES = [leases, draining, records, server_template, outage]
