"""What a node calls outside the cluster: steps of sagas, and the collector of traces."""
import http.server
import json
import os
import ssl
import threading

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.report import expect, wait_until
from lib.tls import Authority


class Called:
    """An HTTPS server at that address, with a certificate of this authority made out to 127.0.0.1; it remembers what came."""

    def __init__(self, authority, host):
        called = self.called = []

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                called.append((self.path, self.rfile.read(int(self.headers["Content-Length"]))))
                self.send_response(200)
                self.send_header("Content-Length", "2")
                self.end_headers()
                self.wfile.write(b"ok")

            def log_message(self, *_):
                pass

        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*authority.node())
        self.server = http.server.ThreadingHTTPServer((host, 0), Handler)
        self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        self.place = f"{host}:{self.server.server_port}"
        self.server.handle_error = lambda *_: None  # who does not trust it hangs up
        threading.Thread(target=self.server.serve_forever, daemon=True).start()


def only_who_proves_its_name_is_called(directory):
    ours, theirs = (Authority(os.path.join(directory, name)) for name in ("ours", "theirs"))
    bank, elsewhere, stranger = Called(ours, "127.0.0.1"), Called(ours, "127.0.0.2"), Called(theirs, "127.0.0.1")
    flags = ["--saga-http", ",".join(s.place for s in (bank, elsewhere, stranger)), "--trace-to", f"https://{bank.place}", "--trace-sample", "100%",
             *LONG_REQUEST_TIMEOUT]
    with Cluster(os.path.join(directory, "cluster"), nodes=1, flags=flags) as cluster:
        cluster.nodes[0].env = {"SSL_CERT_FILE": ours.ca}
        cluster.start()
        file = os.path.join(directory, "pay.json")
        for name, server, state in (("good", bank, "done"), ("misnamed", elsewhere, "undone"), ("thief", stranger, "undone")):
            with open(file, "w", encoding="utf-8") as f:
                json.dump({"steps": [{"name": "pay", "do": f"https://{server.place}/pay", "retries": 1, "wait_ms": 50, "limit_ms": 60000}]}, f)
            cluster.quorate("saga", "define", name, file)
            with cluster.node(1).client() as c:
                c.must("FCALL", "saga_start", "1", "{saga}", name, name, "{}")
            wait_until(lambda id=name, to=state: id in cluster.quorate("saga", "list", f"state={to}"), f"{name} is {state}")
        expect([path for path, _ in bank.called].count("/pay") == 1, f"the bank was called with {bank.called}")
        expect(not elsewhere.called and not stranger.called, "a request went to who did not prove its name")
        wait_until(lambda: any(path == "/v1/traces" for path, _ in bank.called), "traces come by TLS")
        wait_until(lambda: "TLS failed with" in cluster.node(1).log(), "the log says why")


OUTSIDE = [("outside the cluster only who proves its name is called", only_who_proves_its_name_is_called)]
