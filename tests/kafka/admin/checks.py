"""What the cases of this suite share."""
import json

from lib.kafka_wire import Error
from lib.report import WATCHDOG, Failed, expect, wait_until

TOPIC, BROKER, GROUP = 2, 4, 32  # types of resources that have settings
TIMEOUT_MS = WATCHDOG * 500


def same(got, wanted):
    expect(got == wanted, f"{got!r}, and not {wanted!r}")


def has_error(result, error, text=""):
    message = getattr(result, "error_message", None) or ""
    expect(result.error_code == error and text in message,
           f"{Error(result.error_code).name} ({message}), and not {error.name} ({text})")


def refusal(cluster, *words):
    """What a command prints that must fail."""
    try:
        output = cluster.quorate(*words)
    except Failed as failed:
        return str(failed).partition(": ")[2]
    raise Failed(f"quorate {' '.join(words)} is not refused: {output}")


def describe(cluster, topic):
    """The document of `quorate topic describe`, once every leader and the coordinator answer."""
    def complete():
        found = json.loads(cluster.quorate("topic", "describe", topic, "--json"))
        is_complete = found["consumers-complete"] and all("end" in p for p in found["partitions"])
        return is_complete and found

    return wait_until(complete, f"every partition of {topic} answers", 0.1)


def wait_line(cluster, words, wanted):
    """Until the command prints a line with exactly the wanted cells."""
    output = ""

    def is_printed():
        nonlocal output
        output = cluster.quorate(*words)
        return wanted.split() in [line.split() for line in output.splitlines()]

    wait_until(is_printed, lambda: f"a line '{wanted}' in:\n{output}", 0.2)


def create(cluster, name, /, version=7, validate_only=False, **fields):
    topic = {"name": name, "num_partitions": -1, "replication_factor": -1} | fields
    return cluster.call("CreateTopics", version, topics=[topic], timeout_ms=TIMEOUT_MS,
                        validate_only=validate_only).topics[0]


def assignments(*nodes):
    return [{"partition_index": i, "broker_ids": ids} for i, ids in enumerate(nodes)]


def wait_replicas(cluster, topic, is_right):
    """Until every running node lists replicas for which is_right([nodes of each partition])."""
    seen = None

    def agrees(node):
        nonlocal seen
        seen = cluster.topic_metadata(topic, node).partitions
        return (all(set(p.isr_nodes) == set(p.replica_nodes) for p in seen)
                and is_right([p.replica_nodes for p in seen]))

    wait_until(lambda: all(agrees(n) for n in cluster.nodes if n.serving()),
               lambda: f"the replicas of {topic}: {seen}", 0.2)


def values(cluster, topic, partition=0):
    return [record.value.decode() for record in cluster.consume(topic, partition)]
