"""What level 3 adds to the metadata: the model, text settings, long names and listeners."""

from lib.cluster import Cluster, Node, run_limited
from lib.patience import administer
from lib.report import expect, wait_until

LONG_NAME = "n" * 249
ADDED = [
    ("ks", "create", "modelled", "model=redis"),
    ("ks", "set", "default", "description=shared"),
    ("ks", "create", LONG_NAME),
]


def on_every_node(cluster: Cluster, path: str) -> list[dict]:
    """The answers of all nodes, once they have the same map."""

    def agreed() -> list[dict] | None:
        answers = [node.ask(path) or {} for node in cluster.nodes]
        epochs = {answer.get("epoch") for answer in answers}
        return answers if len(epochs) == 1 and None not in epochs else None

    return wait_until(agreed, f"all nodes answer {path} at one epoch", every=0.1)


def keyspace_limit(node: Node) -> int:
    limits = wait_until(lambda: node.ask("/v1/limits"), "the node lists its limits")["limits"]
    return next(row["value"] for row in limits if row["name"] == "cluster.keyspaces")


def check_refused(cluster: Cluster, node: Node, wanted: str) -> None:
    """`node` runs the new program. The refusal is that of the metadata leader's program."""
    for words in ADDED:
        done = run_limited([cluster.binary, *words, "--node", f"{node.host}:{node.admin_port}"])
        expect(done.returncode and wanted in done.stderr, f"{words[-1]:.30}: {done.stderr}")
    for answer in on_every_node(cluster, "/v1/keyspaces"):
        names = {k["name"] for k in answer["keyspaces"]}
        texts = [k["description"] for k in answer["keyspaces"] if k.get("description")]
        expect(not texts and not names & {"modelled", LONG_NAME}, f"a node has {names}, {texts}")
    expect(keyspace_limit(node) == 1000, "the limit of keyspaces is that of level 2")


def check_accepted(cluster: Cluster) -> None:
    for words in ADDED:
        administer(cluster, *words)
    for answer in on_every_node(cluster, "/v1/keyspaces"):
        named = {k["name"]: k for k in answer["keyspaces"]}
        shown = (named[LONG_NAME]["model"], named["default"]["description"])
        expect(shown == ("redis", "shared"), f"a node shows {shown}")
    for row in on_every_node(cluster, "/v1/nodes")[0]["nodes"]:
        listeners = {item["protocol"]: item["address"] for item in row["listeners"]}
        listeners.pop("kafka", None)  # topics.py waits for it
        expect(listeners == {"redis": row["redis"], "admin": row["admin"]}, f"a node is {row}")
    expect(keyspace_limit(cluster.node(1)) == 10000, "the limit of keyspaces is that of level 3")
