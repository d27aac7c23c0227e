#!/usr/bin/env python3
"""Quorate's topics beside Kafka's: three nodes each, acks=all, under Kafka's own load generators.

Each figure is the median over rounds that measure all sides one after the other. The results go
to bench/results/kafka.json, and with --docs to docs/reference/performance.md."""
# mypy: allow-untyped-calls

import argparse
import contextlib
import itertools
import os
import re
import shutil
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import partial
from typing import Any

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import docs
from targets import cpu_seconds

from lib.kafka import KafkaCluster, RealKafka, jars, java, running
from lib.report import Failed, expect

Figures = dict[str, float]
Options = argparse.Namespace
Results = dict[str, dict[str, list[Figures]]]  # by measurement and side, one entry for each round

OURS, SHIPPED, FLUSHING = "Quorate", "Kafka as shipped", "Kafka flushing"
PARTITIONS = 6
BUSY = 8  # transactional producers
SIZES = {"100 B": 100, "1 KB": 1024}
BROKER_JVM = ("-Xms1G", "-Xmx1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
              "-XX:InitiatingHeapOccupancyPercent=35")  # as Kafka's start script sets them
CLIENT_JVM = ("-Xms512M", "-Xmx512M", "-XX:+UseSerialGC")
FIRST_RATE = {100: 20_000.0, 1024: 2_000.0}  # records a second, until a run has measured one
SECTIONS = {"kafka": ["produce", "consume", "latency"], "kafka-transactions": ["transactions"]}

# (measurement, figure, label, the side to compare with, target of the ratio)
ROWS = [
    *((f"produce {size}", "rate", f"records/s produced, {size}", peer, target)
      for peer, target in ((FLUSHING, "≥ 3"), (SHIPPED, "≥ 1.5")) for size in SIZES),
    *((f"produce {size}", "cpu_us", f"server CPU per record, {size}, µs", SHIPPED, "")
      for size in SIZES),
    *((f"consume {size}", "rate", f"records/s consumed, {size}", SHIPPED, "≥ 1") for size in SIZES),
    *(("latency", figure, f"end-to-end latency, {name}, ms", peer, "")
      for peer in (FLUSHING, SHIPPED) for figure, name in (("mean", "mean"), ("p99", "p99"))),
    *((f"transactions {BUSY}", "rate", f"transactions/s, {BUSY} producers", peer, "≥ 1")
      for peer in (FLUSHING, SHIPPED)),
    *(("transactions 1", figure, f"transaction with its commit, {figure}, ms", peer, "≤ 1")
      for peer in (FLUSHING, SHIPPED) for figure in ("mean", "p99")),
    ("memory", "mib", "peak resident memory of a node, MiB", SHIPPED, "≤ 0.25"),
]


@dataclass
class Side:
    name: str
    cluster: KafkaCluster | RealKafka
    tools: Any  # the process of KafkaTools.java, which all sides share
    configs: dict[str, int] = field(default_factory=dict)
    rates: dict[int, float] = field(default_factory=FIRST_RATE.copy)  # the last one, by size

    def tool(self, name: str, *words: object) -> str:
        print(name, "--bootstrap-server", self.cluster.bootstrap(), *words, file=self.tools.stdin,
              flush=True)
        output = ""
        for line in self.tools.stdout:
            if line == "done\n":
                return output
            output += line
        raise Failed(f"{name} failed on {self.name}: {output[-2000:]}")

    def cpu_seconds(self) -> float:
        return sum(cpu_seconds(node.pid) for node in self.cluster.nodes)

    def create_topic(self, name: str, partitions: int = PARTITIONS) -> None:
        self.cluster.create_topic(name, partitions, 3, self.configs)
        for partition in range(partitions):
            self.cluster.partition_leader(name, partition)

    @contextlib.contextmanager
    def new_topic(self, partitions: int = PARTITIONS) -> Iterator[str]:
        name = f"bench-{time.monotonic_ns()}"
        self.create_topic(name, partitions)
        os.sync()  # or this run would pay for the unflushed writes of the one before
        yield name
        self.cluster.call("DeleteTopics", 5, topic_names=[name], timeout_ms=30_000)


def numbers(pattern: str, output: str) -> list[float]:
    """The groups of the last match."""
    found = re.findall(pattern, output)
    expect(found, f"the tool printed no result: {output[-2000:]}")
    return [float(text) for text in found[-1]]


def fill(side: Side, topic: str, size: int, count: int) -> Figures:
    before = side.cpu_seconds()
    output = side.tool("ProducerPerformance", "--topic", topic, "--record-size", size,
                       "--num-records", count, "--throughput", -1, "--command-property", "acks=all")
    used = side.cpu_seconds() - before
    sent, rate = numbers(r"(\d+) records sent, ([\d.]+) records/sec", output)
    stored = sum(side.cluster.offset_at(topic, partition) for partition in range(PARTITIONS))
    expect(sent == stored == count, f"{side.name}: {sent:.0f} of {count} sent, {stored} stored")
    side.rates[size] = rate
    return {"rate": rate, "cpu_us": used / count * 1e6}


def produce(size: int, side: Side, options: Options) -> Figures:
    """The tool takes no duration, so the last rate of this side sets the number of records."""
    with side.new_topic() as topic:
        return fill(side, topic, size, int(side.rates[size] * options.seconds) + 1)


def backlog(size: int, options: Options) -> tuple[str, int]:
    """The topic that consumers read, and the number of its records."""
    return f"backlog-{size}", int(options.backlog * 2**20 / size)


def read_whole(side: Side, topic: str, count: int) -> float:
    """Returns the seconds, without the time that the consumer needs to join its group."""
    output = side.tool("ConsumerPerformance", "--topic", topic, "--num-records", count,
                       "--group", f"bench-{time.monotonic_ns()}", "--timeout", 60_000)
    names, values = (line.split(", ") for line in output.splitlines()[-2:])
    row = dict(zip(names, values, strict=True))
    expect(int(row["data.consumed.in.nMsg"]) == count, f"{side.name}: not {count} in {output}")
    return count / float(row["fetch.nMsg.sec"])


def consume(size: int, side: Side, options: Options) -> Figures:
    """One pass takes under a second, which is too short to compare two sides."""
    topic, count = backlog(size, options)
    passes: list[float] = []
    while sum(passes) < options.seconds:
        passes.append(read_whole(side, topic, count))
    return {"rate": count * len(passes) / sum(passes)}


def latency(side: Side, options: Options) -> Figures:
    with side.new_topic(partitions=1) as topic:
        output = side.tool("EndToEndLatency", "--topic", topic, "--producer-acks", "all",
                           "--num-records", int(250 * options.seconds), "--record-size", 1024)
    mean, p99 = numbers(r"Avg latency: ([\d.]+) ms\s+Percentiles: .*? 99th = (\d+)", output)
    return {"mean": mean, "p99": p99}


def transactions(producers: int, side: Side, options: Options) -> Figures:
    """Kafka's flushing side flushes the topic, and not the coordinator's log."""
    with side.new_topic() as topic:
        output = side.tool("Transactions", topic, PARTITIONS, producers, options.seconds)
    count, seconds, mean, p99 = numbers(
        r"(\d+) transactions in ([\d.]+) s, mean ([\d.]+) ms, p99 ([\d.]+) ms", output)
    return {"rate": count / seconds, "mean": mean, "p99": p99}


MEASUREMENTS: dict[str, Callable[[Side, Options], Figures]] = {
    **{f"produce {name}": partial(produce, size) for name, size in SIZES.items()},
    **{f"consume {name}": partial(consume, size) for name, size in SIZES.items()},
    "latency": latency,
    **{f"transactions {count}": partial(transactions, count) for count in (1, BUSY)},
}


def applies(what: str, side: Side) -> bool:
    return side.name != FLUSHING or not what.startswith("consume")


@contextlib.contextmanager
def started(options: Options) -> Iterator[list[Side]]:
    """Kafka's two sides are topics of one cluster, so they share its compiled code."""
    with contextlib.ExitStack() as stack:
        directory = tempfile.mkdtemp(prefix="quorate-bench-")
        stack.callback(shutil.rmtree, directory)
        kafka = stack.enter_context(RealKafka(f"{directory}/kafka", jvm_options=BROKER_JVM))
        kafka.start()
        ours = stack.enter_context(
            KafkaCluster(f"{directory}/quorate", flags=["--memory", f"{options.memory}MB"]))
        ours.start()
        tools = stack.enter_context(running(java(
            os.path.join(docs.HERE, "peers", "KafkaTools.java"),
            options=(*CLIENT_JVM, "-Duser.language=en"))))
        yield [Side(SHIPPED, kafka, tools), Side(FLUSHING, kafka, tools, {"flush.messages": 1}),
               Side(OURS, ours, tools)]


def measure(options: Options) -> Iterator[tuple[int, str, str, Figures]]:
    """(round, measurement, side, figures). The rounds up to 0 are the warm-up."""
    wanted = [what for what in MEASUREMENTS if what.split()[0] in options.rows]
    with started(options) as sides:
        clusters = [side for side in sides if side.name != FLUSHING]
        for side, size in itertools.product(clusters, SIZES.values()):
            topic, count = backlog(size, options)
            side.create_topic(topic)
            fill(side, topic, size, count)
        for number in range(1 - options.warm_up, 1 + options.rounds):
            for what, side in itertools.product(wanted, sides):
                if applies(what, side):
                    yield number, what, side.name, MEASUREMENTS[what](side, options)
            sides.reverse()
        for side in clusters:
            peak = max(node.memory_kb("VmHWM") for node in side.cluster.nodes)
            yield options.rounds, "memory", side.name, {"mib": peak / 1024}


def number_text(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.2f}"


def section(results: Results, options: Options, machine: str) -> str:
    rows = []
    for what, figure, label, peer, target in ROWS:
        if results.get(what, {}).keys() >= {OURS, peer}:
            ours, theirs = (statistics.median(one[figure] for one in results[what][name])
                            for name in (OURS, peer))
            ratio = f"{ours / theirs:.2f}" if theirs else "-"
            rows.append([label, peer, number_text(ours), number_text(theirs), ratio, target])
    table = docs.table(["measurement", "compared with", OURS, "Kafka", "ratio", "target"], rows)
    reads = f"Consumers read {options.backlog:g} MiB. " if "consume 1 KB" in results else ""
    return (f"{machine}. Medians of {options.rounds} rounds of about {options.seconds:g} s, after "
            f"{options.warm_up} rounds of warm-up. {reads}"
            f"Quorate has `--memory {options.memory}MB`.\n\n{table}")


def main() -> int:
    every = [row for rows in SECTIONS.values() for row in rows]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rows", nargs="*", default=every, help=f"some of: {' '.join(every)}")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--warm-up", type=int, default=4, help="rounds that are not counted")
    parser.add_argument("--seconds", type=float, default=3, help="of one measurement")
    parser.add_argument("--backlog", type=float, default=200, help="MiB that a consumer reads")
    parser.add_argument("--memory", type=int, default=256, help="Quorate's --memory, in MiB")
    parser.add_argument("--docs", action="store_true", help="also update the manual")
    options = parser.parse_args()
    if unknown := set(options.rows) - set(every):
        parser.error(f"there is no row {' '.join(unknown)}")
    jars()
    machine, began = docs.machine(), time.monotonic()
    results: Results = {}
    try:
        for number, what, name, figures in measure(options):
            print(f"{time.monotonic() - began:3.0f} s",
                  f"round {number}:" if number > 0 else "warm-up:", f"{what}, {name}:",
                  *(f"{key}={number_text(value)}" for key, value in figures.items()), flush=True)
            if number > 0:
                results.setdefault(what, {}).setdefault(name, []).append(figures)
    finally:  # a failure in one row keeps the rows before it
        path = docs.save("kafka", {"machine": machine, "options": vars(options), "rows": results})
        body = section(results, options, machine)
        print("", body, f"written to {os.path.relpath(path)}", sep="\n\n")
    for name, rows in SECTIONS.items():
        if options.docs and set(rows) <= set(options.rows):
            own = {what: sides for what, sides in results.items() if what.split()[0] in rows
                   or (what == "memory" and name == "kafka")}
            docs.write_section(name, section(own, options, machine), {})
    return 0


if __name__ == "__main__":
    sys.exit(main())
