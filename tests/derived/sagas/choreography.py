"""The choreographed saga of examples/choreography, with real nodes and service processes."""
import contextlib
import json
import os
import subprocess
import sys

from lib.cluster import DIE_WITH_PARENT, LONG_REQUEST_TIMEOUT, ROOT, Cluster, run_limited
from lib.report import WATCHDOG, expect, wait_until

SHOP = os.path.join(ROOT, "examples", "choreography", "shop.py")
SERVICES = ("stock", "payment", "shipping", "orders")
STOCK, PRICE = 100, 10

# The input of each kind of order, and the events that must follow from it.
SHIPPED = ({"item": "lamp"},
           "order-created stock-reserved payment-charged parcel-shipped order-completed")
SOLD_OUT = ({"item": "vase"}, "order-created stock-rejected order-cancelled")
DECLINED = ({"item": "lamp", "card": "declined"},
            "order-created stock-reserved payment-declined stock-released order-cancelled")
UNDELIVERABLE = ({"item": "lamp", "to": "nowhere"},
                 "order-created stock-reserved payment-charged shipping-failed payment-refunded "
                 "stock-released order-cancelled")
KINDS = (SHIPPED, SOLD_OUT, DECLINED, UNDELIVERABLE)


class Shop:
    """The service processes, and the orders placed so far."""

    def __init__(self, cluster):
        self.cluster = cluster
        addresses = ",".join(f"{node.host}:{node.redis_port}" for node in cluster.nodes)
        self.command = [sys.executable, SHOP, addresses]
        self.processes = {}
        self.orders = {}

    def start(self, *services):
        with open(os.path.join(self.cluster.dir, "services.log"), "ab") as log:
            for service in services:
                self.processes[service] = subprocess.Popen(
                    [*DIE_WITH_PARENT, *self.command, "serve", service],
                    stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def kill9(self, *services):
        for service in services:
            process = self.processes.pop(service)
            process.kill()
            process.wait(WATCHDOG)

    def close(self):
        self.kill9(*self.processes)

    def place(self, order, kind):
        done = run_limited([*self.command, "place", order, json.dumps(kind[0])])
        expect(done.returncode == 0, done.stderr)
        self.orders[order] = kind[1].split()

    def call(self, *words):
        with next(node for node in self.cluster.nodes if node.serving()).client() as client:
            return client.must(*words)

    def history(self, order):
        return [topic.decode() for topic in self.call("LRANGE", f"shop:history:{order}", 0, -1)]

    def expect_outcome(self):
        """Every order has ended with exactly its events, and every effect has happened once."""
        states = [f"shop:order:{order}" for order in self.orders]
        wait_until(lambda: b"pending" not in self.call("MGET", *states), "all orders end")
        for order, events in self.orders.items():
            expect(self.history(order) == events, f"{order}: {self.history(order)}")
        published = [topic for events in self.orders.values() for topic in events]
        for topic in set(published):
            length = self.call("XLEN", f"shop:topic:{topic}")
            expect(length == published.count(topic), f"{topic} has {length} events")
        sold = published.count("order-completed")
        totals = [int(value or 0) for value in
                  self.call("MGET", "shop:stock:lamp", "shop:money", "shop:parcels")]
        expect(totals == [STOCK - sold, PRICE * sold, sold], f"{sold} sold, but {totals}")


@contextlib.contextmanager
def open_shop(directory, nodes, *flags):
    with Cluster(directory, nodes, ["--memory", "128MB", *LONG_REQUEST_TIMEOUT, *flags]) as cluster:
        cluster.start()
        with contextlib.closing(Shop(cluster)) as shop:
            shop.call("SET", "shop:stock:lamp", STOCK)
            yield shop


def survives_kill9(directory):
    """Each service in turn dies with the leader, while orders wait at that service's step."""
    with open_shop(os.path.join(directory, "choreography"), 3) as shop:
        for number, kind in enumerate(KINDS * 3):
            shop.place(f"order-{number}", kind)
        for service, output in (("stock", "stock-reserved"), ("payment", "payment-charged"),
                                ("shipping", "shipping-failed"), ("orders", "order-completed")):
            shop.start(service)
            wait_until(lambda topic=output: shop.call("XLEN", f"shop:topic:{topic}"),
                       f"{service} publishes {output}", every=0.001)
            leader = shop.cluster.leader()
            shop.kill9(service)
            leader.kill9()
            leader.start()
            shop.start(service)
            shop.cluster.wait_ready()
        shop.expect_outcome()


def handles_each_event_once(directory):
    """The states that a crash can leave: an unacknowledged event, and a repeated request."""
    with open_shop(os.path.join(directory, "redelivery"), 1) as shop:
        created = "shop:topic:order-created"
        shop.place("order-1", SHIPPED)
        shop.place("order-1", SHIPPED)
        shop.call("XGROUP", "CREATE", created, "stock", 0)
        shop.call("XREADGROUP", "GROUP", "stock", "stock", "STREAMS", created, ">")
        shop.start(*SERVICES)
        shop.expect_outcome()

        shop.kill9("stock")
        shop.call("XGROUP", "SETID", created, "stock", 0)
        shop.place("order-2", SHIPPED)
        shop.start("stock")
        shop.expect_outcome()
        expect(shop.call("XPENDING", created, "stock")[0] == 0, "an event is not acknowledged")


def is_one_trace(directory, collector, requests):
    """`requests` fills with the (time, body) of each batch of spans that `collector` receives.
    Each step starts with a SISMEMBER, so those spans count the steps."""
    def step_spans():
        spans = [span for _, body in list(requests)
                 for resource in json.loads(body)["resourceSpans"]
                 for scope in resource["scopeSpans"] for span in scope["spans"]]
        return {span["spanId"]: span["traceId"] for span in spans if span["name"] == "sismember"}

    with open_shop(os.path.join(directory, "trace"), 1, "--trace-to", collector) as shop:
        shop.start(*SERVICES)
        shop.place("order-1", UNDELIVERABLE)
        shop.expect_outcome()
        steps = len(shop.orders["order-1"])
        wait_until(lambda: len(step_spans()) >= steps, lambda: f"{steps} spans: {step_spans()}")
        expect(len(set(step_spans().values())) == 1, f"several traces: {step_spans()}")
