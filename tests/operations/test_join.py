"""Nodes that come to a running cluster."""
from lib.cluster import LONG_ELECTION_TIMEOUT, LONG_REQUEST_TIMEOUT, Cluster, Node
from lib.report import wait_until


def test_the_plan_is_empty_only_when_a_new_node_has_replicas(tmp_path):
    with Cluster(tmp_path, flags=[*LONG_REQUEST_TIMEOUT, *LONG_ELECTION_TIMEOUT]) as cluster:
        def ask(path):
            return wait_until(lambda: cluster.ask(f"{path}?leader=1"), path)

        def find_new_node():
            return [n for n in ask("/v1/nodes")["nodes"] if n["id"] == 4 and n["state"] == "up"]

        def is_plan_empty():
            plan = ask("/v1/plan")
            return not (plan["moves-running"] or plan["steps"] or plan["blocked"])

        cluster.start()
        cluster.make_keyspace("orders", "partitions=hash:4")
        wait_until(is_plan_empty, "the leaders are balanced")
        cluster.add_node().start()
        wait_until(find_new_node, "node 4 is up")
        wait_until(is_plan_empty, "the moves have ended")
        assert find_new_node()[0]["replicas"] > 0


def test_a_node_catches_up_after_a_second_process_has_used_its_id(tmp_path):
    with Cluster(tmp_path, flags=LONG_REQUEST_TIMEOUT) as cluster:
        cluster.start()
        cluster.make_keyspace("orders", "partitions=hash:3")
        twin = Node(cluster, 3, host="127.0.0.2", peer_host="127.0.0.1")
        twin.dir, twin.log_path = str(tmp_path / "twin"), str(tmp_path / "twin.log")

        def is_twin_believed():
            """The leader of the metadata service takes no other process for itself."""
            has_met = all(f"connected node={n} channel=0" in twin.log() for n in (1, 2))
            return has_met and (any("node 3 has a new disk" in n.log() for n in cluster.nodes)
                                or cluster.ask("/v1/plan")["core-leader"] == 3)

        twin.start()
        try:
            wait_until(is_twin_believed, "the others take the twin for node 3")
        finally:
            twin.kill9()
        wait_until(lambda: all(n.log().count("connected node=3 channel=0") > 1
                               for n in cluster.nodes[:2]), "the others meet the real node again")
        with cluster.node(1).client() as client:
            client.must("SELECT", "orders")
            client.must("SET", "key", "value")
        cluster.quorate("node", "ok-to-stop", "1", "--wait")
        cluster.node(1).kill9()
        with cluster.node(3).client() as client:
            client.must("SELECT", "orders")
            assert client.must("GET", "key") == b"value"
