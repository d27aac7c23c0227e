#!/usr/bin/env python3
"""Values go from a redis-server to Quorate and back by DUMP and RESTORE, in every form that Redis keeps
them in, compressed too.

    exchange.py HOST PORT [SERVER]     any server; its database 9 is emptied. SERVER: one of lib/peers.py
"""
import os
import random
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.dirname(HERE))
sys.path.insert(0, HERE)
import record
from lib import peers
from lib.resp import Client


def word(r):
    kind = r.randrange(6)
    if kind == 0:
        return b"%d" % r.choice([0, 12, -100, 5000, -40000, 8000000, 2**31, 2**63 - 1, r.randrange(-2**62, 2**62)])
    if kind == 1:
        return r.randbytes(r.randrange(1, 80))
    return b"%x-" % r.randrange(2**32) + r.choice([b"", b"abc" * 9, b"z" * r.randrange(60)])


def score(r):
    return r.choice([b"%d" % r.randrange(-100, 100), b"%.3f" % r.uniform(-9, 9), b"%r" % r.random(), b"inf", b"1e300"])


def make_stream(words, r):
    """Entries with the same names and with other ones, some removed; two groups, one of them with consumers and what they
    did not acknowledge."""
    requests = [("XADD", "k", f"{1000 + i // 3}-{i % 3 + 1}", *((b"a", word, b"b", b"%d" % i) if r.randrange(4) else (word, b"")))
                for i, word in enumerate(words)]
    ids = [request[2] for request in requests]
    requests += [("XGROUP", "CREATE", "k", "one", "0"), ("XGROUP", "CREATE", "k", "two", "$"),
                 ("XGROUP", "CREATECONSUMER", "k", "one", "idle")]
    requests += [("XREADGROUP", "GROUP", "one", f"consumer{i}", "COUNT", 1 + len(ids) // 4, "STREAMS", "k", ">") for i in range(3)]
    if len(ids) > 1:
        requests += [("XACK", "k", "one", *r.sample(ids, len(ids) // 5 + 1)), ("XDEL", "k", *r.sample(ids, len(ids) // 7 + 1))]
    return requests


def make_newer_stream(words, r):
    """With idempotency records and released entries. Ids in the future keep the records from expiring."""
    requests = [*make_stream(words, r), ("XADD", "k", f"{10**13}-0", "f", "v"), ("XCFGSET", "k", "IDMP-MAXSIZE", 30)]
    requests += [("XADD", "k", "IDMP", f"producer{i % 3}", one, "*", "f", "v") for i, one in enumerate(words[:200] * 2)]
    ids = [request[2] for request in requests[:len(words)]]
    released = r.sample(ids, len(ids) // 3 + 1)
    return [*requests, ("XNACK", "k", "one", "FAIL", "IDS", len(released), *released),
            ("XNACK", "k", "two", "FATAL", "IDS", 1, f"{10**13}-0", "FORCE")]


def make(kind, count, r):
    """Requests that fill the key `k`."""
    numbers = [b"%d" % r.choice([r.randrange(-99, 99), r.randrange(-2**40, 2**40)]) for _ in range(count)]
    words = [word(r) for _ in range(count)]
    if kind == "string":
        return [("SET", "k", b"".join(words))]
    if kind == "list":
        return [("RPUSH", "k", *words)]
    if kind == "set":
        return [("SADD", "k", *words)]
    if kind == "numbers":
        return [("SADD", "k", *numbers)]
    if kind == "hash":
        return [("HSET", "k", *(w for pair in zip(words, reversed(words)) for w in pair))]
    if kind == "timed":
        return [("HSET", "k", *(w for i, one in enumerate(words) for w in (f"f{i}", one))),
                *(("HPEXPIREAT", "k", 10**13 + r.randrange(10**6), "FIELDS", 1, f"f{i}") for i in range(0, count, 3))]
    if kind == "newer stream":
        return make_newer_stream(words, r)
    if kind == "sketch":
        return [("PFADD", "k", *words)]
    if kind == "stream":
        return make_stream(words, r)
    return [("ZADD", "k", *(w for one in words for w in (score(r), one)))]


QUESTIONS = {"string": ("GET", "k"), "list": ("LRANGE", "k", 0, -1), "set": ("SMEMBERS", "k"), "hash": ("HGETALL", "k"),
             "stream": ("XINFO", "STREAM", "k", "FULL", "COUNT", 0), "numbers": ("SMEMBERS", "k"), "sketch": ("PFCOUNT", "k"), "zset": ("ZRANGE", "k", 0, -1, "WITHSCORES")}

# Kinds that only some servers have.
NEWER = {"redis-7.4": ["timed"], "redis-8.8": ["timed", "newer stream"], "valkey-9.1": ["timed"]}
QUESTIONS_OF_NEWER = {"timed": QUESTIONS["hash"], "newer stream": QUESTIONS["stream"]}
IDEMPOTENCY = (b"idmp-duration", b"idmp-maxsize", b"pids-tracked", b"iids-tracked", b"iids-added", b"iids-duplicates")
NOT_IN_REDIS_6 = (b"max-deleted-entry-id", b"entries-added", b"recorded-first-entry-id", b"entries-read", b"lag")


def only_sends(server, kind):
    """The server does not take what Quorate's DUMP gives: Redis 7.0's version, or Redis 7.4's type."""
    return server == "redis-6.2" or (server.startswith("valkey") and kind == "timed")


def not_compared(server, kind):
    """Fields of XINFO. Servers after Redis 7.0 know the lag in more cases."""
    return {b"radix-tree-keys", b"radix-tree-nodes", b"active-time",
            *(() if kind == "newer stream" else (*IDEMPOTENCY, b"nacked-count")),
            *(() if server == peers.SYSTEM else (b"lag",)), *(NOT_IN_REDIS_6 if server == "redis-6.2" else ())}


def fields_of(reply, left_out):
    told = {name: what for name, what in zip(reply[::2], reply[1::2]) if name not in left_out}
    for name in {b"groups", b"consumers"} & set(told):
        told[name] = [fields_of(each, left_out) for each in told[name]]
    return told


def contents(client, kind, server):
    """What order says nothing about is sorted."""
    value = client.call(*(QUESTIONS | QUESTIONS_OF_NEWER)[kind])
    if kind in ("hash", "timed"):
        pairs = sorted(zip(value[::2], value[1::2]))
        names = [name for name, _ in pairs]
        return pairs, kind == "timed" and client.call("HPEXPIRETIME", "k", "FIELDS", len(names), *names)
    if kind.endswith("stream"):
        return fields_of(value, not_compared(server, kind))
    if kind == "zset":  # servers print a score with different numbers of digits
        return value[::2], [float(each) for each in value[1::2]]
    return sorted(value) if kind in ("set", "numbers") else value


def pass_on(source, target, kind, server):
    """Whether the value is the same there."""
    payload = source.call("DUMP", "k")
    answer = target.call("RESTORE", "k", 0, payload, "REPLACE")
    same_form = kind in ("string", "sketch") or server != peers.SYSTEM or \
        source.call("OBJECT", "ENCODING", "k") == target.call("OBJECT", "ENCODING", "k")
    return answer == "OK" and contents(source, kind, server) == contents(target, kind, server) and same_form


def exchange(here, redis, server):
    """(how many passed, sentences about those that did not)"""
    passed, failures = 0, []
    for client in (here, redis):
        client.call("SELECT", 9)
    redis.call("CONFIG", "SET", "rdbcompression", "yes")
    for seed in range(2):
        for kind in [*QUESTIONS, *NEWER.get(server, ())]:
            for count in (1, 20, 600, 5000):
                r = random.Random(f"{seed} {kind} {count}")
                for client in (here, redis):
                    client.call("FLUSHDB")
                one_way = only_sends(server, kind)
                first, second = (here, redis) if seed % 2 and not one_way else (redis, here)
                first.pipeline(make(kind, count, r))
                if pass_on(first, second, kind, server) and (one_way or pass_on(second, first, kind, server)):
                    passed += 1
                else:
                    failures.append(f"{kind} of {count} elements, seed {seed}, is another one elsewhere")
    return passed, failures


def with_redis(host, port, server=peers.SYSTEM):
    process, redis_port = record.start_server(peers.server_program(server))
    try:
        return exchange(Client(host, port), Client("127.0.0.1", redis_port), server)
    finally:
        process.kill()
        process.wait()


if __name__ == "__main__":
    good, bad = with_redis(sys.argv[1], int(sys.argv[2]), *sys.argv[3:])
    print("\n".join(bad))
    print(f"{good} passed, {len(bad)} failed")
    sys.exit(1 if bad else 0)
