"""A collector of OpenTelemetry's protocol (OTLP, JSON over HTTP), as far as a test of what nodes send it needs one."""
import http.server
import json
import threading
from typing import Any


def plain(attributes: list[dict[str, Any]]) -> dict[str, str]:
    return {a["key"]: next(iter(a["value"].values())) for a in attributes}


class Collector:
    def __init__(self) -> None:
        self.spans: list[dict[str, Any]] = []
        collector = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                told = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                for resource in told["resourceSpans"]:
                    service = plain(resource["resource"]["attributes"])
                    for scope in resource["scopeSpans"]:
                        collector.spans += [{**span, "attributes": plain(span["attributes"]), "service": service} for span in scope["spans"]]
                self.send_response(200 if self.path == "/v1/traces" else 404)
                self.send_header("Content-Length", "2")
                self.end_headers()
                self.wfile.write(b"{}")

            def log_message(self, format: str, *args: Any) -> None:
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def close(self) -> None:
        self.server.shutdown()
        self.server.server_close()
