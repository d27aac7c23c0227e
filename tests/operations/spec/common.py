"""A cluster with TLS whose commands log in as a chosen user."""
import base64
import contextlib
import fcntl
import json
import os
import subprocess
from http.client import HTTPSConnection

from lib.cluster import DIE_WITH_PARENT, LONG_REQUEST_TIMEOUT, Cluster, binary, run_limited
from lib.report import WATCHDOG, expect
from lib.tls import Authority

PASSWORD = "password"
PIPE_BYTES = 4096
LOGIN_VARIABLES = ("QUORATE_USER", "QUORATE_PASSWORD")  # for the requests of lib.cluster
ORIGIN = "127.0.0.1:9"  # of cluster.yaml; no test reads a key that would be loaded from it
with open(os.path.join(os.path.dirname(__file__), "cluster.yaml"), encoding="utf-8") as sample:
    SAMPLE = sample.read()


def edited(old, new, text=SAMPLE):
    expect(text.count(old) == 1, f"the file has {old!r} {text.count(old)} times")
    return text.replace(old, new)


def line_of(part, text):
    return text[:text.index(part)].count("\n") + 1


class Site(Cluster):
    def __init__(self, directory, nodes=3, program=None):
        super().__init__(directory, nodes, [*LONG_REQUEST_TIMEOUT, "--memory", "256MB"],
                         binary_file=program)
        self.authority = Authority(os.path.join(directory, "certs"))
        self.flags += self.authority.node_flags() + ([] if program else ["--origin-http", ORIGIN])
        self.tls = self.authority.context()
        self.write("admin.pw", f"{PASSWORD}\n")
        self.write("ann.pw", "ann's first\n")

    def write(self, name, content):
        path = os.path.join(self.dir, name)
        with open(path, "wb") as file:
            file.write(content if isinstance(content, bytes) else content.encode())
        return path

    def line(self, words, user):
        at = next(n for n in self.nodes if n.serving())
        login = ["--user", user, "--password-file", f"{self.dir}/admin.pw"] if user else []
        return [binary(), *words, "--node", f"{at.host}:{at.admin_port}", "--tls-ca",
                self.authority.ca, *login]

    def run(self, *words, status=0, says="", user="admin"):
        environment = {k: v for k, v in os.environ.items() if k not in LOGIN_VARIABLES}
        done = run_limited(self.line(words, user), input="", env=environment)
        expect(done.returncode == status and says in done.stdout + done.stderr,
               f"{' '.join(words)}: {done.returncode} {done.stdout}{done.stderr}")
        return done.stdout

    def apply(self, text, *words, **expected):
        return self.run("apply", "-f", self.write("cluster.yaml", text), *words, **expected)

    def diff(self, text, *words, **expected):
        return self.run("diff", "-f", self.write("cluster.yaml", text), *words, **expected)

    def changes(self, text, *words, **expected):
        listed = json.loads(self.apply(text, "--json", *words, **expected))["changes"]
        return [f"{c['action']} {c['kind']} {c.get('name', '')}".strip() for c in listed]

    @contextlib.contextmanager
    def running_apply(self, text, *words):
        """The process and its output. It blocks once PIPE_BYTES of that are unread."""
        line = self.line(("apply", "-f", self.write("running.yaml", text), *words), "admin")
        read_end, write_end = os.pipe()
        fcntl.fcntl(write_end, fcntl.F_SETPIPE_SZ, PIPE_BYTES)
        with open(read_end, encoding="utf-8") as output, subprocess.Popen(
                [*DIE_WITH_PARENT, *line], stdin=subprocess.DEVNULL, stdout=write_end,
                stderr=write_end) as process:
            os.close(write_end)
            try:
                yield process, output
            finally:
                process.kill()

    def post(self, path, form):
        """The name of the error, or OK."""
        at = self.nodes[0]
        login = base64.b64encode(f"admin:{PASSWORD}".encode()).decode()
        with contextlib.closing(HTTPSConnection(at.host, at.admin_port, timeout=WATCHDOG,
                                                context=self.tls)) as connection:
            connection.request("POST", path, form, {"Authorization": f"Basic {login}"})
            return json.loads(connection.getresponse().read()).get("error", "OK")

    def connect(self, keyspace):
        client = next(n for n in self.nodes if n.serving()).client()
        client.must("AUTH", "admin", PASSWORD)
        client.must("SELECT", keyspace)
        return client

    def accepts(self, user, password):
        with self.nodes[0].client() as client:
            return client.call("AUTH", user, password) == "OK"

    def stored(self):
        """The spec, and the stored rules, whose salts would show a password that was set again."""
        return self.run("spec"), self.ask("/v1/backup/users")

    def refuses(self, text, part, says, *words, user="admin"):
        """The file is refused with the line of `part`, and the cluster stays as it was."""
        before = self.stored()
        problem = json.loads(self.apply(text, "--json", *words, status=2, user=user))["problems"][0]
        expect(says in problem["reason"] and
               problem.get("line") == (line_of(part, text) if part else None), f"{part}: {problem}")
        expect(self.stored() == before, f"{part}: the cluster has changed")
