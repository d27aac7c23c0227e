#!/usr/bin/env python3
"""What the continuous archive costs: the writes of each protocol for one CPU-second of three nodes,
with an archive beside without, in turn. Also the agent's CPU time, and the speed of a restore."""
# mypy: allow-untyped-calls

import argparse
import contextlib
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent))
from targets import Target, cpu_seconds

from lib.backup_agent import archive_status, await_point, running_agent
from lib.protocols import FourProtocols

IDLE_SECONDS = 20


@contextlib.contextmanager
def started(directory: Path) -> Iterator[FourProtocols]:
    directory.mkdir()
    with FourProtocols(str(directory)) as cluster:
        cluster.start()
        cluster.quorate("settings", "drop=keep")
        cluster.create_topic("load", 3)
        cluster.must_s3("PUT", "/load")
        yield cluster


def loads_of(c: FourProtocols) -> dict[str, Target]:
    node, pids = c.leader(), [n.pid for n in c.nodes]
    kafka = "--protocol", "kafka", "--topic", "load", "--batch", "100"
    s3 = "--protocol", "s3", "--bucket", "load", "--user", c.key[0], "--pass", c.key[1]
    targets = [
        Target("SET, 16 at a time", node.redis_port, pids, "--pipeline", "16"),
        Target("etcd put", c.etcd_port(node), pids, "--protocol", "etcd"),
        Target("Produce of 100 records", c.kafka_port(node), pids, *kafka),
        Target("PutObject of 4 KB", c.s3_port(node), pids, *s3, "--size", "4KB"),
        Target("PutObject of 1 MB", c.s3_port(node), pids, *s3, "--size", "1MB", "--keys", "50"),
    ]
    return {t.name: t for t in targets}


def family_cpu_seconds(pid: int) -> float:
    children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    return sum(map(cpu_seconds, [pid, *map(int, children)]))


def write(target: Target, seconds: float) -> int:
    words = "--connections", 20, "--rate", "max", "--reads", 0, "--warmup", "0s"
    return int(target.load(*words, "--duration", f"{seconds}s")["all_us"]["count"])


def compare(
    plain: Target, archived: Target, cluster: FourProtocols, agent: int, args: argparse.Namespace
) -> int:
    """Returns the number of archived writes."""
    rates: dict[Target, list[float]] = {plain: [], archived: []}
    writes, agent_began = 0, family_cpu_seconds(agent)
    for turn in range(args.rounds):
        for target in (archived, plain) if turn % 2 else (plain, archived):
            began = target.cpu_seconds()
            count = write(target, args.seconds)
            writes += count * (target is archived)
            await_point(cluster)  # on both sides, because the nodes' work outlasts the load
            rates[target].append(count / (target.cpu_seconds() - began))
    without, beside = map(statistics.median, rates.values())
    agent_us = (family_cpu_seconds(agent) - agent_began) * 1e6 / writes
    figures = f"{beside:,.0f} | {without:,.0f} | {beside / without:.2f} | {agent_us:,.1f} µs"
    print(f"| {plain.name} | {figures} |", flush=True)
    return writes


def compare_steady(plain: Target, archived: Target, cluster: FourProtocols, rounds: int) -> None:
    """Latency and lag, at a rate that leaves the nodes mostly idle."""
    p99_ms: dict[Target, list[float]] = {plain: [], archived: []}
    cpu, lags_ms = dict.fromkeys(p99_ms, 0.0), []
    for target in rounds * [plain, archived]:
        began = target.cpu_seconds()
        got = target.load("--rate", 2000, "--pipeline", 1, "--reads", 0, "--duration", "5s")
        cpu[target] += target.cpu_seconds() - began
        p99_ms[target].append(got["all_us"]["p99"] / 1000)
        lags_ms.append(archive_status(cluster)["lag-ms"])
    without, beside = map(statistics.median, p99_ms.values())
    print(f"2,000 SETs/s: p99 {beside:.1f} ms, without an archive {without:.1f} ms;", end=" ")
    print(f"ratio of CPU {cpu[archived] / cpu[plain]:.2f}; lag at most {max(lags_ms)} ms")


def compare_idle(plain: FourProtocols, archived: FourProtocols, agent: int) -> None:
    for cluster in plain, archived:
        cluster.quorate("ks", "create", "idle", "partitions=hash:1000")
    time.sleep(IDLE_SECONDS)  # elections and first checkpoints
    await_point(archived)

    def spent() -> list[float]:
        nodes = [sum(cpu_seconds(node.pid) for node in c.nodes) / 3 for c in (plain, archived)]
        return [*nodes, family_cpu_seconds(agent)]

    began = spent()
    time.sleep(IDLE_SECONDS)
    without, beside, own = (
        100 * (b - a) / IDLE_SECONDS for a, b in zip(began, spent(), strict=True)
    )
    print(f"1,000 idle partitions: {beside - without:.1f}% of a core more on each node,", end=" ")
    print(f"and {own:.1f}% for the agent")


def main() -> None:
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--rounds", type=int, default=3)
    words.add_argument("--seconds", type=float, default=6, help="of one measurement")
    args = words.parse_args()
    with (
        tempfile.TemporaryDirectory() as directory,
        started(Path(directory, "plain")) as plain,
        started(Path(directory, "archived")) as archived,
    ):
        repository = Path(directory, "repository")
        repository.mkdir()
        options = f"to={repository}", "every=1h", "keep=1d", "archive=on"
        archived.quorate("schedule", "set", "main", *options)
        with running_agent(archived, "main") as agent:
            await_point(archived)
            pairs = list(zip(loads_of(plain).values(), loads_of(archived).values(), strict=True))
            compare_steady(*pairs[0], archived, args.rounds)
            sets, *_ = [compare(a, b, archived, agent.pid, args) for a, b in pairs]
            began = time.monotonic()
            archived.quorate(
                "restore", str(repository), "default", "--as", "copy", "--at", "latest"
            )
            print(f"restore --at after {sets:,} SETs: {time.monotonic() - began:.1f} s")
            compare_idle(plain, archived, agent.pid)


if __name__ == "__main__":
    main()
