"""Cases that still cost too much. The suite fails when one of them no longer does: remove it
from its entry then. An entry names a case by the beginning of its counted requests."""
from collections.abc import Callable
from dataclasses import dataclass

from lib.keyspaces import Configuration


@dataclass(frozen=True)
class Known:
    what: str
    applies: Callable[[Configuration], bool]
    cases: str  # separated by commas

    def covers(self, configuration: Configuration, requests: str) -> bool:
        beginnings = tuple(f"{case} " for case in self.cases.split(", "))
        return self.applies(configuration) and f"{requests} ".startswith(beginnings)


def is_crdt(configuration: Configuration) -> bool:
    return configuration.kind in ("eventual", "causal")


KNOWN = [
    Known("a string is one row, so each change writes all of it",
          lambda c: not is_crdt(c) or "conflict=lww" in c.settings,
          "APPEND, BITFIELD, SETBIT, SETRANGE"),
    Known("pages are stored under the name of their key, so a new name copies them",
          lambda c: c.kind == "linearizable", "MOVE, RENAME, RENAMENX"),
    Known("a command with keys in several partitions copies their whole values",
          lambda c: c.kind == "linearizable" and c.is_partitioned,
          "GEOSEARCHSTORE, SINTER, SINTERCARD, SINTERSTORE, ZINTER, ZINTERCARD, ZINTERSTORE, "
          "ZRANGESTORE"),
    Known("LPOS, and a read of several keys, copy whole values", is_crdt,
          "EVAL_RO, LPOS, SINTER, SINTERCARD, ZINTER, ZINTERCARD"),
    Known("a removal visits every row of its key or keyspace before it is answered", is_crdt,
          "FLUSHDB, LREM, UNLINK"),
]
