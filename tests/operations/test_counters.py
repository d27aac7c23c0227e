"""Prometheus takes a counter that falls for a restart, and then counts its whole value again."""
import re

import pytest
from lib.cluster import LONG_REQUEST_TIMEOUT
from lib.patience import administer
from lib.protocols import FourProtocols
from lib.report import wait_until
from lib.sample_data import LOADS, NODES


def counters(node):
    text = node.metrics()
    families = re.findall(r"^# TYPE (\S+) (?:counter|histogram)$", text, re.MULTILINE)
    names = {family + end for family in families for end in ("", "_count", "_sum")}
    return {name + labels: float(value)
            for name, labels, value in re.findall(r"^(\w+)(\{.*\})? (\S+)$", text, re.MULTILINE)
            if name in names}


def local_groups(node):
    return {g["id"] for g in node.ask("/v1/local")["groups"]}


@pytest.mark.parametrize("model", ["hash", "eventual", "ledger", "topic", "bucket"])
def test_no_counter_falls_when_replicas_leave(tmp_path, model):
    with FourProtocols(tmp_path, NODES[model], LONG_REQUEST_TIMEOUT) as cluster:
        cluster.start()
        LOADS[model](cluster)
        node = cluster.node(1)
        before = counters(node)
        groups = {g["id"] for g in node.ask("/v1/groups")["groups"]
                  if g["keyspace"].endswith("sized")} & local_groups(node)
        assert groups
        assert before["quorate_store_written_rows_total"] > 0

        drop = ["topic", "delete"] if model == "topic" else ["ks", "drop"]
        administer(cluster, *drop, "sized", "--yes")
        if model == "ledger":  # only a node's operator deletes its replica
            wait_until(lambda: "quorate ledger forget" in node.log(), "the node knows of the drop")
            cluster.quorate("ledger", "forget", str(*groups))
        wait_until(lambda: not groups & local_groups(node), "the keyspace's replicas have left")

        after = counters(node)
        assert {name: (before[name], now) for name, now in after.items()
                if now < before.get(name, 0)} == {}
