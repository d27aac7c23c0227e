"""Writes that only the log of a damaged leaderless replica has."""

from functools import partial

from lost_rows import damage_at
from recovery_site import RecoverySite

from lib.patience import administer
from lib.recover import losses, recover
from lib.report import expect, wait_until
from lib.tables import load_beyond_log

COUNTERS = [f"{{k1}}{i}" for i in range(20)]


def load(site, *settings):
    """Returns a part of the value of `k50`, which is far from the counters."""
    site.begin()
    return load_beyond_log(site, *settings)["k50"][100:120]


def increment(site, expected):
    for key in COUNTERS:
        site.await_reply(expected, "INCR", key, keyspace="data")


def await_counters(site, expected):
    for key in COUNTERS:
        site.await_reply(expected, "GET", key, keyspace="data")


def only_replica(directory, setting, is_offline=True):
    with RecoverySite(directory) as site:
        text = load(site, setting)
        node = site.node(1)
        if not is_offline:
            recover([node])
        increment(site, 1)
        site.await_reply(1, "DEL", "k50", keyspace="data")
        increment(site, 2)
        group = str(site.groups("data")[0]["id"])
        site.kill_all()
        damage_at(node, text)
        if not is_offline:
            node.start()
            wait_until(lambda: "group recover" in site.output("status"), "the advice", 0.2)
            administer(site, "group", "recover", group, "--accept-loss")
        else:
            expect(losses(recover([node]), "damaged"), "the plan is silent")
        await_counters(site, b"2")
        increment(site, 3)
        node.kill9()
        node.start()
        await_counters(site, b"3")
        site.join()
        wait_until(
            lambda: [m["role"] for m in site.groups("data")[0]["members"]].count("voter") == 2,
            "a second replica",
            0.2,
        )
        increment(site, 4)


def unsent_writes(directory, setting):
    with RecoverySite(directory) as site:
        text = load(site, setting, "write=1")
        site.node(2).kill9()
        site.node(3).kill9()
        site.await_reply("OK", "SET", "k50", "5", keyspace="data")
        site.await_reply(6, "INCR", "k50", keyspace="data")
        increment(site, 1)
        site.kill_all()
        damage_at(site.node(1), text)
        site.start()
        await_counters(site, b"1")
        site.await_reply(b"6", "GET", "k50", keyspace="data")


CASES = [
    *[
        (
            f"leaderless log: a survivor with {setting} replays",
            partial(only_replica, setting=setting),
        )
        for setting in ("consistency=eventual", "consistency=causal")
    ],
    (
        "leaderless log: the last replica replays",
        partial(only_replica, setting="consistency=eventual", is_offline=False),
    ),
    *[
        (
            f"leaderless log: unsent writes with {setting} outlive a resync",
            partial(unsent_writes, setting=setting),
        )
        for setting in ("consistency=eventual", "consistency=causal")
    ],
]
