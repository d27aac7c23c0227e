#!/usr/bin/env python3
"""Commands on several keys answer the same wherever their keys lie. The golden transcripts of Redis and a list of this folder's own are sent to a
keyspace of one partition and to one of eight, and the replies compared byte for byte. Ends with `N passed, N failed, N skipped`."""
import glob
import os
import random
import sys
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.dirname(os.path.dirname(HERE)))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(HERE)), "redis"))
import remote_keys
import transcript
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.report import expect, run_cases, wait_until
from lib.resp import RespError

FLAGS = ["--memory", "128MB", *LONG_REQUEST_TIMEOUT]
GOLDEN = os.path.join(os.path.dirname(os.path.dirname(HERE)), "redis", "golden")
FILES = ["keys", "lists", "sets", "sets_combined", "zsets", "zsets_combined", "hyperloglog", "geo_search", "lcs", "sort", "strings", "databases",
         "transactions", "functions", "streams", "streams_groups", "dump", "object", "hashes"]
# What is about all keys, about time or the server, or has an answer by chance.
OTHERS = {"scan", "keys", "dbsize", "randomkey", "flushall", "flushdb", "swapdb", "info", "debug", "time", "memory", "client", "config", "command",
          "hello", "reset", "quit", "monitor", "srandmember", "spop", "zrandmember", "hrandfield", "subscribe", "psubscribe", "ssubscribe",
          "unsubscribe", "publish", "wait", "latency", "slowlog", "acl", "cluster", "replicaof", "shutdown", "auth"}


def requests(path):
    """Of a transcript: (line, words); a number: a new connection speaks this version of the protocol."""
    for number, line in enumerate(open(path, encoding="latin-1", newline="\n"), 1):
        line = line.rstrip("\n")
        if line.startswith("@ proto"):
            yield number, int(line.split()[2])
        elif line.startswith("> "):
            yield number, transcript.split(line[2:])


class Side:
    def __init__(self, node, keyspace):
        self.node, self.keyspace, self.connection = node, keyspace, None
        self.begin()

    def begin(self, proto=2):
        if self.connection:
            self.connection.close()
        self.connection = transcript.Connection("127.0.0.1", self.node.redis_port, proto)
        return self.connection.ask(transcript.encode([b"SELECT", self.keyspace]))

    def ask(self, words):
        return self.connection.ask(transcript.encode(words))


def make(node, name, partitions, *settings):
    node.cluster.make_keyspace(name, f"partitions={partitions}", "replicas=1", *settings)
    side = Side(node, name.encode())
    wait_until(lambda: side.begin() == b"+OK\r\n" and side.ask([b"MSET"] + [b"%d" % i for i in range(100)]) == b"+OK\r\n", f"{name} takes writes")
    return side


def are_alike(words, a, b, apart):
    """Time passes between the two, `apart` seconds at most; and a string that was brought to another partition is as if it had been set there."""
    if words[0].upper() in (b"TTL", b"PTTL") and a[:1] == b[:1] == b":":
        per_second = 1000 if words[0].upper() == b"PTTL" else 1
        return min(int(a[1:]), int(b[1:])) >= 0 and abs(int(a[1:]) - int(b[1:])) <= apart * per_second + 2  # each is rounded
    return words[0].upper() == b"OBJECT" and {a, b} == {b"$3\r\nraw\r\n", b"$6\r\nembstr\r\n"}


def compare(path, one, eight):
    same, differences, apart = 0, [], 0
    for side in (one, eight):
        side.begin()
        side.ask([b"FLUSHALL"])
    for number, words in requests(path):
        if isinstance(words, int):
            one.begin(words)
            eight.begin(words)
            continue
        if not words or words[0].decode("latin-1").lower() in OTHERS or (words[0].upper() == b"XADD" and b"*" in words):
            continue
        began = time.monotonic()
        a, b = one.ask(words), eight.ask(words)
        apart = max(apart, time.monotonic() - began)
        if a == b or are_alike(words, a, b, apart):
            same += 1
        else:
            differences.append(f"{os.path.basename(path)}:{number}: {b' '.join(words)[:200]!r}\n    one partition {a[:300]!r}\n    eight         {b[:300]!r}")
    return same, differences


def replies_are_the_same(folder):
    with Cluster(os.path.join(folder, "same"), 1, flags=FLAGS) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        one, eight = make(node, "one", "hash:1"), make(node, "eight", "hash:8")
        compared, found = 0, []
        for path in sorted(glob.glob(os.path.join(HERE, "golden", "*.txt"))) + [os.path.join(GOLDEN, f + ".txt") for f in FILES]:
            same, differences = compare(path, one, eight)
            compared += same
            found += differences
            print(f"    {os.path.basename(path):24} {same:5} the same {len(differences):3} others", flush=True)
        expect(not found, "\n".join(found[:int(os.environ.get("SHOW", "20"))]))
        print(f"    {compared} replies")


def keyspaces_change_together(folder):
    with Cluster(os.path.join(folder, "both"), 1, flags=FLAGS) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        make(node, "one", "hash:1")
        make(node, "eight", "hash:8")
        with node.client() as c, node.client() as other:
            def exec_of(*commands):
                return c.pipeline([("MULTI",), *commands, ("EXEC",)])[-1]

            expect(exec_of(("SET", "a", "1"), ("SELECT", "eight"), ("SET", "a", "2"), ("SET", "b", "3"), ("SELECT", "one"), ("SET", "a", "4"))
                   == ["OK"] * 6, "it is done in all of them")
            expect(c.call("GET", "a") == b"4", "the connection is where the last SELECT led it")
            expect(exec_of(("SELECT", "eight"), ("MGET", "a", "b"), ("SELECT", "default"), ("GET", "a")) == ["OK", [b"2", b"3"], "OK", b"1"], "and can be read")
            c.call("WATCH", "a")
            other.call("SET", "a", "x")
            expect(exec_of(("SELECT", "eight"), ("SET", "a", "9")) is None, "a watched key of the first one counts")
            expect(c.call("GET", "a") == b"x", "nothing was selected")
            c.pipeline([("MULTI",), ("SELECT", "eight"), ("SET", "a", "9"), ("DISCARD",)])
            expect(c.call("GET", "a") == b"x", "nor by DISCARD")
            expect(exec_of(("SELECT", "eight"), ("RENAME", "a", "c"), ("SELECT", "one"), ("SUNION", "x", "y"), ("INCR", "a")) == ["OK", "OK", "OK", [], 5],
                   "keys may lie apart in each")
            error = exec_of(("FLUSHDB",), ("SELECT", "eight"), ("SET", "a", "9"))
            expect(getattr(error, "name", None) == "CROSSSLOT", f"a whole keyspace takes no part: {error}")


def messages_stay_in_their_keyspace(folder):
    with Cluster(os.path.join(folder, "told"), 1, flags=FLAGS) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        make(node, "one", "hash:1")
        make(node, "eight", "hash:8")
        with node.client() as c, node.client() as here, node.client() as there:
            for client, keyspace in ((here, "eight"), (there, "one")):
                client.call("SELECT", keyspace)
                client.call("SUBSCRIBE", "news")
            c.call("SELECT", "eight")
            tell = ("EVAL", "return redis.call('publish', KEYS[1], ARGV[1])", "1", "news")
            # One command of the client's, and three of the partitions'.
            c.pipeline([("MULTI",), ("MSET", "a", "1", "b", "2", "c", "3"), (*tell, "first"), ("SELECT", "one"), (*tell, "second"), ("GET", "a"), ("GET", "b"), ("EXEC",)])
            expect(here.receive()[-1] == b"first" and there.receive()[-1] == b"second", "each has what was published in its keyspace")


def a_command_gets_through_where_others_write(folder):
    """Its list is never twice the same, so that it would begin anew for ever."""
    with Cluster(os.path.join(folder, "busy"), 1, flags=FLAGS) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        make(node, "eight", "hash:8")
        done, pushing = threading.Event(), threading.Event()

        def push():
            with node.client() as c:
                c.call("SELECT", "eight")
                while not done.is_set():
                    c.pipeline([("RPUSH", "from", "x"), ("LPOP", "from")] * 50)
                    pushing.set()

        pushers = [threading.Thread(target=push) for _ in range(4)]
        for pusher in pushers:
            pusher.start()
        try:
            wait_until(pushing.is_set, "the others write")
            with node.client() as c:
                c.call("SELECT", "eight")
                c.call("RPUSH", "from", *["y"] * 100)
                for number in range(1, 21):
                    moved = c.call("LMOVE", "from", "to", "LEFT", "RIGHT")
                    expect(moved in (b"x", b"y"), f"element {number} is moved: {moved!r}")
                expect(c.call("LLEN", "to") == 20, "each of them once")
        finally:
            done.set()
            for pusher in pushers:
                pusher.join()


def a_move_waits_over_partitions(folder):
    with Cluster(os.path.join(folder, "waits"), 1, flags=FLAGS) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        make(node, "eight", "hash:8")
        with node.client() as first, node.client() as second, node.client() as c:
            for client in (first, second, c):
                client.call("SELECT", "eight")
            expect(first.call("BLMOVE", "from", "to", "LEFT", "RIGHT", "0.1") is None, "nothing came")
            first.send("BLMOVE", "from", "to", "LEFT", "RIGHT", "0")
            wait_until(lambda: b"blocked_clients:1\r\n" in c.call("INFO", "clients"), "one waits")
            second.send("BRPOPLPUSH", "from", "other", "0")
            wait_until(lambda: b"blocked_clients:2\r\n" in c.call("INFO", "clients"), "and another")
            c.call("RPUSH", "from", "a")
            expect(first.receive() == b"a", "who came first is served first")
            c.call("RPUSH", "from", "b", "c")
            expect(second.receive() == b"c", "then the other")
            expect([c.call("LRANGE", key, 0, -1) for key in ("from", "to", "other")] == [[b"b"], [b"a"], [b"c"]], "each element is in one list")


def the_oldest_gets_through(folder):
    """One that reads or writes all keys, among many that write two of them all the time."""
    with Cluster(os.path.join(folder, "oldest"), 1, flags=FLAGS) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        make(node, "eight", "hash:8")
        keys, done, others = [f"key:{i}" for i in range(24)], threading.Event(), []

        def write_two(chance):
            with node.client() as c:
                c.call("SELECT", "eight")
                while not done.is_set():
                    a, b = chance.sample(keys, 2)
                    others.append(c.call("MSET", a, "x", b, "x"))

        writers = [threading.Thread(target=write_two, args=(random.Random(i),)) for i in range(12)]
        for writer in writers:
            writer.start()
        try:
            wait_until(lambda: len(others) > len(writers), "the others write")
            with node.client() as c:
                c.call("SELECT", "eight")
                slowest, lengths = 0, "local n = 0 for _, key in ipairs(KEYS) do n = n + redis.call('strlen', key) end return n"
                for words in [("MSET", *(word for key in keys for word in (key, "all"))), ("MGET", *keys), ("EVAL", lengths, len(keys), *keys)] * 10:
                    began = time.monotonic()
                    reply = c.call(*words)
                    slowest = max(slowest, time.monotonic() - began)
                    expect(not isinstance(reply, RespError), f"{words[0]} is done: {reply}")
                print(f"    the slowest of 30 took {slowest * 1000:.0f} ms, beside {len(others)} others", flush=True)
        finally:
            done.set()
            for writer in writers:
                writer.join()
        expect(all(reply == "OK" for reply in others), "and so are the others")


def full_memory_lets_things_go(folder):
    with Cluster(os.path.join(folder, "full"), 1, flags=FLAGS) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        make(node, "eight", "hash:8", "maxmemory=2mb", "policy=noeviction")
        with node.client() as c:
            c.call("SELECT", "eight")
            c.call("SADD", "{s}from", *range(100))
            c.call("SET", "{r}from", "v" * 1000)

            def is_full():
                for number in range(200):
                    c.call("SET", f"filler:{number}:{time.monotonic()}", "x" * 10000)
                return all(getattr(c.call("SET", f"{{{name}}}more", "x" * 100), "name", None) == "OOM" for name in "rstuvw")

            wait_until(is_full, "no partition takes more")
            expect(c.call("RENAME", "{r}from", "{u}to") == "OK", "a value may have another name")
            expect(c.call("SMOVE", "{s}from", "{t}to", "7") == 1, "an element may move")
            expect(c.call("EVAL", "return redis.call('del', KEYS[1]) + redis.call('srem', KEYS[2], '8')", 2, "{u}to", "{s}from") == 2, "a script may remove")
            expect(getattr(c.call("COPY", "{s}from", "{v}to"), "name", None) == "OOM", "nothing is copied")
            expect(c.call("SCARD", "{s}from") == 98 and c.call("SCARD", "{t}to") == 1, "each was done once")


def large_values_stay_where_they_are(folder):
    """Each of these keys is too large to be copied to another partition."""
    with Cluster(os.path.join(folder, "large"), 1, flags=[*FLAGS, "--value-max", "256KB"]) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        make(node, "eight", "hash:8")
        with node.client() as c, node.client() as listener:
            for client in (c, listener):
                client.call("SELECT", "eight")
            for number in range(18):
                filler = random.Random(number).randbytes(200_000)
                c.must("RPUSH", "{a}list", filler)
                c.must("SADD", "{a}set", filler)
                c.must("XADD", "{a}stream", f"1-{number}", "f", filler)
            c.must("LPUSH", "{a}list", *"654321")
            c.must("SADD", "{a}set", "m")
            c.must("XADD", "{a}stream", "2-0", "f", "v")
            listener.call("SUBSCRIBE", "news")
            script = c.must("SCRIPT", "LOAD", "redis.call('publish', 'news', ARGV[1]) return redis.call('llen', '{a}list')")

            def exec_of(*commands):
                return c.pipeline([("MULTI",), *commands, ("EXEC",)])[-1]

            replies = [c.call("LMOVE", "{a}list", "{b}to", "LEFT", "RIGHT"),
                       c.call("BLMOVE", "{a}list", "{b}to", "LEFT", "RIGHT", 0),
                       c.call("RPOPLPUSH", "{b}to", "{a}list"),
                       c.call("LMPOP", 2, "{b}none", "{a}list", "LEFT"),
                       c.call("SMOVE", "{a}set", "{b}set", "m"),
                       c.call("XREAD", "STREAMS", "{b}none", "{a}stream", 0, "1-17"),
                       exec_of(("INCR", "{b}n"), ("EVALSHA", script, 1, "{a}key", "first")),
                       exec_of(("LMOVE", "{a}list", "{b}to", "LEFT", "RIGHT"), ("LMOVE", "{a}list", "{c}to", "LEFT", "RIGHT"),
                               ("EVALSHA", script, 1, "{a}key", "second"))]
            expect(replies == [b"1", b"2", b"2", [b"{a}list", [b"2"]], 1, [[b"{a}stream", [[b"2-0", [b"f", b"v"]]]]], [1, 22], [b"3", b"4", 20]],
                   f"each takes what it needs: {str(replies)[:2000]}")
            c.call("PUBLISH", "news", "last")
            expect([listener.receive()[2] for _ in range(3)] == [b"first", b"second", b"last"], "a script publishes once")


def workers_take_each_element_once(folder):
    with Cluster(os.path.join(folder, "workers"), 1, flags=FLAGS) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        make(node, "eight", "hash:8")
        taken = [[] for _ in range(8)]

        def work(number):
            with node.client() as c:
                c.call("SELECT", "eight")
                while (element := c.call("LMOVE", "queue", f"worker{number}", "LEFT", "RIGHT")) is not None:
                    taken[number].append(element)

        with node.client() as c:
            c.call("SELECT", "eight")
            c.must("RPUSH", "queue", *range(200))
            workers = [threading.Thread(target=work, args=(number,)) for number in range(len(taken))]
            for worker in workers:
                worker.start()
            for worker in workers:
                worker.join()
            expect(taken == [c.call("LRANGE", f"worker{number}", 0, -1) for number in range(len(taken))], f"each has what it was told: {taken}")
            expect(sorted(int(element) for own in taken for element in own) == list(range(200)), "none is lost or doubled")


def scripts_in_transactions_are_serializable(folder):
    """A script counts in a key that it does not declare, while others write that key directly."""
    script = "local n = redis.call('incr', '{a}count') redis.call('rpush', KEYS[1], n) return n"
    with Cluster(os.path.join(folder, "scripts"), 1, flags=FLAGS) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        make(node, "eight", "hash:8")
        told = [[] for _ in range(6)]

        def count(number):
            with node.client() as c:
                c.call("SELECT", "eight")
                for _ in range(40):
                    if number % 3:
                        commands = [("MULTI",), ("EVAL", script, 1, f"{{a}}{number}"), ("INCR", f"{{b}}{number}"), ("EXEC",)]
                        told[number].append(c.pipeline(commands)[-1][0])
                    else:
                        told[number].append(c.call("INCR", "{a}count"))

        clients = [threading.Thread(target=count, args=(number,)) for number in range(len(told))]
        for client in clients:
            client.start()
        for client in clients:
            client.join()
        expect(sorted(n for own in told for n in own) == list(range(1, 241)), f"each number is given once: {told}")
        with node.client() as c:
            c.call("SELECT", "eight")
            for number in (1, 2, 4, 5):
                expect([int(n) for n in c.call("LRANGE", f"{{a}}{number}", 0, -1)] == told[number], "the commit did what the vote said")
            c.pipeline([("MULTI",), ("SET", "{a}x", 1), ("SET", "{b}x", 1), ("FUNCTION", "FLUSH")])
            expect(isinstance(c.call("EXEC"), RespError), "no PREPARE changes the functions that another one calls")


def scripts_find_the_keys_that_they_name(folder):
    by_id = ("local id = redis.call('xadd', KEYS[1], '*', 'f', 'v') "
             "redis.call('set', 'message:' .. id, 1) return id")
    one_by_one = "local n = 0 for i = 1, ARGV[1] do n = n + redis.call('get', 'n' .. i) end return n"
    with Cluster(os.path.join(folder, "names"), 1, flags=[*FLAGS, "--request-timeout", "12s"]) as cluster:
        cluster.start()
        make(cluster.nodes[0], "eight", "hash:8")
        with cluster.nodes[0].client() as c:
            c.must("SELECT", "eight")
            # Each run takes several milliseconds, so it would get another id if its time changed.
            ids = [c.must("EVAL", "for i = 1, 300000 do end " + by_id, 1, "s") for _ in range(10)]
            expect(c.must("EXISTS", *(b"message:" + each for each in ids)) == 10, "a key is missing")
            c.must("MSET", *(word for i in range(1, 20001) for word in (f"n{i}", 1)))
            expect(c.must("EVAL", one_by_one, 0, 20) == 20, "a few keys are found one at a time")
            refusal = c.call("EVAL", one_by_one, 0, 20000)
            expect("TOOBIG limit=txn.keys" in str(refusal), f"too many keys: {refusal}")


CASES = [("scripts find the keys that they name", scripts_find_the_keys_that_they_name),
         ("scripts in transactions are serializable", scripts_in_transactions_are_serializable),
         ("large values stay where they are", large_values_stay_where_they_are),
         *remote_keys.CASES,
         ("workers take each element once", workers_take_each_element_once),
         ("a move waits over partitions", a_move_waits_over_partitions),
         ("the oldest gets through", the_oldest_gets_through),
         ("full memory lets things go", full_memory_lets_things_go),
         ("a command gets through where others write", a_command_gets_through_where_others_write),
         ("messages of scripts stay in their keyspace", messages_stay_in_their_keyspace),
         ("keyspaces change together", keyspaces_change_together),
         ("replies are the same, whether keys lie together or apart", replies_are_the_same)]

if __name__ == "__main__":
    run_cases("transactions", CASES)
