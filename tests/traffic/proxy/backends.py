"""Servers behind the proxy, and a plain client."""

import contextlib
import http.client
import http.server
import json
import socket
import threading

from lib.balancer import Proxy, free_port
from lib.report import WATCHDOG, expect


def same(got, wanted):
    expect(got == wanted, f"got {got!r:.400}, wanted {wanted!r:.400}")


class Handler(http.server.BaseHTTPRequestHandler):
    """The last segment of the path chooses the behaviour. By default it describes the request."""

    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def read_body(self):
        if self.headers["Transfer-Encoding"] != "chunked":
            return self.rfile.read(int(self.headers["Content-Length"] or 0))
        body = b""
        while size := int(self.rfile.readline(), 16):
            body += self.rfile.read(size + 2)[:-2]
        while self.rfile.readline().strip():
            pass
        return body

    def handle_expect_100(self):
        if not self.path.endswith("/forbidden"):
            return super().handle_expect_100()
        self.reply(b"", 403)
        return False

    def reply(self, body, status=200):
        head = f"HTTP/1.1 {status} Test\r\nContent-Length: {len(body)}\r\n\r\n".encode()
        self.wfile.write(head + (b"" if self.command == "HEAD" else body))

    def serve(self):
        body, action = self.read_body(), self.path.rpartition("/")[2]
        self.server.seen.append((self.command, self.path))
        raw = {
            "drop": b"",
            "garbage": b"SSH-2.0\r\n",
            "until-close": b"HTTP/1.0 200 OK\r\n\r\nall of it",
            "truncated": b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n",
            "chunks": b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n"
            b"2\r\nab\r\n1\r\nc\r\n0\r\nDigest: 7\r\n\r\n",
        }
        if action in raw:
            self.wfile.write(raw[action])
            self.close_connection = True
        elif action == "surplus":
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok" * 2)
        elif self.headers["Upgrade"]:
            self.wfile.write(
                b"HTTP/1.1 101 Switching\r\nConnection: upgrade\r\nUpgrade: echo\r\n\r\nhello "
            )
            self.wfile.write(self.rfile.read().upper())
            self.close_connection = True
        elif action == "echo":
            self.reply(body)
        elif action == "health":
            self.reply(b"", self.server.health)
        else:
            if action == "wait":
                self.server.release.wait(WATCHDOG)
            self.reply(
                json.dumps(
                    {
                        "port": self.server.server_port,
                        "path": self.path,
                        "headers": dict(self.headers),
                    }
                ).encode()
            )

    do_GET = do_HEAD = do_POST = do_PUT = do_OPTIONS = do_QUERY = serve


class Backend(http.server.ThreadingHTTPServer):
    def __init__(self, cluster, port=None):
        super().__init__(("127.0.0.1", port or free_port(cluster)), Handler)
        self.connections = 0
        self.seen, self.health, self.release = [], 200, threading.Event()
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def process_request(self, *arguments):
        self.connections += 1
        super().process_request(*arguments)

    def handle_error(self, *_):
        pass  # the proxy may close a connection at any time

    def __exit__(self, *_):
        self.release.set()
        self.shutdown()
        self.server_close()


def register(cluster, name, port, *settings):
    cluster.quorate("service", "add", name, f"127.0.0.1:{port}", *settings)


@contextlib.contextmanager
def balanced(cluster, name, count, options="", *flags):
    """(the proxy, its port, the backends)"""
    with contextlib.ExitStack() as stack:
        backends = [stack.enter_context(Backend(cluster)) for _ in range(count)]
        for backend in backends:
            register(cluster, name, backend.server_port)
        port = free_port(cluster)
        proxy = stack.enter_context(
            Proxy(cluster, "--http", f"127.0.0.1:{port}={name}{options}", *flags)
        )
        proxy.wait_backends(count)
        yield proxy, port, backends


def connect(port, source="127.0.0.1"):
    return contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, WATCHDOG, (source, 0)))


def fetch(port, path="/", method="GET", body=None, headers=None):
    with connect(port) as c:
        c.request(method, path, body, headers or {})
        response = c.getresponse()
        return response.status, response.read()


def exchange(port, request):
    """Sends the bytes, half-closes, and returns all that comes back."""

    def send():
        with contextlib.suppress(OSError):  # the proxy may have answered and closed
            s.sendall(request)
            s.shutdown(socket.SHUT_WR)

    with socket.create_connection(("127.0.0.1", port), WATCHDOG) as s:
        threading.Thread(target=send).start()
        return s.makefile("rb").read()
