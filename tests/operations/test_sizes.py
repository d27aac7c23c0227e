"""The sizes that `status` shows, against the files of the node."""
import json
from pathlib import Path

import pytest
from lib.cluster import LONG_REQUEST_TIMEOUT
from lib.protocols import FourProtocols
from lib.report import wait_until
from lib.sample_data import LOADS, NODES


def file_bytes(node):
    root = Path(node.dir)
    try:
        files = [*root.glob("store/*.sst"), *root.glob("segments/**/*")]
        return sum(f.stat().st_size for f in files if f.is_file())
    except FileNotFoundError:  # a compaction has just ended
        return 0


@pytest.mark.parametrize("model", LOADS)
def test_sizes_are_within_a_quarter_of_the_files_after_a_restart(tmp_path, model):
    flags = [*LONG_REQUEST_TIMEOUT, "--checkpoint-every", "1s"]
    with FourProtocols(tmp_path, NODES[model], flags) as cluster:
        cluster.start()
        LOADS[model](cluster)
        cluster.node(1).terminate()
        cluster.start()
        seen = {}

        def sizes_match():
            # RocksDB may keep the inputs of a compaction until its next compaction.
            with cluster.node(1).client() as client:
                client.call("INCR", "activity")
            stored = json.loads(cluster.quorate("status", "--stored", "--json"))["stored"]
            seen.update(
                files=sum(map(file_bytes, cluster.nodes)),
                status=sum(g["bytes"] for n in cluster.nodes for g in n.ask("/v1/local")["groups"]),
                stored=sum(row.get("disk-bytes", 0) for row in stored if row["kind"] != "log"))
            return 300_000 < max(seen.values()) < 1.25 * min(seen.values())

        wait_until(sizes_match, lambda: seen, every=0.2)
