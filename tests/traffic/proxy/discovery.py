"""Registrations and DNS."""

import collections
import json
import os
import pathlib
import signal
import socket
import sys

from backends import Backend, balanced, fetch, register, same
from lib.balancer import Child, Proxy, cluster_flags, fast_backends, free_port, haproxy, service_run
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, run_limited
from lib.report import WATCHDOG, expect, wait_until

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


def process_group(cluster):
    """no process outlives its wrapper, SIGHUP drains, and the command gets no login"""
    path = os.path.join(cluster.dir, "worker")
    script = 'sleep 600 & echo $! ${QUORATE_PASSWORD:-none} > "$0.new"; mv "$0.new" "$0"; '
    with Backend(cluster) as backend:
        words = [
            cluster.binary,
            "service",
            "run",
            "wrapped",
            f"port={backend.server_port}",
            "drain=1h",
            *cluster_flags(cluster),
            "--",
            "sh",
            "-c",
        ]
        with Child(
            cluster,
            "service",
            [*words, script + "exit 3", path],
            {**os.environ, "QUORATE_PASSWORD": "secret"},
        ) as runner:
            runner.wait()
        with open(path, encoding="ascii") as file:
            pid, password = file.read().split()
        same((os.path.exists(f"/proc/{pid}"), password), (False, "none"))

        os.remove(path)
        stubborn = f"trap '' TERM; {script} exec env --default-signal sleep 600"
        with Child(
            cluster,
            "service",
            ["env", "--default-signal=HUP", *words, "echo $$ > $0.leader; " + stubborn, path],
        ) as runner:
            runner.wait_for(
                lambda: os.path.exists(path) and listed(cluster, "wrapped"),
                "the instance is listed",
            )
            with (
                open(path, encoding="ascii") as file,
                open(path + ".leader", encoding="ascii") as other,
            ):
                pid, leader = file.read().split()[0], other.read().strip()
            runner.process.send_signal(signal.SIGHUP)
            runner.wait_for(
                lambda: "draining" in cluster.quorate("service", "list", "wrapped"), "it drains"
            )
            runner.terminate()
            runner.wait_for(lambda: not os.path.exists(f"/proc/{leader}"), "the wrapper has ended")
            expect(os.path.exists(f"/proc/{pid}"), "the worker got no time")
            runner.terminate()
            same((runner.wait(), os.path.exists(f"/proc/{pid}")), (0, False))


def oversized(cluster):
    """an oversized key does not stop the updates of other services"""
    dns = free_port(cluster)
    with cluster.node(1).client() as c:
        c.must("SELECT", "services")
        for i in range(20):
            c.must("HSET", "a-huge", i, bytes(500_000))
        register(cluster, "later", 1)
        with Proxy(cluster, "--dns", f"127.0.0.1:{dns}") as proxy:
            same(dig(dns, "+short", f"later.{ZONE}").split(), ["127.0.0.1"])
            cluster.quorate("service", "remove", "later", "127.0.0.1:1")
            wait_until(lambda: "NXDOMAIN" in dig(dns, f"later.{ZONE}"), "the service is gone")
            same(proxy.log().count("too large, and is not read service=a-huge"), 1)
        c.must("DEL", "a-huge")


def answer_address(cluster):
    """a UDP answer comes from the address that was asked"""
    port = free_port(cluster)
    query = b"\0\7\0\0\0\1\0\0\0\0\0\0\7quorate\10internal\0\0\6\0\1"
    with Proxy(cluster, "--dns", f":{port}"), socket.socket(type=socket.SOCK_DGRAM) as s:
        s.bind(("127.0.0.1", 0))
        s.settimeout(WATCHDOG)
        asked = [(f"127.0.0.{i}", port) for i in (2, 3, 1)]
        for address in asked:
            s.sendto(query, address)
        same([s.recvfrom(512)[1] for _ in asked], asked)


def backup(cluster):
    """a restored registry has its instances, and their leases still expire"""
    register(cluster, "saved", 1, "weight=3", "datacentre=fra")
    directory = os.path.join(cluster.dir, "backup")
    with cluster.node(1).client() as c:
        c.must("SELECT", "services")
        c.must("HSET", "saved", "127.0.0.1:2", "{}")
        c.must("HPEXPIRE", "saved", 3_600_000, "FIELDS", 1, "127.0.0.1:2")
        expiry = ("HPEXPIRETIME", "saved", "FIELDS", 2, "127.0.0.1:1", "127.0.0.1:2")
        before = listed(cluster, "saved"), c.must(*expiry)
    cluster.quorate("backup", directory)
    with Cluster(os.path.join(cluster.dir, "restored"), 1, LONG_REQUEST_TIMEOUT) as restored:
        restored.start()
        restored.quorate("restore", directory, "services")
        with restored.node(1).client() as c:
            c.must("SELECT", "services")
            same((listed(restored, "saved"), c.must(*expiry)), before)
        with Proxy(restored, "--tcp", f"127.0.0.1:{free_port(cluster)}=saved") as proxy:
            proxy.wait_backends(2)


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
        same(dig(port, "+noall", "+additional", f"_mixed._tcp.{ZONE}", "SRV").count("\n"), 3)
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
        for edns, limit in (("+noedns", 512), ("+bufsize=1400", 1400)):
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
            f"resolvers quorate\n nameserver proxy 127.0.0.1:{dns}\n accepted_payload_size 8192\n"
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


def many_instances(cluster):
    """HAProxy uses 60 instances that share a host"""
    dns, front, *ports = (free_port(cluster) for _ in range(62))
    for port in ports:
        register(cluster, "sixty", port)
    with (
        fast_backends(cluster, ports),
        Proxy(cluster, "--dns", f"127.0.0.1:{dns}"),
        haproxy(
            cluster,
            f"resolvers quorate\n nameserver proxy 127.0.0.1:{dns}\n accepted_payload_size 8192\n"
            f"listen front\n bind 127.0.0.1:{front}\n balance roundrobin\n"
            f" server-template s 70 _sixty._tcp.{ZONE} resolvers quorate init-addr none",
            front,
        ),
    ):
        wait_until(lambda: len({fetch(front) for _ in ports}) == 60, "all are used", every=0.2)
        truncated = {dig(dns, "+short", "+ignore", f"sixty.{ZONE}", "SRV") for _ in range(2)}
        same(len(truncated), 1)
        same(dig(dns, "+short", "quorate.internal", "NS").split(), ["quorate.internal."])


def outage(cluster):
    """the last list is served through an outage and a restart; without one, DNS says SERVFAIL"""
    dns, added = free_port(cluster), free_port(cluster)
    with (
        balanced(cluster, "kept", 1, "", "--dns", f"127.0.0.1:{dns}") as (proxy, port, _),
        Proxy(cluster, "--tcp", f"127.0.0.1:{free_port(cluster)}=kept") as narrow,
    ):
        saved, partial = (pathlib.Path(p.dir, "services.json") for p in (proxy, narrow))
        wait_until(
            lambda: (
                all(p.exists() and b'"kept"' in p.read_bytes() for p in (saved, partial))
                and b'"complete"' in saved.read_bytes()
            ),
            "the lists are saved",
        )
        cluster.kill_all()
        try:
            proxy.kill9()
            proxy.start()
            proxy.wait_ready()
            same((fetch(port)[0], dig(dns, "+short", f"kept.{ZONE}").split()), (200, ["127.0.0.1"]))
            same(proxy.values("list_is_current"), [0])
            expect("NXDOMAIN" in dig(dns, f"none.{ZONE}"), "the list is complete")
            narrow.kill9()
            narrow.words += ["--dns", f"127.0.0.1:{added}"]
            narrow.start()
            narrow.wait_ready()
            same(dig(added, "+short", f"kept.{ZONE}").split(), ["127.0.0.1"])
            expect("SERVFAIL" in dig(added, f"none.{ZONE}"), "a list of routes counts as complete")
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


def overview(cluster):
    """status and metrics count instances; status obeys key rules, and outlasts an outage"""
    odd = 'a"\x1b\n\\'
    with Cluster(os.path.join(cluster.dir, "overview"), 2, LONG_REQUEST_TIMEOUT) as own:
        own.start()
        same(json.loads(own.quorate("status", "--json"))["services"], None)
        own.make_keyspace("services", "replicas=2", "--accept-risk")
        for port, settings in enumerate((["fra"], ["fra", "draining=yes"], ["ams"]), 1):
            register(own, "api", port, f"datacentre={settings[0]}", *settings[1:])
        register(own, "hidden", 1)
        with own.node(1).client() as c:
            c.must("SELECT", "services")
            c.must("HSET", "odd", "127.0.0.1:1", json.dumps({"datacentre": odd}))
            c.must("SET", "no-hash", 1)

        def status_with(text, *flags):
            return wait_until(
                lambda: text in (said := own.quorate("status", *flags)) and " ".join(said.split()),
                f"status says {text}",
            )

        table = (
            "SERVICE INSTANCES DRAINING DATACENTRES api 3 1 ams:1, fra:2 hidden 1 0 - "
            'odd 1 0 a"\\u001b\\u000a\\:1'
        )
        expect(table in (said := status_with("SERVICE")), said)
        services = json.loads(status_with('"services":{', "--json"))["services"]
        same(services["odd"]["127.0.0.1:1"]["datacentre"], odd)
        with Proxy(own, "--dns", f"127.0.0.1:{free_port(own)}") as proxy:
            for labels, counts in (
                ('"api",datacentre="fra"', [1, 1]),
                ('"api",datacentre="ams",state="up"', [1]),
                ('"odd",datacentre="a%22%1B%0A%5C",state="up"', [1]),
            ):
                same(proxy.values("service_instances", labels), counts)

        password = pathlib.Path(own.dir, "password")
        password.write_text("secret")
        own.quorate("user", "set", "admin", "on", ">secret", "role=admin")
        own.quorate("user", "set", "watcher", "on", ">secret", "role=operator")
        rules = ("role=operator", "+@read", "%R~api", "%W~hidden")
        own.quorate("user", "set", "partial", "on", ">secret", *rules)
        login = ("--password-file", str(password), "--user")
        said = status_with("SERVICE", *login, "partial")
        expect("api 3 1" in said and "hidden" not in said and "odd" not in said, said)
        said = status_with("services are not shown: NOPERM", *login, "watcher")
        expect("api" not in said, said)
        own.node(2).kill9()
        status_with("services are not shown: the registry does not answer", *login, "admin")


CASES = [
    overview,
    leases,
    draining,
    process_group,
    oversized,
    answer_address,
    backup,
    records,
    server_template,
    many_instances,
    outage,
]
