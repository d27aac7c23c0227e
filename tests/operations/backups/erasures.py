"""The keys and erasures of data subjects, through restores and outages."""

import shutil

from common import command, key_flags, redis, started

from lib.report import expect, wait_until
from lib.topics import equal

BOTH = ("MGET", "a:{ann}", "a:{bob}")
KEY = ("Q.SUBJECT", "KEY", "ann")


def add_people(c, partitions=2):
    c.make_keyspace("people", "replicas=1", "subjects=hashtag", f"partitions=hash:{partitions}")


def frozen(keys):
    """The flags for a copy of the keys file as it is now."""
    return [*keys[:-1], shutil.copy(keys[-1], f"{keys[-1]}.old")]


def new_cluster(directory):
    monday, keys = f"{directory}/monday", key_flags(directory)
    with started(directory) as c:
        add_people(c)
        redis(c, "people", ("MSET", "a:{ann}", 1, "a:{bob}", 2))
        command(c, "backup", monday, *keys)
        old_keys = frozen(keys)
        command(c, "restore", monday, "people", "--as", "copy", *keys)
        command(c, "subject", "erase", "people", "ann")
        command(c, "backup", f"{directory}/tuesday", *keys)  # the copy still has Ann's key
    with started(f"{directory}/new") as c:
        for flags in keys, old_keys:
            command(c, "restore", monday, "people", *flags)
            equal(redis(c, "people", BOTH), [[None, b"2"]])
            command(c, "ks", "drop", "people")


def two_keys(directory):
    keys, used = key_flags(directory), {}
    with started(directory) as c:

        def replace(day, flags):
            command(c, "restore", f"{directory}/{day}", "people", "--replace", *flags)

        add_people(c)
        command(c, "subject", "erase", "people", "ann")  # this erasure precedes both keys
        command(c, "backup", f"{directory}/empty", *keys)
        old_keys = frozen(keys)
        for day in "monday", "tuesday":
            replace("empty", old_keys)
            used[day] = redis(c, "people", ("SET", "a:{ann}", day), KEY)[1]
            command(c, "backup", f"{directory}/{day}", *keys)
        expect(used["monday"] != used["tuesday"], "the subject has only one key")
        for day, key in used.items():
            replace(day, keys)
            equal(redis(c, "people", BOTH, KEY), [[day.encode(), None], key])
        command(c, "subject", "erase", "people", "ann")
        command(c, "backup", f"{directory}/wednesday", *keys)
        for day in used:
            command(c, "backup", "verify", f"{directory}/{day}", *keys, says=["intact: 0 keys"])
    with open(keys[-1], encoding="ascii") as file:
        sealed = file.read().partition('"subjects":"')[2].partition('"')[0]
    equal(len(sealed), 2 * (12 + 16), "the digits of a list without keys")


def no_quorum(directory):
    keys = key_flags(directory)
    with started(directory, 3, flags=(), tls=True, users=True) as c:

        def restored(day):
            said = command(c, "restore", f"{directory}/{day}", "people", "--as", day, *keys)
            expect("erased subjects" not in said, said)
            return redis(c, day, ("DBSIZE",))[0]

        def holds_partitions(node):
            groups = c.ask("/v1/groups?keyspace=people")["groups"]
            return any(g["members"][0]["node"] == node.id for g in groups)

        command(c, "rebalance", "pause")
        add_people(c, 6)
        redis(c, "people", *(("SET", f"a{{old{i}}}", i) for i in range(30)))
        command(c, "backup", f"{directory}/whole", *keys)
        redis(c, "people", *(("SET", f"a{{new{i}}}", i) for i in range(90)))
        leader = c.core_leader().id
        victim = next(n for n in c.nodes if n.id != leader and holds_partitions(n))
        victim.kill9()
        says = ["may lack their latest erasures"]
        command(c, "backup", f"{directory}/others", "--exclude", "people", *keys, says=says)
        command(c, "backup", f"{directory}/partial", "--skip-damaged", *keys, status=3, says=says)
        victim.start()
        wait_until(victim.is_ready, "the node is back")
        equal(restored("whole"), 30)
        expect(30 < restored("partial") < 120, "the partial backup has no new subjects, or all")


CASES = [
    ("a new cluster learns the erasures from the keys file", new_cluster),
    ("a subject keeps both of its keys until it is erased", two_keys),
    ("subjects without a quorum stop no selected or partial backup", no_quorum),
]
