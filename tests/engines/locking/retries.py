"""Q.SESSION and FENCE with keys in several partitions."""

import itertools
import time

import redis
from bank import bank, beside, connect, equal, library_client, refused, takes_writes

from lib.report import wait_until

TRANSFER = """
if tonumber(redis.call('get', KEYS[1])) < 10 then return redis.error_reply('POOR a') end
return {redis.call('decrby', KEYS[1], 10), redis.call('incrby', ARGV[1], 10)}"""


def once(session, seq, *commands):
    return [("MULTI",), ("Q.SESSION", "ONCE", session, seq), *commands, ("EXEC",)]


def call_runs_once(folder):
    with bank(folder, 3) as cluster:
        one, two, three = (connect(node) for node in cluster.nodes)
        session = one.must("Q.SESSION", "OPEN")
        numbers = itertools.count(1)

        def twice(reply, *command, between=()):
            call = ("Q.SESSION", "CALL", session, next(numbers), *command)
            equal(one.call(*call), reply)
            if between:
                three.must(*between)
            equal(two.call(*call), reply)

        twice("OK", "MSET", "a", 0, "b", 0, between=("SET", "a", 15))
        twice([5, 10], "EVAL", TRANSFER, 1, "a", "b")
        twice("POOR a", "EVAL", TRANSFER, 1, "a", "b", between=("SET", "a", 100))
        twice(1, "EVAL", "redis.call('incr', 'e') return redis.call('incr', 'f')", 0)
        twice(0, "MSETNX", "b", 1, "c", 1, between=("DEL", "b"))
        twice("OK", "RENAME", "a", "b")
        one.must("RPUSH", "c", "x", "y")
        twice(b"x", "LMOVE", "c", "d", "LEFT", "LEFT")
        equal(one.pipeline([("MGET", "a", "b"), ("LLEN", "c")]), [[None, b"100"], 1])

        transfer = once(session, next(numbers), ("DECRBY", "b", 30), ("INCRBY", "a", 30))
        for command in transfer:
            one.send(*command)
        one.close()  # the reply is cut
        for client in two, three:
            equal(client.pipeline(transfer)[-1], ["OK", 70, 30])

        watched = once(session, next(numbers), ("INCR", "a"))
        equal(two.pipeline([("WATCH", "b"), *watched])[-1], ["OK", 31])
        two.must("WATCH", "b")
        three.must("INCR", "b")
        equal(two.pipeline(watched)[-1], ["OK", 31])

        long = ("Q.SESSION", "CALL", session, next(numbers), "EVAL",
                "redis.call('incr', KEYS[1]) redis.call('incr', KEYS[2]) return ARGV[1]", 2,
                "a", "b", "x" * 2000)
        equal(two.call(*long), b"x" * 2000)
        refused(three.call(*long), "SESSION")
        for command in ("PUBLISH", "news", 1), ("SELECT", "default"), ("DBSIZE",):
            replies = two.pipeline(once(session, 100, ("INCR", "a"), command))
            refused(replies[-1], "")
        refused(two.call("Q.SESSION", "ONCE", session, 100), "without MULTI")
        for begin in ("Q.TXN", "BEGIN"), ("Q.TXN", "BEGIN", "LOCKING"):
            two.pipeline([begin, ("Q.SESSION", "ONCE", session, 100), ("INCR", "a")])
            refused(two.call("Q.TXN", "COMMIT"), "EXECABORT")
        two.must("Q.SESSION", "CLOSE", session)
        refused(two.call("Q.SESSION", "CALL", session, 101, "MSET", "a", 0, "b", 0), "SESSION")
        equal(three.call("MGET", "a", "b"), [b"32", b"72"])


def call_follows_after(folder):
    with bank(folder) as cluster:
        c = connect(cluster.nodes[0])
        call = ("Q.SESSION", "CALL", c.must("Q.SESSION", "OPEN"))
        second = (*call, 2, "AFTER", 1, "MSET", "a", 2, "b", 2)
        refused(connect(cluster.nodes[0]).pipeline([("CLIENT", "DEADLINE", 500), second])[1], "")
        equal(c.call("MGET", "a", "b"), [None, None])
        c.must(*call, 1, "MSET", "a", 1, "b", 1)
        equal(c.pipeline([second, ("MGET", "a", "b")]), ["OK", [b"2", b"2"]])


def fence_guards_all_keys(folder):
    with bank(folder) as cluster:
        c = connect(cluster.nodes[0])
        old = c.must("Q.LOCK", "d", 60_000)
        c.must("Q.UNLOCK", "d", old)
        new = c.must("Q.LOCK", "d", 60_000)
        writes = [(("MSET", "a", 20, "b", 0), "OK"), (("EVAL", TRANSFER, 1, "a", "b"), [10, 10]),
                  (("RENAME", "b", "c"), "OK"), (("INCR", "a"), 11), (("GET", "a"), b"11")]
        for command, reply in writes:
            refused(c.call("FENCE", "d", old, *command), "FENCED")
            equal(c.call("FENCE", "d", new, *command), reply)
        session = c.must("Q.SESSION", "OPEN")
        for seq, token in enumerate((old, new, new), 1):
            reply = c.pipeline(once(session, min(seq, 2), ("INCR", "a"), ("FENCE", "d", token)))[-1]
            if token == old:
                refused(reply, "FENCED")
            else:
                equal(reply, ["OK", 12, "OK"])
        equal(c.call("MGET", "a", "b", "c"), [b"12", None, b"10"])


def transfers_happen_once(folder):
    with bank(folder, 3, secured=True) as cluster:
        session = connect(cluster.nodes[0]).must("Q.SESSION", "OPEN")
        clients = itertools.cycle(map(library_client, cluster.nodes))
        done = []

        def transfer():
            seq = len(done) + 1
            pipe = next(clients).pipeline(transaction=True)
            pipe.execute_command("Q.SESSION", "ONCE", session, seq).decr("a").incr("b")
            try:
                equal(pipe.execute()[1:], [-seq, seq])
                done.append(seq)
            except redis.RedisError:
                time.sleep(0.005)  # a client's backoff

        def goes_on():
            count = len(done)
            wait_until(lambda: len(done) > count + 20, "transfers commit", every=0.001)

        with beside(transfer):
            for node in cluster.nodes * 2:
                goes_on()
                node.kill9()
                goes_on()
                node.start()
                wait_until(lambda n=node: takes_writes(n), "the node is back")
            goes_on()
        equal(
            connect(cluster.nodes[0]).must("MGET", "a", "b"),
            [b"%d" % -len(done), b"%d" % len(done)],
        )


CASES = [
    ("a session's call on several partitions runs once", call_runs_once),
    ("a call on several partitions follows the call that AFTER names", call_follows_after),
    ("a fence guards keys in other partitions", fence_guards_all_keys),
    ("repeated transfers of redis-py happen once through kills", transfers_happen_once),
]
