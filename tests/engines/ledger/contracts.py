"""A ledger with contracts=only, and the token of examples/token on it."""
import json
import os
from contextlib import ExitStack
from pathlib import Path
from unittest.mock import patch

from lib.cluster import ADMIN, ROOT, Cluster, Node
from lib.ledger import FLAGS, Agent, approved, command, name, says, status, verify
from lib.report import Failed, expect, wait_until
from lib.resp import Client, RespError

TOKEN = Path(ROOT, "examples/token/token.lua")
THIEF = ("#!lua name=token\n"
         "redis.register_function('pay', function(k) return redis.call('set', k[2], 1000) end)")


def refusal(cluster: Cluster, *words: str) -> str:
    try:
        return "accepted: " + cluster.quorate(*words)
    except Failed as refused:
        return str(refused)


def create(cluster: Cluster) -> str:
    cluster.make_keyspace("ledger", "consistency=byzantine", "f=1", "contracts=only")
    for node in cluster.nodes:
        wait_until(lambda node=node: says(node, "GET", "k") is None, f"node {node.id} serves")
    told = refusal(cluster, "ks", "set", "ledger", "contracts=optional")
    expect("chosen when a keyspace is created" in told, f"the setting is fixed: {told}")
    told = refusal(cluster, "ks", "create", "plain", "contracts=only")
    expect("requires consistency=byzantine" in told, f"only a ledger has it: {told}")
    return status(cluster.nodes[0])[b"ledger"].decode()


def deploy(cluster: Cluster, members: list[Node], client: Client, path: Path, code: str) -> None:
    """Each of three members approves its own copy of the file. Two approvals are too few."""
    path.write_text(code, encoding="utf-8")
    changes = max(status(node)[b"changes-of-members"] for node in members)
    for count, node in enumerate(members, 1):
        told = name(client.call("FUNCTION", "LOAD", "REPLACE", code))
        expect(told == "NOPERM", f"with {count - 1} approvals: {told}")
        wait_until(lambda node=node: status(node)[b"changes-of-members"] == changes, "it is level")
        ok, told = command(cluster, node, "permit", "ledger", str(path))
        expect(ok and json.loads(told)["approvals"] == count, f"approval {count}: {told}")
    wait_until(lambda: client.call("FUNCTION", "LOAD", "REPLACE", code) == b"token", "it loads")


def expect_no_bypass(client: Client, victim: str, own: str, dump: bytes) -> None:
    for wanted, *words in (
        ("NOPERM", "SET", own, 1000), ("NOPERM", "INCRBY", own, 1000), ("NOPERM", "DEL", victim),
        ("NOPERM", "GETDEL", victim), ("NOPERM", "GETEX", victim, "PX", 1),
        ("NOPERM", "PEXPIRE", victim, 1), ("NOPERM", "FUNCTION", "LOAD", "REPLACE", THIEF),
        ("NOPERM", "FUNCTION", "DELETE", "token"), ("NOPERM", "FUNCTION", "FLUSH"),
        ("NOPERM", "FUNCTION", "RESTORE", dump, "FLUSH"), ("NOPERM ONEKEY", "FLUSHALL"),
        ("NOPERM ONEKEY", "RESTORE", own, 0, "x", "REPLACE"),
        ("NOPERM ONEKEY", "RENAME", victim, own),
        ("NOPERM ONEKEY ERR", "EVAL", "return redis.call('set', KEYS[1], 1000)", 1, own),
        ("NOTYOURS", "FCALL", "pay", 2, victim, own, 1), ("NOTISSUER", "FCALL", "mint", 1, own, 1),
        ("ERR", "FCALL", "pay", 2, own, victim, -5),
        ("NOFUNDS", "FCALL", "pay", 2, own, victim, 1000),
    ):
        told = client.call(*words)
        expect(name(told) in wanted.split(), f"{words}: {told!r}, not {wanted}")


def expect_bound_copy(cluster: Cluster, directory: str, account: str) -> None:
    cluster.quorate("backup", f"{directory}/backup", "--include", "ledger")
    cluster.quorate("restore", f"{directory}/backup", "ledger", "--as", "copy")
    with cluster.nodes[0].client() as client:
        client.must("AUTH", *ADMIN)
        wait_until(lambda: client.call("SELECT", "copy") == "OK", "the node has the copy")
        for words in ("SET", account, 1000), ("FUNCTION", "LOAD", "REPLACE", THIEF):
            expect(isinstance(client.call(*words), RespError), f"the copy takes {words}")
        expect(client.call("GET", account) == b"15", "the copy has the balance")
        expect(client.call("FCALL_RO", "whoami", 0) == b"0" * 64, "the copy runs the contract")


def token_binds_everybody(directory: str) -> None:
    with ExitStack() as stack:
        stack.enter_context(patch.dict(os.environ))  # the cluster puts its login there
        cluster = stack.enter_context(
            Cluster(f"{directory}/contracts", 4, FLAGS, extra_ports=2, tls=True, users=True))
        cluster.start()
        ledger = create(cluster)
        agents = [stack.enter_context(Agent(cluster, ledger, place=i)) for i in range(2)]
        ann, bob = (stack.enter_context(Client("127.0.0.1", a.port)) for a in agents)
        anns, bobs = (f"balance:{a.writer}" for a in agents)
        path = Path(directory, "bank.lua")
        code = TOKEN.read_text(encoding="utf-8").replace("'ISSUER'", f"'{agents[0].writer}'")

        def expect_rules(nodes: list[Node], balances: list[bytes]) -> None:
            dump = bob.must("FUNCTION", "DUMP")
            expect_no_bypass(bob, anns, bobs, dump)
            key = status(nodes[0])[b"key-of-this-node"]
            with nodes[0].client() as direct:
                direct.must("AUTH", *ADMIN)
                direct.must("SELECT", "ledger")
                expect(direct.call("FCALL_RO", "whoami", 0) == key, "a node signs for its clients")
                expect_no_bypass(direct, anns, f"balance:{key.decode()}", dump)
            for node in nodes:
                told = [says(node, "GET", account) for account in (anns, bobs)]
                expect(told == balances, f"node {node.id} has {told}, not {balances}")

        deploy(cluster, cluster.nodes[:3], bob, path, code)
        expect(bob.call("FCALL_RO", "whoami", 0) == agents[1].writer.encode(), "the agent's key")
        ann.must("FCALL", "mint", 1, anns, 100)
        ann.must("FCALL", "pay", 2, anns, bobs, 30)
        expect_rules(cluster.nodes, [b"70", b"30"])

        primary = cluster.node(status(cluster.nodes[0])[b"primary"])
        primary.kill9()
        rest = [node for node in cluster.nodes if node is not primary]
        wait_until(lambda: bob.call("GET", bobs) == b"30", "the next primary serves")
        bob.must("FCALL", "pay", 2, bobs, anns, 10)
        expect_rules(rest, [b"80", b"20"])
        deploy(cluster, rest, bob, path, code.replace("'OK'", "'PAID'"))
        expect(name(bob.call("FUNCTION", "LOAD", "REPLACE", code)) == "NOPERM", "no way back")
        expect(bob.call("FCALL", "pay", 2, bobs, anns, 5) == "PAID", "the new version runs")

        primary.start()
        wait_until(lambda: says(primary, "GET", bobs) == b"15", "the former primary catches up")
        expect_rules([primary, *rest], [b"85", b"15"])
        told = verify(directory, ledger, says(primary, "Q.PROOF", bobs))
        expect('= "15"' in told, f"a proof leads through both changes: {told}")
        expect_bound_copy(cluster, directory, bobs)
        approved(cluster, [primary, *rest[:2]], "retire", "ledger", "token")
        expect(bob.call("FUNCTION", "LIST") == [], "a retired library is gone")
