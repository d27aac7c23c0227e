"""The recommended number of nodes, and the autoscaler of examples/autoscale."""
import itertools
import json
import os
import shlex
import subprocess
import sys
import time

from fixture import FAST, attempt, connect, quorate, restart, secured, started
from history import write_history
from lib.background import in_threads
from lib.cluster import DIE_WITH_PARENT, ROOT
from lib.patience import administer
from lib.report import SCRIPT_WATCHDOG, expect, wait_until
from lib.resp import Closed

CLUSTER_LOAD = 45
AUTOSCALE = os.path.join(ROOT, "examples/autoscale/autoscale.py")


def await_advice(node, **wanted):
    advice = {}

    def has_come():
        advice.clear()
        advice.update((node.ask("/v1/forecast") or {}).get("cluster", {}))
        return all(advice.get(name.replace("_", "-")) == value for name, value in wanted.items())
    wait_until(has_come, lambda: f"node {node.id} says {wanted}, not {advice}", every=0.1)
    return advice


def remember_a_daily_peak(node):
    """On the last two days, a load for five nodes began three hours after this time of day."""
    node.kill9()
    write_history(node, 49, lambda ago: {CLUSTER_LOAD: 270 if 19 < ago % 24 < 21 else 20})
    restart(node)


def recommendation_is_exported(directory):
    with started(secured(directory, "recommendation", FAST, nodes=4)) as cluster:
        first, second = cluster.node(1), cluster.node(2)
        administer(cluster, "settings", "forecast-lead=1s")  # forget the load of the start
        await_advice(first, recommended_nodes=4, state="too little history", reason="missing data")
        expect("No node should be removed" in quorate(first, "forecast"), "the text says so")

        remember_a_daily_peak(second)
        await_advice(first, recommended_nodes=3, state="ok", reason="replicas", predicted_peak=20)
        administer(cluster, "settings", "forecast-lead=4h")
        for node in cluster.nodes:
            await_advice(node, recommended_nodes=5, reason="predicted load", days=2)
        expect(first.metric("forecast_recommended_nodes") == 5, "the metric")
        expect(first.metric('forecast_load_ratio{period="predicted"}') == 2.7, "the load's metric")
        expect("Recommended nodes: 5 (now 4; reason: predicted load)" in quorate(first, "forecast"),
               "the text")
        answer = json.loads(quorate(first, "forecast", "--json"))
        expect(len(answer["nodes"]) == 4 and answer["cluster"]["recommended-nodes"] == 5, answer)
        for bad in ("forecast-target=0", "forecast-target=101", "forecast-lead=13h"):
            expect(attempt(first, "settings", bad).returncode, f"{bad} is accepted")

        administer(cluster, "settings", "forecast-lead=1s")
        await_advice(first, recommended_nodes=3)
        dead = cluster.core_leader()
        dead.kill9()
        await_advice(next(node for node in cluster.nodes if node is not dead),
                     recommended_nodes=4, state="nodes missing", missing_nodes=1)


def real_load_is_recorded(directory):
    with started(secured(directory, "real-load", FAST)) as cluster:
        node = cluster.node(1)
        administer(cluster, "settings", "forecast-target=1")

        def recorded():
            samples = node.ask("/v1/history?series=cluster-load")["samples"]
            return [sample for sample in samples if sample[1]]

        with connect(node) as client:
            def is_short_of_nodes():
                client.pipeline([("INCR", "n")] * 500)
                advice = node.ask("/v1/forecast").get("cluster", {})
                return advice.get("recommended-nodes", 0) > 3 and advice
            advice = wait_until(is_short_of_nodes, "the load needs more nodes")
        expect(advice["reason"] == "recent load", f"{advice}")
        before = recorded()
        path, size = f"{node.dir}/metrics.2", os.path.getsize(f"{node.dir}/metrics")
        wait_until(lambda: os.path.getsize(path) > size + 1000, "the samples are in the file")
        node.kill9()
        restart(node)
        expect(before and recorded()[:len(before)] == before, "kill -9 changed the history")


class Writer:
    """Writes new keys, and remembers those that were acknowledged."""

    def __init__(self, node):
        self.node, self.acknowledged = node, []

    def run(self, stop):
        numbers = itertools.count()
        while not stop.is_set():
            try:
                with connect(self.node, "orders") as client:
                    while not stop.wait(0.005):
                        n = next(numbers)
                        if client.call("SET", f"k{n}", n) == "OK":
                            self.acknowledged.append(n)
            except (Closed, OSError):
                pass

    def await_more(self):
        count = len(self.acknowledged)
        wait_until(lambda: len(self.acknowledged) > count + 100, "further writes are acknowledged")


def start_command(cluster):
    """A shell script that runs node 4 or 5."""
    cases = "".join(f"{node.id}) exec {shlex.join(node.command())} >{node.log_path} 2>&1;; "
                    for node in (cluster.add_node(), cluster.add_node()))
    return ["sh", "-c", f"case $1 in {cases}esac", "start"]


def example_follows_the_recommendation(directory):
    with started(secured(directory, "autoscale", FAST)) as cluster:
        node, writer = cluster.node(1), Writer(cluster.node(1))
        cluster.make_keyspace("orders", "partitions=hash:8")
        administer(cluster, "settings", "forecast-lead=1s")
        remember_a_daily_peak(cluster.node(2))
        await_advice(node, recommended_nodes=3, state="ok")
        flags = shlex.join(["--node", f"{node.host}:{node.admin_port}", *cluster.command_flags])
        command = [sys.executable, AUTOSCALE, "--max", "7", "--every", "0.2", "--quorate",
                   cluster.binary, f"--flags={flags}", "--", *start_command(cluster)]

        def await_nodes(ids):
            def replicas():
                return {n["id"]: n["replicas"] for n in node.ask("/v1/nodes")["nodes"]}
            wait_until(lambda: list(replicas()) == ids and min(replicas().values()) >= 3,
                       lambda: f"nodes {ids} have replicas: {replicas()}", every=0.2,
                       watchdog=SCRIPT_WATCHDOG)
            writer.await_more()

        began = time.monotonic()
        with (in_threads(1, writer.run),
              subprocess.Popen([*DIE_WITH_PARENT, *command], stdout=subprocess.PIPE,
                               text=True) as autoscaler):
            try:
                writer.await_more()
                # The lead time stands in for the clock: the peak comes into view, and leaves it.
                administer(cluster, "settings", "forecast-lead=4h")
                await_nodes([1, 2, 3, 4, 5])
                administer(cluster, "settings", "forecast-lead=1s")
                await_nodes([1, 2, 3])
            finally:
                autoscaler.kill()
            steps = autoscaler.stdout.read().splitlines()
        expect([step for step in steps if not step.startswith("remove")] ==
               ["add a node: predicted load"] * 2 + ["drain node 5", "drain node 4"], f"{steps}")
        with connect(cluster.node(3), "orders") as client:
            values = client.pipeline([("GET", f"k{n}") for n in writer.acknowledged])
        lost = [n for n, value in zip(writer.acknowledged, values, strict=True)
                if value != str(n).encode()]
        print(f"    {len(values)} acknowledged writes in {time.monotonic() - began:.0f} s; {steps}")
        expect(not lost, f"these acknowledged writes are lost: {lost}")


CASES = [
    ("scaling: the recommendation is exported, and missing data never lowers it",
     recommendation_is_exported),
    ("scaling: real load raises the number, and its history survives kill -9",
     real_load_is_recorded),
    ("scaling: the example grows to five nodes and drains back to three, and loses no write",
     example_follows_the_recommendation),
]
