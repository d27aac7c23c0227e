"""Threads that share one lock through redis-py, without a script: SET NX takes it, SET IFEQ renews
it, and DELEX IFEQ releases it. The holder increments a counter by SET IFDEQ.

usage: holders.py CA_FILE USER PASSWORD KEYSPACE HOST:PORT...
Prints a line after each ROUNDS increments. When its input ends it prints the totals."""

import sys
import threading
import uuid
import warnings

import redis
import xxhash

ROUNDS = 30
LEASE_MS = 3_600_000  # no lease ends, so two holders at a time are a fault
CA_FILE, USER, PASSWORD, KEYSPACE, *ADDRESSES = sys.argv[1:]
NO_OUTCOME = ("NOQUORUM", "UNKNOWN", "NOTREADY")

stopping, held = threading.Event(), threading.Lock()
increments, faults = [], []


class Holder(threading.Thread):
    def __init__(self, number):
        super().__init__(daemon=True)
        self.at = number
        self.clients = [
            redis.Redis(host, int(port), int(KEYSPACE), PASSWORD, username=USER, ssl=True,
                        ssl_ca_certs=CA_FILE, retry=None, decode_responses=True)
            for host, port in (address.split(":") for address in ADDRESSES)
        ]  # fmt: skip

    def call(self, request):
        """Sends it again through the next node until it has an outcome."""
        while True:
            try:
                return request(self.clients[self.at % len(self.clients)])
            except (redis.ConnectionError, redis.TimeoutError):
                self.at += 1
            except redis.ResponseError as error:
                if not str(error).startswith(NO_OUTCOME):
                    raise

    def increment(self):
        before = self.call(lambda r: r.get("app:counter"))
        after = str(int(before) + 1)
        digest = xxhash.xxh3_64_hexdigest(before.encode())
        self.call(lambda r: r.set("app:counter", after, ifdeq=digest))
        increments.append(after)
        if len(increments) % ROUNDS == 0:
            print("counted", flush=True)

    def try_once(self):
        token = f"{self.name}:{uuid.uuid4()}"
        holder = self.call(lambda r: r.set("app:lock", token, nx=True, px=LEASE_MS, get=True))
        if holder not in (None, token):
            assert not self.call(lambda r: r.set("app:lock", token, ifeq=token)), "renewed"
            assert not self.call(lambda r: r.delex("app:lock", ifeq=token)), "released"
            if holder.startswith(f"{self.name}:"):  # an earlier try without an outcome came late
                self.call(lambda r: r.delex("app:lock", ifeq=holder))
            return
        assert held.acquire(blocking=False), "two holders"
        assert self.call(lambda r: r.set("app:lock", token, ifeq=token, px=LEASE_MS)), "lost"
        self.increment()
        held.release()
        self.call(lambda r: r.delex("app:lock", ifeq=token))

    def run(self):
        try:
            while not stopping.is_set():
                self.try_once()
        except Exception as error:
            faults.append(repr(error))
            print(f"fault: {error!r}", flush=True)


def main():
    warnings.filterwarnings("ignore", ".*experimental")
    holders = [Holder(number) for number in range(3)]
    holders[0].call(lambda r: r.set("app:counter", 0))
    for holder in holders:
        holder.start()
    sys.stdin.read()
    stopping.set()
    for holder in holders:
        holder.join()
    counter = holders[0].call(lambda r: r.get("app:counter"))
    print(f"total {len(increments)} {counter} {len(faults)}")


if __name__ == "__main__":
    main()
