"""A program of somebody who knows Redis, with redis-py: HOST PORT DB NAME. It counts orders, fills and empties carts, and notes the latest order of each customer, in keys of every
partition, until its input ends. Then it says as JSON what it was told: the test knows what has to be there. shopper.js is the same in another language."""
import json
import sys
import threading

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

KEYS, LEFTOVERS = 16, 64


class Shopper:
    def __init__(self, host, port, db, name):
        self.redis = redis.Redis(host=host, port=port, db=db, socket_timeout=120, decode_responses=True,
                                 retry=Retry(NoBackoff(), 0))
        self.name = name
        self.told = {"orders": 0, "unsure": 0, "there": {}, "gone": {}, "latest": {}, "refused": []}

    def ask(self, *words):
        """The answer, and whether it was surely not done."""
        try:
            return self.redis.execute_command(*words), False
        except redis.exceptions.ResponseError as said:
            is_refused = not str(said).startswith("UNKNOWN")
            if is_refused and words[0] != "SREM":  # who stands in for a replica takes nothing away
                self.told["refused"].append(f"{words[0]}: {said}")
            return None, is_refused
        except redis.exceptions.RedisError:
            return None, False

    def note(self, what, key, value):
        self.told[what].setdefault(key, []).append(value)

    def buy(self, i):
        cart, customer, item = f"cart:{i % KEYS}", f"customer:{i % KEYS}", f"{self.name}:{i}"
        answer, is_refused = self.ask("INCR", "orders")
        self.told["orders"] += answer is not None
        self.told["unsure"] += answer is None and not is_refused
        has_item = self.ask("SADD", cart, item)[0] == 1
        if has_item and i % 3:
            self.note("there", cart, item)
        elif has_item and self.ask("SREM", cart, item)[0] == 1:
            self.note("gone", cart, item)
        if self.ask("SREM", cart, f"left:{i % LEFTOVERS}")[0] == 1:  # it was there before the network was cut
            self.note("gone", cart, f"left:{i % LEFTOVERS}")
        if self.ask("HSET", customer, self.name, i)[0] is not None:
            self.told["latest"][customer] = i


def main():
    ends = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.read(), ends.set()), daemon=True).start()
    shopper, i = Shopper(sys.argv[1], int(sys.argv[2]), int(sys.argv[3]), sys.argv[4]), 0
    while not ends.is_set():
        i += 1
        shopper.buy(i)
        if i == 100:
            print("goes on", flush=True)
    print(json.dumps(shopper.told), flush=True)


main()
