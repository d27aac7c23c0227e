"""Clusters with TLS and users of their own, and the outside programs that judge them."""
import importlib
import os
import shutil
import tempfile
from pathlib import Path

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, binary, run_limited
from lib.kafka import python_package
from lib.keyspaces import Configuration, Keyspace
from lib.patience import administer
from lib.redis_client import redis_client
from lib.report import expect, wait_until
from lib.resp import RespError

VERSIONS = {"phe": "1.5.0", "opendp": "0.17.0", "numpy": "2.6.0"}


def judge(module):
    package = module.partition(".")[0]
    python_package(package, VERSIONS[package])
    return importlib.import_module(module)


class Site(Cluster):
    def __init__(self, directory, nodes, *flags):
        super().__init__(directory, nodes, [*LONG_REQUEST_TIMEOUT, "--memory", "128MB", *flags],
                         tls=True, users=True)

    def begin(self):
        self.start()
        administer(self, "settings", "merge-bytes=0")
        return self

    def another(self, nodes, *flags):
        """A separate cluster; call `begin` inside `with`."""
        return Site(tempfile.mkdtemp(dir=os.path.dirname(self.dir)), nodes, *flags)

    def password(self, user):
        return "password" if user == "admin" else f"{user}-{self.cluster_id}"

    def add_user(self, user, *rules):
        with self.connect("default") as client:
            client.must("ACL", "SETUSER", user, "on", f">{self.password(user)}", *rules)

    def add_keyspace(self, name, *settings):
        replicas = [] if len(self.nodes) > 1 else ["replicas=1"]
        return Keyspace(self, name, Configuration(name, "linearizable", (*settings, *replicas)))

    def connect(self, keyspace, user="admin", node=None):
        """Any other user than the administrator begins in its home keyspace."""
        client = (node or next(n for n in self.nodes if n.serving())).client()
        wait_until(lambda: client.call("AUTH", user, self.password(user)) == "OK", "a login")
        if user == "admin":
            wait_until(lambda: client.call("SELECT", keyspace) == "OK", f"{keyspace} is known")
        return client

    def library(self, user, node):
        """An unmodified redis-py."""
        return redis_client(node.host, node.redis_port, username=user, password=self.password(user),
                            ssl=True, ssl_ca_certs=self.authority.ca)

    def command(self, user, *words):
        at = next(n for n in self.nodes if n.serving())
        login = {"QUORATE_USER": user, "QUORATE_PASSWORD": self.password(user)}
        return run_limited([binary(), *words, "--node", f"{at.host}:{at.admin_port}",
                            *self.command_flags], env=os.environ | login)

    def restart_all(self):
        self.kill_all()
        self.start()

    def lose_log(self):
        """Of a one-node cluster: everything since the last clean stop is gone."""
        node, = self.nodes
        node.kill9()
        shutil.rmtree(Path(node.dir, "wal"))
        Path(node.dir, "accept-loss").touch()
        self.start()

    def status(self):
        done = self.command("admin", "status")
        return done.stdout + done.stderr

    def reported(self, member):
        return [row for n in self.nodes for row in (n.ask("/v1/local") or {}).get(member, [])]


def first_group(keyspace):
    return min(keyspace.groups(), key=lambda group: group["id"])


def leader_of(keyspace):
    number = wait_until(lambda: first_group(keyspace)["leader-node"], "a leader")
    return keyspace.cluster.node(number)


def reshape(keyspace, verb):
    """Splits the first partition, or merges it with its neighbour."""
    def is_at_rest(count):
        groups = keyspace.groups()
        return len(groups) == count and all(g["leader-node"] and not g["operation"] for g in groups)

    before = len(keyspace.groups())
    wait_until(lambda: is_at_rest(before), "the partitions are at rest")
    administer(keyspace.cluster, "group", verb, str(first_group(keyspace)["id"]))
    wait_until(lambda: is_at_rest(before + (1 if verb == "split" else -1)), f"the {verb} ends")


def back_up(site, name):
    folder = os.path.join(tempfile.mkdtemp(dir=site.dir), name)
    site.quorate("backup", folder)
    return folder


def replace_from(site, folder, name):
    administer(site, "ks", "drop", name, "--yes")
    site.quorate("restore", folder, name)


def equal(got, wanted):
    expect(got == wanted, f"{str(got)[:300]} in place of {str(wanted)[:300]}")


def refused(reply, text):
    expect(isinstance(reply, RespError) and text in reply, f"expected {text!r}, got {reply!r:.300}")


def fails(done, text, status=1):
    said = done.stdout + done.stderr
    expect(done.returncode == status and text in said, f"not {text!r}: {done.returncode} {said}")


def succeeds(done):
    expect(not done.returncode, f"{done.args}: {done.stdout}{done.stderr}")
    return done.stdout


def as_dict(pairs):
    return {name.decode(): value.decode() if isinstance(value, bytes) else value
            for name, value in zip(pairs[::2], pairs[1::2], strict=True)}
