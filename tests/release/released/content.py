"""Everything a cluster holds, as its clients and operators see it: what a released program's directory is compared by."""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import LONG_REQUEST_TIMEOUT
from lib.report import expect, wait_until

FAKETIME = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1"
WRITTEN_AT = 1709251200  # 2024-03-01: the fixtures' clocks began there, so that they are older than any machine that reads them
FLAGS = ["--memory", "64MB", "--value-max", "64KB", "--wal-segment", "2MB", "--log-keep", "1MB", *LONG_REQUEST_TIMEOUT]


def clock(now, at):
    """The environment in which a program that starts now believes it to be `at`, both in seconds."""
    return {"LD_PRELOAD": FAKETIME, "FAKETIME": f"{int(at - now):+d}", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}


def text(value):
    return value.decode("latin-1") if isinstance(value, bytes) else value


def rows_of(client):
    """{key: [value, when it ends in ms or -1, how it is kept]} of the database that the client has selected."""
    found, cursor = {}, b"0"
    while True:
        cursor, keys = client.must("SCAN", cursor, "COUNT", "500")
        asked = [words for key in keys for words in (("GET", key), ("PEXPIRETIME", key), ("OBJECT", "ENCODING", key))]
        answers = client.pipeline(asked)
        for i, key in enumerate(keys):
            value, ends, kept = answers[3 * i:3 * i + 3]
            if value is not None:  # it ended meanwhile
                found[text(key)] = [text(value), ends, text(kept)]
        if cursor == b"0":
            wait_until(lambda: client.must("DBSIZE") == len(found), lambda: f"DBSIZE is {client.must('DBSIZE')}, and there are {len(found)} keys")
            return found


def rows(node, level="lease"):
    """{keyspace: {database: its rows}} through one node, read at this level; empty databases are left out."""
    found = {}
    for keyspace in node.ask("/v1/keyspaces")["keyspaces"]:
        name = keyspace["name"]
        if name == "core":
            continue
        with node.client() as c:
            c.must("AUTH", name, "-")
            c.must("CLIENT", "LEVEL", level)
            databases = {}
            for db in range(16) if name == "default" else [None]:
                if db is not None:
                    c.must("SELECT", str(db))
                databases[str(db or 0)] = rows_of(c)
            found[name] = {db: held for db, held in databases.items() if held}
    return found


def shape(node):
    """Keyspaces, groups, nodes and settings, without what belongs to the moment."""
    groups = node.ask("/v1/groups")["groups"]
    nodes = node.ask("/v1/nodes?removed=1")["nodes"]
    keyspaces = [{key: k[key] for key in k if key != "led"} for k in node.ask("/v1/keyspaces")["keyspaces"]]
    return {"keyspaces": keyspaces,
            "settings": node.ask("/v1/settings")["settings"],
            "nodes": {str(n["id"]): [n["state"], n["rack"]] for n in nodes},
            "groups": [{key: g[key] for key in g if key in ("id", "keyspace", "slot-first", "slot-last", "from", "to", "pinned-node")}
                       | {"members": sorted([m["replica"], m["node"]] for m in g["members"])} for g in groups]}


def differing(found, wanted, where=""):
    """Where two trees differ, the first few places."""
    if isinstance(found, dict) and isinstance(wanted, dict):
        keys = sorted(set(found) | set(wanted))
        return [d for k in keys for d in differing(found.get(k), wanted.get(k), f"{where}/{k}")][:5]
    return [] if found == wanted else [f"{where}: {found!r:.150}, was {wanted!r:.150}"]


def expect_equal(found, wanted, what):
    places = differing(found, wanted)
    expect(not places, f"{what}: {places}")


def expect_sessions(node, sessions):
    """A call that was answered before the program changed is not run again."""
    with node.client() as c:
        for session, seq, command, reply in sessions:
            again = c.call("Q.SESSION", "CALL", session, str(seq), *command)
            expect(again == reply, f"call {seq} of a session answered {reply!r}, and now {again!r}")


def is_known(shaped, wanted):
    """Members a later program adds to an answer are no difference."""
    if isinstance(wanted, dict):
        return {k: is_known(shaped[k], v) if k in shaped else None for k, v in wanted.items()}
    if isinstance(wanted, list) and isinstance(shaped, list) and len(shaped) == len(wanted):
        return [is_known(s, w) for s, w in zip(shaped, wanted)]
    return shaped
