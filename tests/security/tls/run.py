#!/usr/bin/env python3
"""TLS as people use it: certificates by `quorate cert`, three nodes, unmodified clients; nodes are killed, certificates change and a
cluster goes over to TLS while clients write. Ends with `N passed, N failed, N skipped`."""
import contextlib
import os
import signal
import socket
import ssl
import stat
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import redis
from automatic_users import AUTOMATIC_USERS
from commands import COMMANDS
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, run_limited
from lib.redis_client import redis_client
from lib.report import WATCHDOG, expect, run_cases, wait_until
from lib.resp import Client, Closed, encode
from lib.tls import Authority, cert
from outside import OUTSIDE
from renewal import RENEWAL
from subjects import SUBJECTS
from wire import WIRE

FLAGS = ["--memory", "128MB", *LONG_REQUEST_TIMEOUT]


@contextlib.contextmanager
def three_nodes(directory, name, *flags):
    """With TLS on every port, each node with a certificate of its own."""
    authority = Authority(os.path.join(directory, name, "certs"))
    with Cluster(os.path.join(directory, name), flags=[*FLAGS, *flags]) as cluster:
        for node in cluster.nodes:
            node.flags = authority.node_flags(str(node.id))
        cluster.tls = authority.context()
        cluster.command_flags = ["--tls-ca", authority.ca]
        cluster.start()
        yield cluster, authority


class Writer:
    """redis-py in a thread: one new key after another, through any node. What was acknowledged is remembered."""

    def __init__(self, cluster, **options):
        self.clients = [redis_client("127.0.0.1", n.redis_port, **options) for n in cluster.nodes]
        self.acknowledged, self.errors, self.stopping = [], [], False
        self.thread = threading.Thread(target=self._run, daemon=True)

    def _run(self):
        number = 0
        while not self.stopping:
            try:
                if self.clients[number % len(self.clients)].set(f"w{number}", number):
                    self.acknowledged.append(number)
            except redis.RedisError as error:
                self.errors.append(f"{type(error).__name__}: {error}")
            number += 1

    def __enter__(self):
        self.thread.start()
        self.wait_for_more()
        return self

    def __exit__(self, *_):
        self.stopping = True
        self.thread.join()

    def wait_for_more(self, count=50):
        goal = len(self.acknowledged) + count
        wait_until(lambda: len(self.acknowledged) >= goal, lambda: f"{count} more writes; {self.errors[-3:]}")

    def check(self):
        """Every acknowledged write is there."""
        found = self.clients[-1].mget([f"w{n}" for n in self.acknowledged])
        lost = [n for n, value in zip(self.acknowledged, found) if value != str(n).encode()]
        expect(not lost, f"{len(lost)} acknowledged writes are lost, like {lost[:3]}")


def secure(authority, **more):
    return {"ssl": True, "ssl_ca_certs": authority.ca, **more}


def survives(directory):
    with three_nodes(directory, "killed") as (cluster, authority), Writer(cluster, **secure(authority)) as writer:
        leader = cluster.leader()
        leader.kill9()
        writer.wait_for_more()
        leader.start()
        cluster.wait_ready()
        writer.wait_for_more()
        writer.stopping = True
        writer.thread.join()
        writer.check()
        said = subprocess.run(["redis-cli", "--tls", "--cacert", authority.ca, "-p", str(leader.redis_port), "PING"],
                              capture_output=True, text=True, timeout=WATCHDOG, check=False)
        expect(said.stdout == "PONG\n", f"redis-cli --tls says {said}")


def say_plainly(port, what):
    with socket.create_connection(("127.0.0.1", port), WATCHDOG) as s:
        s.sendall(what)
        got = b""
        with contextlib.suppress(ConnectionResetError):
            while piece := s.recv(1000):
                got += piece
        return got


def a_user_may_need_a_certificate(directory):
    with three_nodes(directory, "needed") as (cluster, authority):
        node = cluster.nodes[0]
        with node.client() as c:
            c.must("ACL", "SETUSER", "ann", "on", ">secret", "cert=ann", "~*", "+@all")
        for shown, answer in (("ann", "OK"), ("bob", "WRONGPASS"), (None, "WRONGPASS")):
            with Client("127.0.0.1", node.redis_port, tls=authority.context(shown)) as c:
                got = c.call("AUTH", "ann", "secret")
                expect(getattr(got, "name", got) == answer, f"who shows the certificate of {shown} hears {got}")


def tells_who_speaks_wrongly(directory):
    with three_nodes(directory, "wrong") as (cluster, authority):
        node = cluster.nodes[0]
        got = say_plainly(node.redis_port, b"*1\r\n$4\r\nPING\r\n")
        expect(got.startswith(b"-ERR") and b"TLS" in got, f"plain text is answered {got!r}")
        got = say_plainly(node.admin_port, b"GET /readyz HTTP/1.1\r\n\r\n")
        expect(got.startswith(b"HTTP/1.1 400") and b"https" in got, f"plain HTTP is answered {got!r}")
        old = ssl.create_default_context(cafile=authority.ca)
        old.set_ciphers("ALL:@SECLEVEL=0")
        old.minimum_version, old.maximum_version = ssl.TLSVersion.TLSv1, ssl.TLSVersion.TLSv1_1
        try:
            Client("127.0.0.1", node.redis_port, tls=old)
            expect(False, "TLS 1.1 is spoken")
        except Closed as error:
            expect("SSL" in str(error), f"TLS 1.1 fails as {error}")
    with Cluster(os.path.join(directory, "plain"), nodes=1, flags=FLAGS) as cluster:
        cluster.start()
        port = cluster.nodes[0].redis_port
        said = subprocess.run(["openssl", "s_client", "-connect", f"127.0.0.1:{port}"], input="", capture_output=True, text=True, timeout=WATCHDOG,
                              check=False)
        expect(said.returncode != 0, "a plain port speaks TLS")
        wait_until(lambda: "uses TLS, which is off" in cluster.nodes[0].log(), "the log tells of a client that speaks TLS to a plain port")


def serial_of(node, authority):
    context = authority.context()
    with socket.create_connection(("127.0.0.1", node.redis_port), WATCHDOG) as s, context.wrap_socket(s, server_hostname="localhost") as t:
        return t.getpeercert()["serialNumber"]


def changes_certificates(directory):
    """By command and by signal, under load; files that cannot be used change nothing."""
    with three_nodes(directory, "rotated") as (cluster, authority), Writer(cluster, **secure(authority)) as writer:
        before = [serial_of(n, authority) for n in cluster.nodes]
        for node in cluster.nodes:
            path = os.path.join(authority.dir, f"node-{node.id}.crt")
            cert("renew", path, "days=30")
            if node.id == 1:
                node.process.send_signal(signal.SIGHUP)
            else:
                cert("reload", "--node", f"127.0.0.1:{node.admin_port}", "--tls-ca", authority.ca)
            wait_until(lambda n=node: serial_of(n, authority) != before[n.id - 1], f"node {node.id} shows its new certificate")
            writer.wait_for_more()
        writer.stopping = True
        writer.thread.join()
        cut_off = [e for e in writer.errors if e.startswith("ConnectionError")]
        expect(not cut_off, f"clients noticed: {cut_off[:3]}")
        writer.check()
        end = cluster.nodes[0].metric("tls_certificate_end_timestamp_seconds")
        expect(29 * 86400 < end - time.time() < 31 * 86400, f"/metrics tells that it ends at {end}")

        with open(os.path.join(authority.dir, "node-2.crt"), "w", encoding="ascii") as f:
            f.write("nothing of use\n")
        said = run_limited([cluster.binary, "cert", "reload", "--node", f"127.0.0.1:{cluster.nodes[1].admin_port}", "--tls-ca", authority.ca])
        expect(said.returncode == 1 and "node-2.crt" in said.stderr, f"files of no use: {said}")
        wait_until(cluster.nodes[1].is_ready, "node 2 serves with the certificate before")
        wait_until(lambda: "node-2.crt" in cluster.quorate("status"), "status warns of it")


def refuses_strangers(directory):
    """A node is one by its certificate: not by another authority's, nor a user's."""
    with three_nodes(directory, "strangers") as (cluster, authority):
        user = authority.user("ann")
        context = authority.context("ann")
        with socket.create_connection(("127.0.0.1", cluster.nodes[0].peer_port), WATCHDOG) as s:
            with contextlib.suppress(OSError), context.wrap_socket(s, server_hostname="localhost") as t:
                t.sendall(b"\0" * 64)
                expect(t.recv(100) == b"", f"{user[0]} may speak as a node")
        wait_until(lambda: "names no node of this cluster" in cluster.nodes[0].log(), "the log tells of a user at the peer port")
        stranger = cluster.add_node()
        stranger.flags = Authority(os.path.join(directory, "elsewhere")).node_flags()
        stranger.flags[-1] = authority.ca  # it trusts them, and they do not trust it
        stranger.start()
        wait_until(lambda: any("local issuer" in n.log() for n in cluster.nodes[:3]), "somebody tells of the stranger")
        expect(len(cluster.ask("/v1/nodes")["nodes"]) == 3, "the stranger is a member")
        cluster.leader().client().must("SET", "still", "here")


def goes_over(directory):
    """From no TLS to nothing but TLS, a node at a time, while clients write."""
    authority = Authority(os.path.join(directory, "over", "certs"))
    authority.node()
    with Cluster(os.path.join(directory, "over"), flags=FLAGS) as cluster:
        cluster.start()

        def restart_each(flags, tls):
            for node in cluster.nodes:
                node.terminate()
                node.flags = flags
                node.start()
                wait_until(lambda n=node: tls_ready(n, tls), f"node {node.id} serves again")

        def tls_ready(node, tls):
            cluster.tls = tls
            return node.is_ready()

        with Writer(cluster) as plain:
            restart_each([*authority.node_flags(), "--tls", "optional"], None)
            plain.wait_for_more()
        with Writer(cluster, **secure(authority)) as writer:
            restart_each(authority.node_flags(), authority.context())
            writer.wait_for_more()
            writer.stopping = True
            writer.thread.join()
            writer.check()
        plain.clients = writer.clients
        plain.check()
        expect(b"TLS" in say_plainly(cluster.nodes[0].redis_port, b"PING\r\n"), "plain text is still taken")


def asks_for_certificates(directory):
    authority = Authority(os.path.join(directory, "asks", "certs"))
    with Cluster(os.path.join(directory, "asks"), nodes=1, flags=[*FLAGS, *authority.node_flags(), "--tls-auth-clients", "yes"]) as cluster:
        cluster.tls = authority.context("ann")
        cluster.start()
        with cluster.nodes[0].client() as c:
            c.must("SET", "k", "v")
        with contextlib.suppress(Closed), Client("127.0.0.1", cluster.nodes[0].redis_port, tls=authority.context()) as c:
            c.call("PING")
            expect(False, "a client without a certificate is served")


def is_its_user(directory):
    """A certificate in place of a password, at the user's home, wherever the socket is."""
    authority = Authority(os.path.join(directory, "users", "certs"))
    flags = [*FLAGS, *authority.node_flags(), "--reactors", "2", "--restless", "3"]
    with Cluster(os.path.join(directory, "users"), nodes=1, flags=flags) as cluster:
        cluster.tls = authority.context()
        cluster.command_flags = ["--tls-ca", authority.ca]
        cluster.start()
        port = cluster.nodes[0].redis_port
        cluster.make_keyspace("orders", "replicas=1", "--accept-risk")
        with cluster.nodes[0].client() as admin:
            admin.must("ACL", "SETUSER", "root", "on", ">secret", "~*", "&*", "+@all")
            admin.must("AUTH", "root", "secret")
            admin.must("ACL", "SETUSER", "ann", "on", ">another", "~*", "+@read", "+@write", "+acl|whoami", "home=orders")
            admin.must("ACL", "SETUSER", "default", "off")
            with Client("127.0.0.1", port, tls=authority.context("ann")) as ann:
                ann.must("SET", "k", "of ann")
                for _ in range(10):
                    ann.must("RESET")
                    expect(ann.must("ACL", "WHOAMI") == b"ann", "ann is somebody else")
            expect(admin.must("EXISTS", "k") == 0, "ann does not begin at home")
        with Client("127.0.0.1", port, tls=authority.context("eve")) as eve:
            said = eve.call("GET", "k")
            expect("NOAUTH" in str(said), f"eve, who is no user, reads {said}")


def does_nothing_as_its_earlier_self(directory):
    """What is sent behind AUTH is done as that user or not at all, also for a client that hangs up meanwhile."""
    with Cluster(os.path.join(directory, "earlier"), nodes=1, flags=LONG_REQUEST_TIMEOUT) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        with node.client() as admin:
            admin.must("ACL", "SETUSER", "root", "on", ">secret", "~*", "&*", "+@all")
            admin.must("AUTH", "root", "secret")
            admin.must("ACL", "SETUSER", "reader", "on", ">another", "~*", "+@read")
            for i in range(40):
                c = node.client()
                c.must("AUTH", "root", "secret")
                c.send_bytes(encode("AUTH", "reader", "another") + encode("SET", f"k{i}", "by root"))
                time.sleep(0.001 * (i % 5))  # the reset comes before, during and after the login
                c.cut()
            wait_until(lambda: b"connected_clients:1\r\n" in admin.must("INFO", "clients"), "all others have ended")
            expect(admin.must("DBSIZE") == 0, "a write behind AUTH was done by who the client was before")


def outlives_slow_handshakes(directory):
    """More of them than are computed at once, each with a part of its first message: others get their turn when those are given up."""
    authority = Authority(os.path.join(directory, "slow", "certs"))
    with Cluster(os.path.join(directory, "slow"), nodes=1, flags=[*FLAGS, *authority.node_flags()]) as cluster, contextlib.ExitStack() as slow:
        cluster.tls = authority.context()
        cluster.start()
        node = cluster.nodes[0]
        for _ in range(1100):
            s = slow.enter_context(socket.create_connection(("127.0.0.1", node.redis_port), WATCHDOG))
            s.sendall(b"\x16\x03\x01\x02")
        late = 'tls_handshakes_total{result="late"}'
        wait_until(lambda: node.metric(late) + node.metric("tls_handshakes_active") >= 1100, "all of them have begun")
        with node.client() as c:
            expect(c.call("PING") == "PONG", "nobody else is served")
        wait_until(lambda: node.metric("tls_handshakes_active") == 0, "they are given up")
        wait_until(lambda: "took too long" in node.log(), "the log does not tell of it")


def keeps_files(directory):
    """What `cert create` writes: keys for their owner alone, and nothing twice."""
    place = os.path.join(directory, "files")
    authority = Authority(place, "orders")
    authority.node("1", "10.0.0.1", "db1.example.org")
    authority.user("ann")
    for name in ("ca.key", "node-1.key", "ann.key"):
        mode = stat.S_IMODE(os.stat(os.path.join(place, name)).st_mode)
        expect(mode == 0o600, f"{name} has mode {mode:o}")
    with open(os.path.join(place, "node-1.crt"), "rb") as f:
        before = f.read()
    again = run_limited([os.environ.get("QUORATE_BIN", "build/quorate"), "cert", "create", "node", "1", f"dir={place}"])
    expect(again.returncode == 1 and "exists" in again.stderr, f"it is made twice: {again}")
    with open(os.path.join(place, "node-1.crt"), "rb") as f:
        expect(f.read() == before, "a refused create has changed a file")
    told = cert("show", os.path.join(place, "node-1.crt"), os.path.join(place, "ann.crt"))
    for what in ("quorate://orders/node/1", "DNS:db1.example.org", "IP:10.0.0.1", "quorate://orders/user/ann", "days left"):
        expect(what in told, f"cert show does not tell {what}: {told}")
    for user in ("ann", "node-1"):
        checked = run_limited(["openssl", "verify", "-CAfile", authority.ca, os.path.join(place, user + ".crt")])
        expect(checked.returncode == 0, f"openssl verify: {checked}")


CASES = [("what is acknowledged over TLS survives kill -9 of the leader", survives),
         ("a user who needs a certificate gets in with it alone", a_user_may_need_a_certificate),
         ("who speaks plainly where TLS is needed, or the other way round, is told", tells_who_speaks_wrongly),
         ("certificates change under load, and connections stay", changes_certificates),
         ("another authority's node and a user's certificate are no members", refuses_strangers),
         ("a cluster goes over to TLS node by node, under load", goes_over),
         ("who shows no certificate where one is asked for is refused", asks_for_certificates),
         ("a user's certificate is as good as its password", is_its_user),
         ("nothing behind AUTH is done as the user before", does_nothing_as_its_earlier_self),
         ("slow handshakes end, and others get their turn", outlives_slow_handshakes),
         ("certificates are made once, with keys for their owner alone", keeps_files),
         *AUTOMATIC_USERS, *COMMANDS, *OUTSIDE, *RENEWAL, *SUBJECTS, *WIRE]

if __name__ == "__main__":
    run_cases("tls", CASES)
