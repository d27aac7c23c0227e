"""A cache answers the random commands of tests/crossing/differential as an ordinary keyspace does,
although its keys are invalidated at random and come back from the origin."""
import os
import sys

from common import await_delivery, connect, equal

from lib.commands import read_table
from lib.report import expect
from lib.resp import RespError

sys.path.append(os.path.join(os.path.dirname(__file__), "../../crossing/differential"))
from replies import canonical
from stream import KEYS_OF, SCRIPTS, Builder, Stream, plain, script, transaction

COMMANDS = 3000 if os.environ.get("LONG") else 400
# For each type of an origin: the groups of its commands, and the command that reads a value.
TYPES = {"string": (("string", "bitmap"), "GET"), "hash": (("hash",), "HGETALL"),
         "json": (("json",), "JSON.GET")}
GENERIC = ("del", "exists", "type", "copy")
# The manual lists these. A refusal must change nothing, which later replies show.
REFUSALS = ("the expiry time has passed", "fields cannot expire", "has to write a key")


class Keyed(Builder):
    def __init__(self, stream, name, keys):
        super().__init__(stream, stream.table[name], option_chance=0.3)
        self.choices = keys

    def key(self):
        return self.random.choice(self.choices)


def compare(s, kind, mode, seed):
    groups, read = TYPES[kind]
    space = s.cache(f"compared-{kind}", f"type={kind}", f"write={mode}", "ttl=1h")
    cache, reference = connect(space), connect(s.keyspace(f"plain-{kind}", "single"))
    stream, keys = Stream(read_table(reference), "", seed), KEYS_OF[kind]
    names = [name for name in stream.names if stream.table[name].group in groups or name in GENERIC]

    def draw():
        while True:
            call = Keyed(stream, stream.random.choice(names), keys).build()
            if "DB" not in call.words:
                return call

    def send(client, call):
        calls = [plain("MULTI"), *call.inner, call] if call.name == "exec" else [call]
        return client.pipeline([each.words for each in calls])[-1]

    def run(call):
        reply = send(cache, call)
        if isinstance(reply, RespError) and any(text in reply for text in REFUSALS):
            return 0
        expected = send(reference, call)
        equal(canonical(call, reply), canonical(call, expected), f"the reply to {call}")
        return 1

    compared = 0
    for _ in range(COMMANDS):
        call, way = draw(), stream.random.random()
        has_expiry = any(word in str(call).upper() for word in ("EX", "PX"))
        if call.name == "del":  # its reply counts only cached keys
            cache.must("EXISTS", *call.keys)
        else:
            cache.must("Q.INVALIDATE", stream.random.choice(keys))
        if way < 0.3 and call.name != "del" and not has_expiry:
            call = transaction(call) if way < 0.15 else script("eval", SCRIPTS[1], call.keys, call)
        compared += run(call)
    expect(compared > COMMANDS * 3 / 4, f"only {compared} commands were accepted")
    await_delivery(space)
    cache.must("FLUSHDB")
    for key in keys:
        run(plain(read, key))


CASES = [
    (f"random commands on a {kind} cache with write={mode} equal those on an ordinary keyspace",
     lambda s, kind=kind, mode=mode: compare(s, kind, mode, int(os.environ.get("SEED", "1"))))
    for kind, mode in (("string", "through"), ("hash", "behind"), ("json", "through"))
]
