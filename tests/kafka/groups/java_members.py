"""Kafka's VerifiableConsumer in a group with both protocols."""
import contextlib
import json
from pathlib import Path

from lib.kafka import java, running
from lib.report import WATCHDOG, wait_until
from members import describe, describe_consumers, same

NAME = "rolling"
CLIENTS = "org.apache.kafka.clients.consumer"
OPTIONS = {"eager": ("--assignment-strategy", f"{CLIENTS}.RangeAssignor"),
           "cooperative": ("--assignment-strategy", f"{CLIENTS}.CooperativeStickyAssignor"),
           "consumer": ("--group-protocol", "consumer")}


@contextlib.contextmanager
def member(cluster, kind):
    command = java("VerifiableConsumer", "--topic", NAME, "--group-id", NAME, "--verbose",
                   "--bootstrap-server", cluster.bootstrap(),
                   "--command-config", cluster.java_config(), *OPTIONS[kind])
    with (Path(cluster.dir, f"{kind}.events").open("w") as output,
          running(command, stdout=output) as process):
        yield
        process.terminate()
        process.wait(WATCHDOG)


def rolling_restart(cluster):
    """From eager to consumer, and back to cooperative."""
    sent = []

    def is_mixed():
        group = describe_consumers(cluster, NAME)
        return group.group_state == "Stable" and {m.member_type for m in group.members} == {0, 1}

    def is_classic():
        return describe(cluster, NAME).group_state == "Stable"

    def read_round(is_ready):
        wait_until(is_ready, is_ready.__name__, 0.2)
        for partition in range(4):
            sent.append(str(len(sent)))
            cluster.produce(NAME, partition, sent[-1:])
        ends = dict.fromkeys(range(4), len(sent) // 4)
        wait_until(lambda: cluster.committed_offsets(NAME, NAME) == ends, f"offsets {ends}", 0.2)

    cluster.create_topic(NAME, 4, configs={"compression.type": "lz4"})
    with contextlib.ExitStack() as upgraded:
        with member(cluster, "eager"):
            read_round(is_classic)
            upgraded.enter_context(member(cluster, "consumer"))
            read_round(is_mixed)
            cluster.coordinator(NAME).kill9()
            cluster.start()
            read_round(is_mixed)
        with member(cluster, "cooperative"):
            read_round(is_mixed)
            upgraded.close()
            read_round(is_classic)
    read = [json.loads(line)["value"] for path in Path(cluster.dir).glob("*.events")
            for line in path.read_text().splitlines() if '"record_data"' in line]
    same(sorted(read, key=int), sent)
