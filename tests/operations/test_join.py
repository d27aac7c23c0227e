"""A script adds a node, and waits until the plan is empty."""
from lib.cluster import LONG_ELECTION_TIMEOUT, LONG_REQUEST_TIMEOUT, Cluster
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
