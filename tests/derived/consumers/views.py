"""Triggers and views."""
import json
import os
import random
from collections import Counter, defaultdict
from decimal import Decimal

from common import (
    BY_NAME,
    LONG,
    SEED,
    Roaming,
    await_idle,
    await_state,
    connect,
    create,
    equal,
    hashes,
    in_background,
    keyspace,
    load_function,
    pairs,
    refused,
    restart,
    split_one,
    status,
)
from feeds import drain

from lib.keyspaces import Keyspace
from lib.patience import administer
from lib.report import Failed, expect, wait_until

WRITES = 100_000 if LONG else 6000


def spend_of(orders):
    rows, totals = Counter(), defaultdict(Decimal)
    for order in orders.values():
        rows[order["customer"]] += 1
        totals[order["customer"]] += Decimal(order["total"])
    return {f"spend:{who}": {"count": str(rows[who]), "total": f"{totals[who].normalize():f}"}
            for who in rows}


def fails(cluster, *words):
    try:
        cluster.quorate(*words)
    except Failed as failure:
        return str(failure)
    raise Failed(f"quorate {' '.join(words)} succeeded")


def exact_through_faults(cluster):
    shop, reports, audit = (keyspace(cluster, name) for name in ("shop", "reports", "audit"))
    load_function(connect(audit), "note", """
        if not record.before or record.before.serial ~= record.after.serial then
            redis.call('HINCRBY', keys[1], 'writes', 1)
        end""")
    cluster.quorate("trigger", "create", "audit", "from=shop/order:", "into=audit",
                    "keys=audit:$suffix", "function=note")
    cluster.quorate("view", "create", "spend", "from=shop/order:", "into=reports",
                    "keys=spend:$customer", "sum=total")
    rng, orders, written, checked = random.Random(SEED), {}, Counter(), Counter()
    writer, prober, reader = Roaming(shop, 1), Roaming(shop, 2), Roaming(reports, 3)

    def write():  # a repeated write has the same serial, so the trigger does not count it again
        batch = {f"order:{n}": {"customer": f"c{rng.randrange(20)}", "serial": str(written.total()),
                                "total": f"{rng.randrange(100000) / 100}"}
                 for n in rng.sample(range(500), 100)}
        commands = [("HSET", key, *(w for pair in order.items() for w in pair))
                    for key, order in batch.items()]
        writer.pipeline([("MULTI",), *commands[:10], ("EXEC",), *commands[10:]])
        orders.update(batch)
        written.update(key.replace("order", "audit") for key in batch)

    def read_own_write():
        serial = str(checked.total() + 1)
        prober.must("HSET", "order:probe", "customer", "probe", "total", serial, "serial", serial)
        equal(reader.must("HGET", "spend:probe", "total"), serial.encode(), "a read after a write")
        orders["order:probe"] = {"customer": "probe", "total": serial}
        checked["audit:probe"] += 1

    faults = [lambda: split_one(cluster, shop), lambda: restart(cluster, cluster.node(1)),
              lambda: split_one(cluster, reports), lambda: restart(cluster, cluster.node(2)),
              lambda: Roaming(reports).must("Q.CONSUMER", "REBUILD", "spend"),
              lambda: split_one(cluster, audit), lambda: restart(cluster, cluster.node(3)), int]
    with in_background(write, read_own_write) as check:
        for done, fault in enumerate(faults, 1):
            due = WRITES * done // len(faults)
            wait_until(lambda due=due: check() or written.total() >= due, f"{due} writes")
            fault()
    equal(hashes(reader), spend_of(orders), "the view")
    await_idle(Roaming(audit), "audit")
    equal({key: int(value["writes"]) for key, value in hashes(Roaming(audit)).items()},
          dict(written + checked), "the trigger's counts")
    expect("equal" in cluster.quorate("view", "verify", "spend", "into=reports"), "no verdict")
    print(f"    {written.total()} writes, {checked.total()} reads after a write")


def transactions_stay_whole(cluster):
    bank, sums = keyspace(cluster, "bank"), keyspace(cluster, "sums", "single")
    c, view, rng = connect(bank), connect(sums), random.Random(SEED)
    c.pipeline([("HSET", f"account:{n}", "balance", 100) for n in range(2000)])
    create(view, "total", "VIEW", "from=bank/account:", "keys=total", "sum=balance")

    def transfer():
        a, b = rng.sample(range(2000), 2)
        c.pipeline([("MULTI",), ("HINCRBY", f"account:{a}", "balance", -7),
                    ("HINCRBY", f"account:{b}", "balance", 7), ("EXEC",)])
    await_state(view, "total", "running")
    with in_background(transfer) as check:
        view.must("Q.CONSUMER", "REBUILD", "total")
        wait_until(lambda: check()
                   or equal(view.must("AT", "local", "HGET", "total", "balance"), b"200000")
                   or equal(view.must("HMGET", "total", "count", "balance"), [b"2000", b"200000"])
                   or (status(view, "total")["processed"] > 400
                       and status(view, "total")["state"] == "running"),
                   "transfers")


def built_in_actions(cluster):
    source = connect(keyspace(cluster, "games", "range"))
    top, copies = connect(keyspace(cluster, "top", "single")), connect(keyspace(cluster, "copies"))
    source.must("JSON.SET", "player:ann", "$", '{"team":{"name":"red"},"score":3}')
    create(top, "best", "VIEW", "from=games/player:", "keys=best:${team.name}", "top=score")
    create(copies, "all", "VIEW", "from=games", "keys=copy:$key", "copy=yes")
    source.pipeline([("SET", "player:bob", '{"team":{"name":"red"},"score":5}'),
                     ("HSET", "player:eve", "team.name", "red", "score", 4),
                     ("JSON.SET", "player:ann", "$.team.name", '"blue"'),
                     ("SADD", "tags", "a", "b"),
                     ("SREM", "tags", "a"), ("ZADD", "z", 1, "m"), ("ZINCRBY", "z", 2, "m"),
                     ("XADD", "log", "1-1", "f", "v"), ("XADD", "gone", "*", "f", "v"),
                     ("DEL", "gone")])
    equal(top.must("ZRANGE", "best:red", 0, -1, "REV"), [b"player:bob", b"player:eve"])
    equal(top.must("ZSCORE", "best:blue", "player:ann"), b"3")
    keys = sorted(source.must("KEYS", "*"))
    equal(sorted(copies.must("KEYS", "*")), [b"copy:" + key for key in keys])
    equal(copies.must("Q.SNAPSHOT", *(b"copy:" + k for k in keys)),
          source.must("Q.SNAPSHOT", *keys))
    for words in (("SET", "k", 1), ("FLUSHALL",), ("AT", "quorum", "DEL", "copy:z"),
                  ("EVAL", "return redis.call('SET', 'k', 1)", 0)):
        refused(copies.call(*words), "READONLY")
    refused(copies.call("Q.CONSUMER", "ADD", "copy:z", "count", 1), "only the nodes")
    refused(source.call("Q.FEED", "ACK", status(copies, "all")["subscription"], "1-0-0"), "belong")
    source.must("FLUSHDB")
    source.must("SET", "new", 1)
    equal((copies.must("KEYS", "*"), top.must("DBSIZE")), ([b"copy:new"], 0))
    copies.must("Q.CONSUMER", "DROP", "all")
    equal(copies.pipeline([("SET", "k", 1), ("DBSIZE",)]), ["OK", 2])
    wait_until(lambda: len(source.must("Q.FEED", "SUBSCRIPTIONS")) == 1, "its subscription is gone")


def event_sourcing(cluster):
    events, state = connect(keyspace(cluster, "events")), connect(keyspace(cluster, "state"))
    fold = "if record.after then redis.call('APPEND', keys[1], record.after.letter%s) end"
    load_function(state, "fold", fold % "")
    texts = {n: "".join(random.Random(n).choices("abc", k=4000 if n == 0 else 40))
             for n in range(5)}

    def append(part):
        events.pipeline([("XADD", f"order:{n}", f"0-{at + 1}", "letter", letter)
                         for n, text in texts.items()
                         for at, letter in list(enumerate(text))[part]])

    def folded():
        return [value.decode() for value in state.must("MGET", *(f"order:{n}" for n in texts))]
    append(slice(-20))
    create(state, "orders", "VIEW", "from=events/order:", "keys=$key", "function=fold")
    append(slice(-20, None))
    await_state(state, "orders", "running")
    equal(folded(), list(texts.values()))
    refused(events.call("XADD", "order:1", "0-40", "letter", "x"), "equal or smaller")
    cluster.quorate("view", "rebuild", "orders", "into=state")
    equal(folded(), list(texts.values()))
    load_function(state, "fold", fold % ":upper()")
    expect("in 5 keys" in fails(cluster, "view", "verify", "orders", "into=state"), "no difference")
    cluster.quorate("view", "rebuild", "orders", "into=state")
    equal(folded(), [text.upper() for text in texts.values()])
    events.must("XTRIM", "order:2", "MAXLEN", 5)
    expect("lost entries" in fails(cluster, "view", "rebuild", "orders", "into=state"),
           "no refusal")


def view_of_a_view(cluster):
    source = connect(keyspace(cluster, "level0"))
    first, second = connect(keyspace(cluster, "level1")), connect(keyspace(cluster, "level2"))
    create(first, "by-city", "VIEW", "from=level0", "keys=city:$city", "count=yes")
    create(second, "cities", "VIEW", "from=level1", "keys=cities", "count=yes")
    for n in range(1, 30):
        source.must("HSET", f"user:{n}", "city", n)
        equal(second.must("HGET", "cities", "count"), b"%d" % n)
    refused(source.call("Q.CONSUMER", "CREATE", "back", "TRIGGER", "from=level2", "keys=k",
                        "function=f"), "own source")


def failing_records(cluster, configuration):
    name = f"failing-{configuration}"
    c = connect(keyspace(cluster, name, configuration))
    create(c, "strict", "TRIGGER", f"from={name}/in:", "keys=out:$suffix", "function=divide")
    c.pipeline([("SET", f"in:{n}", "bad" if n in (37, 38) else n) for n in range(100)])
    expect("Function not found" in await_state(c, "strict", "retrying")["error"], "another error")
    load_function(c, "divide", "redis.call('INCR', keys[1]) return 1 / record.after")
    expect("key 'in:3" in await_state(c, "strict", "stopped")["error"], "the key is not named")
    c.must("Q.CONSUMER", "RESUME", "strict")
    for skipped in (1, 2):
        await_state(c, "strict", "stopped", dead_letters=skipped - 1)
        equal(c.must("EXISTS", "out:37", "out:38"), 0, "the effects of failing records")
        cluster.quorate("consumer", "skip", "strict", f"into={name}")
    await_state(c, "strict", "running", processed=100, dead_letters=2)
    equal(Counter(c.must("MGET", *(f"out:{n}" for n in range(100)))), {b"1": 98, None: 2})
    letters = [json.loads(pairs(fields)[b"record"])
               for _, fields in c.must("XRANGE", "strict:dead", "-", "+")]
    equal(sorted(letter["key"] for letter in letters), ["in:37", "in:38"])


def stopped_view(cluster):
    source = connect(keyspace(cluster, "prices"))
    strict, lenient = (connect(keyspace(cluster, name, "single")) for name in ("strict", "lenient"))
    create(strict, "sum", "VIEW", "from=prices", "keys=all", "sum=n")
    create(lenient, "sum", "VIEW", "from=prices", "keys=all", "sum=n", "on-error=skip")
    source.pipeline([("HSET", "a", "n", "0.1"), ("HSET", "b", "n", "0.2")])
    equal(strict.must("HGET", "all", "n"), b"0.3")
    source.must("HSET", "b", "n", "many")
    refused(strict.call("HGET", "all", "n"), "STALE")
    equal((strict.must("AT", "local", "HGET", "all", "n"), lenient.must("HGET", "all", "n")),
          (b"0.3", b"0.1"))
    source.must("HSET", "b", "n", "1e1")
    cluster.quorate("view", "rebuild", "sum", "into=strict")
    equal((strict.must("HGET", "all", "n"), lenient.must("HGET", "all", "n")), (b"10.1", b"10.1"))
    strict.must("Q.CONSUMER", "PAUSE", "sum")
    equal(strict.pipeline([("MULTI",), ("EXISTS", "all")]), ["OK", "QUEUED"])
    source.must("DEL", "a", "b")
    refused(strict.call("EXEC"), "STALE")
    equal(strict.call("PING"), "PONG", "the reply after a refused EXEC")
    refused(strict.call("EXISTS", "all"), "STALE")
    refused(strict.call("Q.SESSION", "CALL", strict.must("Q.SESSION", "OPEN"), 1, "EXISTS", "all"),
            "STALE")
    refused(source.pipeline([("MULTI",), ("SELECT", "strict"), ("EXEC",)])[1], "a view")
    strict.must("Q.CONSUMER", "RESUME", "sum")
    equal(strict.must("EXISTS", "all"), 0)


def view_keeps_to_itself(cluster):
    source, space = connect(keyspace(cluster, "fenced", "single")), keyspace(cluster, "guarded")
    view, early = connect(space), connect(space)
    words = ("copy", "VIEW", "from=fenced", "keys=$key", "copy=yes")
    early.pipeline([("SELECT", 1), ("SET", "kept", 1)])
    refused(view.call("Q.CONSUMER", "CREATE", *words), "empty keyspace")
    equal(early.pipeline([("DEL", "kept"), ("SELECT", 0), ("MULTI",), ("SET", "k", 1)])[0], 1)
    create(view, *words)
    refused(early.call("EXEC"), "READONLY")
    source.must("HSET", "doc", "n", 1)
    equal(view.must("HGET", "doc", "n"), b"1")
    view.must("FT.CREATE", "index", "SCHEMA", "n", "NUMERIC")
    refused(view.call("FT.DROPINDEX", "index", "DD"), "READONLY")
    equal(view.must("KEYS", "*"), [b"doc"])
    administer(cluster, "ks", "set", "fenced", "require-fence=writer")
    view.must("Q.CONSUMER", "DROP", "copy")
    wait_until(lambda: not source.must("Q.FEED", "SUBSCRIPTIONS"), "the subscription is removed")


def overflowing_view(cluster):
    source, view = connect(keyspace(cluster, "flood", "single")), connect(keyspace(cluster, "dam"))
    create(view, "copy", "VIEW", "from=flood", "keys=$key", "copy=yes", "backlog=1mb")
    view.must("Q.CONSUMER", "PAUSE", "copy")
    equal(set(source.pipeline([("SET", f"k{n % 7}", f"{n:050000}") for n in range(60)])), {"OK"})
    view.must("Q.CONSUMER", "RESUME", "copy")
    equal((view.must("GET", "k3"), view.must("DBSIZE")), (source.must("GET", "k3"), 7))


def functions_that_reach_further(cluster):
    c = connect(keyspace(cluster, "far"))
    load_function(c, "stamp", """redis.call('TIME')
        for n = 1, 4 do redis.call('INCR', 'undeclared:' .. n) end
        return 1 / record.after""")
    create(c, "stamp", "TRIGGER", "from=far/in:", "keys=out:$suffix", "function=stamp",
           "on-error=skip")
    c.pipeline([("SET", f"in:{n}", n or "bad") for n in range(30)])
    await_state(c, "stamp", "running", processed=30, dead_letters=1)
    equal(c.must("MGET", *(f"undeclared:{n}" for n in range(1, 5))), [b"29"] * 4)


def definitions(cluster):
    c = connect(keyspace(cluster, "defined"))
    c.must("SET", "k", 1)
    for kind, options, words in (
            ("VIEW", "from=default keys=k count=yes", "empty keyspace"),
            ("TRIGGER", "from=defined/a keys=a$x function=f", "own source"),
            ("TRIGGER", "from=nowhere keys=k function=f", "no keyspace 'nowhere'"),
            ("TRIGGER", "from=default keys=k count=yes", "no option 'count'"),
            ("TRIGGER", "from=default keys=${k function=f", "keys= takes"),
            ("PROCESSOR", "from=topic:none keys=k count=yes", "no topic 'none'"),
            ("PROCESSOR", "from=default keys=k count=yes grace=1s", "needs window=")):
        refused(c.call("Q.CONSUMER", "CREATE", "name", kind, *options.split()), words)
    equal(c.must("Q.CONSUMER", "LIST"), [])
    for _ in range(2):
        create(c, "name", "TRIGGER", "from=default/x", "keys=$key", "copy=yes")
    refused(c.call("Q.CONSUMER", "CREATE", "name", "TRIGGER", "from=default/y", "keys=$key",
                   "copy=yes"), "another")
    expect("running" in cluster.quorate("consumer", "list", "into=defined"), "it is not listed")
    loose = connect(keyspace(cluster, "loose", "eventual"))
    refused(loose.call("Q.CONSUMER", "LIST"), "linearizable")
    refused(loose.call("Q.FEED", "SUBSCRIBE", "s", ""), "linearizable")
    refused(c.call("Q.CONSUMER", "CREATE", "n", "TRIGGER", "from=loose", "keys=$key", "copy=yes"),
            "linearizable")


def owners(cluster):
    source, target = keyspace(cluster, "private"), keyspace(cluster, "public")
    admin, into = connect(source), connect(target)
    admin.must("ACL", "SETUSER", "bob", "on", ">password", "+@all", "~*", "keyspace=public")
    bob = connect(target, user="bob")
    words = ("Q.CONSUMER", "CREATE", "leak", "TRIGGER", "from=private", "keys=$key", "copy=yes")
    refused(bob.call(*words), "NOPERM")
    equal(bob.must("Q.CONSUMER", "LIST"), [])
    create(into, "calls", "TRIGGER", "from=private", "keys=k", "function=f")
    refused(bob.call("FUNCTION", "FLUSH"), "consumer of another user")
    into.must("Q.CONSUMER", "DROP", "calls")
    bob.must("FUNCTION", "FLUSH")
    admin.must("ACL", "SETUSER", "bob", "keyspace=private", "resetkeys", "~open:*")
    refused(bob.call(*words), "every key of the source")
    admin.must("ACL", "SETUSER", "bob", "~*")
    equal(bob.call(*words), "OK")
    admin.must("ACL", "SETUSER", "bob", "resetkeys", "~open:*")
    admin.must("SET", "open:1", 1)
    await_state(into, "leak", "running", processed=1)
    admin.must("SET", "secret", "canary")
    expect("NOPERM" in await_state(into, "leak", "retrying")["error"], "another error")
    for verb in ("SKIP", "ADOPT"):
        refused(bob.call("Q.CONSUMER", verb, "leak"), "every key of the source")
    admin.must("ACL", "DELUSER", "bob")
    wait_until(lambda: "NOAUTH" in status(into, "leak")["error"], "the owner is missed")
    equal(into.must("KEYS", "*"), [b"open:1"])
    cluster.quorate("consumer", "adopt", "leak", "into=public")
    await_state(into, "leak", "running", processed=2)
    administer(cluster, "ks", "drop", "public", "--yes")
    wait_until(lambda: not admin.must("Q.FEED", "SUBSCRIPTIONS"), "the subscription is removed")


def replaced_source(cluster):
    keyspace(cluster, "first")
    into, view = connect(keyspace(cluster, "follower")), connect(keyspace(cluster, "follower-view"))
    create(into, "copy", "TRIGGER", "from=first", "keys=$key", "copy=yes")
    create(view, "copy", "VIEW", "from=first", "keys=$key", "copy=yes")
    administer(cluster, "ks", "drop", "first", "--yes")
    source = connect(keyspace(cluster, "first"))
    source.must("SET", "missed", 1)
    expect("TOOLATE" in await_state(into, "copy", "stopped")["error"], "another error")
    into.must("Q.CONSUMER", "SKIP", "copy")
    await_idle(into, "copy")
    source.must("SET", "seen", 1)
    await_state(into, "copy", "running", processed=1)
    equal((into.must("KEYS", "*"), view.must("DBSIZE")), ([b"seen"], 2))


def backup(cluster):
    names = ("kept", "kept-view", "kept-counts")
    spaces = [keyspace(cluster, name) for name in names]
    source, view, counts = map(connect, spaces)
    load_function(counts, "count", "redis.call('INCR', keys[1])")
    create(counts, "count", "TRIGGER", "from=kept", "keys=$key", "function=count")
    source.must("Q.FEED", "SUBSCRIBE", "outside", "4")
    create(view, "rows", "VIEW", "from=kept", "keys=rows", "count=yes")
    source.pipeline([("SET", n, n) for n in range(50)])
    equal(view.must("HGET", "rows", "count"), b"50")
    await_idle(counts, "count")
    counts.must("Q.CONSUMER", "PAUSE", "count")
    source.pipeline([("SET", n, "pending" * 3000) for n in range(25, 50)])
    split_one(cluster, spaces[0])
    split_one(cluster, spaces[2])
    folder = os.path.join(cluster.dir, "backup")
    cluster.quorate("backup", folder)

    def restore(*wanted):
        for name in wanted:
            administer(cluster, "ks", "drop", name, "--yes")
            cluster.quorate("restore", folder, name)
        return [connect(Keyspace(cluster, name, BY_NAME["hash"], exists=True)) for name in wanted]
    source, view, counts = restore(*names)
    source.must("SET", 50, "before the adoption")
    await_state(view, "rows", "restored")
    refused(view.call("HGET", "rows", "count"), "adopt")
    view.must("Q.CONSUMER", "ADOPT", "rows")
    equal(view.must("HGET", "rows", "count"), b"51")
    counts.pipeline([("Q.CONSUMER", "ADOPT", "count"), ("Q.CONSUMER", "RESUME", "count")])
    await_state(counts, "count", "running", processed=76)
    equal(counts.must("MGET", *range(51)), [b"1"] * 25 + [b"2"] * 25 + [b"1"])
    source.must("Q.FEED", "SUBSCRIBE", "outside", "4", "FROM", "restored:outside")
    equal(len(drain(source, "outside")[0]), 21, "the changes of an outside reader")
    (counts,) = restore("kept-counts")
    counts.pipeline([("Q.CONSUMER", "ADOPT", "count"), ("Q.CONSUMER", "RESUME", "count")])
    expect("not restored with" in await_state(counts, "count", "stopped")["error"], "another error")


CASES = [
    ("a trigger's count is exact, a view equals its recomputation, and no read is stale, "
     "through kills and splits", exact_through_faults),
    ("a view shows no half of a transaction, also during a rebuild", transactions_stay_whole),
    ("top= and copy= follow every type and a flush; clients cannot write a view", built_in_actions),
    ("a view folds streams, and a rebuild replays them", event_sourcing),
    ("a view of a view reads its own writes", view_of_a_view),
    ("a failing record stops a trigger until it is skipped, in one partition",
     lambda cluster: failing_records(cluster, "single")),
    ("a failing record stops a trigger until it is skipped, in four partitions",
     lambda cluster: failing_records(cluster, "hash")),
    ("a view that is stopped or paused refuses stale reads", stopped_view),
    ("a view deletes no keys of clients, and they write none of its keys", view_keeps_to_itself),
    ("a view whose backlog overflows is rebuilt", overflowing_view),
    ("a function may use keys that it does not declare", functions_that_reach_further),
    ("a wrong definition is refused and leaves nothing", definitions),
    ("a consumer has its owner's current rights", owners),
    ("a replaced source stops a trigger and rebuilds a view", replaced_source),
    ("after a restore, a view is rebuilt and a trigger gets the changes that were pending", backup),
]
