"""mode=cache."""
import bisect
import threading
import time

from common import equal, eventually, make_keyspaces, make_link, refused
from mirrors import FAR, write_every_type

from lib.report import expect, wait_until
from lib.resp import RespError

STALE = 1.0


def loads(side):
    return sum(node.metric("origin_loads_total") for node in side.nodes)


def reads_and_writes(a, b):
    make_keyspaces(a, b, "prices")
    with a.connect("prices") as source, b.connect("prices") as edge, b.connect("prices",
                                                                               1) as other:
        write_every_type(source, "t", 300)
        make_link(a, b, "prices", "cache")
        reads = [("GET", "t:string"), ("LRANGE", "t:list", 0, -1), ("SCARD", "t:set"),
                 ("ZRANGE", "t:zset", 0, 5), ("HGET", "t:hash", 7), ("JSON.GET", "t:json"),
                 ("XRANGE", "t:stream", "-", "+"), ("MGET", "t:string", "absent")]
        equal(edge.pipeline(reads), source.pipeline(reads), "the values")
        equal(edge.must("PEXPIRETIME", "t:string"), FAR, "the deadline")

        def has_only_hits():
            before = loads(b)
            equal(other.pipeline(reads), source.pipeline(reads), "the hits")
            return loads(b) == before
        wait_until(has_only_hits, "reads without loads")  # a new runner invalidates all keys

        source.must("SET", "absent", "now")
        eventually(edge, b"now", "GET", "absent")
        equal(edge.pipeline([("GET", "absent"), ("APPEND", "absent", "!"), ("GET", "absent")]),
              [b"now", 4, b"now!"], "a write between two reads")
        equal(source.must("GET", "absent"), b"now!", "the source")
        equal(edge.pipeline([("MULTI",), ("INCR", "n"), ("RPOP", "t:list"), ("EXEC",)])[-1][0], 1,
              "EXEC")
        equal(other.must("LLEN", "t:list"), 299, "the list at another node")
        refused(edge.call("INCR", "t:list"), "WRONGTYPE")
        refused(edge.pipeline([("WATCH", "n"), ("MULTI",), ("INCR", "n"), ("EXEC",)])[-1],
                "passes on only")
        refused(edge.call("EVAL", "return redis.call('INCR', KEYS[1])", 1, "n"), "READONLY")
        refused(edge.call("MOVE", "n", 1), "passes on only")
        refused(edge.call("COPY", "n", "n", "REPLACE", "DB", 1), "passes on only")
        refused(edge.call("Q.ORIGIN", "DROP"), "link")
        equal(source.must("GET", "n"), b"1", "the counter")
        other.must("HELLO", 3)
        equal(other.must("ZINCRBY", "scores", "1.5", "m"), 1.5, "a reply in RESP3")

        source.must("FLUSHDB")
        eventually(edge, None, "GET", "absent")
        source.must("SET", "k", 1)
        equal(edge.must("GET", "k"), b"1", "a key before the drop")
        b.quorate("link", "drop", "prices")
        eventually(edge, 0, "DBSIZE")
        eventually(edge, "OK", "SET", "own", 1)


def bounded_age(a, b):
    """The runner is paused and killed while the source counts on."""
    make_keyspaces(a, b, "bounded")
    make_link(a, b, "bounded", "cache", f"stale={int(STALE * 1000)}ms")
    runner = next(node for node in b.nodes if node.metric("links"))
    times, stop, seen = [], threading.Event(), {"hits": 0, "refused": 0, "age": 0.0}

    def count():
        with a.connect("bounded") as source:
            while not stop.wait(0.02):
                source.must("INCR", "n")
                times.append(time.monotonic())

    def read(edge):
        began = time.monotonic()
        reply = edge.call("GET", "n")
        if isinstance(reply, RespError):
            seen["refused"] += reply.name == "STALE"
            return False
        value = int(reply or 0)
        expect(value >= bisect.bisect(times, began - STALE), f"{value} is older than the bound")
        seen["hits"] += 1
        seen["age"] = max(seen["age"], began - times[value] if value < len(times) else 0)
        return True

    def read_on(edge, more):
        wanted = len(times) + more
        wait_until(lambda: read(edge) and len(times) >= wanted, "the cache serves", every=0.005)

    writer = threading.Thread(target=count, daemon=True)
    writer.start()
    try:
        with b.connect("bounded", runner.id % len(b.nodes)) as edge:
            read_on(edge, 30)
            runner.pause()
            read_on(edge, 80)
            runner.kill9()
            runner.start()
            read_on(edge, 30)
            stop.set()
            writer.join()
            eventually(edge, str(len(times)).encode(), "GET", "n")
            for node in a.nodes:
                node.pause()
            silent_from = time.monotonic()
            while True:
                began = time.monotonic()
                if not read(edge):
                    break
                expect(began - silent_from < STALE, "a hit without contact within the bound")
            refused(edge.call("GET", "n"), "STALE")
            a.make_whole()
            wait_until(lambda: read(edge), "the cache serves again")
    finally:
        stop.set()
    print(f"    {seen['hits']} reads, the oldest {seen['age']:.2f} s of {STALE} s")
    b.quorate("link", "drop", "bounded")


def overflow(a, b):
    """The edge keeps running, because each new runner of a link sweeps the cache anyway."""
    make_keyspaces(a, b, "overflow")
    make_link(a, b, "overflow", "cache", "backlog=1mb")
    with a.connect("overflow") as source, b.connect("overflow") as edge:
        source.must("SET", "{one}:k", "old")
        wait_until(lambda: b.await_state("overflow", "following")["changes"], "the invalidation")
        eventually(edge, b"old", "GET", "{one}:k")
        source.must("MSET", *(word for k in range(1500) for word in (f"{{one}}{k:01000}", 1)),
                    "{one}:k", "new")
        wait_until(lambda: "backlog" in str(b.await_state("overflow", "following")["scan-reason"]),
                   "the loss is reported", 0.1)
        equal(edge.must("GET", "{one}:k"), b"new", "the key after the loss")
    b.quorate("link", "drop", "overflow")


def offline(a, b):
    make_keyspaces(a, b, "offline")
    make_link(a, b, "offline", "cache", "stale=300ms", "offline=serve", "backlog=1mb")
    with a.connect("offline") as source, b.connect("offline") as edge:
        source.must("SET", "{one}:k", "old")
        eventually(edge, b"old", "GET", "{one}:k")
    b.kill_all()
    with a.connect("offline") as source:
        source.must("SET", "{one}:k", "new")
        for i in range(3):
            source.must("MSET", *(word for k in range(500) for word in (f"{{one}}{i}{k:01000}", 1)))
    b.start()
    with b.connect("offline") as edge:
        eventually(edge, b"new", "GET", "{one}:k")
        expect("backlog" in b.await_state("offline", "following")["scan-reason"],
               "no loss is reported")
        equal(edge.must("GET", "{one}:k"), b"new", "the key after the loss")
        a.kill_all()
        b.await_state("offline", "retrying")
        wait_until(lambda: edge.must("GET", "{one}:k") == b"new" and
                   b.nodes[0].metric("link_offline_reads_total"), "a read beyond the bound")
        refused(edge.call("GET", "uncached"), "ORIGIN")
        refused(edge.call("SET", "{one}:k", "v"), "LINK", "nothing was done")
    b.quorate("link", "drop", "offline")


CASES = [
    ("a cache loads every type, is invalidated, and passes writes on", reads_and_writes),
    ("a cache hit is never older than its bound", bounded_age),
    ("one write that overflows the backlog empties a cache", overflow),
    ("a lost feed empties a cache, and offline=serve outlives the source", offline),
]
