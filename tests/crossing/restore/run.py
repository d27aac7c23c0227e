#!/usr/bin/env python3
"""Whatever the random command stream of tests/crossing/differential leaves in a keyspace of any
configuration, a backup and a restore bring it into another cluster unchanged. Then the
cases of admin_port.py.

    tests/crossing/restore/run.py [--seed N]"""
import argparse
import contextlib
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
sys.path.insert(0, os.path.join(sys.path[0], "crossing/differential"))
import admin_port
from lib.cluster import LONG_ELECTION_TIMEOUT, LONG_REQUEST_TIMEOUT, Cluster
from lib.commands import Command, read_table
from lib.keyspaces import CONFIGURATIONS, Keyspace
from lib.report import Suite, expect, run
from pair import Side
from scenarios import SCENARIOS
from stream import KEYS, Stream

COMMANDS = 10_000 if os.environ.get("LONG") else 1000
PLACEMENT = ("id", "number", "lineage", "groups", "led", "changed")  # may differ in another cluster
FLAGS = ["--memory", "256MB", *LONG_REQUEST_TIMEOUT, *LONG_ELECTION_TIMEOUT]


def connect(keyspace: Keyspace):
    return contextlib.closing(Side(keyspace, keyspace.cluster.node(1), "tested", 2))


def describe(keyspace: Keyspace) -> dict:
    """The values and deadlines of its keys, its functions, and its settings."""
    settings = {name: value for name, value in keyspace.describe().items() if name not in PLACEMENT}
    with connect(keyspace) as side:
        state = side.read_state()
        side.client.must("SELECT", 1)  # MOVE and COPY write there
        state |= {f"{key} in database 1": value for key, value in side.read_state().items()}
        return state | {"functions": side.client.call("FUNCTION", "DUMP"), "settings": settings}


def fill(keyspace: Keyspace, table: dict[str, Command], seed: int) -> dict:
    calls = Stream(table, " ".join(SCENARIOS.values()), seed).batch(COMMANDS)
    with connect(keyspace) as side:
        side.pipeline([call for call in calls if not any(
            each.name in ("flushall", "flushdb", "swapdb") for each in call.walk())])
        expect(len(side.read_state()) > 3, f"the stream left {keyspace.name} almost empty")
        if keyspace.configuration.kind == "linearizable":
            # Entries that are deleted while they are pending, released or recorded.
            key, future = KEYS[0], 10**13
            for words in (("DEL", key), ("XADD", key, "1-1", "f", "v"),
                          ("XADD", key, f"{future}-0", "f", "v"),
                          ("XCFGSET", key, "IDMP-MAXSIZE", 200),
                          *(("XADD", key, "IDMP", "p", i % 150, "*", "f", "v") for i in range(160)),
                          ("XGROUP", "CREATE", key, "g", 0),
                          ("XREADGROUP", "GROUP", "g", "c", "STREAMS", key, ">"),
                          ("XNACK", key, "g", "FATAL", "IDS", 2, f"{future}-2", f"{future}-1"),
                          ("XDEL", key, "1-1", f"{future}-1")):
                side.client.must(*words)
    return describe(keyspace)


def body(suite: Suite) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    seed = parser.parse_args().seed
    backup = os.path.join(suite.dir, "backup")
    chosen = [c for c in CONFIGURATIONS if c.kind != "ledger"]  # see operations/backups
    with Cluster(os.path.join(suite.dir, "source"), 3, FLAGS) as source:
        source.start()
        with source.node(1).client() as client:
            table = read_table(client)
        states = [fill(Keyspace(source, c.name, c), table, seed + at)
                  for at, c in enumerate(chosen)]
        source.quorate("backup", backup)
        with suite.case("a rehearsal finds all configurations equal"):
            source.quorate("backup", "verify", backup, "--rehearse")
    with Cluster(os.path.join(suite.dir, "target"), 3, FLAGS) as target:
        target.start()
        target.quorate("restore", backup)
        for configuration, expected in zip(chosen, states, strict=True):
            with suite.case(f"{configuration.name} is restored as it was"):
                found = describe(Keyspace(target, configuration.name, configuration, exists=True))
                for key in sorted({*found, *expected}):
                    expect(found.get(key) == expected.get(key),
                           f"{key}\n  got      {found.get(key)}\n  expected {expected.get(key)}")
    for claim, case in admin_port.CASES:
        with suite.case(claim):
            case(suite.dir)


if __name__ == "__main__":
    run("restore", body)
