"""The configurations of a keyspace that the differential test and the cost test run on."""
import contextlib
from dataclasses import dataclass

from lib.cluster import Cluster, Node
from lib.patience import administer
from lib.report import Failed, wait_until
from lib.resp import Client, RespError


@dataclass(frozen=True)
class Configuration:
    name: str
    kind: str  # as the table of refusals in docs/reference/redis.md names it
    settings: tuple[str, ...]
    split_at: tuple[str, ...] = ()

    @property
    def is_partitioned(self) -> bool:
        return bool(self.split_at) or "partitions=hash:4" in self.settings


CONFIGURATIONS = [
    Configuration("single", "linearizable", ("partitions=hash:1",)),
    Configuration("hash", "linearizable", ("partitions=hash:4",)),
    Configuration("range", "linearizable", ("partitions=range",), split_at=("h", "r")),
    Configuration("history", "linearizable", ("partitions=hash:1", "history=2h")),
    Configuration("history-hash", "linearizable", ("partitions=hash:4", "history=2h")),
    Configuration("eventual", "eventual", ("consistency=eventual", "partitions=hash:1")),
    Configuration("eventual-lww-hash", "eventual",
                  ("consistency=eventual", "partitions=hash:4", "conflict=lww")),
    Configuration("causal", "causal", ("consistency=causal",)),
    Configuration("registers", "registers", ("leader=none",)),
    Configuration("ledger", "ledger", ("consistency=byzantine", "f=1")),
]


def metadata_nodes(cluster: Cluster) -> list[Node]:
    """In a cluster with users, only these nodes change indexes and consumers."""
    listed = wait_until(lambda: cluster.ask("/v1/groups?keyspace=core"), "a list of groups")
    return [cluster.node(member["node"]) for member in listed["groups"][0]["members"]]


class Keyspace:
    def __init__(self, cluster: Cluster, name: str, configuration: Configuration, *settings: str,
                 exists: bool = False):
        self.cluster, self.name, self.configuration = cluster, name, configuration
        if any(word.startswith("history=") for word in (*configuration.settings, *settings)):
            administer(cluster, "settings", "clock-bound=0")  # a busy machine exceeds any bound
        if not exists:
            cluster.make_keyspace(name, *configuration.settings, *settings)
            for key in configuration.split_at:
                self.split(key)
        self.number = wait_until(self.describe, f"keyspace {name} is in the map")["id"]

    def describe(self) -> dict | None:
        return (self.cluster.ask(f"/v1/keyspaces/{self.name}") or {}).get("keyspace")

    def groups(self) -> list[dict]:
        listed = wait_until(lambda: self.cluster.ask("/v1/groups?leader=1"), "a list of groups")
        return [group for group in listed["groups"] if group["keyspace"] == self.name]

    def split(self, key: str) -> None:
        def is_split() -> bool:
            groups = self.groups()
            if any(group["from"] == key for group in groups):
                return True
            for group in groups:
                if not group["to"] and group["leader-node"] and not group["operation"]:
                    with contextlib.suppress(Failed):  # the map shows whether it took effect
                        self.cluster.quorate("group", "split", str(group["id"]), f"at={key}")
            return False

        administer(self.cluster, "settings", "merge-bytes=0")  # else small partitions merge again
        wait_until(is_split, lambda: f"a split at {key}: {self.groups()}", every=0.2)

    def connect(self, node: Node) -> Client:
        client = node.client()
        wait_until(lambda: not isinstance(client.call("SELECT", self.number), RespError),
                   f"node {node.id} knows keyspace {self.name}")
        return client
