"""Subscriptions, as outside programs use them."""
import json
import random
import threading

from common import SEED, Roaming, connect, equal, keyspace, pairs, refused, restart, split_one

from lib.report import expect, wait_until
from lib.resp import RespError


def drain(client, name, position="0"):
    """All records up to a barrier, and the position after them."""
    barrier = tuple(map(int, client.must("Q.FEED", "BARRIER", name).split(b"-")))
    records = []
    while True:
        position, more = client.must("Q.FEED", "FETCH", name, position, "COUNT", 50)
        records += more
        if tuple(map(int, position.split(b"-"))) >= barrier:
            return records, position


def apply(copy, record):
    """Checks the value before against the copy, and applies the value after."""
    _, _, key, before, after, _ = record
    if key is None:
        copy.clear()
        return
    old = copy.pop(key, None)
    equal(before and before[0], old and old[0], f"the type before {record}")
    kind = after and after[0]
    if before and before[0] in (b"string", b"json", b"hash"):
        equal(pairs(before[2]) if before[0] == b"hash" else before[2], old[1], f"before {record}")
    kept = old[1] if old and old[0] == kind else None
    if kind == b"set":
        copy[key] = (kind, (kept or set()) - set(before[2] if kept else []) | set(after[2]))
    elif kind == b"zset":
        gone = pairs(before[2]) if kept else {}
        copy[key] = (kind, {m: s for m, s in (kept or {}).items() if m not in gone}
                     | pairs(after[2]))
    elif kind == b"stream":
        copy[key] = (kind, (kept or []) + [list(entry) for entry in pairs(after[2]).items()])
    elif kind:
        copy[key] = (kind, pairs(after[2]) if kind == b"hash" else after[2])


def contents(client):
    readers = {"string": ("GET", bytes), "hash": ("HGETALL", pairs), "set": ("SMEMBERS", set),
               "ReJSON-RL": ("JSON.GET", bytes), "zset": ("ZRANGE", pairs, 0, -1, "WITHSCORES"),
               "stream": ("XRANGE", list, "-", "+"), "list": ("LLEN", lambda _: [])}
    found = {}
    for key in client.must("KEYS", "w:*"):
        kind = client.must("TYPE", key)
        command, shape, *more = readers[kind]
        name = b"json" if kind == "ReJSON-RL" else kind.encode()
        found[key] = (name, shape(client.must(command, key, *more)))
    return found


def random_write(rng):
    def key(kind):
        return f"{rng.choice('wwwx')}:{kind if rng.random() < 0.97 else 's'}{rng.randrange(4)}"
    many = [f"member-{rng.randrange(900):04}" for _ in range(rng.choice((1, 1, 2, 150)))]
    scored = [word for member in dict.fromkeys(many) for word in (rng.randrange(50), member)]
    kind = rng.choice("shezj")
    return rng.choice([
        ("SET", key("s"), rng.randrange(999)), ("APPEND", key("s"), "x"),
        ("SET", key(kind), 1, "PX", 1),
        ("MSET", key("s"), 1, key("s"), 2), ("DEL", key(kind), key("l")),
        ("EXPIRE", key(kind), 9999),
        ("HSET", key("h"), *scored[::-1]), ("HDEL", key("h"), *many), ("HINCRBY", key("h"), "n", 5),
        ("HPEXPIRE", key("h"), 1, "FIELDS", len(many), *many), ("HSET", key("h"), *scored[::-1]),
        ("SADD", key("e"), *many), ("SREM", key("e"), *many), ("SPOP", key("e"), len(many)),
        ("SMOVE", key("e"), key("e"), many[0]), ("SUNIONSTORE", key("e"), key("e"), key("e")),
        ("ZADD", key("z"), *scored), ("ZINCRBY", key("z"), 2, many[0]), ("ZPOPMIN", key("z"), 3),
        ("ZREMRANGEBYSCORE", key("z"), 5, rng.randrange(60)), ("ZREM", key("z"), *many),
        ("JSON.SET", key("j"), "$", '{"n":1}'), ("JSON.NUMINCRBY", key("j"), "$.n", 2),
        ("XADD", key("t"), "*", "f", many[0]), ("RPUSH", key("l"), 1), ("LPOP", key("l")),
        ("RENAME", key(kind), key(kind)), ("COPY", key(kind), key(kind), "REPLACE"),
        ("EVAL", "redis.call('SET', KEYS[1], 1) return string.rep('x', 2^30)", 1, key("s")),
    ])


def replay(cluster, configuration):
    space = keyspace(cluster, f"replay-{configuration}", configuration)
    rng, client, copy, position = random.Random(SEED), connect(space), {}, "0"
    client.pipeline([random_write(rng) for _ in range(300)])
    client.must("Q.FEED", "SUBSCRIBE", "copy", "w:")
    for turn in range(12):
        if turn == 4:
            split_one(cluster, space) if configuration == "hash" else space.split("w:i")
        if turn == 8:
            restart(cluster, cluster.node(space.groups()[-1]["leader-node"] or 1))
            client = connect(space)
        client.pipeline([random_write(rng) for _ in range(150)])
        reader = Roaming(space)
        reader.must("Q.FEED", "BACKFILL", "copy", 1)
        records, position = drain(reader, "copy", position)
        for record in records:
            if record[5] or record[2] is None:
                apply(copy, record)
        reader.must("Q.FEED", "ACK", "copy", position)

    def is_equal():  # the removal of what has expired is a change, too
        nonlocal position
        records, position = drain(reader, "copy", position)
        for record in records:
            apply(copy, record)
        return copy == contents(reader)
    wait_until(is_equal, lambda: f"equal keys: {sorted(copy)} {sorted(contents(reader))}")
    expect(len({kind for kind, _ in copy.values()}) >= 5, f"few types: {sorted(copy)}")


def transactions_and_blocking(cluster):
    space = keyspace(cluster, "blocking")
    writer, reader = connect(space, cluster.node(1)), connect(space, cluster.node(2))
    writer.must("Q.FEED", "SUBSCRIBE", "all", "")
    position = reader.must("Q.FEED", "FETCH", "all", 0, "BLOCK", 10)[0]
    for turn in range(20):
        got = []
        waiter = threading.Thread(target=lambda got=got, position=position: got.append(
            reader.must("Q.FEED", "FETCH", "all", position, "BLOCK", 0, "COUNT", 1)))
        waiter.start()
        writer.must("MSET", *(word for n in range(12) for word in (f"key:{n}", turn)))
        waiter.join()
        position, records = got[0]
        if not records:  # a partition's clock was behind
            records, position = drain(reader, "all", position)
        equal(len(records), 12, "the records of one transaction")
        equal(len({record[0].rpartition(b"-")[0] for record in records}), 1, "transactions")
    refused(reader.call("Q.FEED", "FETCH", "none", 0, "BLOCK", 0), "NOFEED")
    refused(reader.call("Q.FEED", "FETCH", "all", "x"), "position")
    refused(reader.call("Q.FEED", "SUBSCRIBE", "all", "other"), "other settings")
    refused(reader.call("Q.FEED", "READ", 0), "NOFEED")


def acknowledged_position(cluster):
    c = connect(keyspace(cluster, "gaps", "hash"))
    for name in ("all", "link:1"):
        c.must("Q.FEED", "SUBSCRIBE", name, "")
        first = c.must("Q.FEED", "FETCH", name, 0)[0]  # before the start of all partitions but one
        c.must("SET", "k", name)
        records, position = drain(c, name, first)
        equal(len(records), 1)
        c.must("Q.FEED", "ACK", name, position)
        for start in (0, position, first):
            if (name, start) == ("link:1", first):
                refused(c.call("Q.FEED", "FETCH", name, start), "TOOLATE")
            else:
                equal(c.must("Q.FEED", "FETCH", name, start)[1], [])
        c.must("Q.FEED", "UNSUBSCRIBE", name)


def backlog(cluster):
    space = keyspace(cluster, "backlog", "single")
    c, value = connect(space), "x" * 100_000
    c.must("Q.FEED", "SUBSCRIBE", "strict", "a:", "BACKLOG", "1mb")
    c.must("Q.FEED", "SUBSCRIBE", "lossy", "b:", "BACKLOG", "1mb", "OVERFLOW", "DROP")
    replies = c.pipeline([("SET", f"{p}:{n}", value) for n in range(20) for p in "ab"])
    accepted = replies[::2].count("OK")
    equal((accepted, set(replies[1::2])), (11, {"OK"}))
    refused(replies[-2], "OVERLOADED limit=feed.backlog")
    refused(c.pipeline([("MULTI",), ("SET", "c", 1), ("DEL", "a:0"), ("EXEC",)])[-1], "backlog")
    refused(c.call("EVAL", "redis.call('SET', 'c', 1) redis.pcall('DEL', 'a:0')", 0), "backlog")
    equal(c.must("EXISTS", "c", "a:0"), 1)
    refused(c.call("Q.FEED", "FETCH", "lossy", 0), "TOOLATE")
    equal([row[0] for row in c.must("Q.FEED", "SUBSCRIPTIONS")], [b"lossy", b"strict"])
    records, position = drain(c, "strict")
    equal([record[2] for record in records], [b"a:%d" % n for n in range(accepted)])
    c.must("Q.FEED", "ACK", "strict", position)
    equal((c.call("SET", "a:big", "x" * 2_000_000), drain(c, "strict")[0][0][4]),
          ("OK", [b"string", 0, 2_000_004]))


def command_line(cluster):
    c = connect(keyspace(cluster, "printed"))
    c.must("HSET", "order:1", "total", 5)
    words = ("feed", "printed", "subscription=log", "prefix=order:", "backfill=yes", "until=now")
    (line,) = map(json.loads, cluster.quorate(*words).splitlines())
    equal((line["event"], line["after"]), ("backfill", {"type": "hash", "value": {"total": "5"}}))
    c.must("HINCRBY", "order:1", "total", 2)
    (line,) = map(json.loads, cluster.quorate(*words).splitlines())
    equal((line["before"]["value"], line["after"]["value"]), ({"total": "5"}, {"total": "7"}))
    equal(cluster.quorate(*words), "")


def key_rules(cluster):
    space = keyspace(cluster, "guarded-feed")
    admin = connect(space)
    admin.must("ACL", "SETUSER", "ann", "on", ">password", "~open:*", "+@read", "+select")
    ann = connect(space, user="ann")
    refused(ann.call("Q.FEED", "SUBSCRIBE", "mine", "open:"), "NOPERM")
    admin.must("Q.FEED", "SUBSCRIBE", "all", "")
    admin.must("SET", "open:1", 1)
    wait_until(lambda: ann.must("Q.FEED", "FETCH", "all", 0)[1], "the allowed change")
    refused(ann.call("Q.FEED", "BARRIER", "all"), "NOPERM")
    admin.must("SET", "secret", "canary")
    wait_until(lambda: isinstance(ann.call("Q.FEED", "FETCH", "all", 0), RespError), "a refusal")
    refused(ann.call("Q.FEED", "FETCH", "all", 0), "NOPERM")


CASES = [
    ("feed: a backfill and the images replay every type across a split and a kill -9",
     lambda cluster: replay(cluster, "hash")),
    ("feed: the same holds in key ranges", lambda cluster: replay(cluster, "range")),
    ("feed: a blocked reader gets whole transactions", transactions_and_blocking),
    ("feed: a full backlog refuses writes or drops changes, as the subscription says", backlog),
    ("feed: only a link's fetch from before the acknowledged position fails",
     acknowledged_position),
    ("feed: quorate feed prints and acknowledges a subscription", command_line),
    ("feed: a reader gets an error for a key that it may not read", key_rules),
]
