#!/usr/bin/env python3
"""Sentinel's discovery protocol on three nodes.
tests/redis/libraries has five libraries in this mode."""

import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import redis.sentinel
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.report import WATCHDOG, expect, run, wait_until
from lib.resp import Client, RespError
from lib.tls import Authority

FLAGS = ["--memory", "256MB", "--value-max", "256KB", "--wal-segment", "2MB", *LONG_REQUEST_TIMEOUT]
SWITCH = b"+switch-master"


def fields(reply):
    return {k.decode(): v.decode() for k, v in zip(reply[::2], reply[1::2], strict=True)}


def named_by(node, name="mymaster"):
    """The node that this one calls the master; None if it knows none."""
    with node.client() as client:
        reply = client.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name)
    if not isinstance(reply, list):
        return None
    return next(n for n in node.cluster.nodes if n.redis_port == int(reply[1]))


def agreed_master(cluster, name="mymaster"):
    def agreed():
        named = {named_by(node, name) for node in cluster.nodes if node.serving()}
        master = named.pop() if len(named) == 1 else None
        return master if master and master.serving() else None

    return wait_until(agreed, "all nodes name one live master")


def subscribe(node, command, channel):
    client = node.client()
    client.must(command, channel)
    return client


def await_switch(listener, name, to):
    """Reads announcements until one names `to()`, which may change meanwhile."""
    while True:
        *_, channel, text = listener.receive()
        words = text.decode().split()
        if channel == b"+sdown":
            expect(len(words) == 4 and words[0] == "master", f"announced: {words}")
            continue
        expect(len(words) == 5 and words[1] == words[3] == "127.0.0.1", f"announced: {words}")
        if words[0] == name and int(words[4]) == to().redis_port:
            return


def every_node_describes_the_cluster(cluster):
    for node in cluster.nodes:

        def describe(node=node):
            master = agreed_master(cluster)
            with node.client() as client:
                replies = client.pipeline([("SENTINEL", "MASTERS")] + [
                    ("SENTINEL", word, "mymaster") for word in ("REPLICAS", "SENTINELS")])
            is_current = replies[0] and fields(replies[0][0])["port"] == str(master.redis_port)
            return is_current and (master, *replies)

        master, masters, replicas, sentinels = wait_until(describe, "a stable master")
        expect([fields(m)["name"] for m in masters] == ["mymaster", "default"], f"{masters}")
        expect(fields(masters[0])["flags"] == "master", f"{masters}")
        for listed, without in (replicas, master), (sentinels, node):
            ports = sorted(int(fields(one)["port"]) for one in listed)
            expect(ports == [n.redis_port for n in cluster.nodes if n is not without], f"{listed}")
    with cluster.node(1).client() as client:
        expect(client.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "other") is None, "a typo works")
        expect("No such master" in client.call("SENTINEL", "MASTER", "other"), "a typo works")
        refusal = client.call("SENTINEL", "FAILOVER", "mymaster")
        expect("failover is automatic" in refusal, "no reason")


def a_lost_master_is_announced(cluster, lose):
    master = agreed_master(cluster)
    others = [n for n in cluster.nodes if n is not master]
    listeners = [subscribe(n, "SUBSCRIBE", SWITCH) for n in others]
    application = subscribe(others[0], "PSUBSCRIBE", "*")
    lose(master)
    for listener in listeners:
        await_switch(listener, "mymaster", lambda: agreed_master(cluster))
        listener.close()
    with agreed_master(cluster).client() as client:
        client.must("SET", "k", "v")
        client.must("PUBLISH", "news", "first")
    expect(application.receive()[-1] == b"first", "a subscriber of * got an announcement")
    application.close()
    cluster.make_whole()


def an_isolated_node_names_no_master(cluster):
    master = agreed_master(cluster)
    for node in cluster.nodes:
        if node is not master:
            node.pause()
    wait_until(lambda: named_by(master) is None, "the former master stops naming itself")
    with master.client() as client:
        expect(client.call("SENTINEL", "MASTERS") == [], "it lists a master")
        expect(client.call("SENTINEL", "CKQUORUM", "mymaster").name == "NOQUORUM", "a quorum")
    cluster.make_whole()


def clients_cannot_announce(cluster):
    with subscribe(cluster.node(1), "SUBSCRIBE", SWITCH) as listener:
        listener.must("SUBSCRIBE", "end")
        for node in cluster.nodes[:2]:
            with node.client() as client:
                expect(client.call("PUBLISH", SWITCH, "forged") == 0, "it was delivered")
                client.must("EVAL", "redis.call('PUBLISH', ARGV[1], 'forged')", 0, SWITCH)
                client.must("PUBLISH", "end", "")
            while (message := listener.receive())[1] != b"end":
                expect(message[2] != b"forged", "it was delivered")


def names_and_port_are_configured(directory):
    with Cluster(directory, flags=[*FLAGS, "--sentinel-master", "a,b"], extra_ports=3) as cluster:
        for node in cluster.nodes:
            node.flags = ["--sentinel-port", str(node.redis_port + 3)]
        cluster.start()
        master = agreed_master(cluster, "b")
        expect(named_by(master, "mymaster") is None, "the default name stays")
        other = next(n for n in cluster.nodes if n is not master)
        with Client(other.host, other.redis_port + 3) as listener:
            listener.must("PSUBSCRIBE", "*")
            master.kill9()
            await_switch(listener, "b", lambda: agreed_master(cluster, "b"))


def redis_py_with_tls_and_a_user(directory):
    authority = Authority(os.path.join(directory, "tls"))
    with Cluster(directory, flags=[*FLAGS, *authority.node_flags()]) as cluster:
        cluster.tls = authority.context()
        cluster.start()
        master = agreed_master(cluster)
        with master.client() as admin:
            admin.must("ACL", "SETUSER", "app", "on", ">secret", "~*", "+incrby", "+sentinel")
            admin.must("CONFIG", "SET", "requirepass", "another secret")
        with master.client() as stranger:
            refusal = stranger.call("SENTINEL", "MASTERS")
            expect(isinstance(refusal, RespError) and refusal.name == "NOAUTH", f"{refusal}")
        login = {"username": "app", "password": "secret", "ssl": True,
                 "ssl_ca_certs": authority.ca, "socket_timeout": WATCHDOG}
        addresses = [(n.host, n.redis_port) for n in cluster.nodes]
        client = redis.sentinel.Sentinel(addresses, sentinel_kwargs=login).master_for(
            "mymaster", **login)

        def count():
            try:
                return client.incr("counter")
            except redis.RedisError:
                return None

        before = wait_until(count, "the first write")
        given = client.connection_pool.master_address[1]
        next(n for n in cluster.nodes if n.redis_port == given).kill9()
        expect(wait_until(count, "a write at another node") > before, "a write was lost")


def discovery_without_a_login(directory):
    with Cluster(directory, flags=[*FLAGS, "--sentinel-anonymous"]) as cluster:
        cluster.start()
        master = agreed_master(cluster)
        other = next(n for n in cluster.nodes if n is not master)
        with master.client() as admin:
            admin.must("ACL", "SETUSER", "app", "on", ">pw", "home=default", "+role")
            admin.must("CONFIG", "SET", "requirepass", "secret")
            admin.must("AUTH", "app", "pw")
            expect(admin.must("ROLE")[0] == b"master", "a user with a home cannot check the role")
        with other.client() as listener:
            wait_until(lambda: "NOAUTH" in str(listener.call("GET", "k")), "it has the users")
            for words in (("GET", "k"), ("INFO",), ("MULTI",), ("PSUBSCRIBE", "*"),
                          ("SUBSCRIBE", SWITCH, "news"), ("PUBLISH", "+sdown", "x"),
                          ("AT", "local", "GET", "k"), ("CLIENT", "LIST")):
                refusal = listener.call(*words)
                expect(isinstance(refusal, RespError) and refusal.name == "NOAUTH",
                       f"{words}: {refusal}")
            listener.must("HELLO", 2)
            sentinel = redis.sentinel.Sentinel([(other.host, other.redis_port)],
                                               socket_timeout=WATCHDOG)
            expect(sentinel.master_for("mymaster", password="secret").set("k", 1), "no write")
            listener.must("PSUBSCRIBE", "[-+]sdown")  # as node-redis does
            master.kill9()
            expect(listener.receive()[2] == b"+sdown", "the loss is not announced")


def body(suite):
    with Cluster(os.path.join(suite.dir, "plain"), flags=FLAGS) as cluster:
        cluster.start()
        with suite.case("every node names the master, its replicas and the other sentinels"):
            every_node_describes_the_cluster(cluster)
        with suite.case("a client cannot publish a switch"):
            clients_cannot_announce(cluster)
        with suite.case("the master is killed: each node announces the next one"):
            a_lost_master_is_announced(cluster, lambda node: node.kill9())
        with suite.case("the master hangs: each node announces the next one"):
            a_lost_master_is_announced(cluster, lambda node: node.pause())
        with suite.case("a node without a majority names no master"):
            an_isolated_node_names_no_master(cluster)
    with suite.case("master names and a second port are configured"):
        names_and_port_are_configured(os.path.join(suite.dir, "names"))
    with suite.case("with --sentinel-anonymous a client needs a password only for the master"):
        discovery_without_a_login(os.path.join(suite.dir, "anonymous"))
    with suite.case("redis-py follows a switch with TLS and a restricted user"):
        redis_py_with_tls_and_a_user(os.path.join(suite.dir, "secured"))


if __name__ == "__main__":
    run("sentinel", body)
