"""Tokens that the test signs itself."""

import contextlib
import http.server
import json
import threading
import time
import uuid

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, utils
from lib import identity
from lib.etcd import b64
from lib.identity import BY_TOKEN, LoginCluster, accepting, assume_role, encode, s3_session, token
from lib.patience import administer
from lib.report import expect, wait_until
from lib.resp import Closed
from lib.single import command

GROUPS = [str(uuid.UUID(int=number)) for number in range(200)]


def with_roles(*roles, seconds=3600):
    return token("ann", seconds, access={"roles": roles})


def check_roles(cluster, node):
    for bad in with_roles("not admin", "*"), with_roles("admin", seconds=-1), token("admin"):
        expect(not accepting(node, bad), f"accepted: {bad}")
    cluster.make_keyspace("shop", "replicas=1", "--accept-risk")
    administer(cluster, "role", "set", "clerk", "keyspace=shop", "~*", "+@all")
    with node.client() as c:
        c.must("AUTH", token("ann", access={"roles": "clerk"}))
        c.must("SET", "k", "in shop")
        c.must("AUTH", with_roles("clerk", "reader"))
        c.must("SELECT", "default")
        c.must("AUTH", with_roles("clerk", "reader"))
        expect(c.must("GET", "k") is None, "a renewal has changed the keyspace")
        expect(c.call("SET", "k", "v").name == "NOPERM", "a reader writes")
        c.must("SELECT", "shop")
        expect(c.must("ACL", "WHOAMI") == b"jwt:ann", "the user has another name")
        reply = c.call("Q.CONSUMER", "CREATE", "v", "VIEW", "from=shop/a:")
        expect("stored user" in str(reply), f"a consumer without an owner: {reply}")
        administer(cluster, "role", "del", "clerk")
        expect(c.call("SET", "k", "v").name == "NOPERM", "a dropped role still counts")


def check_sessions(node):
    both, arn, put = with_roles("reader", "writer"), "arn:aws:iam::0:role/", ("PUT", "/files/a")
    reader, writer = (assume_role(node, both, RoleArn=arn + role) for role in ("reader", "*"))
    expect(s3_session(node, writer, request=put), "a writer cannot write")
    expect(s3_session(node, reader) and not s3_session(node, reader, request=put), "RoleArn")
    for part in "SessionToken", "AccessKeyId", "SecretAccessKey":
        expect(not s3_session(node, reader | {part: writer[part]}), f"{part} is not checked")
    for code, parameters in (
        ("AccessDenied", {"RoleArn": arn + "admin"}),
        ("ValidationError", {"RoleArn": "reader"}),
        ("ValidationError", {"Policy": "{}"}),
        ("ValidationError", {"DurationSeconds": "43201"}),
    ):
        expect(assume_role(node, both, **parameters).get("Code") == code, parameters)


def check_commands(cluster, node, bearer):
    for variable in "QUORATE_TOKEN", "QUORATE_PASSWORD":
        done = cluster.command(node, "consumer", "list", **{variable: bearer})
        expect(done.returncode == 0, f"{variable}: {done.stderr}")
    administer(cluster, "role", "set", "monitor", "+admin.read")
    chain, key = cluster.authority.user("admin")
    words = "consumer", "list", "--tls-cert", chain, "--tls-key", key
    done = cluster.command(node, *words, QUORATE_TOKEN=with_roles("monitor"))
    expect(done.returncode == 0, f"the token replaces the certificate: {done.stderr}")


def one_token_for_all_ports(directory):
    with LoginCluster(directory, *identity.ROLE_CLAIM) as cluster:
        cluster.prepare(nodes=2)
        cluster.secure()
        one, two = cluster.nodes
        large = with_roles(*GROUPS, "admin")
        expect(not accepting(one, large), "a provider's group selects a built-in role")
        cluster.map_groups()
        for node in cluster.nodes:
            refusing = set(BY_TOKEN) - accepting(node, large)
            expect(not refusing, f"node {node.id} refuses: {refusing}")
        check_commands(cluster, two, large)
        check_roles(cluster, one)
        check_sessions(one)
        session = assume_role(two, large)
        two.kill9()
        expect(s3_session(one, session), "the session has ended with its node")
        cluster.start()
        wait_until(lambda: s3_session(two, session), "the session works after a restart")
        administer(cluster, "user", "set", "jwt:ann", "off")
        expect(not accepting(one, large) and not s3_session(one, session), "`off` has no effect")
        administer(cluster, "user", "del", "jwt:ann")
        expect(s3_session(one, session), "the user stays off")
        administer(cluster, "secret", "renew")
        wait_until(lambda: not s3_session(one, session), "a new secret ends the session", 0.1)


def expiry_ends_access(directory):
    """The nodes' clock cannot be moved, so the token must outlast the logins on a busy machine."""
    with LoginCluster(directory, *identity.ROLE_CLAIM) as cluster, contextlib.ExitStack() as stack:
        cluster.prepare()
        cluster.create_topic("events")
        cluster.secure()
        cluster.map_groups()
        node = cluster.node(1)
        redis = [stack.enter_context(node.client()) for _ in range(6)]
        fetching, idle = (stack.enter_context(identity.kafka_connection(node)) for _ in range(2))
        watch = stack.enter_context(contextlib.closing(cluster.http()))
        short = with_roles("admin", seconds=15)
        for c in redis:
            c.must("AUTH", short)
        renewed = redis.pop()
        renewed.must("AUTH", with_roles("admin"))
        redis[0].must("SUBSCRIBE", "news")
        redis[3].must("WATCH", "k")
        redis[4].must("Q.FEED", "SUBSCRIBE", "s", "k")
        redis[4].send("Q.FEED", "FETCH", "s", 0, "BLOCK", 0)
        redis[1].send("BLPOP", "queue", 0)
        for c in fetching, idle:
            identity.sasl.log_in(c, "OAUTHBEARER", "ann", short)
        topics = [{"topic": "events", "partitions": [{"partition_max_bytes": 1000}]}]
        fetching.send("Fetch", 12, max_wait_ms=600_000, min_bytes=1, topics=topics)
        body = json.dumps({"create_request": {"key": b64("k")}})
        watch.request("POST", "/v3/watch", body, {"Authorization": short})
        events = watch.getresponse()
        expect(b"canceled" not in events.readline(), "the watch is refused")
        session = assume_role(node, short)
        expect(s3_session(node, session), "the session is refused")

        wait_until(lambda: not s3_session(node, session), "the session expires", 0.5)
        redis[2].send("GET", "k")
        for c in *reversed(redis), fetching:
            with contextlib.suppress(Closed, ConnectionError):
                expect(not [c.receive()], "a connection outlives its token")
        expect(b"canceled" in events.readline(), "the watch goes on")
        renewed.must("GET", "k")
        identity.sasl.log_in(idle, "OAUTHBEARER", "ann", with_roles("admin"))
        expect(identity.sasl.is_served(idle), "an idle Kafka client cannot renew its login")


class Documents(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.is_asked.set()
        self.server.may_answer.wait()
        body = json.dumps(self.server.keys if self.path == "/keys" else self.server.discovery)
        with contextlib.suppress(OSError):
            self.wfile.write(f"HTTP/1.0 {self.server.status} X\r\n\r\n{body}".encode())


class FaultyProvider(http.server.ThreadingHTTPServer):
    """For the faults that a real provider cannot be told to make."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Documents)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.is_asked, self.may_answer = threading.Event(), threading.Event()
        self.may_answer.set()
        self.rotate()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def rotate(self):
        self.key = ec.generate_private_key(ec.SECP256R1())
        point = self.key.public_key().public_numbers()
        x, y = (encode(number.to_bytes(32, "big")) for number in (point.x, point.y))
        self.keys = {"keys": [{"kty": "EC", "crv": "P-256", "x": x, "y": y}]}
        self.discovery = {"issuer": self.url, "jwks_uri": f"{self.url}/keys"}
        self.status = 200
        return self.token()

    def token(self, **other):
        claims = {"iss": self.url, "aud": "quorate", "sub": "admin", "exp": time.time() + 3600}
        claims = {name: value for name, value in (claims | other).items() if value}
        text = f"{encode({'alg': 'ES256'})}.{encode(claims)}"
        pair = utils.decode_dss_signature(self.key.sign(text.encode(), ec.ECDSA(hashes.SHA256())))
        return f"{text}.{encode(b''.join(number.to_bytes(32, 'big') for number in pair))}"


def new_keys_are_fetched(directory):
    with (
        FaultyProvider() as issuer,
        LoginCluster(directory, "--oidc-issuer", issuer.url) as cluster,
    ):
        cluster.prepare()
        cluster.secure()
        node, first = cluster.node(1), issuer.token()
        for way, logs_in in BY_TOKEN.items():
            expect(logs_in(node, issuer.rotate()), f"the first token of a new key fails: {way}")
        for bad in first, issuer.token(aud=None), issuer.token(aud="x"), issuer.token(iss="x"):
            expect(identity.admin_status(node, f"Bearer {bad}") == 401, f"not refused: {bad}")


def provider_fails(directory):
    for text in "oidc-issuer: http://provider.invalid", "oidc-issuer: x", "jwt-role-claim: groups":
        status, said = command("config", "check", "-", stdin=text)
        expect(status == 1 and "--oidc-issuer" in said, f"{text}: {said}")
    with (
        FaultyProvider() as issuer,
        LoginCluster(directory, "--oidc-issuer", issuer.url) as cluster,
    ):
        cluster.prepare()
        cluster.secure()
        node, known = cluster.node(1), issuer.token()
        expect(identity.redis(node, known), "the token is refused")
        known_keys, secret = issuer.keys, {"kty": "oct", "k": encode(b"s" * 32)}
        for part, value, reason in (
            ("status", 500, "HTTP status 500"),
            ("discovery", [], "not a JSON object"),
            ("discovery", issuer.discovery | {"issuer": "other"}, "not exactly --oidc-issuer"),
            ("discovery", {"issuer": issuer.url}, "jwks_uri is not"),
            ("keys", {"keys": [secret]}, "not a JWKS with public keys"),
            ("keys", "x" * 300_000, "too large"),
        ):
            issuer.may_answer.clear()
            fresh = issuer.rotate()
            issuer.keys = known_keys
            setattr(issuer, part, value)
            issuer.may_answer.set()
            expect(identity.admin_status(node, f"Bearer {fresh}") == 503, f"{reason}: not 503")
            wait_until(lambda reason=reason: reason in node.log(), f"the log says {reason}")
            expect(identity.redis(node, known), f"{reason}: the known key is gone")
        expect("--oidc-issuer" in cluster.command(node, "status").stdout, "status does not warn")
        issuer.may_answer.clear()
        issuer.is_asked.clear()
        with node.client() as waiting:
            waiting.send("AUTH", issuer.rotate())
            with node.client() as leaving:
                leaving.send("AUTH", issuer.token())
                wait_until(issuer.is_asked.is_set, "the node asks the provider")
            expect(accepting(node, known) == set(BY_TOKEN), "a silent provider stops other logins")
            expect(waiting.receive().name == "LOADING", "the wait has another end")
        issuer.may_answer.set()
        expect(identity.redis(node, issuer.token()), "the node does not recover")
        expect("--oidc-issuer" not in cluster.command(node, "status").stdout, "the warning stays")


CASES = [
    (
        "a token with 200 groups has its roles on every port, through a kill",
        one_token_for_all_ports,
    ),
    ("expiry ends connections, subscriptions, watches, fetches and sessions", expiry_ends_access),
    ("the first token of a new key logs in on every port", new_keys_are_fetched),
    ("a failing provider takes no known key away", provider_fails),
]
