"""The keyspace under test and the reference, in lockstep.

The keyspace under test gets each batch as one pipeline. The reference then gets the commands that
were not refused, one at a time. So a refused command that changed something shows in the state."""
import itertools
from collections import defaultdict
from dataclasses import dataclass

from known import KNOWN
from lib.cluster import Node
from lib.keyspaces import Keyspace
from lib.refusals import Call, Refusal, Refusals
from lib.report import wait_until
from lib.resp import Client, RespError
from replies import PREFIXES, canonical
from stream import KEYS, plain

REFUSED = object()
# After a change of leader, or while a replica lags, any request may get these, and did nothing.
TRANSIENT = ("NOQUORUM", "STALE", "TRYAGAIN")
EVENT_CLASSES = "Eg$lshztd"  # not `x`: nothing says when an expired key is removed
READ_VALUE = {"string": ("GET",), "hash": ("HGETALL",), "list": ("LRANGE", 0, -1),
              "set": ("SMEMBERS",), "zset": ("ZRANGE", 0, -1, "WITHSCORES"),
              "ReJSON-RL": ("JSON.GET",)}


class Difference(Exception):
    """The two sides disagree. `kind` is the command, or "state" or "events"."""

    def __init__(self, kind: str, text: str):
        super().__init__(f"{kind}: {text}")
        self.kind = kind


class UnknownOutcome(Exception):
    """The keyspace under test cannot say whether it ran a command, so the sides may differ."""


@dataclass(frozen=True)
class Both:
    """A reply of each side. As an argument of a later command, each side gets its own."""
    tested: object
    reference: object


def is_transient(reply: object) -> bool:
    return isinstance(reply, RespError) and reply.name in TRANSIENT


class Side:
    def __init__(self, keyspace: Keyspace, node: Node, role: str, protocol: int):
        self.keyspace, self.node, self.role, self.protocol = keyspace, node, role, protocol
        self.clients: list[Client] = []
        self.client = self.connect()
        self.listener: Client | None = None

    def connect(self) -> Client:
        self.clients.append(self.keyspace.connect(self.node))
        self.clients[-1].must("HELLO", self.protocol)
        return self.clients[-1]

    def requests(self, call: Call) -> list[list]:
        calls = [plain("MULTI"), *call.inner, call] if call.name == "exec" else [call]
        return [[getattr(word, self.role) if isinstance(word, Both) else word for word in c.words]
                for c in calls]

    def pipeline(self, calls: list[Call]) -> list[list]:
        """For each call the replies to its requests; the last one is its result."""
        requests = [self.requests(call) for call in calls]
        replies = iter(self.client.pipeline([words for each in requests for words in each]))
        return [list(itertools.islice(replies, len(each))) for each in requests]

    def read_state(self, prefix: tuple = ()) -> dict:
        def read(calls: list[Call]) -> list:
            def answered() -> list | None:
                replies = self.client.pipeline([(*prefix, *call.words) for call in calls])
                return None if any(map(is_transient, replies)) else [replies]
            replies, = wait_until(answered, "the state can be read")
            return [canonical(*each) for each in zip(calls, replies, strict=True)]

        calls = []
        for key, kind in zip(KEYS, read([plain("TYPE", key) for key in KEYS]), strict=True):
            if kind == "none":
                continue
            calls += [plain("TYPE", key), plain("PEXPIRETIME", key)]
            if kind in READ_VALUE:
                calls.append(plain(READ_VALUE[kind][0], key, *READ_VALUE[kind][1:]))
            if kind == "hash":
                calls.append(plain("HPEXPIRETIME", key, "FIELDS", 6, "a", "m", "x", 1, 2, 30))
            if kind == "stream":
                calls.append(Call("xinfo|stream", ("XINFO", "STREAM", key, "FULL", "COUNT", 0),
                                  (key,)))
        state = defaultdict(list)
        for call, reply in zip(calls, read(calls), strict=True):
            state[call.keys[0]].append(reply)
        return dict(state)

    def listen(self) -> None:
        self.listener = self.keyspace.connect(self.node)
        self.clients.append(self.listener)
        self.listener.must("PSUBSCRIBE", "__keyevent@*")

    def read_events(self) -> dict[str, list[str]]:
        """By key. An event is published before its write is answered, so before the PONG."""
        events = defaultdict(list)
        self.listener.send("PING")
        while (message := self.listener.receive())[0] == b"pmessage":
            channel, _, event = message[2].decode().partition(":")
            if channel == "__keyevent@1__":  # MOVE and COPY write to the keyspace's database 1
                event += " in database 1"
            elif channel != f"__keyevent@{self.keyspace.number}__":
                raise Difference("events", f"{event} came on {channel} after SELECT "
                                           f"{self.keyspace.number}")
            events[message[3].decode()].append(event)
        return events

    def close(self) -> None:
        for client in self.clients:
            client.close()


class Pair:
    def __init__(self, tested: Side, reference: Side):
        self.tested, self.reference = tested, reference
        self.sides = (tested, reference)
        self.configuration = tested.keyspace.configuration
        self.refusals = Refusals(self.configuration)
        self.recent: list[Call] = []  # since the state was last compared
        self.state: dict = {}
        self.expiring: set[str] = set()  # keys that were given a deadline that has passed
        self.succeeded: set[str] = set()
        self.refused: set[Refusal] = set()
        self.known = [known for known in KNOWN if known.applies(self.configuration)]
        self.compared = self.transient = 0
        self.may_know_more_scripts = False  # a refused EVAL may leave its text in the cache

    def is_refused(self, call: Call, replies: list) -> bool:
        """A refusal of an inner command counts only if it is the result of the whole call."""
        if not isinstance(replies[-1], RespError):
            return False
        if replies[-1].name == "UNKNOWN":
            self.transient += 1
            raise UnknownOutcome
        if is_transient(replies[-1]):
            self.transient += 1
            return True
        suspects = [(call, replies[-1])]
        if call.name in PREFIXES:
            suspects += [(inner, replies[-1]) for inner in call.inner]
        if call.name == "exec" and replies[-1].name == "EXECABORT":
            suspects += [(call, reply) for reply in replies[:-1]]
        rows = {self.refusals.find(*suspect) for suspect in suspects} - {None}
        self.refused |= rows
        return bool(rows)

    def run(self, *calls: Call) -> list:
        """For each call `Both` replies, or REFUSED. Calls with a known difference are left out."""
        is_sent = [not any(known.covers(call) for known in self.known) for call in calls]
        results = iter(self.run_all(*itertools.compress(calls, is_sent)))
        return [next(results) if sent else REFUSED for sent in is_sent]

    def run_all(self, *calls: Call) -> list:
        results = []
        for call, replies in zip(calls, self.tested.pipeline(list(calls)), strict=True):
            self.recent.append(call)
            if self.is_refused(call, replies):
                self.may_know_more_scripts |= any(each.name == "eval" for each in call.walk())
                results.append(REFUSED)
                continue
            self.expiring |= {key for each in call.walk() if has_passed_deadline(each)
                              for key in each.keys}
            if self.refusals.rules_out(call) and not isinstance(replies[-1], RespError):
                raise Difference("manual", f"the manual says that this is refused: {call}")
            expected, = self.reference.pipeline([call])
            if self.may_know_more_scripts and (
                    repr(expected).count("NOSCRIPT") > repr(replies).count("NOSCRIPT")):
                raise UnknownOutcome
            self.compare(call, replies[-1], expected[-1])
            if replies[:-1] != expected[:-1]:
                raise Difference("multi", f"{call}: queued as {replies}, expected {expected}")
            results.append(Both(replies[-1], expected[-1]))
        return results

    def accepts(self, *calls: Call) -> bool:
        return REFUSED not in self.run(*calls)

    def compare(self, call: Call, reply, expected) -> None:
        self.compared += 1
        if not isinstance(expected, RespError):
            self.succeeded.add(call.name)
        reply, expected = canonical(call, reply), canonical(call, expected)
        if reply != expected:
            raise Difference(call.name, f"{call}\n  got      {reply!r:.600}\n"
                             f"  expected {expected!r:.600}{self.history(call.all_keys())}")

    def history(self, keys: set[str]) -> str:
        calls = [call for call in self.recent if keys & call.all_keys()]
        return "".join(f"\n  after {call!s:.300}" for call in calls[-6:])

    def compare_keys(self, kind: str, found: dict, expected: dict, keys) -> None:
        for key in keys:
            if found.get(key) != expected.get(key):
                raise Difference(kind, f"{key}\n  got      {found.get(key)!r:.600}\n"
                                 f"  expected {expected.get(key)!r:.600}{self.history({key})}")

    def compare_state(self) -> None:
        before = self.state
        found, self.state = (side.read_state() for side in self.sides)
        self.compare_keys("state", found, self.state, KEYS)
        self.check_size()
        if self.tested.listener:
            self.compare_events(before)
        self.recent = []

    def check_size(self) -> None:
        """DBSIZE may count an expired key until it is removed, as in Redis."""
        size = self.tested.client.call("DBSIZE")
        if not isinstance(size, RespError) and not (
                len(self.state) <= size <= len(self.expiring | set(self.state))):
            raise Difference("dbsize", f"{size} with the keys {sorted(self.state)}")

    def compare_events(self, state_before: dict) -> None:
        """docs/reference/redis.md: a command over several partitions announces `restore` and
        `del` in place of its own events. A key that such a command changed must still have an
        event."""
        found, expected = (side.read_events() for side in self.sides)
        copied = {key for call in self.recent for key in call.all_keys()
                  if self.configuration.is_partitioned and any(map(may_copy_values, call.walk()))}
        self.compare_keys("events", found, expected, [key for key in KEYS if key not in copied])
        silent = [key for key in copied
                  if key not in found and state_before.get(key) != self.state.get(key)]
        self.compare_keys("events", found, expected, silent)

    def listen(self) -> None:
        words = ("CONFIG", "SET", "notify-keyspace-events", EVENT_CLASSES)
        if self.accepts(Call("config|set", words)):
            for node in self.tested.keyspace.cluster.nodes:
                with self.tested.keyspace.connect(node) as client:
                    wait_until(lambda c=client: c.must("CONFIG", "GET", words[2])[1],
                               f"node {node.id} knows that key events are on")
            for side in self.sides:
                side.listen()

    def reset(self) -> None:
        """Empty both sides, whatever they hold."""
        for side in self.sides:
            side.client.pipeline([("DISCARD",), ("Q.TXN", "ABORT"), ("UNWATCH",),
                                  ("SCRIPT", "FLUSH"), ("FUNCTION", "DELETE", "library"),
                                  ("FLUSHALL",), *(("DEL", key) for key in KEYS)])
            if side.listener:
                side.listener.send("PING")
                while side.listener.receive()[0] == b"pmessage":
                    pass
        self.recent, self.state, self.may_know_more_scripts = [], {}, False


def has_passed_deadline(call: Call) -> bool:
    return 1 in call.words and ("expire" in call.name or "EXAT" in call.words
                                or "PXAT" in call.words)


def may_copy_values(call: Call) -> bool:
    by_key = ("exec", "del", "unlink", "mset", "msetex")
    return call.name not in by_key and (len(call.all_keys()) > 1 or bool(call.inner)
                                        or call.name in ("sort", "sort_ro"))
