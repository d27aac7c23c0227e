#!/usr/bin/env python3
"""`quorate sql` on three nodes with TLS and users. Words select cases. `SEED=7` draws other data
and statements, and `LONG=1` twenty times as many statements."""
import contextlib
import csv
import io
import os
import random
import sys
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import linear
import model
from fixture import PASSWORD, Shop, add_user, equal, failure_of, parse

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.patience import administer
from lib.report import WATCHDOG, expect, run, wait_until
from lib.resp import Closed

STATEMENTS = 4000 if os.environ.get("LONG") else 200
SEED = int(os.environ.get("SEED", "1"))
ACCOUNTS, BALANCE = 600, 100
COUNTER = "WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n {}) "
ENDLESS = COUNTER.format("") + "SELECT count(*) FROM n"
# It looks the key `go` up until that key exists.
UNTIL_GO = COUNTER.format(
    "WHERE NOT EXISTS (SELECT 1 FROM strings WHERE key = 'go' || substr(i, 1, 0))")


def create_accounts(shop, count=ACCOUNTS):
    shop.client.must("FT.CREATE", "accounts", "PREFIX", 1, "account:", "SCHEMA",
                     "balance", "NUMERIC", "branch", "TAG", "owner", "TEXT")
    shop.write([("HSET", f"account:{n}", "balance", BALANCE, "branch", f"b{n % 100}",
                 "owner", "running fox" if n == 7 else "owl") for n in range(count)])


def as_multiset(rows):
    return Counter(tuple((type(value).__name__, value) for value in row) for row in rows)


def connections_of(client, user):
    return client.must("CLIENT", "LIST").count(f" user={user} ".encode())


def wait_for_lookups(node, start):
    """Returns start(), once its statement of UNTIL_GO has read a key through the node."""
    with node.client() as monitor:
        monitor.must("AUTH", "admin", PASSWORD)
        monitor.must("MONITOR")
        started = start()
        wait_until(lambda: '"GET" "go"' in monitor.receive(), "the statement runs", every=0)
    return started


def random_statements(cluster, configuration, count):
    rng = random.Random(SEED)
    shop = Shop(cluster, f"random-{configuration}", configuration, "history=2h")
    data = model.Dataset(rng)
    for name, definition in model.INDEXES.items():
        shop.client.must("FT.CREATE", name, *definition)
    shop.write(data.commands)
    statements = model.Statements(rng, data.db)
    fixed = [f"SELECT * FROM {{{table}}}" for table in model.TABLES]
    fixed += [f"SELECT * FROM {{{table}}} WHERE key IN (SELECT key FROM {{keys}})"
              for table in model.INDEXES]
    with_rows = 0
    with shop.listener("--at", shop.now()) as listener:
        for n, statement in enumerate(fixed + [statements.new() for _ in range(count)]):
            expected = as_multiset(data.db.execute(model.with_pushdown(statement)))
            with_rows += bool(expected)
            for form in [model.with_pushdown, model.without_pushdown][:1 + (n % 4 == 3)]:
                got = as_multiset(listener.result(form(statement))["rows"])
                expect(got == expected, f"{form(statement)!r} has {got - expected!r:.500} "
                                        f"and lacks {expected - got!r:.500}")
    expect(with_rows > count / 2, f"only {with_rows} statements had rows")


def pushdown(cluster):
    shop = Shop(cluster, "pushdown")
    create_accounts(shop)
    shop.write([("HSET", "account:3", "balance", 7), ("SET", "Note:1", "a"), ("SET", "other", "b"),
                ("ZADD", "z", 1, "a", 2, "b", 3, "c"), ("SADD", "s", "a", "b"),
                *(("XADD", "x", f"{ms}-0", "f", "v") for ms in (1, 2, 3))])
    shop.client.must("FT.ALIASADD", "current", "accounts")
    for source, count, rows_read in [
        ("accounts", ACCOUNTS, 0),
        ("ACCOUNTS WHERE balance < 99.5", 1, 1),
        ("current WHERE branch IN ('b1', 'b2')", 12, 12),
        ("accounts WHERE branch = 'B1'", 0, 6),
        ("accounts WHERE branch = 'b3' AND balance >= 100", 5, 5),
        ("accounts WHERE branch = 'b3' OR balance = 7", 6, 7),
        ("accounts WHERE key IN ('account:1', 'account:2', 'other', 'absent')", 2, 2),
        ("accounts('@owner:run') WHERE balance = 100", 1, 1),
        ("strings s JOIN accounts('@branch:{' || s.value || '1}')", 6, 8),
        ("accounts a JOIN hashes h USING (key) WHERE a.balance = 7", 3, 4),
        ("hashes WHERE key GLOB 'account:59*' AND field = 'balance'", 11, 11),
        ("strings WHERE key LIKE 'note:%'", 1, 1),
        ("keys WHERE type = 'zset'", 1, 1),
        ("zsets WHERE score > 1 AND score < 3", 1, 1),
        ("sets WHERE member = 'b'", 1, 1),
        ("streams WHERE ms >= 3", 1, 1),
    ]:
        result = shop.result(f"SELECT count(*) FROM {source}")
        equal((result["rows"], result["rows_read"]), ([[count]], rows_read), source)
    limited = shop.result("SELECT key FROM accounts LIMIT 1")
    expect(limited["rows_read"] < ACCOUNTS, "a statement with LIMIT has read all rows")
    plan = shop.output("EXPLAIN QUERY PLAN SELECT * FROM accounts WHERE balance > 5 AND owner = ''")
    expect(plan.endswith(b":balance > ?\n"), f"{plan}")
    equal(shop.rows("SELECT name, type FROM columns WHERE table_name = 'accounts' AND NOT hidden"),
          [["key", "TEXT"], ["balance", "NUMERIC"], ["branch", "TEXT"], ["owner", "TEXT"]])
    shop.fails("SQL", "is an argument", "SELECT key FROM accounts WHERE _query != 'fox'")
    shop.fails("FAILED", "Unknown field", "SELECT key FROM accounts('@absent:{a}')")
    shop.fails("SQL", "no such table: absent", "SELECT * FROM absent")
    shop.client.must("FT.CREATE", "Accounts", "SCHEMA", "a", "TAG")
    shop.fails("SQL", "only in case", "SELECT * FROM accounts")


class Transfers:
    """Two clients move money between random accounts, which mostly lie in different partitions."""

    def __init__(self, shop, node):
        self.shop, self.node, self.commits = shop, node, [0, 0]
        self.is_over = threading.Event()

    def run(self, number):
        rng, client = random.Random(SEED + number), self.shop.connect(self.node)
        while not self.is_over.is_set():
            amount = rng.randint(1, 50)
            source, target = (f"account:{n}" for n in rng.sample(range(ACCOUNTS), 2))
            try:
                reply = client.pipeline([("MULTI",), ("HINCRBY", source, "balance", -amount),
                                         ("HINCRBY", target, "balance", amount), ("EXEC",)])[-1]
            except Closed:
                client = self.shop.connect(self.node)
                continue
            self.commits[number] += isinstance(reply, list)


def constant_sum(cluster):
    administer(cluster, "settings", "merge-bytes=0")
    shop = Shop(cluster, "bank")
    create_accounts(shop)
    add_user(cluster, "auditor", "role=reader", "keyspace=*")
    victim = cluster.node(wait_until(lambda: shop.keyspace.groups()[0]["leader-node"], "a leader"))
    survivor = next(node for node in cluster.nodes if node is not victim)
    transfers, states = Transfers(shop, survivor), set()
    statement = ("SELECT sum(balance), count(*), "
                 "(SELECT sum(value) FROM hashes WHERE field = 'balance'), "
                 "(SELECT sum(balance) FROM accounts WHERE balance < 100) + "
                 "(SELECT sum(balance) FROM accounts WHERE balance >= 100), "
                 "sum(balance * balance) FROM accounts")
    total = ACCOUNTS * BALANCE

    def audit():
        [row] = shop.rows(statement, user="auditor", node=survivor)
        equal(row[:-1], [total, ACCOUNTS, total, total])
        states.add(row[-1])

    def audit_new_states(count):
        wanted, commits = len(states) + count, sum(transfers.commits)
        wait_until(lambda: audit() or (len(states) >= wanted and sum(transfers.commits) > commits),
                   "transfers change the balances", every=0)

    with ThreadPoolExecutor(2) as pool:
        workers = [pool.submit(transfers.run, n) for n in range(2)]
        try:
            wait_until(lambda: all(transfers.commits), "the transfers begin")
            wait_until(lambda: shop.rows("SELECT sum(value) FROM hashes WHERE field = 'balance'",
                                         "--no-snapshot") != [[total]],
                       "a statement without a snapshot sees half of a transfer", every=0)
            audit_new_states(4)
            groups = shop.keyspace.groups()
            administer(cluster, "group", "split", str(groups[0]["id"]))
            wait_until(lambda: audit() or len(shop.keyspace.groups()) > len(groups), "a split")
            audit_new_states(3)
            # This statement reads its second sum from another node than its first one.
            slow = wait_for_lookups(victim, lambda: shop.start(
                "SELECT sum(value), sum(value * value) FROM hashes WHERE field = 'balance' "
                "UNION ALL SELECT * FROM (" + COUNTER.format(
                    "WHERE i < 3000 AND NOT EXISTS "
                    "(SELECT 1 FROM strings WHERE key = 'go' || substr(i, 1, 0))") +
                "SELECT max(i), 0 FROM n) "
                "UNION ALL SELECT sum(balance), sum(balance * balance) FROM accounts",
                "--json", user="auditor", node=victim))
            victim.kill9()
            audit_new_states(4)
            output = slow.communicate(timeout=WATCHDOG)[0]
            equal(slow.returncode, 0, f"the status after {output}")
            before, _, after = parse(output)["rows"]
            equal((before[0], after), (total, before))
            victim.start()
            audit_new_states(3)
        finally:
            transfers.is_over.set()
            cluster.make_whole()
        for worker in workers:
            worker.result()


def snapshots(cluster):
    shop = Shop(cluster, "past")
    create_accounts(shop, 3)
    statement = "SELECT sum(balance), count(*), (SELECT count(*) FROM keys) FROM accounts"
    first = shop.result(statement)
    shop.write([("DEL", "account:0"), ("HSET", "account:1", "balance", 1)])
    equal(shop.rows(statement), [[101, 2, 2]])
    for at in first["snapshot"], "ts:" + first["snapshot"]:
        equal(shop.result(statement, "--at", at), first)
    before = float(shop.now())
    ago = float(shop.result("SELECT 1", "--at", "-60")["snapshot"])
    expect(before - 60.001 <= ago <= float(shop.now()) - 59.999, f"{ago} is not 60 s ago")
    shop.fails("NOHISTORY", "earliest", statement, "--at", "-3600")
    shop.fails("LEVEL", "future", statement, "--at", "4102444800")

    # FLUSHDB ends the history of each partition that has keys. No earlier row may be printed.
    shop.write([("SET", "{go}:neighbour", 1)])
    process = wait_for_lookups(cluster.node(1), lambda: shop.start(
        UNTIL_GO + "SELECT i FROM n", "--csv"))
    wait_until(lambda: shop.client.call("FLUSHDB") == "OK", "the keyspace is flushed")
    output, errors = process.communicate(timeout=WATCHDOG)
    equal((process.returncode, output), (1, b""))
    expect(b"NOHISTORY" in errors, f"{errors}")


def no_snapshot(cluster):
    for configuration in "hash", "eventual":
        shop = Shop(cluster, f"plain-{configuration}", configuration)
        shop.client.must("SET", "a", 1)
        shop.client.must("HSET", "h", "f", 2)
        statement = "SELECT value FROM strings UNION ALL SELECT value FROM hashes"
        shop.fails("NOHISTORY", "--no-snapshot", statement)
        result = shop.result(statement, "--no-snapshot")
        equal((result["rows"], result["snapshot"]), ([["1"], ["2"]], None))
        shop.fails("SQL", "no such table", "SELECT * FROM absent", "--no-snapshot")


def changed_index(cluster):
    shop = Shop(cluster, "changed", "single")
    create_accounts(shop, 3)
    process = wait_for_lookups(cluster.node(1), lambda: shop.start(
        UNTIL_GO + "SELECT count(*) FROM n, accounts", "--no-snapshot", "--json"))
    shop.client.must("FT.ALTER", "accounts", "SCHEMA", "ADD", "limit", "NUMERIC")
    shop.client.must("SET", "go", 1)
    equal(failure_of(process)["error"], "CHANGED")


def key_rules(cluster):
    shop = Shop(cluster, "rules")
    shop.client.must("FT.CREATE", "people", "SCHEMA", "n", "NUMERIC")
    shop.client.must("FT.CREATE", "papers", "ON", "JSON", "SCHEMA", "$.n", "AS", "n", "NUMERIC")
    owners = ("mine", "inbox", "theirs")
    shop.write([command for o in owners for command in [
        ("SET", f"{o}:s", "v"), ("HSET", f"{o}:h", "n", 1), ("RPUSH", f"{o}:l", "v"),
        ("SADD", f"{o}:e", "v"), ("ZADD", f"{o}:z", 1, "v"), ("XADD", f"{o}:x", "1-1", "f", "v"),
        ("JSON.SET", f"{o}:j", "$", '{"n":1}')]])
    add_user(cluster, "clerk", "+@all", "-@admin", "%R~mine:*", "%W~inbox:*", "keyspace=rules")
    for table, suffixes, condition in [
        ("keys", "ehjlsxz", "type > ''"), ("strings", "s", "1"), ("hashes", "h", "field = 'n'"),
        ("lists", "l", "1"), ("sets", "e", "member = 'v'"), ("zsets", "z", "member = 'v'"),
        ("streams", "x", "1"), ("documents", "j", "1"), ("people", "h", "n = 1"),
        ("papers", "j", "n = 1"),
    ]:
        named = "key IN (" + ", ".join(f"'{o}:{s}'" for o in owners for s in suffixes) + ")"
        statement = " UNION ALL ".join(f"SELECT key FROM {table} WHERE {where}" for where in
                                       ("1", condition, named, f"{named} AND {condition}"))
        equal(sorted(shop.rows(statement, user="clerk")),
              sorted([[f"mine:{s}"] for s in suffixes] * 4), table)

    add_user(cluster, "limited", "~*", "+@read", "+@connection", "-get", "-ft.search", "home=rules")
    equal(cluster.quorate("sql", "SELECT count(*) AS n FROM keys", "--no-snapshot", "--csv",
                          "--user", "limited"), "n\n21\n", "the count in the home keyspace")
    shop.fails("NOPERM", "+time", "SELECT 1", user="limited")
    shop.fails("NOPERM", "'get'", "SELECT * FROM strings", "--no-snapshot", user="limited")
    shop.fails("NOPERM", "'ft.search'", "SELECT * FROM people", "--no-snapshot", user="limited")
    shop.fails("NOSUCH", "absent", "SELECT 1", "--keyspace", "absent")
    shop.fails("NOPERM", "keyspace", "SELECT * FROM keys", "--keyspace", "default", user="clerk")


def only_select(cluster):
    shop = Shop(cluster, "guarded")
    shop.write([("SET", "k", "v")])
    path = os.path.join(cluster.dir, "written.db")
    for statement in (f"ATTACH '{path}' AS other", f"VACUUM INTO '{path}'", "DELETE FROM strings",
                      "UPDATE strings SET value = 'w'", "INSERT INTO strings VALUES ('a', 'b')",
                      "DROP TABLE strings", "PRAGMA query_only = OFF", "CREATE TABLE t(a)",
                      f"SELECT load_extension('{path}')", "SELECT 1; DELETE FROM strings"):
        shop.fails("SQL", "", statement)
    expect(not os.path.exists(path), "a statement has made a file")
    equal(shop.rows("SELECT * FROM strings"), [["k", "v"]])
    shop.fails("SQL", "overflow", "SELECT 1 UNION ALL SELECT abs(-9223372036854775807 - 1)")
    shop.fails("TIMEOUT", "--timeout", ENDLESS, "--timeout", "200ms")
    for words in (["--listen", "0.0.0.0:8500"], ["--listen", "8500"], [], ["SELECT 1", "--csv"],
                  ["SELECT 1", "--at", "noon"], ["SELECT 1", "--at", "-1", "--no-snapshot"],
                  ["SELECT 1", "--timeout", "0s"], ["SELECT 1", "--listen", "127.0.0.1:8500"]):
        process = shop.start(*words, "--json")
        output = process.communicate(timeout=WATCHDOG)[0]
        equal((process.returncode, parse(output)["error"]), (2, "USAGE"), f"{words}")


def formats(cluster):
    shop = Shop(cluster, "formats")
    values = sorted({*model.WORDS, *(bytes([n]) for n in range(256)), "\x9b".encode(), b"NULL"})
    shop.write([("SET", value, value) for value in values])
    statement = "SELECT key, value FROM strings ORDER BY CAST(key AS BLOB)"
    equal(shop.rows(statement), [[model.stored(value)] * 2 for value in values])

    text = shop.output("-", "--exact-csv", stdin=b"-- a comment\n" + statement.encode()).decode()
    header, *rows = csv.reader(io.StringIO(text, newline=""))
    equal(header, ["key", "value"])
    equal([[bytes.fromhex(v[2:]) if v.startswith("\\x") else v.encode() for v in row]
           for row in rows], [[value] * 2 for value in values])
    expect(all(c.isprintable() or c in "\t\r\n" for c in text), "CSV has a control character")

    lines = shop.output(statement).decode().split("\n")
    equal(len(lines), len(values) + 2, "the number of lines")
    expect(all(line.isprintable() for line in lines), "the table has a control character")
    equal(lines[-2].split(), ["x'fffe'"] * 2)

    numbers = [2**63 - 1, 2**63 - 2, -2**63, 5, 5.0, 0.3, 0.1 + 0.2, 2.0**63]
    equal(repr(shop.rows("SELECT " + ", ".join(map(repr, numbers)))), repr([numbers]))

    with open("/dev/full", "wb") as full:
        process = shop.start(statement, stdout=full)
        errors = process.communicate(timeout=WATCHDOG)[1]
        expect(process.returncode == 1 and b"cannot write" in errors, f"a full disk: {errors}")


def peak_memory_mb(process):
    with open(f"/proc/{process.pid}/status", encoding="ascii") as status:
        return next(int(line.split()[1]) for line in status if line.startswith("VmHWM")) // 1024


def large_data(cluster):
    """The nodes refuse a reply beyond 4 MiB here, so a page of a collection must shrink."""
    shop = Shop(cluster, "large", "history")
    shop.client.must("FT.CREATE", "files", "PREFIX", 1, "file:", "SCHEMA", "body", "TAG", "NOINDEX")
    size, count = 400_000, 30
    for n in range(count):
        value = b"%06d" % n + b"x" * (size - 6)
        shop.client.must("RPUSH", "list", value)
        shop.client.must("HSET", f"file:{n}", "body", value)
    shop.write([("SET", f"s:{n}", n) for n in range(80)] + [("HSET", "file:small", "body", "")])
    keys = ", ".join(f"'file:{n}'" for n in range(count))
    for source in ("(SELECT value AS body FROM lists)", "files", f"files WHERE key IN ({keys})",
                   "(SELECT value AS body FROM hashes)"):
        equal(shop.rows(f"SELECT sum(length(body)), sum(substr(body, 1, 6) + 0) FROM {source}"),
              [[size * count, sum(range(count))]], source[:30])

    # Small values enlarge the pipeline, and then the large ones overflow it.
    for n in range(count):
        shop.client.must("SET", f"t:{n}", b"x" * size)
    keys = ", ".join(f"'{key}:{n}'" for key in "st" for n in range(80))
    equal(shop.rows(f"SELECT count(*), sum(length(value) = {size}) FROM strings "
                    f"WHERE key IN ({keys})"), [[80 + count, count]])

    wide = COUNTER.format("WHERE i < 999") + "SELECT zeroblob(50000) AS b FROM n ORDER BY -i"
    with shop.listener() as listener:
        listener.result("SELECT 1")
        before = peak_memory_mb(listener.process)
        status, body = listener.post(wide, "?format=csv")
        equal((status, len(body)), (200, 2 + 1000 * 100_003))
        grown = peak_memory_mb(listener.process) - before
        expect(grown < 40, f"a sorted result of 100 MB took {grown} MB of memory")
    shop.fails("FAILED", "TMPDIR", "SELECT zeroblob(1000000)",
               env={"TMPDIR": os.path.join(cluster.dir, "absent")})


def listener_logins(cluster):
    shop = Shop(cluster, "served")
    shop.write([("SET", "ann:1", "a"), ("SET", "bob:1", "b")])
    for name in "ann", "bob":
        add_user(cluster, name, "+@read", "+@connection", "+time", f"~{name}:*", "keyspace=served")
    statement = "SELECT key FROM strings"
    chain, key = cluster.authority.user("admin")
    for words, user in ([], "admin"), (["--tls-cert", chain, "--tls-key", key], None):
        with shop.listener(*words, user=user) as listener, ThreadPoolExecutor(4) as pool:
            names = ["ann", "bob"] * 4
            results = pool.map(lambda n: listener.result(statement, login=f"{n}:{PASSWORD}"), names)
            equal([result["rows"] for result in results], [[[f"{n}:1"]] for n in names])
            for query in "", "?snapshot=no":
                listener.refuses(401, "NOAUTH", "SELECT 1", query, login=None)
            listener.refuses(401, "NOAUTH", statement, login=None, Authorization="Bearer a")
            listener.refuses(401, "WRONGPASS", statement, login="ann:wrong")
            listener.refuses(403, "NOPERM", statement, "?keyspace=default", login=f"ann:{PASSWORD}")


def listener_requests(cluster):
    shop = Shop(cluster, "http")
    shop.write([("SET", "k", "old")])
    earlier = shop.now()
    shop.write([("SET", "k", "new")])
    add_user(cluster, "slow", "role=reader", "keyspace=*")
    statement, node = "SELECT value FROM strings", cluster.node(1)
    with shop.listener() as listener, shop.connect(node) as client:
        equal(listener.post(statement, "?format=table"), (200, b"value\nnew\n"))
        equal(listener.post(statement, f"?format=csv&at={earlier}"), (200, b"value\nold\n"))
        equal(listener.result(statement, query="?keyspace=default&snapshot=no")["rows"], [])
        for query in "?format=xml", "?at=noon", "?other=1", "?at=-1&snapshot=no", "?keyspace=%0":
            listener.refuses(400, "USAGE", statement, query)
        listener.refuses(400, "SQL", "DELETE FROM strings")
        listener.refuses(400, "SQL", "")
        listener.refuses(403, "DENIED", statement, Origin="http://127.0.0.1")
        listener.refuses(404, "NOTFOUND", statement, "/more")
        listener.refuses(404, "NOSUCH", statement, "?keyspace=absent")
        listener.refuses(413, "TOOBIG", "SELECT zeroblob(100000000)")
        listener.refuses(409, "NOHISTORY", statement, "?at=-3600")
        with contextlib.closing(HTTPConnection("127.0.0.1", listener.port, WATCHDOG)) as connection:
            connection.request("GET", "/query")
            response = connection.getresponse()
            equal((response.status, parse(response.read())["error"]), (405, "METHOD"))
            for _ in range(2):
                listener.send(statement, connection=connection)
                equal(parse(connection.getresponse().read())["rows"], [["new"]])
        other = shop.start("--listen", f"127.0.0.1:{listener.port}", "--json")
        expect("in use" in failure_of(other)["reason"], "two listeners have one port")

        def begin_endless():
            connection = listener.send(UNTIL_GO + "SELECT max(i) FROM n", login=f"slow:{PASSWORD}")
            wait_until(lambda: connections_of(client, "slow"), "the statement runs")
            return connection

        with contextlib.closing(begin_endless()):
            equal(listener.result(statement)["rows"], [["new"]])
        wait_until(lambda: not connections_of(client, "slow"), "the statement is cancelled")
        unfinished = begin_endless()
    equal(parse(unfinished.getresponse().read())["error"], "CANCELLED")
    unfinished.close()
    with shop.listener("--timeout", "200ms") as listener:
        listener.refuses(504, "TIMEOUT", ENDLESS)


CASES = [
    ("random statements equal sqlite3, with and without pushdown, in hash partitions",
     lambda cluster: random_statements(cluster, "hash", STATEMENTS)),
    ("random statements equal sqlite3, with and without pushdown, in key ranges",
     lambda cluster: random_statements(cluster, "range", STATEMENTS // 4)),
    ("conditions reach the nodes, which return only their rows", pushdown),
    ("aggregates at the nodes are exact, and count invalid documents", linear.aggregates),
    ("a large table is read by cursor, by slots", lambda c: linear.large_table(c, "hash")),
    ("a large table is read by cursor, by keys", lambda c: linear.large_table(c, "range")),
    ("a cursor by slots survives a split", lambda c: linear.cursors(c, "hash")),
    ("a cursor by keys survives a split, and hides keys", lambda c: linear.cursors(c, "range")),
    ("a statement reads the past, and fails without output when the history ends", snapshots),
    ("a keyspace without history needs --no-snapshot", no_snapshot),
    ("a statement fails if its index changes", changed_index),
    ("every table obeys the user's key rules, and a forbidden command is an error", key_rules),
    ("only SELECT runs, and wrong options are refused", only_select),
    ("every byte is safe in every format", formats),
    ("large values are read in pages, and a large result takes little memory", large_data),
    ("the listener uses each caller's login and never its own", listener_logins),
    ("the listener checks requests, and cancels statements", listener_requests),
    ("sum(balance) is constant during transfers, a split and a kill -9", constant_sum),
]


def body(suite):
    if suite.wants(claim := "statements work at each step of an upgrade"):
        with suite.case(claim):
            linear.during_upgrade(os.path.join(suite.dir, "upgrade"))
    flags = ["--memory", "256MB", "--value-max", "1MB", *LONG_REQUEST_TIMEOUT]
    with Cluster(os.path.join(suite.dir, "cluster"), flags=flags, tls=True) as cluster:
        cluster.start()
        add_user(cluster, "admin", "role=admin")
        os.environ.update(QUORATE_USER="admin", QUORATE_PASSWORD=PASSWORD)
        administer(cluster, "user", "set", "default", "off")
        administer(cluster, "settings", "clock-bound=100")  # a busy machine delays clock probes
        for claim, case in suite.selected(CASES):
            with suite.case(claim):
                case(cluster)


if __name__ == "__main__":
    run("sql", body)
