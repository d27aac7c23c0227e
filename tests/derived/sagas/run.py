#!/usr/bin/env python3
"""`quorate saga define`, the HTTP requests that a node makes for sagas and traces, and the example
of a choreographed saga."""
import contextlib
import http.server
import json
import os
import sys
import threading
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.report import expect, run_cases, wait_until
from lib.single import command, single_node
from derived.sagas import choreography


@contextlib.contextmanager
def service(*answers):
    """Gives each (status, Retry-After) in turn, then 200. It never closes a connection first.
    Yields its address, and the (time, body) of each request."""
    requests = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            status, wait = answers[len(requests)] if len(requests) < len(answers) else (200, 0)
            requests.append((time.monotonic(), body))
            self.send_response(status)
            self.send_header("Retry-After", str(wait))
            self.send_header("Content-Length", "0")
            self.end_headers()
            self.rfile.read()

        def log_message(self, *_):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_port}", requests
        finally:
            server.shutdown()


def errors_name_line_and_step(directory):
    text = '{"steps": [\n {"name": "a", "do": "a"},\n {"name": "b", "do": "b",\n  "retires": 3}\n]}'
    with single_node(directory) as node:
        said = command("saga", "define", "s", "-", node=node, stdin=text)
        error = "quorate saga define: line 4, step 2: b has an unknown member: retires\n"
        expect(said == (1, error), f"{said}")
        corrected = text.replace("retires", "retries")
        said = command("saga", "define", "s", "-", node=node, stdin=corrected)
        expect(said == (0, "s is defined\n"), f"{said}")


def steps_honour_retry_after(directory):
    """The step's limit is an hour, so only the end of the response can end an attempt."""
    with (service((429, 600)) as (busy, _), service() as (idle, _),
          single_node(directory, "--saga-http", f"{busy},{idle}") as node, node.client() as client):
        for name, place in ("busy", busy), ("idle", idle):
            steps = [{"name": "a", "do": f"http://{place}/", "wait_ms": 1, "limit_ms": 3600000}]
            command("saga", "define", name, "-", node=node, stdin=json.dumps({"steps": steps}))
            client.must("FCALL", "saga_start", 1, "{saga}", name, name, "{}")
        wait_until(lambda: client.must("HGET", "{saga}:run:idle", "state") == b"done", "it is done")
        lines = wait_until(lambda: [line for line in client.must("LRANGE", "{saga}:log:busy", 0, -1)
                                    if b"status 429" in line], "the attempt fails")
        due = client.must("ZSCORE", "{saga}:due", "busy")
        expect(due and float(due) - json.loads(lines[0])["ms"] == 600000, f"{due} after {lines}")


def traces_are_sent_again(directory):
    with (service((503, 3), (400, 0)) as (place, requests),
          single_node(directory, "--trace-to", f"http://{place}") as node, node.client() as client):
        client.must("CLIENT", "TRACE", f"00-{'ab' * 16}-{'cd' * 8}-01")
        client.must("SET", "k", "v")
        wait_until(lambda: len(requests) == 2, "the batch comes again")
        expect(requests[0][1] == requests[1][1], "another batch came")
        expect(requests[1][0] - requests[0][0] > 2.5, "it came before Retry-After allowed")
        client.must("GET", "k")
        wait_until(lambda: len(requests) == 3, "the next batch comes")
        expect(requests[2][1] != requests[1][1], "a batch that was refused with 400 came again")


def choreography_is_one_trace(directory):
    with service() as (place, requests):
        choreography.is_one_trace(directory, f"http://{place}", requests)


CASES = [
    ("an error in a definition names its line and step", errors_name_line_and_step),
    ("a step honours Retry-After, and ends with its response", steps_honour_retry_after),
    ("a batch of traces is sent again after Retry-After", traces_are_sent_again),
    ("a choreography survives kill -9 of each service and the leader", choreography.survives_kill9),
    ("a choreography handles each event once", choreography.handles_each_event_once),
    ("a choreography with its compensations is one trace", choreography_is_one_trace),
]

if __name__ == "__main__":
    run_cases("sagas", CASES)
