"""A chain of writes through all protocols and a bank run through faults. Then the cluster is
destroyed, and each restore must be a state that the cluster has had."""

import bisect
import contextlib
import itertools
import json
import os
import random
import re
import threading
import time
from datetime import datetime
from pathlib import Path

from rig import Site

from lib.backup_agent import at_ms
from lib.cluster import ADMIN
from lib.etcd import b64
from lib.report import expect, wait_until
from lib.topics import equal, master_key

ACCOUNTS, BALANCE = [f"account{i}" for i in range(16)], 1000
LINKS = 5  # of the chain


class SecuredSite(Site):
    def start(self):
        super().start()
        made = json.loads(self.quorate("user", "key", "create", ADMIN[0], "--json"))
        self.key = made["id"], made["secret"]
        self.make_keyspace("etcd", "model=etcd", "auth=required")

    def etcd_as_admin(self, rpc, **fields):
        node = self.serving_node()
        token = self.etcd("auth/authenticate", node, name=ADMIN[0], password=ADMIN[1])["token"]
        return self.etcd(rpc, node, token=token, **fields)


def body_of(number):
    return b"%08d" % number * (20_000 if number % 4 == 0 else 1)  # some are in chunks


class Load:
    """`acknowledged` has the time of each link of the chain."""

    def __init__(self, site):
        self.site, self.acknowledged, self.transfers = site, [], 0
        self.stop, self.last_error = threading.Event(), None

    def persist(self, action, *arguments):
        while not self.stop.is_set():
            try:
                action(*arguments)
            except Exception as error:  # noqa: BLE001 - the next attempt repeats the same write
                self.last_error = error
            else:
                return True
        return False

    def write_chain(self):
        c = self.site
        links = [
            lambda n: c.s3(c.serving_node()).put_object(
                Bucket="chain", Key=f"{n:06}", Body=body_of(n)
            ),
            lambda n: c.produce("chain", 0, [str(n)]),
            lambda n: c.commit("chain", "chain", {0: n}),
            lambda n: c.etcd_as_admin("kv/put", key=b64("chain"), value=b64(str(n))),
            lambda n: c.redis("default", f"SET chain {n}"),
        ]
        for number, link in ((n, link) for n in itertools.count(1) for link in links):
            if not self.persist(link, number):
                return
            self.acknowledged.append(time.time())

    def transfer(self, rng):
        with self.site.selected("bank") as client:
            while not self.stop.is_set():
                (source, target), amount = rng.sample(ACCOUNTS, 2), rng.randint(1, 9)
                moves = ("DECRBY", source, amount), ("INCRBY", target, amount)
                replies = client.pipeline([("MULTI",), *moves, ("EXEC",)])
                self.transfers += isinstance(replies[-1], list)

    @contextlib.contextmanager
    def running(self, rng):
        threads = [threading.Thread(target=self.write_chain)]
        threads += [threading.Thread(target=self.persist, args=(self.transfer, rng))]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            self.stop.set()
            for thread in threads:
                thread.join()

    def await_progress(self):
        links, transfers = len(self.acknowledged) + 3 * LINKS, self.transfers + 20
        wait_until(
            lambda: len(self.acknowledged) > links and self.transfers > transfers,
            lambda: f"progress after {self.last_error!r}",
        )


def bank_groups(c):
    groups = [g for g in c.serving_node().ask("/v1/groups")["groups"] if g["keyspace"] == "bank"]
    return sorted(groups, key=lambda g: g["slot-first"])


def reshape(c, change, *words):
    count = len(bank_groups(c)) + change

    def is_done():
        if len(bank_groups(c)) != count:
            c.run("group", *words, status=None)  # refused during transactions or a move
        return len(bank_groups(c)) == count

    wait_until(is_done, f"{count} partitions", 0.3)


def split(c, rng):
    group = rng.choice(bank_groups(c))
    reshape(c, 1, "split", group["id"], f"at={(group['slot-first'] + group['slot-last']) // 2}")


def merge(c, rng):
    reshape(c, -1, "merge", rng.choice(bank_groups(c)[:-1])["id"])


def kill(c, rng):
    node = rng.choice(c.nodes)
    node.kill9()
    c.first_write([n for n in c.nodes if n is not node], "elected")
    node.start()
    c.wait_ready()


def rotate_keys(c, _):
    key = Path(c.key_flags[1])
    key.write_text(f"{os.urandom(32).hex()}\n{key.read_text()}")
    c.run("encryption", "rotate")


def links_of(c):
    """How often each link of the chain was written."""
    keys = [o["Key"] for o in c.s3().list_objects_v2(Bucket="chain").get("Contents", [])]
    equal(keys, [f"{n + 1:06}" for n in range(len(keys))])
    for key in keys[-4:]:
        equal(c.s3().get_object(Bucket="chain", Key=key)["Body"].read(), body_of(int(key)))
    records = [int(value) for value, _ in itertools.groupby(r.value for r in c.consume("chain"))]
    equal(records, list(range(1, len(records) + 1)))
    row = c.etcd_as_admin("kv/range", key=b64("chain"))["kvs"][0]
    etcd = next(n for n in itertools.count() if b64(str(n)) == row["value"])
    offset = c.committed_offsets("chain", "chain")[0]
    return [len(keys), len(records), offset, etcd, int(c.redis("default", "GET chain"))]


def check_point(new, source, load, unix_ms):
    """Returns by how many seconds the point precedes the time."""
    said = new.restore(at_ms(unix_ms), "--replace", "--no-staging", "--one-node", source=source)
    point = datetime.fromisoformat(re.search(r"point is (\S+ \S+)", said)[1] + "Z").timestamp()
    links = links_of(new)
    is_prefix = links == sorted(links, reverse=True) and links[0] - links[-1] <= 1
    expect(is_prefix, f"at {unix_ms} the chain has the links {links}")
    least = bisect.bisect(load.acknowledged, min(point - 1, unix_ms / 1000 - 2))
    most = bisect.bisect(load.acknowledged, unix_ms / 1000) + 1
    expect(least <= sum(links) <= most, f"at {unix_ms}: {sum(links)} links, not {least} to {most}")
    equal(sum(map(int, new.redis("bank", ("MGET", *ACCOUNTS)))), BALANCE * len(ACCOUNTS))
    return unix_ms / 1000 - point


def run_faults(c, faults, rng):
    c.must_s3("PUT", "/chain")
    c.create_topic("chain", 1)
    c.make_keyspace("bank", "partitions=hash:3")
    c.redis("bank", *(f"SET {account} {BALANCE}" for account in ACCOUNTS))
    load = Load(c)
    with load.running(random.Random(rng.random())):
        load.await_progress()
        with c.archiving() as agent:
            for fault in faults:
                fault(c, rng)
                load.await_progress()
            c.await_point()
            load.stop.set()
            agent.kill()
    c.kill_all()
    for node in c.nodes:
        node.wipe()
    return load


def disaster(directory, faults, restores):
    seed = int(os.environ.get("SEED", random.randrange(1 << 30)))
    print(f"    SEED={seed}")
    rng, home = random.Random(seed), f"{directory}/source"
    os.makedirs(home)
    with SecuredSite(home, 3, master_key(home), tls=True, users=True) as source:
        source.start()
        load = run_faults(source, faults, rng)
    with SecuredSite(f"{directory}/new", tls=True, users=True) as new:
        new.start()
        new.repository = source.repository
        ranges = new.listed()["ranges"]
        lengths = [r["to-ms"] - r["from-ms"] + 1 for r in ranges]
        print(f"    {len(load.acknowledged)} links, {load.transfers} transfers, {lengths} ms")
        equal(len(source.files("*/image-2-*")), 1)
        chosen = rng.choices(ranges, lengths, k=restores)
        times = [rng.randint(r["from-ms"], r["to-ms"]) for r in chosen]
        distance = max(check_point(new, source, load, unix_ms) for unix_ms in times)
        print(f"    each point is at most {distance:.2f} s before its time")


def short(directory):
    disaster(directory, [split, kill, merge, rotate_keys], 3)


def long(directory):
    disaster(directory, [split, kill, split, merge, kill, rotate_keys, merge] * 3, 20)


CASES = [
    ("after a disaster, three random times restore a prefix of a chain and a whole bank", short),
    ("after many faults and a disaster, so do twenty random times", long),
]
