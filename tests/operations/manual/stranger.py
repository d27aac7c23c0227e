"""What a host without credentials gets from a node. The script itself is that host."""
import base64
import contextlib
import http.client
import itertools
import os
import re
import shutil
import ssl
import subprocess

from hosts import Host
from lib.cluster import ADMIN_PORT, DIE_WITH_PARENT, PEER_PORT, REDIS_PORT, ROOT, binary
from lib.kafka_wire import Connection
from lib.namespaces import must
from lib.report import WATCHDOG, expect, wait_until
from lib.resp import Client, Closed, RespError

COMMANDS = ["GET greeting", "SET greeting stranger", "KEYS *", "INFO", "CONFIG GET *",
            "ACL SETUSER stranger on >password +@all ~*", "ACL LIST", "CLUSTER NODES", "FLUSHALL"]
GUESSES = [None, ("default", "guess"), ("admin", "")]
REFUSAL = "^DENIED|^NOAUTH|TLS"
KAFKA_PORT, ETCD_PORT, S3_PORT = 9092, 2379, 9379
HTTP_REQUESTS = {
    ETCD_PORT: [("POST", f"/v3/{call}", '{"key": "YQ=="}') for call in ("kv/range", "kv/put")]
    + [("POST", f"/v3/{call}", "{}") for call in ("auth/user/list", "cluster/member/list")],
    S3_PORT: [(method, path, "") for method in ("GET", "PUT")
              for path in ("/photos", "/photos/a")] + [("GET", "/", "")],
}
PUBLIC = {"/", "/healthz", "/readyz"}


def routes() -> list[str]:
    with open(os.path.join(ROOT, "src/frontend/admin/routes.c"), encoding="utf-8") as f:
        paths = set(re.findall(r'\.path = "([^"]+)"', f.read()))
    expect(len(paths) > 40 and PUBLIC < paths, "the table of routes has another form now")
    return sorted(p.replace("keyspaces/*", "keyspaces/default").replace("*", "1")
                  for p in paths - PUBLIC)


def any_server() -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context


def admin_port(address: str, tls: bool) -> http.client.HTTPConnection:
    if tls:
        return http.client.HTTPSConnection(address, ADMIN_PORT, timeout=WATCHDOG,
                                           context=any_server())
    return http.client.HTTPConnection(address, ADMIN_PORT, timeout=WATCHDOG)


def ask(connection: http.client.HTTPConnection, method: str, path: str,
        headers: dict[str, str]) -> tuple[int, bytes]:
    connection.request(method, path, headers=headers)
    answer = connection.getresponse()
    return answer.status, answer.read()


class Stranger:
    def __init__(self, directory: str, tls: bool) -> None:
        self.dir, self.tls = os.path.join(directory, "stranger"), tls
        self.addresses = (f"10.0.0.{n}" for n in itertools.cycle(range(100, 250)))
        self.address = ""
        self.visits = 0

    def move(self) -> None:
        """To a new address, or the limit on wrong passwords would be what refuses it."""
        self.address = next(self.addresses)
        must("ip", "address", "replace", f"{self.address}/32", "dev", "hub")
        must("ip", "route", "replace", "10.0.0.0/24", "dev", "hub", "src", self.address)

    def try_redis(self, address: str, tls: bool) -> None:
        for guess in GUESSES:
            # A node also refuses by closing the connection.
            with contextlib.suppress(Closed), \
                    Client(address, REDIS_PORT, tls=any_server() if tls else None) as c:
                if guess:
                    c.call("AUTH", *guess)
                for command in COMMANDS:
                    reply = c.call(*command.split())
                    expect(isinstance(reply, RespError) and re.search(REFUSAL, reply),
                           f"{address} serves {command} after AUTH {guess}: {reply!r:.100}")

    def try_kafka(self, address: str, tls: bool) -> None:
        for guess in GUESSES:
            reply = None
            with contextlib.suppress(ConnectionError, ssl.SSLError), \
                    Connection(address, KAFKA_PORT, any_server() if tls else None) as c:
                if guess:
                    c.call("SaslHandshake", 1, mechanism="PLAIN")
                    c.call("SaslAuthenticate", 1, auth_bytes="\0".join(["", *guess]))
                reply = c.call("Metadata", 9, topics=None)
            expect(not reply, f"{address} serves Metadata after the login {guess}: {reply}")

    def try_admin(self, address: str) -> None:
        with contextlib.closing(admin_port(address, self.tls)) as connection:
            requests = [(m, path, {}) for path in routes() for m in ("GET", "POST")]
            for guess in filter(None, GUESSES):
                basic = "Basic " + base64.b64encode(":".join(guess).encode()).decode()
                requests.append(("GET", "/v1/users", {"Authorization": basic}))
            for method, path, headers in requests:
                status, body = ask(connection, method, path, headers)
                expect(status in (401, 403), f"{address}: {method} {path}: {status} {body!r:.200}")

    def try_http(self, address: str, port: int) -> None:
        for method, path, body in HTTP_REQUESTS[port]:
            with contextlib.closing(http.client.HTTPSConnection(
                    address, port, timeout=WATCHDOG, context=any_server())) as connection:
                connection.request(method, path, body)
                answer = connection.getresponse()
                said = answer.read()
            expect(answer.status in (401, 403) or b"user name is empty" in said,
                   f"{address}:{port}: {method} {path}: {answer.status} {said!r:.200}")

    def try_joining(self, address: str) -> None:
        shutil.rmtree(self.dir, ignore_errors=True)
        path = f"{self.dir}.log"
        words = [*DIE_WITH_PARENT, binary(), "start", "--dir", self.dir, "--memory", "128MB",
                 "--host", self.address, "--join", f"{address}:{PEER_PORT}"]

        # With TLS the node gets no answer and retries. Without, it is told why and stops.
        refusal = f" warn .*{address}:{PEER_PORT}| error .*secret"

        def said() -> str:
            with open(path, encoding="utf-8") as f:
                return f.read()

        with open(path, "wb") as log, subprocess.Popen(words, stdout=log, stderr=log) as node:
            try:
                wait_until(lambda: re.search(refusal, said()),
                           lambda: f"{address} refuses a node without the secret: {said()}")
            finally:
                node.kill()

    def gets_nothing(self, hosts: list[Host]) -> None:
        listening = {host.address: ports for host in hosts if (ports := host.ports())}
        if not listening:
            return
        self.move()
        for address, ports in listening.items():
            expect(ports <= {REDIS_PORT, PEER_PORT, ADMIN_PORT, KAFKA_PORT, ETCD_PORT, S3_PORT},
                   f"{address} listens at {ports}")
            self.try_admin(address)
            for port in ports & HTTP_REQUESTS.keys():
                self.try_http(address, port)
            for tls in {False, self.tls}:
                self.try_redis(address, tls)
                if KAFKA_PORT in ports:
                    self.try_kafka(address, tls)
        self.try_joining(list(listening)[self.visits % len(listening)])
        self.visits += 1
