"""Ledgers in backups, and their read-only copies."""

import re
from pathlib import Path

from common import command, key_flags, redis, started

from lib import ledger
from lib.report import expect, wait_until

LIBRARY = """#!lua name=books
redis.register_function{function_name='read', flags={'no-writes'},
                        callback=function(keys) return redis.call('GET', keys[1]) end}"""


def read_only_with_proofs(directory):
    backup, keys = f"{directory}/backup", key_flags(directory)
    with started(directory, 4, tls=True, users=True) as c:
        ledger_id = ledger.open_ledger(c)
        redis(c, "ledger", *(("SET", i, "old") for i in range(200)), ("FUNCTION", "LOAD", LIBRARY))
        said = ledger.verify(directory, ledger_id, *redis(c, "ledger", ("Q.PROOF", 0)))
        batch = re.search(r"batch (\d+)", said)[1]
        redis(c, "ledger", ("SET", 0, "new"))
        command(c, "backup", backup, *keys)
        command(c, "backup", "verify", backup, "--rehearse", *keys, says=["204 keys"])
        command(c, "restore", backup, *keys, says=["skipped ledger"])
        command(c, "restore", backup, "ledger", "--replace", *keys, status=1, says=["--as"])
        command(c, "settings", "drop=keep")
        command(c, "ks", "drop", "ledger", "--yes")
        command(c, "restore", backup, "ledger", *keys, says=["204 keys"])
        for node in c.nodes:
            node.kill9()
        c.start()
        wait_until(lambda: ledger.says(c.node(1), "GET", 0) == b"new", "the copy serves")
        expect(redis(c, "ledger", ("FCALL_RO", "read", 1, 1)) == [b"old"], "functions run")
        expect(ledger.name(ledger.says(c.node(1), "DEL", 0)) == "READONLY", "writes are refused")
        for words, value in ((), "new"), (("AT", batch), "old"), (("SINCE", batch), "new"):
            said = ledger.verify(directory, ledger_id, *redis(c, "ledger", ("Q.PROOF", 0, *words)))
            expect(value in said and "refused" not in said, f"the proof {words}: {said}")
        command(c, "explain", "ledger", says=["restored ledger"])
        command(c, "restore", backup, "ledger", "--key", 0, *keys, status=1, says=["only whole"])
        command(c, "export", f"{directory}/dump.rdb", "ledger", says=["204 keys"])


def without_quorum(directory):
    backup = Path(directory, "backup")
    with started(directory, 4) as c:
        ledger.open_ledger(c)
        redis(c, "ledger", ("SET", "k", "v"), ("Q.PROOF", "k"))
        c.node(4).kill9()
        c.node(3).kill9()
        words = ("backup", backup, "--include", "ledger", "--skip-damaged")
        command(c, *words, status=3, says=["missing from ledger: the writes after"])
        secrets = [key.read_bytes()[12:44] for key in Path(directory).rglob("ledger-*.key")]
        stored = b"".join(file.read_bytes() for file in backup.iterdir())
        expect(secrets and not any(s in stored for s in secrets), "the backup has no private key")
        c.node(3).start()
        command(c, "restore", backup, "ledger", "--as", "copy", says=["missing from ledger"])
        expect(redis(c, "copy", ("GET", "k")) == [b"v"], "the signed write is back")


CASES = [
    ("a ledger is restored read-only, with its proofs", read_only_with_proofs),
    ("a ledger without a quorum is backed up as of its last checkpoint", without_quorum),
]
