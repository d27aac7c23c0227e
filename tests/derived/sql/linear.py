"""Cursors, aggregates at the nodes, and documents with a value of the wrong type."""

from fixture import PASSWORD, Shop, add_user, equal
from reference import Database

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, binary
from lib.patience import administer
from lib.released import LEVEL_3, released_binary
from lib.report import expect, wait_until

INDEX = ("PREFIX", 1, "o:", "SCHEMA", "extra", "NUMERIC", "n", "NUMERIC", "note", "TEXT")
FUNCTIONS = ("count(*)", "count(n)", "sum(n)", "min(n)", "max(n)", "avg(n)", "total(n)")


def aggregates(cluster):
    shop = Shop(cluster, "aggregates")
    columns = [  # with whether the nodes compute all functions
        ([], True),
        ([None, "", "many"], True),
        ([3, -7, None, "", "5.0", "1e3", 2**40], True),
        ([2**53 + 1, 2], False),
        ([f"+0{2**53 + 1}"], False),
        ([2**63 - 1, -(2**63)], False),
        ([0, 0.5, 0.5, 1], False),
        (["1e999", 1], False),
    ]
    with shop.listener() as listener:
        for number, (values, is_pushed) in enumerate(columns):
            table, db = f"t{number}", Database()
            shop.client.must("FT.CREATE", table, "PREFIX", 1, f"{table}:", *INDEX[3:])
            db.execute(f"CREATE TABLE {table} (n NUMERIC)")
            for i, value in enumerate(values):
                fields = (
                    "extra",
                    "" if i % 2 else 1,
                    *(() if value is None else ("n", str(value))),
                )
                shop.write([("HSET", f"{table}:{i}", *fields)])
                db.execute(
                    f"INSERT INTO {table} VALUES (?)", [None if value in ("", "many") else value]
                )
            snapshot = f"?at={shop.now()}"
            for function in (*FUNCTIONS, ", ".join(FUNCTIONS)):
                for where in "", "WHERE n >= -7 AND n > -7":
                    statement = f"SELECT {function} FROM {table} {where}"
                    result = listener.result(statement, query=snapshot)
                    equal(repr(result["rows"]), repr([list(*db.execute(statement))]), statement)
                    expect(not (is_pushed and result["rows_read"]), f"SQLite ran {statement}")
    shop.write([("HSET", "t0:1", "n", 2**63 - 1), ("HSET", "t0:2", "n", 1)])
    shop.fails("SQL", "overflow", "SELECT sum(n) FROM t0")


def large_table(cluster, configuration, count=9000):
    """All keys share a partition, which has more of them than a client reads in key order."""
    shop = Shop(cluster, f"paged-{configuration}", configuration, "history=2h")
    add_user(
        cluster,
        "searcher",
        "~o:{a}1*",
        "+@connection",
        "+time",
        "+ft.search",
        "+ft.info",
        "+ft._list",
        "keyspace=*",
    )
    shop.client.must("FT.CREATE", "o", *INDEX)
    shop.write([("HSET", f"o:{{a}}{n}", "n", n) for n in range(count)])
    before = shop.now()
    statement = "SELECT count(*), count(DISTINCT key), sum(n) FROM o"
    equal(shop.rows(f"{statement} WHERE n >= 0"), [[count, count, sum(range(count))]])
    shop.write([("HSET", "o:{a}1", "extra", "", "note", "shoes"), ("DEL", "o:{a}2")])
    equal(shop.rows(statement), [[count - 1, count - 1, sum(range(count)) - 2]])
    equal(shop.rows(statement, "--at", before), [[count, count, sum(range(count))]])
    for source in "o WHERE n = 1", "o('shoe')", "o WHERE key = 'o:{a}1'":
        equal(shop.rows(f"SELECT n, extra FROM {source}"), [[1, None]], source)
    equal(shop.client.must("FT.SEARCH", "o", "shoe"), [0])
    equal(shop.rows("SELECT count(*) FROM o", user="searcher"), [[1111]])
    for table in "o", "keys":
        result = shop.result(f"SELECT count(*) FROM {table}")
        equal(result["rows"], [[count - 1]])
        expect(result["requests"] < 50, f"{result}")


def cursors(cluster, configuration):
    shop = Shop(cluster, f"cursors-{configuration}", configuration)
    add_user(cluster, "even", "~*[02468]", "+@all", "keyspace=*")
    shop.client.must("FT.CREATE", "o", *INDEX[3:])
    keys = [b"%c%d" % (letter, n) for letter in b"akz" for n in range(100)]
    shop.write([("HSET", key, "n", 1) for key in keys])
    for cursor in (
        "",
        "1",
        "P",
        b"P" + b"\xff" * 8,
        "Ka" if configuration == "hash" else "P" + "\0" * 8,
    ):
        equal(shop.client.call("FT.SEARCH", "o", "*", "SCAN", cursor, 5), "ERR invalid cursor")
    shop.client.must("AUTH", "even", PASSWORD)
    shop.client.must("SELECT", shop.name)
    cursor, found, groups = b"0", [], shop.keyspace.groups()

    def page():
        reply = shop.client.call("FT.SEARCH", "o", "*", "SCAN", cursor, 7, "NOCONTENT")
        return isinstance(reply, list) and reply

    for number in range(len(keys)):
        cursor, (_, *hits) = wait_until(page, "a page")
        found += hits
        expect(cursor[1:].rstrip(b"\0") not in keys[1::2], f"{cursor} reveals a key")
        if number == 2:
            at = ["at=a5-"] if configuration == "range" else []
            administer(cluster, "group", "split", str(groups[0]["id"]), *at)
            wait_until(lambda: len(shop.keyspace.groups()) > len(groups), "a split")
        if cursor == b"0":
            break
    equal(sorted(found), sorted(keys[::2]))


def during_upgrade(directory):
    with Cluster(
        directory, 3, LONG_REQUEST_TIMEOUT, binary_file=released_binary(LEVEL_3)
    ) as cluster:
        cluster.start()
        add_user(cluster, "admin", "role=admin")
        shop = Shop(cluster, "old")
        shop.client.must("FT.CREATE", "o", *INDEX)
        shop.client.must("FT.CREATE", "valid", "SCHEMA", "n", "NUMERIC")
        shop.write([("HSET", f"o:{n}", "n", n, "extra", n or "") for n in range(20)])
        cluster.binary = binary()
        for upgraded in None, *cluster.nodes:
            if upgraded:
                upgraded.kill9()
                upgraded.start()
                cluster.wait_ready()
            for node in cluster.nodes:
                for table in "o", "valid", "keys":
                    equal(shop.rows(f"SELECT count(*) FROM {table}", node=node), [[20]], table)
