"""What the last replica keeps after it has lost rows."""

import os
from functools import partial
from pathlib import Path

from recovery_site import RecoverySite

from lib.recover import command, losses, recover
from lib.report import expect, wait_until
from lib.tables import damage_checkpoint_records, damage_store, load_beyond_log
from lib.topics import equal

LONG_SCRIPT = "for i = 1, 300000 do redis.call('INCR', KEYS[1]) end"


def empty_the_log(site):
    site.stop_all()
    recover(site.nodes)
    site.wait_ready()


def dependent_tail(directory, is_offline):
    members = [os.urandom(300) for _ in range(2000)]
    with RecoverySite(directory, 1) as site:
        site.begin()
        site.must("SADD", "{a}big", *members)
        site.must("SADD", "{a}intact", *members[:3])
        empty_the_log(site)
        site.must("EVAL", LONG_SCRIPT, 1, "{a}count")
        site.must("SINTERSTORE", "{a}intact", "{a}intact", "{a}big")
        site.must("SADD", "{a}big", "new")
        script = "redis.call('SADD', KEYS[1], #redis.call('SMEMBERS', KEYS[2]))"
        site.must("EVAL", script, 2, "{a}intact", "{a}big")
        site.kill_all()
        node = site.node(1)
        damage_store(node, 0.5)
        if is_offline:
            said = str(losses(recover([node]), "damaged"))
        else:
            Path(node.dir, "accept-loss").touch()
            site.start()
            said = node.log_since_start()
        expect("log entries are lost" in said, said)
        for _ in range(2):
            site.await_reply(3, "SCARD", "{a}intact")
            equal(site.must("GET", "{a}count"), b"300000")
            equal(site.must("EXISTS", "{a}big"), 0)
            site.kill_all()
            site.start()


def lost_checkpoint_record(directory, starts_first, is_encrypted=False):
    with RecoverySite(directory, is_encrypted=is_encrypted) as site:
        site.begin()
        rows = load_beyond_log(site)
        site.kill_all()
        node = site.node(1)
        damage_checkpoint_records(node, is_encrypted)
        if starts_first:
            node.start()
            wait_until(lambda: "node starts" in node.log_since_start(), "a start")
            node.kill9()
        expect("store.quarantine-" in command(node, "plan"), "the plan is silent")
        equal(list(Path(node.dir).glob("*quarantine*")), [])
        recover([node], "--empty-lost")
        site.await_reply("OK", "SET", "k", "v", keyspace="data")
        node.terminate()
        kept = b"".join(p.read_bytes() for p in Path(node.dir).glob("store.quarantine-1/*.sst"))
        expect(len(kept) > 0.9 * sum(map(len, rows.values())), f"{len(kept)} bytes are kept")
        readable = sum(value[999:1040] in kept for value in rows.values())
        expect(readable == 0 if is_encrypted else readable > 90, f"{readable} values are readable")


CASES = [
    (
        "a recovery applies no entry that depends on a lost row",
        partial(dependent_tail, is_offline=True),
    ),
    (
        "accept-loss applies no entry that depends on a lost row",
        partial(dependent_tail, is_offline=False),
    ),
    (
        "rows without a checkpoint record stay after a start",
        partial(lost_checkpoint_record, starts_first=True),
    ),
    (
        "rows without a checkpoint record stay encrypted",
        partial(lost_checkpoint_record, starts_first=False, is_encrypted=True),
    ),
]
