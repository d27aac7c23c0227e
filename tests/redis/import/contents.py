"""Everything that a server holds, read by the commands that programs use, and a comparison of it.
Nothing here uses DUMP or a digest, so it shares no fault with the importer's own comparison."""
import os

from lib.commands import as_dict
from lib.report import expect
from lib.resp import RespError

READS = {"string": lambda k: ("GET", k), "hash": lambda k: ("HGETALL", k),
         "list": lambda k: ("LRANGE", k, 0, -1), "set": lambda k: ("SMEMBERS", k),
         "zset": lambda k: ("ZRANGE", k, 0, -1, "WITHSCORES"),
         "stream": lambda k: ("XINFO", "STREAM", k, "FULL", "COUNT", 0)}
FUNCTIONS = "functions"  # in place of a database number
# Of XINFO STREAM: storage details, what follows from other fields, and what is not imported.
NOT_COMPARED = {"radix-tree-keys", "radix-tree-nodes", "recorded-first-entry-id", "lag",
                "seen-time", "active-time", "iids-added", "iids-duplicates",
                "pids-tracked", "iids-tracked"}  # records expire at different moments


class Report(dict):
    """Fields of XINFO. Versions report different ones, so those that both have are compared."""

    def __init__(self, reply):
        super().__init__((name, value) for name, value in as_dict(reply).items()
                         if name not in NOT_COMPARED)
        for name in self.keys() & {"groups", "consumers"}:
            self[name] = [Report(each) for each in self[name]]

    def shared_with(self, other):
        return [(name, self[name]) for name in sorted(self.keys() & other.keys())]

    def __eq__(self, other):
        return isinstance(other, Report) and self.shared_with(other) == other.shared_with(self)

    def __ne__(self, other):
        return not self == other


def plain(client, key, kind, value):
    if kind == "set":
        return sorted(value)
    if kind == "hash":
        fields = value[::2]
        deadlines = client.call("HPEXPIRETIME", key, "FIELDS", len(fields), *fields)
        if isinstance(deadlines, RespError):
            expect(not fields or "unknown command" in deadlines, deadlines)
            deadlines = [-1] * len(fields)
        return sorted(zip(fields, value[1::2], deadlines, strict=True))
    if kind == "zset":  # the texts of scores differ from version to version
        return [float(x) if i % 2 else x for i, x in enumerate(value)]
    if kind == "string" and value and value.startswith(b"HYLL"):
        return value[:8] + value[16:]  # without the count that PFCOUNT has cached
    return Report(value) if kind == "stream" else value


def deadline_by_clock(client, key):
    """For Redis 6.2, which has no PEXPIRETIME."""
    while True:
        before, left, after = client.pipeline([("TIME",), ("PTTL", key), ("TIME",)])
        before, after = (int(s) * 1000 + int(us) // 1000 for s, us in (before, after))
        if left < 0 or before == after:
            return left if left < 0 else before + left


def keys_of(client):
    cursor, keys = b"0", []
    while True:
        cursor, some = client.must("SCAN", cursor, "COUNT", 1000)
        keys += some
        if cursor == b"0":
            return keys


def read_keys(client, keys):
    kinds = client.pipeline([("TYPE", k) for k in keys])
    there = [(k, kind) for k, kind in zip(keys, kinds, strict=True) if kind != "none"]
    values = client.pipeline([READS[kind](k) if kind in READS else ("PING",) for k, kind in there])
    deadlines = client.pipeline([("PEXPIRETIME", k) for k, _ in there])
    for (key, kind), value, reply in zip(there, values, deadlines, strict=True):
        deadline = deadline_by_clock(client, key) if isinstance(reply, RespError) else reply
        if deadline == -2:
            continue
        expect(not isinstance(value, RespError), f"{key}: {value}")
        if (value := plain(client, key, kind, value)) != []:  # a hash whose fields have expired
            yield key, (kind, value, deadline)


def contents(client, databases=range(16)):
    """{(database, key): (type, value, deadline)}, and the same of each function library."""
    found = {}
    for db in databases:
        if client.call("SELECT", db) != "OK":
            continue
        keys = keys_of(client)
        for at in range(0, len(keys), 300):
            found |= {(db, key): what for key, what in read_keys(client, keys[at:at + 300])}
    libraries = client.call("FUNCTION", "LIST", "WITHCODE")
    for library in map(as_dict, [] if isinstance(libraries, RespError) else libraries):
        found[FUNCTIONS, library["library_name"]] = ("library", library["library_code"], -1)
    return found


def contents_of(*servers):
    found = {}
    for server in servers:
        with server.client() as client:
            found |= contents(client)
    return found


def difference(a, b, where=""):
    """The first part that two values do not share, and where in them it is."""
    if isinstance(a, Report) and isinstance(b, Report):
        name = next(name for name, value in a.shared_with(b) if value != b[name])
        return difference(a[name], b[name], f"{where}.{name}")
    if type(a) is type(b) and isinstance(a, list | tuple):
        for i, (x, y) in enumerate(zip(a, b, strict=False)):
            if x != y:
                return difference(x, y, f"{where}[{i}]")
        i = min(len(a), len(b))
        return f"{where}[{i}:] is {a[i:]!s:.300} there and {b[i:]!s:.300} here"
    if isinstance(a, bytes) and isinstance(b, bytes) and max(len(a), len(b)) > 100:
        i = max(len(os.path.commonprefix((a, b))) - 20, 0)
        return (f"{where}[{i}:] of {len(a)} bytes is {a[i:i + 100]} there "
                f"and of {len(b)} bytes {b[i:i + 100]} here")
    return f"{where} is {a!s:.300} there and {b!s:.300} here"


def differences(there, here, now_ms=None):
    """{place: text}. With now_ms, keys that may have expired while they were read are left out."""
    def is_expiring(key):
        return now_ms and (not key or 0 < key[2] < now_ms + 2000)

    pairs = ((place, there.get(place), here.get(place)) for place in there.keys() | here.keys())
    return {place: difference(a, b).lstrip() for place, a, b in pairs
            if a != b and not (is_expiring(a) and is_expiring(b))}


def expect_same(there, here, now_ms=None):
    found = [f"{place}: {text}" for place, text in differences(there, here, now_ms).items()]
    expect(not found, f"{len(found)} of {len(there)} differ: " + "; ".join(found[:5]))
