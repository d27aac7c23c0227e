#!/usr/bin/env python3
"""Redis's commands about the server and its connections, where they need a real node."""

import os
import re
import stat
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import redis
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.redis_client import redis_client
from lib.report import expect, run, wait_until
from lib.resp import Closed, RespError
from lib.tls import Authority

FLAGS = ["--memory", "256MB", "--value-max", "256KB", "--wal-segment", "2MB",
         "--debug-commands", "on", *LONG_REQUEST_TIMEOUT]


def refused(reply, name):
    return isinstance(reply, RespError) and reply.name == name


def reload_reads_from_disk(node):
    with node.client() as client:
        for word in "RELOAD", "LOADAOF":
            misses = node.metric("store_engine_reads_total")
            writes = [("SET", f"{word}{i}", i) for i in range(100)]
            expect(client.pipeline([*writes, ("DEBUG", word)])[-1] == "OK", f"{word} failed")
            values = client.pipeline([("GET", f"{word}{i}") for i in range(100)])
            expect(values == [b"%d" % i for i in range(100)], f"after {word}: {values}")
            wait_until(lambda m=misses: node.metric("store_engine_reads_total") >= m + 100,
                       f"each read after {word} misses the cache")


def status_shows_the_miss_rate(cluster, node):
    """The rate counts from the node's start, so this case is the first."""
    gets = [("GET", f"cold{i}") for i in range(2000)]
    with node.client() as client:
        client.pipeline([("SET", key, "v") for _, key in gets])
        client.pipeline(gets)
        expect("misses" not in cluster.quorate("status"), "reads from memory count as misses")
        client.must("DEBUG", "RELOAD")
        client.pipeline(gets)
    status = cluster.quorate("status")
    shown = re.search(r"(\d+)% misses", status)
    expect(shown and 10 <= int(shown[1]) <= 50, f"after 2,000 cold reads of 6,000: {status}")


def workers_read_cold_rows(cluster, keyspace, *settings):
    def fetched():
        return sum(node.metric("store_fetched_rows_total") for node in cluster.nodes)

    keys = [f"key{i}" for i in range(50)]
    cluster.make_keyspace(keyspace, *settings)
    with cluster.nodes[0].client() as client:
        wait_until(lambda: client.call("SELECT", keyspace) == "OK", "the node knows the keyspace")
        for key in keys:
            wait_until(lambda k=key: client.call("SET", k, k * 1000) == "OK", f"{key} is written")
        for node in cluster.nodes:
            with node.client() as other:
                other.must("DEBUG", "RELOAD")
        before = fetched()
        for key in keys:
            expect(client.call("GET", key) == key.encode() * 1000, f"{key} has another value")
    wait_until(lambda: fetched() >= before + len(keys), "workers have read the rows")


def active_expiry_can_be_paused(node):
    with node.client() as client:
        client.must("FLUSHALL")
        client.must("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        client.must("SET", "short", "v", "PX", 1)
        client.must("DEBUG", "SLEEP", "0.5")  # five sweeps
        expect(client.call("DBSIZE") == 1, "the key was swept")
        client.must("DEBUG", "SET-ACTIVE-EXPIRE", 1)
        wait_until(lambda: client.call("DBSIZE") == 0, "the key is swept")


def lastsave_follows_the_log(node):
    with node.client() as client:
        before = int(client.must("TIME")[0])
        client.must("SET", "k", "v")
        saved = client.must("LASTSAVE")
        expect(before - 1 <= saved <= int(client.must("TIME")[0]), f"{saved} is not near {before}")


def filters_select_connections(node):
    def names(*words):
        lines = admin.must("CLIENT", "LIST", *words)[4:].decode().splitlines()
        return sorted(line.split("name=")[1].split(" ")[0] for line in lines)

    with node.client() as admin, node.client() as old:
        admin.must("CLIENT", "SETNAME", "admin")
        old.pipeline([("CLIENT", "SETNAME", "old"), ("SELECT", 3), ("CLIENT", "NO-EVICT", "on"),
                      ("CLIENT", "SETINFO", "LIB-NAME", "lib")])
        both = old.must("CLIENT", "ID"), admin.must("CLIENT", "ID")
        for words in (("DB", 3), ("NAME", "old"), ("FLAGS", "e"), ("LIB-NAME", "lib"),
                      ("ID", *both, "NOT-NAME", "admin"), ("ID", *both, "SKIPME", "yes")):
            expect(names(*words) == ["old"], f"{words}: {names(*words)}")
        expect(names("ID", *both, "IP", "127.0.0.1") == ["admin", "old"], "IP")
        expect(refused(admin.call("CLIENT", "KILL", "NOT-FLAGS", "z"), "ERR"), "an unknown flag")
        expect(admin.call("CLIENT", "KILL", "MAXAGE", 3600) == 0, "a young connection was killed")
        wait_until(lambda: admin.must("CLIENT", "KILL", "MAXAGE", 1, "DB", 3), "it is old enough")
        try:
            expect(False, f"the killed connection answers {old.call('PING')}")
        except Closed:
            expect(admin.call("PING") == "PONG", "the caller was killed")


def waitaof_counts_disks(cluster):
    cluster.make_keyspace("spread", "partitions=hash:4")
    cluster.make_keyspace("volatile", "durability=memory")
    with cluster.node(2).client() as client:
        for keyspace in "default", "spread":
            wait_until(lambda k=keyspace: client.call("SELECT", k) == "OK", "the keyspace is known")
            wait_until(lambda: client.call("MSET", *"a1b2c3d4") == "OK", "it takes writes")
            reply = client.call("WAITAOF", 1, 2, 0)
            expect(reply == [1, 2], f"{keyspace}: {reply}")
        wait_until(lambda: client.call("SELECT", "volatile") == "OK", "the keyspace is known")
        expect("durability=memory" in client.call("WAITAOF", 1, 0, 0), "memory counts as disk")
    cluster.followers()[0].kill9()
    with cluster.leader().client() as client:
        wait_until(lambda: client.call("SET", "k", "v") == "OK", "a write")
        reply = client.call("WAITAOF", 1, 2, 100)
        expect(reply == [1, 1], f"with one node dead: {reply}")
    cluster.make_whole()


def requirepass_protects_every_node(cluster):
    with cluster.node(1).client() as admin:
        expect(admin.call("CONFIG", "SET", "requirepass", "", "timeout", 0) == "OK", "no change")
        mixed = admin.call("CONFIG", "SET", "requirepass", "x", "timeout", 0)
        expect(refused(mixed, "ERR"), f"with another parameter: {mixed}")
        admin.must("CONFIG", "SET", "requirepass", "secret")
        admin.must("CONFIG", "SET", *admin.must("CONFIG", "GET", "requirepass"))  # changes nothing
        for node in cluster.nodes:
            with node.client() as client:
                expect(refused(client.call("GET", "k"), "NOAUTH"), f"node {node.id} is open")
                client.must("AUTH", "secret")
        admin.must("ACL", "SETUSER", "tuner", "on", ">pass", "+config")
        with cluster.node(2).client() as tuner:
            tuner.must("AUTH", "tuner", "pass")
            reply = tuner.call("CONFIG", "SET", "requirepass", "mine")
            expect(refused(reply, "NOPERM"), f"a user without the right to ACL SETUSER: {reply}")
        admin.must("CONFIG", "SET", "requirepass", "")
    with cluster.node(3).client() as client:
        client.must("GET", "k")


def unix_socket_serves_without_tls(directory):
    path = os.path.join(directory, "s")
    authority = Authority(os.path.join(directory, "tls"))
    flags = [*FLAGS, *authority.node_flags(), "--unix-socket", path, "--unix-socket-mode", "600"]
    with Cluster(directory, nodes=1, flags=flags) as cluster:
        cluster.tls = authority.context()
        node = cluster.start()
        expect(stat.S_IMODE(os.stat(path).st_mode) == 0o600, "the socket has other permissions")
        client = redis_client(unix_socket_path=path)
        client.set("k", "v")
        expect(client.config_get("unixsocket") == {"unixsocket": path}, "CONFIG GET")
        with Cluster(os.path.join(directory, "second"), nodes=1, flags=flags) as second:
            expect(second.node(1).start().wait_dead() == 1, "a second node took the socket")
        node.kill9()
        cluster.start()
        expect(redis_client(unix_socket_path=path).get("k") == b"v", "the write is lost")
        client.config_set("requirepass", "secret")
        try:
            expect(False, f"without the password: {redis_client(unix_socket_path=path).get('k')}")
        except redis.AuthenticationError:
            node.terminate()
        expect(not os.path.exists(path), "the socket's file stays after a clean stop")
        with open(path, "w", encoding="ascii") as other:
            other.write("not a socket")
        expect(node.start().wait_dead() == 1 and os.path.isfile(path), "it replaced a file")


def body(suite):
    with Cluster(os.path.join(suite.dir, "one"), nodes=1, flags=FLAGS) as cluster:
        node = cluster.start()
        with suite.case("status shows the share of reads that miss memory"):
            status_shows_the_miss_rate(cluster, node)
        with suite.case("after DEBUG RELOAD and LOADAOF reads come from disk"):
            reload_reads_from_disk(node)
        with suite.case("DEBUG SET-ACTIVE-EXPIRE stops and starts the sweep"):
            active_expiry_can_be_paused(node)
        with suite.case("LASTSAVE is the time of the latest write"):
            lastsave_follows_the_log(node)
        with suite.case("the filters of CLIENT LIST and KILL select connections"):
            filters_select_connections(node)
    with Cluster(os.path.join(suite.dir, "three"), flags=FLAGS) as cluster:
        cluster.start()
        with suite.case("WAITAOF counts the replicas that have the writes on disk"):
            waitaof_counts_disks(cluster)
        with suite.case("workers read the cold rows of an eventual keyspace"):
            workers_read_cold_rows(cluster, "carts", "consistency=eventual")
        with suite.case("workers read the cold rows of registers"):
            workers_read_cold_rows(cluster, "flags", "consistency=linearizable", "leader=none")
        with suite.case("CONFIG SET requirepass protects every node"):
            requirepass_protects_every_node(cluster)
    with suite.case("a Unix socket serves without TLS, also after kill -9"):
        unix_socket_serves_without_tls(os.path.join(suite.dir, "u"))


if __name__ == "__main__":
    run("server", body)
