#!/usr/bin/env python3
"""A keyspace read as it was, by redis-py, on real nodes: accounts whose sum never changes, counted up in many requests of one moment while
money moves, a node is killed and partitions are split; and what was flushed or is too long ago is refused by name. Ends with
`N passed, N failed, N skipped`."""
import os
import random
import sys
import threading
import time

import redis

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.keyspaces import Configuration, Keyspace
from lib.redis_client import redis_client
from lib.report import expect, run_cases, wait_until

ACCOUNTS, MONEY = 60, 1000


def connect(node, keyspace):
    return redis_client(port=node.redis_port, db=keyspace, decode_responses=True)


def make(cluster, name, *settings):
    cluster.make_keyspace(name, *settings)
    for n in cluster.nodes:
        wait_until(lambda n=n: takes_writes(n, name), f"node {n.id} takes writes of {name}")


def takes_writes(node, name):
    try:
        return connect(node, name).set("ready", 1)
    except redis.RedisError:
        return False


class Payer(threading.Thread):
    """Moves money between accounts until it is told to end."""

    def __init__(self, cluster, keyspace):
        super().__init__(daemon=True)
        self.cluster, self.keyspace, self.ends, self.paid = cluster, keyspace, threading.Event(), 0
        self.chance = random.Random(1)

    def run(self):
        while not self.ends.is_set():
            try:
                r = connect(self.chance.choice(self.cluster.nodes), self.keyspace)
                while not self.ends.is_set():
                    a, b = self.chance.sample(range(ACCOUNTS), 2)
                    with r.pipeline(transaction=True) as p:
                        p.decrby(f"account:{a}", 7)
                        p.incrby(f"account:{b}", 7)
                        p.execute()
                    self.paid += 1
            except (redis.RedisError, OSError):
                time.sleep(0.05)


def now(r):
    seconds, microseconds = r.time()
    return f"ts:{seconds}.{microseconds:06d}"


def answered(r, *words):
    """The parts of a transaction over partitions may still be on their way, and busy nodes know little of each other's clocks."""
    def ask():
        try:
            return [r.execute_command(*words)]
        except redis.RedisError as e:
            expect(str(e).split()[0] in ("NOQUORUM", "TRYAGAIN", "CLOCKUNSAFE", "OVERLOADED"), f"{words[:3]}: {e}")
            return None
    return wait_until(ask, f"{words[:3]} is answered")[0]


def at(r, moment, *words):
    return answered(r, "AT", moment, *words)


def scan(r, moment):
    """Each key by a request of its own, as SCAN finds it: (key, balance)."""
    cursor, found = "0", {}
    while True:
        cursor, keys = at(r, moment, "SCAN", cursor, "COUNT", 7)
        found.update({key: int(at(r, moment, "GET", key)) for key in keys if key.startswith("account:")})
        if cursor in ("0", 0):
            return found


def sums_stay(folder):
    with Cluster(os.path.join(folder, "sums"), 3, flags=["--memory", "128MB", *LONG_REQUEST_TIMEOUT]) as cluster:
        cluster.start()
        make(cluster, "bank", "partitions=hash:4", "history=1h")
        r = connect(cluster.nodes[0], "bank")
        answered(r, "MSET", *(word for i in range(ACCOUNTS) for word in (f"account:{i}", MONEY)))
        payer = Payer(cluster, "bank")
        payer.start()
        seen = {}
        for step in range(12):
            wait_until(lambda paid=payer.paid: payer.paid > paid + 10, "money moves")
            reader = connect(cluster.nodes[step % 3], "bank")
            moment = now(reader)
            seen[moment] = scan(reader, moment)
            expect(len(seen[moment]) == ACCOUNTS, f"{len(seen[moment])} accounts at {moment}")
            expect(sum(seen[moment].values()) == ACCOUNTS * MONEY, f"the sum at {moment} is {sum(seen[moment].values())}")
            if step == 4:
                cluster.nodes[2].kill9()
                cluster.nodes[2].start()
                wait_until(lambda: takes_writes(cluster.nodes[2], "bank"), "it is back")
        payer.ends.set()
        payer.join()
        expect(len({tuple(sorted(balances.items())) for balances in seen.values()}) > 6, "the moments differ")
        for n in cluster.nodes:  # whichever node is asked, and though all have started anew
            n.kill9()
        for n in cluster.nodes:
            n.start()
        for n in cluster.nodes:
            wait_until(lambda n=n: takes_writes(n, "bank"), "all are back")
            reader = connect(n, "bank")
            for moment, balances in seen.items():
                expect(scan(reader, moment) == balances, f"node {n.id} has another past at {moment}")
        print(f"    {payer.paid} transfers, {len(seen)} moments")


def what_is_gone_is_refused(folder):
    with Cluster(os.path.join(folder, "gone"), 1, flags=["--memory", "128MB", *LONG_REQUEST_TIMEOUT]) as cluster:
        cluster.start()
        make(cluster, "notes", "partitions=hash:1", "replicas=1", "history=1h")
        r = connect(cluster.nodes[0], "notes")

        def refusal(*words):
            try:
                return f"no error: {r.execute_command(*words)}"
            except redis.RedisError as e:
                return str(e)

        r.hset("h", mapping={f"f{i}": "x" * 50 for i in range(300)})
        r.rpush("l", *range(200))
        then = now(r)
        r.delete("h")
        r.ltrim("l", 0, 0)
        expect(len(at(r, then, "HGETALL", "h")) in (300, 600), "all fields of a hash that is gone")
        expect(at(r, then, "LRANGE", "l", 0, -1) == [str(i) for i in range(200)], "a list as it was")
        expect(refusal("AT", then, "SET", "a", "1").startswith("LEVEL 'set' writes"), "what was cannot be changed")
        expect(refusal("AT", "ts:soon", "GET", "a").startswith("LEVEL 'ts:soon' is not a valid timestamp"), "a moment that is none")
        expect("is in the future" in refusal("AT", f"ts:{int(time.time()) + 86400}", "GET", "a"), "nor the future")
        expect(refusal("AT", "ts:-7200", "GET", "a").startswith("NOHISTORY the history of that time"), "what was before there was history")
        r.flushdb()
        expect(refusal("AT", then, "GET", "a").startswith("NOHISTORY"), "what was flushed")
        r = connect(cluster.nodes[0], "default")
        expect(refusal("AT", then, "GET", "a").startswith("NOHISTORY keyspace default keeps no history"), "a keyspace without history")
        for name, setting in (("carts", "consistency=eventual"), ("flags", "leader=none")):
            make(cluster, name, setting, "replicas=1")
            r = connect(cluster.nodes[0], name)
            expect("cannot keep history" in refusal("AT", then, "GET", "a"), f"with {setting} no setting helps: {refusal('AT', then, 'GET', 'a')}")


def fill_stream(client, key):
    """Idempotency records, released entries and an index by delivery time, each over several pages. Returns the ids."""
    client.must("XGROUP", "CREATE", key, "g", 0, "MKSTREAM")
    client.must("XCFGSET", key, "IDMP-DURATION", 3600, "IDMP-MAXSIZE", 1000)
    ids = client.pipeline([("XADD", key, "IDMP", "p", i, "*", "f", "v") for i in range(400)])
    client.must("XREADGROUP", "GROUP", "g", "c", "CLAIM", 3600000, "STREAMS", key, ">")
    client.must("XNACK", key, "g", "FAIL", "IDS", 200, *reversed(ids[:200]))
    return ids


def streams_keep_their_state(folder):
    with Cluster(os.path.join(folder, "streams"), 1, flags=["--memory", "128MB", *LONG_REQUEST_TIMEOUT]) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        keyspace = Keyspace(cluster, "jobs", Configuration("jobs", "linearizable", ("partitions=range", "replicas=1", "history=1h")))
        client = keyspace.connect(node)
        client.must("Q.FEED", "BEGIN")
        ids = {key: fill_stream(client, key) for key in ("a", "z")}
        dumps = {key: client.must("DUMP", key) for key in ids}
        then, place = now(connect(node, "jobs")), client.must("Q.FEED", "READ", "$")[0]
        keyspace.split("m")
        for key, added in ids.items():
            expect(client.must("DUMP", key) == dumps[key], f"{key} is the same after the split")
            expect(client.must("XADD", key, "IDMP", "p", 7, "*", "f", "v") == added[7], f"{key} knows a duplicate")
            claimed = client.must("XREADGROUP", "GROUP", "g", "d", "COUNT", 2, "CLAIM", 3600000, "STREAMS", key, ">")[0][1]
            expect([entry[0] for entry in claimed] == [added[199], added[198]], f"{key} keeps the order of releases: {claimed}")
            client.must("XNACK", key, "g", "FATAL", "IDS", 1, added[300])
            client.must("XACKDEL", key, "g", "DELREF", "IDS", 1, added[0])
            client.must("XCFGSET", key, "IDMP-MAXSIZE", 5)
        changes = client.must("Q.FEED", "READ", place)[1]
        for key in ids:
            events = b" ".join(change[2] for change in changes if change[3] == key.encode())
            expect(events == b"xadd-duplicate xgroup-createconsumer xreadgroup xnack xdel xcfgset", f"the feed of {key}: {events}")
        later = {key: client.must("DUMP", key) for key in ids}
        node.kill9()
        node.start()
        cluster.wait_ready()
        client = keyspace.connect(node)
        for key in ids:
            wait_until(lambda key=key: client.call("DUMP", key) == later[key], f"{key} is the same after a restart")
            wait_until(lambda key=key: client.call("AT", then, "DUMP", key) == dumps[key], f"{key} is read as it was")
            expect(later[key] != dumps[key], f"{key} has changed")


CASES = [("all that is read of one moment belongs together, then and later", sums_stay),
         ("what is not kept is refused by name", what_is_gone_is_refused),
         ("streams keep idempotency records and released entries through a split, in history and in the feed", streams_keep_their_state)]

if __name__ == "__main__":
    run_cases("history", CASES)
