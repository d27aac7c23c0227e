#!/usr/bin/env python3
"""One random command stream gives the same replies, state and key events on every configuration
as on one partition, unless docs/reference/redis.md lists a refusal.
tests/README.md describes the parts.

    tests/crossing/differential/run.py [--seed N] [--rounds N] [CONFIGURATION...]"""
import argparse
import contextlib
import os
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.balancer import Proxy, free_port
from lib.cluster import LONG_ELECTION_TIMEOUT, LONG_REQUEST_TIMEOUT, Cluster, Node
from lib.commands import Command, read_table, select
from lib.keyspaces import CONFIGURATIONS, Configuration, Keyspace
from lib.patience import administer
from lib.refusals import Refusal, Refusals
from lib.report import Suite, expect, run, wait_until
from lib.resp import Client
from pair import Difference, Pair, Side, UnknownOutcome
from scenarios import SCENARIOS
from stream import LEFT_OUT, Stream

BATCH = 50  # commands of one pipeline; a round is a batch and a scenario
ROUNDS = len(SCENARIOS) * (20 if os.environ.get("LONG") else 1)
PROXIED = [c.name for c in CONFIGURATIONS] if os.environ.get("LONG") else ["hash"]
FLAGS = ["--memory", "256MB", *LONG_REQUEST_TIMEOUT]
TESTED_FLAGS = [*FLAGS, *LONG_ELECTION_TIMEOUT, "--trusted-proxies", "127.0.0.1"]


@dataclass
class Findings:
    """Of one configuration."""
    differences: list[str] = field(default_factory=list)
    compared: int = 0
    succeeded: set[str] = field(default_factory=set)
    refused: set[Refusal] = field(default_factory=set)


@dataclass(frozen=True)
class ProxyEntry:
    """Stands in for a node. The route hashes the client's address, so that all connections of a
    scenario reach one node, whose client ids they use."""
    port: int
    id: str = "behind the proxy"

    def client(self) -> Client:
        return Client("127.0.0.1", self.port)


def entry_nodes(keyspace: Keyspace) -> dict[str, Node]:
    """By their role in the first partition. Without a leader, the first two are two replicas."""
    group = wait_until(lambda: next((g for g in keyspace.groups()[:1] if g["leader-node"]
                                     and not g["operation"]), None), "a leader", every=0.2)
    cluster, members = keyspace.cluster, {member["node"] for member in group["members"]}
    return {"the leader": cluster.node(group["leader-node"]),
            "a follower": cluster.node(min(members - {group["leader-node"]})),
            "a node without a replica": next(n for n in cluster.nodes if n.id not in members)}


@contextlib.contextmanager
def open_pair(tested: Keyspace, node: Node | ProxyEntry, reference: Keyspace, protocol: int):
    with (contextlib.closing(Side(tested, node, "tested", protocol)) as one,
          contextlib.closing(Side(reference, reference.cluster.node(1), "reference",
                                  protocol)) as other):
        pair = Pair(one, other)
        pair.reset()
        yield pair


def run_stream(pair: Pair, stream: Stream, rounds: int) -> list[Difference]:
    """After a difference the stream goes on from an empty state. It reports one of each kind."""
    differences: dict[str, Difference] = {}
    scenarios = []
    pair.listen()
    for _ in range(rounds):
        scenarios = scenarios or stream.random.sample(list(SCENARIOS), len(SCENARIOS))
        for part in (lambda p, s: p.run(*s.batch(BATCH)), scenarios.pop()):
            try:
                part(pair, stream)
                pair.compare_state()
            except Difference as difference:
                differences.setdefault(difference.kind, difference)
                pair.reset()
            except UnknownOutcome:
                pair.reset()
    expect(pair.transient < pair.compared / 4, f"{pair.transient} requests were not served")
    return list(differences.values())


def outdated_entries(pair: Pair) -> list[str]:
    outdated = []
    for known in pair.known:
        transient = pair.transient
        with contextlib.suppress(Difference, UnknownOutcome):
            pair.run_all(*known.example)
            if pair.transient == transient:
                outdated.append(f"known.py lists what no longer differs: {known.what}")
        pair.reset()
    return outdated


def check(configuration: Configuration, cluster: Cluster, single: Cluster, proxy: ProxyEntry,
          table: dict[str, Command], options: argparse.Namespace) -> Findings:
    """Each entry node gets another seed, and the seed chooses RESP2 or RESP3."""
    tested = Keyspace(cluster, configuration.name, configuration)
    reference = Keyspace(single, configuration.name, CONFIGURATIONS[0], "replicas=1",
                         "durability=memory", "--accept-risk")
    if configuration.kind == "linearizable":
        administer(cluster, "topic", "create", configuration.name, "partitions=1")
    findings = Findings()
    entries = entry_nodes(tested) | ({"the proxy": proxy} if configuration.name in PROXIED else {})
    for seed, (role, node) in enumerate(entries.items(), options.seed):
        with open_pair(tested, node, reference, 2 + seed % 2) as pair:
            stream = Stream(table, " ".join(SCENARIOS.values()), seed)
            findings.differences += [f"through {role}, seed {seed}: {difference}"
                                     for difference in run_stream(pair, stream, options.rounds)]
            findings.compared += pair.compared
            findings.succeeded |= pair.succeeded
            findings.refused |= pair.refused
    with open_pair(tested, node, reference, 2) as pair:
        findings.differences += outdated_entries(pair)
    return findings


def check_coverage(suite: Suite, table: dict[str, Command], findings: list[Findings]) -> None:
    with suite.case("each command succeeded in the stream, or is left out with a reason"):
        missing = set(table).difference(select(table, " ".join(LEFT_OUT.values())),
                                        *(each.succeeded for each in findings))
        expect(not missing, f"never succeeded: {sorted(missing)}")
    with suite.case("each refusal that the manual lists occurred"):
        rows = {row for configuration in CONFIGURATIONS for row in Refusals(configuration).rows}
        missing = rows.difference(*(each.refused for each in findings))
        expect(not missing, f"never seen: {[(row.kinds, row.when, row.error) for row in missing]}")


def body(suite: Suite) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="CONFIGURATION")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=ROUNDS)
    options = parser.parse_args()
    chosen = [c for c in CONFIGURATIONS if c.name in options.names or not options.names]
    expect(len(chosen) >= len(options.names), f"there are: {[c.name for c in CONFIGURATIONS]}")
    findings = []
    with (ThreadPoolExecutor(len(chosen)) as pool,  # it ends last: its threads end with the nodes
          Cluster(os.path.join(suite.dir, "tested"), 5, TESTED_FLAGS) as cluster,
          Cluster(os.path.join(suite.dir, "reference"), 1, FLAGS) as single,
          contextlib.ExitStack() as stack):
        single.start()
        cluster.start()
        administer(cluster, "rebalance", "pause")  # a change of leader may lose key events
        with single.node(1).client() as client:
            table = read_table(client)
        proxy = ProxyEntry(free_port(cluster))
        route = f"127.0.0.1:{proxy.port}=quorate-redis,balance=hash:client"
        stack.enter_context(Proxy(cluster, "--resp", route)).wait_backends(len(cluster.nodes))
        checks = [pool.submit(check, each, cluster, single, proxy, table, options)
                  for each in chosen]
        for configuration, result in zip(chosen, checks, strict=True):
            with suite.case(f"{configuration.name} answers as one partition does"):
                findings.append(result.result())
                suite.say(f"{findings[-1].compared} replies compared")
                expect(not findings[-1].differences, "\n    ".join(findings[-1].differences))
    if not options.names and options.rounds >= len(SCENARIOS):
        check_coverage(suite, table, findings)


if __name__ == "__main__":
    run("differential", body)
