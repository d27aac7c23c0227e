"""Append-only files, whose replay nothing compares, and keys that the keyspace had before."""
from pathlib import Path

from contents import contents_of, expect_same
from lib.peers import server_program
from lib.report import expect
from lib.resp import encode
from of_losses import NO_PSYNC
from sources import (Importer, Redis, address, expect_import, scratch, start_quorate,
                     start_upgraded_quorate)

REPLACE = ("--on-conflict", "replace")
LOGS = ("--appendonly", "yes", "--appendfsync", "always")


def write_log(directory, *requests):
    path = Path(scratch(directory), "appendonly.aof")
    path.write_bytes(b"".join(encode(*request) for request in requests))
    return path


def log_of(source):
    return next(Path(source.dir).glob("appendonly*"))


def a_log_replaces_the_keys_that_it_writes(directory):
    with Redis(scratch(directory), *LOGS) as source, source.client() as there, \
            start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as here:
        there.pipeline([("SET", "flushed", 1), ("FLUSHALL",), ("RPUSH", "list", "theirs"),
                        ("INCR", "count"), ("HSET", "other type", "f", "v"), ("SET", "a", 1),
                        ("COPY", "a", "own", "DB", 2), ("MOVE", "a", 2), ("SET", "b", 1),
                        ("DEL", "b", "own"), ("SADD", "set", "theirs"),
                        ("SUNIONSTORE", "union", "set", "late"), ("SADD", "late", "theirs")])
        here.pipeline([("RPUSH", "list", "mine"), ("SADD", "late", "mine"),
                       ("MSET", "count", 7, "other type", 7, "flushed", 7, "own", 7),
                       ("SELECT", 2), ("MSET", "a", 7, "own", 7), ("SELECT", 0)])
        words, before = [log_of(source), *address(*cluster.nodes)], contents_of(cluster.node(1))
        expect_import(directory, words, 1, "7 keys are here already, nothing was written")
        expect_same(before, contents_of(cluster.node(1)))
        expect_import(directory, [*words, *REPLACE], 0)
        expect(here.must("DEL", "own") == 1, "a key that the source never had is gone")
        expect_same(contents_of(source), contents_of(cluster.node(1)))


def a_log_reads_no_key_that_was_here(directory):
    path = write_log(directory, ("SADD", "a", 1), ("SUNIONSTORE", "union", "a", "own"))
    with start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as here:
        here.must("SADD", "own", "mine")
        expect_import(directory, [path, *address(*cluster.nodes), *REPLACE], 1, "0, union:")
        expect(here.must("SMEMBERS", "own") == [b"mine"], "its own key was changed")


def a_logs_flush_spares_the_libraries_that_were_here(directory):
    def library(name):
        return f"#!lua name={name}\nredis.register_function('{name}', function() return 1 end)"

    with Redis(scratch(directory), *LOGS) as source, source.client() as there, \
            start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as here:
        here.must("FUNCTION", "LOAD", library("own"))
        there.must("FUNCTION", "LOAD", library("restored"))
        payload = there.must("FUNCTION", "DUMP")
        there.must("FUNCTION", "FLUSH")
        there.must("FUNCTION", "LOAD", library("flushed"))
        there.must("FUNCTION", "RESTORE", payload, "FLUSH")
        expect_import(directory, [log_of(source), *address(*cluster.nodes)], 0)
        names = sorted(row[1] for row in here.must("FUNCTION", "LIST"))
        expect(names == [b"own", b"restored"], f"the libraries are {names}")


def a_replaced_key_goes_with_the_sources(directory):
    for flags in ((), NO_PSYNC):
        with Redis(scratch(directory), *flags) as source, source.client() as there, \
                start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as here:
            words = [source.url, *address(*cluster.nodes), *REPLACE]
            there.must("SET", "both", "theirs")
            here.must("MSET", "both", "mine", "own", "mine")
            with Importer(directory, *words) as importer:
                for key in ("both", "first", "second"):  # so a pass or a save has ended since
                    there.must("SET", key, "theirs")
                    importer.wait_for(lambda k=key: here.must("GET", k) == b"theirs", "it has come")
            there.pipeline([("DEL", "first", "own"), ("FLUSHALL",)])
            expect_import(directory, [*words, "--switch"], 0, state=importer.state)
            expect((keys := here.must("KEYS", "*")) == [b"own"], f"{flags}: {keys}")


def claim_a_deleted_entry(client):
    for request in (("XADD", "x", "1-1", "f", "v"), ("XADD", "x", "2-1", "f", "v"),
                    ("XADD", "x", "3-1", "f", "v"), ("XGROUP", "CREATE", "x", "g", 0),
                    ("XREADGROUP", "GROUP", "g", "first", "STREAMS", "x", ">"),
                    ("XDEL", "x", "2-1"),
                    ("XCLAIM", "x", "g", "second", 0, "1-1", "2-1", "JUSTID")):
        client.must(*request)


def a_claim_of_a_deleted_entry_follows_the_logs_version(directory):
    for name, pending in (("redis-6.2", 3), ("redis-7.0", 2)):
        with Redis(scratch(directory), *LOGS, program=server_program(name)) as source, \
                source.client() as there:
            claim_a_deleted_entry(there)
            for path in (log_of(source), *log_of(source).glob("*.incr.aof")):
                with start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as here:
                    expect_import(directory, [path, *address(*cluster.nodes)], 0)
                    found = [client.must("XPENDING", "x", "g") for client in (there, here)]
                    expect(found[0] == found[1] and found[0][0] == pending, f"{path}: {found}")


def a_cluster_below_level_3_names_a_dropped_claim(directory):
    with Redis(scratch(directory), *LOGS, program=server_program("redis-6.2")) as source, \
            source.client() as there, start_upgraded_quorate(scratch(directory)) as cluster:
        there.pipeline([("XADD", "y", "1-1", "f", "v"), ("XGROUP", "CREATE", "y", "g", 0),
                        ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "y", ">")])
        to = [*address(*cluster.nodes), *REPLACE]
        expect_import(directory, [log_of(source), *to], 0)
        claim_a_deleted_entry(there)
        expect_import(directory, [log_of(source), *to], 1, "0, x: a deleted entry stays pending")
        expect_import(directory, [source.url, *to, "--switch"], 0)
        expect_same(contents_of(source), contents_of(cluster.node(1)))


def a_replay_that_may_differ_is_named(directory):
    place = ("FROMLONLAT", 1, 1, "BYRADIUS", 500, "km")
    exact = [("ZADD", "even", 0, "a", 0, "b"), ("ZREMRANGEBYLEX", "even", "[a", "[a"),
             ("ZADD", "uneven", 2, "a", 1, "b"), ("RPUSH", "list", 2, 1),
             ("SORT", "list", "STORE", "sorted"), ("GEOADD", "places", 1, 2, "a"),
             ("GEOSEARCHSTORE", "near", "places", *place), ("XADD", "x", "1-1", "f", "v"),
             ("XGROUP", "CREATE", "x", "g", 0, "ENTRIESREAD", 1)]
    inexact = {"0, range:": ("ZRANGESTORE", "range", "uneven", "[a", "[a", "BYLEX"),
               "0, uneven:": ("ZREMRANGEBYLEX", "uneven", "[a", "[a"),
               "0, ties:": ("SORT", "list", "BY", "w*", "ALPHA", "STORE", "ties"),
               "0, far:": ("GEOSEARCHSTORE", "far", "places", *place, "STOREDIST"),
               "0, any:": ("GEORADIUS", "places", 1, 1, 500, "km", "COUNT", 1, "ANY",
                           "STORE", "any"),
               "0, x:": ("XGROUP", "SETID", "x", "g", 0, "ENTRIESREAD", 2),
               "has scripts": ("EVAL", "return 1", 0)}
    with start_quorate(scratch(directory)) as cluster:
        to = [*address(*cluster.nodes), *REPLACE]
        expect_import(directory, [write_log(directory, *exact), *to], 0)
        path = write_log(directory, *exact, *inexact.values())
        expect_import(directory, [path, *to], 1, *inexact)
        expect_import(directory, [path, *to, "--skip-unsupported"], 0, "may differ", *inexact)


def a_refusal_outlives_the_importer(directory):
    """It is killed when the session has forgotten the reply."""
    count = 40000
    path = write_log(directory, ("SETRANGE", "refused", 2**21, "x"), *[("INCR", "n")] * count)
    with start_quorate(scratch(directory), flags=["--value-max", "1MB"]) as cluster, \
            cluster.node(1).client() as here:
        words = [path, *address(*cluster.nodes)]
        with Importer(directory, *words) as importer:
            importer.wait_for(lambda: int(here.must("GET", "n") or 0) > 2000, "the replay goes on")
            here.must("CLIENT", "PAUSE", 10**6, "WRITE")
        here.must("CLIENT", "UNPAUSE")
        expect_import(directory, words, 1, "not imported: database 0, refused",
                      state=importer.state)
        expect(int(here.must("GET", "n")) == count, "not each INCR has run once")


def a_log_goes_into_several_partitions_of_a_home(directory):
    """Calls that each waited for their predecessor in another partition took a timeout each."""
    log = Path(scratch(directory), "many.aof")
    log.write_bytes(b"".join(encode("RPUSH", f"list{i % 50}", i) for i in range(3000)))
    with start_quorate(scratch(directory), flags=["--request-timeout", "3s"]) as cluster, \
            cluster.node(1).client() as here:
        cluster.make_keyspace("home", "partitions=hash:8", "replicas=1", "--accept-risk")
        here.must("ACL", "SETUSER", "mover", "on", ">secret", "~*", "+@all", "home=home")
        expect_import(directory, [log, *address(*cluster.nodes)], 0, QUORATE_USER="mover",
                      QUORATE_PASSWORD="secret")
        here.must("SELECT", "home")
        for n in range(50):
            pushed = [b"%d" % i for i in range(n, 3000, 50)]
            expect(here.must("LRANGE", f"list{n}", 0, -1) == pushed, f"list{n} is not in order")


CASES = [
    ("a log goes into several partitions of a home", a_log_goes_into_several_partitions_of_a_home),
    ("a log replaces the keys that it writes", a_log_replaces_the_keys_that_it_writes),
    ("a log reads no key that was here", a_log_reads_no_key_that_was_here),
    ("a log's flush spares the libraries that were here",
     a_logs_flush_spares_the_libraries_that_were_here),
    ("a replaced key goes with the source's", a_replaced_key_goes_with_the_sources),
    ("a claim of a deleted entry follows the log's version",
     a_claim_of_a_deleted_entry_follows_the_logs_version),
    ("a cluster below level 3 names a dropped claim",
     a_cluster_below_level_3_names_a_dropped_claim),
    ("a replay that may differ is named", a_replay_that_may_differ_is_named),
    ("a refusal outlives the importer", a_refusal_outlives_the_importer),
]
