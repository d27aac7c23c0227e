#!/usr/bin/env python3
"""The differential test for copies. The source runs the stream of crossing/differential. After each
batch, an observer, a mirror and a cache must answer the batch's reads as the source does."""
import contextlib
import os
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "differential"))
from pair import Side, is_transient
from replies import canonical
from scenarios import SCENARIOS
from stream import KEYS, Stream

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, free_offset
from lib.commands import read_table
from lib.keyspaces import CONFIGURATIONS, Keyspace
from lib.report import expect, run, wait_until

BATCHES = 1000 if os.environ.get("LONG") else 30
SEED = int(os.environ.get("SEED", "1"))
SINGLE, HASH = CONFIGURATIONS[:2]
ALONE = ("replicas=1", "--accept-risk")
UNLINKED = {"evalsha_ro", "fcall_ro"}  # links copy neither scripts nor functions


def answer(side, call):
    def served():
        reply = side.pipeline([call])[0][-1]
        return not is_transient(reply) and [canonical(call, reply)]

    return wait_until(served, f"{call} is served")[0]


def catch_up(source, copy):
    mark = os.urandom(8)
    source.client.must("SET", "mark", mark)
    wait_until(lambda: copy.client.call("GET", "mark") == mark, "the copy catches up")


def compare_stream(source, copy, is_comparable):
    table = read_table(source.client)
    stream = Stream(table, " ".join(SCENARIOS.values()), SEED)
    differences, compared = {}, set()
    for _ in range(BATCHES):
        calls = stream.batch(50)
        source.pipeline(calls)
        catch_up(source, copy)
        for call in calls:
            if "readonly" in table[call.name].flags and is_comparable(call):
                compared.add(call.name)
                found, expected = answer(copy, call), answer(source, call)
                if found != expected:
                    differences[call.name] = f"{call}: {found!r:.200}, not {expected!r:.200}"
        found, expected = copy.read_state(), source.read_state()
        wrong = [key for key in KEYS if found.get(key) != expected.get(key)]
        expect(not wrong, f"the values of {wrong} differ")
    expect(not differences, "\n    ".join(differences.values()))
    expect(len(compared) > 80, f"only {len(compared)} commands were compared")


def compare_expiry(source, copy):
    """The source is down when the deadline passes, so no removal reaches the copy."""
    deadline = int(time.time() * 1000) + 3000
    source.client.must("SET", "session", "valid", "PXAT", deadline)
    source.client.must("HSET", "fields", "kept", 1, "timed", 2)
    source.client.must("HPEXPIREAT", "fields", deadline, "FIELDS", 1, "timed")
    catch_up(source, copy)
    copy.client.must("EXISTS", "session", "fields")  # a cache loads them
    source.node.kill9()
    wait_until(lambda: copy.client.call("HKEYS", "fields") == [b"kept"], "the field expires")
    expect(copy.client.call("GET", "session") != b"valid", "the key outlives its deadline")


def check(source, copy, is_comparable):
    with contextlib.closing(source), contextlib.closing(copy):
        compare_stream(source, copy, is_comparable)
        compare_expiry(source, copy)


def observer(directory):
    with Cluster(directory, 2, LONG_REQUEST_TIMEOUT) as cluster:
        cluster.start()
        keyspace = Keyspace(cluster, "data", SINGLE, "observers=1", "level=local", *ALONE)
        group = wait_until(
            lambda: next((g for g in keyspace.groups() if g["leader-node"] and not g["operation"]
                          and len(g["members"]) == 2), None), "an observer")
        voter, other = sorted(cluster.nodes, key=lambda node: node.id != group["leader-node"])
        check(Side(keyspace, voter, "reference", 2), Side(keyspace, other, "tested", 2),
              lambda _: True)


def link(directory, is_comparable, *options):
    offset = free_offset(2)
    near, far = (Cluster(f"{directory}{i}", 1, LONG_REQUEST_TIMEOUT, offset + i) for i in range(2))
    address = f"127.0.0.1:{near.node(1).redis_port}"
    far.flags += ["--link-to", address]
    with near, far:
        near.start()
        far.start()
        source, copy = (Keyspace(cluster, "data", HASH, *ALONE) for cluster in (near, far))
        far.quorate("link", "create", "data", f"from=redis://{address}/data", *options)
        check(Side(source, near.node(1), "reference", 3), Side(copy, far.node(1), "tested", 3),
              is_comparable)


def mirror(directory):
    link(directory, lambda call: call.name not in UNLINKED, "mode=mirror")


def is_served_by_cache(call):
    """As the manual says. A command without keys sees only the cached keys."""
    has_patterns = call.name == "sort_ro" and {"BY", "GET"} & set(call.words)
    return (call.keys and call.name not in {*UNLINKED, "xread"} and not has_patterns
            and all(map(is_served_by_cache, call.inner)))


def cache(directory):
    link(directory, is_served_by_cache, "mode=cache", "offline=serve")


def body(suite):
    for case in observer, mirror, cache:
        claim = f"{case.__name__}: reads and expiry equal the source's"
        if suite.wants(claim):
            with suite.case(claim):
                case(os.path.join(suite.dir, case.__name__))


if __name__ == "__main__":
    run("copies", body)
