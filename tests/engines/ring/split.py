"""A network cut in two, and unchanged clients of two languages on both sides: a keyspace that always takes writes has all of them in the end, and a linearizable one beside it
refuses on the small side."""
import dataclasses
import json
import os
import shutil
import subprocess
import sys
import time

from lib.cluster import DIE_WITH_PARENT, Cluster, run_limited
from lib.install import install
from lib.namespaces import Network
from lib.patience import administer
from lib.proxy import Proxies
from lib.report import WATCHDOG, Failed, expect, wait_until
from lib.resp import Closed, RespError

HERE = os.path.dirname(os.path.abspath(__file__))
KEYS, LEFTOVERS = 16, 64  # as in shopper.py
NUMBER = "16"  # of the first keyspace that is made


def install_programs(place):
    install(["npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", f"{place}/js", "ioredis@6"])
    shutil.copy(f"{HERE}/shopper.js", f"{place}/js")


def programs(place):
    """The words that begin one, by its library."""
    return {"redis-py": [sys.executable, f"{HERE}/shopper.py"], "ioredis": ["node", f"{place}/js/shopper.js"]}


@dataclasses.dataclass
class Cut:
    """How it is done."""
    place: str  # where the programs are installed
    network: Network | None = None  # None: by proxies
    seconds: float = 0  # at least


def brief_cut(suite):
    install_programs(suite.dir)
    return Cut(suite.dir)


class Shopper:
    """One of them at work."""

    def __init__(self, words, node, name):
        self.name = name
        self.process = subprocess.Popen(DIE_WITH_PARENT + words + [node.host, str(node.redis_port), NUMBER, name], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def goes_on(self):
        line = self.process.stdout.readline()
        expect(line == "goes on\n", f"{self.name} ended: {line!r}")

    def end(self):
        """What it was told."""
        try:
            return json.loads(self.process.communicate(timeout=WATCHDOG)[0])
        except (subprocess.TimeoutExpired, ValueError) as error:
            raise Failed(f"{self.name} does not end well: {error}") from error


def ask(node, lines):
    """The answers to all of them, of one connection; None: it has none for one of them."""
    try:
        with node.client() as c:
            answers = [c.call(*line) for line in [("SELECT", NUMBER), *lines]]
    except (Closed, OSError):
        return None
    return None if any(isinstance(a, RespError) for a in answers) else answers[1:]


def everything(node):
    """All replies about all keys, byte by byte."""
    return ask(node, [("GET", "orders")] + [(verb, f"{key}:{i}") for verb, key in (("SMEMBERS", "cart"), ("HGETALL", "customer")) for i in range(KEYS)])


def refuses(node):
    with node.client() as c:
        return getattr(c.call("SET", "invoice", "1"), "name", "") == "NOQUORUM"


def price_of_a_write(node, key):
    said = ask(node, [("Q.EXPLAIN", "SET", key, "1")])
    return said[0][said[0].index(b"delivered") + 1].decode() if said else ""


def shop(cut, many, few):
    """Both programs on both sides, for a while; what they were told."""
    words = programs(cut.place)
    shoppers = [Shopper(words[library], node, f"{library}-{node.id}") for library, nodes in (("redis-py", (many[0], few[0])), ("ioredis", (many[-1], few[-1]))) for node in nodes]
    for s in shoppers:
        s.goes_on()
    time.sleep(cut.seconds)  # the length of the cut is the test's input
    return {s.name: s.end() for s in shoppers}


def check_all_is_there(node, told):
    orders, *rest = wait_until(lambda: everything(node), f"node {node.id} answers")
    carts, customers = [set(c) for c in rest[:KEYS]], [dict(zip(c[::2], c[1::2])) for c in rest[KEYS:]]
    counted, unsure = sum(t["orders"] for t in told.values()), sum(t["unsure"] for t in told.values())
    expect(counted <= int(orders) <= counted + unsure, f"{orders} orders, {counted} were acknowledged and {unsure} may have been")
    for name, t in told.items():
        for cart, items in t["there"].items():
            lost = [i for i in items if i.encode() not in carts[int(cart.split(":")[1])]]
            expect(not lost, f"{cart} lacks what {name} was told to be there: {lost[:3]}")
        for cart, items in t["gone"].items():
            back = [i for i in items if i.encode() in carts[int(cart.split(":")[1])]]
            expect(not back, f"{cart} has again what {name} took away: {back[:3]}")
        for customer, i in t["latest"].items():
            has = int(customers[int(customer.split(":")[1])].get(name.encode(), 0))
            expect(has >= i, f"{customer} has {has} of {name}, which wrote {i}")
    return counted, sum(len(items) for t in told.values() for items in t["gone"].values())


def replicate_default_everywhere(cluster):
    """Two of three replicas may lie on the small side of a cut, and that side would take writes."""
    def is_everywhere():
        groups = (cluster.ask("/v1/groups") or {}).get("groups", [])
        return any(g["keyspace"] == "default" and not g["operation"] and len(g["members"]) == len(cluster.nodes) for g in groups)

    administer(cluster, "ks", "set", "default", f"replicas={len(cluster.nodes)}")
    wait_until(is_everywhere, "the default keyspace has a replica on each node", every=0.1)


def cut_in_two(suite, cut, count, settings, check_sides):
    cluster = Cluster(os.path.join(suite.dir, f"cut{count}"), count, flags=["--memory", "128MB"], extra_ports=count * (count - 1))
    net = cut.network.take(cluster) if cut.network else Proxies(cluster)
    many, few = cluster.nodes[:count // 2 + 1], cluster.nodes[count // 2 + 1:]
    with cluster:
        cluster.start()
        replicate_default_everywhere(cluster)
        cluster.make_keyspace("shop", "consistency=eventual", "partitions=hash:8", *settings)
        for node in cluster.nodes:
            wait_until(lambda n=node: everything(n), f"node {node.id} serves it")
        leftovers = [("AT", "w=all", "SADD", f"cart:{i % KEYS}", f"left:{i}") for i in range(LEFTOVERS)]
        wait_until(lambda: ask(many[0], leftovers), "carts have something from before")
        for a in many:
            for b in few:
                net.cut(a.id, b.id)
                net.cut(b.id, a.id)
        wait_until(lambda: refuses(few[0]), "the linearizable keyspace refuses on the small side")
        check_sides(cluster, few)
        told = shop(cut, many, few)
        expect(refuses(few[0]), "the linearizable keyspace takes writes on the small side")
        refused = [f"{name}: {r}" for name, t in told.items() for r in t["refused"]]
        expect(not refused, f"{len(refused)} writes were refused: {refused[:3]}")
        healed = time.monotonic()
        net.heal()

        def is_equal():
            said = [everything(n) for n in cluster.nodes]
            return said[0] is not None and all(s == said[0] for s in said)
        wait_until(is_equal, f"{count} nodes of an eventual keyspace agree after a network partition has healed", aim_seconds=5 + cut.seconds / 20)  # clients write as fast as they can, and all of it has to cross
        took = time.monotonic() - healed
        counted, gone = check_all_is_there(few[0], told)
        print(f"    {counted} orders on both sides, {gone} items taken away; equal {took:.1f} s after the healing")


def three_nodes_cut_in_two(suite, cut):
    cut_in_two(suite, cut, 3, ("read=1", "write=1"), lambda cluster, few: None)


def five_nodes_cut_in_two(suite, cut):
    """Some partitions have no replica on the small side: others stand in."""

    def check_sides(cluster, few):
        for node in cluster.nodes:
            for i in range(32):  # each partition has found who stands in
                wait_until(lambda n=node, i=i: price_of_a_write(n, f"any:{i}"), f"node {node.id} takes writes of every partition")
        prices = [price_of_a_write(few[1], f"any:{i}") for i in range(32)]
        expect(any("standins=" in p for p in prices), f"the price of a write names who stands in: {prices[:4]}")
        status = [cluster.binary, "status", "--node", f"{few[0].host}:{few[0].admin_port}"]
        wait_until(lambda: "keeps" in run_limited(status).stdout, "the operator is told who keeps writes for others")
    cut_in_two(suite, cut, 5, ("read=1", "write=2", "sloppy=on"), check_sides)
