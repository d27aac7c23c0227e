"""A node whose log nobody reads."""
import os

from lib.cluster import Cluster
from lib.report import wait_until


def test_a_full_log_pipe_stops_no_client_and_dropped_lines_are_reported(tmp_path):
    path, log = tmp_path / "pipe", bytearray()
    flags = ["--log-file", str(path), "--debug-commands", "on"]
    os.mkfifo(path)
    with (open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb", buffering=0) as pipe,
          Cluster(str(tmp_path), 1, flags) as cluster):
        with cluster.start().client() as c:
            for _ in range(20):
                assert c.pipeline([("DEBUG", "LOG", "x" * 500)] * 1000) == ["OK"] * 1000

            def has_notice():
                c.must("DEBUG", "LOG", "later")
                log.extend(pipe.read() or b"")
                return b"the log's output was blocked dropped-lines=" in log

            wait_until(has_notice, "the log reports its dropped lines")
            c.pipeline([("DEBUG", "LOG", "x" * 500)] * 1000)
        assert cluster.node(1).terminate() == 0
