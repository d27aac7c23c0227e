"""An HTTP proxy on loopback that answers chosen requests itself, as a faulty server would."""
import contextlib
import threading
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from lib.report import WATCHDOG


class Handler(BaseHTTPRequestHandler):
    """One request for each connection."""

    def log_message(self, *_):
        pass

    def read_body(self):
        if self.headers["Transfer-Encoding"] != "chunked":
            return self.rfile.read(int(self.headers["Content-Length"] or 0))
        body = b""
        while size := int(self.rfile.readline(), 16):
            body += self.rfile.read(size + 2)[:-2]
        self.rfile.readline()
        return body

    def forward(self, body):
        fields = {k: v for k, v in self.headers.items() if k.lower() != "transfer-encoding"}
        with contextlib.closing(HTTPConnection("127.0.0.1", self.server.target, WATCHDOG)) as to:
            to.request(self.command, self.path, body, fields)
            reply = to.getresponse()
            return reply.status, reply.read(), reply.getheaders()

    def serve(self):
        with contextlib.suppress(ConnectionError):  # the test has ended a node
            self.body = self.read_body()
            answer = self.server.intercept(self)
            status, body, fields = (*answer, [])[:3] if answer else self.forward(self.body)
            self.send_response_only(status)
            for name, value in fields:
                if name.lower() not in ("connection", "content-length", "transfer-encoding"):
                    self.send_header(name, value)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    do_GET = do_PUT = do_POST = do_DELETE = serve  # noqa: N815


class KeepAliveHandler(Handler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True


class Interceptor(ThreadingHTTPServer):
    """intercept(request) returns (status, body), (status, body, fields), or None to pass the
    request to port `target`. A ConnectionError closes the connection."""

    def __init__(self, target, intercept, handler=Handler):
        super().__init__(("127.0.0.1", 0), handler)
        self.target, self.intercept = target, intercept
        self.address = f"127.0.0.1:{self.server_port}"

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()
