"""Mirrors and caches together with other features and limits."""
import os
import re
import sys

from common import PASSWORD, equal, eventually, make_keyspaces, make_link, refused
from mirrors import await_equal

from lib.commands import read_table
from lib.patience import administer
from lib.report import expect, wait_until
from lib.resp import RespError

sys.path.append(os.path.join(os.path.dirname(__file__), "../../crossing/differential"))
from scenarios import SCENARIOS
from stream import Stream

BATCHES = 200 if os.environ.get("LONG") else 12


def random_commands(a, b):
    make_keyspaces(a, b, "random")
    make_link(a, b, "random", "mirror")
    with a.connect("random") as source, b.connect("random") as mirror:
        stream = Stream(read_table(source), " ".join(SCENARIOS.values()), seed=1)
        succeeded = 0
        for _ in range(BATCHES):
            for call in stream.batch(50):
                queued = [("MULTI",), *(c.words for c in call.inner)] if call.name == "exec" else []
                succeeded += not isinstance(source.pipeline([*queued, call.words])[-1], RespError)
            await_equal(source, mirror)
    expect(succeeded > BATCHES * 25, f"only {succeeded} commands succeeded")
    expect(not any(re.search("link=random .*diverged", node.log()) for node in b.nodes),
           "a scan has repaired the mirror")
    b.quorate("link", "drop", "random")


def index_and_history(a, b):
    a.make_keyspace("indexed", "partitions=hash:3")
    administer(b, "settings", "clock-bound=0")  # a busy machine exceeds any bound
    b.make_keyspace("indexed", "partitions=hash:2", "history=1h")
    with a.connect("indexed") as source, b.connect("indexed") as mirror:
        def await_in_oslo(*keys):
            def found():
                reply = mirror.call("FT.SEARCH", "people", "@city:{oslo}", "NOCONTENT")
                return reply if isinstance(reply, RespError) else sorted(reply[1:])
            wait_until(lambda: found() == list(keys), lambda: f"{keys} are found, not {found()}")

        source.must("HSET", "p:1", "city", "oslo")
        make_link(a, b, "indexed", "mirror")
        mirror.must("FT.CREATE", "people", "PREFIX", 1, "p:", "SCHEMA", "city", "TAG")
        await_in_oslo(b"p:1")
        seconds, micros = map(int, mirror.must("TIME"))
        before = f"ts:{seconds}.{micros:06}"
        source.must("HSET", "p:2", "city", "oslo", "padding", "x" * 100_000)
        source.must("HSET", "p:1", "city", "rome")
        await_in_oslo(b"p:2")
        equal(mirror.must("AT", before, "HGET", "p:1", "city"), b"oslo", "the past of a field")
        equal(mirror.must("AT", before, "EXISTS", "p:2"), 0, "the past of a new key")

        source.pipeline([("FLUSHDB",), ("HSET", "p:3", "city", "oslo")])
        await_in_oslo(b"p:3")
        past = mirror.call("AT", before, "HGET", "p:1", "city")
        expect(past == b"oslo" or isinstance(past, RespError), f"the past after a scan: {past!r}")
    b.quorate("link", "drop", "indexed")


def memory_and_quotas(a, b):
    values = {f"k{i}": os.urandom(100_000) for i in range(30)}
    limits = ("partitions=hash:2", "maxmemory=1mb", "policy=allkeys-lru")
    a.make_keyspace("tight", "partitions=hash:3")
    b.make_keyspace("tight", *limits)
    b.make_keyspace("tight-cache", *limits)
    make_link(a, b, "tight", "mirror")
    b.quorate("link", "create", "tight-cache", f"from={a.url('tight')}", "mode=cache",
              "credentials=cache")
    b.await_state("tight-cache", "following")
    with a.connect("tight") as source, b.connect("tight") as mirror, \
            b.connect("tight-cache") as edge:
        for key, value in values.items():
            source.must("SET", key, value)
        for key, value in values.items():
            eventually(edge, value, "GET", key)
        expect(edge.must("DBSIZE") < len(values), "the cache has evicted nothing")
        b.quorate("link", "drop", "tight-cache")
        wait_until(lambda: source.must("INCR", "n") and "OOM" in b.link("tight")["error"],
                   lambda: f"{b.link('tight')}", every=0.1)

        administer(a, "user", "set", "mirror", "quota=requests:20")
        administer(b, "ks", "set", "tight", "maxmemory=0", "max-requests=1")
        try:
            wait_until(lambda: isinstance(mirror.call("GET", "n"), RespError), "the quota applies")
            wanted = b.link("tight")["changes"] + 50
            wait_until(lambda: source.must("INCR", "n") and b.link("tight")["changes"] > wanted,
                       "the link goes on under both quotas")
        finally:
            administer(a, "user", "set", "mirror", "quota=requests:none")
        administer(b, "ks", "set", "tight", "max-requests=0")
        wait_until(lambda: not any(isinstance(reply, RespError) for reply in
                                   mirror.pipeline([("GET", "n")] * 20)), "the quota is lifted")
        await_equal(source, mirror)
        equal(b.link("tight")["scans"], 1, "the scans")
    b.quorate("link", "drop", "tight")


def large_values(a, b):
    make_keyspaces(a, b, "bulky")
    with a.connect("bulky") as source:
        source.must("SET", "large", os.urandom(3 << 20))
        make_link(a, b, "bulky", "mirror", "backlog=1mb")
        equal(b.link("bulky")["scans"], 1, "the scans with a value above backlog=")
        source.must("DEL", "large")
        with b.connect("bulky") as mirror:
            await_equal(source, mirror)
        with b.restarted_with("--value-max", "1MB"):
            source.must("SET", "large", os.urandom(3 << 20))
            wait_until(lambda: "no scan completes" in b.link("bulky")["error"],
                       lambda: f"{b.link('bulky')}", every=0.1)
            equal(b.link("bulky")["state"], "retrying", "the state")
            source.must("DEL", "large")
            b.await_state("bulky", "following")
            b.quorate("link", "drop", "bulky")
            b.refuses("--value-max", "link", "create", "bulky", f"from={a.url('bulky')}",
                      "mode=mirror", "credentials=mirror", "replace=yes")
            scan_wide_source(b, a)


def scan_wide_source(source, target):
    """One entry of each partition is more than a reply holds with --value-max 1MB."""
    source.make_keyspace("wide", "partitions=hash:8")
    target.make_keyspace("wide", "partitions=hash:1")
    with source.connect("wide") as ours, target.connect("wide") as theirs:
        for i in range(14):
            ours.must("SET", i, os.urandom(900_000))
        make_link(source, target, "wide", "mirror")
        equal(theirs.must("DBSIZE"), 14, "the keys")
    equal(target.link("wide")["scans"], 1, "the scans of many partitions")
    target.quorate("link", "drop", "wide")


def levels_and_rights(a, b):
    for side in (a, b):
        side.make_keyspace("weak", "partitions=hash:2", "level=local")
    with a.connect("weak") as source:
        equal(source.must("CLIENT", "LEVEL"), b"local", "the source's default level")
        source.must("Q.LINK", "HELLO", 1, "cache", "0" * 32, 16)
        equal(source.must("CLIENT", "LEVEL"), b"lease", "the level of a link's connection")
        make_link(a, b, "weak", "cache")
        administer(b, "user", "set", "clerk", "on", f">{PASSWORD}", "+@all", "~*", "keyspace=*")
        with b.connect("weak") as edge, b.connect("weak", user="clerk") as clerk, \
                b.connect("weak", user="clerk") as probe:
            equal(edge.must("CLIENT", "LEVEL"), b"lease", "the level of a cache's reads")
            clerk.pipeline([("MULTI",), ("SET", "k", "v")])
            administer(b, "user", "set", "clerk", "-set")
            wait_until(lambda: isinstance(probe.call("SET", "other", "v"), RespError),
                       "the right is gone")
            refused(clerk.call("EXEC"), "NOPERM")
            equal(source.must("EXISTS", "k"), 0, "the key at the source")
    b.quorate("link", "drop", "weak")


def restored_cache(a, b):
    make_keyspaces(a, b, "copied")
    make_link(a, b, "copied", "cache")
    with a.connect("copied") as source, b.connect("copied") as edge:
        source.must("SET", "k", "v")
        eventually(edge, b"v", "GET", "k")
    folder = os.path.join(b.dir, "cache-backup")
    b.quorate("backup", folder)
    b.quorate("link", "drop", "copied")
    administer(b, "ks", "drop", "copied", "--yes")
    b.quorate("restore", folder, "copied")
    b.await_state("copied", "restored")
    b.quorate("link", "drop", "copied")
    with b.connect("copied") as edge:
        eventually(edge, "OK", "SET", "own", 1)
        eventually(edge, [b"own"], "KEYS", "*")


def quota_at_source(a, b):
    """The tenant's transaction uses up the quota of many minutes at each node."""
    make_keyspaces(a, b, "rationed")
    a.quorate("ks", "set", "rationed", "max-requests=3")
    for node in range(len(a.nodes)):
        with a.connect("rationed", node) as tenant:
            tenant.pipeline([("MULTI",), *[("SET", "k", "v")] * 3000, ("EXEC",)])
    make_link(a, b, "rationed", "mirror")
    with b.connect("rationed") as mirror:
        eventually(mirror, b"v", "GET", "k")
    b.quorate("link", "drop", "rationed")


def events_of_mirror(a, b):
    a.make_keyspace("announced")
    b.make_keyspace("announced", "partitions=hash:1", "notify=KA")
    with a.connect("announced") as source, b.connect("announced") as mirror, \
            b.connect("announced") as listener:
        source.must("SET", "scanned", "v")
        mirror.must("Q.FEED", "BEGIN")
        listener.must("PSUBSCRIBE", "__keyspace*")
        make_link(a, b, "announced", "mirror")
        for words in ("HSET", "h", "f", "v"), ("SET", "s", "v"), ("DEL", "h"):
            source.must(*words)
        events = [listener.receive()[3] for _ in range(3)]
        expect(events == [b"restore", b"restore", b"del"], f"the notifications are {events}")
        changes = [change[2:] for change in mirror.must("Q.FEED", "READ", 0)[1]]
        expect(changes == [[b"swapdb", b""], [b"restore", b"h"],
                           [b"restore", b"s", b"value", b"v"], [b"del", b"h"]], f"{changes}")
    b.quorate("link", "drop", "announced")


CASES = [
    ("a tenant's quota does not stop its mirror", quota_at_source),
    ("a mirror announces its changes as restore and del", events_of_mirror),
    ("a mirror equals its source after the random commands of tests/crossing/differential",
     random_commands),
    ("a mirror has indexes and a history of its own", index_and_history),
    ("links keep within maxmemory and quotas", memory_and_quotas),
    ("scans of large values complete, or report that they cannot", large_values),
    ("a cache reads linearizably, and checks the rights again at EXEC", levels_and_rights),
    ("a restored cache is emptied when it is dropped", restored_cache),
]
