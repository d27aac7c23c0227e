"""The canonical form of a reply: without what Redis leaves open, or what depends on the clock."""
from dataclasses import dataclass

from lib.refusals import Call
from lib.resp import RespError
from stream import ABSOLUTE_FROM, DEADLINE_GAP


@dataclass(frozen=True, eq=False)
class About:
    """A time in seconds that was counted from another moment on each side."""
    seconds: float

    def __eq__(self, other: object) -> bool:
        return isinstance(other, About) and abs(self.seconds - other.seconds) < DEADLINE_GAP / 2


def times(per_second: int, is_absolute: bool):
    def canonical(call: Call, reply):
        if isinstance(reply, list):
            return [canonical(call, item) for item in reply]
        is_exact = reply < 0 or (is_absolute and reply >= ABSOLUTE_FROM * per_second)
        return reply if is_exact else About(reply / per_second)
    return canonical


def unordered(_: Call, reply: list) -> list:
    return sorted(reply, key=repr)


def pairs(call: Call, reply: list) -> list:
    if reply and not isinstance(reply[0], list):
        reply = list(zip(reply[::2], reply[1::2], strict=True))
    return unordered(call, reply)


def scanned(call: Call, reply: list) -> list:
    has_pairs = call.name != "sscan" and not {"NOVALUES", "NOSCORES"} & set(call.words)
    return [reply[0], (pairs if has_pairs else unordered)(call, reply[1])]


def random_choice(call: Call, reply):
    if not isinstance(reply, list):
        return "any element"
    return (pairs if str(call.words[-1]).startswith("WITH") else unordered)(call, reply)


def without_clock(call: Call, reply):
    """XINFO names its fields. A pending entry is [id, (consumer,) time, deliveries]."""
    if not isinstance(reply, list):
        return reply
    if len(reply) in (3, 4) and isinstance(reply[-1], int) and isinstance(reply[-2], int):
        return [*reply[:-2], reply[-1]]
    return [without_clock(call, item) for before, item in zip([None, *reply], reply, strict=False)
            if before not in (b"idle", b"seen-time")]


def snapshot(call: Call, reply: list) -> list:
    """It does not tell a list from a set; the comparison of the state checks the order."""
    return [unordered(call, value) if isinstance(value, list) else value for value in reply]


RULES = {
    **dict.fromkeys(("ttl", "httl"), times(1, False)),
    **dict.fromkeys(("pttl", "hpttl"), times(1000, False)),
    **dict.fromkeys(("expiretime", "hexpiretime"), times(1, True)),
    **dict.fromkeys(("pexpiretime", "hpexpiretime"), times(1000, True)),
    **dict.fromkeys(("keys", "hkeys", "hvals", "smembers", "sdiff", "sinter", "sunion", "spop",
                     "ft._list", "ft.tagvals"), unordered),
    **dict.fromkeys(("randomkey", "srandmember", "hrandfield", "zrandmember"), random_choice),
    **dict.fromkeys(("xinfo|consumers", "xinfo|stream", "xpending", "xreadgroup"),
                    without_clock),
    **dict.fromkeys(("hscan", "sscan", "zscan"), scanned),
    "hgetall": pairs,
    "dbsize": lambda *_: "a number that Pair.check_size checks",
    "q.snapshot": snapshot,
    **dict.fromkeys(("q.lock", "q.session|open", "q.txn|begin", "dump", "object|digest"),
                    lambda *_: "a value of its own"),
}
PREFIXES = ("at", "fence", "q.session|call")


def canonical(call: Call, reply):
    if isinstance(reply, RespError):
        return f"-{reply}"
    if call.inner and call.name in PREFIXES:
        return canonical(call.inner[0], reply)
    if call.inner and isinstance(reply, list) and len(reply) == len(call.inner):
        return [canonical(*each) for each in zip(call.inner, reply, strict=True)]
    return RULES[call.name](call, reply) if call.name in RULES and reply is not None else reply
