"""Parts of the stream in which a command needs the reply of another one, or a second client.
Their keys and their other commands are drawn from the same seed."""
from lib.refusals import Call, may_span_partitions
from lib.report import wait_until
from lib.resp import RespError, encode
from pair import REFUSED, Both, Difference, Pair, Side
from stream import (DEADLINE_GAP, KEYS, KEYS_OF, LIBRARY, SCRIPTS, SHAS, Builder, Stream, plain,
                    script, transaction)


def scan(pair: Pair, stream: Stream) -> None:
    """A whole iteration finds the same keys."""
    call = stream.call("scan")
    options = (*call.words[2:], "COUNT", stream.random.choice((1, 5, 100)))
    if pair.is_refused(call, pair.tested.pipeline([call])[0]):
        return

    def iterate(side: Side) -> list:
        cursor, keys = side.client.must("SCAN", 0, *options)
        while cursor != b"0":
            cursor, more = side.client.must("SCAN", cursor, *options)
            keys += more
        return sorted(keys)
    pair.compare(call, *map(iterate, pair.sides))


def dump_and_restore(pair: Pair, stream: Stream) -> None:
    source = stream.random.choice(sorted(pair.state) or KEYS)
    payload, = pair.run(plain("DUMP", source))
    if payload is not REFUSED and payload.reference:
        ttl = stream.random.choice((0, stream.deadline(1000, False)))
        pair.run(plain("RESTORE", stream.random.choice(KEYS), ttl, payload, "REPLACE"))
    payload, = pair.run(Call("function|dump", ("FUNCTION", "DUMP")))
    if payload is not REFUSED:
        pair.run(Call("function|restore", ("FUNCTION", "RESTORE", payload, "REPLACE")))


def expiry(pair: Pair, stream: Stream) -> None:
    """A key or a field really expires, and the next batch runs over what is left of it."""
    key, hash_key = stream.random.choice(sorted(pair.state) or KEYS), KEYS_OF["hash"][0]
    if not pair.accepts(plain("PEXPIRE", key, 1)):
        return
    for side in pair.sides:
        wait_until(lambda s=side: s.client.call("EXISTS", key) == 0, f"{key} expires", every=0.002)
    if pair.accepts(plain("HPEXPIRE", hash_key, 1, "FIELDS", 1, "a")):
        for side in pair.sides:
            wait_until(lambda s=side: s.client.call("HEXISTS", hash_key, "a") != 1,
                       "the field expires", every=0.002)


def watch(pair: Pair, stream: Stream) -> None:
    keys = tuple(stream.random.sample(KEYS_OF["string"], 2))
    pair.run(*(plain("SET", key, "watched") for key in keys))
    if not pair.accepts(Call("watch", ("WATCH", *keys), keys)):
        return
    between = stream.random.choice(([], [plain("SET", keys[1], "changed")],
                                    [plain("SET", keys[1], "changed"), plain("UNWATCH")]))
    pair.run(*between, transaction(stream.call("set"), stream.call("incr")), plain("UNWATCH"))


def discard(pair: Pair, stream: Stream) -> None:
    pair.run(plain("MULTI"), stream.call("incr"), plain("DISCARD"))


def lock(pair: Pair, stream: Stream) -> None:
    key = stream.random.choice(KEYS_OF["string"])
    _, token = pair.run(plain("DEL", key), plain("Q.LOCK", key, 10**9))
    if token is REFUSED:
        return
    write = plain("INCR", stream.random.choice(KEYS_OF["number"]))
    fenced = Call("fence", ("FENCE", key, token, *write.words), (key,), (write,))
    pair.run(plain("Q.LOCK", key, 10**9), plain("Q.RENEW", key, token, 10**9), fenced,
             plain("Q.UNLOCK", key, token), plain("Q.UNLOCK", key, token), plain("DEL", key))


def session(pair: Pair, stream: Stream) -> None:
    """The second call with a number repeats the first one's reply."""
    number, = pair.run(Call("q.session|open", ("Q.SESSION", "OPEN")))
    if number is REFUSED:
        return
    inner = stream.call(stream.random.choice(("incr", "append", "rpush", "smove")))
    call = Call("q.session|call", ("Q.SESSION", "CALL", number, 1, *inner.words), (), (inner,))
    once = Call("q.session|once", ("Q.SESSION", "ONCE", number, 2))
    transaction = [plain("MULTI"), once, *map(stream.call, ("incr", "rpush")), plain("EXEC")]
    if pair.accepts(once):
        pair.run(*transaction, *transaction)
    pair.run(call, call, Call("q.session|close", ("Q.SESSION", "CLOSE", number)))


def interactive_transaction(pair: Pair, stream: Stream) -> None:
    for mode, end in ((), "COMMIT"), ((), "ABORT"), (("LOCKING",), "COMMIT"):
        if not pair.accepts(Call("q.txn|begin", ("Q.TXN", "BEGIN", *mode, "MS", 60_000))):
            return
        pair.run(*map(stream.call, ("get", "lrange", "incr", "rpush", "get", "lrange")),
                 Call(f"q.txn|{end.lower()}", ("Q.TXN", end)))


def record_beside_keys(pair: Pair, stream: Stream) -> None:
    """A record takes a MULTI through two-phase commit. In its place the reference gets an EXISTS,
    whose reply 0 equals the record's partition."""
    if pair.configuration.kind != "linearizable":
        return
    topic = pair.tested.keyspace.name

    def read_values() -> list:
        def records() -> list | None:
            reply = pair.tested.client.call("Q.TOPIC", "READ", topic, 0, 0, "COUNT", 10_000)
            return None if isinstance(reply, RespError) else reply
        return [record[3] for record in wait_until(records, "the topic can be read")[1]]

    read_values()  # waits until the node knows the topic
    values = [str(stream.random.getrandbits(64)).encode() for _ in range(10)]
    committed = []
    for value in values:
        calls = [call for call in stream.some(4, 8, lambda c: "no_multi" not in c.flags)
                 if call.keys and not call.inner and not may_span_partitions(call)]
        add = Call("q.topic|add", (Both("Q.TOPIC", "EXISTS"), "ADD", topic, "key", value))
        calls.insert(stream.random.randint(0, len(calls)), add)
        replies, = pair.run(transaction(*calls))
        if replies is not REFUSED and isinstance(replies.tested, list):
            committed.append(value)
    found = [value for value in read_values() if value in values]
    if found != committed:
        raise Difference("q.topic|add", f"the records are {found}, expected {committed}")


def limit(pair: Pair, stream: Stream) -> None:
    """A transaction that one of the product's own limits stops leaves nothing. The
    reference has the same limits, so equal replies would prove nothing here."""
    debit, credit = stream.random.sample(KEYS_OF["number"], 2)
    text = stream.random.choice(KEYS_OF["string"])
    if not pair.accepts(transaction(plain("SET", text, "x" * 2000), plain("SET", debit, 100))):
        return
    costly = Call("lcs", ("LCS", text, text, "LEN"), (text,))  # a quarter of an entry's steps
    calls = [plain("DECR", debit), *[costly] * 5, plain("INCR", credit)]
    call = transaction(*calls)
    reply = pair.tested.pipeline([call])[0][-1]
    if not isinstance(reply, RespError):
        raise Difference("limit", f"{call} should stop as a whole, and replied {reply!r:.300}")
    pair.recent.append(call)
    pair.run(plain("GET", debit), plain("DEL", text))


def blocked_clients(pair: Pair, stream: Stream) -> None:
    """Clients block, one after the other. Another one then pushes an element for each and pops
    in the same pipeline. Each side must serve in arrival order, and leave nothing to the pusher."""
    is_list = stream.random.random() < 0.6
    key, empty, destination = stream.random.sample(KEYS_OF["list" if is_list else "zset"], 3)

    def draw_pop(timeout: str) -> Call:
        keys = stream.random.choice(((key,), (empty, key), (key, empty)))
        return stream.random.choice((
            Call("blpop", ("BLPOP", *keys, timeout), keys),
            Call("blmpop", ("BLMPOP", timeout, len(keys), *keys, "LEFT"), keys),
            Call("blmove", ("BLMOVE", key, destination, "LEFT", "RIGHT", timeout),
                 (key, destination)),
        ) if is_list else (
            Call("bzpopmin", ("BZPOPMIN", *keys, timeout), keys),
            Call("bzmpop", ("BZMPOP", timeout, len(keys), *keys, "MIN"), keys),
        ))

    if not pair.accepts(*(plain("DEL", each) for each in (key, empty, destination)),
                        draw_pop("0.001")):
        return
    pops = [draw_pop("0") for _ in range(stream.random.randint(1, 3))]
    # An open fault: docs/reference/redis.md, "Waiting clients".
    if pair.configuration.is_partitioned:
        pops.sort(key=lambda pop: pop.name == "blmove")
    elements = [f"element-{at}" for at in range(len(pops))]
    push = plain("RPUSH", key, *elements) if is_list else plain(
        "ZADD", key, *(word for each in enumerate(elements) for word in each))
    late = draw_pop("0.001")
    pair.recent += [*pops, push, late]
    found, expected = (serve_blocked(side, pops, push, late) for side in pair.sides)
    for pop, element, reply, reference in zip(pops, elements, found, expected, strict=True):
        if element not in repr(reply):
            raise Difference("order", f"{pop} should get {element}, and got {reply}")
        pair.compare(pop, reply, reference)
    keep_moved_elements(pair)


def keep_moved_elements(pair: Pair) -> None:
    """The first move is answered before its commit is applied. The second keeps its element."""
    source, _, destination, _ = KEYS_OF["list"]
    move = Call("blmove", ("BLMOVE", source, destination, "LEFT", "RIGHT", 0),
                (source, destination))
    push, late = plain("RPUSH", source, "x", "x"), plain("BLPOP", source, "0.001")
    if pair.accepts(plain("DEL", source), plain("DEL", destination), late):
        pair.recent += [move, move, push, late]
        pair.compare(move, *(serve_blocked(side, [move, move], push, late) for side in pair.sides))


def serve_blocked(side: Side, pops: list[Call], push: Call, late: Call) -> list:
    waiters = []
    try:
        for pop in pops:
            waiters.append(side.connect())
            number = waiters[-1].must("CLIENT", "ID")
            waiters[-1].send_bytes(encode(*pop.words))
            wait_until(lambda n=number: b" flags=b " in side.client.must("CLIENT", "LIST", "ID", n),
                       f"{pop} blocks", every=0.002)
        taken = side.pipeline([push, late])[1][0]
        if taken is not None:
            raise Difference("order", f"{late} overtook {len(pops)} blocked clients ({side.role})")
        return [waiter.receive() for waiter in waiters]
    finally:
        for waiter in waiters:
            waiter.close()


def read_the_past(pair: Pair, stream: Stream) -> None:
    """With history, the state of a moment stays readable behind further writes."""
    if not any(setting.startswith("history=") for setting in pair.configuration.settings):
        return
    expected = pair.reference.read_state()
    seconds, microseconds = map(int, pair.tested.client.must("TIME"))
    ends_history = {"flushall", "flushdb", "swapdb"}  # docs/design/consistency.md
    pair.run(*(call for call in stream.batch(10)
               if not ends_history & {each.name for each in call.walk()}))
    found = pair.tested.read_state(("AT", f"ts:{seconds}.{microseconds:06}"))
    pair.compare_keys("past", found, expected, KEYS)


def rare_calls(pair: Pair, stream: Stream) -> None:
    """Calls that the stream draws too seldom for every seed to have them."""
    text, other = stream.random.choice(KEYS_OF["string"]), stream.random.choice(KEYS_OF["list"])
    queue = stream.random.choice(KEYS_OF["stream"])
    pair.run(plain("DEL", queue),
             Call("xgroup|create", ("XGROUP", "CREATE", queue, "g", 0, "MKSTREAM"), (queue,)),
             plain("XAUTOCLAIM", queue, "g", "c", 0, 0))
    document = KEYS_OF["json"][0]
    pair.run(plain("DEL", document), plain("JSON.SET", document, "$", 2),
             plain("JSON.NUMMULTBY", document, "$", 3))
    pair.run(script("evalsha", "0" * 40, (KEYS_OF["string"][-1],)))
    pair.run(Call("script|load", ("SCRIPT", "LOAD", SCRIPTS[0])),
             Call("script|show", ("SCRIPT", "SHOW", SHAS[0])))
    pair.run(script("eval", SCRIPTS[0], (text,), plain("SET", text, "v"),
                    Call("keys", ("KEYS", "*"))))
    if pair.accepts(Call("function|load", ("FUNCTION", "LOAD", "REPLACE", LIBRARY))):
        pair.run(plain("DEL", other), script("fcall", "run", (other,), plain("RPUSH", other, "a")))
        keys = tuple(KEYS_OF["set"][:2])  # apart, so the transaction runs on copies
        pair.run(script("fcall", "run", keys),
                 Call("function|delete", ("FUNCTION", "DELETE", "library")))
        pair.run(transaction(Call("sunionstore", ("SUNIONSTORE", *keys), keys),
                             Call("function|list", ("FUNCTION", "LIST"))))


def conditions(pair: Pair, stream: Stream) -> None:
    """Conditional writes whose conditions hold, which the stream's seldom do."""
    key, other = stream.random.sample(KEYS_OF["string"], 2)
    _, digest = pair.run(plain("SET", key, "first"), plain("DIGEST", key))
    both = (key, other)
    pair.run(plain("SET", key, "second", "IFDEQ", digest), plain("SET", key, "v", "IFEQ", "second"),
             plain("SET", other, "w"), plain("DELIFEQ", key, "v"),
             Call("msetex", ("MSETEX", 2, key, "a", other, "b", "XX"), both),
             plain("DELEX", other, "IFEQ", "w"),
             Call("msetex", ("MSETEX", 2, key, "a", other, "b", "NX", "EX",
                             stream.deadlines.pop() * DEADLINE_GAP), both),
             Call("msetex", ("MSETEX", 2, key, "c", other, "d", "XX", "KEEPTTL"), both))


def one_key_fails_a_condition(pair: Pair, stream: Stream) -> None:
    """A conditional write over all partitions, in which each key in turn is the only obstacle."""
    keys = tuple(stream.random.sample(KEYS_OF["string"], len(KEYS_OF["string"])))
    pairs = [word for key in keys for word in (key, "new")]
    if_absent = (Call("msetnx", ("MSETNX", *pairs), keys),
                 Call("msetex", ("MSETEX", len(keys), *pairs, "NX"), keys))
    if_present = Call("msetex", ("MSETEX", len(keys), *pairs, "XX"), keys)
    pair.run(*(plain("DEL", key) for key in keys))
    for key in keys:
        pair.run(plain("SET", key, "old"), *if_absent, plain("DEL", key))
    pair.run(*(plain("SET", key, "old") for key in keys))
    for key in keys:
        pair.run(plain("DEL", key), if_present, plain("SET", key, "old"))


def idempotent_adds(pair: Pair, stream: Stream) -> None:
    """After an id in the future, `*` does not depend on the clock."""
    key, other = stream.random.sample(KEYS_OF["stream"], 2)

    def add(to: str) -> Call:
        option = stream.random.choice((("IDMP", "p", "i"), ("IDMP", "p", "j"), ("IDMPAUTO", "q")))
        return plain("XADD", to, *option, "*", "f", stream.random.choice("vw"))

    pair.run(plain("DEL", key), plain("XADD", key, f"{10**13}-0", "f", "v"),
             plain("XIDMPRECORD", key, "p", "i", f"{10**13}-0"), add(key), add(key),
             Call("copy", ("COPY", key, other, "REPLACE"), (key, other)),
             transaction(add(key), add(other)),
             script("eval", SCRIPTS[0], (key, other), add(key), add(other)), add(other),
             *(Call("xinfo|stream", ("XINFO", "STREAM", each), (each,)) for each in (key, other)),
             plain("DEL", key), plain("DEL", other))


def released_entries(pair: Pair, stream: Stream) -> None:
    """Entries are claimed in the order of their release, also after a script ran on copies."""
    key, other = stream.random.sample(KEYS_OF["stream"], 2)
    read = ("XREADGROUP", "GROUP", "g", "c", "COUNT", 2, "CLAIM", 10**12, "STREAMS", key, ">")
    claim = Call("xreadgroup", read, (key,))
    pair.run(plain("DEL", key), *(plain("XADD", key, i, "f", "v") for i in (1, 2, 3, 4)),
             Call("xgroup|create", ("XGROUP", "CREATE", key, "g", 0), (key,)), claim, claim,
             plain("XNACK", key, "g", "FAIL", "IDS", 2, 4, 1),
             script("eval", SCRIPTS[0], (key, other), plain("DEL", other),
                    plain("XNACK", key, "g", "SILENT", "IDS", 1, 2)),
             claim, plain("XACKDEL", key, "g", "ACKED", "IDS", 1, 4), claim, plain("DEL", key))


def indexes(pair: Pair, stream: Stream) -> None:
    """Indexes over whatever the stream has written, before and after more of its commands."""
    def send(*texts: str) -> bool:
        return pair.accepts(*(Call(text.split()[0].lower(), tuple(text.split())) for text in texts))

    if not send("FT.CREATE hashes SCHEMA a TAG m TEXT", "FT._LIST",
                "FT.CREATE documents ON JSON SCHEMA $.n AS n NUMERIC SORTABLE"):
        return
    send("FT.ALTER documents SCHEMA ADD $.b.a AS text TEXT", "FT.ALIASADD alias hashes",
         "FT.ALIASUPDATE alias documents", "FT.ALIASLIST documents", "FT.ALIASLIST hashes")
    for _ in range(3):
        pair.run(*map(stream.call, ("hset", "hset", "json.set", "json.set", "hdel", "rename",
                                    "json.numincrby", "copy", "del")))
        send("FT.SEARCH hashes -@a:{x} SORTBY a RETURN 2 a m", "FT.TAGVALS hashes a",
             "FT.SEARCH alias @n:[7]|@text:te* LIMIT 1 2",
             "FT.AGGREGATE documents * GROUPBY 1 @text REDUCE SUM 1 @n AS sum SORTBY 1 @text")
    send("FT.ALIASDEL alias", "FT.DROPINDEX hashes", "FT.DROPINDEX documents DD", "FT._LIST")


WATCHED_WRITES = {"string": ("set", "append", "del"), "hash": ("hset", "hset", "hdel"),
                  "set": ("sadd", "sadd", "srem"), "zset": ("zadd", "zincrby", "zrem"),
                  "stream": ("xadd",), "json": ("json.set",)}


def subcommand(*words) -> Call:
    return Call("|".join(words[:2]).lower(), words)


def write_watched(pair: Pair, stream: Stream, prefixes: tuple[str, ...]) -> list[str]:
    """The keys are not those of the stream, so they have no deadline."""
    keys = {f"{prefix}watched:{kind}": names for prefix in prefixes
            for kind, names in WATCHED_WRITES.items()}
    pair.run(*(Builder(stream, stream.table[stream.random.choice(names)], 0, key).build()
               for _ in range(2) for key, names in keys.items()))
    return list(keys)


def subscription(pair: Pair, stream: Stream) -> None:
    """Each key has the same records. Positions, and the order among keys, depend on the clocks."""
    if not pair.accepts(subcommand("Q.FEED", "UNSUBSCRIBE", "all")):
        return
    keys = write_watched(pair, stream, ("a", "z"))

    def backfill(side: Side) -> bool:
        return wait_until(lambda: side.client.must("Q.FEED", "BACKFILL", "all", 1) == 0, "its end")

    def drain(side: Side) -> list:
        barrier, position, records = side.client.must("Q.FEED", "BARRIER", "all"), b"0-0-0", []
        while [*map(int, position.split(b"-"))] < [*map(int, barrier.split(b"-"))]:
            position, more = side.client.must("Q.FEED", "FETCH", "all", position, "COUNT", 7)
            records += [record[1:] for record in more if b"watched" in record[2]]
        side.client.must("Q.FEED", "ACK", "all", position)
        return sorted(records, key=lambda record: record[1])

    def settings(side: Side) -> list:
        return [row[:-1] for row in side.client.must("Q.FEED", "SUBSCRIPTIONS") if row[0] == b"all"]

    if pair.accepts(subcommand("Q.FEED", "SUBSCRIBE", "all", "", "BACKLOG", "8mb")):
        pair.compare(subcommand("Q.FEED", "BACKFILL"), *map(backfill, pair.sides))
        write_watched(pair, stream, ("a", "z"))
        pair.compare(subcommand("Q.FEED", "FETCH"), *map(drain, pair.sides))
        pair.compare(subcommand("Q.FEED", "ACK"), *map(drain, pair.sides))
        pair.compare(subcommand("Q.FEED", "SUBSCRIPTIONS"), *map(settings, pair.sides))
        pair.succeeded.add("q.feed|barrier")
    for side in pair.sides:
        side.client.pipeline([("Q.FEED", "UNSUBSCRIBE", "all"), ("DEL", *keys)])


def trigger(pair: Pair, stream: Stream) -> None:
    """A trigger that copies keys within the keyspace ends with the same copies and counts."""
    for side in pair.sides:
        side.client.call("Q.CONSUMER", "DROP", "copier")  # after a difference it may still exist
    if not pair.accepts(subcommand("Q.CONSUMER", "CREATE", "copier", "TRIGGER", "copy=yes",
                                   f"from={pair.configuration.name}/z", "keys=a$suffix")):
        return
    pair.run(subcommand("Q.CONSUMER", "PAUSE", "copier"))
    keys = write_watched(pair, stream, ("z",))
    copies = [f"a{key[1:]}" for key in keys]
    pair.run(*(subcommand("Q.CONSUMER", verb, "copier") for verb in ("SKIP", "ADOPT")))

    def result(side: Side) -> list:
        def when_idle() -> list | None:
            row, = side.client.must("Q.CONSUMER", "LIST", "copier")
            state = dict(zip(row[::2], row[1::2], strict=True))
            counts = [state[name] for name in (b"options", b"processed", b"dead-letters")]
            return counts if (state[b"state"], state[b"lag-ms"]) == (b"running", 0) else None
        return [wait_until(when_idle, "an idle trigger"), side.client.must("Q.SNAPSHOT", *copies)]

    if pair.accepts(subcommand("Q.CONSUMER", "RESUME", "copier")):
        pair.compare(subcommand("Q.CONSUMER", "LIST"), *map(result, pair.sides))
    pair.run(subcommand("Q.CONSUMER", "DROP", "copier"))
    for side in pair.sides:
        side.client.must("DEL", *keys, *copies)


def no_origin(pair: Pair, _stream: Stream) -> None:
    pair.run(subcommand("Q.ORIGIN", "SHOW"), subcommand("Q.ORIGIN", "DROP"))


def encrypted_counter(pair: Pair, stream: Stream) -> None:
    key = stream.random.choice(KEYS_OF["string"])

    def call(*words) -> Call:
        return Call(f"q.paillier|{words[0]}", ("Q.PAILLIER", words[0], key, *words[1:]), (key,))
    pair.run(call("add", 7), plain("DEL", key), call("init", "1" * 257),
             call("add", stream.random.randbytes(500)), transaction(call("add", 3), call("get")),
             call("get"), call("info"), plain("DEL", key))


def round_of_a_sum(pair: Pair, stream: Stream) -> None:
    """Each side gives the round an id of its own."""
    if not pair.accepts(subcommand("Q.SUM", "DROP", "r"), subcommand("Q.SUM", "ADD", "r", "share")):
        return
    for side in pair.sides:
        side.client.must("Q.SUM", "OPEN", "r", "LENGTH", 2, "MIN", 2)
    pair.succeeded.add("q.sum|open")
    pair.run(subcommand("Q.SUM", "ADD", "r", stream.random.randbytes(16), "TAG", "t"),
             *(subcommand("Q.SUM", verb, "r") for verb in ("FREEZE", "DROP", "INFO")))


def private_queries(pair: Pair, stream: Stream) -> None:
    """With so large an epsilon the noise is zero. The rows of a unit are alike."""
    for side in pair.sides:  # after a difference they may still exist
        side.client.pipeline([("Q.DATASET", "DROP", "d"), ("FT.DROPINDEX", "rows")])
    if not pair.accepts(subcommand("Q.DATASET", "LIST"),
                        plain("FT.CREATE", "rows", "SCHEMA", "who", "TAG", "n", "NUMERIC")):
        return
    rows = {f"{letter}row": stream.random.randrange(4) for letter in "abkmptxz"}
    epsilon = ("EPSILON", 10_000)
    for side in pair.sides:
        side.client.pipeline([("HSET", key, "who", n, "n", n) for key, n in rows.items()])
    pair.run(subcommand("Q.DATASET", "CREATE", "d", "index=rows", "unit=who", "max-rows=2",
                        "bounds=n:0:2", "groups=who:1,3", "delay=1ms", "epsilon=1"),
             subcommand("Q.DP", "COUNT", "d", "*", *epsilon),
             subcommand("Q.DATASET", "SET", "d", "epsilon=20000"),
             subcommand("Q.DP", "COUNT", "d", "@n:[1 3]", *epsilon),
             subcommand("Q.DP", "SUM", "d", "*", "n", *epsilon, "GROUPBY", "who"),
             subcommand("Q.DP", "BUDGET", "d"), subcommand("Q.DATASET", "LIST"),
             subcommand("Q.DATASET", "DROP", "d"), plain("FT.DROPINDEX", "rows"))
    for side in pair.sides:
        side.client.must("DEL", *rows)


# Each scenario, and the commands that only it sends.
SCENARIOS = {
    scan: "scan",
    dump_and_restore: "restore function|restore",
    expiry: "",
    watch: "watch unwatch exec",
    discard: "multi discard",
    lock: "q.lock q.renew q.unlock fence",
    session: "q.session|open q.session|call q.session|once q.session|close",
    interactive_transaction: "q.txn|begin q.txn|commit q.txn|abort",
    record_beside_keys: "",
    limit: "",
    blocked_clients: "",
    read_the_past: "",
    rare_calls: "",
    conditions: "",
    one_key_fails_a_condition: "",
    idempotent_adds: "",
    released_entries: "",
    no_origin: "",
    indexes: "ft._list ft.aggregate ft.aliasadd ft.aliasdel ft.aliasupdate ft.alter ft.create "
             "ft.aliaslist ft.dropindex ft.search ft.tagvals",
    subscription: "q.feed|ack q.feed|backfill q.feed|barrier q.feed|fetch q.feed|subscribe "
                  "q.feed|subscriptions q.feed|unsubscribe",
    trigger: "q.consumer|adopt q.consumer|create q.consumer|drop q.consumer|list q.consumer|pause "
             "q.consumer|resume q.consumer|skip",
    encrypted_counter: "q.paillier|add q.paillier|get q.paillier|info q.paillier|init",
    round_of_a_sum: "q.sum|add q.sum|drop q.sum|freeze q.sum|info q.sum|open",
    private_queries: "q.dataset|create q.dataset|drop q.dataset|list q.dataset|set q.dp|budget "
                     "q.dp|count q.dp|sum",
}
