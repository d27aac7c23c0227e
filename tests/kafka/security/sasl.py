"""A cluster with users, and the client's side of each SASL mechanism for the raw client."""
import base64
import hashlib
import hmac
import json
import os
import tempfile
import time
from pathlib import Path
from types import SimpleNamespace

from lib.cluster import LONG_REQUEST_TIMEOUT, run_limited
from lib.kafka import KafkaCluster
from lib.kafka_wire import Connection, Error
from lib.patience import administer
from lib.report import expect

PASSWORD = "a-password"
TOKEN_SECRET = "the key of the identity provider, 32 bytes or more"
HASHES = {"SCRAM-SHA-256": "sha256", "SCRAM-SHA-512": "sha512"}
MECHANISMS = ("PLAIN", *HASHES, "OAUTHBEARER")


class Refused(Exception):
    """The server answered a step of a login with an error."""


def b64(data):
    return base64.b64encode(data).decode()


def token(user, seconds=3600, secret=TOKEN_SECRET):
    def part(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=").decode()

    claims = {"sub": user, "exp": int(time.time()) + seconds}
    text = ".".join(part(json.dumps(each).encode()) for each in ({"alg": "HS256"}, claims))
    return f"{text}.{part(hmac.digest(secret.encode(), text.encode(), 'sha256'))}"


def begin(c, mechanism, version=1):
    """Sends SaslHandshake. Returns a function that sends one SASL message."""
    def step(message):
        if version == 0:
            c.send_frame(message.encode())
            return SimpleNamespace(auth_bytes=c.receive_frame())
        reply = c.call("SaslAuthenticate", 2, auth_bytes=message)
        if reply.error_code:
            raise Refused(f"{Error(reply.error_code).name}: {reply.error_message}")
        return reply

    if error := c.call("SaslHandshake", version, mechanism=mechanism).error_code:
        raise Refused(Error(error).name)
    return step


def scram(step, digest, user, password, header="n,,"):
    first = f"n={user.replace('=', '=3D').replace(',', '=2C')},r={os.urandom(12).hex()}"
    challenge = step(header + first).auth_bytes.decode()
    given = dict(field.split("=", 1) for field in challenge.split(","))
    salted = hashlib.pbkdf2_hmac(digest, password.encode(), base64.b64decode(given["s"]),
                                 int(given["i"]))
    final = f"c={b64(header.encode())},r={given['r']}"
    signed = f"{first},{challenge},{final}".encode()
    key = hmac.digest(salted, b"Client Key", digest)
    signature = hmac.digest(hashlib.new(digest, key).digest(), signed, digest)
    reply = step(f"{final},p={b64(bytes(a ^ b for a, b in zip(key, signature, strict=True)))}")
    wanted = hmac.digest(hmac.digest(salted, b"Server Key", digest), signed, digest)
    expect(reply.auth_bytes.decode() == f"v={b64(wanted)}", f"the server's proof is {reply}")
    return reply


def log_in(c, mechanism, user, secret=None, version=1):
    """The last reply. `secret` is a password or a token; the default is the right one."""
    step = begin(c, mechanism, version)
    if mechanism == "OAUTHBEARER":
        return step(f"n,,\1auth=Bearer {secret or token(user)}\1\1")
    if mechanism == "PLAIN":
        return step(f"\0{user}\0{secret or PASSWORD}")
    return scram(step, HASHES[mechanism], user, secret or PASSWORD)


def is_served(c):
    """False: the server closes the connection instead of answering."""
    try:
        return bool(c.call("Metadata", 9, topics=[]).brokers)
    except TimeoutError:
        raise
    except OSError:
        return False


class SecuredKafka(KafkaCluster):
    """Accepts tokens and keeps audit logs. After secure(), Kafka clients are the user `admin`.
    `quorate` commands stay the local user `default`."""

    def __init__(self, parent, nodes=1, tls=False):
        directory = tempfile.mkdtemp(dir=parent)
        key = Path(directory, "token-key")
        key.write_text(TOKEN_SECRET, encoding="ascii")
        super().__init__(directory, nodes, ["--memory", "256MB", "--jwt-key-file", str(key),
                                            *LONG_REQUEST_TIMEOUT], tls=tls)
        for node in self.nodes:
            node.flags += ["--audit-file", f"{node.dir}.audit"]

    def secure(self):
        self.set_user("admin", "on", "role=admin", f">{PASSWORD}")
        self.login = ("admin", PASSWORD)

    def set_user(self, name, *rules):
        administer(self, "user", "set", name, *rules)

    def set_password(self, name, password=PASSWORD):
        """Also for both SCRAM mechanisms."""
        done = run_limited([self.binary, "user", "password", name, "scram", "--node",
                            f"127.0.0.1:{self.nodes[0].admin_port}", *self.command_flags],
                           input=f"{password}\n")
        expect(done.returncode == 0, f"quorate user password: {done.stderr}")

    def add_user(self, name, *rules):
        self.set_user(name, "on", *rules)
        self.set_password(name)

    def open(self, at=None, certificate=None, **options):
        """A connection without a SASL login."""
        tls = self.authority.context(certificate) if certificate else self.tls
        return Connection("127.0.0.1", self.kafka_port(at or self.nodes[0]), tls, **options)

    def open_as(self, user, mechanism="OAUTHBEARER", secret=None, **options):
        c = self.open(**options)
        try:
            log_in(c, mechanism, user, secret)
        except BaseException:
            c.close()
            raise
        return c

    def audit_events(self):
        return [json.loads(line) for node in self.nodes
                for line in Path(f"{node.dir}.audit").read_text("utf-8").split("\n")[:-1]]
