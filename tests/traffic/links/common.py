"""Two clusters with TLS and users of their own, each of which may dial the other."""
import contextlib
import json
import os

from lib.cluster import EXTRA_PORT, LONG_REQUEST_TIMEOUT, Cluster, binary, run_limited
from lib.patience import administer
from lib.redis_client import redis_client
from lib.report import expect, wait_until
from lib.resp import RespError

NODES = 3
PASSWORD = "password"
# As docs/how-to/links.md lists them.
MIRROR_RIGHTS = ["+select", "+q.link|hello", "+q.feed", "%R~*", "+q.link|yield", "keyspace=*"]
CACHE_RIGHTS = ["+select", "+q.link|hello", "+q.feed", "~*", "+@read", "+@write", "+multi", "+exec",
                "keyspace=*"]
EDGE_RIGHTS = ["+select", "+q.link|hello", "+q.link|edge", "+q.link|merge", "~*", "keyspace=*"]


class Side(Cluster):
    def __init__(self, directory, offset, nodes=NODES):
        super().__init__(directory, nodes, [*LONG_REQUEST_TIMEOUT, "--memory", "256MB"], offset,
                         tls=True)
        self.credentials = os.path.join(directory, "credentials")
        self.audit = os.path.join(directory, "audit")
        os.makedirs(self.credentials)
        self.nodes[0].flags += ["--audit-file", self.audit]
        self.relay_ports = [EXTRA_PORT + offset + i for i in range(NODES)]

    def relay_addresses(self):
        return ",".join(f"127.0.0.1:{port}" for port in self.relay_ports)

    def addresses(self):
        return ",".join(f"{n.host}:{n.redis_port}" for n in self.nodes)

    def url(self, keyspace):
        return f"rediss://{self.addresses()}/{keyspace}"

    def may_dial(self, other):
        self.flags += ["--link-to", f"{other.addresses()},{other.relay_addresses()}",
                       "--link-ca", other.authority.ca, "--link-credentials", self.credentials]
        for user, password in (("mirror", PASSWORD), ("cache", PASSWORD), ("edge", PASSWORD),
                               ("wrong", "other")):
            with open(os.path.join(self.credentials, user), "w", encoding="ascii") as file:
                file.write(f"{'mirror' if user == 'wrong' else user}\n{password}\n")

    @contextlib.contextmanager
    def restarted_with(self, flag, value):
        def restart(flags):
            self.kill_all()
            self.flags = flags
            self.start()

        usual = self.flags
        at = usual.index(flag) if flag in usual else len(usual)
        try:
            restart([*usual[:at], flag, value, *usual[at + 2:]])
            yield
        finally:
            restart(usual)

    def add_users(self):
        self.add_admin(PASSWORD)
        administer(self, "settings", "merge-bytes=0")
        administer(self, "user", "set", "mirror", "on", f">{PASSWORD}", *MIRROR_RIGHTS)
        administer(self, "user", "set", "cache", "on", f">{PASSWORD}", *CACHE_RIGHTS)
        administer(self, "user", "set", "edge", "on", f">{PASSWORD}", *EDGE_RIGHTS)

    def connect(self, keyspace, node=0, user="admin"):
        client = self.nodes[node].client()
        client.must("AUTH", user, PASSWORD)
        client.must("SELECT", keyspace)
        return client

    def library(self, keyspace, node):
        """An unmodified redis-py."""
        client = redis_client(node.host, node.redis_port, username="admin", password=PASSWORD,
                              ssl=True, ssl_ca_certs=self.authority.ca, socket_timeout=5,
                              single_connection_client=True)
        client.execute_command("SELECT", keyspace)
        return client

    def words(self, *words):
        at = next(n for n in self.nodes if n.serving())
        return [binary(), *words, "--node", f"{at.host}:{at.admin_port}", *self.command_flags]

    def refuses(self, text, *words):
        done = run_limited(self.words(*words))
        expect(done.returncode and text in done.stdout + done.stderr,
               f"{words}: {done.returncode} {done.stdout}{done.stderr}")

    def links(self):
        return json.loads(self.quorate("link", "status", "--json"))["links"]

    def link(self, name):
        """Its status; None if there is no such link."""
        return next(iter(json.loads(self.quorate("link", "status", name, "--json"))["links"]), None)

    def await_state(self, name, state):
        wait_until(lambda: (self.link(name) or {}).get("state") == state,
                   lambda: f"{name} is {state}: {self.link(name)}", every=0.1)
        return self.link(name)


def make_link(source, target, name, mode, *options):
    target.quorate("link", "create", name, f"from={source.url(name)}", f"mode={mode}",
                   f"credentials={mode}", *options)
    target.await_state(name, "following")


def make_keyspaces(source, target, name):
    source.make_keyspace(name, "partitions=hash:3")
    target.make_keyspace(name, "partitions=hash:2")


def refused(reply, *texts):
    expect(isinstance(reply, RespError) and all(text in reply for text in texts),
           f"expected {texts}, got {reply!r}")


def equal(got, wanted, what):
    expect(got == wanted, f"{what}: {str(got)[:300]} in place of {str(wanted)[:300]}")


def eventually(client, wanted, *words):
    wait_until(lambda: client.call(*words) == wanted,
               lambda: f"{words} is {wanted!r}, not {client.call(*words)!r}")
