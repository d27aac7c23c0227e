"""The users that a cluster creates for clients without credentials are nobody's identity."""
import base64
import contextlib
import hmac
import json
import os
import time
from http.client import HTTPSConnection
from pathlib import Path

from subjects import issue

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.kafka_wire import Connection
from lib.report import WATCHDOG, expect, wait_until
from lib.resp import Client

LISTENERS = ("etcd", "kafka", "s3")
SECRET = b"a secret of the issuer, which is long enough"
# `etcd` keeps its first rules, `edited` does not, and `ann` and `late` are an administrator's.
AUTOMATIC, MADE = ("default", "etcd", "edited"), ("ann", "late")


def token(subject):
    def encode(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=").decode()

    parts = {"alg": "HS256"}, {"sub": subject, "exp": int(time.time()) + 3600}
    text = ".".join(encode(json.dumps(part).encode()) for part in parts)
    return f"{text}.{encode(hmac.digest(SECRET, text.encode(), 'sha256'))}"


class Listeners:
    """Each method says whether a listener grants what a client without credentials lacks."""

    def __init__(self, node):
        self.node = node
        self.etcd_port, self.kafka_port, self.s3_port = (
            node.cluster.listener_port(protocol, node) for protocol in LISTENERS)

    def serves(self, port, context, path, body=None, bearer=None):
        with contextlib.closing(HTTPSConnection(self.node.host, port, timeout=WATCHDOG,
                                                context=context)) as connection:
            connection.request("POST" if body else "GET", path, body,
                               {"Authorization": f"Bearer {bearer}"} if bearer else {})
            return connection.getresponse().status == 200

    def admin(self, context, bearer=None):
        return self.serves(self.node.admin_port, context, "/v1/keyspaces/etcd", "max-requests=0",
                           bearer)

    def etcd(self, context):
        return self.serves(self.etcd_port, context, "/v3/kv/range", '{"key": "aw=="}')

    def redis(self, context):
        with Client(self.node.host, self.node.redis_port, tls=context) as client:
            return client.call("SELECT", "etcd") == "OK"

    def kafka(self, context, bearer=None):
        with contextlib.suppress(OSError, EOFError), \
                Connection(self.node.host, self.kafka_port, context) as connection:
            if bearer:
                connection.call("SaslHandshake", 1, mechanism="OAUTHBEARER")
                connection.call("SaslAuthenticate", 1, auth_bytes=f"n,,\1auth=Bearer {bearer}\1\1")
            return bool(connection.call("Metadata", 12, topics=[]).brokers)
        return False

    def granted(self, authority, name):
        shown, plain = authority.context(), authority.context()
        shown.load_cert_chain(*issue(authority, name, f"/CN={name}"))
        expect(not self.serves(self.s3_port, shown, "/"), f"CN={name} replaces an access key")
        return {"Redis": self.redis(shown), "etcd": self.etcd(shown), "Kafka": self.kafka(shown),
                "admin": self.admin(shown), "admin by token": self.admin(plain, token(name)),
                "Kafka by token": self.kafka(plain, token(name))}


def names_select_no_automatic_user(directory):
    directory = os.path.join(directory, "automatic")
    secret = Path(directory, "secret")
    flags = ["--memory", "128MB", *LONG_REQUEST_TIMEOUT, "--jwt-key-file", str(secret)]
    with Cluster(directory, 1, flags, listeners=LISTENERS, tls=True) as cluster:
        secret.write_bytes(SECRET)
        authority, listeners = cluster.authority, Listeners(cluster.node(1))
        cluster.start()
        cluster.make_keyspace("etcd", "model=etcd", "replicas=1")
        cluster.make_keyspace("edited", "replicas=1")
        cluster.quorate("user", "set", "root", "on", "role=admin")
        cluster.make_keyspace("late", "replicas=1")
        cluster.quorate("user", "set", "edited", "role=admin", "keyspace=*")
        cluster.quorate("user", "set", "ann", "on", "nopass", "role=admin")
        cluster.quorate("user", "set", "late", "on", "nopass", "home=late", "keyspace=*",
                        "role=admin")
        cluster.quorate("ks", "set", "etcd", "auth=required")
        wait_until(lambda: listeners.etcd(authority.context("root")), "the etcd listener serves")
        for name in AUTOMATIC + MADE:
            granted = listeners.granted(authority, name)
            expect(set(granted.values()) == {name in MADE}, f"the name {name} gets {granted}")

        chain, key = authority.user("root")
        cluster.command_flags += ["--tls-cert", chain, "--tls-key", key]
        cluster.quorate("user", "set", "etcd", "cert=etcd")
        expect(listeners.granted(authority, "etcd")["etcd"], "cert= does not restore the login")


AUTOMATIC_USERS = [
    ("no certificate or token logs in as an automatic user", names_select_no_automatic_user),
]
