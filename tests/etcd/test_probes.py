"""HTTP probes of an etcd listener whose keyspace does not exist."""
from lib.cluster import http_get
from lib.etcd import EtcdApiCluster
from lib.report import wait_until


def test_only_linearizable_probes_need_a_quorum(tmp_path):
    with EtcdApiCluster(tmp_path) as cluster:
        cluster.start()
        cluster.quorate("ks", "drop", "etcd")
        survivor, *others = cluster.nodes

        def status(path):
            return http_get(survivor.host, cluster.etcd_port(survivor), path)[0]

        wait_until(lambda: status("/health") == 200, "a healthy listener")
        assert "etcd" not in cluster.quorate("ks", "list")
        for node in others:
            node.kill9()
        wait_until(lambda: status("/health") == 503, "the probe notices the lost quorum")
        assert status("/readyz") == 503
        for path in "/health?serializable=true", "/readyz/serializable_read", "/livez":
            assert status(path) == 200, path
