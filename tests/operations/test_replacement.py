"""A rolling replacement that trusts /readyz."""
import contextlib

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, http_get
from lib.patience import administer
from lib.report import Failed, wait_until


def test_a_successor_is_ready_only_with_the_copies_of_the_removed_node(tmp_path):
    with Cluster(tmp_path, flags=LONG_REQUEST_TIMEOUT) as cluster:
        def is_removed():
            with contextlib.suppress(Failed):
                administer(cluster, "node", "remove", "3", "--force")
                return True
            return False

        def names_the_removed_node():
            with contextlib.suppress(OSError):
                status, body = http_get(node.host, node.admin_port, "/readyz")
                assert status == 503
                return "a removed node had a copy of core" in body
            return False

        cluster.start()
        administer(cluster, "rebalance", "pause")
        cluster.node(3).kill9()
        wait_until(is_removed, "node 3 is removed", every=0.2)
        node = cluster.add_node().start()
        wait_until(names_the_removed_node, "/readyz gives the reason", every=0.05)
        administer(cluster, "rebalance", "resume")
        cluster.wait_ready()
        for group in node.ask("/v1/groups")["groups"]:
            assert sorted(member["node"] for member in group["members"]) == [1, 2, 4]
