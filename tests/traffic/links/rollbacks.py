"""Sources that return to a cold copy, and what a switch compares."""
import contextlib
import os
import shutil
import tempfile

from common import equal, eventually, make_keyspaces, make_link
from losses import KEYS, own_cluster, write_and_load
from switches import switch_words

from lib.cluster import EXTRA_PORT, LONG_REQUEST_TIMEOUT, Cluster, free_offset, run_limited
from lib.proxy import Proxy
from lib.report import expect, wait_until

LIBRARY = "#!lua name=prices\nredis.register_function('price', function() return 1 end)"


def rolled_back_source(shared, mode):
    """The flush after the rollback would make a mirror scan again."""
    directory = tempfile.mkdtemp(dir=shared.dir)
    with own_cluster(os.path.join(directory, "source")) as a, \
            own_cluster(os.path.join(directory, "target"), dials=a) as b, \
            b.connect("unlogged") as target:
        node, copy = a.node(1), os.path.join(directory, "copy")
        make_link(a, b, "unlogged", mode)
        node.terminate()
        shutil.copytree(node.dir, copy)
        a.may_dial(b)
        a.start()
        with a.connect("unlogged") as source:
            eventually(target, None, "GET", KEYS[0])  # so a cache needs an invalidation
            write_and_load(source, target, b"undone")
        wait_until(lambda: b.link("unlogged")["changes"] >= len(KEYS), "the cursor is committed")
        node.kill9()
        node.wipe()
        os.rename(copy, node.dir)
        a.start()
        if mode == "cache":
            eventually(target, [None] * len(KEYS), "MGET", *KEYS)
            return
        with a.connect("unlogged") as source:
            source.must("FLUSHDB")
        wait_until(lambda: "earlier state" in b.link("unlogged")["error"], "the link fails")
        b.refuses("earlier state", *switch_words(b, "unlogged"))
        b.quorate("link", "promote", "unlogged", "--force")
        equal(target.must("MGET", *KEYS), [b"undone"] * len(KEYS), "the mirror's keys")


@contextlib.contextmanager
def relayed(shared, alter):
    """Yields two clusters and their addresses. A relay alters the traffic of the first address."""
    directory, offset = tempfile.mkdtemp(dir=shared.dir), free_offset(2, 1)
    a, b = (Cluster(os.path.join(directory, str(i)), 1, LONG_REQUEST_TIMEOUT, offset + i)
            for i in range(2))
    relay = Proxy(EXTRA_PORT + offset, ("127.0.0.1", a.node(1).redis_port), alter)
    forth, back = f"127.0.0.1:{EXTRA_PORT + offset}", f"127.0.0.1:{b.node(1).redis_port}"
    with a, b, contextlib.closing(relay):
        for side in a, b:
            side.flags += ["--link-to", f"{forth},{back}"]
            side.start()
        yield a, b, forth, back


def load_before_rollback(shared, _):
    """The relay drops each request that would log a delivery."""
    is_dropping = False
    with relayed(shared, lambda data: b"" if is_dropping and b"DELIVERED" in data else data) \
            as (a, b, forth, _), b.node(1).client() as cache:
        node, copy = a.node(1), os.path.join(a.dir, "copy")
        with node.client() as source:
            source.must("MSET", "{k}:changed", "good", "{k}:deleted", "good")
        b.quorate("link", "create", "default", "mode=cache", f"from=redis://{forth}/default",
                  "offline=serve", "timeout=60s")
        eventually(cache, None, "GET", "absent")
        is_dropping = True
        node.terminate()
        shutil.copytree(node.dir, copy)
        a.start()
        with node.client() as source:
            source.must("SET", "{k}:changed", "undone")
            source.must("DEL", "{k}:deleted")
        eventually(cache, [b"undone", None], "MGET", "{k}:changed", "{k}:deleted")
        node.kill9()
        node.wipe()
        os.rename(copy, node.dir)
        is_dropping = False
        a.start()
        eventually(cache, [b"good", b"good"], "MGET", "{k}:changed", "{k}:deleted")


def rollback_without_restart(shared, _):
    """The relay imitates a snapshot of the source's memory: the cache loads states that the source
    does not have later, and the only trace is a broken connection."""
    keys = [f"key:{i}" for i in range(1000)]
    loaded_as = b"was:"
    with relayed(shared, lambda data: data.replace(b"key:", loaded_as)) as (a, b, forth, _), \
            a.node(1).client() as source, b.node(1).client() as cache:
        source.pipeline([("SET", key, "good") for key in keys] +
                        [("SET", f"was:{i}", "undone") for i in range(500)])
        b.quorate("link", "create", "default", "mode=cache", f"from=redis://{forth}/default")
        reads = [("GET", key) for key in keys]
        wait_until(lambda: cache.pipeline(reads) == [b"undone"] * 500 + [None] * 500, "the loads")
        loaded_as = b"key:"
        source.must("CLIENT", "KILL", "TYPE", "normal")
        wait_until(lambda: cache.pipeline(reads) == [b"good"] * 1000, "the source's values")


def wrong_large_value(shared, _):
    with relayed(shared, lambda data: data.replace(b"right", b"wrong")) as (a, b, forth, back), \
            a.node(1).client() as source, b.node(1).client() as mirror:
        for _ in range(18):
            source.must("RPUSH", "large", *["x" * 1024] * 1024)
        b.quorate("link", "create", "default", "mode=mirror", f"from=redis://{forth}/default")
        eventually(mirror, 1, "DBSIZE")
        source.must("RPUSH", "large", "right")
        eventually(mirror, b"wrong", "LINDEX", "large", -1)
        mirror.must("Q.LINK", "SWITCH", "default", f"back=redis://{back}/default")
        wait_until(lambda: "differs" in str(mirror.must("Q.LINK", "STATUS")), "the link's error")
        mirror.must("Q.LINK", "SWITCH", "default", "cancel=yes")
        source.must("LSET", "large", -1, "equal")
        eventually(mirror, b"equal", "LINDEX", "large", -1)
        b.quorate("link", "switch", "default")


@contextlib.contextmanager
def altered_mirror(shared, old, new):
    """A relay replaces bytes in the link's traffic while the source sets two keys."""
    with relayed(shared, lambda data: data.replace(old, new)) as (a, b, forth, back), \
            a.node(1).client() as source, b.node(1).client() as mirror:
        source.pipeline([("SET", f"filler:{i}", i) for i in range(3000)])
        b.quorate("link", "create", "default", "mode=mirror", f"from=redis://{forth}/default",
                  f"back=redis://{back}/default")
        eventually(mirror, 3000, "DBSIZE")
        source.must("MSET", "{k}:one", "right", "{k}:two", "right")
        eventually(mirror, 1, "EXISTS", "{k}:two")
        new = old
        mirror.must("Q.LINK", "SWITCH", "default")
        yield source, mirror


def wrong_value(shared, _):
    with altered_mirror(shared, b"right", b"wrong") as (source, mirror):
        wait_until(lambda: "at least 2 of its keys" in str(mirror.must("Q.LINK", "STATUS")),
                   "the link reports the difference")
        source.must("MSET", "{k}:one", "again", "{k}:two", "again")
        eventually(mirror, "OK", "SET", "first", 1)
        equal(mirror.must("GET", "{k}:one"), b"again", "the value")


def cancel_at_wrong_value(shared, _):
    with altered_mirror(shared, b"right", b"wrong") as (source, mirror):
        wait_until(lambda: "differs" in str(mirror.must("Q.LINK", "STATUS")), "the link's error")
        mirror.must("Q.LINK", "SWITCH", "default", "cancel=yes")
        source.must("SET", "later", 1)
        eventually(mirror, b"1", "GET", "later")
        mirror.must("Q.LINK", "DROP", "default")


def missing_key(shared, _):
    with altered_mirror(shared, b"{k}:one", b"{k}:two") as (_, mirror):
        eventually(mirror, "OK", "SET", "first", 1)
        equal(mirror.must("GET", "{k}:one"), b"right", "the key that the mirror lacked")


def missing_names(a, b):
    make_keyspaces(a, b, "shop")
    make_link(a, b, "shop", "mirror")
    a.quorate("user", "set", "till", "on", ">secret", "+get", "~*", "keyspace=shop")
    a.quorate("user", "set", "stranger", "on", ">secret", "+get", "~*", "keyspace=default")
    with a.connect("shop") as source, b.connect("shop") as mirror:
        source.must("FUNCTION", "LOAD", LIBRARY)
        for client, index in (source, "by-city"), (source, "common"), (mirror, "common"):
            client.must("FT.CREATE", index, "SCHEMA", "city", "TAG")
    wanted = "".join(f"this side lacks the source's {name}\n"
                     for name in ("function library prices", "index by-city", "user till"))
    check = ("link", "switch", "shop", "check=yes")
    wait_until(lambda: b.quorate(*check) == wanted, lambda: b.quorate(*check))
    done = run_limited(b.words(*switch_words(b, "shop")))
    expect(not done.returncode and wanted in done.stderr, done.stdout + done.stderr)
    a.await_state("shop", "following")
    a.quorate("link", "drop", "shop")


CASES = [
    ("a mirror keeps its keys when its source returns to a cold copy",
     lambda a, _: rolled_back_source(a, "mirror")),
    ("a cache empties itself when its source returns to a cold copy",
     lambda a, _: rolled_back_source(a, "cache")),
    ("a cache drops what it loaded just before a rollback", load_before_rollback),
    ("a cache drops its keys after a rollback without a restart", rollback_without_restart),
    ("a switch compares a value over 16 MiB", wrong_large_value),
    ("a switch waits while a value of the mirror differs", wrong_value),
    ("a switch that has found a difference can be cancelled", cancel_at_wrong_value),
    ("a switch copies a key that the mirror lacks", missing_key),
    ("a switch names the missing functions, indexes and users", missing_names),
]
