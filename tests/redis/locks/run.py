#!/usr/bin/env python3
"""A lock made of redis-py's SET IFEQ and DELEX (holders.py) has one holder at a time through a
kill -9, on a cluster with TLS and users, in each kind of linearizable keyspace."""

import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
from lib.cluster import DIE_WITH_PARENT
from lib.keyspaces import CONFIGURATIONS, Keyspace
from lib.namespaces import INSIDE, in_namespaces
from lib.report import Skip, expect, run, wait_until
from lib.secured import SecuredCluster

HERE = os.path.dirname(os.path.abspath(__file__))
KINDS = ("single", "registers", "ledger")


def victim_of(keyspace):
    """The leader of its partition; without leaders, a node that a holder uses."""
    if keyspace.configuration.kind != "linearizable":
        return keyspace.cluster.node(1)
    leader = wait_until(lambda: keyspace.groups()[0]["leader-node"], "the keyspace has a leader")
    return keyspace.cluster.node(leader)


def count_through_a_kill(cluster, keyspace):
    words = [sys.executable, f"{HERE}/holders.py", cluster.authority.ca, "app",
             cluster.password("app")]
    words += [str(keyspace.number), *map(cluster.redis_address, cluster.nodes)]
    with subprocess.Popen(
        DIE_WITH_PARENT + words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as program:

        def expect_progress():
            line = program.stdout.readline()
            expect(line == "counted\n", f"the holders say: {line!r}")

        try:
            expect_progress()
            victim = victim_of(keyspace)
            victim.kill9()
            for _ in range(3):
                expect_progress()
            program.stdin.close()
            _, increments, counter, faults = program.stdout.read().splitlines()[-1].split()
        finally:
            program.kill()
    victim.start()
    cluster.wait_ready()
    expect(faults == "0", f"{faults} holders failed")
    expect(increments == counter, f"{increments} increments, and the counter is {counter}")


def body(suite):
    if not os.environ.get(INSIDE):
        os.rmdir(suite.dir)  # the script begins anew
    if why_not := in_namespaces("net"):
        os.mkdir(suite.dir)
        raise Skip(why_not)
    with SecuredCluster(os.path.join(suite.dir, "cluster"), 4) as cluster:
        cluster.start()
        cluster.add_user("app", "~app:*", "+@string", "+@connection")
        for configuration in (c for c in CONFIGURATIONS if c.name in KINDS):
            with suite.case(f"one holder at a time, and no increment lost: {configuration.name}"):
                keyspace = Keyspace(cluster, configuration.name, configuration)
                count_through_a_kill(cluster, keyspace)


if __name__ == "__main__":
    run("locks", body)
