"""Scripts over several partitions leave large values in their partitions."""
import os
import threading
from collections.abc import Callable
from typing import Any

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, Node
from lib.report import expect, wait_until
from lib.resp import RespError

FLAGS = ["--memory", "128MB", *LONG_REQUEST_TIMEOUT]
ELEMENTS = 3000
KEYS = ["list", "list2", "hash", "set", "zset", "stream", "string", "small", "small2", "none"]
PRELUDE = "local call, pcall = redis.call, redis.pcall "

# None of these scripts may copy a large value.
TOUCHING = [
    "return {call('lpush', 'list', 'a'), call('rpop', 'list'), call('lrange', 'list', 0, 2)}",
    "return {call('rpoplpush', 'list', 'small'), call('lmove', 'small', 'list2', 'left', 'left')}",
    "return {call('rpoplpush', 'list', 'list2'), call('rpoplpush', 'list', 'list')}",
    "return {pcall('rpoplpush', 'list', 'hash'), call('rpoplpush', 'none', 'list')}",
    "return {call('lmpop', 2, 'none', 'list', 'left', 'count', 2), call('llen', 'list')}",
    "return {call('smove', 'set', 'small2', 'e7'), call('smove', 'small2', 'set', 'e7')}",
    "return {call('exists', 'none', 'list', 'small', 'list'), call('type', 'zset')}",
    "return {pcall('incr', 'list'), pcall('hincrby', 'hash', 'e1', 'x'), call('rpop', 'list')}",
    "call('lpush', 'list', 'kept') return call('incr', 'list')",
    "call('lpush', 'list', 'lost') return string.rep('x', 2 ^ 30)",
    "local a = call('zscore', 'zset', 'e5') redis.setresp(3) "
    "return {a, call('zincrby', 'zset', 0.5, 'e5').double, call('hget', 'hash', 'no') == nil}",
    "return {call('setrange', 'string', 9, 'abc'), call('getrange', 'string', 7, 14)}",
    "return call('hset', 'hash', 'e2', call('get', 'n' .. call('hget', 'hash', 'e3')) or 'none')",
    "return call('hget', 'hash', 'e' .. (call('hget', 'hash', 'e7') or 1))",
    "for i = 1, 300 do call('hset', 'hash', 'e' .. i, call('hget', 'hash', 'e' .. i) * 2) end",
    "for i = 1, 300 do if not call('rpoplpush', 'list', 'list2') then return i end end",
    "call('xgroup', 'create', 'stream', 'g', 0) "
    "return {call('xreadgroup', 'group', 'g', 'c', 'count', 2, 'streams', 'stream', '>'), "
    "call('xack', 'stream', 'g', '1-1'), call('xtrim', 'stream', 'maxlen', '~', 2800), "
    "call('xgroup', 'delconsumer', 'stream', 'g', 'c')}",
    "local member = call('spop', 'set') call('sadd', 'set', member) return call('scard', 'set')",
    # The undeclared key takes a further round, which has a later time.
    "call('get', '0') for _ = 1, 500000 do end "
    "local id = call('xadd', 'stream', '*', 'f', 'v') local now = call('time') "
    "call('pexpire', 'zset', 900000) local ms = now[1] * 1000 + math.floor(now[2] / 1000) "
    "return {id == ms .. '-0', call('pexpiretime', 'zset') - ms, call('persist', 'zset'), "
    "call('xdel', 'stream', id), call('xsetid', 'stream', '2-0', 'maxdeletedid', '1-0')}",
    "call('hexpireat', 'hash', 2 ^ 33, 'fields', 1, 'e1001') "
    "return call('hpexpire', 'hash', 0, 'fields', 1, 'e1002')",
    "return {call('hincrby', 'hash', 'e1001', 1), call('hpersist', 'hash', 'fields', 1, 'e1001')}",
    "call('select', 1) call('rpush', 'list', 'x') call('select', 0) return call('llen', 'list')",
    "local n = 0 while call('lpop', 'list2') do n = n + 1 end return {n, call('exists', 'list2')}",
]
COPYING = [
    "call('lpush', 'list', 'first') return call('rename', 'list', 'list2')",
    "return {call('sinterstore', 'small2', 'set', 'set'), call('sunionstore', 'set', 'small2')}",
    "return {call('copy', 'zset', 'list', 'db', 1, 'replace'), call('move', 'zset', 2)}",
    "return call('sort', 'small', 'by', 'nosort', 'get', 'hash*->e1')",
    "local at = 1 for i = 1, 40 do at = call('hget', 'hash', 'e' .. at + 1) end return at",
    "call('lpush', 'list2', 'undone') "
    "return {err = 'NOSCRIPT No matching script. Please use EVAL.'}",
    "return {call('del', 'none', 'list2', 'small', 'stream'), call('rpush', 'stream', 'again')}",
]


def connect(node: Node, keyspace: str) -> Any:
    client = node.client()
    wait_until(lambda: client.call("SELECT", keyspace) == "OK", f"the node knows {keyspace}")
    return client


def fill(client: Any) -> None:
    names = [f"e{i}" for i in range(ELEMENTS)]
    padding = "x" * 200_000
    wait_until(lambda: client.call("MSET", *range(100)) == "OK", "the keyspace takes writes")
    for key in ("list", "list2"):
        client.must("RPUSH", key, *names[:1500], padding, *names[1500:])
    client.must("HSET", "hash", "pad", padding, *(w for i, e in enumerate(names) for w in (e, i)))
    client.must("SADD", "set", *(f"{name}{'' if name == 'e7' else 'x' * 70}" for name in names))
    client.must("ZADD", "zset", -1, padding, *(w for i, e in enumerate(names) for w in (i, e)))
    client.pipeline([("XADD", "stream", f"1-{i + 1}", "f", "x" * 70) for i in range(ELEMENTS)])
    client.must("SET", "string", padding)
    client.must("RPUSH", "small", "")


def replies_and_values_are_the_same(folder: str) -> None:
    with Cluster(os.path.join(folder, "remote"), 1, flags=FLAGS) as cluster:
        cluster.start()
        for name, partitions in (("one", 1), ("eight", 8)):
            cluster.make_keyspace(name, f"partitions=hash:{partitions}", "replicas=1")
        node = cluster.nodes[0]
        with connect(node, "one") as one, connect(node, "eight") as eight, \
                connect(node, "eight") as listener:
            fill(one)
            fill(eight)
            eight.must("CONFIG", "SET", "notify-keyspace-events", "Eg")
            listener.call("SUBSCRIBE", "__keyevent@0__:restore")
            for script in TOUCHING + COPYING:
                if script == COPYING[0]:
                    eight.must("PUBLISH", "__keyevent@0__:restore", "end")
                    copied = set(iter(lambda: listener.receive()[2], b"end"))
                    expect(copied == {b"small"}, f"these were written as whole values: {copied}")
                results = [(str(c.call("EVAL", PRELUDE + script, len(KEYS), *KEYS)),
                            c.must("OBJECT", "DIGEST", *KEYS)) for c in (one, eight)]
                expect(results[0] == results[1], f"{script}\n{results[0]}\n{results[1]}")
            check_deferred_commits(eight)
            refusal = as_restricted_user(eight)
            expect(isinstance(refusal, RespError) and "access" in str(refusal), f"{refusal}")


def check_deferred_commits(client: Any) -> None:
    """A session's call and a locking transaction decide after the script's last PREPARE."""
    push = ("EVAL", "return redis.call('rpush', 'string:log', 'x')", len(KEYS), *KEYS)
    client.must("RPUSH", "string:log", "x" * 200_000)
    session = client.must("Q.SESSION", "OPEN")
    replies = [client.call("Q.SESSION", "CALL", session, 1, *push) for _ in range(2)]
    for end in ("ABORT", "COMMIT"):
        client.must("Q.TXN", "BEGIN", "LOCKING")
        client.must(*push)
        client.must("Q.TXN", end)
    replies.append(client.must("LLEN", "string:log"))
    expect(replies == [2, 2, 3], f"each push happens once: {replies}")


def as_restricted_user(client: Any) -> Any:
    client.must("ACL", "SETUSER", "reader", "on", ">secret", "+@all", "%R~hash", "~n*")
    wait_until(lambda: client.call("AUTH", "reader", "secret") == "OK", "the user exists")
    client.must("SELECT", "eight")
    keys = [f"n{i}" for i in range(8)]
    read = "return redis.call('hget', 'hash', 'e1000')"
    expect(client.call("EVAL", read, len(keys), *keys) == b"1000", "the user may read the hash")
    return client.call("EVAL", "return redis.call('hset', 'hash', 'a', 1)", len(keys), *keys)


TAKE = """local job = redis.call('rpoplpush', KEYS[1], KEYS[2])
redis.call('xadd', KEYS[3], '*', 'job', job)
redis.call('hincrby', 'job:' .. job, 'taken', 1)
return job"""
BACKLOG, WORKERS, JOBS_EACH = 20_000, 6, 30


def jobs_are_taken_once(folder: str) -> None:
    """Each script learns the name of a key from a list that all the others change."""
    with Cluster(os.path.join(folder, "taken"), 3, flags=FLAGS, tls=True, users=True) as cluster:
        cluster.start()
        cluster.make_keyspace("eight", "partitions=hash:8")
        victim = cluster.nodes[0]
        taken: list[bytes] = []

        def log_in(node: Node) -> Any:
            client = node.client()
            client.must("AUTH", *cluster.login)
            wait_until(lambda: client.call("SELECT", "eight") == "OK", "the node has the keyspace")
            return client

        def work(node: Node) -> None:
            with log_in(node) as client:
                for _ in range(JOBS_EACH):
                    job = wait_until(lambda: take(client), "a job is taken")
                    taken.append(job)

        def take(client: Any) -> Any:
            reply = client.call("EVAL", TAKE, 3, "wait", "active", "events")
            return None if isinstance(reply, RespError) else reply

        with log_in(cluster.nodes[1]) as c:
            wait_until(lambda: c.call("MSET", *range(100)) == "OK", "the keyspace takes writes")
            c.must("LPUSH", "wait", *range(BACKLOG))
            c.must("XADD", "events", "1-1", "padding", "x" * 50_000)
            workers = [threading.Thread(target=work, args=(cluster.nodes[1 + i % 2],))
                       for i in range(WORKERS)]
            for worker in workers:
                worker.start()
            wait_until(lambda: len(taken) >= JOBS_EACH, "some jobs are taken")
            victim.kill9()
            for worker in workers:
                worker.join()
            active = c.must("LRANGE", "active", 0, -1)[::-1]
            expect(len(set(taken)) == WORKERS * JOBS_EACH, f"no job is given twice: {taken}")
            expect(set(taken) <= set(active), "each acknowledged job is active")
            expect([int(job) for job in active] == list(range(len(active))), "jobs leave in order")
            expect(c.must("LLEN", "wait") == BACKLOG - len(active), "no job is lost")
            events = [fields[1] for _, fields in c.must("XRANGE", "events", "(1-1", "+")]
            expect(events == active, "the stream has the same order")
            counts = c.pipeline([("HGET", b"job:" + job, "taken") for job in active])
            expect(set(counts) == {b"1"}, f"each job is counted once: {counts}")


CASES: list[tuple[str, Callable[[str], None]]] = [
    ("scripts on large values do the same as in one partition", replies_and_values_are_the_same),
    ("scripts take each job of a long list once, with TLS, users and a kill -9",
     jobs_are_taken_once),
]
