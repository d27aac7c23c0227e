"""Each supported server as a source, live and from its files, under random writes.

SOURCE_SERVER names one more program to try, such as another version's valkey-server."""
import json
import os
from functools import partial

from contents import FUNCTIONS, READS, contents_of, differences, expect_same
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.peers import SERVERS, server_program
from lib.report import expect, wait_until
from lib.tls import Authority
from of_losses import library
from random_writes import RandomWrites
from sources import (LONG_PAUSE, Importer, Redis, address, expect_import, fill, redis_cluster,
                     scratch, start_quorate, start_upgraded_quorate)

SEED = int(os.environ.get("SEED", "1"))
ROUNDS = 100 if os.environ.get("LONG") else 10
# The import names these in a log, with status 1: of_logs.py.
NOT_REPLAYED_EXACTLY = {"BYLEX", "ZREMRANGEBYLEX", "BY", "STOREDIST", "ENTRIESREAD", "ANY",
                        "BYPOLYGON"}
OTHER = os.environ.get("SOURCE_SERVER")


def program_of(name):
    return server_program(name) if name in SERVERS else name


def is_following(source):
    with source.client() as client:
        return b"state=online" in client.must("INFO", "replication")


def switch_under_writes(directory, servers, nodes, writes, meanwhile=None, flags=(), **env):
    """One run follows the writes and is stopped, and the next one switches. Returns its result."""
    words = [servers[-1].url, *address(*nodes), "--json", *flags]
    with writes:
        with Importer(directory, *words, **env) as first:
            first.wait_for(lambda: all(map(is_following, servers)), "the snapshots are sent")
            writes.wait_for_all_commands()
            writes.wait_for_rounds(ROUNDS)
            if meanwhile:
                meanwhile(first)
            expect(first.process.poll() is None, first.output())
        for server in servers:
            with server.client() as client:
                client.must("CLIENT", "KILL", "TYPE", "REPLICA")
        with Importer(directory, *words, "--switch", *LONG_PAUSE, state=first.state, **env) as last:
            output = last.expect_end(0, '"switched":true')
    return json.loads(output.splitlines()[-1])


def a_server_moves_under_random_writes(name, directory):
    with Redis(scratch(directory), "--repl-backlog-size", "64mb",
               program=program_of(name)) as source, \
            start_quorate(scratch(directory)) as cluster:
        writes = RandomWrites(directory, [source], SEED, foreign_types=True)
        has_foreign = "arset" in writes.table

        def add_idle_keys(_):
            with source.client() as client:
                fill(client, 2000, (0, 5), short_deadlines=False)

        result = switch_under_writes(directory, [source], cluster.nodes, writes, add_idle_keys,
                                     ["--skip-unsupported"] if has_foreign else [])
        there = contents_of(source)
        ours = {place: key for place, key in there.items()
                if key[0] in READS or place[0] == FUNCTIONS}
        expect_same(ours, contents_of(cluster.node(1)))
        # Some that were counted may have expired since.
        expect(result["skipped"] >= len(there) - len(ours) >= has_foreign, f"{result}")
        expect(has_foreign or not result["skipped"], f"{result}")
        expect(int(source.info("sync_full")) <= 3, f"{source.info('sync_full')} snapshots")


def a_cluster_on_ipv6_moves_under_random_writes(name, directory):
    with redis_cluster(scratch(directory), 3, program=program_of(name), host="::1") as masters, \
            start_quorate(scratch(directory)) as cluster:
        writes = RandomWrites(directory, masters, SEED)
        switch_under_writes(directory, masters, cluster.nodes, writes)
        expect(all(len(contents_of(master)) > 5 for master in masters), "a shard has no keys")
        expect_same(contents_of(*masters), contents_of(cluster.node(1)))


def a_cluster_below_level_3_takes_newer_commands(directory):
    with Redis(scratch(directory), program=server_program("valkey-9.1")) as source, \
            start_upgraded_quorate(scratch(directory)) as cluster:
        with RandomWrites(directory, [source], SEED) as writes, \
                Importer(directory, source.url, *address(*cluster.nodes)) as first:
            first.wait_for(lambda: is_following(source), "the snapshot is sent")
            writes.wait_for_rounds(ROUNDS)
            first.process.terminate()
            first.process.wait()
            expect_import(directory, [source.url, *address(*cluster.nodes), "--switch",
                                      *LONG_PAUSE], 0, "same keys", state=first.state)
        expect_same(contents_of(source), contents_of(cluster.node(1)))


def a_secured_cluster_takes_it_through_a_kill(directory):
    authority = Authority(scratch(directory))
    login = {"QUORATE_TLS_CA": authority.ca, "QUORATE_USER": "mover", "QUORATE_PASSWORD": "secret"}
    with Redis(scratch(directory), "--repl-backlog-size", "64mb",
               program=server_program("redis-8.8")) as source, \
            Cluster(scratch(directory), 3,
                    [*LONG_REQUEST_TIMEOUT, *authority.node_flags()]) as cluster:
        cluster.tls = authority.context("admin")
        cluster.start()
        with cluster.node(1).client() as client:
            client.must("ACL", "SETUSER", "admin", "on", ">unused", "role=admin")
            client.must("AUTH", "admin", "unused")
            client.must("ACL", "SETUSER", "mover", "on", ">secret", "~*", "+@all")
            client.must("ACL", "SETUSER", "default", "off")
        writes = RandomWrites(directory, [source], SEED)

        def kill_the_node_in_use(importer):
            with cluster.node(1).client() as client:
                importer.wait_for(lambda: client.must("DBSIZE"), "keys have come")
            cluster.node(1).kill9()
            with source.client() as there, cluster.node(2).client() as here:
                there.pipeline([("SELECT", 7), ("SET", "after the kill", 1)])
                here.must("SELECT", 7)
                importer.wait_for(lambda: here.call("GET", "after the kill") == b"1", "it goes on")

        switch_under_writes(directory, [source], cluster.nodes, writes, kill_the_node_in_use,
                            **login)
        expect_same(contents_of(source), contents_of(cluster.node(2)))


def the_files_of_a_server_come_in(name, directory):
    """The reference for each file is what the server itself loads from it."""
    flags = ["--appendonly", "yes", "--appendfsync", "no"]
    with Redis(scratch(directory), *flags, program=program_of(name)) as source:
        writes = RandomWrites(directory, [source], SEED, without=NOT_REPLAYED_EXACTLY)
        with writes, source.client() as client:
            writes.wait_for_rounds(ROUNDS // 2)
            client.must("BGREWRITEAOF")
            wait_until(lambda: source.info("aof_rewrite_in_progress") == "0", "the rewrite ends")
            writes.wait_for_rounds(ROUNDS)
        with source.client() as client:
            client.must("SAVE")
        log = next(entry for entry in os.listdir(source.dir) if entry.startswith("appendonly"))
        for file in ("dump.rdb", log):
            with start_quorate(scratch(directory)) as cluster:
                expect_import(directory, [f"{source.dir}/{file}", *address(*cluster.nodes)], 0)
                expect_same(contents_of(source), contents_of(cluster.node(1)))
            source.stop()
            source.start()


def idempotent_adds_of_a_log_are_replayed(directory):
    """The log has an id where the source added an entry, and `*` where it found a duplicate."""
    with Redis(scratch(directory), "--appendonly", "yes", "--appendfsync", "always",
               program=server_program("redis-8.8")) as source, \
            start_quorate(scratch(directory)) as cluster, source.client() as there:
        there.must("XADD", "x", f"{10**13}-0", "idmp", "p")  # later ids are in the future too
        retry = ("XADD", "x", "MAXLEN", 9, "IDMP", "p", "i", "*", "f", "v")
        first, *_ = there.pipeline([retry, *[("XADD", "x", "IDMPAUTO", "p", "*", "f", "v")] * 2,
                                    retry])
        expect_import(directory, [f"{source.dir}/appendonlydir", *address(*cluster.nodes)], 0)
        with cluster.node(1).client() as here:
            expect(here.must(*retry) == first, "the retry became another entry")
        expect_same(contents_of(source), contents_of(cluster.node(1)))


PLANTED = {
    (0, b"string"): [("APPEND", "string", "x")],
    (0, b"timed"): [("PEXPIREAT", "timed", 10**13 + 1)],
    (0, b"hash"): [("HPEXPIREAT", "hash", 10**13 + 1, "FIELDS", 1, "f")],
    (0, b"list"): [("LMOVE", "list", "list", "LEFT", "RIGHT")],
    (0, b"set"): [("SADD", "set", "b")],
    (0, b"zset"): [("ZINCRBY", "zset", "1e-9", "m")],
    (0, b"pending"): [("XACK", "pending", "g", "1-1")],
    (0, b"position"): [("XGROUP", "SETID", "position", "g", "0")],
    (0, b"last-id"): [("XSETID", "last-id", "9-9")],
    (0, b"missing"): [("DEL", "missing")],
    (9, b"extra"): [("SELECT", 9), ("SET", "extra", 1)],
    (FUNCTIONS, b"mine"): [("FUNCTION", "DELETE", "mine")],
}


def both_comparisons_find_planted_differences(directory):
    with Redis(scratch(directory), program=server_program("redis-7.4")) as source, \
            start_quorate(scratch(directory)) as cluster, source.client() as there:
        node, words = cluster.node(1), [source.url, *address(*cluster.nodes)]
        requests = [("MSET", "string", "v", "missing", "v"), ("SET", "timed", "v", "PXAT", 10**13),
                    ("HSET", "hash", "f", "v"), ("HPEXPIREAT", "hash", 10**13, "FIELDS", 1, "f"),
                    ("RPUSH", "list", "a", "b"), ("SADD", "set", "a"), ("ZADD", "zset", 1, "m"),
                    ("FUNCTION", "LOAD", library("mine", 1))]
        for key in ("pending", "position", "last-id"):
            requests += [("XADD", key, "1-1", "f", "v"), ("XGROUP", "CREATE", key, "g", 0),
                         ("XREADGROUP", "GROUP", "g", "c", "STREAMS", key, ">")]
        for request in requests:
            there.must(*request)
        expect_import(directory, [*words, "--switch"], 0, "same keys and values")
        expect_same(contents_of(source), contents_of(node))
        expect_import(directory, [*words, "--verify"], 0, "10 keys are the same")
        with node.client() as here:
            for request in (request for each in PLANTED.values() for request in each):
                here.must(*request)
        found = differences(contents_of(source), contents_of(node))
        expect(found.keys() == PLANTED.keys(), f"{found.keys() ^ PLANTED.keys()}")
        names = [f"function library {key.decode()}" if db == FUNCTIONS
                 else f"database {db}, {key.decode()}\n" for db, key in PLANTED]
        expect_import(directory, [*words, "--verify"], 1, *names)


CASES = [
    ("idempotent XADDs of a log are replayed", idempotent_adds_of_a_log_are_replayed),
    ("both comparisons find planted differences", both_comparisons_find_planted_differences),
    *((f"{name} moves under random writes", partial(a_server_moves_under_random_writes, name))
      for name in SERVERS + [OTHER] * bool(OTHER)),
    *((f"a cluster of {name} on IPv6 moves under random writes",
       partial(a_cluster_on_ipv6_moves_under_random_writes, name))
      for name in ["redis-7.0", "redis-8.8", "valkey-9.1"] + [OTHER] * bool(OTHER)),
    ("a cluster below level 3 takes newer commands", a_cluster_below_level_3_takes_newer_commands),
    ("three nodes with TLS and users take it through a kill -9",
     a_secured_cluster_takes_it_through_a_kill),
    *((f"the RDB and AOF files of {name} come in", partial(the_files_of_a_server_come_in, name))
      for name in SERVERS + [OTHER] * bool(OTHER)),
]
