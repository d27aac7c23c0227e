"""What a replay alone would lose: it comes by comparison, or is named with a non-zero exit."""
import contextlib
import itertools
import re
import threading
import time
from pathlib import Path

from contents import contents_of, expect_same
from lib.peers import server_program
from lib.report import SCRIPT_WATCHDOG, expect, wait_until
from lib.resp import Closed, encode
from sources import (LONG_PAUSE, Importer, Redis, address, disconnect, expect_import, fill, scratch,
                     start_quorate)

NO_PSYNC = ("--rename-command", "PSYNC", "", "--rename-command", "SYNC", "")


def library(name, result):
    return f"#!lua name={name}\nredis.register_function('{name}', function() return {result} end)"


@contextlib.contextmanager
def writing(source, request_of):
    """Sends request_of(0), request_of(1) and so on until the end of the `with`."""
    client = source.client(SCRIPT_WATCHDOG)
    client_id = client.must("CLIENT", "ID")

    def write():
        with client, contextlib.suppress(Closed):
            for i in itertools.count():
                client.pipeline(request_of(i))
                time.sleep(0.001)

    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield
    finally:
        disconnect(source.port, client_id)
        thread.join()


def expect_switch_under(directory, source, request_of, *flags):
    with start_quorate(scratch(directory)) as cluster:
        with writing(source, request_of):
            expect_import(directory, [source.url, *address(*cluster.nodes), "--switch", *LONG_PAUSE,
                                      *flags], 0, "same keys")
        expect_same(contents_of(source), contents_of(cluster.node(1)))


def writes_of_an_unknown_command_come(directory):
    """A renamed command stands for any that Quorate lacks. Its first argument is no key. Without
    the right to ask for its keys, the import compares everything during the pause."""
    for rights in ("+@all", "-command"):
        with Redis(scratch(directory), "--rename-command", "BITOP", "COMBINE") as source, \
                source.client() as client:
            client.pipeline([("SET", f"k{i}", "a") for i in range(5000)])
            client.must("ACL", "SETUSER", "default", rights)
            expect_switch_under(directory, source,
                                lambda i: [("COMBINE", "NOT", f"k{i % 5000}", f"k{i % 5000}")])


def writes_that_the_keyspace_refuses_come(directory):
    """A missing right stands for a command above the cluster's format level. A call that waited
    for a refused one would wait for LONG_REQUEST_TIMEOUT, and enough of those meet the watchdog."""
    with Redis(scratch(directory)) as source, start_quorate(scratch(directory)) as cluster, \
            cluster.node(1).client() as here:
        here.must("ACL", "SETUSER", "mover", "on", ">secret", "~*", "+@all", "-lpush")
        with writing(source, lambda i: [("LPUSH", f"l{i % 300}", i), ("INCR", "n")]):
            expect_import(directory, [source.url, *address(*cluster.nodes), "--switch",
                                      *LONG_PAUSE], 0,
                          QUORATE_USER="mover", QUORATE_PASSWORD="secret")
        expect_same(contents_of(source), contents_of(cluster.node(1)))


def reads_that_change_a_stream_come(directory):
    """A consumer that reads its pending entries again raises their counts, unreplicated."""
    with Redis(scratch(directory)) as source, source.client() as client:
        fill(client, 3000, (0,), short_deadlines=False)
        client.pipeline([("XADD", "x", "1-1", "f", "v"), ("XGROUP", "CREATE", "x", "g", 0),
                         ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "x", ">")])
        expect_switch_under(directory, source,
                            lambda _: [("XREADGROUP", "GROUP", "g", "c", "STREAMS", "x", 0)])


def keys_that_enter_the_chosen_database_come(directory):
    with Redis(scratch(directory)) as source, start_quorate(scratch(directory)) as cluster:
        with writing(source, lambda i: [("SELECT", 1), ("SET", f"k{i}", i), ("MOVE", f"k{i}", 3),
                                        ("SELECT", 3), ("COPY", f"k{i}", "out", "DB", 4)]):
            expect_import(directory, [f"{source.url}/3", *address(*cluster.nodes), "--switch",
                                      *LONG_PAUSE], 0, "same keys")
        there = {place: key for place, key in contents_of(source).items() if place[0] == 3}
        expect(there, "no key was moved")
        expect_same(there, contents_of(cluster.node(1)))


def distant_deadlines_come(directory):
    with Redis(scratch(directory)) as source, source.client() as client:
        for i, deadline in enumerate((10**14 - 1, 10**14, 10**14 + 10**13, 3 * 10**14, 10**16)):
            client.must("SET", f"k{i}", "v", "PXAT", deadline)
        expect_switch_under(directory, source, lambda _: [("APPEND", "k3", "x")])
        client.pipeline([("CLIENT", "UNPAUSE"), ("SET", "last", "v", "PXAT", 2**63 - 1)])
        with start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as here:
            expect_import(directory, [source.url, *address(*cluster.nodes), "--switch"], 0)
            expect(here.must("PEXPIRETIME", "last") == 2**64 // 1000, "not the latest deadline")


def a_score_of_negative_zero_comes(directory):
    with Redis(scratch(directory), "--zset-max-listpack-entries", 0) as source, \
            source.client() as client:
        client.pipeline([("ZADD", "large", "-0", f"m{i}") for i in range(300)])
        expect_switch_under(directory, source, lambda i: [("ZADD", "small", "-0", i % 3)])


def comparison_alone_brings_functions_and_heeds_flags(directory):
    with Redis(scratch(directory), *NO_PSYNC) as source, source.client() as there, \
            start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as here:
        words = [source.url, *address(*cluster.nodes)]
        there.pipeline([("MSET", "a", 1, "b", 2), ("FUNCTION", "LOAD", library("old", 1))])
        here.pipeline([("SET", "a", "mine"), ("FUNCTION", "LOAD", library("own", 2))])
        expect_import(directory, [*words, "--switch"], 1, "1 keys are here already")
        words += ["--on-conflict", "skip"]
        expect_import(directory, [*words, "--dry-run"], 0, "2 keys")
        expect(here.must("DBSIZE") == 1, "keys were written")
        with Importer(directory, *words) as importer:
            importer.wait_for(lambda: here.call("FCALL", "old", 0) == 1, "the function has come")
        there.pipeline([("FUNCTION", "DELETE", "old"), ("FUNCTION", "LOAD", library("new", 3))])
        expect_import(directory, [*words, "--switch"], 0, "apart from keys", state=importer.state)
        expect(here.must("MGET", "a", "b") == [b"mine", b"2"], "other values")
        results = [here.call("FCALL", name, 0) for name in ("own", "new", "old")]
        expect(results == [2, 3, "ERR Function not found"], f"{results}")


def a_key_that_was_here_is_not_written_to(directory):
    with Redis(scratch(directory)) as source, source.client() as there, \
            start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as here:
        words = [source.url, *address(*cluster.nodes)]
        there.must("SET", "first", 1)
        here.must("RPUSH", "list", "mine")
        with Importer(directory, *words) as importer:
            importer.wait_for(lambda: here.must("EXISTS", "first"), "the snapshot has come")
            there.pipeline([("RPUSH", "list", "theirs"), ("FLUSHALL",), ("RPUSH", "list", "theirs"),
                            ("SET", "last", 1)])
            importer.wait_for(lambda: here.must("EXISTS", "last"), "the writes have come")
        expect(sorted(here.must("KEYS", "*")) == [b"last", b"list"], "FLUSHALL was not followed")
        expect_import(directory, [*words, "--switch", *LONG_PAUSE], 1, "list: a key of that name",
                      state=importer.state)
        expect(here.must("LRANGE", "list", 0, -1) == [b"mine"], "the list was changed")
        source.expect_writable()


def other_types_are_skipped_only_on_request(directory):
    with Redis(scratch(directory), "--appendonly", "yes", "--databases", 20,
               program=server_program("redis-8.8")) as source, source.client() as there:
        for request in (("SET", "plain", "v"), ("ARSET", "array", 0, "a"),
                        ("VADD", "vectors", "VALUES", 2, 1, 2, "a"), ("SELECT", 17),
                        ("SET", "far", 1), ("SAVE",)):
            there.must(*request)
        for words, named in (([source.url, "--switch"], "database 0, array"),
                             ([f"{source.dir}/dump.rdb"], "database 0, vectors"),
                             ([f"{source.dir}/appendonlydir"], "2 writes by commands")):
            with start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as here:
                words += address(*cluster.nodes)
                expect_import(directory, words, 1, named, "other databases", "--skip-unsupported")
                expect(here.must("DBSIZE") == 0, "keys were written")
                expect_import(directory, [*words, "--skip-unsupported"], 0, named, "3 skipped")
                expect(here.must("KEYS", "*") == [b"plain"], "other keys have come")


def a_type_that_appears_later_stops_the_switch(directory):
    with Redis(scratch(directory), program=server_program("redis-8.8")) as source, \
            source.client() as there, start_quorate(scratch(directory)) as cluster, \
            cluster.node(1).client() as here:
        words = [source.url, *address(*cluster.nodes)]
        there.must("SET", "k", "v")
        with Importer(directory, *words) as importer:
            importer.wait_for(lambda: here.must("EXISTS", "k"), "the snapshot has come")
            there.pipeline([("ARSET", "array", 0, "a"), ("RENAME", "array", "k"),
                            ("SET", "end", 1)])
            importer.wait_for(lambda: here.must("EXISTS", "end"), "the writes have come")
            importer.process.terminate()
            importer.process.wait()
        words += ["--switch", *LONG_PAUSE]
        expect_import(directory, words, 1, "not imported: database 0, k:", state=importer.state)
        expect(here.must("EXISTS", "k") == 0, "the old value has stayed")
        there.must("DEL", "k")  # so the source is not paused
        expect_import(directory, words, 0, "same keys and values.", state=importer.state)


def a_log_may_extend_deadlines_that_have_passed(directory):
    with Redis(scratch(directory), "--appendonly", "yes",
               program=server_program("redis-7.4")) as source, source.client() as there, \
            start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as here:
        there.must("HSET", "dumped", "kept", 1, "gone", 2)
        deadline = int(time.time() * 1000) + 3000
        there.must("HPEXPIREAT", "dumped", deadline, "FIELDS", 2, "kept", "gone")
        payload = there.must("DUMP", "dumped")
        path = Path(scratch(directory), "appendonly.aof")
        path.write_bytes(b"".join(encode(*request) for request in (
            ("RESTORE", "dumped", 0, payload), ("HPERSIST", "dumped", "FIELDS", 1, "kept"),
            ("HSET", "h", "kept", 1, "gone", 2),
            ("HPEXPIREAT", "h", 5, "FIELDS", 2, "kept", "gone"),
            ("RENAME", "h", "renamed"), ("HPERSIST", "renamed", "FIELDS", 1, "kept"),
            ("MSETEX", 2, "kept", 1, "gone", 2, "PXAT", 5), ("PERSIST", "kept"))))
        wait_until(lambda: time.time() * 1000 > deadline, "the deadline has passed")
        expect_import(directory, [path, *address(*cluster.nodes)], 0)
        found = [here.must("HKEYS", "dumped"), here.must("HKEYS", "renamed"),
                 here.must("MGET", "kept", "gone")]
        expect(found == [[b"kept"], [b"kept"], [b"1", None]], f"{found}")


def a_log_may_have_an_exact_trim_with_a_limit(directory):
    path = Path(scratch(directory), "appendonly.aof")
    path.write_bytes(b"".join(encode(*request) for request in (
        *(("XADD", "x", "MAXLEN", "=", 3, "LIMIT", 1, f"{i}-1", "limit", i) for i in range(1, 6)),
        ("XTRIM", "x", "MINID", "=", "5-0", "LIMIT", 1))))
    with start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as here:
        expect_import(directory, [path, *address(*cluster.nodes)], 0)
        expect(here.must("XRANGE", "x", "-", "+") == [[b"5-1", [b"limit", b"5"]]], "other entries")


def keys_that_restore_does_not_take_share_a_connection(directory):
    """In database 5 refused keys lie between the others: each hash is refused after its fields are
    written. Database 0 has more keys than one batch, and none is refused."""
    with Redis(scratch(directory)) as source, source.client() as there, \
            start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as here:
        def connections():
            return int(re.search(rb"total_connections_received:(\d+)", here.must("INFO"))[1])

        fill(there, 300, (0,), short_deadlines=False)
        fill(there, 45, (5,), short_deadlines=False)
        there.pipeline([request for i in range(30) for request in (
            ("HSET", f"timed{i}", "f", "v"), ("EXPIRE", f"timed{i}", 10**6))])
        there.must("SAVE")
        here.must("ACL", "SETUSER", "mover", "on", ">secret", "~*", "+@all", "-restore",
                  "-pexpireat")
        before = connections()
        expect_import(directory, [f"{source.dir}/dump.rdb", *address(*cluster.nodes)], 1,
                      "refused", "pexpireat", QUORATE_USER="mover", QUORATE_PASSWORD="secret")
        expect(connections() - before < 10, f"{connections() - before} connections")
        there.must("DEL", *there.must("KEYS", "timed*"))
        expect_same(contents_of(source), contents_of(cluster.node(1)))


CASES = [
    ("writes of an unknown command come", writes_of_an_unknown_command_come),
    ("writes that the keyspace refuses come", writes_that_the_keyspace_refuses_come),
    ("reads that change a stream come", reads_that_change_a_stream_come),
    ("keys that enter the chosen database come", keys_that_enter_the_chosen_database_come),
    ("distant deadlines come", distant_deadlines_come),
    ("a score of negative zero comes", a_score_of_negative_zero_comes),
    ("comparison alone brings functions and heeds flags",
     comparison_alone_brings_functions_and_heeds_flags),
    ("a key that was here is not written to", a_key_that_was_here_is_not_written_to),
    ("other types are skipped only on request", other_types_are_skipped_only_on_request),
    ("a type that appears later stops the switch", a_type_that_appears_later_stops_the_switch),
    ("a log may extend deadlines that have passed", a_log_may_extend_deadlines_that_have_passed),
    ("a log may have an exact trim with a limit", a_log_may_have_an_exact_trim_with_a_limit),
    ("keys that RESTORE does not take share a connection",
     keys_that_restore_does_not_take_share_a_connection),
]
