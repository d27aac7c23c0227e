#!/usr/bin/env python3
"""What the protocols report about leaders and replicas, and restarts without a quorum in reach."""
import contextlib
import json
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from lib.cluster import http_get
from lib.patience import administer
from lib.proxy import Proxy
from lib.remedies import POLL, Site, start_with
from lib.report import expect, run_cases, wait_until
from lib.resp import Closed


def await_equal(read, wanted):
    wait_until(lambda: read() == wanted, lambda: f"{read()} becomes {wanted}", POLL)


def partition(site, topic, node):
    listing = json.loads(site.kcat("-L", "-J", "-t", topic, at=node))
    return listing["topics"][0]["partitions"][0]


def leader_signals(site, node):
    metrics = http_get("127.0.0.1", site.etcd_port(node), "/metrics")[1]
    return ["\netcd_server_has_leader 1" in metrics,
            "leader" in site.etcd("maintenance/status", node),
            site.topic_metadata("orders", node).partitions[0].leader_id > 0,
            "cluster_state:ok" in str(site.redis("CLUSTER", "INFO", at=node)),
            isinstance(site.redis("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "default", at=node), list),
            node.metric("raft_leader") > 0]


def lost_quorum(directory):
    with Site(f"{directory}/quorum", 3) as site:
        site.begin()
        wait_until(lambda: not site.try_etcdctl("put", "k", "v").returncode, "a write", POLL)
        site.create_topic("orders")
        administer(site, "rebalance", "pause")
        outsider = site.join()
        await_equal(lambda: [m.get("isLearner")
                             for m in site.etcdctl_json("member", "list")["members"]],
                    [None, None, None, True])
        site.etcd("kv/put", outsider, key="aw==")
        survivors = site.partition_leader("orders"), outsider
        for node in set(site.nodes) - set(survivors):
            node.kill9()
        await_equal(lambda: [leader_signals(site, node) for node in survivors], [[False] * 6] * 2)
        site.start()
        await_equal(lambda: [leader_signals(site, node) for node in survivors], [[True] * 6] * 2)


def lagging_replica(directory):
    """The third node hears the second, but the leader's entries do not reach it."""
    with Site(f"{directory}/lag", 3) as site:
        leader, witness, lagging = site.nodes
        with contextlib.closing(Proxy(0, ("127.0.0.1", lagging.peer_port))) as proxy:
            port = proxy.listener.getsockname()[1]
            peers = leader.peers().replace(f":{lagging.peer_port}", f":{port}")
            leader.peers = lambda: peers
            site.begin()
            site.call("CreateTopics", 5, timeout_ms=60000, topics=[
                {"name": "orders", "num_partitions": -1, "replication_factor": -1,
                 "assignments": [{"partition_index": 0, "broker_ids": [1, 2, 3]}]}])
            await_equal(lambda: site.partition_leader("orders"), leader)
            proxy.cut()
            site.produce("orders", 0, ["record"])
            await_equal(lambda: partition(site, "orders", witness)["isrs"], [{"id": 1}, {"id": 2}])
            proxy.heal()
            await_equal(lambda: len(partition(site, "orders", witness)["isrs"]), 3)


def five_replicas_of_offsets(directory):
    def in_sync():
        return {len(p.isr_nodes) for p in site.topic_metadata("__consumer_offsets").partitions}
    with Site(f"{directory}/offsets", 5) as site:
        site.begin()
        site.create_topic("orders", replicas=5)
        site.coordinator("group")
        administer(site, "topic", "defaults", "offsets.topic.replication.factor=5")
        await_equal(in_sync, {5})
        site.node(4).kill9()
        site.node(5).kill9()
        for group in range(20):
            site.commit(f"group-{group}", "orders", {0: 0})


def await_addresses(site):
    site.await_service()
    await_equal(lambda: [row["peer"] for row in site.ask("/v1/nodes")["nodes"]],
                [f"{node.host}:{node.peer_port}" for node in site.nodes])


def new_addresses(directory):
    with Site(f"{directory}/addresses") as site:
        site.begin()
        site.join()
        site.join()
        site.await_replicas(3)
        site.kill_all()
        for node in site.nodes:
            node.host = f"127.0.1.{node.id}"
            start_with(node, "--join", f"127.0.1.1:{site.node(1).peer_port}")
        await_addresses(site)


def exchanged_addresses(directory):
    """Founders with --peers move, and two joined nodes take each other's ports."""
    with Site(f"{directory}/exchanged", 2) as site:
        site.begin()
        third, fourth = site.join(), site.join()
        site.await_replicas(3)
        site.stop_all()
        for node in site.nodes[:2]:
            node.host = node.peer_host = "127.0.1.1"
        third.peer_port, fourth.peer_port = fourth.peer_port, third.peer_port
        site.start()
        await_addresses(site)


def isolated_region(directory):
    def read(*login):
        with contextlib.suppress(Closed), far.client() as client:
            return client.pipeline([("AUTH", *login), ("SELECT", "shop"), ("GET", "title")])[-1]
        return None
    with Site(f"{directory}/region") as site:
        home = site.node(1)
        home.flags += ["--datacentre", "fra"]
        site.begin()
        for name in "core", "default":
            administer(site, "ks", "set", name, "datacentres=fra", "replicas=1", "--accept-risk")
        far = site.join("--datacentre", "nyc")
        site.make_keyspace("shop", "replicas=1", "observers=nyc:1", "level=local",
                           "--accept-risk")
        wait_until(lambda: "(2)" in site.output("group", "list", "shop"), "the observer", POLL)
        site.await_reply("OK", "SET", "title", "Atlas", keyspace="shop")
        for user in "ann", "bob":
            administer(site, "user", "set", user, "on", ">secret", "role=admin")
        await_equal(lambda: read("bob", "secret"), b"Atlas")
        administer(site, "user", "del", "bob")
        administer(site, "user", "set", "default", "off")
        wait_until(lambda: read("bob", "secret") != b"Atlas", "the observer has the users", POLL)
        home.kill9()
        for stop in far.terminate, far.kill9:
            stop()
            far.start()
            await_equal(lambda: read("ann", "secret"), b"Atlas")
            expect("NOAUTH" in read("bob", "secret"), "a dropped user is served")


if __name__ == "__main__":
    run_cases("signals", [
        ("no protocol names a leader without a quorum", lost_quorum),
        ("a lagging replica is not in sync", lagging_replica),
        ("offsets with five replicas outlive two nodes", five_replicas_of_offsets),
        ("all nodes restart on new addresses", new_addresses),
        ("founders move while other nodes exchange addresses", exchanged_addresses),
        ("an isolated region serves its users after a restart", isolated_region)])
