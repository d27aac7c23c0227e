"""Random calls of every write command that a server lists, generated from its COMMAND DOCS."""
import contextlib
import random
import threading
import time

from crossing.differential.stream import FILLERS, LIBRARY, SCRIPTS, Builder, script
from lib.commands import read_table
from lib.refusals import Call
from lib.report import SCRIPT_WATCHDOG, Failed, expect, wait_until
from lib.resp import Closed, RespError
from sources import Redis, scratch

LEFT_OUT = {"migrate": "it sends keys to another server",
            "restore-asking": "servers send it to each other",
            "trimslots": "servers send it to each other"}
FOREIGN_GROUPS = {"array": "array", "module": "vectorset"}  # and the types that Quorate lacks
# These undo the work of all others, so they run in the first rounds only.
EARLY_ONLY = {"flushall", "flushdb", "cluster|flushslot"}
EARLY_ROUNDS = 2
ONLY_IN_CLUSTER = {"cluster|flushslot"}
NOT_IN_CLUSTER = {"move", "swapdb"}
TAGS = 12
SHORT_DEADLINE_MS = 1000

OWN_VALUES = {
    ("pfdebug", "subcommand"): ("TODENSE",), ("restore", "ttl"): (0,),
    ("restore", "seconds"): (5,), ("restore", "frequency"): (5,), "slot": (0, 866),
    ("array", "index"): (0, 3, 90), ("array", "start"): (0, 3), ("array", "end"): (3, 90),
    "size": (4,), "min-idle-time": (0,), "pid": ("p", "q"), "iid": ("i", "j", "k"),
    "idmp-duration": (3000,), "idmp-maxsize": (50,),
    **dict.fromkeys(("ifeq-value", "ifne-value", "comparison-value"), ("v", "7")),
    **dict.fromkeys(("ifdeq-digest", "ifdne-digest"), ("0123456789abcdef",)),
    **dict.fromkeys(("lowerbound", "upperbound", "integer", "float"), (-3, 1, 50)),
    **dict.fromkeys(("by-pattern", "get-pattern"), ("nosort", "#")),
    **dict.fromkeys(("entries-read", "entriesread"), (0, 2)), "entries-added": (2000,),
    **dict.fromkeys(("lastid", "max-deleted-id"), ("1-0", "2-0")), "num-vertices": (3,),
    "timeout": ("0.002",),  # Redis 6.2 rounds a millisecond down to 0, which is no timeout
    "operation": ("AND", "OR", "XOR", "NOT"),
    "json": ('{"a":1}',),
}
GEO_UNITS = ("M", "KM", "FT", "MI")  # Redis 6.2 takes them in lower case only
VECTOR_CALLS = {"VADD": ("VALUES", 2, 1, 2, "a"), "VREM": ("a",), "VSETATTR": ("a", "{}")}


def write_commands(source, directory):
    """Redis 6.2 has no COMMAND DOCS: its commands get the grammar of Debian's server."""
    with source.client() as client:
        listed = {row[0].decode() for row in client.must("COMMAND")}
        has_docs = not isinstance(client.call("COMMAND", "DOCS", "get"), RespError)
        with (contextlib.nullcontext(source) if has_docs else Redis(scratch(directory))) as server:
            with server.client() as docs:
                table = read_table(docs)
    return {name: command for name, command in table.items()
            if "write" in command.flags and name.partition("|")[0] in listed
            and name not in LEFT_OUT}


class WriteBuilder(Builder):
    """All keys of a call have one hash tag."""

    OMITTED = ()

    def key(self):
        kind = FOREIGN_GROUPS.get(self.command.group) or super().key().partition(":")[2]
        return f"{{{self.stream.tag}}}{self.random.choice('ab')}:{kind}"

    def value(self, name):
        command, writes = self.command, self.stream
        if name == "stream-id":
            return f"{writes.recent_id()}-0"
        if name == "serialized-value":
            return self.random.choice(writes.payloads[command.name])
        if (command.name, name) == ("xadd", "id"):
            return "*" if writes.tag % 4 == 0 else f"{writes.next_id()}-0"
        if command.group == "stream" and name == "id" and self.random.random() < 0.5:
            return ">" if command.name == "xreadgroup" else f"{writes.recent_id()}-0"
        for entry in ((command.name, name), (command.group, name), name):
            if entry in OWN_VALUES:
                return self.random.choice(OWN_VALUES[entry])
        return super().value(name)


class RandomWrites:
    """Rounds in which each command has a turn, some of them inside MULTI or a script, on a thread
    of its own until the end of a `with`. `servers` are one server, or the masters of a cluster."""

    def __init__(self, directory, servers, seed=1, foreign_types=False, without=frozenset()):
        """without: calls with one of these words are not sent."""
        self.servers, self.random, self.without = servers, random.Random(seed), without
        self.table = {name: command
                      for name, command in write_commands(servers[0], directory).items()
                      if foreign_types or command.group not in FOREIGN_GROUPS}
        self.clients = [server.client(SCRIPT_WATCHDOG) for server in servers]  # a switch pauses
        self.ids = [client.must("CLIENT", "ID") for client in self.clients]
        self.owners = [self.owner_of(tag) for tag in range(TAGS)]
        self.payloads = self.make_payloads()
        self.tag, self.last_ids = 0, [0] * TAGS
        self.rounds, self.done, self.failure = 0, set(), None
        self.thread = threading.Thread(target=self.run, daemon=True)

    def owner_of(self, tag):
        return next(c for c in self.clients if c.call("EXISTS", f"{{{tag}}}") == 0)

    def make_payloads(self):
        client, key, dumps = self.owners[0], "{0}payload", []
        for words in (("SET", key, "v"), ("ZADD", key, 1, "m"), ("XADD", key, "1-1", "f", "v")):
            dumps.append(client.pipeline([words, ("DUMP", key), ("DEL", key)])[1])
        client.call("FUNCTION", "LOAD", "REPLACE", LIBRARY)
        return {"restore": dumps, "function|restore": [client.call("FUNCTION", "DUMP")]}

    def next_id(self):
        self.last_ids[self.tag] += 1
        return self.last_ids[self.tag]

    def recent_id(self):
        return max(self.last_ids[self.tag] - self.random.randrange(4), 1)

    def deadline(self, per_second, is_absolute):
        """Some have passed, some pass during the import, and most are far away."""
        ms = self.random.choice((-5000, 200, SHORT_DEADLINE_MS, *[10**8 + 12345] * 7))
        return int(ms + (time.time() * 1000 if is_absolute else 0)) * per_second // 1000

    def call(self, name, key=None):
        option_chance = 0 if key else self.random.random() * 0.7
        builder = WriteBuilder(self, self.table[name], option_chance, key)
        if name in VECTOR_CALLS:  # their documented grammar leaves out the vector's length
            return Call(name, (name, key := builder.key(), *VECTOR_CALLS[name]), (key,))
        call = builder.build()
        words = [word.lower() if word in GEO_UNITS else word for word in call.words]
        return Call(name, tuple(words), call.keys)

    def turn(self, name):
        """Sends one call of this command. True: it is known to have been done."""
        call, draw = self.call(name), self.random.random()
        if self.without & set(call.words):
            return False
        if name.startswith("function|"):  # cluster clients send these to each master
            replies = [client.call(*call.words) for client in self.clients]
            return not isinstance(replies[0], RespError)
        requests = [self.call(filler, key).words for key in call.keys[:3] if draw < 0.6
                    for filler in FILLERS.get(key.partition(":")[2], ()) if filler in self.table]
        if len(self.servers) == 1:
            requests.insert(0, ("SELECT", self.random.choice((0, 0, 0, 1))))
        if draw < 0.1 and not self.table[name].flags & {"noscript", "blocking"}:
            requests.append(script("eval", SCRIPTS[0], call.keys, call).words)
        elif draw > 0.9:
            requests += [("MULTI",), self.call("incr").words, call.words, ("EXEC",)]
        else:
            requests.append(call.words)
        reply = self.owners[self.tag].pipeline(requests)[-1]
        is_transaction = draw > 0.9 and isinstance(reply, list)
        return not isinstance(reply[-1] if is_transaction else reply, RespError)

    def run_round(self):
        """A command that has always failed so far gets more turns."""
        names = sorted(self.table.keys() - (EARLY_ONLY if self.rounds >= EARLY_ROUNDS else set()))
        names += 3 * [name for name in names if name not in self.done]
        for name in self.random.sample(names, len(names)):
            self.tag = self.random.randrange(TAGS)
            if self.turn(name):
                self.done.add(name)
        self.rounds += 1

    def run(self):
        try:
            while True:
                self.run_round()
                time.sleep(0.05)  # a source that is faster than the keyspace never ends
        except Closed:
            pass
        except Failed as failure:
            self.failure = failure

    def wait_for_rounds(self, count):
        goal = self.rounds + count
        wait_until(lambda: self.rounds >= goal or not self.thread.is_alive(), "rounds of writes")
        expect(self.rounds >= goal, f"the writes have ended: {self.failure}")

    def wait_for_all_commands(self):
        """Until each command that this kind of server can run has succeeded."""
        wanted = self.table.keys() - (NOT_IN_CLUSTER if len(self.servers) > 1 else ONLY_IN_CLUSTER)
        wait_until(lambda: wanted <= self.done or self.failure,
                   lambda: f"{wanted - self.done} succeed")

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        """Drops what a pause holds back, ends the pause, and outlasts the short deadlines."""
        for server, client_id in zip(self.servers, self.ids, strict=True):
            with server.client() as client:
                client.must("CLIENT", "KILL", "ID", client_id)
                client.must("CLIENT", "UNPAUSE")
        self.thread.join()
        for client in self.clients:
            client.close()
        end = time.time() + SHORT_DEADLINE_MS / 1000
        wait_until(lambda: time.time() > end, "the short deadlines have passed")
