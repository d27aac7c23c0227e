"""Clusters that serve the etcd API, Quorate's and etcd's own, and the clients that test them.

    with EtcdApiCluster(directory) as cluster:      # or RealEtcd(directory)
        cluster.start()
        cluster.etcdctl("put", "a", "1")            # its output; raises Failed if it fails
        cluster.try_etcdctl("get", "a", at=cluster.node(2), user="root:secret").returncode
        cluster.post("/v3/kv/range", {"key": b64("a")})
"""
import base64
import contextlib
import fcntl
import hashlib
import http.client
import json
import os
import select
import shutil
import subprocess
from pathlib import Path

from lib.cache import CACHE
from lib.cluster import DIE_WITH_PARENT, ROOT, Cluster, Node, http_get, run_limited
from lib.install import install
from lib.report import WATCHDOG, Failed, expect, wait_until

GO_SOURCES = Path(ROOT, "tests/etcd/go")
PEERS = CACHE / "peers"
UPSTREAM = {"etcd": "go.etcd.io/etcd/server/v3", "etcdctl": "go.etcd.io/etcd/etcdctl/v3"}
BUILD_SECONDS = 3000


@contextlib.contextmanager
def locked(path):
    """Suites run side by side, and share what they install."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{path}.lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def conda(name, *packages):
    """The bin directory of these packages of conda-forge, installed on first use."""
    prefix = PEERS / name
    with locked(prefix):
        if not (prefix / "bin").exists():
            install(["micromamba", "create", "-qy", "-p", str(prefix), "-c", "conda-forge",
                     *packages])
    return prefix / "bin"


def go(place, *words, needs="go.etcd.io/etcd/client/v3"):
    """Run the Go tool in a module. Without Go 1.27 on the machine, that of conda-forge is used."""
    tool = shutil.which("go")
    version = tool and run_limited([tool, "env", "GOVERSION"]).stdout
    if not version or version < "go1.27" or version[5] == ".":
        tool = str(conda("go-1.27", "go-nocgo=1.27") / "go")
    install([tool, "-C", str(place), "mod", "download", needs])
    done = run_limited([tool, "-C", str(place), *words], BUILD_SECONDS)
    if done.returncode:
        raise Failed(f"go {' '.join(words)}: {done.stderr[-3000:]}")
    return done.stdout


def cached_build(name, sources, build):
    """The path of a program that build(module, path) makes in a copy of tests/etcd/go.
    It is built again when go.mod or one of `sources` changes."""
    files = [GO_SOURCES / "go.mod", *sorted(sources)]
    digest = hashlib.sha256(b"".join(file.read_bytes() for file in files)).hexdigest()[:12]
    path = PEERS / "etcd" / f"{name}-{digest}"
    with locked(path):
        if not path.exists():
            module = path.with_name(f"{path.name}.module")
            shutil.rmtree(module, ignore_errors=True)
            shutil.copytree(GO_SOURCES, module)
            build(module, module / "program")
            (module / "program").rename(path)
            shutil.rmtree(module)
    return str(path)


def program(name):
    """The path of etcd, etcdctl, or a program of tests/etcd/go, built on first use."""
    def build(module, path):
        go(module, "build", "-mod=mod", "-ldflags=-s -w", "-o", str(path),
           UPSTREAM.get(name, f"./{name}"))

    own = [*GO_SOURCES.glob(f"{name}/*.go"), *GO_SOURCES.glob("connect/*.go")]
    return cached_build(name, [] if name in UPSTREAM else own, build)


def b64(text):
    return base64.b64encode(text if isinstance(text, bytes) else text.encode()).decode()


class Endpoints:
    """What clients need of either kind of cluster. `at` is a node; the default is all of them."""

    etcdctl_program = os.environ.get("ETCDCTL")  # the default is that of etcd 3.7
    user = None  # NAME:PASSWORD of the clients, unless a call names another

    def etcd_port(self, node):
        return self.listener_port("etcd", node)

    def endpoint(self, node):
        return f"{'https' if self.authority else 'http'}://127.0.0.1:{self.etcd_port(node)}"

    def endpoints(self, at=None):
        return ",".join(self.endpoint(node) for node in ([at] if at else self.nodes))

    def client_env(self, at=None, user=None):
        """The environment of etcdctl, which the programs of tests/etcd/go read too.
        user="" is anonymous."""
        env = {k: v for k, v in os.environ.items()
               if not k.startswith("ETCDCTL_") and not k.lower().endswith("_proxy")}
        env["ETCDCTL_ENDPOINTS"] = self.endpoints(at)
        if self.authority:
            env["ETCDCTL_CACERT"] = self.authority.ca
        if login := self.user if user is None else user:
            env["ETCDCTL_USER"] = login
        return env

    def etcdctl_command(self, *words):
        return [self.etcdctl_program or program("etcdctl"), "--dial-timeout=60s",
                "--command-timeout=60s", *map(str, words)]

    def try_etcdctl(self, *words, at=None, user=None, text=""):
        """The CompletedProcess of etcdctl; `text` is its input."""
        return run_limited(self.etcdctl_command(*words), env=self.client_env(at, user),
                           input=text, errors="replace")

    def etcdctl(self, *words, **options):
        done = self.try_etcdctl(*words, **options)
        if done.returncode:
            raise Failed(f"etcdctl {' '.join(map(str, words))}: {done.stdout}{done.stderr}")
        return done.stdout

    def etcdctl_json(self, *words, **options):
        return json.loads(self.etcdctl("-w", "json", *words, **options))

    @contextlib.contextmanager
    def running(self, words, at=None, user=None):
        """A client that runs beside the test, with pipes for its input and output."""
        with subprocess.Popen([*DIE_WITH_PARENT, *words], env=self.client_env(at, user),
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as child:
            try:
                yield child
            finally:
                child.kill()

    def http(self, at=None):
        """An HTTP/1.1 connection to the etcd port of a node."""
        port = self.etcd_port(at or next(node for node in self.nodes if node.serving()))
        if self.authority:
            return http.client.HTTPSConnection("127.0.0.1", port, timeout=WATCHDOG,
                                               context=self.authority.context())
        return http.client.HTTPConnection("127.0.0.1", port, timeout=WATCHDOG)

    def post(self, path, body, at=None, headers=None):
        """(status, decoded reply) of the JSON gateway. Bytes are sent as they are."""
        with contextlib.closing(self.http(at)) as connection:
            data = body if isinstance(body, bytes) else json.dumps(body).encode()
            connection.request("POST", path, data, headers or {})
            reply = connection.getresponse()
            return reply.status, json.loads(reply.read())

    def wait_serving(self):
        """Every running node answers a linearizable read, or refuses it for lack of a user."""
        def answers(node):
            try:
                return self.post("/v3/kv/range", {"key": b64("health")}, node)[0] < 500
            except (OSError, http.client.HTTPException):
                return False

        for node in self.nodes:
            if node.serving():
                wait_until(lambda node=node: answers(node), f"node {node.id} serves the etcd API")

    def etcd_leader(self):
        """The node that leads the keyspace, by its own Status reply."""
        def find():
            for node in self.nodes:
                if not node.serving():
                    continue
                done = self.try_etcdctl("-w", "json", "endpoint", "status", at=node)
                status = not done.returncode and json.loads(done.stdout)[0]["Status"]
                if status and status.get("leader") == status["header"]["member_id"]:
                    return node
            return None

        return wait_until(find, "a node reports that it leads the keyspace")


class EtcdApiCluster(Endpoints, Cluster):
    """Quorate nodes that each listen for one keyspace. With `settings`, start() creates it with
    them; otherwise the first request does."""

    def __init__(self, directory, nodes=3, flags=(), tls=False, keyspace="etcd", settings=()):
        self.etcd_keyspace, self.settings = keyspace, settings
        super().__init__(directory, nodes, flags, listeners=["etcd"], tls=tls)

    def start(self):
        leader = super().start()
        if self.settings:
            self.make_keyspace(self.etcd_keyspace, "model=etcd", *self.settings)
        self.wait_serving()
        return leader

    def enable_auth(self, password="secret"):
        """Create the user root and require authentication. Later calls are made as root."""
        self.etcdctl("user", "add", f"root:{password}")
        self.etcdctl("user", "grant-role", "root", "root")
        self.etcdctl("auth", "enable")
        self.user = f"root:{password}"


class EtcdNode(Node):
    def peer_url(self):
        return f"http://127.0.0.1:{self.peer_port}"

    def command(self):
        cluster, url = self.cluster, self.cluster.endpoint(self)
        members = ",".join(f"node{node.id}={node.peer_url()}" for node in cluster.nodes)
        return [*DIE_WITH_PARENT, cluster.binary, "--name", f"node{self.id}",
                "--data-dir", self.dir, "--log-level", "error",
                "--listen-client-urls", url, "--advertise-client-urls", url,
                "--listen-peer-urls", self.peer_url(),
                "--initial-advertise-peer-urls", self.peer_url(),
                "--initial-cluster", members, *cluster.flags]

    def is_ready(self):
        try:
            return http_get(self.host, self.cluster.etcd_port(self), "/readyz")[0] == 200
        except OSError:
            return False


class RealEtcd(Endpoints, Cluster):
    """etcd itself, without TLS. Its nodes are started, killed and paused like Quorate's."""

    def __init__(self, directory, nodes=3, flags=()):
        super().__init__(directory, nodes, flags, binary_file=program("etcd"), extra_ports=nodes)
        self.nodes = [EtcdNode(self, node.id) for node in self.nodes]

    def leader(self):
        return self.etcd_leader()


def cluster_under_test(directory, nodes=3, progress_interval="10m"):
    """Quorate. With SERVER=etcd it is etcd, which shows whether a test itself is right."""
    if os.environ.get("SERVER") == "etcd":
        return RealEtcd(directory, nodes, ["--watch-progress-notify-interval", progress_interval])
    return EtcdApiCluster(directory, nodes, ["--memory", "256MB", "--etcd-progress-interval",
                                             progress_interval])


def read_line(child):
    """The next line of a child's output. It reads no further, so communicate() gets the rest."""
    line = b""
    while not line.endswith(b"\n"):
        if not select.select([child.stdout], [], [], WATCHDOG)[0]:
            raise Failed(f"{child.args[len(DIE_WITH_PARENT):]} prints no line after {line!r}")
        if not (byte := os.read(child.stdout.fileno(), 1)):
            raise Failed(f"{child.args[len(DIE_WITH_PARENT):]} ended after {line!r}")
        line += byte
    return line[:-1].decode(errors="replace")


def expect_line(child, wanted):
    line = read_line(child)
    expect(line == wanted, f"the client printed {line!r}, not {wanted!r}")


def finish(child, text=""):
    """Give a child the rest of its input; its output, if it ends well."""
    output = child.communicate(text, BUILD_SECONDS)[0].strip()
    expect(child.returncode == 0, f"the client ended with {child.returncode}:\n{output[-12000:]}")
    return output
