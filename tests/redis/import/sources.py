"""Servers to import from, writes of all kinds to them, and the importer."""
import contextlib
import os
import random
import socket
import subprocess
import sys
import tempfile
import threading
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import DIE_WITH_PARENT, LONG_REQUEST_TIMEOUT, Cluster, binary, port_range
from lib.released import LEVEL_2, released_binary
from lib.report import SCRIPT_WATCHDOG, WATCHDOG, Skip, expect, wait_until
from lib.resp import Client, Closed, RespError

def free_port(taken=set()):
    """Cluster buses of Redis lie 10,000 above: sources in a cluster name their own."""
    while True:
        port = random.randrange(*port_range())
        with socket.socket() as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                s.bind(("127.0.0.1", port))
            except OSError:
                continue
        if port not in taken:
            taken.add(port)
            return port


def start_quorate(directory, nodes=1, flags=(), program=None):
    cluster = Cluster(directory, nodes, flags=[*LONG_REQUEST_TIMEOUT, *flags], binary_file=program)
    for node in cluster.nodes:
        node.redis_port, node.peer_port, node.admin_port = free_port(), free_port(), free_port()
    cluster.start()
    return cluster


def start_upgraded_quorate(directory):
    """Founded by the released program, and still at its format level."""
    cluster = start_quorate(directory, program=released_binary(LEVEL_2))
    cluster.stop_all()
    cluster.binary = binary()
    cluster.start()
    return cluster


class Redis:
    """A redis-server, or a valkey-server."""

    def __init__(self, directory, *flags, program="redis-server", host="127.0.0.1", first=()):
        """first: words before all flags, like a configuration file."""
        self.port, self.dir, self.program, self.flags = free_port(), directory, program, flags
        self.host, self.first = host, first
        self.url = f"redis://[{host}]:{self.port}" if ":" in host else f"redis://{host}:{self.port}"
        os.makedirs(directory, exist_ok=True)
        self.start()

    def start(self):
        with open(os.path.join(self.dir, "log"), "ab") as log:
            try:
                self.process = subprocess.Popen(
                    [*DIE_WITH_PARENT, self.program, *self.first, "--port", str(self.port), "--bind", self.host, "--dir", self.dir,
                     "--save", "", "--repl-diskless-sync-delay", "0", "--hz", "100", *map(str, self.flags)], stdout=log, stderr=log, cwd=self.dir)
            except FileNotFoundError as missing:
                raise Skip(f"there is no {self.program}") from missing
        wait_until(self.answers, f"{self.program} answers")

    def answers(self):
        try:
            with self.client() as c:
                return c.call("PING") == "PONG"
        except Closed:
            expect(self.process.poll() is None, f"{self.program} ended, its log is {self.dir}/log")
            return False

    def client(self, timeout=WATCHDOG):
        return Client(self.host, self.port, timeout)

    def info(self, name):
        with self.client() as c:
            lines = c.must("INFO").decode().splitlines()
        return next(line.partition(":")[2] for line in lines if line.startswith(f"{name}:"))

    def expect_writable(self, key="probe"):
        """A write is answered within a time that is far below the `--pause` of LONG_PAUSE."""
        with self.client() as c:
            c.must("DEL", key)

    def stop(self):
        self.process.kill()
        self.process.wait()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()


@contextlib.contextmanager
def redis_cluster(directory, shards, replicas=0, **options):
    """Its masters in the order of their slots, and then `replicas` replicas of the first one."""
    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(Redis(f"{directory}/shard{i}", "--cluster-enabled", "yes", "--cluster-port", free_port(), **options))
                   for i in range(shards + replicas)]
        clients = [stack.enter_context(server.client()) for server in servers]
        for i, c in enumerate(clients[:shards]):
            c.must("CLUSTER", "ADDSLOTSRANGE", 16384 * i // shards, 16384 * (i + 1) // shards - 1)
            c.must("CLUSTER", "SET-CONFIG-EPOCH", i + 1)
        for i, c in enumerate(clients):
            for server in servers[i + 1:]:
                c.must("CLUSTER", "MEET", server.host, server.port, server.flags[3])
        first = clients[0].must("CLUSTER", "MYID")
        for server, c in list(zip(servers, clients))[shards:]:
            wait_until(lambda c=c: c.call("CLUSTER", "REPLICATE", first) == "OK", "the replica knows its master")
            wait_until(lambda s=server: s.info("master_link_status") == "up", "the replica has its snapshot")
        wait_until(lambda: all(b"cluster_state:ok" in c.must("CLUSTER", "INFO") and c.must("CLUSTER", "NODES").count(b"slave") == replicas
                               for c in clients), "the cluster is whole")
        yield servers


def values(r, i, key, least_ttl_ms):
    """A request that makes key number i, one type after the other."""
    many = r.randrange(1, 40)
    return [
        ("SET", key, r.randbytes(r.randrange(300))),
        ("SET", key, i, "PX", r.randrange(least_ttl_ms, least_ttl_ms + 4000000)),
        ("HSET", key, *(x for j in range(many) for x in (f"field{j}", r.randbytes(9)))),
        ("RPUSH", key, *(r.randrange(10**9) for _ in range(many))),
        ("SADD", key, *(r.randrange(10**5) for _ in range(many))),
        ("SADD", key, *(f"member{r.randrange(10**5)}" for _ in range(many))),
        ("ZADD", key, *(x for j in range(many) for x in (repr(r.uniform(-9, 9)), f"m{j}"))),
        ("XADD", key, f"{i + 1}-1", "a", i, "b", "c"),
        ("PFADD", key, *(r.randrange(10**9) for _ in range(5))),
    ][i % 9]


def fill(client, count, databases=(0, 5), seed=1, short_deadlines=True):
    r, least_ttl_ms = random.Random(seed), 3000 if short_deadlines else 1000 * SCRIPT_WATCHDOG
    for db in databases:
        client.must("SELECT", db)
        for at in range(0, count, 500):
            for reply in client.pipeline([values(r, i, f"k{i}", least_ttl_ms) for i in range(at, min(at + 500, count))]):
                expect(not isinstance(reply, RespError), f"{reply}")


def disconnect(port, client_id):
    """Nothing more of this client is done, also if the server has paused it."""
    with Client("127.0.0.1", port) as c:
        c.must("CLIENT", "KILL", "ID", client_id)


class Writer:
    """Writes of all kinds, of few hot keys and of many, until it is told to end."""

    def __init__(self, port, keys=3000, single=False):
        self.port, self.keys, self.single = port, keys, single  # single: one key each, as in a cluster
        self.count = 0
        self.client = Client("127.0.0.1", port, SCRIPT_WATCHDOG)  # a switch pauses it
        self.id = self.client.must("CLIENT", "ID")
        self.thread = threading.Thread(target=self._run, daemon=True)

    def _request(self, r):
        k, h, v = f"k{r.randrange(self.keys)}", f"{{hot}}{r.randrange(3)}", r.randrange(10**6)
        common = [
            ("SET", k, v), ("SET", k, v, "EX", r.randrange(1, 60)), ("APPEND", "s" + k, v), ("INCR", "c" + h),
            ("INCRBYFLOAT", "f" + h, "0.5"), ("LPUSH", "l" + h, v), ("RPOP", "l" + h), ("HSET", "h" + k, v % 9, v),
            ("SADD", "S" + h, v), ("SPOP", "S" + h), ("ZADD", "z" + h, v, v % 500), ("ZPOPMIN", "z" + h),
            ("XADD", "x" + h, "MAXLEN", "~", 500, "*", "a", v), ("EXPIRE", "h" + k, r.randrange(1, 40)), ("PERSIST", "h" + k),
            ("UNLINK", k), ("SETRANGE", "s" + k, 5, v), ("XREADGROUP", "GROUP", "g", "me", "COUNT", 2, "STREAMS", "x" + h, ">"),
            ("PFADD", "p" + h, v), ("GETEX", "h" + k, "EX", 50), ("SETBIT", "b" + h, v % 5000, 1)]
        if self.single:
            return common[r.randrange(len(common))]
        return [*common, ("DEL", k, "s" + k), ("MSET", "a" + k, v, "b" + k, v), ("RENAME", "c" + h, "c" + h),
                ("LMOVE", "l" + h, "m" + h, "LEFT", "RIGHT"), ("SUNIONSTORE", "u" + h, "S" + h, "S{hot}0"),
                ("EVAL", "redis.call('INCR', KEYS[1]) return redis.call('LPUSH', KEYS[2], ARGV[1])", 2, "c" + h, "l" + h, v),
                ("COPY", k, "copy" + k, "REPLACE"), ("SORT", "S" + h, "STORE", "sorted" + h)][r.randrange(len(common) + 8)]

    def _run(self):
        r = random.Random(self.port)
        try:
            with self.client as c:
                for i in range(3):
                    c.call("XGROUP", "CREATE", f"x{{hot}}{i}", "g", "0", "MKSTREAM")
                while True:
                    c.pipeline([self._request(r) for _ in range(20)])
                    self.count += 20
                    time.sleep(0.015)  # a source that is faster than the keyspace never ends
        except (TimeoutError, Closed):
            pass

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        disconnect(self.port, self.id)
        self.thread.join()


LONG_PAUSE = ["--pause", str(SCRIPT_WATCHDOG)]


def address(*nodes):
    return ["--to", ",".join(f"127.0.0.1:{node.redis_port}" for node in nodes)]


def scratch(directory):
    return tempfile.mkdtemp(dir=directory)


class Importer:
    """`quorate import` in the background, with its state in a new folder, or in that of an earlier one."""

    def __init__(self, directory, *words, state=None, **env):
        folder = scratch(directory)
        self.log, self.state = f"{folder}/log", state or f"{folder}/state"
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen([*DIE_WITH_PARENT, binary(), "import", *map(str, words), "--dir", self.state], stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log, env={**os.environ, **env})

    def output(self):
        with open(self.log, encoding="utf-8", errors="replace") as f:
            return f.read()

    def wait_for(self, condition, what):
        wait_until(lambda: condition() or expect(self.process.poll() is None, f"ended before {what}: {self.output()}"), what)

    def expect_end(self, status, *texts):
        code = self.process.wait(5 * WATCHDOG)
        expect(code == status and all(text in self.output() for text in texts), f"status {code}: {self.output()}")
        return self.output()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()


def expect_import(directory, words, status, *texts, **env):
    """Runs one to its end, and returns all that it printed."""
    with Importer(directory, *words, **env) as importer:
        return importer.expect_end(status, *texts)


def run_import(*words, watchdog=5 * WATCHDOG, **env):
    """(exit status, what it printed, what it complained)"""
    done = subprocess.run([*DIE_WITH_PARENT, binary(), "import", *map(str, words)], capture_output=True, text=True, timeout=watchdog,
                          stdin=subprocess.DEVNULL, check=False, env={**os.environ, **env})
    return done.returncode, done.stdout, done.stderr
