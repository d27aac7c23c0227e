"""Calls of every command of the product's table, and the wrappers that can carry one."""
from collections.abc import Callable
from dataclasses import dataclass

from canaries import PLACES, SUBSCRIPTIONS, TYPES
from lib.commands import Argument, Command
from lib.refusals import Call
from lib.report import Failed
from stream import SCRIPTED, SCRIPTS, SHAS, TYPE_OF_GROUP, Builder, Stream

# Values that make a command return as much as it can, or return at once.
VALUES: dict[str | tuple[str, str], str | int] = {
    ("q.feed|read", "place"): 0, ("q.feed|read", "count"): 10000,
    ("q.feed|fetch", "name"): "all", ("q.feed|fetch", "place"): 0, ("q.feed|fetch", "count"): 10000,
    ("q.feed|fetch", "milliseconds"): 1, ("q.feed|barrier", "name"): "all",
    ("ft.aliaslist", "index"): "hashes",
    ("q.scan", "from"): "mine:", ("q.scan", "to"): "z", ("q.scan", "count"): 1000,
    ("keys", "pattern"): "*", ("scan", "pattern"): "*", ("scan", "type"): "string",
    ("sort", "pattern"): "theirs:{t}string*", ("sort_ro", "pattern"): "theirs:{t}string*",
    ("q.lock", "milliseconds"): 1, ("wait", "timeout"): 1, "function": "run", "level": "quorum",
    ("cluster|getkeysinslot", "slot"): 15891, ("cluster|getkeysinslot", "count"): 1000,  # of {t}
    ("ft.tagvals", "index"): "hashes", ("ft.tagvals", "field"): "a", ("ft.info", "index"): "hashes",
}
# A generated query is seldom valid, and these return all that the indexes of canaries.py hold.
QUERIES = ["FT.SEARCH hashes *", "FT.SEARCH documents *", "FT.SEARCH documents -@a:{x} RETURN 1 a",
           "FT.AGGREGATE hashes * LOAD 2 @__key @a",
           "FT.AGGREGATE documents * GROUPBY 0 REDUCE TOLIST 1 @a"]


class Probe(Builder):
    """A command whose key at position `forbidden` is outside the user's rules."""

    def __init__(self, stream: Stream, command: Command, with_options: bool, forbidden: int | None):
        super().__init__(stream, command, option_chance=float(with_options))
        self.forbidden, self.repeats = forbidden, 1 + with_options

    def key(self) -> str:
        kind = TYPE_OF_GROUP.get(self.command.group) or self.random.choice(list(TYPES))
        owner = "theirs" if len(self.keys) == self.forbidden else "mine"
        return f"{owner}:{self.random.choice(PLACES)}{kind}"

    def value(self, name: str) -> str | int:
        for entry in ((self.command.name, name), name):
            if entry in VALUES:
                return VALUES[entry]
        try:
            return super().value(name)
        except Failed:  # perhaps the command takes this argument for a key without declaring it
            return 1 if is_integer(self.command.arguments, name) else "theirs:{t}string"


def is_integer(arguments: tuple[Argument, ...], name: str) -> bool:
    return any((a.name, a.type) == (name, "integer") or is_integer(a.parts, name)
               for a in arguments)


def calls_of(table: dict[str, Command]) -> list[Call]:
    """Each command without and with its options: on allowed keys, and with each key forbidden."""
    stream = Stream(table, "", seed=1)
    calls = [Call(text.split()[0].lower(), tuple(text.split())) for text in QUERIES]
    calls += [Call("q.feed|fetch", ("Q.FEED", "FETCH", name, 0)) for name in SUBSCRIPTIONS]
    for _, command in sorted(table.items()):
        for with_options in (False, True):
            allowed = Probe(stream, command, with_options, None).build()
            calls += [allowed, *(Probe(stream, command, with_options, at).build()
                                 for at in range(len(allowed.keys)))]
    return list(dict.fromkeys(calls))


def is_forbidden(call: Call) -> bool:
    return any(key.startswith("theirs:") for key in call.keys)


def changes_connection(command: Command) -> bool:
    return command.group in ("connection", "pubsub", "transactions") or command.name.startswith(
        ("q.txn", "readonly", "asking"))


@dataclass
class Context:
    """What wrappers need of earlier replies."""
    session: bytes | str
    token: int
    seq: int = 0

    def next_seq(self) -> int:
        self.seq += 1
        return self.seq


@dataclass(frozen=True)
class Wrapper:
    name: str  # the row of the command table, if it has one
    wrap: Callable[[Context, tuple], list[tuple]]
    runs_any_command: bool = False  # also those about the connection


def script(name: str) -> Wrapper:
    """The script declares an allowed key only, so the check inside it has to find the others."""
    body = {"eval": SCRIPTS[0], "eval_ro": SCRIPTS[0], "evalsha": SHAS[0], "evalsha_ro": SHAS[0],
            "fcall": "run", "fcall_ro": "run_ro"}[name]
    return Wrapper(name, lambda _, words: [(name, body, 1, "mine:{t}own", len(words), *words)])


PLAIN = Wrapper("plain", lambda _, words: [words], runs_any_command=True)
MULTI = Wrapper("multi", lambda _, words: [("MULTI",), words, ("EXEC",)], runs_any_command=True)
WRAPPERS = [
    PLAIN,
    MULTI,
    Wrapper("q.txn|begin", lambda _, words: [("Q.TXN", "BEGIN"), words, ("Q.TXN", "COMMIT")],
            runs_any_command=True),
    Wrapper("locking",
            lambda _, words: [("Q.TXN", "BEGIN", "LOCKING"), words, ("Q.TXN", "COMMIT")],
            runs_any_command=True),
    Wrapper("at", lambda _, words: [("AT", "quorum", *words)]),
    Wrapper("q.explain", lambda _, words: [("Q.EXPLAIN", *words)]),
    Wrapper("q.session|call",
            lambda c, words: [("Q.SESSION", "CALL", c.session, c.next_seq(), *words)]),
    Wrapper("fence", lambda c, words: [("FENCE", "mine:{t}lock", c.token, *words)]),
    *map(script, SCRIPTED),
]


def takes_a_command(arguments: tuple[Argument, ...]) -> bool:
    return any(a.name == "command" or takes_a_command(a.parts) for a in arguments)


def unknown_wrappers(table: dict[str, Command]) -> set[str]:
    only_describe = {"acl|dryrun", "command|getkeys", "command|getkeysandflags",
                     "latency|histogram"}
    return {name for name, command in table.items() if takes_a_command(command.arguments)
            } - only_describe - {wrapper.name for wrapper in WRAPPERS}
