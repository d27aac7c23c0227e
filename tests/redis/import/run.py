#!/usr/bin/env python3
"""Moving in: `quorate import` from running servers, from clusters, from files; and what it says where it can't.

The cases of this file are about an import that is interrupted and resumed; the other files have theirs.
"""
import contextlib
import os
import random
import re
import signal
import subprocess
import threading
import time

from sources import (DIE_WITH_PARENT, Redis, Writer, binary, disconnect, expect, fill, redis_cluster, run_import, start_quorate,
                     wait_until)
import of_indexes
import of_logs
import of_losses
import of_reports
import of_topology
import of_versions
from contents import contents, expect_same
from lib.report import WATCHDOG, run_cases
from lib.resp import Closed

LONG = bool(os.environ.get("LONG"))


def read(path):
    with open(path, encoding="utf-8", errors="replace") as f:
        return f.read()


def now_ms():
    return time.time() * 1000


def expect_equal(source, node, databases=range(16)):
    with source.client() as there, node.client() as here:
        expect_same(contents(there, databases), contents(here, databases), now_ms())


def moves_under_writes(directory):
    with Redis(f"{directory}/running") as source, start_quorate(f"{directory}/to-running") as cluster:
        node = cluster.node(1)
        with source.client() as c:
            fill(c, 20000 if LONG else 3000)
            c.must("FUNCTION", "LOAD", "#!lua name=mine\nredis.register_function('twice', function(k, a) return 2 * a[1] end)")
        words = [f"redis://127.0.0.1:{source.port}", "--to", f"127.0.0.1:{node.redis_port}", "--switch"]
        with Writer(source.port) as writer:
            wait_until(lambda: writer.count > 500, "writes go on")
            code, out, complaint = run_import(*words, "--pause", 1)
            expect(code == 1 and "too short" in complaint, f"{code} {out} {complaint}")
            before = writer.count
            wait_until(lambda: writer.count > before, "the source goes on")
            code, out, complaint = run_import(*words)
        expect(code == 0 and "same keys" in out, f"{code} {out} {complaint}")
        expect_equal(source, node)
        with node.client() as c:
            expect(c.must("FCALL", "twice", 0, 21) == 42, "its function is there")


def a_failed_switch_holds_deadlines_again(directory):
    """A key that expired here would miss the write that renews it at the source."""
    with Redis(f"{directory}/held") as source, start_quorate(f"{directory}/to-held") as cluster, \
            source.client() as c, cluster.node(1).client() as here:
        words = [f"redis://127.0.0.1:{source.port}", "--to", f"127.0.0.1:{cluster.node(1).redis_port}", "--dir", f"{directory}/held-state"]
        words += ["--on-conflict", "replace"]
        for client, key in ((c, "k"), (c, "both"), (here, "both"), (here, "own")):
            client.must("SET", key, "v", "EX", 10**6)
        own = here.must("PEXPIRETIME", "own")
        deadline = c.must("PEXPIRETIME", "k")
        code, out, complaint = run_import(*words, "--switch", "--pause", 1)
        expect(code == 1 and here.must("PEXPIRETIME", "k") == deadline, f"{code} {out} {complaint}")
        with subprocess.Popen([*DIE_WITH_PARENT, binary(), "import", *words], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as importer:
            try:
                wait_until(lambda: all(here.must("TTL", key) > 10**7 for key in ("k", "both")), "the deadlines are held")
            finally:
                importer.terminate()
        expect(here.must("PEXPIRETIME", "own") == own, "a key that the source lacks keeps its deadline")
        c.must("ACL", "SETUSER", "default", "-psync", "-sync", "-replconf")  # so the last run goes by comparison
        code, out, complaint = run_import(*words, "--switch")
        expect(code == 0 and here.must("PEXPIRETIME", "k") == deadline, f"{code} {out} {complaint}")


def goes_on_whatever_is_killed(directory):
    """The importer, the source's connection to it, and a node, again and again."""
    r = random.Random(5)
    with Redis(f"{directory}/killed", "--repl-backlog-size", "64mb") as source, start_quorate(f"{directory}/to-killed", 3) as cluster:
        with source.client() as c:
            fill(c, 30000 if LONG else 6000)
        words = [f"redis://127.0.0.1:{source.port}", "--to", ",".join(f"127.0.0.1:{n.redis_port}" for n in cluster.nodes),
                 "--dir", f"{directory}/state"]
        with Writer(source.port), source.client() as c:
            for turn in range(12 if LONG else 6):
                with open(f"{directory}/importer.log", "wb") as log:
                    importer = subprocess.Popen([*DIE_WITH_PARENT, binary(), "import", *words], stdout=log, stderr=log)
                if turn == 0:
                    wait_until(lambda: os.path.exists(f"{directory}/state/before"), "the importer has taken its directory")
                time.sleep(r.uniform(0.2, 3))  # any moment will do
                if turn % 3 == 1:
                    c.must("CLIENT", "KILL", "TYPE", "REPLICA")
                if turn % 3 == 2:
                    victim = r.choice(cluster.nodes)
                    victim.kill9()
                    time.sleep(r.uniform(0, 1))
                    victim.start()
                expect(importer.poll() is None, f"it ended by itself: {read(f'{directory}/importer.log')}")
                expect(turn or "already running" in run_import(*words)[2], "two of them at once")
                importer.send_signal(signal.SIGKILL if turn % 2 else signal.SIGTERM)
                importer.wait(WATCHDOG)
                if turn == 3:  # far more than the backlog: another snapshot has to come
                    c.must("CONFIG", "SET", "repl-backlog-size", "16kb")
                    c.pipeline([("SET", "pad", b"x" * 20000)] * 5)
            code, out, complaint = run_import(*words, "--switch")
        expect(code == 0 and "same keys" in out, f"{code} {out} {complaint}")
        expect_equal(source, cluster.node(1))


def a_second_snapshot_leaves_nothing_of_the_first(directory):
    """The key is gone when the second snapshot is taken, and is made again before that is loaded."""
    with Redis(f"{directory}/again", "--repl-backlog-size", "16kb") as source, start_quorate(f"{directory}/to-again") as cluster, \
            source.client() as c, cluster.node(1).client() as here:
        words = [*DIE_WITH_PARENT, binary(), "import", f"redis://127.0.0.1:{source.port}", "--to", f"127.0.0.1:{cluster.node(1).redis_port}",
                 "--dir", f"{directory}/again-state"]

        def forks():
            return int(re.search(rb"total_forks:(\d+)", c.must("INFO", "stats"))[1])

        def has(element):
            return element in here.call("LRANGE", "l", 0, -1)

        with subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as importer:
            c.must("RPUSH", "l", "old")
            wait_until(lambda: has(b"old"), "the list has come")
            importer.terminate()
        wait_until(lambda: b"connected_slaves:0" in c.must("INFO", "replication"), "the importer has left")
        c.must("DEL", "l")
        c.pipeline([("SET", f"pad{i}", b"x" * 20000) for i in range(10)])
        c.must("CONFIG", "SET", "rdb-key-save-delay", 100000)
        before = forks()
        with subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as importer:
            try:
                # The source answers the refused PSYNC with a snapshot, which the importer drops.
                wait_until(lambda: forks() == before + 2, "the snapshot that is loaded has begun")
                c.must("RPUSH", "l", "new")
                wait_until(lambda: has(b"new"), "the new list has come")
            finally:
                importer.terminate()
        expect(not has(b"old"), "the element of the deleted list is still there")


def a_full_disk_is_waited_for(directory):
    """A limit of bytes stands for it: a part of a write is taken, then nothing."""
    with Redis(f"{directory}/full", "--repl-backlog-size", "64mb") as source, start_quorate(f"{directory}/to-full") as cluster, \
            source.client() as c, cluster.node(1).client() as here:
        c.must("SET", "a", 1)
        with open(f"{directory}/full.log", "wb") as log:
            importer = subprocess.Popen([*DIE_WITH_PARENT, "env", "--ignore-signal=XFSZ", "prlimit", "--fsize=100000:unlimited", binary(), "import",
                                         f"redis://127.0.0.1:{source.port}", "--to", f"127.0.0.1:{cluster.node(1).redis_port}",
                                         "--dir", f"{directory}/full-state"], stdout=log, stderr=log)
        writes = f"{directory}/full-state/1/writes"
        wait_until(lambda: os.path.exists(writes), "writes are followed")
        for i in range(3000):
            c.must("RPUSH", "l", f"element {i}")
        wait_until(lambda: os.path.getsize(writes) == 100000, "the disk is full")
        time.sleep(1)  # it tries again meanwhile
        with open(f"/proc/{importer.pid}/task/{importer.pid}/children", encoding="ascii") as f:
            for process in (str(importer.pid), *f.read().split()):
                subprocess.run(["prlimit", "--pid", process, "--fsize=unlimited:unlimited"], check=True)
        wait_until(lambda: here.call("LLEN", "l") == 3000 or importer.poll() is not None, "it goes on")
        expect(here.call("LRANGE", "l", 0, -1) == c.call("LRANGE", "l", 0, -1), read(f"{directory}/full.log"))
        importer.terminate()
        importer.wait(WATCHDOG)


def a_file_that_was_exchanged_is_refused(directory):
    path, state = f"{directory}/exchanged/dump.rdb", f"{directory}/exchanged-state"
    with Redis(f"{directory}/exchanged", "--dbfilename", "dump.rdb") as source, start_quorate(f"{directory}/to-exchanged") as cluster:
        words = [path, "--to", f"127.0.0.1:{cluster.node(1).redis_port}", "--dir", state]

        def save(name):
            with source.client() as c:
                c.must("FLUSHALL")
                for at in range(0, 200000, 5000):
                    c.pipeline([("SET", f"{name}{i}", i) for i in range(at, at + 5000)])
                c.must("SAVE")

        save("old")
        with cluster.node(1).client() as c:
            c.must("CLIENT", "PAUSE", WATCHDOG * 1000, "WRITE")  # the import cannot finish before it is killed
            importer = subprocess.Popen([*DIE_WITH_PARENT, binary(), "import", *words], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            wait_until(lambda: os.path.exists(f"{state}/state"), "it has begun")
            importer.kill()
            importer.wait()
            c.must("CLIENT", "UNPAUSE")
        with open(path, "rb") as f:
            old = f.read()
        save("newer")
        code, _, complaint = run_import(*words)
        expect(code == 1 and "has changed since this import began" in complaint, f"it went on in another file: {code} {complaint}")
        with open(path, "wb") as f:
            f.write(old)
        code, _, complaint = run_import(*words)
        expect(code == 0, f"the same file: {code} {complaint}")
        with cluster.node(1).client() as c:
            expect(c.must("DBSIZE") == 200000, "not all came")


def a_cluster_moves_with_all_its_masters(directory):
    with redis_cluster(f"{directory}/masters", 3) as masters:
        places = [f"127.0.0.1:{m.port}" for m in masters]
        subprocess.run(["redis-cli", "-c", "-p", str(masters[0].port)], input="\n".join(f"SET key{i} {i}" for i in range(2000)),
                       text=True, stdout=subprocess.DEVNULL, check=True)
        with start_quorate(f"{directory}/to-cluster") as cluster:
            node = cluster.node(1)
            with Writer(masters[1].port, single=True):  # most are MOVED; enough are not
                code, out, complaint = run_import(f"redis://{places[2]}", "--to", f"127.0.0.1:{node.redis_port}", "--switch")
            expect(code == 0 and "same keys" in out, f"{code} {out} {complaint}")
            there = {}
            for m in masters:
                with m.client() as c:
                    there.update(contents(c, [0]))
            with node.client() as c:
                expect_same(there, contents(c, [0]), now_ms())
            expect(len(there) >= 2000, f"{len(there)} keys")


def groups_that_read_until_the_switch(directory):
    """Redis before 7.2 does not tell its replicas how many entries a group has read: each stream is read from once, at some moment."""
    with Redis(f"{directory}/read") as source, start_quorate(f"{directory}/to-read") as cluster, source.client() as c:
        streams = [f"x{i}" for i in range(3000)]
        c.pipeline([("XADD", x, f"{i}-1", "a", i) for x in streams for i in (1, 2)])
        c.pipeline([("XGROUP", "CREATE", x, "g", 0) for x in streams])
        consumer = source.client()
        consumer_id = consumer.must("CLIENT", "ID")

        def read_them():
            with consumer, contextlib.suppress(Closed):
                for x in streams:
                    consumer.must("XREADGROUP", "GROUP", "g", "me", "COUNT", 1, "STREAMS", x, ">")
                    time.sleep(0.0005)

        reader = threading.Thread(target=read_them)
        reader.start()
        try:
            code, out, complaint = run_import(f"redis://127.0.0.1:{source.port}", "--to", f"127.0.0.1:{cluster.node(1).redis_port}", "--switch")
        finally:
            disconnect(source.port, consumer_id)
            reader.join()
        expect(code == 0 and "same keys" in out, f"{code} {out} {complaint}")
        expect_equal(source, cluster.node(1), [0])


def a_keyspace_of_many_partitions_takes_it_too(directory):
    """Commands whose keys lie apart there can't be done; their keys come by value."""
    with Redis(f"{directory}/one") as source, start_quorate(f"{directory}/to-many") as cluster:
        node = cluster.node(1)
        cluster.make_keyspace("many", "partitions=hash:5", "replicas=1", "--accept-risk")
        with source.client() as c:
            fill(c, 2000, (0,))
        with Writer(source.port, 500):
            code, out, complaint = run_import(f"redis://127.0.0.1:{source.port}", "--to", f"127.0.0.1:{node.redis_port}",
                                              "--keyspace", "many", "--switch")
        expect(code == 0 and "same keys" in out, f"{code} {out} {complaint}")
        with source.client() as there, node.client() as here:
            here.must("SELECT", "many")
            expect_same(contents(there, [0]), contents(here, [0]), now_ms())


def files_come_in(directory):
    with Redis(f"{directory}/files", "--appendonly", "yes", "--dbfilename", "dump.rdb") as source:
        with source.client() as c:
            fill(c, 2000)
            c.must("BGREWRITEAOF")
            wait_until(lambda: b"aof_rewrite_in_progress:0" in c.must("INFO", "persistence"), "the file is written anew")
            with Writer(source.port) as writer:
                wait_until(lambda: writer.count > 3000, "writes are in the file")
            c.must("SAVE")
        there = f"{directory}/files"
        for path in (f"{there}/dump.rdb", f"{there}/appendonlydir"):
            if path.endswith("dir"):  # what Redis itself makes of it: groups forget how much they have read
                source.stop()
                source.start()
            with start_quorate(f"{directory}/to-{os.path.basename(path)}") as cluster:
                to = f"127.0.0.1:{cluster.node(1).redis_port}"
                code, out, complaint = run_import(path, "--to", to)
                expect(code == 0, f"{path}: {code} {out} {complaint}")
                expect_equal(source, cluster.node(1))
                code, _, complaint = run_import(path, "--to", to)
                expect(code == 1 and "here already" in complaint, f"keys were written over: {complaint}")
        damaged_files_change_nothing(directory, f"{there}/dump.rdb")


def damaged_files_change_nothing(directory, good):
    with open(good, "rb") as f:
        data = f.read()
    with start_quorate(f"{directory}/to-damaged") as cluster:
        node = cluster.node(1)
        for name, what in (("cut", data[:-9000]), ("other", data[:5000] + bytes([data[5000] ^ 1]) + data[5001:]), ("text", b"hello"),
                           ("newer", b"REDIS0011\xfe\x00\x63\x01a\x01b\xff" + bytes(8))):
            path = f"{directory}/{name}.rdb"
            with open(path, "wb") as f:
                f.write(what)
            code, _, complaint = run_import(path, "--to", f"127.0.0.1:{node.redis_port}")
            expect(code == 1 and "byte" in complaint and path in complaint, f"{name}: {code} {complaint}")
            with node.client() as c:
                expect(c.must("DBSIZE") == 0, f"{name} changed something")


def a_source_without_replicas_moves_by_comparison(directory):
    with Redis(f"{directory}/managed") as source, start_quorate(f"{directory}/to-managed") as cluster:
        node = cluster.node(1)
        with source.client() as c:
            fill(c, 2000)
            c.must("ACL", "SETUSER", "mover", "on", ">se:c@ret", "~*", "+@all", "-psync", "-sync", "-replconf")
        with Writer(source.port):
            code, out, complaint = run_import(f"redis://mover@127.0.0.1:{source.port}", "--to", f"127.0.0.1:{node.redis_port}",
                                              "--switch", QUORATE_IMPORT_PASSWORD="se:c@ret")
        expect(code == 0 and "same keys" in out and "se:c@ret" not in out + complaint, f"{code} {out} {complaint}")
        expect_equal(source, node)


def what_cannot_come_is_named(directory):
    with Redis(f"{directory}/large") as source, start_quorate(f"{directory}/to-large", flags=["--value-max", "1MB"]) as cluster:
        node = cluster.node(1)
        to = ["--to", f"127.0.0.1:{node.redis_port}"]
        with source.client() as c, node.client() as here:
            c.must("SET", "large", b"x" * 3_000_000)
            c.must("SET", "small", "1")
            c.pipeline([("RPUSH", "long", *(f"element{i + j}" for j in range(1000))) for i in range(0, 200000, 1000)])
            c.must("SELECT", 3)
            c.must("SET", "third", 3)
            url = f"redis://127.0.0.1:{source.port}"
            code, out, complaint = run_import(url, *to, "--dry-run")
            expect(code == 0 and "4 keys" in out and here.must("DBSIZE") == 0, f"{code} {out} {complaint}")
            here.must("SET", "small", "mine")
            code, _, complaint = run_import(url, *to, "--switch")
            expect(code == 1 and "small" in complaint and here.must("GET", "small") == b"mine", f"{code} {complaint}")
            code, out, complaint = run_import(url, *to, "--switch", "--on-conflict", "skip")
            expect(code == 1 and "large: too big" in complaint, f"{code} {out} {complaint}")
            expect(here.must("LLEN", "long") == 200000 and here.must("GET", "small") == b"mine", "the others came")
            expect(here.must("EXISTS", "large") == 0, "half a value came")


def an_export_is_loaded_by_redis(directory):
    """And what redis-server makes of it is what was there, expired fields of hashes aside."""
    with start_quorate(f"{directory}/to-export") as cluster, Redis(f"{directory}/first") as source:
        node = cluster.node(1)
        with source.client() as c, node.client() as here:
            fill(c, 3000)
            c.pipeline([("RPUSH", "long", *(f"element{i + j}" for j in range(1000))) for i in range(0, 100000, 1000)])
            c.pipeline([("XGROUP", "CREATE", "k7", "g", 0), ("XREADGROUP", "GROUP", "g", "me", "STREAMS", "k7", ">")])
            c.must("FUNCTION", "LOAD", "#!lua name=mine\nredis.register_function('twice', function(k, a) return 2 * a[1] end)")
            expect(run_import(f"redis://127.0.0.1:{source.port}", "--to", f"127.0.0.1:{node.redis_port}", "--switch")[0] == 0, "import")
            there = f"{directory}/second"
            os.makedirs(there)
            done = subprocess.run([binary(), "export", f"{there}/dump.rdb", "--node", f"127.0.0.1:{node.admin_port}"],
                                  capture_output=True, text=True, timeout=WATCHDOG, check=False)
            expect(done.returncode == 0 and os.listdir(there) == ["dump.rdb"], f"{done}")
            with Redis(there) as target, target.client() as back:
                expect_same(contents(c), contents(back), now_ms())
                expect(back.must("FCALL", "twice", 0, 21) == 42, "its function is there")
            here.must("HSET", "timed", "f", "v")
            here.must("HEXPIRE", "timed", 1000, "FIELDS", 1, "f")
            done = subprocess.run([binary(), "export", f"{there}/dump.rdb", "--node", f"127.0.0.1:{node.admin_port}"],
                                  capture_output=True, text=True, timeout=WATCHDOG, check=False)
            expect(done.returncode == 1 and "1 fields" in done.stderr, f"{done}")


CASES = [
    ("a running Redis moves with all its types under writes", moves_under_writes),
    ("an import goes on whatever is killed", goes_on_whatever_is_killed),
    ("a second snapshot leaves nothing of the first", a_second_snapshot_leaves_nothing_of_the_first),
    ("a failed switch holds deadlines again", a_failed_switch_holds_deadlines_again),
    ("a full disk is waited for", a_full_disk_is_waited_for),
    ("a file that was exchanged is refused", a_file_that_was_exchanged_is_refused),
    ("a cluster moves with all its masters", a_cluster_moves_with_all_its_masters),
    ("groups of streams read until the switch", groups_that_read_until_the_switch),
    ("a keyspace of many partitions takes it too", a_keyspace_of_many_partitions_takes_it_too),
    ("dump files and append-only files come in, damaged ones do not", files_come_in),
    ("a source that lets nobody be its replica moves by comparison", a_source_without_replicas_moves_by_comparison),
    ("an export is loaded by Redis", an_export_is_loaded_by_redis),
    ("what cannot come is named, and nothing is written over", what_cannot_come_is_named),
    *of_topology.CASES,
    *of_losses.CASES,
    *of_logs.CASES,
    *of_reports.CASES,
    *of_indexes.CASES,
    *of_versions.CASES,
]

if __name__ == "__main__":
    run_cases("import", CASES)
