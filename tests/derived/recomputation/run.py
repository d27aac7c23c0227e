#!/usr/bin/env python3
"""Every write command, also with repeated arguments, against each kind of consumer, error mode and
target setting. Words select cases, and `SEED=7` draws other arguments."""
import functools
import os
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from derived.consumers.common import SEED, create, keyspace, load_function, refused, status
from derived.recomputation.kinds import FUNCTION, KINDS, Source
from derived.recomputation.writes import Writer
from lib.changes import fetch_changes, read_values, replay
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.report import expect, run_cases, wait_until

FLAGS = [*LONG_REQUEST_TIMEOUT, "--debug-commands", "on"]
# The configuration of the source, and the configuration and settings of the targets.
SETUPS = [("single", "single"), ("hash", "hash"), ("range", "history"), ("single", "range"),
          ("hash", "single", "durability=memory"),
          ("single", "single", "maxmemory=64mb", "policy=noeviction"),
          ("single", "single", "maxmemory=64mb", "policy=volatile-lru"),
          ("single", "single", "maxmemory=64mb", "policy=allkeys-lru")]


def differences(got, expected):
    return [(name, got.get(name), expected.get(name)) for name in got | expected
            if got.get(name) != expected.get(name)]


def read_source(client):
    """A stream also has the entries that it has lost, as consumers see it."""
    values, changes = read_values(client), fetch_changes(client, "all")
    for key, (kind, data) in replay(changes).items():
        if kind == "stream" and key in values:
            values[key] = kind, data | values[key][1]
    return Source(values, changes)


def catch_up(target, mode):
    """With on-error=stop, an operator skips each failing record."""
    def has_settled():
        now = status(target, "c")
        return now["state"] == "stopped" or (now["state"], now["lag-ms"]) == ("running", 0)
    while wait_until(has_settled, lambda: f"progress: {status(target, 'c')}"):
        if (now := status(target, "c"))["state"] != "stopped":
            return
        expect(mode == "stop", f"{now}")
        target.must("Q.CONSUMER", "SKIP", "c")


def start_consumers(cluster, mode, settings):
    for topic in ("changes", "changes-snapshot"):
        cluster.quorate("topic", "create", topic, "partitions=1", "replicas=1")
    for number, kind in enumerate(KINDS):
        target = keyspace(cluster, f"target-{number}", *settings, "replicas=1").connect(
            cluster.node(1)
        )
        options = [*kind.options.split(), f"on-error={mode}"]
        load_function(target, "f", FUNCTION.replace("IS_VIEW", str(kind.type == "view").lower()))
        if kind.type == "view" and settings[-1].endswith("lru"):
            refused(target.call("Q.CONSUMER", "CREATE", "c", kind.type, *options), "evict")
        else:
            create(target, "c", kind.type, *options)
            catch_up(target, mode)
            yield kind, target


def compare(seed, mode, setup, directory):
    with Cluster(tempfile.mkdtemp(dir=directory), nodes=1, flags=FLAGS) as cluster:
        cluster.start()
        client = keyspace(cluster, "source", setup[0], "replicas=1").connect(cluster.node(1))
        client.must("Q.FEED", "SUBSCRIBE", "all", "")
        consumers = list(start_consumers(cluster, mode, setup[1:]))
        for phase in Writer(client, seed).phases():
            source = read_source(client)
            with ThreadPoolExecutor(len(consumers)) as pool:
                list(pool.map(lambda consumer: catch_up(consumer[1], mode), consumers))
            for kind, target in consumers:
                await_equal(functools.partial(kind.compare, source, target),
                            f"after {phase}, the {kind.type} {kind.options}")


def await_equal(read_both, what):
    """Windows close, and a topic's transactions end, after the cursor has moved."""
    wait_until(lambda: not differences(*read_both()),
               lambda: f"{what} has (name, result, expected): {differences(*read_both())!r:.900}",
               every=0.5)


CASES = [(f"on-error={mode} from {setup[0]} into {' '.join(setup[1:])}: the results are right",
          functools.partial(compare, f"{SEED} {mode} {setup}", mode, setup))
         for setup in SETUPS for mode in ("skip", "stop")]

if __name__ == "__main__":
    run_cases("recomputation", CASES)
