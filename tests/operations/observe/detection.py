"""Anomaly events and the forecast."""
import json
import os
import subprocess
import time
from contextlib import ExitStack

from fixture import (
    FAST,
    attempt,
    connect,
    quorate,
    restart,
    samples,
    secured,
    serving,
    started,
    with_all_protocols,
)
from history import FINE, write_history, write_samples
from lib.background import in_threads
from lib.cluster import DIE_WITH_PARENT, ROOT, binary, run_limited
from lib.patience import administer
from lib.report import SCRIPT_WATCHDOG, WATCHDOG, expect, wait_until
from lib.resp import Closed
from load import targets

LONG = bool(os.environ.get("LONG"))
FLOORS = {"read-latency": 10e3, "write-latency": 20e3, "log-write-latency": 20e3,
          "replication-lag": 2e6, "refusals": 1, "conflicts": 10, "produce-latency": 20e3,
          "s3-latency": 50e3}
REFUSALS, LOG_WRITES, LOG_WRITE_LATENCY = 7, 9, 10
PRODUCES, PRODUCE_LATENCY, S3_REQUESTS, S3_LATENCY = 37, 38, 39, 40
DISK, MEMORY, HINTS, GIB = 29, 24, 33, 1 << 30


def writers(node, count=8):
    """Several connections, so that the log has several writes in each sample."""
    clients = [connect(node) for _ in range(count)]

    def write(stop):
        with clients.pop() as client:
            try:
                while not stop.wait(0.01):
                    client.pipeline([("INCR", "n"), ("GET", "n")] * 2)
            except (Closed, OSError):
                pass
    return in_threads(count, write)


def anomaly_events(node):
    events = json.loads(quorate(node, "events", "--json"))["events"]
    return [event["text"] for event in events if event["text"].startswith("anomaly")]


def had_real_slowdown(cluster, event):
    """A test machine is not always quiet. The node's history must then show the cause."""
    fields = dict(word.split("=") for word in event.split() if "=" in word)
    values = [s[fields["series"]] or 0 for s in samples(cluster.node(int(fields["node"])))]
    return any(min(values[i:i + 3]) > FLOORS[fields["series"]] for i in range(len(values) - 2))


def slow_disk(cluster, node):
    """Returns a function that sets the milliseconds that each write of the node's log takes."""
    shim = os.path.join(cluster.dir, "slow_disk.so")
    subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", shim,
                    os.path.join(ROOT, "tests/traffic/limits/slow_disk.c")], check=True)
    node.env = {"LD_PRELOAD": shim, "SLOW_DISK_FILE": f"{node.dir}.delay"}

    def delay(ms):
        with open(node.env["SLOW_DISK_FILE"], "wb") as file:
            file.truncate(ms)
    return delay


def slowdown_raises_an_event(directory):
    cluster = secured(directory, "anomalies", ["--io", "thread", *([] if LONG else FAST)])
    slow, patience = cluster.node(2), SCRIPT_WATCHDOG if LONG else WATCHDOG
    delay = slow_disk(cluster, slow)

    def count_events(change):
        text = f"anomaly {change} node=2 series=log-write-latency"
        return sum(text in event for event in anomaly_events(cluster.node(1)))

    def wait_for(condition, what):
        wait_until(condition, what, every=0.2, watchdog=patience)

    with started(cluster):
        with writers(cluster.node(1)):
            wait_for(lambda: sum(bool(s["log-write-latency"]) for s in samples(slow)) > 60,
                     "60 samples with writes")
            quiet = anomaly_events(cluster.node(1))
            print(f"    events in 60 quiet samples: {quiet}")
            expect(all(had_real_slowdown(cluster, e) for e in quiet), f"false alarms: {quiet}")

            slow.kill9()
            begun, ended = count_events("begins"), count_events("ends")
            # The real history of a shared disk can be so noisy that 60 ms is no anomaly.
            write_samples(slow, FINE, 0.2, 360, lambda _: {LOG_WRITES: 100, LOG_WRITE_LATENCY: 1e3})
            delay(60)
            restart(slow)
            wait_for(lambda: count_events("begins") > begun, "the anomaly begins")
            wait_for(lambda: "anomaly: log-write-latency on node 2 is"
                     in quorate(cluster.node(1), "status"), "status names the node")
            wait_for(lambda: slow.metric('anomaly{series="log-write-latency"}') == 1, "the metric")
        delay(0)
        wait_for(lambda: count_events("ends") > ended, "the anomaly ends")


def quota_refusals_raise_an_anomaly(directory):
    with started(secured(directory, "refusals", FAST, nodes=1)) as cluster:
        node = cluster.node(1)
        cluster.make_keyspace("small", "replicas=1", "max-requests=10")
        node.kill9()
        write_samples(node, FINE, 0.2, 60, lambda _: {REFUSALS: 0})
        restart(node)
        with connect(node, "small") as client:
            def is_noticed():
                client.pipeline([("GET", "k")] * 200)
                return node.metric('anomaly{series="refusals"}')
            wait_until(is_noticed, "the anomaly begins")


def ten_simulated_minutes_are_quiet(_):
    """The other modes may end with a stalled disk, which is an anomaly."""
    done = run_limited([binary(), "sim", "--plain", "--mode", "safety", "--until", "600s",
                        "--seeds", "1-1", "--workloads", "registers", "--jobs", "0", "--verbose"],
                       SCRIPT_WATCHDOG, errors="replace")
    said = done.stdout + done.stderr
    expect(done.returncode == 0 and "node starts" in said, said[-2000:])
    found = [line for line in said.splitlines() if "anomaly begins" in line]
    expect(not found, f"false alarms: {found}")


def forecasts(directory):
    with started(secured(directory, "forecast", FAST, nodes=4)) as cluster:
        administer(cluster, "settings", "merge-bytes=4096")  # small changes of size are reported
        cluster.make_keyspace("wide", "partitions=hash:8")
        with connect(cluster.node(1), "wide") as client:
            for n in range(100):
                client.must("SET", f"k{n}", "x" * 100_000)
        node = cluster.node(2)
        node.kill9()
        sawtooth = [0, 5 * GIB, 2 * GIB]
        write_history(node, 48, lambda ago: {DISK: (100 - ago) * GIB + sawtooth[int(ago * 6) % 3],
                                             MEMORY: 1 << 20})
        restart(node)
        nodes = {}

        def has_sizes():
            answer = json.loads(quorate(node, "forecast", "--json"))
            nodes.update((n["node"], n) for n in answer["nodes"])
            return nodes[2]["disk-with-node-lost"]["bytes-added"] > 1 << 18
        wait_until(has_sizes, lambda: f"node 2 would take data over: {nodes[2]}", every=0.2)
        disk, memory, *_ = nodes[2]["resources"]
        expected = (disk["limit"] - disk["used"]) / GIB * 3600
        expect(abs(disk["seconds"] / expected - 1) < 0.001, f"{disk} is not {expected}")
        expect(disk["seconds-min"] <= disk["seconds"] <= disk["seconds-max"], f"{disk}")
        expect(nodes[2]["disk-with-node-lost"]["seconds-max"] < disk["seconds-min"], f"{nodes[2]}")
        expect(memory["state"] == "no trend", f"{memory}")
        states = [resource["state"] for resource in nodes[1]["resources"]]
        expect(states == ["too little history"] * 4, f"{states}")
        expect(0 < node.metric('forecast_seconds{resource="disk"}') < float("inf"), "the metric")

        cluster.node(4).kill9()
        done = attempt(node, "forecast")
        expect(all(text in done.stdout for text in ("24.0 GB", "no trend", "too little history"))
               and "node 4 is left out" in done.stderr, f"{done}")


def forecast_of_hints(directory):
    with started(secured(directory, "hints", FAST, nodes=4)) as cluster:
        cluster.make_keyspace("carts", "consistency=eventual", "sloppy=on", "write=3")
        group, = json.loads(quorate(cluster.node(1), "group", "list", "carts", "--json"))["groups"]
        members = {member["node"] for member in group["members"]}
        spare = next(node for node in cluster.nodes if node.id not in members)
        spare.kill9()
        write_history(spare, 48, lambda ago: {HINTS: (48 - ago) * GIB})
        restart(spare)
        cluster.node(max(members)).kill9()
        with connect(spare, "carts") as client:
            wait_until(lambda: client.call("SET", "k", "v") == "OK", "a node holds hints")
        wait_until(lambda: 'forecast_seconds{resource="hints"}' in str(spare.metrics()),
                   "the backlog has a forecast", every=0.2)
        hints = spare.ask("/v1/forecast")["resources"][-1]
        expected = (hints["limit"] - hints["used"]) / GIB * 3600
        expect(hints["resource"] == "hints" and abs(hints["seconds"] / expected - 1) < 0.001,
               f"{hints} is not {expected}")


def lag_after_a_leader_change(directory):
    """The dead leader had every entry. A new leader does not know that."""
    with started(secured(directory, "lag", FAST)) as cluster:
        old = cluster.leader()
        survivors = [node for node in cluster.nodes if node is not old]
        with connect(old) as client:
            client.must("SET", "k", "v")
        wait_until(lambda: len(samples(old)) > 25, "the log's entries are five seconds old")
        killed_at = time.time()
        old.kill9()
        lags = wait_until(lambda: [s for node in survivors for s in samples(node)
                                   if s["replication-lag"] and s["at"] > killed_at * 1000],
                          "a new leader reports a lag")
        expect(all(s["replication-lag"] / 1000 <= s["at"] - killed_at * 1000 + 1000 for s in lags),
               f"the lag is from before the kill: {[s['replication-lag'] for s in lags]}")


def slowdown_of_kafka_and_s3(directory):
    cluster = with_all_protocols(directory, "slow-protocols",
                                 ["--io", "thread", "--history-interval", "500ms"], nodes=1)
    node, delay = cluster.node(1), slow_disk(cluster, cluster.node(1))
    with serving(cluster), ExitStack() as loads:
        node.kill9()
        # The real history of a busy machine can be so noisy that 150 ms is no anomaly.
        usual = {PRODUCES: 80, PRODUCE_LATENCY: 1e3, S3_REQUESTS: 80, S3_LATENCY: 1e3}
        write_samples(node, FINE, 0.5, 360, lambda _: usual)
        restart(node)
        for protocol in ("kafka", "s3"):
            run = loads.enter_context(subprocess.Popen(
                [*DIE_WITH_PARENT, *targets(cluster)[protocol], "--reads", "0", "--rate", "80",
                 "--connections", "60", "--duration", "1h"]))
            loads.callback(run.kill)
        delay(150)
        for series in ("produce-latency", "s3-latency"):
            wait_until(lambda s=series: node.metric(f'anomaly{{series="{s}"}}'), series, every=0.2)


CASES = [
    ("anomalies: a quiet cluster raises none, a slow disk one", slowdown_raises_an_event),
    ("anomalies: refusals by a quota raise one", quota_refusals_raise_an_anomaly),
    ("anomalies: ten simulated quiet minutes raise none", ten_simulated_minutes_are_quiet),
    ("forecast: growth, no trend and too little history", forecasts),
    ("forecast: a growing backlog of hints", forecast_of_hints),
    ("anomalies: Kafka and S3 have their own", slowdown_of_kafka_and_s3),
    ("history: the replication lag begins with the leader change", lag_after_a_leader_change),
]
