"""Receives OTLP over HTTP, and decodes it with OpenTelemetry's own definitions."""
import base64
import http.server
import importlib
import json
import threading
from types import SimpleNamespace

from lib.kafka import python_package

ID_BYTES = {"traceId": 16, "spanId": 8, "parentSpanId": 8}


def ids_as_base64(members):
    """OTLP writes ids in hex. That is its one departure from protobuf's JSON."""
    for name, size in ID_BYTES.items():
        if name in members:
            raw = bytes.fromhex(members[name])
            if len(raw) != size or not any(raw):
                raise ValueError(f"{name} is {members[name]}")
            members[name] = base64.b64encode(raw).decode()
    return members


def plain(attributes):
    return {a.key: getattr(a.value, a.value.WhichOneof("value")) for a in attributes}


def spans_of(request):
    for resource in request.resource_spans:
        node = int(plain(resource.resource.attributes)["service.instance.id"])
        for span in (span for scope in resource.scope_spans for span in scope.spans):
            yield SimpleNamespace(
                node=node, name=span.name, trace=span.trace_id.hex(), id=span.span_id.hex(),
                parent=span.parent_span_id.hex(), began=span.start_time_unix_nano,
                ended=span.end_time_unix_nano, attributes=plain(span.attributes),
                is_server=span.kind == span.SPAN_KIND_SERVER,
                is_error=span.status.code == span.status.STATUS_CODE_ERROR,
                links=[link.trace_id.hex() for link in span.links])


class Collector(http.server.ThreadingHTTPServer):
    def __init__(self):
        python_package("opentelemetry-proto", "1.46.2")
        self.service = importlib.import_module(
            "opentelemetry.proto.collector.trace.v1.trace_service_pb2")
        self.parse = importlib.import_module("google.protobuf.json_format").ParseDict
        self.spans, self.bodies, self.failures = [], [], []
        self.logins, self.status, self.reply = set(), 200, b""
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def take(self, body):
        """An unknown field, or a value of the wrong type, is a failure."""
        self.bodies.append(body)
        try:
            members = json.loads(body, object_hook=ids_as_base64)
            self.spans += [*spans_of(self.parse(members, self.service.ExportTraceServiceRequest()))]
        except Exception as failure:  # noqa: BLE001
            self.failures.append(failure)

    def children(self, trace, parent, name=None):
        return [span for span in self.spans
                if (span.trace, span.parent) == (trace, parent) and name in (None, span.name)]


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        length = int(self.headers["Content-Length"])
        if len(body := self.rfile.read(length)) == length:  # else the node was killed
            self.server.take(body)
        self.server.logins.add(self.headers["Authorization"])
        self.send_response(self.server.status)
        self.send_header("Content-Length", str(len(self.server.reply)))
        self.end_headers()
        self.wfile.write(self.server.reply)

    def log_message(self, *_):
        pass
