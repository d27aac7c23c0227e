#!/usr/bin/env python3
"""An order saga without an orchestrator: four services react to each other's events.

Each topic is a stream, and each service is a consumer group. A service commits its change, its
next event and its acknowledgement in one transaction, so it can be killed at any time.
"""
# Older releases of redis-py have no type annotations.
# mypy: disable-error-code="import,no-untyped-call"
import argparse
import itertools
import json
import secrets
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, NoReturn

from redis.connection import Connection
from redis.exceptions import RedisError, ResponseError

PRICE = 10
Command = tuple[str | int, ...]


class Node:
    """One connection. It must not be pooled: WATCH and CLIENT TRACE are connection state."""

    def __init__(self, address: str) -> None:
        host, _, port = address.rpartition(":")
        self.connection: Any = Connection(host=host, port=int(port), socket_timeout=15,
                                          decode_responses=True, protocol=2)

    def call(self, *words: str | int) -> Any:
        self.connection.send_command(*words)
        return self.connection.read_response()


@dataclass(frozen=True)
class Order:
    """The fields of every event."""

    id: str
    input: str  # a JSON object
    traceparent: str

    def get(self, field: str) -> Any:
        return json.loads(self.input).get(field)


# A handler returns the topic of its event, and the writes to commit with that event.
Outcome = tuple[str, list[Command]]
Handler = Callable[[Node, Order], Outcome]


def create(_: Node, order: Order) -> Outcome:
    return "order-created", [("SET", f"shop:order:{order.id}", "pending")]


def reserve(node: Node, order: Order) -> Outcome:
    stock = f"shop:stock:{order.get('item')}"
    node.call("WATCH", stock)
    if int(node.call("GET", stock) or 0) <= 0:
        return "stock-rejected", []
    return "stock-reserved", [("DECR", stock)]


def release(_: Node, order: Order) -> Outcome:
    return "stock-released", [("INCR", f"shop:stock:{order.get('item')}")]


def charge(_: Node, order: Order) -> Outcome:
    if order.get("card") == "declined":
        return "payment-declined", []
    return "payment-charged", [("INCRBY", "shop:money", PRICE)]


def refund(_: Node, _order: Order) -> Outcome:
    return "payment-refunded", [("DECRBY", "shop:money", PRICE)]


def ship(_: Node, order: Order) -> Outcome:
    if order.get("to") == "nowhere":
        return "shipping-failed", []
    return "parcel-shipped", [("INCR", "shop:parcels")]


def complete(_: Node, order: Order) -> Outcome:
    return "order-completed", [("SET", f"shop:order:{order.id}", "completed")]


def cancel(_: Node, order: Order) -> Outcome:
    return "order-cancelled", [("SET", f"shop:order:{order.id}", "cancelled")]


# The whole workflow: for each service, the topics that it subscribes to.
SERVICES: dict[str, dict[str, Handler]] = {
    "stock": {"order-created": reserve, "payment-declined": release, "payment-refunded": release},
    "payment": {"stock-reserved": charge, "shipping-failed": refund},
    "shipping": {"payment-charged": ship},
    "orders": {"parcel-shipped": complete, "stock-rejected": cancel, "stock-released": cancel},
}


def stream_of(topic: str) -> str:
    return f"shop:topic:{topic}"


def step_commands(node: Node, order: Order, handler: Handler) -> list[Command]:
    """The writes of one step, or none if the step has already committed for this order."""
    steps = f"shop:steps:{order.id}"
    node.call("WATCH", steps)
    if node.call("SISMEMBER", steps, handler.__name__):
        return []
    topic, writes = handler(node, order)
    return [
        *writes,
        ("SADD", steps, handler.__name__),
        ("RPUSH", f"shop:history:{order.id}", topic),
        ("XADD", stream_of(topic), "*",
         "id", order.id, "input", order.input, "traceparent", order.traceparent),
    ]


def run_step(node: Node, order: Order, handler: Handler, *acknowledgement: Command) -> None:
    """Commit a step exactly once, even if an earlier attempt is still in flight."""
    node.call("CLIENT", "TRACE", order.traceparent)
    replies = None
    while replies is None:  # EXEC returns null if a watched key has changed
        commands = [*step_commands(node, order, handler), *acknowledgement]
        node.call("MULTI")
        for command in commands:
            node.call(*command)
        replies = node.call("EXEC")
    node.call("CLIENT", "TRACE", "OFF")
    for reply in replies:
        if isinstance(reply, ResponseError):
            sys.exit(f"a command of order {order.id} failed: {reply}")


def subscribe(node: Node, service: str, stream: str) -> None:
    try:
        node.call("XGROUP", "CREATE", stream, service, 0, "MKSTREAM")
    except ResponseError as error:
        if not str(error).startswith("BUSYGROUP"):
            raise


def next_events(node: Node, service: str, streams: list[str]) -> list[tuple[str, str, Order]]:
    """Events that were delivered but never acknowledged come first, then new events."""
    for position in ("0", ">"):
        found = node.call("XREADGROUP", "GROUP", service, service, "COUNT", 10, "BLOCK", 1000,
                          "STREAMS", *streams, *[position] * len(streams))
        events = [(stream, entry, Order(**dict(zip(fields[::2], fields[1::2], strict=True))))
                  for stream, entries in found or [] for entry, fields in entries]
        if events:
            return events
    return []


def serve(node: Node, service: str) -> NoReturn:
    handlers = {stream_of(topic): handler for topic, handler in SERVICES[service].items()}
    for stream in handlers:
        subscribe(node, service, stream)
    while True:
        for stream, entry, order in next_events(node, service, list(handlers)):
            run_step(node, order, handlers[stream], ("XACK", stream, service, entry))


def with_failover(addresses: list[str], work: Callable[[Node], None]) -> None:
    """Repeat `work` on one node after another until it returns."""
    for address in itertools.cycle(addresses):
        node = Node(address)
        try:
            return work(node)
        except RedisError as error:
            print(f"{address}: {error}; trying the next node", file=sys.stderr, flush=True)
            time.sleep(0.1)
        finally:
            node.connection.disconnect()


def json_object(text: str) -> str:
    if not isinstance(json.loads(text), dict):
        raise ValueError(text)
    return text


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("nodes", help="HOST:PORT[,HOST:PORT...]")
    actions = parser.add_subparsers(dest="action", required=True)
    actions.add_parser("serve", help="run one service").add_argument("service", choices=SERVICES)
    place = actions.add_parser("place", help="place an order; a repeated ID has no effect")
    place.add_argument("id")
    place.add_argument("input", type=json_object, help='such as {"item":"lamp"}')
    args = parser.parse_args()

    addresses = args.nodes.split(",")
    if args.action == "serve":
        with_failover(addresses, lambda node: serve(node, args.service))
    else:
        traceparent = f"00-{secrets.token_hex(16)}-{secrets.token_hex(8)}-01"
        order = Order(args.id, args.input, traceparent)
        with_failover(addresses, lambda node: run_step(node, order, create))


if __name__ == "__main__":
    main()
