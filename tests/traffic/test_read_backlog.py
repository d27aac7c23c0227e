"""A partition whose queue of reads never empties still applies its writes."""
import pytest
from lib.background import in_threads
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.report import wait_until

READ = ("EVAL_RO", "for i = 1, 10000 do end", 1, "k")
DEPTH = 200


@pytest.mark.parametrize("level", ["quorum", "lease", "local"])
def test_writes_pass_a_backlog_of_reads(tmp_path, level):
    def read(stop):
        with node.client() as client:
            client.must("AT", level, *READ)
            for _ in range(DEPTH):
                client.send("AT", level, *READ)
            while not stop.is_set():
                client.receive()
                client.send("AT", level, *READ)

    with Cluster(tmp_path, 1, flags=LONG_REQUEST_TIMEOUT) as cluster:
        node = cluster.start()
        with in_threads(3, read), node.client() as writer:
            wait_until(lambda: node.ask("/v1/local")["commands"] > 10 * DEPTH, "the reads run")
            assert [writer.call("INCR", "k") for _ in range(3)] == [1, 2, 3]
