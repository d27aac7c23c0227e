"""The sizes that `status` shows, against the files of the node."""
import json
import os
from pathlib import Path

import pytest
from lib.cluster import LONG_REQUEST_TIMEOUT
from lib.etcd import b64
from lib.patience import administer
from lib.protocols import FourProtocols
from lib.report import wait_until

VALUES = [os.urandom(2000).hex() for _ in range(100)]


def load_keys(cluster, *settings):
    cluster.make_keyspace("sized", "--accept-risk", *settings)
    with cluster.node(1).client() as client:
        wait_until(lambda: client.call("SELECT", "sized") == "OK", "the keyspace is served")
        for n, value in enumerate(VALUES):
            client.must("SET", f"k{n}", value)


def load_small_fields(cluster):
    cluster.make_keyspace("sized", "--accept-risk")
    with cluster.node(1).client() as client:
        client.must("SELECT", "sized")
        client.must("HSET", "pages", *map(str, range(30_000)))
        client.must("MSET", *map(str, range(20_000)))


def load_etcd(cluster):
    for n, value in enumerate(VALUES):
        cluster.etcd("kv/put", key=b64(f"k{n % 10}"), value=b64(value))


def load_topic(cluster):
    administer(cluster, "topic", "create", "sized")
    cluster.produce("sized", 0, VALUES)


def load_bucket(cluster):
    cluster.must_s3("PUT", "/sized")
    for n, value in enumerate(VALUES):
        cluster.must_s3("PUT", f"/sized/k{n}", value.encode())


LOADS = {
    "hash": lambda cluster: load_keys(cluster, "partitions=hash:4"),
    "range": lambda cluster: load_keys(cluster, "partitions=range"),
    "eventual": lambda cluster: load_keys(cluster, "consistency=eventual"),
    "registers": lambda cluster: load_keys(cluster, "leader=none"),
    "ledger": lambda cluster: load_keys(cluster, "consistency=byzantine"),
    "small-rows": load_small_fields,
    "etcd": load_etcd,
    "topic": load_topic,
    "bucket": load_bucket,
}


def file_bytes(node):
    root = Path(node.dir)
    try:
        files = [*root.glob("store/*.sst"), *root.glob("segments/**/*")]
        return sum(f.stat().st_size for f in files if f.is_file())
    except FileNotFoundError:  # a compaction has just ended
        return 0


@pytest.mark.parametrize("model", LOADS)
def test_sizes_are_within_a_quarter_of_the_files_after_a_restart(tmp_path, model):
    nodes = {"ledger": 4, "eventual": 3, "registers": 3}.get(model, 1)
    flags = [*LONG_REQUEST_TIMEOUT, "--checkpoint-every", "1s"]
    with FourProtocols(tmp_path, nodes, flags) as cluster:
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
