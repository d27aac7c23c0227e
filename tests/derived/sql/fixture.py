"""A keyspace with history, and `quorate sql` as a command and as a listener."""
import base64
import contextlib
import json
import os
import subprocess
from http.client import HTTPConnection

from lib.cluster import DIE_WITH_PARENT, EXTRA_PORT
from lib.keyspaces import CONFIGURATIONS, Keyspace
from lib.patience import administer
from lib.report import WATCHDOG, expect, wait_until
from lib.resp import RespError

PASSWORD = "password"
BY_NAME = {configuration.name: configuration for configuration in CONFIGURATIONS}


def equal(got, expected, what="the result"):
    expect(got == expected, f"{what} is {got!r:.800}, not {expected!r:.800}")


def add_user(cluster, name, *rules):
    administer(cluster, "user", "set", name, "on", f">{PASSWORD}", *rules)
    for node in cluster.nodes:
        with node.client() as client:
            wait_until(lambda c=client: c.call("AUTH", name, PASSWORD) == "OK", "the user exists")


def parse(output):
    return json.loads(output, object_hook=lambda o: bytes.fromhex(o["hex"]) if "hex" in o else o)


def failure_of(process):
    """The error of a command with --json, which must have printed nothing else."""
    output = process.communicate(timeout=WATCHDOG)[0]
    equal((process.returncode, sorted(parse(output))), (1, ["error", "reason"]), f"{output!r:.300}")
    return parse(output)


class Shop:
    def __init__(self, cluster, name, configuration="history-hash", *settings):
        self.cluster, self.name = cluster, name
        self.keyspace = Keyspace(cluster, name, BY_NAME[configuration], *settings)
        for node in cluster.nodes:
            self.client = self.connect(node)
        wait_until(lambda: self.client.call("DEL", "absent") == 0, "the keyspace takes writes")

    def connect(self, node):
        client = node.client()
        client.must("AUTH", "admin", PASSWORD)
        wait_until(lambda: client.call("SELECT", self.name) == "OK", "the node has the keyspace")
        return client

    def write(self, commands):
        """A write that was refused for the clocks, as happens on a busy machine, has no effect."""
        def attempt(batch):
            replies = self.client.pipeline([("MULTI",), *batch, ("EXEC",)])[-1]
            if isinstance(replies, RespError) and replies.name in ("CLOCKUNSAFE", "ABORTED"):
                return False
            expect(isinstance(replies, list) and not any(isinstance(r, RespError) for r in replies),
                   f"{replies!r:.300}")
            return True
        for at in range(0, len(commands), 1000):
            wait_until(lambda at=at: attempt(commands[at:at + 1000]), "the clocks agree")

    def now(self):
        seconds, micros = self.client.must("TIME")
        return f"{int(seconds)}.{int(micros):06}"

    def start(self, *words, user="admin", node=None, env=None, **streams):
        node = node or next(n for n in self.cluster.nodes if n.serving())
        login = {"QUORATE_USER": user, "QUORATE_PASSWORD": PASSWORD} if user else {}
        clean = {
            name: value
            for name, value in os.environ.items()
            if name == "QUORATE_MUTANT" or not name.startswith("QUORATE_")
        }
        return subprocess.Popen(
            [*DIE_WITH_PARENT, self.cluster.binary, "sql", "--keyspace", self.name,
             "--timeout", f"{WATCHDOG}s", *words, "--node", f"{node.host}:{node.admin_port}",
             *self.cluster.command_flags],
            env=clean | login | (env or {}),
            **{"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE,
               **streams})

    def output(self, *words, stdin=b"", **options):
        process = self.start(*words, **options)
        output, errors = process.communicate(stdin, WATCHDOG)
        equal(process.returncode, 0, f"the status of {words!r:.300} ({errors + output!r:.500})")
        return output

    def result(self, *words, **options):
        return parse(self.output(*words, "--json", **options))

    def rows(self, *words, **options):
        return self.result(*words, **options)["rows"]

    def fails(self, error, reason, *words, **options):
        failure = failure_of(self.start(*words, "--json", **options))
        expect(failure["error"] == error and reason in failure["reason"], f"{words}: {failure}")

    @contextlib.contextmanager
    def listener(self, *words, **options):
        port = EXTRA_PORT + self.cluster.offset
        with self.start("--listen", f"127.0.0.1:{port}", *words, **options) as process:
            try:
                equal(process.stdout.readline(), b"SQL: POST http://127.0.0.1:%d/query\n" % port)
                yield Listener(port, process)
                process.terminate()
                equal(process.wait(WATCHDOG), 0, "the listener's status")
            finally:
                process.kill()


class Listener:
    def __init__(self, port, process):
        self.port, self.process = port, process

    def send(self, statement, query="", login=f"admin:{PASSWORD}", connection=None, **fields):
        connection = connection or HTTPConnection("127.0.0.1", self.port, WATCHDOG)
        if login:
            fields["Authorization"] = "Basic " + base64.b64encode(login.encode()).decode()
        connection.request("POST", "/query" + query, statement.encode(), fields)
        return connection

    def post(self, *args, **options):
        with contextlib.closing(self.send(*args, **options)) as connection:
            response = connection.getresponse()
            return response.status, response.read()

    def result(self, statement, **options):
        status, body = self.post(statement, **options)
        equal(status, 200, f"the status of {statement} ({body!r:.300})")
        return parse(body)

    def refuses(self, status, error, *args, **options):
        got, body = self.post(*args, **options)
        equal((got, parse(body).get("error")), (status, error), f"the response {body!r:.300}")
