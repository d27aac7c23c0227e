"""Random commands, generated from the argument grammar of COMMAND DOCS.

No reply depends on the speed of the machine: a deadline is in the past or hours away, and two
relative deadlines of one stream are DEADLINE_GAP apart."""
import hashlib
import random

from lib.commands import NOT_ABOUT_KEYS, Argument, Command, select
from lib.refusals import Call
from lib.report import SCRIPT_WATCHDOG, Failed

DEADLINE_GAP = 3 * SCRIPT_WATCHDOG  # seconds
ABSOLUTE_FROM = 10**10  # Unix time of the first absolute deadline; relative ones end before it

LEFT_OUT = {
    "no keyspace takes part": NOT_ABOUT_KEYS,
    "channels are served by the nodes, whatever the keyspace is":
        "psubscribe publish pubsub punsubscribe spublish ssubscribe subscribe sunsubscribe "
        "unsubscribe",
    "the reply describes how one configuration stores or serves a key":
        "memory|usage object|encoding object|line object|freq object|idletime pfdebug q.explain "
        "q.token function|stats ft.info",
    "only eventual keyspaces have it (tests/engines/eventual, tests/engines/types)":
        "q.get q.set q.del q.graph q.restore",
    "only ledgers have it (tests/engines/ledger)": "q.ledger q.proof",
    "it needs an origin (tests/derived/origins/differential.py)": "q.origin q.invalidate",
    "it needs several users (tests/privacy)": "q.sum|release",
    "it needs subjects=hashtag (tests/privacy/subjects)": "q.subject",
    "it needs a second cluster (tests/traffic/links)": "q.link",
    "only range keyspaces have it": "q.scan",
    "its cursors and its order are per partition": "q.feed|begin q.feed|end q.feed|read",
    "it is about a second keyspace (tests/derived/consumers)":
        "q.consumer|keyspaces q.consumer|rebuild q.consumer|verify",
    "nodes send it to each other":
        "q.txn|claim q.txn|release q.txn|saw q.txn|script q.consumer|add q.consumer|advance "
        "q.consumer|compare q.consumer|cursor q.consumer|guard q.consumer|restore q.consumer|spare "
        "q.txn|copy q.txn|pin "
        "q.dataset|charge q.dataset|close q.dataset|grant q.dataset|ledger q.dataset|scan "
        "q.dataset|settle q.sum|store",
    "its effect depends on when it arrives": "function|kill script|kill",
}

# Of each type one key in each partition of the range keyspace, and two that share a hash tag.
TYPES = ("string", "number", "hash", "list", "set", "zset", "geo", "hll", "stream", "json")
KEYS_OF = {kind: [f"{prefix}:{kind}" for prefix in ("a", "m", "{t}a", "{t}b")] for kind in TYPES}
KEYS = [key for keys in KEYS_OF.values() for key in keys]
TYPE_OF_GROUP = {"string": "string", "bitmap": "string", "hash": "hash", "list": "list",
                 "set": "set", "sorted-set": "zset", "geo": "geo", "hyperloglog": "hll",
                 "stream": "stream", "json": "json"}
TYPE_OF_COMMAND = {"incr": "number", "decr": "number", "incrby": "number", "decrby": "number",
                   "incrbyfloat": "number", "increx": "number",
                   "q.cas": "string", "sort": "list", "sort_ro": "list"}
# Half of the commands come behind these, for each of their keys, so that they find data.
FILLERS = {"string": ("set",), "number": ("incrby",), "hash": ("hset",), "list": ("rpush",),
           "set": ("sadd",), "zset": ("zadd",), "geo": ("geoadd",), "hll": ("pfadd",),
           "stream": ("xadd", "xgroup|create", "xreadgroup"), "json": ("json.set",)}

# ARGV holds commands, each behind the number of its words. The reply has one element for each.
RUN_ARGV = """local replies, at = {}, 1
while at <= #ARGV do
  local last = at + ARGV[at]
  replies[#replies + 1] = redis.%s(unpack(ARGV, at + 1, last))
  at = last + 1
end
return replies"""
SCRIPTS = [RUN_ARGV % "call", RUN_ARGV % "pcall"]
SHAS = [hashlib.sha1(script.encode()).hexdigest() for script in SCRIPTS]
LIBRARY = f"""#!lua name=library
local function run(KEYS, ARGV) {SCRIPTS[1]} end
redis.register_function('run', run)
redis.register_function{{function_name='run_ro', callback=run, flags={{'no-writes'}}}}"""
# EVAL_RO caches its script only if it happens to go through the log, so it has texts of its own.
SCRIPTED = {"eval": SCRIPTS, "eval_ro": [f"{text} " for text in SCRIPTS], "evalsha": SHAS,
            "evalsha_ro": SHAS, "fcall": ["run"], "fcall_ro": ["run_ro"]}

ELEMENTS = ("a", "m", "x", "1", "2", "30")
INDEXES = (0, 0, 1, 2, 5, -1, -1, -2, -7)
SCORES = ("0", "1", "2", "-3", "0.5", "2.25")  # their sums are exact in any order
STREAM_IDS = ("0", "1-1", "2-0", "3-0", "5-0", "8-0", "13-0")
DOCUMENT = '{"a":[1,2.5,"x"],"b":{"a":"text"},"n":7,"t":true}'
ALL = 1000  # a count that no value reaches: the reply then depends on no random choice

# Values by the name of an argument; (command or group, name) comes first.
VALUES = {
    "value": ("", "v", "some text", "7", "-12", "3.5", "9223372036854775807"),
    **dict.fromkeys(("expected", "ifeq-value", "ifne-value", ("delifeq", "value")), ("v", "7")),
    **dict.fromkeys(("ifdeq-digest", "ifdne-digest"), ("f7042be43fb80714", "0" * 16)),  # of "v"
    "lowerbound": (-10, 0, 5), "upperbound": (3, 50, 200),
    **dict.fromkeys(("field", "member", "member1", "member2", "element", "pivot"), ELEMENTS),
    **dict.fromkeys(("start", "stop", "end", "index"), INDEXES),
    **dict.fromkeys(("count", "limit", "len", "num-matches"), (0, 1, 1, 2, 3, 10)),
    **dict.fromkeys(("increment", "decrement", "weight"), (1, 2, -5, 100)),
    **dict.fromkeys(("score", ("incrbyfloat", "increment"), ("hincrbyfloat", "increment"),
                     ("zincrby", "increment")), SCORES),
    "min": ("-inf", "0", "(1", "2"), "max": ("+inf", "2", "(2.25", "0"),
    "offset": (0, 1, 3, 17), "rank": (1, 2, -1), "bit": (0, 1), ("setbit", "value"): (0, 1),
    ("lrem", "count"): (0, 1, -1, 2),
    "encoding": ("u4", "i8", "u16"), ("bitfield", "value"): (0, 5, 300),
    "timeout": ("0.001",), ("stream", "milliseconds"): (1,),
    "cursor": (0,), "pattern": ("*", "a*", "*[st]"), "type": ("string", "hash", "zset"),
    **dict.fromkeys((("sort", "pattern"), ("sort_ro", "pattern")), ("*:number", "*:hash->a")),
    "longitude": ("13.36", "13.5", "15.08"), "latitude": ("38.11", "37.5"),
    **dict.fromkeys(("radius", "width", "height"), (1, 200, 500000)),
    **dict.fromkeys(("db", "destination-db", "index1", "index2"), (0, 1)),
    **dict.fromkeys(("group", "groupname"), ("g",) * 9 + ("h",)),
    **dict.fromkeys(("consumer", "consumername"), ("c", "d")),
    **dict.fromkeys(("id", "max_deleted_entry_id"), STREAM_IDS), "last-id": ("5-0", "13-0"),
    ("stream", "start"): ("-", "2", "(3-0"), ("stream", "end"): ("+", "8"),
    ("xreadgroup", "id"): (">", ">", "0"), "threshold": (0, 2, 5),
    "min-idle-time": (0, 10**12), "ms": (0,), ("xclaim", "unix-time-milliseconds"): (1,),
    ("xreadgroup", "min-idle-time"): (10**12,),  # entries of one millisecond have no fixed order
    "pid": ("p", "q"), "iid": ("i", "j"), "stream-id": STREAM_IDS,
    "idmp-duration": (3600, 7200), "idmp-maxsize": (1, 100),
    "entries_read": (0, 2), "entries_added": (20,),
    **{(name, "count"): (ALL,) for name in ("spop", "hscan", "sscan", "zscan", "scan",
                                           "srandmember", "hrandfield", "zrandmember")},
    "path": ("$", ".", "$.a", "$..a", "b.a", ".t", "$.*", "$.a[0]", "$..[?(@ > 1)]", "$.new"),
    **{(f"json.arr{name}", "path"): ("$.a", "$..a", "$.*", ".a")
       for name in ("append", "index", "insert", "len", "pop", "trim")},
    ("json", "value"): (DOCUMENT, "2", '"x"', "[0.5]", "null"), ("json.set", "value"): (DOCUMENT,),
    ("json.set", "path"): ("$", "$", "$.b"), ("json.strappend", "value"): ('"x"',),
    **dict.fromkeys((("json.numincrby", "value"), ("json.nummultby", "value")), SCORES),
    **dict.fromkeys(("indent", "newline", "space"), ("", " ")),
    "script": SCRIPTS, "sha1": SHAS, "function-code": (LIBRARY,), "library-name": ("library",),
    "library-name-pattern": ("lib*",),
}
LEX_RANGE = {"min": ("-", "[a", "(1"), "max": ("+", "[m", "(x")}
# Options without which the reply would be a random choice, or a part of an iteration.
REQUIRED = {(name, "count") for name in ("spop", "hscan", "sscan", "zscan", "scan")}
REQUIRED |= {("geosearch", "from"), ("geosearchstore", "from"), ("json.arrpop", "path_index")}
REQUIRED |= {(f"json.{name}", "path") for name in ("arrlen", "strappend", "strlen", "toggle")}
DEADLINES = {"seconds": (1, False), "milliseconds": (1000, False),
             "unix-time-seconds": (1, True), "unix-time-milliseconds": (1000, True)}


def plain(*words) -> Call:
    """A command whose only key, if it has any argument, comes first."""
    return Call(words[0].lower(), words, words[1:2])


def script(name: str, body: str, keys: tuple[str, ...], *calls: Call) -> Call:
    argv = [word for call in calls for word in (len(call.words), *call.words)]
    return Call(name, (name.upper(), body, len(keys), *keys, *argv), keys, calls)


def transaction(*calls: Call) -> Call:
    return Call("exec", ("EXEC",), (), calls)


class Stream:
    """`scenario_names` are the commands that need the reply of another one (scenarios.py)."""

    def __init__(self, table: dict[str, Command], scenario_names: str, seed: int):
        self.table = table
        self.random = random.Random(seed)
        others = select(table, " ".join([*LEFT_OUT.values(), scenario_names]))
        self.names = sorted(set(table) - others)
        self.deck: list[str] = []
        self.deadlines = self.random.sample(range(1, 100_000), 99_999)
        self.last_id = 0

    def batch(self, size: int) -> list[Call]:
        calls = []
        while len(calls) < size:
            if not self.deck:  # each command has its turn before any has a second one
                self.deck = self.random.sample(self.names, len(self.names))
            draw = self.random.random()
            if draw < 0.08:
                call = transaction(*self.some(1, 5, lambda c: "no_multi" not in c.flags))
            elif draw < 0.16:
                call = self.call(self.random.choice(list(SCRIPTED)))
            else:
                call = self.call(self.deck.pop())
            if self.random.random() < 0.5:
                calls += [Builder(self, self.table[name], 0, key).build()
                          for key in sorted(call.all_keys())[:3]
                          for name in FILLERS[key.partition(":")[2]]]
            calls.append(call)
        return calls

    def some(self, least: int, most: int, is_allowed) -> list[Call]:
        names = [name for name in self.names if is_allowed(self.table[name])]
        weights = [1 + ("write" in self.table[name].flags) for name in names]
        count = self.random.randint(least, most)
        return [self.call(name) for name in self.random.choices(names, weights, k=count)]

    def call(self, name: str) -> Call:
        if name in SCRIPTED:
            return self.scripted(name)
        if name == "at":
            inner, = self.some(1, 1, lambda c: "readonly" in c.flags and "blocking" not in c.flags)
            return Call(name, ("AT", "quorum", *inner.words), (), (inner,))
        return Builder(self, self.table[name], option_chance=0.3).build()

    def scripted(self, name: str) -> Call:
        """A third of the scripts declare only their first key."""
        wanted = {"readonly"} if name.endswith("_ro") else {"readonly", "write"}
        calls = self.some(1, 3, lambda c: c.flags & wanted
                          and ("noscript" not in c.flags or "blocking" in c.flags))
        keys = tuple(dict.fromkeys(key for call in calls for key in call.keys))
        if self.random.random() < 1 / 3:
            keys = keys[:1]
        return script(name, self.random.choice(SCRIPTED[name]), keys, *calls)

    def deadline(self, per_second: int, is_absolute: bool) -> int:
        if self.random.random() < 0.15:
            return 1 if is_absolute else self.random.choice((0, -1))
        if is_absolute:
            return ABSOLUTE_FROM * per_second + self.random.randrange(3) * 1234567
        return self.deadlines.pop() * DEADLINE_GAP * per_second


class Builder:
    """The words of one command."""

    OMITTED = (("xadd", "idmp"),)  # options that need an id from the clock; scenarios.py sends them

    def __init__(self, stream: Stream, command: Command, option_chance: float,
                 only_key: str | None = None):
        self.stream, self.random, self.command = stream, stream.random, command
        self.option_chance, self.only_key = option_chance, only_key
        self.words: list = command.name.upper().split("|")
        self.keys: list[str] = []
        self.repeats = self.random.choice((1, 1, 2, 2, 3))  # one number, so that NUMKEYS is right
        if command.name.startswith("geosearch"):
            self.repeats += 2  # the vertices of a polygon

    def build(self) -> Call:
        for argument in self.command.arguments:
            self.add(argument)
        if "BYPOLYGON" in self.words:  # it takes no center; the other shapes need one
            del self.words[len(self.keys) + 1:self.words.index("BYPOLYGON")]
        if "BYLEX" in self.words:  # the range stands before the option that gives it a meaning
            at = len(self.keys) + 1
            self.words[at:at + 2] = [self.random.choice(ends) for ends in LEX_RANGE.values()]
        return Call(self.command.name, tuple(self.words), tuple(self.keys))

    def add(self, argument: Argument) -> None:
        if (self.command.name, argument.name) in self.OMITTED:
            return
        is_optional = ("optional" in argument.flags
                       and (self.command.name, argument.name) not in REQUIRED)
        if is_optional and self.random.random() >= self.option_chance:
            return
        for repeat in range(self.repeats if "multiple" in argument.flags else 1):
            if argument.token and (not repeat or "multiple_token" in argument.flags):
                self.words.append(argument.token)
            if argument.type == "oneof":  # `*` would take the id of an entry from the clock
                self.add(self.random.choice([p for p in argument.parts if p.token != "*"]))
            elif argument.type == "block":
                for part in argument.parts:
                    self.add(part)
            elif argument.type == "key":
                self.keys.append(self.only_key or self.key())
                self.words.append(self.keys[-1])
            elif argument.type != "pure-token":
                self.words.append(self.value(argument.name))

    def key(self) -> str:
        kind = TYPE_OF_COMMAND.get(self.command.name) or TYPE_OF_GROUP.get(self.command.group)
        return self.random.choice(KEYS_OF[kind] if kind and self.random.random() < 0.95 else KEYS)

    def value(self, name: str) -> str | int:
        command = self.command
        if name in ("numkeys", "numfields", "numids", "num-vertices"):
            return self.repeats
        if (command.name, name) == ("xadd", "id"):
            self.stream.last_id += 1
            return f"{self.stream.last_id // 8}-*"
        if "lex" in command.name and name in LEX_RANGE:
            return self.random.choice(LEX_RANGE[name])
        if command.name == "zrangestore" and name in LEX_RANGE:
            return self.random.choice(INDEXES)
        for entry in ((command.name, name), (command.group, name), name):
            if entry in VALUES:
                return self.random.choice(VALUES[entry])
        if name in DEADLINES:
            return self.stream.deadline(*DEADLINES[name])
        raise Failed(f"{command.name} has no generator for its argument `{name}`: give it values "
                     "in stream.py, or leave the command out with a reason")
