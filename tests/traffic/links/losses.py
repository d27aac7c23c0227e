"""Caches and mirrors after an accepted loss of log entries."""
import contextlib
import os
import shutil
import tempfile
from pathlib import Path

from common import Side, equal, eventually, make_keyspaces, make_link

from lib.cluster import free_offset
from lib.report import Failed, expect, wait_until

KEYS = [f"k{i}" for i in range(8)]


def write_and_load(source, edge, value):
    for key in KEYS:
        source.must("SET", key, value)
        eventually(edge, value, "GET", key)


def first_answer(client, key):
    return wait_until(lambda: isinstance(reply := client.call("GET", key), bytes) and reply,
                      f"{key} has a value")


def recover(cluster, keyspace):
    """Accept the loss in each group of a keyspace with durability=memory, after a crash."""
    def is_recovered(group):
        try:
            cluster.quorate("group", "recover", str(group["id"]), "--accept-loss")
        except Failed as refused:
            return "HASLEADER" in str(refused)
        return True

    listing = wait_until(lambda: cluster.ask(f"/v1/groups?keyspace={keyspace}"), "the groups")
    for group in listing["groups"]:
        wait_until(lambda g=group: is_recovered(g), f"group {group['id']} is recovered", every=0.2)


@contextlib.contextmanager
def own_cluster(directory, dials=None, nodes=1, partitions=2):
    with Side(directory, free_offset(nodes), nodes) as side:
        if dials:
            side.may_dial(dials)
        side.start()
        del os.environ["QUORATE_USER"], os.environ["QUORATE_PASSWORD"]
        side.add_users()
        side.make_keyspace("unlogged", f"partitions=hash:{partitions}", f"replicas={nodes}")
        yield side


def lose_new_values(a, b, loser):
    """The side `loser` returns to a checkpoint that has the old values."""
    node = loser.node(1)
    with a.connect("unlogged") as source, b.connect("unlogged") as edge:
        write_and_load(source, edge, b"old")
    node.terminate()
    loser.start()
    with a.connect("unlogged") as source, b.connect("unlogged") as edge:
        write_and_load(source, edge, b"new")
        await_acknowledged(source)
    node.kill9()
    shutil.rmtree(Path(node.dir, "wal"))
    Path(node.dir, "accept-loss").touch()
    loser.start()


def lost_log(shared, _):
    with own_cluster(os.path.join(shared.dir, "source")) as a, \
            own_cluster(os.path.join(shared.dir, "edge"), dials=a) as b:
        make_link(a, b, "unlogged", "cache", "stale=1s")
        lose_new_values(a, b, loser=b)
        with b.connect("unlogged") as edge:
            equal([first_answer(edge, key) for key in KEYS], [b"new"] * len(KEYS), "the values")
        lose_new_values(a, b, loser=a)
        with a.connect("unlogged") as source, b.connect("unlogged") as edge:
            for key in KEYS:
                eventually(edge, first_answer(source, key), "GET", key)
        expect(b.await_state("unlogged", "following")["scans"] > 1, "the link reports no scan")


def lost_log_of_mirror(shared, _):
    with own_cluster(os.path.join(shared.dir, "lossy-source")) as a, \
            own_cluster(os.path.join(shared.dir, "lossy-mirror"), dials=a) as b:
        make_link(a, b, "unlogged", "mirror")
        lose_new_values(a, b, loser=b)
        with b.connect("unlogged") as mirror:
            equal([first_answer(mirror, key) for key in KEYS], [b"new"] * len(KEYS), "the values")
        lose_new_values(a, b, loser=a)
        wait_until(lambda: "accepted a loss" in str(b.link("unlogged")), "the link names the loss")
        with b.connect("unlogged") as mirror:
            equal(mirror.must("MGET", *KEYS), [b"new"] * len(KEYS), "the writes that were lost")


def await_acknowledged(source):
    wait_until(lambda: not any(row[-1] for row in source.must("Q.FEED", "SUBSCRIPTIONS")),
               "the link acknowledges all changes")


def cold_copy(shared, mode, is_flushed):
    """The link's side returns to a copy of its directory. A flush makes a mirror miss a scan."""
    directory = tempfile.mkdtemp(dir=shared.dir)
    with own_cluster(os.path.join(directory, "source")) as a, \
            own_cluster(os.path.join(directory, "target"), dials=a) as b:
        node, copy = b.node(1), os.path.join(directory, "copy")
        make_link(a, b, "unlogged", mode)
        with a.connect("unlogged") as source:
            with b.connect("unlogged") as target:
                write_and_load(source, target, b"old")
            node.terminate()
            shutil.copytree(node.dir, copy)
            b.start()
            if is_flushed:
                source.must("FLUSHDB")
            with b.connect("unlogged") as target:
                write_and_load(source, target, b"new")
            await_acknowledged(source)
        node.kill9()
        node.wipe()
        os.rename(copy, node.dir)
        b.start()
        with a.connect("unlogged") as source, b.connect("unlogged") as target:
            source.must("SET", "mark", 1)
            eventually(target, b"1", "GET", "mark")
            equal([first_answer(target, key) for key in KEYS], [b"new"] * len(KEYS), "the values")
        expect("freed changes" in b.link("unlogged")["scan-reason"], f"{b.link('unlogged')}")


def cold_copy_without_position(shared, *rights):
    """The copy is taken while the link lacks the right for its next request."""
    directory = tempfile.mkdtemp(dir=shared.dir)
    with own_cluster(os.path.join(directory, "source")) as a, \
            own_cluster(os.path.join(directory, "target"), dials=a) as b, \
            a.connect("unlogged") as source:
        node, copy = b.node(1), os.path.join(directory, "copy")
        for key in KEYS:
            source.must("SET", key, "old")
        a.quorate("user", "set", "mirror", "-q.feed", "+q.feed|barrier", *rights)
        with contextlib.suppress(Failed):  # the command may report that the link cannot start
            b.quorate("link", "create", "unlogged", f"from={a.url('unlogged')}", "mode=mirror",
                      "credentials=mirror")
        wait_until(lambda: "NOPERM" in b.link("unlogged")["error"], "the link is refused")
        node.terminate()
        shutil.copytree(node.dir, copy)
        a.quorate("user", "set", "mirror", "+q.feed")
        b.start()
        b.await_state("unlogged", "following")
        await_acknowledged(source)
        node.kill9()
        node.wipe()
        os.rename(copy, node.dir)
        b.start()
        b.await_state("unlogged", "following")
        with b.connect("unlogged") as target:
            equal(target.must("DBSIZE"), len(KEYS), "the keys")


def crash_and_recover(side, keyspace):
    side.kill_all()
    for node in side.nodes:
        node.start()
    recover(side, keyspace)
    side.make_whole()
    wait_until(lambda: not any(group["impaired"] for node in side.nodes
                               for group in node.ask("/v1/local")["groups"]), "all replicas vote")


def loss_before_link(a, b):
    a.make_keyspace("recovered", "partitions=hash:2", "durability=memory")
    b.make_keyspace("recovered")
    with a.connect("recovered") as source:
        source.must("MSET", *(word for key in KEYS for word in (key, "lost")))
    crash_and_recover(a, "recovered")
    make_link(a, b, "recovered", "mirror")
    for value in (b"first", b"second"):
        with a.connect("recovered") as source, b.connect("recovered") as mirror:
            write_and_load(source, mirror, value)
        a.stop_all()
        a.make_whole()
    b.quorate("link", "drop", "recovered")


def lost_memory(a, b):
    """The source is down meanwhile, because a new connection would invalidate the keys too."""
    a.make_keyspace("volatile")
    b.make_keyspace("volatile", "partitions=hash:2", "durability=memory")
    make_link(a, b, "volatile", "cache", "offline=serve")
    with a.connect("volatile") as source, b.connect("volatile") as edge:
        write_and_load(source, edge, b"v")
    a.kill_all()
    crash_and_recover(b, "volatile")
    with b.connect("volatile") as edge:
        eventually(edge, 0, "DBSIZE")

        def keeps_key():
            a.start()
            b.await_state("volatile", "following")
            equal(first_answer(edge, KEYS[0]), b"v", "a loaded key")
            a.kill_all()
            b.await_state("volatile", "retrying")
            return edge.must("DBSIZE")
        wait_until(keeps_key, "a load after the link's last connection")
    b.stop_all()
    b.make_whole()
    with b.connect("volatile") as edge:
        eventually(edge, 1, "DBSIZE")
    b.quorate("link", "drop", "volatile")


def foreign_backfill(a, b):
    """No position moves, as after a RESTART in a partition with a prepared transaction."""
    make_keyspaces(a, b, "renumbered")
    make_link(a, b, "renumbered", "cache")
    with a.connect("renumbered") as source:
        source.must("Q.FEED", "BACKFILL", source.must("Q.FEED", "SUBSCRIPTIONS")[0][0], 5)
    wait_until(lambda: b.link("renumbered")["scans"] > 5, "the cache begins again", every=0.1)
    b.await_state("renumbered", "following")
    b.quorate("link", "drop", "renumbered")


def huge_backfill(a, b):
    for mode in "mirror", "cache":
        name = f"huge-{mode}"
        make_keyspaces(a, b, name)
        make_link(a, b, name, mode)
        with a.connect(name) as source, b.connect(name) as copy:
            source.must("SET", "key", "old")
            eventually(copy, b"old", "GET", "key")
            subscription = source.must("Q.FEED", "SUBSCRIPTIONS")[0][0]
            source.must("Q.FEED", "BACKFILL", subscription, 2**32 - 1)
            source.must("SET", "key", "new")
            eventually(copy, b"new", "GET", "key")
        b.await_state(name, "following")
        b.quorate("link", "drop", name)


def lost_subscription(a, b):
    """The mirror cannot tell these commands from damage that takes the same rows."""
    make_keyspaces(a, b, "orphan")
    make_link(a, b, "orphan", "mirror")
    with a.connect("orphan") as source, b.connect("orphan") as mirror:
        write_and_load(source, mirror, b"v")
        source.must("Q.FEED", "UNSUBSCRIBE", source.must("Q.FEED", "SUBSCRIPTIONS")[0][0])
        source.must("FLUSHDB")
        wait_until(lambda: "lacks the subscription" in b.link("orphan")["error"], "the link fails")
        equal(mirror.must("DBSIZE"), len(KEYS), "the keys")
    b.quorate("link", "drop", "orphan")


CASES = [
    ("a mirror keeps its keys when the source lacks the subscription", lost_subscription),
    ("a link recovers from a huge backfill number", huge_backfill),
    ("a cache notices another client's backfill by its number", foreign_backfill),
    ("a cache serves no wrong key after accept-loss on either side", lost_log),
    ("group recover empties a cache, and later leaders keep it", lost_memory),
    ("after accept-loss a mirror scans again, or keeps what its source has lost",
     lost_log_of_mirror),
    ("a loss from before a mirror does not stop it at a later election", loss_before_link),
    ("a mirror that returns to a cold copy scans again",
     lambda a, _: cold_copy(a, "mirror", is_flushed=False)),
    ("a mirror whose cold copy has missed a scan gets all keys",
     lambda a, _: cold_copy(a, "mirror", is_flushed=True)),
    ("a mirror whose cold copy had not subscribed gets all keys",
     lambda a, _: cold_copy_without_position(a)),
    ("a mirror whose cold copy had just begun a scan gets all keys",
     lambda a, _: cold_copy_without_position(a, "+q.feed|subscribe")),
    ("a cache that returns to a cold copy drops its old values",
     lambda a, _: cold_copy(a, "cache", is_flushed=False)),
]
