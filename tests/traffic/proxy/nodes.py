"""Quorate's own listeners behind the proxy, and the PROXY protocol."""

import contextlib
import json
import os
import socket
import struct
import time

import redis
from backends import Backend, Handler, register, same
from faults import SIGNATURE, raw_backend
from lib.balancer import Child, Proxy, cluster_flags, free_port, haproxy
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.namespaces import must
from lib.patience import administer
from lib.redis_client import redis_client
from lib.report import WATCHDOG, Skip, expect, wait_until
from lib.resp import Client, Closed, encode
from lib.s3 import MIB, S3Cluster, data, read

REMOTE, OTHER = "203.0.113.9", "203.0.113.10"
NO_NAMESPACE = None  # run.py sets why the suite has no network of its own
TRUSTS_LOOPBACK = ["--trusted-proxies", "127.0.0.1"]
KAFKA_METADATA = struct.pack(">ihhihi", 14, 3, 1, 7, 0, 0)
S3_LIST = b"GET /?AWSAccessKeyId=a&Signature=b&Expires=%d HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"
ETCD_RANGE = (
    b'POST /v3/kv/range HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 14\r\n\r\n{"key":"YQ=="}'
)


def header(source):
    return (
        SIGNATURE
        + b"\x21\x11\0\x0c"
        + socket.inet_aton(source)
        + socket.inet_aton("127.0.0.1")
        + struct.pack(">HH", 4711, 1)
    )


def first_bytes(port, request, source="127.0.0.1"):
    with socket.create_connection(("127.0.0.1", port), WATCHDOG, (source, 0)) as s:
        s.sendall(request)
        with contextlib.suppress(ConnectionResetError):
            return s.recv(4096)
    return b""


def client_from(port, source):
    c = Client("127.0.0.1", port)
    c.send_bytes(header(source))
    return c


@contextlib.contextmanager
def one_node(directory, name):
    """With every listener; their ports are in cluster.ports."""
    with Cluster(
        os.path.join(directory, name), 1, [*LONG_REQUEST_TIMEOUT, *TRUSTS_LOOPBACK]
    ) as cluster:
        node = cluster.node(1)
        cluster.ports = {protocol: free_port(cluster) for protocol in ("kafka", "etcd", "s3")}
        cluster.audit = os.path.join(cluster.dir, "audit.jsonl")
        node.flags += [
            word for p, port in cluster.ports.items() for word in (f"--{p}", f"127.0.0.1:{port}")
        ]
        node.flags += ["--audit-file", cluster.audit, "--reactors", "2", "--restless", "1"]
        cluster.ports |= {"redis": node.redis_port, "admin": node.admin_port}
        cluster.start()
        yield cluster


def guard(directory):
    """a remote client behind the proxy is remote, and an untrusted header is refused"""
    requests = {
        "redis": (encode("PING"), b"+PONG"),
        "etcd": (ETCD_RANGE, b"HTTP/1.1 200"),
        "kafka": (KAFKA_METADATA, b"\0\0\0"),
        "admin": (b"GET /v1/nodes HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n", b"HTTP/1.1 200"),
        "s3": (S3_LIST % (time.time() + 3600), b"HTTP/1.1 200"),
    }
    kinds = {
        "redis": "--resp",
        "admin": "--http",
        "s3": "--http",
        "etcd": "--tcp",
        "kafka": "--tcp",
    }
    with one_node(directory, "guard") as cluster:
        cluster.make_keyspace("etcd", "model=etcd", "replicas=1")
        fronts = {name: free_port(cluster) for name in kinds}
        flags = [
            w
            for name, port in fronts.items()
            for w in (kinds[name], f"127.0.0.1:{port}=quorate-{name}")
        ]
        with Proxy(cluster, *TRUSTS_LOOPBACK, *flags) as proxy:
            for route, (name, port) in enumerate(fronts.items(), 1):
                request, served = requests[name]
                proxy.wait_backends(1, route)
                for at in (cluster.ports[name], port):
                    wait_until(
                        lambda: first_bytes(at, request).startswith(served),  # noqa: B023
                        f"a local {name} client is served",
                    )
                    reply = first_bytes(at, header(REMOTE) + request)
                    expect(not reply.startswith(served), f"a remote {name} client got {reply}")
                same(
                    first_bytes(cluster.ports[name], header("127.0.0.1") + request, "127.0.0.2"),
                    b"",
                )
            expect(
                first_bytes(fronts["redis"], header(REMOTE) + encode("PING")).startswith(
                    b"-DENIED"
                ),
                "the node's refusal does not reach the client",
            )
            same(
                first_bytes(fronts["etcd"], header(REMOTE) + header("127.0.0.1") + ETCD_RANGE), b""
            )
        expect("not in --trusted-proxies" in cluster.node(1).log(), "the refusal is not logged")


def sidecar(directory):
    """a loopback client of a proxy on another host has that host's address"""
    if NO_NAMESPACE:
        raise Skip(NO_NAMESPACE)
    must("ip", "address", "add", f"{OTHER}/32", "dev", "lo")
    with Cluster(
        os.path.join(directory, "sidecar"), 1, ["--trusted-proxies", f"{OTHER},127.0.0.1"]
    ) as cluster:
        cluster.start()
        port, request = cluster.node(1).redis_port, header("127.0.0.7") + encode("CLIENT", "INFO")
        expect(b" addr=127.0.0.7:" in first_bytes(port, request), "a local proxy's client")
        same(first_bytes(port, request, OTHER)[:7], b"-DENIED")


def unlisted_nodes(directory):
    """an unreachable node still gets the header, and a node of an older release gets no client"""

    def node(port, reachable=True, is_current=True):
        listeners = [{"protocol": "redis", "address": f"127.0.0.1:{port}"}]
        return {
            "state": "up",
            "reachable": reachable,
            "proxy-protocol": is_current,
            "listeners": listeners,
        }

    class Admin(Handler):
        def do_GET(self):
            self.reply(json.dumps({"connection-state": False, "nodes": listed}).encode())

    with one_node(directory, "unlisted") as cluster, Backend(cluster) as admin:
        cluster.make_keyspace("services", "replicas=1")
        with raw_backend(cluster, "away") as away, raw_backend(cluster, "old") as old:
            listed = [
                node(cluster.ports["redis"]),
                node(away.getsockname()[1], reachable=False),
                node(old.getsockname()[1], is_current=False),
            ]
            admin.RequestHandlerClass = Admin
            cluster.node(1).admin_port = admin.server_port
            routes = {name: free_port(cluster) for name in ("quorate-redis", "away", "old")}
            flags = [
                w for name, port in routes.items() for w in ("--tcp", f"127.0.0.1:{port}={name}")
            ]
            with Proxy(cluster, *flags) as proxy:
                same(len(proxy.values("backend_active", "quorate-redis")), 1)
                same(first_bytes(routes["old"], b"PING\r\n"), b"")
                with socket.create_connection(("127.0.0.1", routes["away"]), WATCHDOG) as c:
                    c.sendall(bytes(12))
                    with away.accept()[0] as s:
                        same(s.recv(12, socket.MSG_WAITALL), SIGNATURE)


def unreadable_service(directory):
    """a service that the proxy may not read does not stop the updates of others"""
    with one_node(directory, "unreadable") as cluster:
        cluster.make_keyspace("services", "replicas=1")
        register(cluster, "open", 1)
        administer(
            cluster,
            "user",
            "set",
            "proxy",
            "on",
            ">secret",
            "keyspace=services",
            "+select",
            "+hgetall",
            "%R~open",
        )
        login = {**os.environ, "QUORATE_USER": "proxy", "QUORATE_PASSWORD": "secret"}
        flags = [
            w
            for name in ("closed", "open")
            for w in ("--tcp", f"127.0.0.1:{free_port(cluster)}={name}")
        ]
        with Proxy(cluster, *flags, env=login) as proxy:
            proxy.wait_backends(1, route=2)
            same(proxy.values("invalid_registrations"), [1])


def addresses(directory):
    """from=, CLIENT LIST, the audit log and throttling see the client, also behind HAProxy"""
    with one_node(directory, "addresses") as cluster:
        administer(cluster, "user", "set", "admin", "on", ">password", "role=admin")
        administer(cluster, "user", "set", "ann", "on", ">secret", "+@all", "~*", f"from={REMOTE}")
        port, theirs = free_port(cluster), free_port(cluster)
        with (
            Proxy(cluster, *TRUSTS_LOOPBACK, "--resp", f"127.0.0.1:{port}=quorate-redis"),
            client_from(port, REMOTE) as ann,
            client_from(port, OTHER) as other,
        ):
            ann.must("AUTH", "ann", "secret")
            expect(f" addr={REMOTE}:4711 ".encode() in ann.must("CLIENT", "LIST"), "CLIENT LIST")
            other.call("AUTH", "ann", "secret")
            expect(other.call("GET", "k") is not None, "from= does not hold")
            wait_until(
                lambda: OTHER in open(cluster.audit, encoding="utf-8").read(), "the audit log"
            )
            wait_until(
                lambda: "too many" in other.call("AUTH", "nobody", os.urandom(8).hex()).lower(),
                "the other address is throttled",
                every=0,
            )
            expect(
                "too many" not in ann.call("AUTH", "nobody", "wrong").lower(),
                "ann is throttled too",
            )
        with haproxy(
            cluster,
            f"listen redis\n mode tcp\n bind 127.0.0.1:{theirs}\n"
            f" server one 127.0.0.1:{cluster.ports['redis']} send-proxy-v2 check inter 100",
            theirs,
        ):
            reply = first_bytes(theirs, encode("CLIENT", "INFO"), "127.0.0.9")
            expect(b" addr=127.0.0.9:" in reply, reply)


def redis_protocol(directory):
    """pipelines, large values and subscriptions pass; settings move, and a WATCH does not"""
    with one_node(directory, "redis") as cluster, cluster.node(1).client() as direct:
        port = free_port(cluster)

        def kill(c):
            direct.must("CLIENT", "KILL", "ID", c)
            wait_until(lambda: sum(proxy.values("backend_active")) == 0, "the proxy has noticed")

        with Proxy(cluster, "--resp", f"127.0.0.1:{port}=quorate-redis") as proxy:
            with Client("127.0.0.1", port) as c:
                value = os.urandom(MIB)
                c.pipeline(
                    [
                        ("HELLO", 3),
                        ("SELECT", 2),
                        ("CLIENT", "SETNAME", "mine"),
                        ("SET", "k", value),
                        ("MULTI",),
                        ("INCR", "n"),
                        ("EXEC",),
                    ]
                )
                same(c.pipeline([("INCR", "n")] * 5000)[-1], 5001)
                number = c.must("CLIENT", "ID")
                c.send("BLPOP", "empty", 0)
                wait_until(lambda: b"blocked_clients:1" in direct.must("INFO"), "BLPOP blocks")
                kill(number)
                same(c.receive().name, "UNKNOWN")
                expect(c.must("GET", "k") == value, "the database has changed")
                info = c.must("CLIENT", "INFO")
                expect(b" name=mine " in info and b" resp=3" in info, info)
                with contextlib.suppress(Closed):
                    expect(False, f"WAIT after a move: {c.call('WAIT', 0, 0)}")
            for state in (("WATCH", "k"), ("SUBSCRIBE", "news"), ("CLIENT", "LEVEL", "session")):
                with Client("127.0.0.1", port) as c:
                    number = c.must("CLIENT", "ID")
                    c.must(*state)
                    if state[0] == "SUBSCRIBE":
                        direct.must("PUBLISH", "news", "today")
                        same(c.receive(), [b"message", b"news", b"today"])
                    kill(number)
                    with contextlib.suppress(Closed):
                        expect(False, f"the connection outlived {state}: {c.call('PING')}")
            with Client("127.0.0.1", port) as c:
                same(c.call("NOTHING").name, "ERR")
                direct.must("CLIENT", "KILL", "TYPE", "normal")
                with contextlib.suppress(Closed):
                    expect(False, f"a connection that was never served got {c.receive()}")
            with Client("127.0.0.1", port) as c:
                c.send("BLPOP", "empty", 0)
                wait_until(lambda: b"blocked_clients:1" in direct.must("INFO"), "BLPOP blocks")
            wait_until(
                lambda: b"blocked_clients:0" in direct.must("INFO"), "BLPOP ends with its client"
            )
            same(first_bytes(port, b"\r\nPING\r\n"), b"+PONG\r\n")
            expect(
                first_bytes(port, b"*1\r\n$x\r\n").startswith(b"-ERR Protocol"),
                "a malformed request",
            )


def count_through_kill(cluster, r, ann):
    """Kills the node that serves `r`, while it increments a counter."""

    def is_serving(node):
        with node.client() as c:
            c.must("AUTH", "admin", "password")
            return b" name=counter " in c.must("CLIENT", "LIST")

    last, unknown = r.incr("n"), 0
    victim = next(node for node in cluster.nodes if is_serving(node))
    for i in range(200):
        if i == 50:
            victim.kill9()
        try:
            value = r.incr("n")
        except redis.ResponseError as error:
            expect(str(error).split()[0] in ("UNKNOWN", "NOQUORUM"), error)
            unknown += str(error).startswith("UNKNOWN")
            continue
        expect(
            last < value <= last + 1 + unknown,
            f"{value} follows {last} and {unknown} unknown writes",
        )
        last, unknown = value, 0
    expect(last > 100, f"only {last} writes")
    same(r.acl_whoami(), ann)
    return victim


def secured(directory):
    """redis-py and boto3 work through the proxy and a kill -9, with TLS and users"""
    with (
        S3Cluster(os.path.join(directory, "secured"), tls=True, flags=TRUSTS_LOOPBACK) as cluster,
        contextlib.ExitStack() as stack,
    ):
        cluster.start()
        cluster.make_keyspace("services")
        anonymous = dict(os.environ)
        cluster.add_admin()
        stack.callback(
            lambda: [os.environ.pop(name) for name in ("QUORATE_USER", "QUORATE_PASSWORD")]
        )
        administer(cluster, "user", "set", "ann", "on", ">secret", "+@all", "~*")
        administer(
            cluster,
            "user",
            "set",
            "proxy",
            "on",
            "keyspace=services",
            "%R~*",
            "+select",
            "+scan",
            "+hgetall",
        )
        administer(cluster, "user", "set", "default", "off")
        cluster.key = cluster.add_user("admin")
        (cert, key), (login, login_key) = cluster.authority.node(), cluster.authority.user("proxy")
        resp, s3_port, passed, dns = (free_port(cluster) for _ in range(4))
        proxy = stack.enter_context(
            Proxy(
                cluster,
                "--tls-cert",
                login,
                "--tls-key",
                login_key,
                "--cert",
                cert,
                "--key",
                key,
                "--resp",
                f"127.0.0.1:{resp}=quorate-redis",
                "--http",
                f"127.0.0.1:{s3_port}=quorate-s3",
                "--tcp",
                f"127.0.0.1:{passed}=quorate-redis",
                "--dns",
                f"127.0.0.1:{dns}",
                env=anonymous,
            )
        )
        proxy.wait_backends(3)
        with Client("127.0.0.1", resp, tls=cluster.tls) as c:
            same(c.call("ACL", "WHOAMI").name, "NOAUTH")  # not the proxy's own user
        with Client("127.0.0.1", passed, tls=cluster.authority.context("ann")) as c:
            same(c.must("ACL", "WHOAMI"), b"ann")
        with Child(
            cluster,
            "refused",
            [
                cluster.binary,
                "proxy",
                "--dns",
                f"127.0.0.1:{free_port(cluster)}",
                "--dir",
                proxy.dir + "-refused",
                *cluster_flags(cluster),
            ],
            anonymous,
        ) as refused:
            same(refused.wait(), 1)

        cluster.s3_port = lambda _=None: s3_port
        s3 = cluster.s3()
        s3.create_bucket(Bucket="photos")
        s3.put_object(Bucket="photos", Key="a b/../c", Body=data(3 * MIB))
        r = redis_client(
            "127.0.0.1",
            resp,
            db=1,
            username="ann",
            password="secret",
            client_name="counter",
            ssl=True,
            ssl_ca_certs=cluster.authority.ca,
            decode_responses=True,
            single_connection_client=True,
        )
        accepted = proxy.values("clients_accepted_total")
        count_through_kill(cluster, r, "ann")
        same(proxy.values("clients_accepted_total"), accepted)
        for i in range(6):
            s3.put_object(Bucket="photos", Key=f"o{i}", Body=data(100_000, i))
            expect(read(s3, "photos", f"o{i}") == data(100_000, i), "an object has changed")
        expect(read(s3, "photos", "a b/../c") == data(3 * MIB), "the first object has changed")
        proxy.wait_backends(2)


CASES = [guard, sidecar, unlisted_nodes, unreadable_service, addresses, redis_protocol, secured]
