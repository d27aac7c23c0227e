#!/usr/bin/env python3
"""Hashes, lists, sets and sorted sets that grow to thousands of elements and shrink again, under clients of their own, while groups
split, merge and move and nodes are killed and paused. Every answer is that of a redis-server that gets the same commands; what
transactions and scripts write into two keys at once is equal in both; what is taken from queues is taken once."""
import argparse
import collections
import os
import random
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
import reshape
from lib.cluster import DIE_WITH_PARENT, Cluster, free_offset
from lib.patience import patient
from lib.report import WATCHDOG, Failed, Skip, expect, run, wait_until
from lib.resp import Client, Closed, RespError

RETRIABLE = {"NOQUORUM", "UNKNOWN", "OVERLOADED", "NOTREADY", "BUSY"}
# Small logs and early checkpoints: nodes that were away get snapshots.
COMPACTING = ["--memory", "128MB", "--value-max", "1MB", "--wal-segment", "8MB", "--log-keep", "1MB", "--checkpoint-dirty", "512KB", "--checkpoint-every", "2s"]
PADDING = [0, 0, 0, 3, 20, 70, 70, 200]
UNORDERED = {"SMEMBERS", "HKEYS", "HVALS", "SINTER", "SDIFF", "SUNION"}
MOVE = """local moved = redis.call('LPOP', KEYS[1], ARGV[1])
if not moved then return 0 end
redis.call('SADD', KEYS[2], unpack(moved))
for i, e in ipairs(moved) do redis.call('ZINCRBY', KEYS[3], i, e) end
return #moved"""


def element(i):
    return f"{i}:" + "x" * (3000 if i % 97 == 0 else PADDING[i % len(PADDING)])


def plain(command, reply):
    """A reply as it may be compared."""
    if isinstance(reply, list) and command[0] == "HGETALL":
        return sorted(zip(reply[::2], reply[1::2]))
    return sorted(reply) if isinstance(reply, list) and command[0] in UNORDERED else reply


class Commands:
    """Commands on a few keys of one slot; they tend to grow for a while, then to shrink."""

    def __init__(self, seed, tag):
        self.r = random.Random(seed)
        self.tag = tag
        self.grows = True

    def key(self, kind):
        return f"{{{self.tag}}}{kind}{self.r.randrange(2)}"

    def some(self):
        count = self.r.choice([1, 1, 1, 2, 5, 50, 300])
        start, step = self.r.randrange(6000), self.r.choice([1, 1, 7])
        return [element((start + i * step) % 6000) for i in range(count)]

    def one(self):
        return element(self.r.randrange(6000))

    def place(self):
        return self.r.choice([0, 1, -1, self.r.randrange(-2000, 2000)])

    def write(self):
        r, key = self.r, self.key
        if r.random() < 0.01:
            self.grows = not self.grows
        grow = [lambda: ["HSET", key("h"), *[w for e in self.some() for w in (e, r.randrange(10**6))]],
                lambda: [r.choice(["RPUSH", "LPUSH"]), key("l"), *self.some()],
                lambda: ["SADD", key("s"), *self.some()],
                lambda: ["ZADD", key("z"), *[w for e in self.some() for w in (r.randrange(1000), e)]]]
        shrink = [lambda: ["HDEL", key("h"), *self.some()], lambda: ["SREM", key("s"), *self.some()], lambda: ["ZREM", key("z"), *self.some()],
                  lambda: ["LTRIM", key("l"), r.choice([0, 5, 100]), r.choice([-1, -20, -200])],
                  lambda: [r.choice(["LPOP", "RPOP"]), key("l")], lambda: ["LREM", key("l"), r.choice([0, 1, -1]), self.one()],
                  lambda: ["ZREMRANGEBYRANK", key("z"), 0, r.choice([0, 9, 300])], lambda: ["ZPOPMAX", key("z")]]
        other = [lambda: ["HINCRBY", key("h"), "count", r.randrange(-9, 9)], lambda: ["HSETNX", key("h"), self.one(), "new"],
                 lambda: ["LSET", key("l"), self.place(), self.one()], lambda: ["LINSERT", key("l"), r.choice(["BEFORE", "AFTER"]), self.one(), self.one()],
                 lambda: ["LMOVE", key("l"), key("l"), r.choice(["LEFT", "RIGHT"]), r.choice(["LEFT", "RIGHT"])],
                 lambda: ["SMOVE", key("s"), key("s"), self.one()], lambda: ["ZINCRBY", key("z"), r.randrange(-99, 99), self.one()],
                 lambda: ["ZADD", key("z"), r.choice(["NX", "XX", "GT", "LT"]), "CH", r.randrange(1000), self.one()],
                 lambda: ["EVAL", MOVE, 3, key("l"), key("s"), key("z"), r.choice([1, 20, 200])]]
        whole = [lambda: ["COPY", key("hlsz"[r.randrange(4)]), key("c"), "REPLACE"], lambda: ["DEL", key(r.choice("hlsz"))],
                 lambda: [r.choice(["SUNIONSTORE", "SINTERSTORE", "SDIFFSTORE"]), key("s"), key("s"), key("s")],
                 lambda: ["ZUNIONSTORE", key("z"), 2, key("z"), key("s")], lambda: ["ZRANGESTORE", key("z"), key("z"), 0, self.place()]]
        which = r.random()
        return r.choice(whole if which < 0.02 else other if which < 0.3 else grow if (which < 0.85) == self.grows else shrink)()

    def read(self):
        r, key = self.r, self.key
        return r.choice([
            lambda: ["HGET", key("h"), self.one()], lambda: ["HMGET", key("h"), *self.some()], lambda: ["HLEN", key("h")], lambda: ["HGETALL", key("h")],
            lambda: ["LLEN", key("l")], lambda: ["LINDEX", key("l"), self.place()], lambda: ["LRANGE", key("l"), self.place(), self.place()],
            lambda: ["LPOS", key("l"), self.one()], lambda: ["SCARD", key("s")], lambda: ["SMEMBERS", key("s")], lambda: ["SMISMEMBER", key("s"), *self.some()],
            lambda: ["SINTER", key("s"), key("s")], lambda: ["ZCARD", key("z")], lambda: ["ZRANGE", key("z"), self.place(), self.place(), "WITHSCORES"],
            lambda: ["ZRANK", key("z"), self.one()], lambda: ["ZCOUNT", key("z"), r.randrange(500), r.randrange(1000)],
            lambda: ["ZRANGEBYSCORE", key("z"), r.randrange(1000), "(700", "LIMIT", 2, 30], lambda: ["TYPE", key("c")]])()


class Worker:
    """A client that goes to some node, and to another one when it gets no answer."""

    def __init__(self, test, number):
        self.test, self.number = test, number
        self.r = random.Random(test.seed * 1000 + number)
        self.client = None
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def _run(self):
        try:
            self.work()
        except Exception as error:  # pylint: disable=broad-except
            self.test.wrong.append(f"{type(self).__name__} {self.number}: {error!r:.1500}")

    def connect(self):
        if not self.client:
            try:
                self.client = self.r.choice(self.test.cluster.nodes).client(timeout=self.test.give_up)
            except AssertionError as refused:  # a node that has just started does not know the keyspace yet
                raise Closed(str(refused)) from refused
        return self.client

    def away(self):
        if self.client:
            self.client.close()
        self.client = None
        time.sleep(0.05)

    def ask(self, *words):
        """Until it is answered: for reads, and calls of a session."""
        end = time.monotonic() + WATCHDOG
        while True:
            try:
                reply = self.connect().call(*words)
                if not isinstance(reply, RespError) or reply.name not in RETRIABLE:
                    return reply
            except (Closed, OSError) as error:
                reply = error
            self.away()
            if time.monotonic() > end:
                raise Failed(f"no answer to {words[0]} for {WATCHDOG} s, last {reply!r:.200}")

    def open_session(self):
        self.session, self.seq = self.ask("Q.SESSION", "OPEN", "TTL", "3600"), 0

    def once(self, *words):
        self.seq += 1
        return self.ask("Q.SESSION", "CALL", self.session, self.seq, *words)


class Twin(Worker):
    """The same commands to Quorate and to Redis."""

    def work(self):
        self.open_session()
        commands = Commands(self.test.seed * 77 + self.number, f"t{self.number}")
        last = collections.deque(maxlen=6)
        with Client("127.0.0.1", self.test.redis_port) as redis:
            while not self.test.ended:
                if self.r.random() < 0.5:
                    command = commands.write()
                    reply = self.once(*command)
                else:
                    command = commands.read()
                    reply = self.ask(*command)
                if isinstance(reply, RespError) and reply.name == "TOOBIG":
                    self.test.counts["TOOBIG"] += 1
                    continue
                wanted = redis.call(*command)
                last.append([str(w)[:20] for w in command[:8]])
                self.test.counts["compared"] += 1
                if isinstance(reply, RespError) and reply.name == "SESSION" and "done before" in reply:
                    continue  # its reply was too long to be kept
                reply, wanted = plain(command, reply), plain(command, wanted)
                if reply != wanted:
                    raise Failed(f"after {list(last)}: {difference(reply, wanted)}")
                time.sleep(self.test.pause)


def difference(a, b):
    if isinstance(a, list) and isinstance(b, list):
        first = next((i for i, (x, y) in enumerate(zip(a, b)) if x != y), min(len(a), len(b)))
        return f"{len(a)} and {len(b)} elements, at {first}: {a[first:first + 2]!r:.200} and {b[first:first + 2]!r:.200}"
    return f"{a!r:.300} and not {b!r:.300}"


class Pairs(Worker):
    """Each write changes two keys of different types by the same, in a transaction or a script, done or not; each read finds them equal."""

    SCRIPT = "redis.call('HINCRBY', KEYS[1], ARGV[1], ARGV[2]) redis.call('ZINCRBY', KEYS[2], ARGV[2], ARGV[1]) return 1"

    def work(self):
        keys = ["{pair}h", "{pair}z"]
        while not self.test.ended:
            member, by = f"m{self.r.randrange(3000)}", self.r.randrange(1, 9)
            try:
                c = self.connect()
                which = self.r.random()
                if which < 0.4:
                    reply = c.call("EVAL", self.SCRIPT, 2, *keys, member, by)
                elif which < 0.8:
                    reply = c.pipeline([("MULTI",), ("HINCRBY", keys[0], member, by), ("ZINCRBY", keys[1], by, member), ("EXEC",)])[-1]
                elif which < 0.84:
                    reply = c.call("EVAL", "return redis.call('DEL', KEYS[1], KEYS[2])", 2, *keys)
                else:
                    reply = c.pipeline([("MULTI",), ("HGETALL", keys[0]), ("ZRANGE", keys[1], 0, -1, "WITHSCORES"), ("EXEC",)])[-1]
                    if isinstance(reply, list):
                        a, b = (dict(zip(x[::2], x[1::2])) for x in reply)
                        expect(a == b, f"a transaction sees {len(a)} and {len(b)} members, different: {sorted(set(a.items()) ^ set(b.items()))[:4]}")
                        self.test.counts["pairs read"] += 1
                expect(not isinstance(reply, RespError) or reply.name in RETRIABLE, f"{reply}")
                if isinstance(reply, RespError):
                    self.away()
            except (Closed, OSError):
                self.away()
            time.sleep(self.test.pause)


class Producer(Worker):
    def work(self):
        self.open_session()
        sent = 0
        while not self.test.ended:
            job = f"{self.number}-{sent}"
            queue = self.test.queues[sent % len(self.test.queues)]
            reply = self.once("ZADD", queue, sent, job) if queue.startswith("z") else self.once("RPUSH", queue, job)
            expect(isinstance(reply, int), f"{reply!r}")
            self.test.sent.append(job)
            sent += 1
            time.sleep(self.test.pause * 4)


class Taker(Worker):
    """BLPOP and BZPOPMIN on queues that lie in several partitions."""

    def work(self):
        kind = "zl"[self.number % 2]
        queues = [q for q in self.test.queues if q.startswith(kind)]
        while not self.test.drained:
            try:
                reply = self.connect().call("BZPOPMIN" if kind == "z" else "BLPOP", *queues, "1")
            except (Closed, OSError):
                self.test.counts["takes without an answer"] += 1
                self.away()
                continue
            if isinstance(reply, list):
                self.test.taken.append(reply[1].decode())
            elif reply is not None:
                expect(reply.name in RETRIABLE, f"{reply}")
                self.test.counts["takes without an answer"] += reply.name == "UNKNOWN"
                self.away()


class Test:
    def __init__(self, cluster, redis_port, seed, pause):
        self.cluster, self.redis_port, self.seed, self.pause = cluster, redis_port, seed, pause
        self.ended = self.drained = False
        self.give_up = 4  # seconds, while nodes are paused
        self.wrong, self.sent, self.taken = [], [], []
        self.queues = [f"{kind}queue{i}" for i in range(3) for kind in "lz"]
        self.counts = collections.Counter()

    def start(self, twins):
        kinds = [Twin] * twins + [Pairs] * 3 + [Producer] * 2 + [Taker] * 4
        self.workers = [kind(self, i) for i, kind in enumerate(kinds)]

    def judge(self, twins):
        """After the last disturbance: nothing was wrong, no job is missing or taken twice, and the replicas are the same."""
        self.give_up = WATCHDOG
        wait_until(lambda: self.wrong or self.counts["compared"] >= 1000 and self.counts["pairs read"] >= 20 and len(self.taken) >= 50,
                   lambda: f"the clients have done enough: {dict(self.counts)}, {len(self.taken)} jobs")
        self.ended = True
        for w in self.workers:
            if not isinstance(w, Taker):
                w.thread.join(WATCHDOG)
                expect(not w.thread.is_alive(), f"{type(w).__name__} {w.number} does not come to its end")
        with patient(self.cluster.nodes[0]) as c:
            wait_until(lambda: not sum(c.must("EXISTS", q) for q in self.queues), "the queues are emptied")
        self.drained = True
        for w in self.workers:
            w.thread.join(WATCHDOG)
        expect(not self.wrong, "\n    ".join(self.wrong))
        twice = [job for job, times in collections.Counter(self.taken).items() if times > 1]
        expect(not twice, f"{len(twice)} jobs were taken twice, such as {twice[:5]}")
        missing = set(self.sent) - set(self.taken)
        expect(len(missing) <= self.counts["takes without an answer"], f"{len(missing)} of {len(self.sent)} jobs are missing, such as {sorted(missing)[:5]}")
        with Client("127.0.0.1", self.redis_port) as redis:
            keys = sorted(redis.must("KEYS", "*"))
            for node in self.cluster.nodes:
                with patient(node) as c:
                    for key in keys:
                        kind = redis.must("TYPE", key)
                        command = {"hash": ["HGETALL", key], "list": ["LRANGE", key, 0, -1], "set": ["SMEMBERS", key],
                                   "zset": ["ZRANGE", key, 0, -1, "WITHSCORES"]}[kind]
                        a, b = plain(command, c.must(*command)), plain(command, redis.must(*command))
                        expect(a == b, f"node {node.id}: {key}: {difference(a, b)}")
                    found = [k for i in range(twins) for k in c.must("KEYS", f"{{t{i}}}*")]
                    expect(sorted(found) == keys, f"node {node.id} has keys {set(found) ^ set(keys)} that Redis does not have, or lacks them")


def start_redis(directory, port):
    os.makedirs(directory)
    try:
        process = subprocess.Popen(DIE_WITH_PARENT + ["redis-server", "--port", str(port), "--save", "", "--dir", directory],
                                   stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    except FileNotFoundError as error:
        raise Skip("there is no redis-server") from error

    def answers():
        try:
            with Client("127.0.0.1", port) as c:
                return c.call("PING") == "PONG"
        except Closed:
            return False
    wait_until(answers, "redis-server answers")
    return process


def disturbed(suite, seconds, seed, only, pause):
    offset = free_offset(reshape.NODES + reshape.SPARE, 1)
    redis_port = 9379 + offset
    redis = start_redis(os.path.join(suite.dir, "redis"), redis_port)
    twins = 6
    try:
        with Cluster(os.path.join(suite.dir, "twins"), nodes=reshape.NODES, offset=offset, flags=COMPACTING) as cluster:
            cluster.start()
            wait_until(lambda: all(n.ask("/v1/groups") for n in cluster.nodes), "every node has the map")
            for _ in range(reshape.SPARE):
                cluster.add_node().start()
            wait_until(lambda: all(n.is_ready() for n in cluster.nodes), "all nodes serve")
            cluster.make_keyspace(reshape.KEYSPACE, "partitions=hash:4")
            cluster.keyspace = reshape.KEYSPACE
            wait_until(lambda: reshape.at_rest(cluster), "the groups are led")
            test = Test(cluster, redis_port, seed, pause)
            test.start(twins)
            disturber = reshape.Disturber(suite, cluster, None, seed, only)
            end = time.monotonic() + seconds
            try:
                while time.monotonic() < end and not test.wrong:
                    disturber.go(min(10, end - time.monotonic()))
            finally:
                for n in cluster.nodes:
                    n.resume()
                counts = ", ".join(f"{what} {n}" for what, n in sorted({**disturber.counts, **test.counts}.items()))
                suite.say(f"seed {seed}: {counts}; {len(test.sent)} jobs")
            wait_until(lambda: reshape.at_rest(cluster), "the cluster comes to rest")
            test.judge(twins)
    finally:
        redis.kill()
        redis.wait()


def main():
    options = argparse.ArgumentParser(description=__doc__)
    options.add_argument("--short", action="store_true")
    options.add_argument("--seconds", type=int)
    options.add_argument("--seed", type=int, default=1)
    options.add_argument("--pause", type=float, default=0.005, help="of a client between two requests")
    options.add_argument("--only", default="split,merge,move,transfer,kill,pause", help="some of these")
    chosen = options.parse_args()
    seconds = chosen.seconds or (20 if chosen.short else 600)

    def cases(suite):
        with suite.case("values of all types are as in Redis while groups are reshaped and nodes are killed"):
            disturbed(suite, seconds, chosen.seed, chosen.only.split(","), chosen.pause)

    run("twins", cases)


if __name__ == "__main__":
    main()
