"""Observers while voters and nodes are lost, and a whole restore of a confined `default`."""
import os

from common import (
    FRA,
    NYC,
    connect,
    equal,
    files_with,
    groups,
    nodes_of,
    refusal,
    set_all,
    started,
    wait_for_members,
    wait_for_own_copy,
    with_tls,
)

from lib.cluster import build_target
from lib.patience import administer
from lib.report import Failed, expect, wait_until


def forced_removal(directory):
    with started(with_tls(directory, 5)) as cluster:
        cluster.make_keyspace("shop", "observers=nyc:1")
        [group] = wait_for_members(cluster, "shop", FRA, 1)
        [lost] = nodes_of(group, "observer")
        [spare] = NYC - {lost}
        client = connect(cluster.node(1))
        set_all(client, "first")
        cluster.node(lost).kill9()
        administer(cluster, "node", "remove", str(lost), "--force")
        wait_until(lambda: nodes_of(groups(cluster)[0], "observer") == {spare}, "a new observer")
        wait_for_own_copy(cluster.node(spare), b"first")

        cluster.node(3).kill9()
        administer(cluster, "node", "remove", "3", "--force")
        set_all(client, "second")
        wait_for_own_copy(cluster.node(spare), b"second")
        equal(nodes_of(groups(cluster)[0], "observer"), {spare})
        expect("lose its quorum" in refusal(cluster, "node", "remove", "2", "--force"),
               "an observer does not stand in for a voter")

        successor = cluster.add_node()
        successor.flags += ["--datacentre", "fra"]
        successor.start()
        wait_for_members(cluster, "shop", {1, 2, successor.id}, 1)
        set_all(client, "third")
        wait_for_own_copy(cluster.node(spare), b"third")


def recover(cluster, group):
    def has_leader():
        try:
            return cluster.quorate("group", "recover", str(group), "--accept-loss")
        except Failed as refused:
            return "HASLEADER" in str(refused)
    wait_until(has_leader, "the group is recovered", every=0.3)


def recovery(directory):
    """Observer 4 outlives the voters, and observer 5 dies with them. The voters' disks are slow, so
    that their latest entries are only in memory."""
    def crash_and_recover():
        writer, reader = connect(cluster.node(1)), connect(cluster.node(4))
        seen = 0
        while seen < writer.must("INCR", "count") - 1 or not seen:
            seen = int(reader.must("AT", "local", "GET", "count") or 0)
        for number in (1, 2, 3, 5):
            cluster.node(number).process.kill()
        for number in (1, 2, 3, 5):
            cluster.node(number).kill9()
        cluster.start()
        recover(cluster, group["id"])
        client = connect(cluster.node(1))
        kept = client.must("GET", "count")
        mark = str(seen).encode()
        set_all(client, mark)
        for number in NYC:
            wait_for_own_copy(cluster.node(number), mark)
            equal(connect(cluster.node(number)).call("AT", "local", "GET", "count"), kept)
        return int(kept or 0) < seen

    cluster, library = with_tls(directory, 5), build_target("slow_disk.so")
    for number in FRA:
        cluster.node(number).flags += ["--io", "thread"]
        cluster.node(number).env = {"LD_PRELOAD": library, "SLOW_DISK_US": "30000"}
    with started(cluster):
        cluster.make_keyspace("shop", "observers=nyc:2", "durability=memory")
        [group] = wait_for_members(cluster, "shop", FRA, 2)
        wait_until(crash_and_recover, "the voters lose a write that an observer has applied")


def resync_while_paused(directory):
    with started(with_tls(directory, 4)) as cluster:
        cluster.make_keyspace("shop", "partitions=hash:2", "observers=nyc:1")
        first, _ = wait_for_members(cluster, "shop", FRA, 1, count=2)
        observer, client = cluster.node(4), connect(cluster.node(1))
        set_all(client, "first")
        wait_for_own_copy(observer, b"first")
        observer.terminate()
        set_all(client, "second")
        administer(cluster, "group", "merge", str(first["id"]))
        [merged] = wait_for_members(cluster, "shop", FRA, 1)
        administer(cluster, "rebalance", "pause")
        observer.start()
        cluster.wait_ready()
        wait_for_own_copy(observer, b"second")
        # The observer asks for the snapshot, unless its leader has cut the log meanwhile.
        wait_until(lambda: "snapshot installed" in observer.log_since_start(),
                   "the observer got no snapshot")
        equal([(m["replica"], m["node"], m["role"]) for m in groups(cluster)[0]["members"]],
              [(m["replica"], m["node"], m["role"]) for m in merged["members"]])


def whole_restore(directory):
    """The empty `default` of the target begins on nodes outside the backup's datacentre."""
    secret, backup = b"stays-in-new-york", os.path.join(directory, "backup")
    with started(with_tls(os.path.join(directory, "source"), 4)) as source:
        administer(source, "ks", "set", "default", "datacentres=nyc", "replicas=1", "--accept-risk")
        wait_for_members(source, "default", {4}, 0)
        set_all(connect(source.node(4), "default"), secret)
        source.quorate("backup", backup)
    with started(with_tls(os.path.join(directory, "target"), 6)) as target:
        administer(target, "ks", "set", "default", "datacentres=none")
        target.quorate("restore", backup)
        [group] = groups(target, "default")
        for number in FRA:
            equal(files_with(target.node(number), secret), [])
        equal(nodes_of(group, "voter"), {4, 5, 6})
        equal(target.ask("/v1/keyspaces/default")["keyspace"]["datacentres"], "nyc")
        equal(connect(target.node(4), "default").call("GET", "k99"), secret)


CASES = [
    ("after a forced removal an observer is made again, and never replaces a voter",
     forced_removal),
    ("after group recover, observers forget the writes that the voters have lost", recovery),
    ("an observer that missed a merge gets a snapshot while the planner is paused",
     resync_while_paused),
    ("a whole restore confines default before it writes a key", whole_restore),
]
