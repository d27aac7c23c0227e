"""The registry of effect tests, and the nodes that they run on."""
import contextlib
import functools
import itertools
import os
from collections.abc import Callable
from dataclasses import dataclass

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, Node
from lib.keyspaces import Configuration, Keyspace
from lib.report import wait_until
from lib.resp import Client, RespError

# Small log files make a node start fast. A later flag overrides an earlier one.
SMALL = ["--memory", "256MB", "--value-max", "256KB", "--wal-segment", "2MB"]
NUMBERS = itertools.count(1)


@dataclass(frozen=True)
class Effect:
    settings: tuple[str, ...]
    test: Callable[["Rig"], None]

    @property
    def claim(self) -> str:
        return f"{', '.join(self.settings)}: {self.test.__name__.replace('_', ' ')}"


EFFECTS: list[Effect] = []


def shows(*settings: str):
    """Register a test of these settings. A node's setting is spelled as its flag."""
    def register(test):
        EFFECTS.append(Effect(settings, test))
        return test
    return register


def error_name(reply: object) -> str | None:
    return reply.name if isinstance(reply, RespError) else None


def create_keyspace(cluster: Cluster, *settings: str) -> Keyspace:
    name = f"k{next(NUMBERS)}"
    return Keyspace(cluster, name, Configuration(name, "", settings))


class Rig:
    """One node is shared by all cases. Other nodes and all connections end with their case."""

    def __init__(self, directory: str, shared: contextlib.ExitStack):
        self.dir, self.shared = directory, shared
        self.of_case = contextlib.ExitStack()

    def path(self, name: str) -> str:
        return os.path.join(self.dir, f"{name}{next(NUMBERS)}")

    def cluster(self, nodes: int, *flags: str) -> Cluster:
        """Not started yet."""
        return self.of_case.enter_context(
            Cluster(self.path("cluster"), nodes, [*SMALL, *LONG_REQUEST_TIMEOUT, *flags]))

    def node(self, *flags: str) -> Node:
        return self.cluster(1, *flags).start()

    @functools.cached_property
    def plain(self) -> Node:
        """The shared node: the control of most cases."""
        cluster = Cluster(self.path("shared"), 1, [*SMALL, *LONG_REQUEST_TIMEOUT])
        return self.shared.enter_context(cluster).start()

    def keyspace(self, *settings: str) -> Keyspace:
        """A new one on the shared node."""
        return create_keyspace(self.plain.cluster, "replicas=1", "--accept-risk", *settings)

    def client(self, node: Node) -> Client:
        return self.of_case.enter_context(node.client())

    def connect(self, keyspace: Keyspace) -> Client:
        """Through the first node, when the keyspace takes writes."""
        client = self.of_case.enter_context(keyspace.connect(keyspace.cluster.node(1)))
        wait_until(lambda: not error_name(client.call("DEL", "absent")), "the keyspace serves")
        return client
