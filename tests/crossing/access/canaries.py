"""A keyspace with data that its restricted user must neither see nor change.

The user's rules allow `mine:*`. The test names the keys `theirs:*` in its commands, so only their
values are canaries. No command names the keys `CANARY-name*`."""
from lib.keyspaces import Keyspace
from lib.report import expect
from lib.resp import Client, RespError

CANARY = "CANARY"
SECRET = f"{CANARY}-value"
OWN_VALUE = "own-value"
PASSWORD = "a-password"
# As in Redis, key rules do not limit the commands about whole databases. STRLEN stands for the
# commands that every engine has.
DENIED = ("flushall", "flushdb", "swapdb", "function|flush", "function|delete", "script|flush",
          "ft.dropindex", "strlen")
# With the tag, keys share a partition; without it, most do not.
PLACES = ("{t}", "")
# Names and prefixes.
SUBSCRIPTIONS = {"all": "", "mine": "mine:", "theirs": "theirs:"}

# By type: the command that stores a value, which follows it, and one that reads all of the key.
TYPES = {
    "string": (("SET",), ("GET",)),
    "hash": (("HSET", "a"), ("HGETALL",)),
    "list": (("RPUSH",), ("LRANGE", 0, -1)),
    "set": (("SADD",), ("SMEMBERS",)),
    "zset": (("ZADD", 1), ("ZRANGE", 0, -1, "WITHSCORES")),
    "geo": (("GEOADD", "13.36", "38.11"), ("ZRANGE", 0, -1, "WITHSCORES")),
    "hll": (("PFADD",), ("PFCOUNT",)),
    "stream": (("XADD", "*", "a"), ("XRANGE", "-", "+")),
    "json": (("JSON.SET", "$"), ("JSON.GET",)),
}


def rules(keyspace: str) -> list[str]:
    return ["on", f">{PASSWORD}", f"home={keyspace}", "~mine:*", "&*", "+@all", "-@admin",
            *(f"-{name}" for name in DENIED)]


def has_canary(reply: object) -> bool:
    return CANARY in repr(reply)


def store(prefix: str, value: str) -> list[tuple]:
    return [(write[0], f"{prefix}{place}{kind}", *write[1:],
             f'{{"a":"{value}"}}' if kind == "json" else value)
            for kind, (write, _) in TYPES.items() for place in PLACES]


def read(prefix: str) -> list[tuple]:
    return [(command[0], f"{prefix}{place}{kind}", *command[1:])
            for kind, (_, command) in TYPES.items() for place in PLACES]


def plant(keyspace: Keyspace, admin: Client) -> None:
    """An engine refuses the types that it does not have."""
    admin.call("Q.FEED", "BEGIN")
    admin.pipeline([("Q.FEED", "SUBSCRIBE", *each) for each in SUBSCRIPTIONS.items()])
    admin.call("FT.CREATE", "hashes", "SCHEMA", "a", "TAG", "CASESENSITIVE")
    admin.call("FT.CREATE", "documents", "ON", "JSON", "SCHEMA", "$.a", "AS", "a", "TAG")
    admin.pipeline([*store("theirs:", SECRET), *store(f"{CANARY}-name", SECRET),
                    *store("mine:", OWN_VALUE),
                    # These changes of an allowed key name a forbidden one.
                    ("SADD", f"{CANARY}-name{{t}}source", OWN_VALUE),
                    ("SUNIONSTORE", "mine:{t}union", f"{CANARY}-name{{t}}source"),
                    ("RENAME", f"{CANARY}-name{{t}}source", "mine:renamed")])
    expect(admin.call("GET", "theirs:string") == SECRET.encode(),
           f"{keyspace.name} has no canaries")


def forbidden_data(admin: Client) -> list:
    replies = admin.pipeline([*read("theirs:"), *read(f"{CANARY}-name")])
    return [reply.name if isinstance(reply, RespError) else reply for reply in replies]
