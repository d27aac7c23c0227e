"""Moves of a partition whose log no client advances any more."""
import pytest
from lib.cluster import Cluster
from lib.patience import administer
from lib.report import wait_until

ENGINES = ("consistency=linearizable", "consistency=eventual", "consistency=causal", "leader=none")


def idle_group(cluster, keyspace):
    """None while an operation runs."""
    listed = cluster.ask(f"/v1/groups?keyspace={keyspace}")
    groups = listed["groups"] if listed else []
    return groups[0] if groups and not groups[0].get("operation") else None


def move(cluster, keyspace, source, target, meanwhile=None):
    def has_arrived():
        if meanwhile:
            meanwhile()
        group = idle_group(cluster, keyspace)
        return group and target in {member["node"] for member in group["members"]}

    group = wait_until(lambda: idle_group(cluster, keyspace), "the group is idle")
    administer(cluster, "group", "move", str(group["id"]), f"from={source}", f"to={target}")
    wait_until(has_arrived, f"the replica moves from node {source} to node {target}")


@pytest.mark.parametrize("engine", ENGINES)
def test_a_replica_returns_to_a_node_that_it_has_left(tmp_path, engine):
    with Cluster(str(tmp_path), 4) as cluster:
        cluster.start()
        administer(cluster, "rebalance", "pause")
        cluster.make_keyspace("idle", engine, "partitions=hash:1", "replicas=3")
        group = wait_until(lambda: idle_group(cluster, "idle"), "the group is idle")
        holders = {member["node"] for member in group["members"]}
        source, (target,) = min(holders), {1, 2, 3, 4} - holders
        with cluster.node(max(holders)).client() as client:
            wait_until(lambda: client.call("SELECT", "idle") == "OK", "the keyspace is known")

            def write():
                for _ in range(50):
                    client.call("SET", "key", "value")

            for _ in range(3):  # the first replica at the target gets a longer log than the second
                move(cluster, "idle", source, target, write)
                move(cluster, "idle", target, source)
                move(cluster, "idle", source, target)
                move(cluster, "idle", target, source)
