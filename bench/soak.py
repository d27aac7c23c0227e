#!/usr/bin/env python3
"""Three nodes serve four protocols at a fixed rate, with scheduled backups, an archive, and a fault
every minute. The data has a fixed size, so memory, descriptors, files and disk use must stay level.
Node 1 is never restarted, because a restart would hide a leak."""
# mypy: allow-untyped-calls

import argparse
import contextlib
import itertools
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent))
from targets import resident_kb

from lib.backup_agent import await_point, running_agent
from lib.cluster import DIE_WITH_PARENT
from lib.etcd import b64
from lib.protocols import FourProtocols
from lib.report import expect, wait_until

ROUND_SECONDS, FAULT_SECONDS = 60, 10
GROWTH_MAX = 1.1  # from the second third of the run to the last
SLACK = 5  # for small counts


class Soak(contextlib.ExitStack):
    def __init__(self, cluster: FourProtocols, repository: Path) -> None:
        super().__init__()
        self.cluster, self.repository = cluster, repository
        cluster.start()
        cluster.quorate("settings", "drop=keep", "garbage-delay=60", "chunk-groups=4")
        cluster.quorate("ks", "create", "etcd", "model=etcd", "history=1m")
        cluster.quorate(
            "topic", "create", "load", "partitions=3", "retention=2m", "segment.ms=30000"
        )
        cluster.create_topic("marks", 1)
        cluster.must_s3("PUT", "/load")
        repository.mkdir()
        options = f"to={repository}", "every=1m", "keep=3m", "archive=on", "lease=5s"
        cluster.quorate("schedule", "set", "main", *options)
        self.agent = self.enter_context(running_agent(cluster, "main"))

    def loads(self) -> list[list[str]]:
        c = self.cluster
        redis = [f"127.0.0.1:{node.redis_port}" for node in c.nodes]
        etcd, kafka, s3 = (
            [f"127.0.0.1:{port(node)}" for node in c.nodes]
            for port in (c.etcd_port, c.kafka_port, c.s3_port)
        )
        login = "--user", c.key[0], "--pass", c.key[1]
        loads = [
            [*redis, "--rate", 500, "--keys", 20_000],
            [*redis, "--rate", 50, "--command", "SET expiring:{random} {value} EX 20"],
            [*etcd, "--protocol", "etcd", "--rate", 100, "--keys", 2000],
            [*kafka, "--protocol", "kafka", "--topic", "load", "--rate", 40, "--batch", 10],
            [*s3, "--protocol", "s3", "--bucket", "load", *login, "--rate", 4, "--keys", 50]
            + ["--size", "200KB"],
        ]
        common = "--connections", 6, "--warmup", "0s", "--duration", f"{ROUND_SECONDS - 5}s"
        program = *DIE_WITH_PARENT, c.binary, "bench", "load"
        return [[*program, *map(str, [*load, *common])] for load in loads]

    def write_marks(self, mark: str) -> int:
        c = self.cluster
        with c.node(1).client() as client:
            client.must("SET", "mark", mark)
        c.etcd("kv/put", key=b64("mark"), value=b64(mark))
        c.must_s3("PUT", "/load/mark", mark.encode() * 50_000)
        return int(c.produce("marks", 0, [mark]))

    def check_marks(self, mark: str, offset: int) -> None:
        c = self.cluster
        with c.node(2).client() as client:
            found = [client.must("GET", "mark"), c.etcd_value("mark")]
        found += [c.must_s3("GET", "/load/mark").body[: len(mark)]]
        found += [c.consume("marks", 0, offset)[0].value]
        expect(found == 4 * [mark.encode()], f"{mark} was acknowledged, and is now {found}")

    def await_health(self) -> None:
        def is_healthy() -> bool:
            schedule = self.cluster.ask("/v1/cluster")["schedules"][0]
            return bool(schedule.get("backup-age-ms", float("inf")) < 3 * ROUND_SECONDS * 1000)

        self.cluster.wait_ready()
        await_point(self.cluster)
        wait_until(is_healthy, "a recent backup", 1)

    def sample(self) -> dict[str, float]:
        node = self.cluster.node(1)
        figures: dict[str, float] = {
            "memory, MB": resident_kb(node.pid, "RssAnon") / 1000,
            "descriptors": len(os.listdir(f"/proc/{node.pid}/fd")),
            "threads": len(os.listdir(f"/proc/{node.pid}/task")),
        }
        places = {"nodes": [n.dir for n in self.cluster.nodes], "repository": [self.repository]}
        for name, directories in places.items():
            figures[f"files of the {name}"] = disk_use("--inodes", directories)
            figures[f"disk of the {name}, MB"] = disk_use("--block-size=MB", directories)
        return figures


def disk_use(unit: str, directories: list[Path]) -> int:
    """du fails if a file disappears meanwhile, and still prints the total."""
    done = subprocess.run(["du", "-sc", unit, *directories], capture_output=True, check=False)
    return int(done.stdout.split()[-2].removesuffix(b"MB"))


def kill_node(soak: Soak, turn: int) -> None:
    node = soak.cluster.node(2 + turn % 2)
    node.kill9()
    time.sleep(FAULT_SECONDS)
    node.start()


def pause_node(soak: Soak, turn: int) -> None:
    node = soak.cluster.node(1 + turn % 3)
    node.pause()
    time.sleep(FAULT_SECONDS)
    node.resume()


def stop_node(soak: Soak, turn: int) -> None:
    node = soak.cluster.node(3 - turn % 2)
    node.terminate()
    node.start()


def kill_agent(soak: Soak, _: int) -> None:
    soak.agent.kill()
    soak.agent = soak.enter_context(running_agent(soak.cluster, "main"))


def hide_repository(soak: Soak, _: int) -> None:
    away = soak.repository.rename(soak.repository.with_name("away"))
    time.sleep(FAULT_SECONDS)
    away.rename(soak.repository)


FAULTS = [kill_node, pause_node, kill_agent, stop_node, hide_repository]


def run_round(soak: Soak, minute: int, fault: Callable[[Soak, int], None]) -> dict[str, float]:
    mark = f"minute {minute}"
    offset = soak.write_marks(mark)
    loads = [subprocess.Popen(words, stdout=subprocess.DEVNULL) for words in soak.loads()]
    time.sleep(ROUND_SECONDS / 4)
    fault(soak, minute // len(FAULTS))
    expect(not any(load.wait() for load in loads), "a load got no answer")
    soak.await_health()
    soak.check_marks(mark, offset)
    return soak.sample()


def is_level(name: str, values: list[float]) -> bool:
    third = len(values) // 3
    before, after = statistics.mean(values[-2 * third : -third]), statistics.mean(values[-third:])
    holds = after <= before * GROWTH_MAX + SLACK
    print(f"| {name} | {before:,.0f} | {after:,.0f} | {'level' if holds else 'GROWS'} |")
    return holds


def main() -> int:
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--minutes", type=int, default=60, help="the first third is the warm-up")
    args = words.parse_args()
    samples = []
    with (
        tempfile.TemporaryDirectory(prefix="quorate-soak-") as directory,
        FourProtocols(directory, flags=["--memory", "256MB"]) as cluster,
        Soak(cluster, Path(directory, "repository")) as soak,
    ):
        for minute, fault in zip(range(args.minutes), itertools.cycle(FAULTS)):
            samples.append(run_round(soak, minute, fault))
            print(minute, fault.__name__, *(f"{n:.0f}" for n in samples[-1].values()), flush=True)
    verdicts = [is_level(name, [sample[name] for sample in samples]) for name in samples[0]]
    return not all(verdicts)


if __name__ == "__main__":
    sys.exit(main())
