"""Ledgers (consistency=byzantine) of a cluster of real nodes, and what stands beside them."""
import glob
import json
import os
import re
import subprocess

from lib.cluster import DIE_WITH_PARENT, LONG_REQUEST_TIMEOUT, Cluster, Node, binary, run_limited
from lib.report import WATCHDOG, expect, wait_until
from lib.resp import Closed, RespError

HASTY = ["--memory", "128MB"]  # where a case waits for a request to fail
FLAGS = [*HASTY, *LONG_REQUEST_TIMEOUT]  # a change of the primary takes time, and an INCR that is tried again counts twice


def says(node: Node, *words, timeout: float = WATCHDOG) -> object:
    """One answer, errors and lost connections as values."""
    try:
        with node.client(timeout=timeout) as c:
            if node.cluster.login:
                c.call("AUTH", *node.cluster.login)
            selected = c.call("SELECT", "ledger")
            return selected if isinstance(selected, RespError) else c.call(*words)
    except (Closed, OSError) as lost:
        return lost


def name(answer: object) -> object:
    return answer.name if isinstance(answer, RespError) else answer


def status(node: Node) -> dict:
    told = says(node, "Q.LEDGER", "STATUS")
    return dict(zip(told[::2], told[1::2])) if isinstance(told, list) else {}


def open_ledger(cluster: Cluster, nodes: list | None = None, *settings: str) -> str:
    """Made, and taken by these nodes; its id, as their operators see it."""
    nodes = nodes or cluster.nodes
    cluster.make_keyspace("ledger", "consistency=byzantine", "f=1", *settings)
    for n in nodes:
        wait_until(lambda n=n: says(n, "SET", f"ready:{n.id}", "1") == "OK", f"node {n.id} takes writes")
    return re.search(r"ledger ([0-9a-f]{64}): this node is one of 4 members", nodes[0].log()).group(1)


def command(cluster: Cluster, node: Node, *words: str) -> tuple[bool, str]:
    """`quorate ledger` on the machine of this member, with its key."""
    key = glob.glob(os.path.join(node.dir, "ledger-*.key"))[0]
    done = run_limited([cluster.binary, "ledger", *words, f"key={key}", "--json", "--yes", "--node", f"127.0.0.1:{node.admin_port}",
                        *cluster.command_flags])
    return done.returncode == 0, done.stdout + done.stderr


def approved(cluster: Cluster, members: list[Node], *words: str) -> None:
    """The first of them proposes it, and the others approve. A proposal is refused while a new replica still runs what the others have.
    Each member answers from its own replica, which may be behind: it is asked when it has the proposal, and all have the change in the end."""
    told = ""
    changes = wait_until(lambda: status(members[0]), f"node {members[0].id} tells of the ledger")[b"changes-of-members"]

    def is_proposed() -> bool:
        nonlocal told
        ok, told = command(cluster, members[0], *words)
        return ok
    wait_until(is_proposed, lambda: f"{words}: {told}", every=0.2)
    hash = json.loads(told)["members"]
    for n in members[1:]:
        wait_until(lambda n=n: hash.encode() in status(n).get(b"approvals", b""), f"node {n.id} has the proposal")
        ok, told = command(cluster, n, "approve", "ledger", hash)
        expect(ok, f"node {n.id} approves: {told}")
    for n in members:
        wait_until(lambda n=n: status(n).get(b"changes-of-members", 0) > changes, f"node {n.id} has the change")


def replace(cluster: Cluster, approving: list[Node], leaves: int, comes: int) -> None:
    approved(cluster, approving, "propose", "ledger", str(leaves), str(comes))
    wait_until(lambda: status(cluster.node(comes)).get(b"has-begun") == 1, f"node {comes} is a member")


def verify(folder: str, id: str, proof: bytes, *words: str) -> str:
    path = os.path.join(folder, "proof")
    with open(path, "wb") as file:
        file.write(proof)
    done = run_limited([binary(), "verify", path, "--ledger", id, *words])
    return done.stdout if done.returncode == 0 else f"refused: {done.stderr}"


class Agent:
    """`quorate agent` beside the test; the cluster needs `extra_ports` for it."""

    def __init__(self, cluster: Cluster, id: str, *words: str, place: int = 0, keyspace: str = "ledger",
                 ports: list[int] | None = None):
        self.port = 9379 + cluster.offset + place
        ports = ports or [n.redis_port for n in cluster.nodes]
        self.command = [*DIE_WITH_PARENT, binary(), "agent", "--keyspace", keyspace, "--ledger", id, "--listen", f"127.0.0.1:{self.port}",
                        "--members", ",".join(f"127.0.0.1:{port}" for port in ports), *cluster.command_flags, *words]
        self.start()

    def start(self, **env: str) -> None:
        self.process = subprocess.Popen(self.command, stdout=subprocess.PIPE, text=True, env={**os.environ, **env})
        self.said = self.process.stdout.readline()
        expect("4 members" in self.said, f"the agent knows the members: {self.said!r}")
        self.writer = self.said.split()[-1]

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def __enter__(self) -> "Agent":
        return self

    def __exit__(self, *_) -> None:
        self.kill()
