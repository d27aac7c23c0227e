#!/usr/bin/env python3
"""Who is there, by gossip: a node that is killed, one that sleeps, one whose packets by UDP are lost. All others say so, the
advisory duties go to the oldest that is left, and the cluster's events are whole without the node that died."""
import argparse
import json
import os
import socket
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import Cluster, run_limited
from lib.report import expect, run, wait_until


def pairs(flat):
    return {flat[i].decode(): flat[i + 1] for i in range(0, len(flat), 2)}


def members(node):
    """Q.MEMBERS as a client gets it, members by id."""
    with node.client() as c:
        told = pairs(c.must("Q.MEMBERS"))
    told["members"] = {m["id"]: m for m in map(pairs, told["members"])}
    return told


def state(node, of):
    """None: it has not heard of that one."""
    member = members(node)["members"].get(of)
    return member and member["state"].decode()


def phi(node, of):
    return float(members(node)["members"][of]["phi"])


def events(cluster, node):
    printed = cluster.quorate("events", "--json") if node is None else json.dumps(node.ask("/v1/events"))
    return [(e["stamp"], e["node"], e["boot"], e["text"]) for e in json.loads(printed)["events"]]


def status(cluster):
    """What it prints, also during an election, when its exit code is not 0."""
    return run_limited([cluster.binary, "status", "--node", f"127.0.0.1:{cluster.node(1).admin_port}"]).stdout


def all_agree(cluster, holder):
    told = [members(n) for n in cluster.nodes if n.serving()]
    return all(t["duties"] == holder for t in told) and len({t["fence"] for t in told}) == 1


def killed(cluster):
    first, others = cluster.node(1), cluster.nodes[1:]
    wait_until(lambda: all_agree(cluster, 1), "the oldest has the duties")
    fence = members(first)["fence"]
    first.kill9()
    wait_until(lambda: all(state(n, 1) == "dead" for n in others), "gossip: all know that a killed node is dead", aim_seconds=10)
    wait_until(lambda: all(members(n)["oldest"] == 2 for n in others), "the next in age is the oldest")
    wait_until(lambda: all_agree(cluster, 2), "node 2 has the duties")
    expect(members(others[0])["fence"] > fence, "with a greater fence")
    wait_until(lambda: events(cluster, others[0]) == events(cluster, others[1]), "both have the same events")
    told = events(cluster, None)
    expect(told == sorted(told, key=lambda e: e[:3]), "in Lamport's order")
    expect(any(e[1] == 1 and "node starts" in e[3] for e in told), "those of the dead node among them")

    first.start()
    wait_until(lambda: first.is_ready() and all(state(n, 1) == "alive" for n in cluster.nodes), "it is back")
    wait_until(lambda: all_agree(cluster, 1), "and has the duties again")
    wait_until(lambda: events(cluster, first) == events(cluster, others[0]), "and all events")


def sleeps(cluster):
    third, others = cluster.node(3), cluster.nodes[:2]
    third.pause()
    wait_until(lambda: all(phi(n, 3) > 8 for n in others), "gossip: phi of a paused node is above 8", aim_seconds=4)
    third.resume()
    wait_until(lambda: all(phi(n, 3) < 3 and state(n, 3) == "alive" for n in others), "and is forgotten when it speaks")


def leaves(cluster):
    third, others = cluster.node(3), cluster.nodes[:2]
    third.terminate()
    wait_until(lambda: all(state(n, 3) == "left" for n in others), "gossip: a clean stop is announced", aim_seconds=2)
    third.start()
    wait_until(lambda: all(state(n, 3) == "alive" for n in others), "it is back")


def without_packets(suite):
    """Somebody else has the port of node 2 by UDP, and reads nothing there."""
    cluster = Cluster(os.path.join(suite.dir, "blocked"))
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as taken, cluster:
        taken.bind(("127.0.0.1", cluster.node(2).peer_port))
        cluster.start()
        wait_until(lambda: all(state(n, m.id) == "alive" for n in cluster.nodes for m in cluster.nodes), "all are there")
        wait_until(lambda: "allow UDP traffic to port" in status(cluster), "status says what is lost")
        wait_until(lambda: all(state(n, 2) == "alive" for n in cluster.nodes), "gossip: a node without UDP counts as alive", aim_seconds=0.5)
        expect(cluster.node(2).log().count("UDP is unavailable") == 1, "its log says so once")
        cluster.node(2).kill9()
        wait_until(lambda: all(state(n, 2) == "dead" for n in (cluster.node(1), cluster.node(3))), "until it is")


def main():
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--short", action="store_true")
    words.parse_args()

    def body(suite):
        with Cluster(os.path.join(suite.dir, "cluster")) as cluster:
            cluster.start()
            with suite.case("who is killed is dead for all, and its duties and events are with the others"):
                killed(cluster)
            with suite.case("who sleeps is passed by"):
                sleeps(cluster)
            with suite.case("who stops cleanly is suspected by nobody"):
                leaves(cluster)
        with suite.case("where packets by UDP are lost, the connections carry the gossip"):
            without_packets(suite)

    run("gossip", body)


if __name__ == "__main__":
    main()
