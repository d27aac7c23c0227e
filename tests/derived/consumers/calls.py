"""Triggers that call an HTTP service."""
import collections
import contextlib
import http.server
import json
import threading

from common import (
    Roaming,
    await_idle,
    await_state,
    connect,
    create,
    equal,
    keyspace,
    pairs,
    refused,
)

from lib.report import WATCHDOG, expect, wait_until


class Receiver(http.server.ThreadingHTTPServer):
    """`answer` gives the status for a record, or None to close the connection."""

    request_queue_size = 128

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.address = f"127.0.0.1:{self.server_port}"
        self.answer, self.calls = lambda _: 200, collections.defaultdict(list)

    def handle_error(self, *_):
        """A killed node resets its connections."""

    def call(self, name):
        return f"call=http://{self.address}/{name}"

    def accepted(self, name):
        """The records in the order of their first arrival."""
        found = {}
        for key, record, status in list(self.calls[name]):
            if status == 200:
                equal(found.setdefault(key, record), record, f"the record of {key}")
        return list(found.values())


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        record = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        status = self.server.answer(record)
        self.server.calls[self.path[1:]].append((self.headers["Idempotency-Key"], record, status))
        self.close_connection = not status
        if status:
            self.send_response(status)
            self.send_header("Content-Length", "0")
            self.end_headers()

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def receiver():
    with Receiver() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


def dead_letters(client, name):
    entries = client.pipeline([("SELECT", 2), ("XRANGE", f"{name}:dead", "-", "+"), ("SELECT", 0)])
    return [json.loads(pairs(fields)[b"record"]) for _, fields in entries[1]]


def changes_of(records):
    return [(record["key"], int(record["after"]["value"])) for record in records]


def outage(cluster):
    """The runner's node dies while the service is down."""
    service, _ = cluster.receivers
    source, home = Roaming(keyspace(cluster, "outage")), keyspace(cluster, "outage-home", "single")
    target, written = Roaming(home), [(f"k{n % 7}", n) for n in range(300)]
    service.answer = lambda record: 400 if record["key"] == "poison" else 200
    target.must("Q.CONSUMER", "CREATE", "t", "TRIGGER", "from=outage", service.call("outage"))
    source.pipeline([("SET", *change) for change in [*written[:100], ("poison", 0)]])
    await_state(target, "t", "running", dead_letters=1, lag_ms=0)
    service.answer = lambda _: None
    source.pipeline([("SET", *change) for change in written[100:]])
    await_state(target, "t", "retrying")
    cluster.node(home.groups()[0]["leader-node"]).kill9()
    service.answer = lambda _: 200
    await_idle(target, "t")

    arrived = changes_of(service.accepted("outage"))
    dead = changes_of(dead_letters(target, "t"))
    equal(sorted(arrived + dead), sorted([*written, ("poison", 0)]), "arrived or dead")
    equal(sorted(arrived, key=lambda change: change[0]), sorted(arrived), "the order of each key")
    keys = {(record["place"], key) for key, record, _ in service.calls["outage"]}
    equal(len(keys), len(written) + 1, "the number of idempotency keys")
    expect(len(service.calls["outage"]) > len(keys), "no call was repeated")


def slow_service(cluster):
    slow, fast = cluster.receivers
    c, may_answer = connect(keyspace(cluster, "slow", "single")), threading.Event()
    slow.answer, fast.answer = lambda _: may_answer.wait(WATCHDOG) and 200, lambda _: 200
    cluster.create_topic("slow", partitions=2)
    for name, service in (("slow", slow), ("near", fast)):
        create(c, name, "TRIGGER", "from=topic:slow", service.call(name), "timeout=1h")
    c.pipeline([("Q.TOPIC", "ADD", "slow", f"k{n % 40}", n) for n in range(200)])
    wait_until(lambda: len(fast.accepted("near")) == 200, "the other trigger has all records")
    equal(slow.accepted("slow"), [])
    may_answer.set()
    await_state(c, "slow", "running", processed=200)
    arrived = changes_of(slow.accepted("slow"))
    equal(sorted(arrived, key=lambda change: change[0]),
          sorted((f"k{n % 40}", n) for n in range(200)))


def flush_between_changes(cluster):
    """Two triggers post to one service, which fails the first attempt of the first two records."""
    service, _ = cluster.receivers
    c, names = connect(keyspace(cluster, "flushed", "single")), ("first", "second")
    home, failures = connect(keyspace(cluster, "flushed-home", "single")), {}
    service.answer = lambda record: failures.pop(record.get("key"), 200)
    for name in names:
        create(home, name, "TRIGGER", "from=flushed", service.call(name))
        home.must("Q.CONSUMER", "PAUSE", name)
        await_state(home, name, "paused")
    c.pipeline([("SET", "before", 1), ("FLUSHDB",), ("SET", "after", 1)])
    for name in names:
        failures |= {"before": 503, None: 503}
        home.must("Q.CONSUMER", "RESUME", name)
        wait_until(lambda name=name: len(service.accepted(name)) == 3, "all records arrive")
        equal([record.get("key") for record in service.accepted(name)], ["before", None, "after"])
    keys = {key for name in names for key, *_ in service.calls[name]}
    equal(len(keys), 6, "the number of idempotency keys")


def failing_calls(cluster):
    service, _ = cluster.receivers
    c = connect(keyspace(cluster, "failing-calls", "single"))
    service.answer = lambda record: 503 if record["after"]["value"] == "0" else 200
    options = ("TRIGGER", "from=failing-calls")
    create(c, "stops", *options, service.call("stops"), "retries=1", "on-error=stop")
    c.pipeline([("SET", "k", 0), ("SET", "k", 1)])
    expect("status 503" in await_state(c, "stops", "stopped")["error"], "the status")
    equal([status for *_, status in service.calls["stops"]], [503, 503])
    c.must("Q.CONSUMER", "SKIP", "stops")
    await_state(c, "stops", "running", dead_letters=1, lag_ms=0)
    equal(changes_of(service.accepted("stops")), [("k", 1)])
    for wrong, words in (([f"call=http://127.0.0.1:{cluster.node(1).admin_port}/"], "--saga-http"),
                         ([service.call("a b")], "invalid"), (["call=file:///x"], "URL"),
                         ([service.call("x"), "keys=k"], "takes no keys="),
                         (["copy=yes", "keys=c$key", "retries=1"], "needs call=")):
        refused(c.call("Q.CONSUMER", "CREATE", "wrong", *options, *wrong), words)


def protections(cluster):
    service, _ = cluster.receivers
    space = keyspace(cluster, "people", "single", "subjects=hashtag")
    c, create_t = connect(space), ("Q.CONSUMER", "CREATE", "t", "TRIGGER", service.call("people"))
    c.must("ACL", "SETUSER", "caller", "on", ">password", "~public:*", "+@all")
    refused(connect(space, user="caller").call(*create_t, "from=people"), "NOPERM")

    service.answer = lambda _: 503
    c.must(*create_t, "from=people", "retries=1000")
    c.must("SET", "{a}", "secret")
    await_state(c, "t", "retrying")
    c.must("Q.SUBJECT", "ERASE", "a")
    wait_until(lambda: "secret" not in repr(service.calls["people"][-1]), "a redacted attempt")
    service.answer = lambda _: 200
    await_idle(c, "t")
    accepted = service.accepted("people")
    expect(accepted and "secret" not in repr(accepted), f"{accepted}")
    c.must("Q.CONSUMER", "DROP", "t")
    wait_until(lambda: "external:call/t" in str(cluster.node(1).ask("/v1/keyspaces/people/copies")),
               "the service is a copy")


CASES = [
    ("after an outage of a service and a kill, each change has arrived or is dead", outage),
    ("a slow service delays no other trigger", slow_service),
    ("a flush is posted in order, and each trigger has its own idempotency keys",
     flush_between_changes),
    ("a failing call stops a trigger on request, and wrong calls are refused", failing_calls),
    ("calls obey rights and erasures, and the service counts as a copy", protections),
]
