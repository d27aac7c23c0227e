#!/usr/bin/env python3
"""The commands that report what each consistency level costs and why a keyspace is unavailable: `price`, `why-unavailable` and
`explain`. tests/operations/guides runs the examples of docs/reference/consistency.md."""
import json
import os
import subprocess
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import guarantees
from lib.cluster import DIE_WITH_PARENT, LONG_ELECTION_TIMEOUT, LONG_REQUEST_TIMEOUT, Cluster, binary
from lib.proxy import Proxies, isolate
from lib.report import WATCHDOG, aim, expect, run_cases, wait_until

LEVELS = ("lease", "quorum", "follower", "stale:1000", "sequential", "session", "local")
FLAGS = ["--memory", "128MB", *LONG_REQUEST_TIMEOUT]
REFUSAL_MS = 500  # the deadline of requests that are expected to run into it


def quorate(*words, node=None):
    """Run to the end: (exit status, what it printed, what it complained)."""
    at = ["--node", f"127.0.0.1:{node.admin_port}"] if node else []
    done = subprocess.run(DIE_WITH_PARENT + [binary(), *words, *at], capture_output=True, text=True, timeout=WATCHDOG,
                          stdin=subprocess.DEVNULL, check=False)
    return done.returncode, done.stdout, done.stderr


def asked(*words, node):
    code, out, complaint = quorate(*words, "--json", node=node)
    expect(code == 0, f"quorate {' '.join(words)}: {code} {out} {complaint}")
    return json.loads(out)


def wait_for_refusal(node, name, *words):
    with node.client() as c:
        c.must("CLIENT", "DEADLINE", REFUSAL_MS)
        wait_until(lambda: getattr(c.call(*words), "name", "") == name, f"node {node.id} answers {' '.join(words)} with {name}")


def start(directory, nodes=3, flags=()):
    cluster = Cluster(directory, nodes, flags=[*FLAGS, *flags])
    cluster.start()
    for n in cluster.nodes:
        wait_until(lambda n=n: quorate("ks", "list", node=n)[0] == 0, f"node {n.id} has the map")
        wait_until(lambda n=n: quorate("why-unavailable", "default", node=n)[0] == 0, "the default keyspace is served")
    return cluster


# ---- the price ----

def price_tells_what_levels_cost(directory):
    with start(os.path.join(directory, "price"), flags=LONG_ELECTION_TIMEOUT) as cluster:
        code, out, _ = quorate("price", "default", node=cluster.node(2))
        expect(code == 0 and "not measured now" in out and "--probe sends such reads" in out, f"an unused keyspace: {out}")
        for n in cluster.nodes:
            with n.client() as c:
                for _ in range(50):
                    c.must("SET", "x", "1")
                    for level in LEVELS:
                        c.must("AT", level, "GET", "x")
        price = asked("price", "default", node=cluster.node(2))
        kinds = {k["kind"]: k for k in price["kinds"]}
        for name in ("write",) + tuple(level.partition(":")[0] for level in LEVELS):
            k = kinds[name]
            expect((k["by"], k["count"], k["answered"]) == ("doors", 150, 150), f"150 of {name} were asked: {k}")
            expect(0 <= k["p50-us"] <= k["p99-us"], f"{name}: {k}")
            aim(k["p99-us"] / 1e6, 2, f"p99 of {name} requests of a single client")
        # Nobody waits for a deadline: a state that a node has is read at once, also where it leads.
        aim(kinds["local"]["p99-us"] / 1e6, 0.005, "p99 of local reads of a single client")
        aim(kinds["local"]["p50-us"], kinds["write"]["p50-us"], "the median local read, at most the median write", unit="us")
        gap = kinds["lease"]["p50-us"] - kinds["local"]["p50-us"]
        expect(price["linearizable-minus-local-us"] == gap, f"the price is {gap}: {price}")
        expect(price["available"] and price["spare-nodes"] == 1, f"what it survives: {price}")
        expect(sorted(n["leads"] for n in price["nodes"]) == [0, 0, 1], f"who leads: {price['nodes']}")
        _, out, _ = quorate("price", "default", node=cluster.node(1))
        expect("E  else: a linearizable read costs" in out and "all reads of the last minute" in out, out)
        code, _, said = quorate("price", "nosuch", node=cluster.node(1))
        expect(code == 1 and "quorate ks list" in said, said)


def a_probe_reads_at_levels_that_nobody_uses(directory):
    with start(os.path.join(directory, "probe")) as cluster:
        with cluster.node(1).client() as c:
            for _ in range(20):
                c.must("GET", "x")
        code, out, complaint = quorate("price", "default", "--probe", "--json", node=cluster.node(3))
        expect(code == 0, f"{out}{complaint}")
        price = json.loads(out)
        kinds = {k["kind"]: k for k in price["kinds"]}
        expect(kinds["lease"]["by"] == "doors" and kinds["lease"]["count"] == 20, f"what is used is told as it is: {kinds['lease']}")
        for name in ("quorum", "follower", "stale", "sequential", "session", "local"):
            expect(kinds[name]["by"] == "probe" and kinds[name]["count"] >= 200, f"{name} was not probed: {kinds[name]}")
        expect(kinds["write"]["count"] == 0, "the probe writes")
        expect(price["linearizable-minus-local-us"] is not None, f"the probe measures both: {price}")
        with cluster.node(1).client() as c:
            expect(c.call("DBSIZE") == 0, "the probe left a key")


# ---- why not ----

def why_unavailable_says_what_is_missing_and_what_works(directory):
    with start(os.path.join(directory, "why")) as cluster:
        one, two, three = cluster.nodes

        def all_is_well():
            code, out, _ = quorate("why-unavailable", "default", node=one)
            return code == 0 and "nothing is wrong" in out and "3 of 3 nodes answer" in out
        wait_until(all_is_well, "all is well")
        three.kill9()

        def serves_without_three():
            code, out, _ = quorate("why-unavailable", "default", node=one)
            return code == 0 and "node 3 is down" in out and "works: everything" in out
        wait_until(serves_without_three, "two of three serve")
        two.pause()
        said = ["", ""]

        def is_told():
            said[:] = quorate("why-unavailable", "default", node=one)[:2]
            return said[0] == 1 and all(words in said[1] for words in (
                "no quorum: 1 of 3 members are healthy, 2 are needed", "node 3 is down", "node 2 hangs", "AT local", "-NOQUORUM", "start node 3 again",
                "resume node 2"))
        wait_until(is_told, lambda: f"it says why one of three is not available: {said}")
        with one.client() as c:  # what it says works does, and what does not is refused
            wait_for_refusal(one, "NOQUORUM", "GET", "x")
            expect(c.call("AT", "local", "GET", "x") is None, "a local read is answered")
        code, out, _ = quorate("price", "default", node=one)
        expect(code == 0 and "is unavailable now" in out, f"the price without a quorum: {out}")
        two.resume()
        three.start()
        wait_until(lambda: "nothing is wrong" in quorate("why-unavailable", "default", node=one)[1], "all is well again")
        code, _, said = quorate("why-unavailable", "nosuch", node=one)
        expect(code == 1 and "nosuch" in said, said)


def who_is_named_is_asked_alone(directory):
    with start(os.path.join(directory, "elsewhere")) as cluster:
        cluster.node(1).kill9()
        code, _, said = quorate("why-unavailable", "default", node=cluster.node(1))
        expect(code == 1 and "--node HOST:PORT" in said, f"who was named is asked alone: {said}")


def a_cut_network_is_told_from_dead_nodes(directory):
    """A proxy on each link between nodes does the cutting; the operator reaches all of them."""
    cluster = Cluster(os.path.join(directory, "cut"), 3, flags=FLAGS, extra_ports=6)
    net = Proxies(cluster)
    try:
        with cluster:
            cluster.start()
            one = cluster.node(1)
            wait_until(lambda: "nothing is wrong" in quorate("why-unavailable", "default", node=one)[1], "all is well")
            old = cluster.leader()
            others = [n for n in cluster.nodes if n is not old]
            isolate(net, old, others)

            def one_is_cut_off():
                code, out, _ = quorate("why-unavailable", "default", node=others[0])
                return code == 0 and f"node {old.id} is cut off" in out and "repair the network between nodes" in out
            wait_until(one_is_cut_off, "the majority's side serves, and the third is cut off")
            with old.client() as c:  # as `price` says of P: the minority's side refuses, and answers AT local
                wait_for_refusal(old, "NOQUORUM", "GET", "x")
                expect(c.call("AT", "local", "GET", "x") is None, "a local read is answered there")
            isolate(net, others[0], others[1:])

            def all_are_alone():
                code, out, _ = quorate("why-unavailable", "default", node=one)
                return code == 1 and all(f"between nodes {a} and {b}" in out for a, b in ((1, 2), (1, 3), (2, 3)))
            wait_until(all_are_alone, "three nodes that hear nobody are no quorum")
            net.heal()
            wait_until(lambda: "nothing is wrong" in quorate("why-unavailable", "default", node=one)[1], "all is well again")
    finally:
        net.close()


def metrics_count_by_keyspace_and_level(directory):
    with start(os.path.join(directory, "metrics")) as cluster:
        leader = cluster.leader()
        near = next(n for n in cluster.nodes if n is not leader)
        with near.client() as c:
            c.must("SET", "x", "1")
            for _ in range(10):
                c.must("AT", "local", "GET", "x")
        expect('quorate_requests_total{keyspace="default",kind="local"} 10\n' in near.metrics(), "ten local reads")
        expect(near.metric("reads_near_total") >= 10 and near.metric("gateway_near_total") >= 10, "they were answered near")
        aim(near.metric('request_seconds{keyspace="default",kind="local",quantile="0.99"}'), 0.1, "p99 of ten local reads by /metrics")
        near.kill9()
        with leader.client() as c:
            c.must("SET", "x", "2")
        wait_until(lambda: cluster.leader().metric("replication_lag_ms") > 200, "a member that is down falls behind")
        near.start()
        cluster.wait_ready()
        wait_until(lambda: cluster.leader().metric("replication_lag_ms") == 0, "and catches up")
        with near.client() as c:  # its log has the write a moment before its state has
            wait_until(lambda: c.call("AT", "local", "GET", "x") == b"2", "its state, too")
        for n in cluster.nodes:
            if n is not near:
                n.pause()
        wait_for_refusal(near, "STALE", "AT", "stale:50", "GET", "x")
        expect(near.metric("gateway_stale_total") >= 1, "it is counted")
        expect('kind="stale",error="STALE"}' in near.metrics(), "and named")


def explain_says_what_a_client_can_see(directory):
    with start(os.path.join(directory, "explain"), nodes=1) as cluster:
        code, out, _ = quorate("explain", "default", node=cluster.node(1))
        expect(code == 0 and "Protocol: Raft" in out and "an old value" in out, out)
        expect("There is no other replica" in out and "survives the loss" not in out, f"one node promises the survival of others: {out}")
        paragraphs = {p.splitlines()[0]: p for p in out.split("\n\n")}
        old, own = paragraphs["an old value"], paragraphs["a client misses its own write"]
        expect("can be seen: stale:MS, sequential, session, local" in old, old)
        expect("never:       lease, quorum, follower, sequential, session" in own, own)
        expect(all(p.count("\n    ") == 2 for p in (old, own)), "an example has two lines")
        code, _, said = quorate("explain", "nosuch", node=cluster.node(1))
        expect(code == 1 and "NOSUCH" in said, said)


CASES = [
    ("price tells what levels cost", price_tells_what_levels_cost),
    ("a probe reads at levels that nobody uses", a_probe_reads_at_levels_that_nobody_uses),
    ("why-unavailable says what is missing and what works", why_unavailable_says_what_is_missing_and_what_works),
    ("a cut network is told from dead nodes", a_cut_network_is_told_from_dead_nodes),
    ("who is named is asked alone", who_is_named_is_asked_alone),
    ("metrics count by keyspace and level", metrics_count_by_keyspace_and_level),
    ("explain says what a client can see", explain_says_what_a_client_can_see),
    *guarantees.CASES,
]


if __name__ == "__main__":
    run_cases("consistency", CASES)
