"""The data of the web page. tests/operations/web checks the page itself."""
import pytest
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, http_get
from lib.report import wait_until


@pytest.mark.quick
def test_the_page_names_a_killed_node_until_it_is_back(tmp_path):
    with Cluster(tmp_path, flags=LONG_REQUEST_TIMEOUT, tls=True, users=True) as cluster:
        victim = cluster.start()
        witness = next(node for node in cluster.nodes if node is not victim)
        assert http_get(witness.host, witness.admin_port, "/", tls=cluster.tls)[0] == 200

        def warnings():
            survey = witness.ask("/v1/survey")
            return survey and str([w["text"] for w in survey["warnings"] if w["kind"] != "note"])

        wait_until(lambda: warnings() == "[]", warnings, every=0.2)
        victim.kill9()
        wait_until(lambda: f"node {victim.id}" in (warnings() or ""), warnings, every=0.2)
        victim.start()
        wait_until(lambda: warnings() == "[]", warnings, every=0.2)
