#!/usr/bin/env python3
"""A full file system: writes answer -DISKFULL, reads go on, and writes return by themselves when space does.
Each node has a small tmpfs of its own, in a mount namespace of this script."""
import argparse
import contextlib
import os
import sys
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import Cluster, free_offset, http_get
from lib.etcd import EtcdApiCluster, b64
from lib.history import History
from lib.load import Load, judge
from lib.namespaces import in_namespaces, mount_tmpfs
from lib.patience import administer, patient
from lib.report import WATCHDOG, Failed, Skip, aim, expect, run, wait_until
from lib.resp import RespError

SIZE_MB = 96
FLAGS = ["--memory", "64MB", "--value-max", "256KB", "--wal-segment", "4MB", "--checkpoint-dirty", "1MB"]
VALUE = "v" * 8000
ENOUGH = 50     # writes through each node without an error
HAND_OVER = 8.0  # the aim for the seconds in which clients see errors
TRIES = 20000  # of 8 KB: more than fits into SIZE_MB


def ballast(node):
    return os.path.join(node.dir, "ballast")


def fill(node):
    """Take all space but the last crumbs."""
    with open(ballast(node), "wb", buffering=0) as f:
        for size in (1 << 20, 1 << 16, 1 << 12):
            try:
                while f.write(b"\0" * size) == size:
                    pass
            except OSError:
                continue


def make_room(cluster):
    """Whatever a case left behind."""
    for n in cluster.nodes:
        if os.path.exists(ballast(n)):
            os.unlink(ballast(n))
    wait_until(lambda: all(not n.alive() or n.metric("disk_full") == 0 for n in cluster.nodes), "room again")
    cluster.make_whole()


def write_until_full(cluster, node):
    """Writes until nothing is taken for a second, as a leader whose disk is full may find another with space, and until no election
    or timeout hides the reason; (numbers acknowledged, names of the errors, the last error)."""
    done, names, since = [], {}, None
    with node.client() as c:
        for i in range(TRIES):
            reply = c.call("SET", f"k{i}", VALUE)
            if not isinstance(reply, RespError):
                done.append(i)
                since = None
                continue
            names[reply.name] = names.get(reply.name, 0) + 1
            since = since or time.monotonic()
            refused_for = time.monotonic() - since
            if refused_for > WATCHDOG or refused_for > 1 and reply.name == "DISKFULL" and len(full_nodes(cluster)) >= 2:
                return done, names, reply
            time.sleep(0.01)
    raise Failed(f"{len(done)} writes of {TRIES} into full disks were acknowledged, errors {names}")


def full_nodes(cluster):
    return [n for n in cluster.nodes if n.alive() and n.metric("disk_full")]


def all_full(suite, cluster):
    with patient(cluster.nodes[0]) as c:
        c.must("SET", "before", "there")
        c.must("SET", "passing", "soon gone", "PX", 1000)
    for n in cluster.nodes:
        fill(n)
    done, names, error = write_until_full(cluster, cluster.leader())
    count = len(done)
    expect(error.name == "DISKFULL", f"a write to full disks answered {error!r} after {count} writes")
    expect(not set(names) - {"DISKFULL", "UNKNOWN", "NOQUORUM"}, f"errors {names}")
    expect(len(full_nodes(cluster)) >= 2, "writes are refused while a quorum has space")
    for n in cluster.nodes:
        with patient(n) as c:
            expect(c.must("GET", "before") == b"there", f"node {n.id}: reads stopped")
            if done:
                expect(c.must("GET", f"k{done[-1]}") == VALUE.encode(), "an acknowledged write is lost")
            for _ in range(3):
                reply = c.call("SET", "more", VALUE)
                expect(isinstance(reply, RespError) and reply.name == "DISKFULL",
                       f"node {n.id}: a write answered {reply!r}")
            expect(c.must("GET", "more") is None, "a write answered DISKFULL and was done")
            expect(c.must("GET", "passing") is None, "a key whose time is over is served")
    suite.say(f"full after {count} writes, {len(full_nodes(cluster))} nodes: {names}")
    expect(all(n.alive() for n in cluster.nodes), "a node died of a full disk")
    for n in cluster.nodes:
        os.unlink(ballast(n))
    # what was refused must not come back, what was acknowledged must stay
    seconds = cluster.first_write(cluster.nodes, "returned")
    suite.say(f"writes returned {seconds:.2f} s after the space")
    with patient(cluster.nodes[1]) as c:
        for i in done:
            expect(c.must("GET", f"k{i}") == VALUE.encode(), f"k{i} is lost")


def leader_dies(suite, cluster):
    with patient(cluster.nodes[0]) as c:
        c.must("SET", "before", "there")
    for n in cluster.nodes:
        fill(n)
    leader = cluster.leader()
    done, names, error = write_until_full(cluster, leader)
    expect(error.name == "DISKFULL", f"a write to full disks answered {error!r}, all {names}")
    leader = cluster.leader()
    suite.say(f"{len(full_nodes(cluster))} nodes are full, node {leader.id} leads")
    leader.kill9()
    started = time.monotonic()
    for n in cluster.nodes:
        if n is leader:
            continue

        def reads(n=n):
            with n.client() as c:
                return c.call("GET", "before") == b"there"
        wait_until(reads, f"node {n.id} answers reads")
        suite.say(f"node {n.id} answers reads {time.monotonic() - started:.2f} s after the leader's death")
        with patient(n) as c:
            for i in done:
                expect(c.must("GET", f"k{i}") == VALUE.encode(), f"k{i} is lost")


def wait_quiet(load, nodes, what):
    """Until each node has acknowledged ENOUGH writes since the latest error of any client; seconds until that error."""
    started = time.monotonic()
    state = {"errors": None}

    def is_quiet():
        if state["errors"] != load.errors:
            state.update(errors=dict(load.errors), acks=dict(load.acks), since=time.monotonic())
        return all(load.acks.get(n.id, 0) >= state["acks"].get(n.id, 0) + ENOUGH for n in nodes)

    wait_until(is_quiet, lambda: f"{what}: clients of all nodes are served, errors {load.errors}")
    return state["since"] - started


def one_full(suite, cluster, node, what):
    """Clients of all nodes write and read on without the disk of one. They may notice that others lead in its place, no more."""
    history = History(os.path.join(suite.dir, f"{what}.history"))
    load = Load(history, cluster.nodes, clients=12, prefix=what, value_bytes=4000).start()
    try:
        wait_quiet(load, cluster.nodes, "before")
        fill(node)
        wait_until(lambda: node.metric("disk_full"), f"node {node.id} is full")
        hand_over = wait_quiet(load, cluster.nodes, "with a full disk")
        aim(hand_over, HAND_OVER, f"clients see errors after the disk of a {what} is full")
        wait_until(lambda: cluster.leader() is not node, "a node with space leads")
        cluster.make_keyspace(what, "partitions=hash:4")
        administer(cluster, "ks", "drop", what)
        wait_quiet(load, cluster.nodes, "after a keyspace came and went")
        expect(node.metric("disk_full"), "the disk was not full all the time")
        suite.say(f"errors for {hand_over:.2f} s, then none: {load.errors or 'none at all'}")
    finally:
        load.stop()
    expect(node.alive(), f"the node ended: {node.log_since_start()[-400:]}")
    os.unlink(ballast(node))
    suite.say(f"caught up {cluster.wait_caught_up(node):.1f} s after the space")
    judge(suite, history, cluster, load)
    with patient(node) as c:
        c.must("FLUSHALL")


def started_full(suite, cluster):
    """A node that is started on a full disk takes part: its clients are served, and a new member is heard of."""
    node = cluster.followers()[0]
    node.kill9()
    fill(node)
    node.start()
    wait_until(node.is_ready, "the node serves")
    expect(node.metric("disk_full") in (0, 1), "it says how its disk is")
    cluster.first_write([node], "started")
    fill(node)  # what the start gave back
    with patient(node) as c:
        for i in range(100):
            c.must("SET", f"started{i}", VALUE)
    newcomer = cluster.add_node()
    newcomer.start()
    wait_until(newcomer.is_ready, "another node joins")
    cluster.first_write(cluster.nodes, "joined")
    expect(node.alive(), f"the node ended: {node.log_since_start()[-400:]}")
    members = os.path.join(node.dir, "members")

    def is_noted():
        if not os.path.exists(members):  # a founder writes it when the members first change
            return False
        with open(members, "rb") as f:
            return str(newcomer.peer_port).encode() in f.read()
    wait_until(is_noted, "the node with the full disk notes the new member")
    os.unlink(ballast(node))
    wait_until(lambda: node.metric("disk_full") == 0, "room again")
    cluster.first_write([node], "roomy")


def joins_full(suite, cluster):
    """A new node whose disk is full waits for space, and nobody has to start it again."""
    newcomer = cluster.add_node()
    os.makedirs(newcomer.dir)
    mount_tmpfs(newcomer.dir, f"{SIZE_MB}m")
    fill(newcomer)
    newcomer.start()
    wait_until(lambda: "when there is space" in newcomer.log(), "it says what it waits for")
    cluster.first_write(cluster.nodes[:3], "meanwhile")
    expect(newcomer.alive(), "it ended")
    os.unlink(ballast(newcomer))
    wait_until(newcomer.is_ready, "it joins")
    cluster.first_write(cluster.nodes, "joined")


def etcd_full(suite):
    with EtcdApiCluster(os.path.join(suite.dir, "etcd"), 1, FLAGS) as cluster:
        node = cluster.node(1)
        os.makedirs(node.dir)
        mount_tmpfs(node.dir, f"{SIZE_MB}m")
        cluster.start()
        put = {"key": b64("k"), "value": b64(os.urandom(100_000))}

        def health(query=""):
            return http_get(node.host, cluster.etcd_port(node), f"/health{query}")

        def is_refused():
            return "database space exceeded" in cluster.post("/v3/kv/put", put)[1].get("message", "")

        fill(node)
        wait_until(lambda: is_refused() and "ALARM NOSPACE" in health()[1], "writes and /health fail")
        expect(health("?exclude=NOSPACE")[0] == 200, "reads fail on a full disk")
        os.unlink(ballast(node))
        wait_until(lambda: not is_refused() and health()[0] == 200, "writes and /health succeed again")


def main():
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--short", action="store_true")
    args = words.parse_args()
    why_not = in_namespaces("mount")

    def body(suite):
        if why_not:
            raise Skip(why_not)
        with Cluster(os.path.join(suite.dir, "cluster"), flags=FLAGS, offset=free_offset(5)) as cluster:
            for n in cluster.nodes:
                os.makedirs(n.dir)
                mount_tmpfs(n.dir, f"{SIZE_MB}m")
            try:
                cluster.start()

                @contextlib.contextmanager
                def case(claim):
                    with suite.case(claim):
                        try:
                            yield
                        finally:
                            make_room(cluster)

                with case("all disks full: DISKFULL, reads go on, writes return with the space"):
                    for _ in range(1 if args.short else 5):
                        all_full(suite, cluster)
                        cluster.make_whole()
                with case("all disks full and the leader dies: another one serves reads"):
                    leader_dies(suite, cluster)
                with case("a follower's disk full: the cluster writes on"):
                    one_full(suite, cluster, cluster.followers()[0], "follower")
                with case("the leader's disk full: another one leads, nothing lost"):
                    one_full(suite, cluster, cluster.leader(), "leader")
                with suite.case("a start on a full disk, and a new member"):
                    started_full(suite, cluster)
                with suite.case("a node that joins with a full disk"):
                    joins_full(suite, cluster)
            finally:
                cluster.kill_all()
        with suite.case("an etcd keyspace on a full disk refuses writes, and fails /health"):
            etcd_full(suite)

    run("diskfull", body)


if __name__ == "__main__":
    main()
