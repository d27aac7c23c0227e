#!/usr/bin/env python3
"""Collections whose pages are fetched by workers and edited in place stay equal to a model, through
aborted scripts, transactions, flushes, splits, merges, a snapshot install and a restart."""

import argparse
import os
import random
import sys
from concurrent.futures import ThreadPoolExecutor, wait

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.patience import administer
from lib.report import expect, run, wait_until
from lib.resp import RespError

CLIENTS, KEYS, ELEMENTS, ELEMENT_BYTES = 3, 30, 1000, 500
ALONE, PIPELINED = (1,), (1, 1, 1, 24)  # requests that a client sends at once
READS = ("HMGET", "ZRANGE", "LRANGE")
FLAGS = ["--memory", "64MB", "--value-max", "1MB", "--log-keep", "1MB", *LONG_REQUEST_TIMEOUT]

# Runs the commands in ARGV, each after its length. The error of a limit then undoes the script.
ABORTED = """
local at = 1
while ARGV[at] do
    redis.call(unpack(ARGV, at + 1, at + ARGV[at]))
    at = at + ARGV[at] + 1
end
redis.call('DEL', KEYS[1])
return redis.error_reply('TOOBIG limit=test')
"""


def element(number):
    return (b"%d." % number * ELEMENT_BYTES)[:ELEMENT_BYTES]


# Each model returns a command with its expected reply.
class Hash(dict):
    def add(self, key, rng):
        field, value = b"%d" % rng.randrange(2 * ELEMENTS), rng.randbytes(ELEMENT_BYTES)
        is_new = field not in self
        self[field] = value
        return ("HSET", key, field, value), int(is_new)

    def take(self, key, rng):
        field = b"%d" % rng.randrange(2 * ELEMENTS)
        return ("HDEL", key, field), int(self.pop(field, None) is not None)

    def read(self, key, rng, count):
        fields = [b"%d" % field for field in rng.sample(range(2 * ELEMENTS), count)]
        return ("HMGET", key, *fields), [self.get(field) for field in fields]


class SortedSet(dict):
    def add(self, key, rng):
        member = element(rng.randrange(2 * ELEMENTS))
        is_new = member not in self
        self[member] = rng.randrange(10**6)
        return ("ZADD", key, self[member], member), int(is_new)

    def take(self, key, rng):
        member = element(rng.randrange(2 * ELEMENTS))
        return ("ZREM", key, member), int(self.pop(member, None) is not None)

    def read(self, key, rng, count):
        first = rng.randrange(max(len(self) - count, 1))
        ranked = sorted(self, key=lambda member: (self[member], member))
        return ("ZRANGE", key, first, first + count - 1), ranked[first : first + count]


class List(list):
    def add(self, key, rng):
        self.append(rng.randbytes(ELEMENT_BYTES))
        return ("RPUSH", key, self[-1]), len(self)

    def take(self, key, _):
        return ("LPOP", key), self.pop(0) if self else None

    def read(self, key, rng, count):
        first = rng.randrange(max(len(self) - count, 1))
        return ("LRANGE", key, first, first + count - 1), self[first : first + count]


class Owner:
    """One client, and the model of its database."""

    def __init__(self, db):
        self.db, self.rng = db, random.Random(db)
        self.values = {f"{db}:{i}": (Hash, SortedSet, List)[i % 3]() for i in range(KEYS)}

    def write(self, key, value):
        return self.rng.choice((value.add, value.take))(key, self.rng)

    def fill(self):
        requests = []
        for key, value in self.values.items():
            adds = [value.add(key, self.rng)[0] for _ in range(ELEMENTS)]
            words = (*adds[0][:2], *(word for add in adds for word in add[2:]))
            requests.append([(words, len(value))])
        return requests

    def flush(self):
        for value in self.values.values():
            value.clear()
        return [[(("FLUSHDB",), "OK")]]

    def read_all(self):
        return [[value.read(key, self.rng, 2 * ELEMENTS)] for key, value in self.values.items()]

    def request(self):
        key, value = self.rng.choice(list(self.values.items()))
        kind = self.rng.randrange(1000)
        if kind < 480:
            return [self.write(key, value)]
        if kind < 940:
            return [value.read(key, self.rng, 300 if kind < 500 else 2)]
        if kind < 980:  # over several partitions, each part runs and is undone before the commit
            chosen = self.rng.choices(list(self.values.items()), k=4)
            writes = [self.write(*pair) for pair in chosen]
            queued = [(words, "QUEUED") for words, _ in writes]
            return [(("MULTI",), "OK"), *queued, (("EXEC",), [reply for _, reply in writes])]
        if kind < 998:
            copy = type(value)(value)
            writes = [self.write(key, copy)[0] for _ in range(self.rng.choice((1, 5, 100)))]
            words = [word for write in writes for word in (len(write), *write)]
            return [(("EVAL", ABORTED, 1, key, *words), RespError)]
        existed = bool(value)
        value.clear()
        return [(("PEXPIREAT", key, 1), int(existed))]

    def send(self, node, requests, depths):
        """Each request is a list of steps. One that a split refuses is repeated, if it is alone."""
        with node.client() as client:
            client.must("SELECT", self.db)
            at = 0
            while at < len(requests):
                batch = requests[at : at + self.rng.choice(depths)]
                steps = [step for request in batch for step in request]
                replies = client.pipeline([words for words, _ in steps])
                if depths == ALONE and str(replies[-1]).startswith("NOQUORUM"):
                    continue
                if depths == ALONE and str(replies[-1]).startswith("UNKNOWN"):
                    # A merge has removed the partition that knew. The model starts again.
                    requests, at = self.flush() + self.fill(), 0
                    continue
                for (words, wanted), reply in zip(steps, replies, strict=True):
                    # A read cannot be repeated at a new leader if writes were sent behind it.
                    if len(batch) > 1 and words[0] in READS and str(reply).startswith("NOQUORUM"):
                        continue
                    is_right = isinstance(reply, wanted) if wanted is RespError else reply == wanted
                    expect(is_right, f"{words!r:.60}: {reply!r:.200}, not {wanted!r:.80}")
                at += len(batch)


def groups(cluster):
    listed = cluster.ask("/v1/groups")["groups"]
    return sorted(group["id"] for group in listed if group["id"] > 1)


def reshape(cluster, verb, count):
    administer(cluster, "group", verb, str(groups(cluster)[0]))
    wait_until(lambda: len(groups(cluster)) == count, f"the {verb} ends", every=0.1)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--short", action="store_true")
    count = 500 if parser.parse_args().short else 5000
    owners = [Owner(db) for db in range(CLIENTS)]

    def mixed(owner):
        return [owner.request() for _ in range(count)] + owner.read_all()

    def work(nodes, plan=mixed, meanwhile=lambda: None, depths=PIPELINED):
        plans = [plan(owner) for owner in owners]
        with ThreadPoolExecutor(CLIENTS) as pool:
            jobs = [
                pool.submit(owner.send, nodes[owner.db % len(nodes)], plans[owner.db], depths)
                for owner in owners
            ]
            meanwhile()
            for job in wait(jobs).done:
                job.result()

    def body(suite):
        with Cluster(os.path.join(suite.dir, "cluster"), flags=FLAGS) as cluster:
            leader = cluster.start()
            with suite.case("every reply is that of the model"):
                work([leader], Owner.fill)
                work(cluster.nodes)
                for node in cluster.nodes:
                    expect(node.metric("store_fetched_rows_total") > 0, f"{node.id} fetched none")
            with suite.case("through a split and a merge"):
                work(cluster.nodes, meanwhile=lambda: reshape(cluster, "split", 2), depths=ALONE)
                work(cluster.nodes, meanwhile=lambda: reshape(cluster, "merge", 1), depths=ALONE)
            with suite.case("a replica that is replaced meanwhile has the same pages"):
                empty = cluster.followers()[0]
                others = [node for node in cluster.nodes if node is not empty]
                empty.kill9()
                empty.wipe()
                work(others, meanwhile=empty.start)
                cluster.wait_caught_up(empty)
                administer(cluster, "group", "transfer", str(groups(cluster)[0]), f"to={empty.id}")
                work([empty])
            with suite.case("no page outlives a flush, also after a restart"):
                work(cluster.nodes, lambda owner: mixed(owner) + owner.flush() + mixed(owner))
                cluster.kill_all()
                cluster.start()
                work(cluster.nodes, Owner.read_all)

    run("cold_collections", body)


if __name__ == "__main__":
    main()
