"""What the cases of this suite share."""
import json
import random
import socket
import threading
from collections import Counter
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import unquote

from lib.keyspaces import CONFIGURATIONS, Keyspace
from lib.patience import administer
from lib.report import WATCHDOG, Failed, expect, wait_until
from lib.resp import Closed, RespError

# Each address has a circuit breaker, so a case that opens one has an address of its own.
ADDRESSES = 6
BY_NAME = {configuration.name: configuration for configuration in CONFIGURATIONS}
TRANSIENT = ("NOQUORUM", "TRYAGAIN", "UNKNOWN", "OVERLOADED", "NOTREADY", "ABORTED")


def equal(got, expected, what="the reply"):
    expect(got == expected, f"{what} is {got!r:.700}, not {expected!r:.700}")


def refused(reply, *words):
    expect(isinstance(reply, RespError) and all(word in reply for word in words),
           f"{reply!r:.300} is no error with {words!r}")


def pairs(flat):
    return dict(zip(flat[::2], flat[1::2], strict=True))


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        self.server.connections.add(self.connection)
        with suppress(ConnectionError):  # a node was killed, or has given up
            super().handle()

    def log_message(self, *_):
        pass

    def serve(self):
        origin, key = self.server, unquote(self.path.removeprefix("/keys/"), "latin-1")
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, reply, fields = origin.answer(self.command, key, body,
                                              int(self.headers.get("Quorate-Version", 0)))
        expect(origin.gate.wait(WATCHDOG), "the test opens the origin's gate")
        self.send_response(status)
        for name, value in {"Content-Length": len(reply), **fields}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(reply)

    do_GET = do_PUT = do_DELETE = serve  # noqa: N815


class Origin(ThreadingHTTPServer):
    """An origin in memory. It decides its response at once, and sends it when the gate is open."""
    request_queue_size = 256

    def __init__(self, port):
        super().__init__(("127.0.0.1", port), Handler)
        self.url = f"http://127.0.0.1:{port}/keys/$key"
        self.values, self.versions, self.requests = {}, Counter(), Counter()
        self.statuses = {}  # by key, or by None for all keys: the status in place of an answer
        self.fields = {}  # by key: more fields of the response to a GET
        self.lock, self.gate, self.connections = threading.Lock(), threading.Event(), set()
        self.gate.set()

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.gate.set()
        self.shutdown()
        for connection in list(self.connections):
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
        self.server_close()

    def answer(self, method, key, body, version):
        with self.lock:
            self.requests[method, key] += 1
            if status := self.statuses.get(key) or self.statuses.get(None):
                return status, b"as the test says", {"Location": "/keys/elsewhere"}
            if method == "GET":
                if key not in self.values:
                    return 404, b"", {}
                return 200, self.values[key], self.fields.get(key, {})
            if version <= self.versions[key]:
                return 412, b"", {"Quorate-Version": self.versions[key]}
            self.versions[key] = version
            self.values.pop(key, None)
            if method == "PUT":
                self.values[key] = body
            return 200, b"", {}

    @contextmanager
    def held(self):
        self.gate.clear()
        try:
            yield
        finally:
            self.gate.set()

    def await_request(self, method, key, count=1):
        wait_until(lambda: self.requests[method, key] >= count, f"{method} {key} at the origin")


class Roaming:
    """A connection that repeats its requests, on any node, until none of them fails transiently."""

    def __init__(self, space, transient=TRANSIENT):
        self.space, self.transient, self.client = space, transient, None

    def attempt(self, commands):
        try:
            self.client = self.client or connect(self.space)
            replies = self.client.pipeline(commands)
        except (Closed, OSError):
            self.client = None
            return None
        is_final = not any(isinstance(r, RespError) and r.name in self.transient for r in replies)
        return is_final and replies

    def pipeline(self, commands):
        replies = wait_until(lambda: self.attempt(commands), f"an answer to {commands[0]}")
        errors = [reply for reply in replies if isinstance(reply, RespError)]
        expect(not errors, f"{commands[0]}: {errors[:1]}")
        return replies

    def must(self, *words):
        return self.pipeline([words])[0]


def connect(space, node=None, user="admin"):
    client = (node or next(n for n in space.cluster.nodes if n.alive())).client()
    wait_until(lambda: client.call("AUTH", user, "password") == "OK", f"{user} logs in")
    wait_until(lambda: client.call("SELECT", space.number) == "OK", "the node has the keyspace")
    return client


class Setup:
    def __init__(self, cluster, origin, ports):
        self.cluster, self.origin, self.ports = cluster, origin, ports

    def keyspace(self, name, configuration="hash", *settings):
        return Keyspace(self.cluster, name, BY_NAME[configuration], *settings)

    def set_origin(self, space, *options, url=None):
        """Returns once every node knows the options. By default the timeout is long, and writes
        are not conditional."""
        names = {option.partition("=")[0] for option in options}
        if "write" in names and "conditional" not in names:
            options += ("conditional=no",)
        if "timeout" not in names:
            options += ("timeout=60s",)
        options = (f"url={url or self.origin.url}", *options)
        administer(self.cluster, "origin", "set", space.name, *options)

        def is_shown(client):
            reply = client.call("Q.ORIGIN", "SHOW")
            return not isinstance(reply, RespError) and [o.encode() for o in options] in reply

        for node in self.cluster.nodes:
            with connect(space, node) as client:
                wait_until(lambda c=client: is_shown(c), f"node {node.id} knows the origin")

    def cache(self, name, *options, configuration="hash", url=None):
        space = self.keyspace(name, configuration)
        self.set_origin(space, *options, url=url)
        return space

    def show(self, space):
        return json.loads(self.cluster.quorate("origin", "show", space.name, "--json"))

    def total(self, metric):
        return sum(node.metric(metric) for node in self.cluster.nodes if node.alive())

    def fails(self, *words):
        try:
            self.cluster.quorate(*words)
        except Failed as failure:
            return str(failure)
        raise Failed(f"quorate {' '.join(words)} succeeded")

    def split_one(self, space):
        before = len(space.groups())

        def has_split():
            groups = space.groups()
            if len(groups) == before and not any(group["operation"] for group in groups):
                with suppress(Failed):  # the map shows whether it took effect
                    administer(self.cluster, "group", "split", str(random.choice(groups)["id"]))
            return len(groups) > before
        wait_until(has_split, f"a split of {space.name}", every=0.2)

    def kill_a_leader(self, space):
        number = wait_until(lambda: space.groups()[0]["leader-node"], "a leader")
        node = self.cluster.node(number)
        node.kill9()
        return node


def pending(client):
    return pairs(client.must("Q.ORIGIN", "SHOW"))[b"pending"]


def await_delivery(space):
    client = Roaming(space)
    wait_until(lambda: not pending(client), lambda: f"{client.must('Q.ORIGIN', 'SHOW')} is idle")
