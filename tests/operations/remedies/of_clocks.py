"""Wrong clocks, by libfaketime."""
from pathlib import Path

from lib import ledger
from lib.released import released_binary
from lib.remedies import follows
from lib.report import expect

FAKETIME = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)


def set_clock(node, seconds):
    """Also while the node runs, if the first call came before its start."""
    expect(FAKETIME, "libfaketime is missing: tools/setup.sh installs it")
    new = Path(f"{node.dir}.clock.new")
    new.write_text(f"{seconds:+}")
    node.env = {"LD_PRELOAD": str(FAKETIME), "FAKETIME_DONT_FAKE_MONOTONIC": "1",
                "FAKETIME_TIMESTAMP_FILE": str(new.replace(f"{node.dir}.clock")),
                "FAKETIME_CACHE_DURATION": "1"}


def set_clocks(site, *offsets):
    for node, seconds in zip(site.nodes, offsets, strict=True):
        set_clock(node, seconds)


@follows("CLOCK_WRONG", "CLOCKS_DISAGREE", "WHY_LEDGER_CLOCKS", nodes=4, is_started=False)
def wrong_wall_clocks(site):
    set_clocks(site, 0, 0, 0, 0)
    site.begin()
    ledger.open_ledger(site)
    set_clocks(site, 0, 0, 0, -60)
    site.warning("CLOCK_WRONG")
    site.consult(site.diagnosis("WHY_LEDGER_CLOCKS", "ledger"), "node 4 leads no group")
    set_clocks(site, 0, -20, -40, -60)
    site.warning("CLOCKS_DISAGREE")
    set_clocks(site, 0, 0, 0, 0)
    site.await_reply("OK", "SET", "k", "v", keyspace="ledger")


@follows("CLOCK_UNSAFE", "WHY_CLOCK_UNSAFE", nodes=3, is_started=False)
def clocks_beyond_the_bound(site):
    def write():
        site.redis("SET", "k", "v", keyspace="past")
    set_clocks(site, 0, -20, -40)
    site.begin()
    site.add_keyspace("past", "history=1m", "partitions=hash:3")
    site.warning("CLOCK_UNSAFE", write)
    site.diagnosis("WHY_CLOCK_UNSAFE", "past", write)
    set_clocks(site, 0, 0, 0)
    site.await_reply("OK", "SET", "k", "v", keyspace="past")


@follows("CLOCK_SLOW", "CLOCK_FAST", nodes=3)
def drifting_monotonic_clock(site):
    node = site.node(3)
    for row, rate in ("CLOCK_SLOW", 0.5), ("CLOCK_FAST", 2):
        node.terminate()
        node.start(LD_PRELOAD=str(FAKETIME), FAKETIME=f"+0 x{rate}",
                   FAKETIME_DONT_FAKE_MONOTONIC="0")
        site.restart(site.node(int(site.warning(row)[1])))
        site.cured(row)


@follows("LOG_TIME_AHEAD", is_started=False)
def log_time_in_the_future(site):
    node = site.node(1)
    site.binary, node.flags = released_binary(), []
    set_clock(node, 3600)
    site.begin()
    node.env = {}
    site.upgrade()
    site.obey(site.warning("LOG_TIME_AHEAD"))
