"""PUBSUB, tracked keys and refusals in scripts, through each of three nodes with TLS and users."""

import hashlib
import os

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.report import expect, wait_until
from lib.resp import Push

COUNT = "return redis.pcall('pubsub', 'numsub', 'news')[2] + #redis.call('pubsub', 'channels')"
WRITE = "for _, key in ipairs(KEYS) do redis.call('incr', key) end " + COUNT


def same(got, wanted):
    expect(got == wanted, f"{got!r}, not {wanted!r}")


def connect(node):
    """In this keyspace, {a} and {b} lie in different partitions."""
    client = node.client()
    wait_until(lambda: client.call("SELECT", "two") == "OK", "the node knows the keyspace")
    return client


def pubsub(client, other):
    other.must("SUBSCRIBE", "news")
    client.must("DEL", "{a}", "{b}")
    sha = client.must("SCRIPT", "LOAD", WRITE)
    for keys in (1, "{a}"), (2, "{a}", "{b}"):
        same(client.call("EVAL_RO", COUNT, *keys), 2)
        same(client.call("EVALSHA", sha, *keys), 2)
        same(client.pipeline([("EVAL", WRITE, *keys), ("EVALSHA", sha, *keys)] * 2), [2] * 4)
        for script in ("EVAL", WRITE, 1, keys[-1]), ("EVAL_RO", COUNT, 1, keys[-1]):
            replies = client.pipeline([("WATCH", "{a}"), ("MULTI",), ("EXISTS", "{a}"), script,
                                       ("EXEC",)])
            same(replies[-1], [1, 2])
    endless = "for i = 1, 99 do redis.call('pubsub', 'numsub', i) end"
    expect("64 different" in client.call("EVAL_RO", endless, 0), "the calls have no limit")
    prefix = "ERR Script attempted to access a non local key in a cluster node: PUBSUB "
    for forged in "", "00", "000200000001000000610100000061":
        for keys in (1, "{a}"), (2, "{a}", "{b}"):
            reply = client.call("EVAL", "redis.call('incr', KEYS[1]) return {err = ARGV[1]}", *keys,
                                prefix + forged)
            expect("nothing was done" in reply, reply)
    same(client.must("MGET", "{a}", "{b}"), [b"11", b"6"])
    other.must("UNSUBSCRIBE")


def pipelines(client, other):
    """As in Nchan, only some runs call PUBSUB. The client's node has never seen the text."""
    def load(how):
        name = f"f{other.must('INCR', 'scripts')}"
        text = (f"local {name} = redis.call('incr', KEYS[1]) "
                f"if {name} % 3 == 0 then redis.call('PUBSUB', 'numpat') end return {name}")
        sha = hashlib.sha1(text.encode()).hexdigest()
        call = ("FCALL", name, 1, "{a}") if how == "FUNCTION" else ("EVALSHA", sha, 1, "{a}")
        client.call(*call)  # fails, and must not count as the first run
        if how == "FUNCTION":
            text = f"#!lua name={name}\nredis.register_function('{name}',function(KEYS) {text} end)"
        other.must(*((how, text, 1, "{b}") if how == "EVAL" else (how, "LOAD", text)))
        client.must("DEL", "{a}")
        return call

    for keyspace in "two", "default":
        client.must("SELECT", keyspace)
        other.must("SELECT", keyspace)
        other.must("SETNX", "scripts", 1000 * len(keyspace))
        for how in "SCRIPT", "FUNCTION", "EVAL":
            same(client.pipeline([load(how)] * 5), [1, 2, 3, 4, 5])
            replies = client.pipeline([("MULTI",), ("INCR", "{a}"), load(how), ("EXEC",)] * 4)
            same(replies[3::4], [[1, 2], [3, 4], [5, 6], [7, 8]])


def numeric_cursor(client, _):
    client.must("SELECT", "default")
    client.pipeline([("SET", f"scanned{i}", 1) for i in range(100)])
    scan = ("local at, count = 0, 0 repeat "
            "local page = redis.call('scan', at, 'match', 'scanned*', 'count', 1) "
            "at, count = tonumber(page[1]), count + #page[2] until at == 0 return count")
    same([client.call(verb, scan, 0) for verb in ("EVAL", "EVAL_RO")], [100, 100])
    for wrong in "1.0000000000001e+18", "1e+19", "11e+18", "e+18":
        reply = client.call("EVAL", "return redis.call('scan', ARGV[1])", 0, wrong)
        expect("invalid cursor" in reply, reply)


def tracking(client, other):
    def pushes():
        client.send("PING")
        return [push[1] for push in iter(client.receive, "PONG") if isinstance(push, Push)]

    client.must("HELLO", 3)
    client.must("CLIENT", "TRACKING", "on")
    read = "for i = 1, ARGV[1] do redis.call('get', '{a}' .. i) end"
    for verb in ["EVAL"], ["EVAL_RO"], ["AT", "quorum", "EVAL_RO"]:
        for count in 1, 9000:
            client.send(*verb, read, 1, "{a}", count)
            told = pushes()
            other.must("INCR", f"{{a}}{count}")
            told += pushes()
            expect(None in told or [b"{a}%d" % count] in told, f"{verb} of {count} keys: {told}")


def refusals(client, other):
    client.must("ACL", "SETUSER", "app", "on", ">a-long-password", "~*", "keyspace=*", "+@all",
                "-strlen", "-pubsub|numpat")
    client.must("AUTH", "app", "a-long-password")
    client.must("SELECT", "two")
    for verb in "EVAL", "EVAL_RO":
        for keys in (1, "{a}"), (2, "{a}", "{b}"):
            for call, name in ("'strlen', KEYS[1]", b"strlen"), ("'pubsub', 'numpat'", b"numpat"):
                client.must("ACL", "LOG", "RESET")
                same(client.call(verb, f"redis.pcall({call}) return 1", *keys), 1)
                entry = client.must("ACL", "LOG")[0]
                expect(entry[5] == b"lua" and entry[7].endswith(name), entry)
    wait_until(lambda: b"cmdstat_strlen:calls=0," in other.must("INFO", "commandstats"),
               "the replica counts the calls as rejected")


def run_cases(suite):
    cases = {"a script's PUBSUB counts on all nodes, and the script's writes happen once": pubsub,
             "a pipeline keeps its order around a script's first PUBSUB": pipelines,
             "a script may keep the cursor of SCAN as a number": numeric_cursor,
             "the keys that a script reads are tracked": tracking,
             "a script's denied calls are logged and counted": refusals}
    with Cluster(os.path.join(suite.dir, "three"), flags=LONG_REQUEST_TIMEOUT, tls=True,
                 users=True) as cluster:
        cluster.start()
        cluster.make_keyspace("two", "partitions=hash:2")
        for claim in filter(suite.wants, cases):
            with suite.case(claim):
                for i, node in enumerate(cluster.nodes):
                    with connect(node) as client, connect(cluster.nodes[i - 1]) as other:
                        cases[claim](client, other)
        with suite.case("after kill -9, the log has the reply that a script got from PUBSUB"):
            with connect(cluster.nodes[0]) as client, connect(cluster.nodes[1]) as other:
                other.must("PSUBSCRIBE", "*")
                client.must("EVAL", "redis.call('set', 'n', redis.call('pubsub','numpat'))", 1, "n")
            cluster.kill_all()
            with connect(cluster.start()) as client:
                same(client.must("GET", "n"), b"1")
