#!/usr/bin/env python3
"""Members of a ledger come and go by its own word: a lost disk, a new machine; and clients of nodes that are no members. Ends with
`N passed, N failed, N skipped`."""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import Cluster
from lib.ledger import FLAGS, Agent, command, open_ledger, replace, says, status
from lib.patience import administer
from lib.report import Suite, expect, run, wait_until
from lib.resp import Client


def a_lost_disk(suite: Suite) -> None:
    with Cluster(os.path.join(suite.dir, "disk"), 4, flags=FLAGS) as cluster:
        cluster.start()
        open_ledger(cluster)
        a, b, c, d = cluster.nodes
        for i in range(50):
            expect(says(a, "INCR", "n") == i + 1, "counted")
        c.kill9()
        c.wipe()
        c.start()
        wait_until(lambda: says(c, "GET", "n") == b"50", "its clients are served by the others")
        ok, told = command(cluster, a, "propose", "ledger", "2", "1")
        expect(not ok and "member already" in told, f"who is a member does not come: {told}")
        replace(cluster, [a, b, d], 3, 3)
        expect(says(a, "INCR", "n") == 51, "the ledger goes on")
        a.kill9()  # from now on the new one is needed
        wait_until(lambda: says(c, "SET", "m", "1") == "OK", "it counts")
        expect(says(b, "GET", "n") == b"51" and says(c, "GET", "n") == b"51", "and has all")
        a.start()
        for n in cluster.nodes:
            n.kill9()
        cluster.start()
        for n in cluster.nodes:
            wait_until(lambda n=n: says(n, "GET", "n") == b"51", f"node {n.id} serves after a power cut")


def a_new_machine(suite: Suite) -> None:
    with Cluster(os.path.join(suite.dir, "machine"), 4, flags=FLAGS, extra_ports=1) as cluster:
        cluster.start()
        id = open_ledger(cluster)
        a, b, c, d = cluster.nodes
        e = cluster.add_node()
        e.start()
        wait_until(e.is_ready, "a node has joined")
        wait_until(lambda: says(e, "SET", "k", "1") == "OK", "who is no member takes writes")
        expect(says(a, "GET", "k") == b"1" and says(e, "INCR", "k") == 2 and says(e, "GET", "k") == b"2", "and reads")
        told = says(e, "Q.EXPLAIN", "GET", "k")
        expect(dict(zip(told[::2], told[1::2])).get(b"trusts") == b"node 5", f"whom its client believes: {told}")
        agent = Agent(cluster, id)  # it knows the new node's address, too
        cluster.drain(4)
        wait_until(lambda: b"node 5" in status(a).get(b"would-be-members", b""), "it has a replica")
        wait_until(lambda: says(e, "Q.LEDGER", "MEMBERS").startswith(b"QRTPROOF"), "it has a state that the old members signed")
        replace(cluster, [a, b, c], 4, 5)
        expect(says(e, "Q.LEDGER", "MEMBERS").startswith(b"QRTPROOF"), "the new member proves the change at once")

        def is_moved() -> bool:
            told = cluster.ask("/v1/groups?keyspace=ledger")
            return bool(told) and sorted(m["node"] for m in told["groups"][0]["members"]) == [1, 2, 3, 5]
        wait_until(is_moved, "the map follows")
        a.kill9()
        wait_until(lambda: says(e, "INCR", "k") == 3, "the new member counts")
        with agent, Client("127.0.0.1", agent.port) as client:
            expect(client.call("GET", "k") == b"3", "an agent believes it and one more")
        told = says(d, "GET", "k")
        expect(told == b"3", f"the old one's clients are served by the others: {told!r}")

        a.start()
        cluster.wait_ready()
        administer(cluster, "node", "undrain", "4")
        cluster.drain(5)
        wait_until(lambda: b"node 4" in status(b).get(b"would-be-members", b""), "the former member has a replica again")
        replace(cluster, [b, c, a], 5, 4)
        a.kill9()
        wait_until(lambda: says(d, "SET", "k", "4") == "OK", "the former member counts again")


def body(suite: Suite) -> None:
    with suite.case("a member that lost its disk comes back with a new key, when the others approve"):
        a_lost_disk(suite)
    with suite.case("a new machine takes the place of a drained one; nodes without a replica serve clients, too"):
        a_new_machine(suite)


if __name__ == "__main__":
    run("members", body)
