"""What the cases of this suite share."""
import os
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

from lib.keyspaces import CONFIGURATIONS, Keyspace
from lib.patience import administer
from lib.report import expect, wait_until
from lib.resp import Closed, RespError

BY_NAME = {configuration.name: configuration for configuration in CONFIGURATIONS}
SEED = int(os.environ.get("SEED", "1"))
LONG = bool(os.environ.get("LONG"))
TRANSIENT = ("NOQUORUM", "TRYAGAIN", "UNKNOWN", "OVERLOADED", "NOTREADY", "ABORTED", "BUSY")


def equal(got, expected, what="the reply"):
    expect(got == expected, f"{what} is {got!r:.700}, not {expected!r:.700}")


def refused(reply, words):
    expect(isinstance(reply, RespError) and words in reply, f"{reply!r:.300} lacks {words!r}")


def pairs(flat):
    return dict(zip(flat[::2], flat[1::2], strict=True))


def keyspace(cluster, name, configuration="hash", *settings):
    return Keyspace(cluster, name, BY_NAME[configuration], *settings)


def connect(space, node=None, user="admin"):
    client = (node or next(n for n in space.cluster.nodes if n.alive())).client()
    wait_until(lambda: client.call("AUTH", user, "password") == "OK", f"{user} logs in")
    wait_until(lambda: client.call("SELECT", space.number) == "OK", "the node has the keyspace")
    return client


class Roaming:
    """A connection that repeats its requests, on any node, until none of them fails transiently."""

    def __init__(self, space, seed=0, nodes=None):
        self.space, self.rng, self.client = space, random.Random(seed), None
        self.nodes = nodes or space.cluster.nodes

    def attempt(self, commands):
        try:
            self.client = self.client or connect(
                self.space, self.rng.choice([n for n in self.nodes if n.alive()]))
            replies = self.client.pipeline(commands)
        except (Closed, OSError):
            self.client = None
            return None
        return not any(isinstance(r, RespError) and r.name in TRANSIENT
                       for r in replies) and replies

    def pipeline(self, commands):
        replies = wait_until(lambda: self.attempt(commands), f"an answer to {commands[0]}")
        errors = [reply for reply in replies if isinstance(reply, RespError)]
        expect(not errors, f"{commands[0]}: {errors[:1]}")
        return replies

    def must(self, *words):
        return self.pipeline([words])[0]


def create(client, name, kind, *options):
    equal(client.call("Q.CONSUMER", "CREATE", name, kind, *options), "OK")


def status(client, name):
    (row,) = client.must("Q.CONSUMER", "LIST", name)
    return {k.decode(): v.decode() if isinstance(v, bytes) else v for k, v in pairs(row).items()}


def await_state(client, name, state, **more):
    wanted = {"state": state, **{k.replace("_", "-"): v for k, v in more.items()}}
    wait_until(lambda: wanted.items() <= status(client, name).items(),
               lambda: f"{wanted} in {status(client, name)}")
    return status(client, name)


def await_idle(client, name):
    return await_state(client, name, "running", lag_ms=0)


def hashes(client):
    """All keys of the connection's database, which are hashes, as text."""
    keys = client.must("KEYS", "*")
    values = client.pipeline([("HGETALL", key) for key in keys]) if keys else []
    return {key.decode(): {f.decode(): v.decode() for f, v in pairs(value).items()}
            for key, value in zip(keys, values, strict=True)}


def load_function(client, name, body):
    client.must("FUNCTION", "LOAD", "REPLACE",
                f"#!lua name={name}\nredis.register_function('{name}', function(keys, args)\n"
                f"local record = cmsgpack.unpack(args[1])\n{body}\nend)")


def split_one(cluster, space):
    before = space.groups()

    def has_split():
        groups = space.groups()
        if len(groups) == len(before) and not any(group["operation"] for group in groups):
            with suppress(Exception):  # the map shows whether it took effect
                administer(cluster, "group", "split", str(random.choice(groups)["id"]))
        return len(groups) > len(before)
    wait_until(has_split, f"a split of {space.name}", every=0.2)


def restart(cluster, node):
    node.kill9()
    node.start()
    cluster.wait_ready()


@contextmanager
def in_background(*loops):
    """Each loop is called again and again until the block ends, and its failure is the block's."""
    is_over = threading.Event()

    def repeat(loop):
        while not is_over.is_set():
            loop()
    with ThreadPoolExecutor(len(loops)) as pool:
        futures = [pool.submit(repeat, loop) for loop in loops]

        def check():
            for future in futures:
                if future.done():
                    future.result()
        try:
            yield check
        finally:
            is_over.set()
        for future in futures:
            future.result()
