"""Weights and priority on a real node. src/verify/sim/sharing_test.c counts the exact shares."""
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.patience import administer
from lib.report import wait_until

SCRIPT = "for i = 1, 50000 do end return redis.call('TIME')"
CALLS = 200


def connect(node, keyspace):
    client = node.client()
    wait_until(lambda: client.call("SELECT", keyspace) == "OK", f"the node has {keyspace}")
    wait_until(lambda: client.call("SET", "k", 1) == "OK", f"{keyspace} has a leader")
    return client


def order_of_calls(node, keyspaces):
    """The keyspaces get equal work at the same moment. Returns their names in order of service."""
    clients = {name: connect(node, name) for name in keyspaces}
    node.pause()
    for client in clients.values():
        for _ in range(CALLS):
            client.send("EVAL_RO", SCRIPT, 1, "k")
    node.resume()
    calls = [([int(part) for part in client.receive()], name)
             for name, client in clients.items() for _ in range(CALLS)]
    return [name for _, name in sorted(calls)]


def test_weight_divides_a_busy_node_and_priority_buys_no_share(tmp_path):
    with Cluster(tmp_path, 1, flags=LONG_REQUEST_TIMEOUT) as cluster:
        node = cluster.start()
        cluster.make_keyspace("a", "replicas=1", "weight=1000")
        cluster.make_keyspace("b", "replicas=1", "weight=10", "priority=high")
        assert order_of_calls(node, "ba")[:CALLS].count("a") > 0.75 * CALLS
        administer(cluster, "ks", "set", "a", "weight=10")
        administer(cluster, "ks", "set", "b", "weight=1000", "priority=normal")
        node.kill9()
        cluster.make_whole()
        assert order_of_calls(node, "ab")[:CALLS].count("b") > 0.75 * CALLS
