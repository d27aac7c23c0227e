#!/usr/bin/env python3
"""Observers, preferred leaders, confined keyspaces and hot keys, with TLS and users.
Words select cases."""
import json
import os
import re
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import failures
import residency
from common import (
    FLAGS,
    FRA,
    NYC,
    connect,
    equal,
    files_with,
    groups,
    nodes_of,
    refusal,
    set_all,
    started,
    wait_for_members,
    wait_for_own_copy,
    with_tls,
)

from lib import s3 as s3_tests
from lib.cluster import LONG_ELECTION_TIMEOUT, Cluster, http_get
from lib.patience import administer
from lib.proxy import Proxies, isolate
from lib.report import expect, in_own_directory, run, wait_until

ONE_WAY_S = 0.025


def stopped_observers(directory):
    with started(with_tls(directory, 5)) as cluster:
        cluster.make_keyspace("shop", "observers=nyc:2")
        [group] = wait_for_members(cluster, "shop", FRA, 2)
        expect(re.search(r"\(4\) \(5\)|\(5\) \(4\)", cluster.quorate("status")), "status has them")
        expect("voter" in refusal(cluster, "group", "transfer", str(group["id"]), "to=4"),
               "an observer never leads")
        client = connect(cluster.node(1))
        set_all(client, "first")
        wait_for_own_copy(cluster.node(4), b"first")
        equal([client.call("WAIT", 2, 0), client.call("WAIT", 4, 200)], [2, 2])

        administer(cluster, "group", "split", str(group["id"]))
        wait_for_members(cluster, "shop", FRA, 2, count=2)
        for number in NYC:
            cluster.node(number).kill9()
        set_all(client, "second")
        administer(cluster, "group", "merge", str(group["id"]))
        wait_for_members(cluster, "shop", FRA, 2)
        cluster.node(3).kill9()
        set_all(client, "third")
        cluster.start()
        for number in NYC:
            wait_for_own_copy(cluster.node(number), b"third")

        for number in (2, 3):
            cluster.node(number).kill9()
        client.must("CLIENT", "DEADLINE", 1000)
        expect(client.call("SET", "k0", "lost").name in ("NOQUORUM", "UNKNOWN"), "no quorum")
        wait_until(lambda: getattr(client.call("GET", "k0"), "name", "") == "NOQUORUM", "no lease")


def absent_observer(directory):
    limits = ["--log-keep", "8MB", "--wal-segment", "4MB", "--value-max", "256KB"]
    with started(with_tls(directory, 5, limits)) as cluster:
        cluster.make_keyspace("shop", "replicas=1", "observers=nyc:1")
        wait_until(lambda: nodes_of(g := groups(cluster)[0], "observer") and not g["operation"],
                   "the observer is there")
        [group] = groups(cluster)
        [voter], [observer] = nodes_of(group, "voter"), nodes_of(group, "observer")
        cluster.node(observer).kill9()
        client = connect(cluster.node(voter))
        for _ in range(30):
            set_all(client, "x" * 65536)  # 200 MB in all, more than the node's memory
        set_all(client, "last")
        wait_until(lambda: cluster.node(voter).ask("/v1/local")["log-bytes"] <= 64 << 20,
                   "the log is truncated")
        expect("holds no voter" in refusal(cluster, "group", "move", str(group["id"]),
                                           f"from={voter}", f"to={9 - observer}"), "none in nyc")
        target = min(FRA - {voter})
        administer(cluster, "group", "move", str(group["id"]), f"from={voter}", f"to={target}")
        wait_until(lambda: voter not in nodes_of(groups(cluster)[0], "voter"), "the voter moves")
        cluster.start()
        wait_for_own_copy(cluster.node(observer), b"last")


def distant_reads(directory):
    cluster = Cluster(directory, 5, FLAGS + LONG_ELECTION_TIMEOUT, extra_ports=20)
    net = Proxies(cluster)
    for (a, b), proxy in net.pairs.items():
        proxy.delay = ONE_WAY_S * ((a in FRA) != (b in FRA))
    with started(cluster):
        cluster.make_keyspace("shop", "observers=nyc:1")
        [group] = wait_for_members(cluster, "shop", FRA, 1)
        [number] = nodes_of(group, "observer")
        observer, neighbour = cluster.node(number), cluster.node(9 - number)
        set_all(connect(cluster.node(1)), "v")
        clients = [connect(observer), connect(neighbour)]

        def read_all():
            return [c.call("AT", "stale:600000", "GET", f"k{n}")
                    for c in clients for n in range(100)]

        def counters():
            return (observer.metric("gateway_forwarded_total"), observer.metric("reads_near_total"))

        def stays_in_region():
            before = counters()
            return read_all() == [b"v"] * 200 and counters() == (before[0], before[1] + 200)
        wait_until(stays_in_region, "the observer answers its own reads and its neighbour's")
        for node in (observer, neighbour):
            isolate(net, node, [cluster.node(n) for n in FRA])
        equal(read_all(), [b"v"] * 200)
        clients[0].must("CLIENT", "DEADLINE", 1000)
        wait_until(lambda: getattr(clients[0].call("AT", "stale:100", "GET", "k0"), "name", "")
                   == "STALE", "a state above the bound is refused")
    net.close()


def leaders(directory):
    def are_led_by(nodes):
        return all(g["leader-node"] in nodes for g in groups(cluster))
    with started(with_tls(directory, 4), far="ams") as cluster:
        cluster.make_keyspace("shop", "partitions=hash:4", "datacentres=fra")
        client = connect(cluster.node(1))
        set_all(client, "v")
        administer(cluster, "ks", "set", "shop", "datacentres=fra,ams", "leaders=ams")
        wait_until(lambda: are_led_by({4}), "a voter moves to ams, and leads")
        cluster.node(4).kill9()
        set_all(client, "w")
        wait_until(lambda: are_led_by(FRA), "the others lead")
        cluster.node(4).start()
        wait_until(lambda: are_led_by({4}), "ams leads again")
        administer(cluster, "ks", "set", "shop", "leaders=fra")
        wait_until(lambda: are_led_by(FRA), "fra leads")


def confinement(directory):
    secret, kinds = b"stays-in-frankfurt", {"shop": ["leaders=fra"], "cells": ["leader=none"],
                                            "carts": ["consistency=eventual", "sloppy=on"]}
    with started(s3_tests.S3Cluster(directory, 4, tls=True)) as cluster:
        expect("datacentre ams" in refusal(cluster, "ks", "create", "x", "datacentres=ams"), "typo")
        administer(cluster, "settings", "replace-after=10")
        for name, settings in kinds.items():
            cluster.make_keyspace(name, "datacentres=fra", *settings)
        cluster.key = cluster.add_user("bob", "role=admin")
        bucket = cluster.bucket("photos", "datacentres=fra")
        cluster.s3().put_object(Bucket=bucket, Key="large", Body=secret * 100_000)
        [group] = wait_for_members(cluster, "shop", FRA, 0)
        expect("outside datacentres=fra" in refusal(
            cluster, "group", "move", str(group["id"]), "from=1", "to=4"), "a move is refused")
        expect("join a node there" in refusal(cluster, "node", "drain", "1"), "a drain is refused")

        cluster.node(3).kill9()
        wait_until(lambda: "join a node there" in cluster.quorate("status"), "status says why",
                   every=1)
        for name in kinds:
            client = connect(cluster.node(4), name)
            wait_until(lambda c=client: c.call("SET", "k", secret) == "OK", f"{name} takes a write")
        equal(files_with(cluster.node(4), secret), [])
        expect(files_with(cluster.node(1), secret), "the search finds the text where it is")
        equal(cluster.node(4).ask("/v1/local")["groups"], [])

        cluster.start()
        backup = os.path.join(directory, "backup")
        cluster.quorate("backup", backup)
        administer(cluster, "ks", "drop", "shop")
        administer(cluster, "ks", "create", "shop")
        expect("without the backup's datacentres=fra" in refusal(
            cluster, "restore", backup, "shop"), "a restore does not drop the rule silently")
        for name in ("shop", bucket):
            administer(cluster, "ks", "drop", name)
            cluster.quorate("restore", backup, name)
            equal(cluster.ask(f"/v1/keyspaces/{name}")["keyspace"]["datacentres"], "fra")
        equal(connect(cluster.node(4)).call("GET", "k"), secret)
        equal(s3_tests.read(cluster.s3(), bucket, "large"), secret * 100_000)
        equal(files_with(cluster.node(4), secret), [])


def hot_keys(directory):
    """Nodes 2 and 3 have the load, and node 1 is asked."""
    with started(with_tls(directory, 3)) as cluster:
        expect("HOT KEY" not in cluster.quorate("status"), "an idle cluster has none")
        clients = [connect(node, "default") for node in cluster.nodes[1:]]
        load = [words for n in range(1000)
                for words in (("GET", f"cold:{n}"), ("AT", "local", "GET", b"hot\x1b\xff"))]

        def listed():
            for client in clients:
                client.pipeline(load)
            return json.loads(cluster.quorate("status", "--json"))["hot-keys"]
        [row] = wait_until(listed, "a hot key", every=0)
        equal((row["keyspace"], row["key"]), ("default", r'"hot\u001b\xff"'))
        wait_until(lambda: listed() and re.search(r"\n\"hot\S+ +default +0 +\S+/s\n",
                                                  cluster.quorate("status")), "the table", every=0)
        expect(listed() and cluster.node(1).ask("/v1/hot-keys") == {"hot-keys": []}, "none its own")
        relayed = http_get("127.0.0.1", cluster.node(1).admin_port,
                           "/v1/nodes/2/relay?path=hot-keys", tls=cluster.tls)
        equal(relayed[0], 400)  # the answer between nodes has every name


CASES = [
    ("with all observers stopped, writes and a merge go on; observers make no quorum",
     stopped_observers),
    ("an absent observer holds up neither the log nor a move", absent_observer),
    ("50 ms from the voters, stale reads stay in the observer's region", distant_reads),
    ("leaders follow leaders=, and others lead while that datacentre is down", leaders),
    ("no replica, hint or fragment leaves its datacentres, also after a restore", confinement),
    ("status lists a hot key among cold ones, with its bytes escaped", hot_keys),
    *failures.CASES,
    *residency.CASES,
]


def body(suite):
    for claim, case in suite.selected(CASES):
        with suite.case(claim):
            in_own_directory(case)(suite.dir)


if __name__ == "__main__":
    run("regions", body)
