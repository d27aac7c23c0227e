#!/usr/bin/env python3
"""usage: shop.py PORT ITEM ORDER     Sell one item, and publish the order in the same commit."""
import sys

from redis.client import Redis
from redis.exceptions import WatchError


def sell(client: Redis, item: str, order: str) -> str:
    """A repeated order changes nothing, so the caller may try again after any error."""
    while True:
        with client.pipeline() as transaction:
            transaction.watch(f"stock:{item}", f"order:{order}")  # type: ignore[no-untyped-call]
            if client.exists(f"order:{order}"):
                return "already sold"
            if client.get(f"stock:{item}") in (None, b"0"):
                return "out of stock"
            transaction.multi()
            transaction.decr(f"stock:{item}")
            transaction.set(f"order:{order}", item)
            transaction.execute_command(  # type: ignore[no-untyped-call]
                "Q.TOPIC", "ADD", "sales", item, order)
            try:
                transaction.execute()
            except WatchError:
                continue
            return "sold"


if __name__ == "__main__":
    print(sell(Redis(port=int(sys.argv[1])), sys.argv[2], sys.argv[3]))
