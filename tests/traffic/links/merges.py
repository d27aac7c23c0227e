"""mode=merge. Cluster a is the hub. The edge reaches it through relays that a test can cut."""
import contextlib
import os
import threading
import time

import redis
from common import equal, eventually, refused

from lib.proxy import Proxy
from lib.report import expect, wait_until

CUT_SECONDS = 60 if os.environ.get("LONG") else 5
EVENTUAL = ("consistency=eventual", "partitions=hash:3")


@contextlib.contextmanager
def relays(hub):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(contextlib.closing(Proxy(port, (node.host, node.redis_port))))
               for port, node in zip(hub.relay_ports, hub.nodes, strict=True)]


def cut(proxies):
    for proxy in proxies:
        proxy.cut()


def heal(proxies):
    for proxy in proxies:
        proxy.heal()


def link_words(hub, name, *options):
    return ("link", "create", name, f"from=rediss://{hub.relay_addresses()}/{name}", "mode=merge",
            "credentials=edge", "timeout=1s", *options)


def make_link(hub, edge, name, *options):
    edge.quorate(*link_words(hub, name, *options))
    edge.await_state(name, "following")


def edges_of(hub, name):
    return [link for link in hub.links() if link["into"] == name and link["mode"] == "edge"]


class Counter(threading.Thread):
    """redis-py increments 20 keys on one node, and repeats no command."""

    def __init__(self, side, node):
        super().__init__(daemon=True)
        self.client, self.count, self.error = side.library("sums", node), 0, None
        self.stop = threading.Event()
        self.start()

    def run(self):
        try:
            while not self.stop.wait(0.005):
                self.client.incr(f"n{self.count % 20}")
                self.count += 1
        except redis.RedisError as error:
            self.error = error

    def goes_on(self, what):
        wanted = self.count + 40
        wait_until(lambda: self.error or self.count >= wanted, what)
        expect(not self.error, f"{what}: {self.error}")


def exact_sums(hub, edge):
    for side in (hub, edge):
        side.make_keyspace("sums", *EVENTUAL)
    with relays(hub) as proxies:
        make_link(hub, edge, "sums")
        counters = [Counter(side, side.nodes[0]) for side in (hub, edge)]
        for counter in counters:
            counter.goes_on("writes while linked")
        cut(proxies)
        heals_at = time.monotonic() + CUT_SECONDS
        for side in (hub, edge):
            side.nodes[1].kill9()
        edge.await_state("sums", "retrying")
        for side in (hub, edge):
            side.nodes[1].start()
            with side.connect("sums") as client:
                wait_until(lambda c=client: isinstance(c.call("AT", "r=3", "GET", "n0"), bytes),
                           "all replicas answer again")
        while time.monotonic() < heals_at:
            for counter in counters:
                counter.goes_on("writes while the link is cut")
        expect(edge.link("sums")["unsent-changes"] > 0, f"no unsent changes: {edge.link('sums')}")
        edge.refuses("the hub may lack writes", "link", "drop", "sums")
        heal(proxies)
        hub.nodes[2].kill9()
        for counter in counters:
            counter.goes_on("writes while the sides merge")
            counter.stop.set()
            counter.join()
        hub.make_whole()
        total = sum(counter.count for counter in counters)
        for side in (hub, edge):
            with side.connect("sums", 2) as client:
                def found(c=client):
                    return sum(int(c.must("GET", f"n{n}") or 0) for n in range(20))
                wait_until(lambda: found() == total, lambda: f"the sum is {total}, not {found()}")
        wait_until(lambda: not edge.link("sums")["unsent-changes"], "nothing is unsent")
        print(f"    {total} increments, with a cut of {CUT_SECONDS} s")
        edge.quorate("link", "drop", "sums")
        wait_until(lambda: not edges_of(hub, "sums"), "the hub forgets the edge")


def existing_data(hub, edge):
    for side in (hub, edge):
        side.make_keyspace("stock", *EVENTUAL)
    large = os.urandom(15 << 20)
    with relays(hub), hub.connect("stock") as far, edge.connect("stock") as near:
        equal(set(far.pipeline([("SET", f"k{n}", n) for n in range(3000)])), {"OK"}, "the replies")
        equal((far.must("INCRBY", "n", 5), near.must("INCRBY", "n", 2)), (5, 2), "the counters")
        near.must("SET", "old", large)
        edge.refuses("keep=yes", *link_words(hub, "stock"))
        make_link(hub, edge, "stock", "keep=yes", "forget-after=1h")
        near.must("SET", "new", large)
        for client in (far, near):
            eventually(client, b"7", "GET", "n")
            eventually(client, 3003, "DBSIZE")
            expect(client.must("GET", "old") == client.must("GET", "new") == large, "large values")
        near.must("PEXPIRE", "k1", 100)
        eventually(near, 3002, "DBSIZE")  # only the hub sweeps
        hub.refuses("both an edge and a hub", "link", "create", "back", "into=stock", "mode=merge",
                    f"from={edge.url('stock')}", "credentials=edge", "keep=yes")
        edge.refuses("link", "ks", "drop", "stock", "--yes")
        edge.quorate("link", "drop", "stock")


def forgotten_edge(hub, edge):
    for side in (hub, edge):
        side.make_keyspace("forgotten", *EVENTUAL)
    with relays(hub) as proxies, hub.connect("forgotten") as far, edge.connect("forgotten") as near:
        make_link(hub, edge, "forgotten", "forget-after=5s")
        near.must("INCRBY", "n", 100)
        eventually(far, b"100", "GET", "n")
        cut(proxies)
        far.must("DEL", "n")
        equal(near.must("INCR", "n"), 101, "the edge's counter")
        wait_until(lambda: not edges_of(hub, "forgotten"), "the hub drops the edge", every=0.2)
        heal(proxies)
        wait_until(lambda: "earlier link" in edge.link("forgotten")["error"], "the edge is refused")
        edge.quorate("link", "drop", "forgotten")
        edge.refuses("earlier link", *link_words(hub, "forgotten", "keep=yes"))
        equal((far.must("GET", "n"), near.must("GET", "n")), (None, b"101"), "the counters")


def drop_beside_offline_replica(hub, edge):
    for side in (hub, edge):
        side.make_keyspace("sent", *EVENTUAL)
    with relays(hub), hub.connect("sent") as far, edge.connect("sent") as near:
        make_link(hub, edge, "sent")
        hub.nodes[2].kill9()
        near.must("SET", "k", "v")
        eventually(far, b"v", "GET", "k")
        edge.quorate("link", "drop", "sent")


def disk_quota(hub, edge):
    for side in (hub, edge):
        side.make_keyspace("capped", "consistency=eventual", "partitions=hash:1")
    with relays(hub), hub.connect("capped") as far, edge.connect("capped") as near:
        make_link(hub, edge, "capped")
        far.must("SET", "ballast", os.urandom(200_000))
        hub.quorate("ks", "set", "capped", "disk-quota=100kb")
        for node in hub.nodes:
            wait_until(lambda node=node: any(
                quota["bytes"] > quota["quota"]
                for quota in node.ask("/v1/local").get("disk-quotas", [])), "the quota is reached")
        near.must("INCRBY", "n", 7)
        wait_until(lambda: "at the hub" in (edge.link("capped")["error"] or ""), "the link waits")
        equal(far.must("GET", "n"), None, "the hub's counter above the quota")
        far.must("DEL", "ballast")
        eventually(far, b"7", "GET", "n")
        eventually(near, 0, "EXISTS", "ballast")
        edge.quorate("link", "drop", "capped")


def refusals(hub, edge):
    hub.make_keyspace("uneven", *EVENTUAL)
    edge.make_keyspace("uneven", "consistency=eventual", "partitions=hash:2")
    hub.make_keyspace("ordered", "consistency=causal")
    edge.make_keyspace("ordered", *EVENTUAL)
    with relays(hub):
        edge.refuses("partitions=hash:3", *link_words(hub, "uneven"))
        edge.refuses("consistency=eventual", *link_words(hub, "ordered"))
    equal((edge.link("uneven"), edge.link("ordered")), (None, None), "the links")
    with hub.connect("uneven", user="edge") as client:
        refused(client.call("Q.LINK", "MERGE", "stranger", 0, 1, "x"), "NOLINK")
        refused(client.call("Q.LINK", "EDGE", "JOIN", "e", "other", 5000), "needs the hub's")
    hub.quorate("user", "set", "narrow", "on", ">password", "+select", "+q.link", "%R~*", "~own:*",
                "keyspace=*")
    with hub.nodes[0].client() as client:
        wait_until(lambda: client.call("AUTH", "narrow", "password") == "OK", "the user exists")
        client.must("SELECT", "uneven")
        refused(client.call("Q.LINK", "MERGE", "stranger", 0, 1, "x"), "NOPERM", "all keys")


CASES = [
    ("merge: an edge that was cut off converges to exact sums, through kills", exact_sums),
    ("merge: both sides' keys arrive, also large ones, and expired keys are swept", existing_data),
    ("merge: an edge that the hub has forgotten is refused, and keeps its data", forgotten_edge),
    ("merge: a drop needs no force while a node of the hub is down", drop_beside_offline_replica),
    ("merge: changes wait while the receiver is above its disk quota", disk_quota),
    ("merge: other layouts, causal keyspaces and narrow users are refused", refusals),
]
