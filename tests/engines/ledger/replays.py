"""A member that has seen a writer's request submits it to other ledgers."""

from contextlib import ExitStack, closing

from lib.cluster import EXTRA_PORT, Cluster, Node
from lib.ledger import FLAGS, Agent
from lib.proxy import Proxy
from lib.report import expect, wait_until
from lib.resp import Client, RespError

LEDGERS = {"first": [], "second": [], "bound": ["contracts=only"]}


def connect(node: Node, keyspace: str) -> Client:
    client = node.client()
    wait_until(lambda: client.call("SELECT", keyspace) == "OK", f"the node knows {keyspace}")
    wait_until(lambda: client.call("GET", "none") is None, f"the node serves {keyspace}")
    return client


def signed_request(cluster: Cluster, first: Client, *command: str) -> bytes:
    """What the first node receives when an agent runs the command on the ledger `first`."""
    status = first.must("Q.LEDGER", "STATUS")
    ledger = status[status.index(b"ledger") + 1].decode()
    ports, seen = [node.redis_port for node in cluster.nodes], bytearray()
    target, ports[0] = ("127.0.0.1", ports[0]), EXTRA_PORT + cluster.offset + 1

    def request() -> bytes | None:
        _, found, rest = bytes(seen).partition(b"$4\r\nCALL\r\n")
        length, _, rest = rest.partition(b"\r\n")
        return rest[: int(length[1:])] if found and rest.endswith(b"\r\n") else None

    with (
        closing(Proxy(ports[0], target, lambda data: seen.extend(data) or data)),
        Agent(cluster, ledger, keyspace="first", ports=ports) as agent,
        Client("127.0.0.1", agent.port) as client,
    ):
        return wait_until(lambda: client.must(*command) and request(), "the node has a request")


def request_is_for_one_ledger(directory: str) -> None:
    with ExitStack() as stack:
        cluster = stack.enter_context(Cluster(f"{directory}/replays", 4, FLAGS, extra_ports=2))
        cluster.start()
        for name, settings in LEDGERS.items():
            cluster.make_keyspace(name, "consistency=byzantine", "f=1", *settings)
        first, *others = (stack.enter_context(connect(cluster.node(1), name)) for name in LEDGERS)
        request = signed_request(cluster, first, "SET", "k", "1")
        for other in others:
            told = other.call("Q.LEDGER", "CALL", request)
            expect(isinstance(told, RespError) and "this ledger" in told, f"a replay: {told!r}")
            expect(other.must("GET", "k") is None, "the replay has done nothing")
        expect(first.must("Q.LEDGER", "CALL", request), "its own ledger answers a repeat")

        outsider = cluster.add_node().start()
        cluster.wait_ready()
        connect(outsider, "bound").close()  # a node without a replica names the ledger too
