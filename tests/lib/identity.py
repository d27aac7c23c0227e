"""Tokens, and one function for each way to log in. Each function says whether a read is served."""

import base64
import contextlib
import hmac
import http.client
import json
import os
import re
import sys
import tempfile
import time
import urllib.parse
from pathlib import Path

from lib.cluster import LONG_REQUEST_TIMEOUT, ROOT, run_limited
from lib.etcd import b64
from lib.kafka_wire import Connection
from lib.patience import administer
from lib.protocols import FourProtocols, exchange, signed_headers
from lib.report import WATCHDOG, expect, wait_until
from lib.resp import Client, RespError

sys.path.append(f"{ROOT}/tests/kafka/security")
import sasl

ROLE_CLAIM = "--jwt-role-claim", "access.roles"


def encode(data):
    data = data if isinstance(data, bytes) else json.dumps(data).encode()
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def token(subject, seconds=3600, **claims):
    """For a cluster without a provider."""
    claims |= {"sub": subject, "exp": int(time.time()) + seconds}
    text = f"{encode({'alg': 'HS256'})}.{encode(claims)}"
    return f"{text}.{encode(hmac.digest(sasl.TOKEN_SECRET.encode(), text.encode(), 'sha256'))}"


def take_login():
    """Removes the login of this script's commands from the environment."""
    return {k: os.environ.pop(k) for k in ("QUORATE_USER", "QUORATE_PASSWORD") if k in os.environ}


class LoginCluster(FourProtocols):
    """With TLS. Node 1 has the metadata service, and further nodes have no replica of it."""

    etcdctl_program = "etcdctl"

    def __init__(self, parent, *flags):
        directory = tempfile.mkdtemp(dir=parent)
        if "--oidc-issuer" not in flags:
            Path(directory, "token-key").write_text(sasl.TOKEN_SECRET, encoding="ascii")
            flags += ("--jwt-key-file", f"{directory}/token-key")
        flags += ("--memory", "256MB", *LONG_REQUEST_TIMEOUT)
        self.outer_login = take_login()
        super().__init__(directory, 1, flags, tls=True)

    def __exit__(self, *error):
        super().__exit__(*error)
        take_login()
        os.environ.update(self.outer_login)

    def prepare(self, nodes=1):
        self.start()
        administer(self, "settings", "paused=yes", "chunk-groups=4")
        self.etcd("kv/put", key=b64("k"), value=b64("v"))
        self.must_s3("PUT", "/files")
        for _ in range(nodes - 1):
            self.add_node().env = self.node(1).env
        self.start()
        expect(len(self.ask("/v1/groups")["groups"][0]["members"]) == 1, "a second metadata node")

    def secure(self):
        self.add_admin()
        administer(self, "user", "set", "default", "off")
        self.wait_for_secret()

    def map_groups(self):
        """Gives a meaning to the claim's values that are names of built-in roles."""
        for name, rules in (
            ("admin", "~* &* +@all keyspace=*"),
            ("writer", "~* +@all -@admin +admin.read"),
            ("reader", "~* +@read +@connection +time"),
        ):
            administer(self, "role", "set", f"jwt:{name}", *rules.split())

    def wait_for_secret(self):
        wait_until(lambda: "all nodes have" in self.quorate("secret", "show"), "a secret", 0.1)

    def command(self, node, *words, text="", **variables):
        """`variables` replace the login of this script."""
        env = {
            k: v for k, v in os.environ.items() if not (variables and re.match("QUORATE_[UP]", k))
        }
        where = ["--node", f"127.0.0.1:{node.admin_port}", *self.command_flags]
        return run_limited([self.binary, *words, *where], env=env | variables, input=text)


def tls_of(node, certificate):
    return node.cluster.authority.context(certificate) if certificate else node.cluster.tls


def https(node, port, request, headers=None, certificate=None):
    """`request` is the method, the target and the body."""
    tls = tls_of(node, certificate)
    connection = http.client.HTTPSConnection(node.host, port, timeout=WATCHDOG, context=tls)
    with contextlib.closing(connection):
        return exchange(connection, *request, headers or {})


def redis(node, *login, certificate=None):
    with Client(node.host, node.redis_port, tls=tls_of(node, certificate)) as c:
        if login and isinstance(c.call("AUTH", *login), RespError):
            return False
        return not isinstance(c.call("GET", "k"), RespError)


def admin_status(node, authorization=None, certificate=None):
    headers = {"Authorization": authorization} if authorization else {}
    return https(node, node.admin_port, ("GET", "/v1/keyspaces", None), headers, certificate).status


def etcd_call(node, rpc, bearer=None, certificate=None, /, **fields):
    headers = {"Authorization": bearer} if bearer else {}
    request = "POST", f"/v3/{rpc}", json.dumps(fields)
    return json.loads(https(node, node.cluster.etcd_port(node), request, headers, certificate).body)


def etcd(node, bearer=None, certificate=None):
    return "kvs" in etcd_call(node, "kv/range", bearer, certificate, key=b64("k"))


def etcd_token(node, name, password):
    return etcd_call(node, "auth/authenticate", name=name, password=password).get("token", "none")


def kafka_connection(node, certificate=None):
    return Connection(node.host, node.cluster.kafka_port(node), tls_of(node, certificate))


def kafka(node, *login, certificate=None):
    with kafka_connection(node, certificate) as c:
        try:
            if login:
                sasl.log_in(c, *login)
        except sasl.Refused:
            return False
        return sasl.is_served(c)


def assume_role(node, bearer, **parameters):
    """The elements of the reply, by name."""
    form = {"Action": "AssumeRoleWithWebIdentity", "WebIdentityToken": bearer} | parameters
    reply = https(node, node.cluster.s3_port(node), ("POST", "/", urllib.parse.urlencode(form)))
    return dict(re.findall(r"<(\w+)>([^<]+)<", reply.body.decode()))


def s3(node, key=None, headers=None, request=("GET", "/files")):
    port = node.cluster.s3_port(node)
    headers = {"host": f"{node.host}:{port}"} | (headers or {})
    headers = signed_headers(key, time.time(), *request, headers) if key else headers
    return https(node, port, (*request, None), headers).status == 200


def s3_session(node, session, **options):
    if "SessionToken" not in session:
        return False
    key = session["AccessKeyId"], session["SecretAccessKey"]
    return s3(node, key, {"x-amz-security-token": session["SessionToken"]}, **options)


BY_TOKEN = {
    "Redis token": redis,
    "Redis name and token": lambda node, t: redis(node, "any", t),
    "admin token": lambda node, t: admin_status(node, f"Bearer {t}") == 200,
    "etcd token": etcd,
    "etcd token as password": lambda node, t: etcd(node, etcd_token(node, "any", t)),
    "Kafka token": lambda node, t: kafka(node, "OAUTHBEARER", "any", t),
    "Kafka token as password": lambda node, t: kafka(node, "PLAIN", "admin", t),
    "S3 token": lambda node, t: s3_session(node, assume_role(node, t)),
}


def accepting(node, bearer):
    """The ways by which the token logs in."""
    return {way for way, logs_in in BY_TOKEN.items() if logs_in(node, bearer)}
