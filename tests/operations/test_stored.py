"""`quorate status --stored`, against the table of stored data."""
import json

import pytest
from lib.cluster import LONG_REQUEST_TIMEOUT, binary, run_limited
from lib.patience import administer
from lib.protocols import FourProtocols
from lib.report import WATCHDOG, wait_until

KEYSPACES = {"keys": ["history=1h"], "eventual-keys": ["consistency=eventual"],
             "registers": ["leader=none"], "etcd-keys": ["model=etcd"]}
MIB = 1 << 20


def status(node):
    """The exit status, the silent nodes, and the rows by owner and kind."""
    address = f"{node.host}:{node.admin_port}"
    done = run_limited([binary(), "status", "--stored", "--json", "--node", address], WATCHDOG)
    report = json.loads(done.stdout)
    rows = {(row.get("owner"), row["kind"]): row for row in report.get("stored", [])}
    return done.returncode, report.get("silent"), rows


def load(cluster):
    for kind, settings in KEYSPACES.items():
        cluster.make_keyspace(kind, *settings)
    with cluster.node(1).client() as client:
        for command in ("SELECT keys", "Q.FEED BEGIN", "Q.FEED SUBSCRIBE reader d:",
                        "FT.CREATE i PREFIX 1 d: SCHEMA tag TAG"):
            client.call(*command.split())
        client.call("HSET", "d:1", "tag", "a", "body", "x" * (MIB // 4))
    administer(cluster, "topic", "create", "events")
    cluster.produce("events", 0, ["r" * 100_000])
    cluster.must_s3("PUT", "/photos")
    cluster.must_s3("PUT", "/photos/large", b"p" * MIB)


@pytest.mark.quick
def test_status_counts_the_copies_and_bytes_of_each_kind_through_a_kill(tmp_path):
    with FourProtocols(tmp_path, flags=LONG_REQUEST_TIMEOUT) as cluster:
        cluster.start()
        load(cluster)
        asked, victim = cluster.node(1), cluster.node(3)

        def has_copies(count, silent):
            code, reported, rows = status(asked)
            intact = {row["intact"] for row in rows.values() if "intact" in row}
            return (code, reported, intact) == (len(silent), silent, {count}) and rows

        rows = wait_until(lambda: has_copies(3, []), lambda: status(asked), every=0.2)
        assert {(kind, kind) for kind in KEYSPACES} | {("photos", "objects")} <= set(rows)

        def has_bytes():
            by_kind = {kind: row for (_, kind), row in status(asked)[2].items()}
            least = [("fragments", "disk", MIB), ("records", "disk", 300_000), ("log", "disk", 1),
                     ("backlogs", "memory", 3 * MIB // 4), ("indexes", "memory", 1),
                     ("feed", "memory", 1), ("history", "memory", 1)]
            return all(by_kind.get(kind, {}).get(f"{place}-bytes", 0) >= size
                       for kind, place, size in least)

        wait_until(has_bytes, lambda: status(asked), every=0.2)
        assert rows["keys", "keys"]["disk-bytes"] > 0
        assert "memory-bytes" not in rows["events", "records"], "an unmeasured figure is absent"
        victim.kill9()
        wait_until(lambda: has_copies(2, [victim.id]), lambda: status(asked), every=0.2)
        victim.start()
        wait_until(lambda: has_copies(3, []), lambda: status(asked), every=0.2)
