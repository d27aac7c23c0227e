"""The product's command table, as COMMAND and COMMAND DOCS report it."""
from dataclasses import dataclass

from lib.report import expect


@dataclass(frozen=True)
class Argument:
    name: str
    type: str
    token: str | None
    flags: frozenset[str]
    parts: tuple["Argument", ...]  # of a block or a oneof


@dataclass(frozen=True)
class Command:
    name: str  # like "get" or "xgroup|create"
    group: str
    flags: frozenset[str]
    complexity: str
    arguments: tuple[Argument, ...]
    is_internal: bool = False  # only the nodes themselves may send it


# Internal, but a client may send them.
OBEY_KEY_RULES = ("q.txn|claim", "q.txn|release", "q.txn|saw", "q.txn|script")


def as_dict(reply: list) -> dict:
    return {name.decode(): value for name, value in zip(reply[::2], reply[1::2], strict=True)}


def parse_arguments(reply: list) -> tuple[Argument, ...]:
    return tuple(
        Argument(a["name"].decode(), a["type"].decode(), a.get("token", b"").decode() or None,
                 frozenset(a.get("flags", ())), parse_arguments(a.get("arguments", [])))
        for a in map(as_dict, reply))


def read_table(client) -> dict[str, Command]:
    """Every command and subcommand by name. A container is represented by its subcommands."""
    infos = client.must("COMMAND")
    flags = {row[0].decode(): row[2] for info in infos for row in (info, *info[9])}
    table = {}
    for container, reply in as_dict(client.must("COMMAND", "DOCS")).items():
        for name, row in (as_dict(as_dict(reply).get("subcommands", []))
                          or {container: reply}).items():
            docs = as_dict(row)
            table[name] = Command(name, docs["group"].decode(), frozenset(flags[name]),
                                  docs.get("complexity", b"").decode(),
                                  parse_arguments(docs.get("arguments", [])),
                                  docs.get("summary", b"").startswith(b"Internal: ")
                                  and name not in OBEY_KEY_RULES)
    return table


def select(table: dict[str, Command], names: str) -> set[str]:
    """The rows that these names stand for: a container's name stands for its subcommands."""
    found = set()
    for name in names.split():
        rows = {row for row in table if name in (row, row.partition("|")[0])}
        expect(rows, f"the command table has no {name}")
        found |= rows
    return found


# No keyspace takes part in these, so no test of keyspaces runs them.
NOT_ABOUT_KEYS = (
    "acl asking auth bgrewriteaof client cluster command config debug echo hello info latency "
    "memory|doctor memory|malloc-stats memory|purge memory|stats module monitor ping q.members "
    "quit readonly readwrite reset role select slowlog time wait pfselftest script|debug "
    "lastsave sentinel waitaof q.topic "
    "function|help memory|help object|help pubsub|help q.session|help q.txn|help script|help "
    "xgroup|help xinfo|help q.consumer|help q.dataset|help q.dp|help q.paillier|help q.sum|help")
