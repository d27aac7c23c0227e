"""The import establishes the source's role and topology or stops, and leaves no pause behind."""
import itertools
import re
from contextlib import closing, contextmanager
from pathlib import Path

from contents import contents_of, expect_same
from lib.cluster import ROOT
from lib.peers import server_program
from lib.proxy import Proxy
from lib.report import expect, wait_until
from of_losses import NO_PSYNC, writing
from sources import (LONG_PAUSE, Importer, Redis, address, expect_import, fill, free_port,
                     redis_cluster, scratch, start_quorate)

FIRST_SHARD_KEY, FIRST_SHARD_SLOT = "b", 3300

# The importer's request that a write precedes, the pause, and the importer's error. Each round
# begins and ends with INFO. Only the final CLIENT PAUSE is longer than a lease of 3,000 ms.
IN_EACH_ROUND = rb"\nINFO\r", ["--pause", 3], "too short"
AFTER_THE_LAST_ROUND = rb"\nPAUSE\r\n\S+\r\n\d{5}", LONG_PAUSE, "after the last"


def documented_rights():
    page = Path(ROOT, "docs/how-to/migrate.md").read_text(encoding="utf-8")
    return re.search(r"ACL SETUSER mover on .>secret. (.*?)\n```", page, re.DOTALL)[1].replace(
        "\\\n", "").replace("'", "").split()


def as_mover(server):
    return server.url.replace("//", "//mover:secret@")


def set_keys(masters, count):
    for master in masters:
        with master.client() as client:
            client.pipeline([("SET", f"k{i}", i) for i in range(count)])  # each takes its own


def grant_mover(server, *changes):
    with server.client() as client:
        client.must("ACL", "SETUSER", "mover", "reset", "on", ">secret", *documented_rights(),
                    *changes)


@contextmanager
def sentinel_of(directory, master):
    config = Path(scratch(directory), "sentinel.conf")
    config.write_text(f"sentinel monitor orders 127.0.0.1 {master.port} 1\n", encoding="ascii")
    with Redis(str(config.parent), first=[str(config), "--sentinel"]) as sentinel, \
            master.client() as client:
        wait_until(lambda: client.must("PUBSUB", "NUMSUB", "__sentinel__:hello")[1],
                   "the Sentinel watches")
        yield sentinel


@contextmanager
def replica_of(directory, master):
    with Redis(scratch(directory), "--replicaof", master.host, master.port) as replica:
        wait_until(lambda: replica.info("master_link_status") == "up", "the replica is connected")
        yield replica


def a_replica_is_followed_but_not_switched(directory):
    with Redis(scratch(directory)) as master, start_quorate(scratch(directory)) as cluster, \
            Redis(scratch(directory), "--replicaof", master.host, master.port) as replica, \
            cluster.node(1).client() as here:
        set_keys([master], 10)
        wait_until(lambda: replica.info("master_link_status") == "up", "the replica has the keys")
        to = address(*cluster.nodes)
        expect_import(directory, [replica.url, *to, "--switch"], 1, "is a replica",
                      str(master.port))
        expect(here.must("DBSIZE") == 0, "keys were written")
        with Importer(directory, replica.url, *to) as importer:
            importer.wait_for(lambda: here.must("DBSIZE") == 10, "the keys have come")
        expect_import(directory, [master.url, *to, "--switch"], 0, state=importer.state)


def a_sentinel_is_refused_with_its_masters(directory):
    with Redis(scratch(directory)) as master, start_quorate(scratch(directory)) as cluster, \
            sentinel_of(directory, master) as sentinel:
        expect_import(directory, [sentinel.url, *address(*cluster.nodes), "--switch"], 1,
                      "is a Sentinel", f"orders is at 127.0.0.1:{master.port}")


def a_demoted_master_stops_the_import(directory):
    with Redis(scratch(directory)) as old, Redis(scratch(directory)) as new, \
            start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as here, \
            Importer(directory, old.url, *address(*cluster.nodes)) as importer, old.client() as c:
        set_keys([old], 10)
        importer.wait_for(lambda: here.must("DBSIZE") == 10, "the keys have come")
        c.must("REPLICAOF", new.host, new.port)
        importer.expect_end(1, "has changed its role")
        expect(here.must("DBSIZE") == 10, "the import has followed the new master")


def a_changing_cluster_stops_the_import(directory):
    """A migration, the new owner of a slot, a failover; after each the same command goes on."""
    with redis_cluster(scratch(directory), 2, replicas=1) as (a, b, replica), \
            start_quorate(scratch(directory)) as cluster, cluster.node(1).client() as here, \
            a.client() as ca, b.client() as cb, replica.client() as cr:
        words, state = [b.url, *address(*cluster.nodes)], f"{scratch(directory)}/state"
        a_id, b_id = ca.must("CLUSTER", "MYID"), cb.must("CLUSTER", "MYID")
        set_keys([a, b], 200)
        ca.must("SET", FIRST_SHARD_KEY, "moves")
        with Importer(directory, *words, state=state) as importer:
            importer.wait_for(lambda: here.must("DBSIZE") == 201, "the keys have come")
            cb.must("CLUSTER", "SETSLOT", FIRST_SHARD_SLOT, "IMPORTING", a_id)
            ca.must("CLUSTER", "SETSLOT", FIRST_SHARD_SLOT, "MIGRATING", b_id)
            importer.expect_end(1, "slots are being migrated")
        expect_import(directory, [*words, "--switch"], 1, "slots are being migrated", state=state)
        ca.must("MIGRATE", b.host, b.port, FIRST_SHARD_KEY, 0, 60000)
        for client in (cb, ca):
            client.must("CLUSTER", "SETSLOT", FIRST_SHARD_SLOT, "NODE", b_id)
        wait_until(lambda: b" 3300 " in cr.must("CLUSTER", "NODES"), "the replica knows")
        with Importer(directory, *words, state=state) as importer:
            ca.must("SET", "{f}marker", 1)
            importer.wait_for(lambda: here.must("EXISTS", "{f}marker"), "writes are followed")
            cr.must("CLUSTER", "FAILOVER")
            importer.expect_end(1, "failover")
        wait_until(lambda: all(re.search(a_id + rb" \S+ \S*slave", c.must("CLUSTER", "NODES"))
                               for c in (ca, cb, cr)), "all know the new master")
        expect_import(directory, [*words, "--switch"], 0, "same keys", state=state)
        expect_same(contents_of(replica, b), contents_of(cluster.node(1)))


def the_documented_rights_are_enough_and_needed(directory):
    with redis_cluster(scratch(directory), 2) as masters, \
            start_quorate(scratch(directory)) as cluster:
        words = [as_mover(masters[0]), *address(*cluster.nodes), "--switch"]
        set_keys(masters, 200)

        def grant(*changes):
            for master in masters:
                grant_mover(master, *changes)

        for right, complaint in (("-cluster|nodes", "without CLUSTER NODES"),
                                 ("-info", "without INFO"),
                                 ("-function|list", "functions cannot be compared"),
                                 ("-scan", "refuses SCAN"), ("-dump", "NOPERM")):
            grant(right)
            expect_import(directory, [*words, *LONG_PAUSE, "--on-conflict", "replace"], 1,
                          complaint)
            masters[0].expect_writable(FIRST_SHARD_KEY)
        grant()
        output = expect_import(directory, [*words, "--on-conflict", "replace"], 0, "They wait")
        expect("does not allow replication" not in output, output)
        expect_same(contents_of(*masters), contents_of(cluster.node(1)))


def few_databases_and_an_old_server_switch(directory):
    """The keyspace has a key in a database that the source lacks."""
    with Redis(scratch(directory), "--databases", 1,
               program=server_program("redis-6.2")) as source, \
            start_quorate(scratch(directory)) as cluster, source.client() as there, \
            cluster.node(1).client() as here:
        fill(there, 300, (0,), short_deadlines=False)
        there.must("ACL", "SETUSER", "mover", "on", ">secret",
                   *(right for right in documented_rights() if "function" not in right
                     and right != "+pexpiretime"))
        here.pipeline([("SELECT", 5), ("SET", "own", 1, "EX", 10**6)])
        expect_import(directory, [as_mover(source), *address(*cluster.nodes), "--switch"], 0,
                      "same keys", "They wait")
        expect(here.must("DEL", "own") == 1, "its own key is gone")
        expect_same(contents_of(source), contents_of(cluster.node(1)))


def a_killed_importer_leaves_no_pause(directory):
    """The keyspace takes no writes, so the importer cannot release the deadline and finish."""
    with Redis(scratch(directory)) as source, start_quorate(scratch(directory)) as cluster, \
            source.client() as there, cluster.node(1).client() as here:
        there.must("SET", "k", "v", "EX", 100)
        words = [source.url, *address(*cluster.nodes)]
        with Importer(directory, *words) as follower:
            state = Path(follower.state, "1/state")
            follower.wait_for(lambda: state.exists() and b"session -" not in state.read_bytes(),
                              "it follows")
        here.must("CLIENT", "PAUSE", LONG_PAUSE[1] + "000", "WRITE")
        with Importer(directory, *words, "--switch", *LONG_PAUSE, state=follower.state) as importer:
            def renewals():
                found = re.search(rb"client\|pause:calls=(\d+)", there.must("INFO", "commandstats"))
                return int(found[1]) if found else 0

            importer.wait_for(lambda: renewals() > 1, "the source is paused")
        source.expect_writable()
        here.must("CLIENT", "UNPAUSE")
        expect_import(directory, [*words, "--switch"], 0, "same keys", state=follower.state)


def switch_past_the_pause(directory, source, interference, more_requests=(), rewrite=bytes):
    """Another client ends the pause and writes. A proxy holds the importer's request meanwhile, so
    the write has its place on a busy machine too."""
    request, pause, complaint = interference
    port, numbers = free_port(), itertools.count()

    def write_first(data):
        if re.search(request, data):
            other.pipeline([("CLIENT", "UNPAUSE"), ("SET", f"new{next(numbers)}", 1),
                            *more_requests])
        return rewrite(data)

    with start_quorate(scratch(directory)) as cluster, source.client() as other, \
            closing(Proxy(port, (source.host, source.port), write_first)):
        set_keys([source], 3000)
        expect_import(directory, [f"redis://127.0.0.1:{port}", *address(*cluster.nodes), "--switch",
                                  *pause], 1, complaint)


def writes_past_the_pause_stop_the_switch(directory):
    """A save after each write keeps the source's count of unsaved changes at 0."""
    for flags, more_requests in ((NO_PSYNC, ()), (NO_PSYNC, [("SAVE",)]), ((), ())):
        for interference in (IN_EACH_ROUND, AFTER_THE_LAST_ROUND):
            with Redis(scratch(directory), *flags) as source:
                switch_past_the_pause(directory, source, interference, more_requests)


def a_source_that_hides_its_count_of_writes_needs_a_clean_pass(directory):
    """Some providers leave fields out of INFO."""
    def hide_count(data):
        return data.replace(b"rdb_changes", b"xxx_changes")

    port = free_port()
    with Redis(scratch(directory), *NO_PSYNC) as source:
        switch_past_the_pause(directory, source, IN_EACH_ROUND, rewrite=hide_count)
        with start_quorate(scratch(directory)) as cluster, \
                closing(Proxy(port, (source.host, source.port), hide_count)):
            expect_import(directory, [f"redis://127.0.0.1:{port}", *address(*cluster.nodes),
                                      "--switch", *LONG_PAUSE], 0, "does not count writes")
            expect_same(contents_of(source), contents_of(cluster.node(1)))


def a_snapshot_that_breaks_off_is_not_asked_for_again_and_again(directory):
    """A directory is in the way of the file that the source would send."""
    with Redis(scratch(directory), "--repl-diskless-sync", "no") as source, \
            start_quorate(scratch(directory)) as cluster:
        Path(source.dir, "dump.rdb").mkdir()
        expect_import(directory, [source.url, *address(*cluster.nodes)], 1,
                      "snapshot failed 3 times")
        expect(source.info("sync_full") == "3", f"{source.info('sync_full')} snapshots")


def a_watched_source_is_paused_only_on_request(directory):
    with Redis(scratch(directory)) as master, start_quorate(scratch(directory)) as cluster, \
            replica_of(directory, master), sentinel_of(directory, master) as sentinel, \
            cluster.node(1).client() as here, sentinel.client() as watcher:
        set_keys([master], 10)
        words = [as_mover(master), *address(*cluster.nodes), "--on-conflict", "replace"]
        grant_mover(master)
        expect_import(directory, [*words, "--dry-run"], 0, "will need --failover-disabled")
        words += ["--switch", *LONG_PAUSE]
        output = expect_import(directory, words, 1, "Sentinel watches", "--failover-disabled")
        expect(here.must("DBSIZE") == 0, "keys were written")
        for rights, complaint in ((["-psync"], "Sentinel watches"),
                                  (["-pubsub|numsub"], "Sentinel watches"),
                                  (["-pubsub|numsub", "-psync"], "grant +pubsub|numsub")):
            grant_mover(master, *rights)
            expect_import(directory, words, 1, complaint, "--failover-disabled")
            master.expect_writable()
        grant_mover(master, "-client|pause")
        expect_import(directory, words, 0, "stopped by you")
        grant_mover(master)
        watcher.must(*re.search("`(SENTINEL .*)`", output)[1].replace("NAME", "orders").split())
        expect_import(directory, [*words, "--failover-disabled"], 0, "They wait", "replicas before")
        expect_same(contents_of(master), contents_of(cluster.node(1)))


def replicas_and_subscribers_are_not_taken_for_sentinel(directory):
    with Redis(scratch(directory)) as master, start_quorate(scratch(directory)) as cluster, \
            master.client() as there, master.client() as subscriber:
        def switch(*rights):
            grant_mover(master, *rights)
            output = expect_import(directory, [as_mover(master), *address(*cluster.nodes),
                                               "--switch"], 0, "They wait")
            there.must("CLIENT", "UNPAUSE")
            return output

        subscriber.must("SUBSCRIBE", "news")
        switch("-pubsub|numsub", "-psync")
        expect("replicas before" not in switch(), "the import takes itself for a replica")
        with replica_of(directory, master):
            switch("-psync")
            with writing(master, lambda i: [("PUBLISH", "news", i)]):
                switch("-pubsub|numsub")
            there.must("CLIENT", "KILL", "TYPE", "PUBSUB")
            switch("-pubsub|numsub", "-psync")


def a_source_without_replconf_moves_by_comparison(directory):
    for flags, rights in (((), ["-replconf"]), (("--rename-command", "REPLCONF", ""), [])):
        with Redis(scratch(directory), *flags) as source, source.client() as there, \
                start_quorate(scratch(directory)) as cluster:
            set_keys([source], 10)
            there.must("ACL", "SETUSER", "default", *rights)
            output = expect_import(directory, [source.url, *address(*cluster.nodes), "--switch"], 0,
                                   "does not allow replication")
            expect("replconf" in output.lower(), output)
            expect(source.info("sync_full") == "0", "the source has sent a snapshot")
            expect_same(contents_of(source), contents_of(cluster.node(1)))


CASES = [
    ("a replica is followed but not switched", a_replica_is_followed_but_not_switched),
    ("a Sentinel is refused with its masters", a_sentinel_is_refused_with_its_masters),
    ("a demoted master stops the import", a_demoted_master_stops_the_import),
    ("a changing cluster stops the import", a_changing_cluster_stops_the_import),
    ("the documented rights are enough, and needed", the_documented_rights_are_enough_and_needed),
    ("an old server with one database switches", few_databases_and_an_old_server_switch),
    ("a killed importer leaves no pause", a_killed_importer_leaves_no_pause),
    ("writes past the pause stop the switch", writes_past_the_pause_stop_the_switch),
    ("a source that hides its count of writes needs a clean pass",
     a_source_that_hides_its_count_of_writes_needs_a_clean_pass),
    ("a snapshot that breaks off is not asked for again and again",
     a_snapshot_that_breaks_off_is_not_asked_for_again_and_again),
    ("a source that Sentinel watches is paused only on request",
     a_watched_source_is_paused_only_on_request),
    ("replicas and subscribers are not taken for Sentinel",
     replicas_and_subscribers_are_not_taken_for_sentinel),
    ("a source without REPLCONF moves by comparison",
     a_source_without_replconf_moves_by_comparison),
]
