#!/usr/bin/env python3
"""A worker of the order saga: takes work from its streams, does it once, and says what came of it.

    worker.py HOST:PORT[,HOST:PORT...]

Run as many as you like, anywhere; kill them at any time. Each kind of work is a function below. It may be called twice for the same
order, and "undo" may come before a late "do": so each remembers, in one transaction with its effect, what became of that order."""
import json
import sys
import time
import uuid

import redis

STREAM = "{saga}:"
PRICE = 10


class Refused(Exception):
    """Certainly not done, and it will not be."""


def change(r, key, wanted, allowed, effects):
    """The order's state at `key` becomes `wanted`, together with its effects, unless it has it already."""
    def body(p):
        before = p.get(key)
        if before not in (wanted, *allowed):
            raise Refused(f"{key} is {before}")
        amounts = {} if before == wanted else effects(p, before)
        p.multi()
        p.set(key, wanted)
        for account, amount in amounts.items():
            p.incrby(account, amount)

    # What it has read is watched: if another worker was faster, it looks again.
    r.transaction(body, key)


def reserve(r, order, data):
    stock = f"stock:{data['item']}"

    def take(p, _):
        p.watch(stock)
        if int(p.get(stock) or 0) <= 0:
            raise Refused("sold out")
        return {stock: -1}
    change(r, f"reserved:{order}", "yes", [None], take)


def release(r, order, data):
    change(r, f"reserved:{order}", "released", [None, "yes"], lambda _, before: {f"stock:{data['item']}": 1} if before else {})


def charge(r, order, data):
    if data.get("card") == "declined":
        raise Refused("the card is declined")
    change(r, f"charged:{order}", "yes", [None], lambda *_: {"money": PRICE})


def refund(r, order, _):
    change(r, f"charged:{order}", "refunded", [None, "yes"], lambda _, before: {"money": -PRICE} if before else {})


def ship(r, order, data):
    if data.get("to") == "nowhere":
        raise Refused("there is no such address")
    change(r, f"shipped:{order}", "yes", [None], lambda *_: {"parcels": 1})


def fetch_back(r, order, _):
    change(r, f"shipped:{order}", "back", [None, "yes"], lambda _, before: {"parcels": -1} if before else {})


WORK = {"reserve": reserve, "release": release, "charge": charge, "refund": refund, "ship": ship, "fetch-back": fetch_back}


def do(r, topic, work):
    """One piece of work, and its answer. An error of the connection says nothing of either: the saga sends it again."""
    try:
        WORK[topic](r, work["saga"], json.loads(work["input"]))
    except Refused as why:
        r.execute_command("FCALL", "saga_failed", 1, "{saga}", work["key"], work["attempt"], str(why), "final")
    else:
        r.execute_command("FCALL", "saga_done", 1, "{saga}", work["key"], "ok")


def work_at(host, port, name):
    with redis.Redis(host, port, decode_responses=True, socket_timeout=15, retry=None) as r:
        while True:
            found = r.xreadgroup("workers", name, {STREAM + topic: ">" for topic in WORK}, count=1, block=1000)
            for stream, entries in found:
                for _, work in entries:
                    do(r, stream[len(STREAM):], work)


def main():
    places = [place.rsplit(":", 1) for place in sys.argv[1].split(",")]
    name = f"worker-{uuid.uuid4()}"
    while True:
        for host, port in places:
            try:
                work_at(host, int(port), name)
            except (redis.ConnectionError, redis.TimeoutError, redis.ResponseError) as why:
                print(f"{host}:{port}: {why}; on to the next node", file=sys.stderr, flush=True)
                time.sleep(0.1)


if __name__ == "__main__":
    main()
