"""Servers to import from, writes of all kinds to them, and what they hold in the end."""
import os
import random
import socket
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import DIE_WITH_PARENT, LONG_REQUEST_TIMEOUT, Cluster, binary, port_range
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


def start_quorate(directory, nodes=1, flags=()):
    cluster = Cluster(directory, nodes, flags=[*LONG_REQUEST_TIMEOUT, *flags])
    for node in cluster.nodes:
        node.redis_port, node.peer_port, node.admin_port = free_port(), free_port(), free_port()
    cluster.start()
    return cluster


class Redis:
    """A redis-server, or a valkey-server."""

    def __init__(self, directory, *flags, program="redis-server"):
        self.port, self.dir, self.program, self.flags = free_port(), directory, program, flags
        os.makedirs(directory, exist_ok=True)
        self.start()

    def start(self):
        with open(os.path.join(self.dir, "log"), "ab") as log:
            try:
                self.process = subprocess.Popen(
                    [*DIE_WITH_PARENT, self.program, "--port", str(self.port), "--bind", "127.0.0.1", "--dir", self.dir,
                     "--save", "", "--repl-diskless-sync-delay", "0", *self.flags], stdout=log, stderr=log, cwd=self.dir)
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
        return Client("127.0.0.1", self.port, timeout)

    def stop(self):
        self.process.kill()
        self.process.wait()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()


def values(r, i, key):
    """A request that makes key number i, one type after the other."""
    many = r.randrange(1, 40)
    return [
        ("SET", key, r.randbytes(r.randrange(300))),
        ("SET", key, i, "PX", r.randrange(3000, 4000000)),
        ("HSET", key, *(x for j in range(many) for x in (f"field{j}", r.randbytes(9)))),
        ("RPUSH", key, *(r.randrange(10**9) for _ in range(many))),
        ("SADD", key, *(r.randrange(10**5) for _ in range(many))),
        ("SADD", key, *(f"member{r.randrange(10**5)}" for _ in range(many))),
        ("ZADD", key, *(x for j in range(many) for x in (repr(r.uniform(-9, 9)), f"m{j}"))),
        ("XADD", key, f"{i + 1}-1", "a", i, "b", "c"),
        ("PFADD", key, *(r.randrange(10**9) for _ in range(5))),
    ][i % 9]


def fill(client, count, databases=(0, 5), seed=1):
    r = random.Random(seed)
    for db in databases:
        client.must("SELECT", db)
        for at in range(0, count, 500):
            for reply in client.pipeline([values(r, i, f"k{i}") for i in range(at, min(at + 500, count))]):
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


READS = {"string": lambda k: ("GET", k), "hash": lambda k: ("HGETALL", k), "list": lambda k: ("LRANGE", k, 0, -1),
         "set": lambda k: ("SMEMBERS", k), "zset": lambda k: ("ZRANGE", k, 0, -1, "WITHSCORES"),
         "stream": lambda k: ("XINFO", "STREAM", k, "FULL", "COUNT", 0)}


def plain(kind, value):
    if kind == "set":
        return sorted(value)
    if kind == "hash":
        return sorted(zip(value[::2], value[1::2]))
    if kind == "zset":
        return [float(x) if i % 2 else x for i, x in enumerate(value)]  # their texts differ from version to version
    if kind == "string" and value and value.startswith(b"HYLL"):
        return value[:8] + value[16:]  # what PFCOUNT has counted is no part of it
    if kind == "stream":
        told = dict(zip(value[::2], value[1::2]))
        for group in told.get(b"groups", ()):
            consumers = group[group.index(b"consumers") + 1]
            for consumer in consumers:
                for name in (b"seen-time", b"active-time"):
                    if name in consumer:
                        del consumer[consumer.index(name):consumer.index(name) + 2]
        return {name: what for name, what in told.items() if not name.startswith(b"radix")}
    return value


def contents(client, databases=range(16)):
    """Everything a server has: {(database, key): (type, value, when it ends)}, read by the commands that programs use."""
    found = {}
    for db in databases:
        if client.call("SELECT", db) != "OK":
            continue
        cursor, keys = b"0", []
        while True:
            cursor, some = client.must("SCAN", cursor, "COUNT", 1000)
            keys += some
            if cursor == b"0":
                break
        for at in range(0, len(keys), 300):
            part = keys[at:at + 300]
            kinds = client.pipeline([("TYPE", k) for k in part])
            there = [(k, kind) for k, kind in zip(part, kinds) if kind != "none"]
            read = client.pipeline([READS[kind](k) for k, kind in there])
            ends = client.pipeline([("PEXPIRETIME", k) for k, _ in there])
            for (k, kind), value, end in zip(there, read, ends):
                if end != -2:
                    found[db, k] = (kind, plain(kind, value), end)
    return found


def difference(a, b, where=""):
    """The first part that two values do not share, and where in them it is."""
    if type(a) is type(b) and isinstance(a, dict):
        a, b = sorted(a.items()), sorted(b.items())
    if type(a) is type(b) and isinstance(a, (list, tuple)):
        for i, (x, y) in enumerate(zip(a, b)):
            if x != y:
                return difference(x, y, f"{where}[{i}]")
        if len(a) != len(b):
            i = min(len(a), len(b))
            return f"{where}[{i}:] is {str(a[i:])[:300]} there and {str(b[i:])[:300]} here"
    if isinstance(a, bytes) and isinstance(b, bytes) and max(len(a), len(b)) > 100:
        i = max(len(os.path.commonprefix((a, b))) - 20, 0)
        return f"{where}[{i}:] of {len(a)} bytes is {a[i:i + 100]} there and of {len(b)} bytes {b[i:i + 100]} here"
    return f"{where} is {str(a)[:300]} there and {str(b)[:300]} here"


def expect_same(there, here, now_ms):
    """But for keys whose time was over while they were read."""
    for place in there.keys() | here.keys():
        a, b = there.get(place), here.get(place)
        if a != b and not all(0 < (x[2] if x else 1) < now_ms + 2000 for x in (a, b)):
            expect(False, f"{place}: {difference(a, b).lstrip()}")


def run_import(*words, watchdog=5 * WATCHDOG, **env):
    """(exit status, what it printed, what it complained)"""
    done = subprocess.run([*DIE_WITH_PARENT, binary(), "import", *map(str, words)], capture_output=True, text=True, timeout=watchdog,
                          stdin=subprocess.DEVNULL, check=False, env={**os.environ, **env})
    return done.returncode, done.stdout, done.stderr
