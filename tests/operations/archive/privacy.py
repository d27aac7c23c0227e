"""Erasure, residency and secret shares beside an archive."""

import json
import shutil
from pathlib import Path

from rig import started

from lib.report import expect, wait_until
from lib.topics import equal, master_key


def erasure(directory):
    encrypted = master_key(directory)
    with started(f"{directory}/a", flags=encrypted) as c, started(f"{directory}/b") as new:
        c.make_keyspace("people", "subjects=hashtag")
        c.make_keyspace("gone")
        with c.archiving():
            c.redis("people", "SET name:{ann} Ann", "SET name:{bob} Bob")
            c.redis("gone", "SET k v")
            before = c.await_point()
            c.redis("people", "Q.SUBJECT ERASE ann")
            c.run("ks", "drop", "gone", "--erase", "--yes")
            c.await_point()
            new.restore(before, source=c, says=["gone is not restored"])
            equal(new.redis("people", "MGET name:{ann} name:{bob}"), [None, b"Bob"])

            keys, older = Path(c.key_flags[-1]), Path(directory, "older")
            shutil.copytree(c.repository, older)
            rows = json.loads(keys.read_text())["backup-keys"]
            salts = [row["archives"] for row in rows if "archives" in row]
            c.run("subject", "purge", "people")
            c.await_point()
            after = c.await_point()
            expect(salts[0][0]["salt"] not in keys.read_text(), "the purge has kept the salt")
        c.restore(before, "people", "--as", "early", status=1, says=["the nearest later one"])
        flags = "--at", before, "--as", "early", *c.key_flags
        c.run("restore", older, "people", *flags, status=1, says=["a key of", "is missing"])
        c.restore(after, "people", "--as", "late")
        equal(c.redis("late", "MGET name:{ann} name:{bob}"), [None, b"Bob"])
        c.restore(before, "default", "--as", "others")


def residency_and_shares(directory):
    with started(directory, flags=("--datacentre", "eu")) as c:
        c.make_keyspace("bound", "datacentres=eu", "residency=strict")
        c.make_keyspace("sums")
        c.redis("bound", "SET k v")
        with c.archiving("exclude=sums", "lease=3s", flags=("--datacentre", "us")):
            for keyspace, reply in ("default", "ERR an archive would keep"), ("sums", ""):
                with c.selected(keyspace) as client:
                    client.must("Q.SUM", "OPEN", "round", "LENGTH", 1, "MIN", 2)
                    said = str(client.call("Q.SUM", "ADD", "round", bytes(16)))
                    expect(said.startswith(reply) and ("archive" in said) == bool(reply), said)
            c.restore(c.await_point(), "bound", status=1, says=["no recovery point"])
        with c.agent("--datacentre", "eu"):
            c.redis("bound", "SET k archived")
            c.await_point()
            at = c.await_point()
        c.redis("bound", "SET k live")
        c.restore(at, "bound", "--replace", status=1, says=["has a residency in eu"])
        c.restore(at, "bound", "--replace", "--datacentre", "eu")
        equal(c.redis("bound", "GET k"), b"archived")


def refused_keys_file(directory):
    with started(directory) as c:
        keys = Path(c.key_flags[-1])
        keys.write_text('{"cluster": "0123", "backup-keys": []}')
        c.schedule()
        with c.agent():
            reason = "has the keys of another cluster"
            wait_until(lambda: reason in c.archive().get("problem", ""), c.archive, 0.1)
            keys.unlink()
            c.await_point()


CASES = [
    ("the status says why the agent refuses a keys file", refused_keys_file),
    ("an erased subject stays erased, and a purge shreds the earlier archive", erasure),
    ("an archive obeys residency, and excludes secret shares", residency_and_shares),
]
