"""Every write command of the server's table, each call on keys of its own."""
from crossing.differential.stream import (
    FILLERS,
    LIBRARY,
    SCRIPTED,
    SCRIPTS,
    Builder,
    Stream,
    script,
)
from lib.commands import read_table, select
from lib.report import expect
from lib.resp import RespError

LEFT_OUT = {
    "it changes no key":
        "function q.feed q.topic q.session|open q.session|close q.sum q.dataset q.dp",
    "no consumer reads such a keyspace": "q.set q.del q.graph q.restore q.ledger",
    "it needs an origin, a link or subjects": "q.origin q.invalidate q.link q.subject",
}
OF_DATABASES = ("swapdb", "flushdb", "flushall")
BY_HAND = ("restore q.lock q.renew q.unlock fence q.paillier q.session|call q.txn ft.dropindex "
           "pfdebug q.session|once xidmprecord xsetid")
ATTEMPTS = 200
VALUES = (("SET", "7"), ("HSET", "a", 1), ("RPUSH", "a"), ("SADD", 1, "x"),
          ("ZADD", 1, 2, "inf", 3), ("XADD", "*", "a", 1), ("JSON.SET", "$", '{"a":1}'))


class Fresh(Builder):
    """With `has_repeats`, a call names the same key, field or member several times."""

    def __init__(self, stream, name, suffix, has_repeats):
        super().__init__(stream, stream.table[name], option_chance=0.2)
        self.suffix, self.has_repeats, self.first = suffix, has_repeats, {}
        self.repeats += has_repeats

    def repeated(self, name, value):
        return self.first.setdefault(name, value) if self.has_repeats else value

    def key(self):
        return self.repeated("key", f"{super().key()}:{self.suffix}")

    def value(self, name):
        value = super().value(name)
        return self.repeated(name, value) if name in ("field", "member", "element", "id") else value


class Writer:
    def __init__(self, client, seed):
        self.client, self.calls = client, 0
        table = read_table(client)
        self.stream = Stream(table, "", seed)
        others = select(table, " ".join([*LEFT_OUT.values(), *OF_DATABASES, BY_HAND, *SCRIPTED]))
        self.names = sorted(name for name, command in table.items() if "write" in command.flags
                            and not command.is_internal and name not in others)
        client.must("FUNCTION", "LOAD", LIBRARY)
        for text in SCRIPTS:
            client.must("SCRIPT", "LOAD", text)

    def send(self, name, has_repeats, way):
        self.calls += 1
        call = Fresh(self.stream, name, self.calls, has_repeats).build()
        commands = [Builder(self.stream, self.stream.table[filler], 0, key).build().words
                    for key in sorted(set(call.keys)) for filler in FILLERS[key.split(":")[1]] * 2]
        if way == "multi":
            commands += [("MULTI",), call.words, call.words, ("EXEC",)]
        elif way:
            commands += [script(way, SCRIPTED[way][0], (*call.keys, "a", "z"), call, call).words]
        else:
            commands += [call.words]
        return not isinstance(self.client.pipeline(commands)[-1], RespError)

    def write_generated(self):
        for name in self.names:
            expect(
                any(self.send(name, False, None) for _ in range(ATTEMPTS)), f"{name} always fails"
            )
            for way in (None, self.stream.random.choice(("multi", "eval", "evalsha", "fcall"))):
                self.send(name, True, way)

    def fill(self, prefix):
        for command, *words in VALUES:
            self.client.must(command, f"{prefix}:{command}", *words)

    def replace_each_type_by_each(self):
        must = self.client.must
        self.fill("model")
        for new, *_ in VALUES:
            for way in ("copy", "restore"):
                self.fill(f"{way}:{new}")
            for old, *_ in VALUES:
                must("COPY", f"model:{new}", f"copy:{new}:{old}", "REPLACE")
                must("RESTORE", f"restore:{new}:{old}", 0, must("DUMP", f"model:{new}"), "REPLACE")
            must("SET", f"model:{new}", 1)

    def write_by_hand(self):
        must = self.client.must
        self.replace_each_type_by_each()
        must("ZADD", "repeated", 1, "a")
        must("ZADD", "repeated", 2, "a", "inf", "a", 1, "a", 3, "b", 4, "b", 3, "b")
        token = must("Q.LOCK", "{lock}", 10**9)
        must("Q.RENEW", "{lock}", token, 10**9)
        must("FENCE", "{lock}", token, "INCR", "{lock}fenced")
        must("Q.UNLOCK", "{lock}", token)
        must("Q.PAILLIER", "INIT", "counter", "1" * 257)
        must("Q.PAILLIER", "ADD", "counter", 7)
        must("PFADD", "sketch", 1)
        must("PFDEBUG", "TODENSE", "sketch")
        must("XADD", "log", "1-1", "a", 1)
        must("XIDMPRECORD", "log", "producer", "message", "1-1")
        must("XSETID", "log", "5-0")
        session = must("Q.SESSION", "OPEN")
        for _ in range(2):
            must("Q.SESSION", "CALL", session, 1, "INCR", "once")
        for words in (("Q.TXN", "BEGIN", "MS", 60_000), ("INCR", "once"), ("Q.TXN", "COMMIT"),
                      ("MULTI",), ("Q.SESSION", "ONCE", session, 2), ("INCR", "once"), ("EXEC",),
                      ("FT.CREATE", "i", "PREFIX", 1, "indexed", "SCHEMA", "a", "NUMERIC"),
                      ("HSET", "indexed", "a", 1), ("FT.DROPINDEX", "i", "DD")):
            must(*words)

    def phases(self):
        """Yields the name of each phase after its writes."""
        self.write_generated()
        self.write_by_hand()
        yield "all commands"
        self.client.must("DEL", *self.client.must("KEYS", "*"))
        yield "the deletion of all keys"
        for name in OF_DATABASES:
            self.fill(name)
            self.client.must("HSET", f"{name}:HSET", "flushed", 1)
            reply = self.client.call(name, *((0, 1) if name == "swapdb" else ()))
            expect(reply == "OK" or name == "swapdb", reply)  # which needs a single partition
            self.fill(name)
            yield name
        writes = [("SET", key, 1) for key in "abcmz"]  # several partitions refuse this EXEC
        self.client.pipeline([("MULTI",), *writes, ("FLUSHDB",), *writes[1:], ("EXEC",)])
        yield "a flush inside a transaction"
