#!/usr/bin/env python3
"""Commands and options of format level 3, while a cluster is upgraded from release 8a6c1c4.
Until the level is raised a new node refuses them, and a script that uses them ends exactly as it
does on that release. level4.py has the cases of the level after it."""

import os
import shlex
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
import buckets
import level4
import metadata
import topics
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, binary
from lib.commands import read_table
from lib.keyspaces import CONFIGURATIONS, Keyspace, metadata_nodes
from lib.released import LEVEL_2, raise_level, released_binary
from lib.report import expect, run, wait_until
from lib.resp import RespError

SETUP = [
    "DEL s h z x",
    "SET s old",
    "HSET h f v",
    "ZADD z 1 a",
    "XADD x 1-1 f v",
    "XGROUP CREATE x g 0",
]
# Each succeeds at level 3, after SETUP.
ADDED = [
    "SET s new IFEQ old",
    "SET s new GET EX 100 IFDNE 0000000000000000",
    "DELEX s IFNE x",
    "DELIFEQ s old",
    "DIGEST s",
    "INCREX number UBOUND 5",
    "MSETEX 2 s 1 t 2 EX 100",
    "BITOP ONE t s s",
    "HSETEX h EX 100 FIELDS 1 f w",
    "HGETEX h PERSIST FIELDS 1 f",
    "HGETDEL h FIELDS 1 f",
    "HSCAN h 0 COUNT 5 NOVALUES",
    "ZSCAN z 0 NOSCORES",
    "ZUNION 1 z WEIGHTS 2 AGGREGATE COUNT",
    "ZINTERSTORE t 1 z AGGREGATE COUNT",
    "GEOSEARCH z ASC BYPOLYGON 3 0 0 4 0 2 5",
    "GEOSEARCHSTORE t z BYPOLYGON 3 0 0 4 0 2 5",
    "ZRANK z a WITHSCORE",
    "ZREVRANK z a withscore",
    "JSON.SET j $ [1]",
    "JSON.GET missing",
    "XACKDEL x g IDS 1 1-1",
    "XADD x MAXLEN ~ 5 ACKED 2-1 f v",
    "XADD x IDMP p i * f v",
    "XADD x NOMKSTREAM IDMPAUTO p * f v",
    "XCFGSET x IDMP-MAXSIZE 5",
    "XDELEX x IDS 1 1-1",
    "XIDMPRECORD x p i 1-1",
    "XNACK x g FAIL IDS 1 1-1",
    "XREAD COUNT 1 STREAMS x +",
    "XREADGROUP GROUP g c COUNT 1 CLAIM 0 STREAMS x >",
    "XTRIM x MINID = 0 DELREF",
    "Q.PAILLIER GET missing",
    "Q.PAILLIER INFO missing",
]
# These need a document or an index, which the release cannot store. Only their refusal is checked.
NEED_DATA = [
    *(f"JSON.{name} j $" for name in ("ARRLEN", "ARRPOP", "CLEAR", "DEL", "FORGET", "MGET",
                                      "OBJKEYS", "OBJLEN", "STRLEN", "TOGGLE", "TYPE")),
    *(f"JSON.{name} j $ 1" for name in ("ARRAPPEND", "ARRINDEX", "MERGE", "MSET", "NUMINCRBY",
                                        "NUMMULTBY", "STRAPPEND")),
    "JSON.ARRINSERT j $ 0 1", "JSON.ARRTRIM j $ 0 1", "Q.PAILLIER INIT p 1", "Q.PAILLIER ADD p 1",
]
QUERIES = ["FT.CREATE i SCHEMA f TAG", "FT.SEARCH i *", "FT.AGGREGATE i *", "FT.INFO i",
           "FT.TAGVALS i f", "FT.ALIASLIST i"]
# They succeed at level 3 in this order. No script may call them at any level.
DERIVED = [
    "Q.FEED SUBSCRIBE s s", "Q.FEED SUBSCRIPTIONS", "Q.FEED BACKFILL s 1", "Q.FEED BARRIER s",
    "Q.FEED FETCH s 0", "Q.FEED ACK s 0", "Q.FEED UNSUBSCRIBE s",
    "Q.CONSUMER CREATE v VIEW from=default/s keys=$key copy=yes", "Q.CONSUMER KEYSPACES",
    *(f"Q.CONSUMER {verb} v"
      for verb in ("LIST", "PAUSE", "RESUME", "SKIP", "ADOPT", "VERIFY", "REBUILD", "DROP")),
]
# The same holds for these, which need a keyspace that was never a view.
PRIVATE = [
    "Q.SUM OPEN r LENGTH 1 MIN 2", "Q.SUM ADD r 12345678", "Q.SUM INFO", "Q.SUM FREEZE r",
    "Q.SUM DROP r", "FT.CREATE i SCHEMA f NUMERIC",
    "Q.DATASET CREATE d index=i unit=f bounds=f:0:1 delay=1ms epsilon=1",
    "Q.DATASET SET d epsilon=2", "Q.DP COUNT d * EPSILON 1", "Q.DP SUM d * f EPSILON 1",
    "Q.DP BUDGET d", "Q.DATASET LIST", "Q.DATASET DROP d",
]
INTERNAL = ["Q.CONSUMER ADD k f 1", "Q.CONSUMER ADVANCE k 0 x", "Q.CONSUMER COMPARE k",
            "Q.CONSUMER CURSOR k", "Q.CONSUMER RESTORE k x", "Q.CONSUMER SPARE k 0 x CLEAR",
            "Q.CONSUMER GUARD 1 ON"]
# Keys and values that read like new options.
UNCHANGED = [
    "SET ifeq ifeq GET XX",
    "BITOP OR one diff",
    "HSCAN h 0 MATCH novalues",
    "ZUNION 2 aggregate count AGGREGATE MAX",
    "GEOSEARCH missing FROMMEMBER bypolygon BYRADIUS 1 m",
    "ZRANK z withscore",
    "XADD x MAXLEN 5 2-1 idmp acked",
    "XREAD STREAMS + 0",
    "XREADGROUP GROUP g claim STREAMS x >",
]
ORIGINS = ["Q.INVALIDATE k", "Q.ORIGIN SET url=http://h/$key", "Q.ORIGIN SHOW", "Q.ORIGIN DROP"]
LINKS = ["Q.LINK CREATE l from=redis://h:1/k mode=mirror", "Q.LINK STATUS", "Q.LINK DROP l",
         "Q.LINK SWITCH l", "Q.LINK PROMOTE l"]
SUBJECTS = ["Q.SUBJECT KEY s"]
NEW_SCRIPTS = [
    "return server.call('GET', 's')",
    "return type(os.clock())",
    "return cjson.new().decode_array_with_array_mt(true)",
    "return redis.call('BLPOP', 'missing', 0)",
    "return redis.call('XREAD', 'BLOCK', 0, 'STREAMS', 'x', '$')",
    "return redis.call('WAIT', 0, 0)",
    "return redis.call('INFO', 'server')",
    "return redis.call('CLUSTER', 'KEYSLOT', 's')",
]
# These run at every level, and show the interpreter's state.
OLD_SCRIPTS = [
    "cjson.new() return tostring(collectgarbage('count'))",
    "return cjson.encode(setmetatable({}, {__is_cjson_array = true}))",
    "return {redis.pcall('SETBIT', 's', 2^30, 1), redis.pcall('PUBSUB', 'NUMPAT')}",
    "local names = {} for name in pairs(_G) do names[#names + 1] = name end return names",
]
LIBRARY = "#!lua name=l\nserver.register_function('f', function() return server.call('PING') end)"
ONE_KEY = ("registers", "ledger")
CALL = "return redis.call(unpack(ARGV))"
# Runs on copies of its keys, which lie in several partitions. The stream is the first of them.
SPREAD = """for i = 2, #KEYS do redis.call('INCR', KEYS[i]) end
    return redis.call(unpack(ARGV))"""
NEW_STREAM_STATE = ["XADD x IDMP p i * f v", "XNACK x g FAIL IDS 1 1-1 FORCE"]


def words(line):
    return shlex.split(line)


def after_setup(client, *command):
    for line in SETUP:
        client.must(*words(line))
    return client.call(*command)


def script_replies(node):
    with node.client() as client:
        calls = [("EVAL", CALL, 0, *words(line)) for line in ADDED + UNCHANGED]
        calls += [("EVAL", script, 0) for script in NEW_SCRIPTS + OLD_SCRIPTS]
        calls.append(("FUNCTION", "LOAD", LIBRARY))
        return {call: after_setup(client, *call) for call in calls}


def refused_script_replies(node):
    with node.client() as client:
        return {line: client.call("EVAL", CALL, 0, *words(line))
                for line in DERIVED + INTERNAL + PRIVATE}


def one_key_replies(keyspace, node):
    """Registers and ledgers have SET IFEQ at every level."""
    lines = ["SET s old", "SET s x IFEQ y", "SET s new XX IFEQ old", "SET s x IFEQ new GET EX 100"]
    with keyspace.connect(node) as client:
        return {line: client.call(*words(line)) for line in lines}


def check_ledger_functions(ledger, node, is_known):
    library = """#!lua name=l
        redis.register_function('f', function(keys) return server.call('DIGEST', keys[1]) end)"""
    with ledger.connect(node) as client:
        client.must("FUNCTION", "LOAD", "REPLACE", library)
        reply = client.call("FCALL", "f", 1, "s")
    expect(isinstance(reply, bytes) if is_known else "'server'" in reply, f"FCALL: {reply!r}")


def check_spread_scripts(keyspace, node, is_known):
    """All of the script's writes are stored, or none."""
    counters = ["a", "b", "c", "d"]
    with keyspace.connect(node) as client:
        for line in NEW_STREAM_STATE:
            after_setup(client, "DEL", *counters)
            before = client.must("DUMP", "x")
            reply = client.call("EVAL", SPREAD, 5, "x", *counters, *words(line))
            stored = (client.must("DUMP", "x") != before, client.must("EXISTS", *counters))
            expect(stored == ((True, 4) if is_known else (False, 0)), f"{line}: {reply!r} {stored}")
            if not is_known:
                expect_refused(reply, line)


def blind_comparison(node, *wrapper):
    """The reply to a user who may write the key and not read it."""
    with node.client() as client:
        wait_until(lambda: client.call("AUTH", "writer", "secret") == "OK", "the user is known")
        return client.call(*wrapper, "SET", "s", "new", "IFEQ", "old")


def direct_replies(node, lines):
    with node.client() as client:
        return {line: after_setup(client, *words(line)) for line in lines}


def expect_same(got, wanted):
    differences = [(call, got[call], wanted[call]) for call in wanted if got[call] != wanted[call]]
    expect(not differences, f"(call, reply, reply of the release): {differences}")


def expect_refused(reply, what):
    expect(isinstance(reply, RespError) and "needs level 3" in reply, f"{what}: {reply!r}")


def check_refusals(node):
    with node.client() as client:
        session = client.must("Q.SESSION", "OPEN")
        wrappers = [(), ("Q.SESSION", "CALL", session, 1), ("Q.EXPLAIN",), ("FENCE", "lock", 1)]
        for line in QUERIES + DERIVED:
            expect_refused(client.call(*words(line)), line)
        for line in [*ORIGINS, *LINKS, *PRIVATE, *SUBJECTS, "Q.SUM RELEASE r a b"]:
            expect_refused(client.call(*words(line)), line)
        for line in ADDED + NEED_DATA:
            for wrapper in [*wrappers, ("AT", "lease")]:
                expect_refused(client.call(*wrapper, *words(line)), f"{wrapper} {line}")
            _, queued, done = client.pipeline([["MULTI"], words(line), ["EXEC"]])
            expect_refused(queued, f"MULTI {line}")
            expect(done.name == "EXECABORT", f"EXEC after {line}: {done!r}")
            client.must("Q.TXN", "BEGIN")
            expect_refused(client.call(*words(line)), f"Q.TXN {line}")
            client.call("Q.TXN", "ABORT")


def key_commands(node):
    with node.client() as client:
        table = read_table(client)
    return {name for name, row in table.items() if row.flags & {"write", "readonly"}}


def upgrade(cluster, node):
    node.terminate()
    cluster.binary = binary()
    topics.listen(node)
    node.start()
    cluster.wait_ready()


def check_accepted(node):
    replies = direct_replies(node, ADDED) | script_replies(node)
    errors = {call: reply for call, reply in replies.items() if isinstance(reply, RespError)}
    expect(not errors, f"errors at level 3: {errors}")
    with node.client() as client:
        expect(client.call("FCALL", "f", 0) == "PONG", "a function calls server.call")
        client.must("FUNCTION", "FLUSH")


def body(suite):
    with suite.case("release 8547c5c2 restores a new cluster's backup that has no newer format"):
        level4.check_backup(suite.dir)
    with suite.case("a replay of the log of release 8547c5c2 gives the same data"):
        level4.check_replay(suite.dir)
    with suite.case("a mirror may be at a higher level than its source, but cannot switch there"):
        level4.check_links(suite.dir)
    old = released_binary(LEVEL_2)
    with Cluster(suite.dir, 4, LONG_REQUEST_TIMEOUT, binary_file=old, extra_ports=4) as cluster:
        leader = cluster.start()
        scripts, unchanged = script_replies(leader), direct_replies(leader, UNCHANGED)
        old_commands, refused_scripts = key_commands(leader), refused_script_replies(leader)
        one_key = [Keyspace(cluster, c.name, c) for c in CONFIGURATIONS if c.kind in ONE_KEY]
        conditional = [one_key_replies(keyspace, leader) for keyspace in one_key]
        spread = Keyspace(cluster, "hash", next(c for c in CONFIGURATIONS if c.name == "hash"))
        with leader.client() as client:
            client.must("ACL", "SETUSER", "writer", "on", ">secret", "%W~*", "+@all")
        topics.add_user(cluster)
        blind = blind_comparison(leader, "EVAL", CALL, 0)
        first, *others = (node for node in cluster.nodes if node is not leader)
        upgrade(cluster, first)

        with suite.case("every new command on keys is in the list"):
            listed = {words(line)[0].lower() for line in ADDED + NEED_DATA + QUERIES}
            listed |= {"|".join(words(line)[:2]).lower() for line in DERIVED + INTERNAL}
            missing = {name for name in key_commands(first) - old_commands
                       if name[:2] != "q." or name.startswith(("q.feed|", "q.consumer|"))}
            expect(missing <= listed, f"not in ADDED: {sorted(missing - listed)}")
        with suite.case("a new node of a mixed cluster refuses them, also inside other commands"):
            check_refusals(first)
            expect_same(direct_replies(first, UNCHANGED), unchanged)
        with suite.case("a mixed cluster refuses the new metadata"):
            metadata.check_refused(cluster, first, "")
        with suite.case("a mixed cluster refuses topics"):
            topics.check_refused(cluster, first)
        with suite.case("an old node gets the replies of its release from a new leader"):
            old_replies = direct_replies(leader, ADDED)
            for node in others:
                upgrade(cluster, node)
            leader.pause()
            wait_until(lambda: cluster.leader_now() in (first, *others), "a new node leads")
            leader.resume()
            cluster.wait_ready()
            expect_same(script_replies(leader), scripts)
            with leader.client() as client:
                table = read_table(client)
            writes = [line for line in ADDED if is_write(table, line)]
            expect_same(direct_replies(leader, writes), {w: old_replies[w] for w in writes})
        with suite.case("below level 3 scripts end as on the release"):
            upgrade(cluster, leader)
            expect_same(script_replies(first), scripts)
            expect_same(refused_script_replies(first), refused_scripts)
            for keyspace, wanted in zip(one_key, conditional, strict=True):
                expect_same(one_key_replies(keyspace, first), wanted)
            check_ledger_functions(one_key[-1], first, is_known=False)
            expect(blind_comparison(first, "EVAL", CALL, 0) == blind, "IFEQ by a write-only user")
        with suite.case("below level 3 a script over partitions stores no new stream state"):
            check_spread_scripts(spread, first, is_known=False)
        with suite.case("below level 3 the new metadata is refused with the level that it needs"):
            metadata.check_refused(cluster, first, "needs level 3")
            topics.check_refused(cluster, first)
            buckets.check_refused(cluster, first)
        with suite.case("at level 3 all of them run, through every node"):
            raise_level(cluster)
            for node in cluster.nodes:
                check_accepted(node)
                expect_same(direct_replies(node, UNCHANGED), unchanged)
            for keyspace, wanted in zip(one_key, conditional, strict=True):
                expect_same(one_key_replies(keyspace, first), wanted)
            check_ledger_functions(one_key[-1], first, is_known=True)
            check_spread_scripts(spread, first, is_known=True)
        with suite.case("at level 3 every node has the new metadata"):
            metadata.check_accepted(cluster)
        with suite.case("at level 3 subscriptions and consumers run"):
            derived = Keyspace(cluster, "derived", CONFIGURATIONS[0])
            with derived.connect(metadata_nodes(cluster)[0]) as client:
                for line in DERIVED:
                    client.must(*words(line))
        with suite.case("at level 3 rounds of sums and private queries run"):
            private = Keyspace(cluster, "private", CONFIGURATIONS[0])
            with private.connect(metadata_nodes(cluster)[0]) as client:
                for line in PRIVATE:
                    client.must(*words(line))
        with suite.case("at level 3 topics are served"):
            topics.check_accepted(cluster, first)
        with suite.case("at level 3 buckets are served"):
            buckets.check_accepted(cluster)
        with suite.case("a user who may not read a key cannot compare its value"):
            direct, scripted = blind_comparison(first), blind_comparison(first, "EVAL", CALL, 0)
            expect(str(direct).startswith("NOPERM"), f"SET IFEQ: {direct!r}")
            expect("can't access" in scripted, f"SET IFEQ in a script: {scripted!r}")


def is_write(table, line):
    row = table.get(words(line)[0].lower())
    return row and "write" in row.flags


if __name__ == "__main__":
    run("levels", body)
