"""The PostgreSQL adapter, with a real server."""
import http.client
import json
import os
import random
import subprocess
from itertools import chain, count

from common import TRANSIENT, Roaming, await_delivery, connect, equal, pairs, pending, refused

from lib.cluster import run_limited
from lib.postgres import Postgres, adapter, read
from lib.report import WATCHDOG, expect, wait_until

TABLE = """CREATE TABLE products (id integer PRIMARY KEY, name text NOT NULL,
           stock integer DEFAULT 0 CHECK (stock >= 0), "Note" text)"""


def cache_of(s, name, mode, port=None):
    return s.cache(name, "type=hash", "prefix=product:", f"write={mode}", "ttl=1h", "miss-ttl=1h",
                   "conditional=yes", url=f"http://127.0.0.1:{port or s.ports[5]}/$suffix")


def as_text(flat):
    return {name.decode(): value.decode() for name, value in pairs(flat).items()}


def patch(s, key, row, version, *, series=None, base=None, sets=None):
    before = json.dumps(base) if base else ""
    fields = {"Quorate-Version": version, "Quorate-Series": series or version,
              "Quorate-Base": "none" if base is None else len(before) or "absent",
              "Quorate-Set": " ".join(f"{name.encode().hex()}:{at}"
                                      for name, at in (sets or {}).items())}
    return request(s.ports[5], "PATCH", key, before + json.dumps(row), fields)


def request(port, method, key, body, fields):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=WATCHDOG)
    connection.request(method, f"/{key}", body, fields)
    response = connection.getresponse()
    connection.close()
    return response.status, response.getheader("Quorate-Version")


def rows_and_notifications(s):
    with Postgres() as database:
        database.sql(f"{TABLE}; INSERT INTO products VALUES (1, 'pen', 5, NULL)")
        space = cache_of(s, "catalogue", "through")
        client = connect(space)

        def await_row(key, row):
            wait_until(lambda: as_text(client.must("HGETALL", key)) == row, f"{key} becomes {row}")
        with adapter(s, database, space) as log:
            equal(as_text(client.must("HGETALL", "product:1")),
                  {"id": "1", "name": "pen", "stock": "5"})
            equal(client.call("EXISTS", "product:2", "product:01", "product:1'--"), 0)
            database.sql("UPDATE products SET id = 2")
            await_row("product:1", {})
            await_row("product:2", {"id": "2", "name": "pen", "stock": "5"})
            name = "O'Neil \"ü\"; \\ \n"
            client.must("HSET", "product:3", "name", name, "Note", "n")
            equal(database.rows()["product:3"],
                  {"id": "3", "name": name, "stock": "0", "Note": "n"})
            await_row("product:3", database.rows()["product:3"])
            for words, why in ((("HINCRBY", "product:2", "stock", -6), "check constraint"),
                               (("HSET", "product:2", "colour", "red"), "no column"),
                               (("HSET", "product:2", "id", 9), "not the key"),
                               (("HSET", "product:04", "name", "x"), "spells this key")):
                refused(client.call(*words), "ORIGIN the origin refused", why)
            database.sql("CREATE RULE failing AS ON DELETE TO products DO ALSO "
                         "SELECT 1 / (OLD.id - 2)")
            refused(client.call("DEL", "product:2"), "ORIGIN the origin refused", "division")
            database.sql("DROP RULE failing ON products")
            equal(client.call("DEL", "product:no-number"), 0)
            equal(client.pipeline([("HGET", "product:2", "stock"), ("HDEL", "product:3", "Note"),
                                   ("DEL", "product:2")]), [b"5", 1, 1])
            equal(database.rows(), {"product:3": {"id": "3", "name": name, "stock": "0"}})
            equal([patch(s, 7, {"name": "new"}, 20), patch(s, 7, {"name": "old"}, 10)],
                  [(204, None), (412, "20")])
            equal(database.rows()["product:7"]["name"], "new")
            database.stop()
            refused(client.call("HGETALL", "product:8"), "ORIGIN", "503")
            database.start()
            wait_until(lambda: "resumed" in read(log), "the adapter listens again")
            database.sql("DELETE FROM products")
            await_row("product:3", {})


def updates(s):
    with Postgres() as database:
        database.sql("""
            CREATE TABLE products (id char(8) PRIMARY KEY, stock int, role text DEFAULT 'member',
                                   inserts int DEFAULT 0, n int GENERATED ALWAYS AS IDENTITY);
            CREATE INDEX ON products (role);
            CREATE FUNCTION count_insert() RETURNS trigger LANGUAGE plpgsql AS
                $$ BEGIN NEW.inserts = NEW.inserts + 1; RETURN NEW; END $$;
            CREATE TRIGGER counted BEFORE INSERT ON products
                FOR EACH ROW EXECUTE FUNCTION count_insert();
            INSERT INTO products VALUES ('ab', 5, NULL)""")
        space = cache_of(s, "updated", "through")
        client = connect(space)
        with adapter(s, database, space):
            equal(client.call("HINCRBY", "product:ab", "stock", 1), 6)
            equal(database.sql("SELECT stock, role IS NULL, inserts, n FROM products"), "6|t|1|1\n")
            refused(client.call("HSET", "product:ab", "role", random.randbytes(8000).hex()),
                    "ORIGIN the origin refused", "index row")
            refused(client.call("HSET", "product:ab", "n", 9), "ORIGIN", "generates the column n")
            refused(client.call("RENAME", "product:ab", "product:cd"), "ERR", "rename")
            for action in ("ASSERT false, 'no'", "RAISE 'no' USING ERRCODE = 'ZZ123'"):
                database.sql(f"""
                    CREATE OR REPLACE FUNCTION deny() RETURNS trigger LANGUAGE plpgsql AS
                        $$ BEGIN {action}; END $$;
                    CREATE OR REPLACE TRIGGER denied BEFORE UPDATE ON products
                        FOR EACH ROW EXECUTE FUNCTION deny()""")
                refused(client.call("HSET", "product:ab", "stock", 1), "ORIGIN the origin refused")
            database.sql("""
                CREATE OR REPLACE FUNCTION deny() RETURNS trigger LANGUAGE plpgsql AS
                    $$ BEGIN RETURN NULL; END $$;
                CREATE OR REPLACE TRIGGER denied BEFORE UPDATE OR DELETE ON products
                    FOR EACH ROW EXECUTE FUNCTION deny()""")
            for words in (("HSET", "product:ab", "stock", 1), ("DEL", "product:ab")):
                refused(client.call(*words), "ORIGIN", "has skipped")
            client.must("HGETALL", "product:ab")
            database.sql("DROP TRIGGER denied ON products; ALTER TABLE products DROP inserts")
            equal(client.call("HINCRBY", "product:ab", "stock", 1), 7)
        database.sql("ALTER TABLE products RENAME id TO code; UPDATE products SET stock = 0")


def other_writers(s):
    """The trigger reports nothing, so the cache is stale at each write."""
    with Postgres() as database:
        database.sql("CREATE TABLE products (id int PRIMARY KEY, stock int, price numeric(9, 2));"
                     "INSERT INTO products SELECT n, 5, 10 FROM generate_series(1, 6) n")
        space = cache_of(s, "contended", "through")
        client, url = connect(space), f"http://127.0.0.1:{s.ports[5]}/$suffix"

        def change(key, statement):
            client.must("HGETALL", f"product:{key}")
            database.sql(f"{statement} WHERE id = {key}")

        def row(key):
            return database.sql(f"SELECT stock, price FROM products WHERE id = {key}").strip()
        with adapter(s, database, space):
            database.sql("CREATE OR REPLACE FUNCTION quorate_notify() RETURNS trigger LANGUAGE "
                         "plpgsql AS 'BEGIN /* no quorate_record */ RETURN NULL; END'")
            change(1, "UPDATE products SET price = 99")
            equal((client.call("HINCRBY", "product:1", "stock", 1), row(1)), (6, "6|99.00"))
            wait_until(lambda: client.must("HGET", "product:1", "price") == b"99.00", "a reload")
            change(2, "UPDATE products SET stock = 6")
            refused(client.call("HINCRBY", "product:2", "stock", 1), "ORIGIN", "column stock")
            equal((client.call("HINCRBY", "product:2", "stock", 1), row(2)), (7, "7|10.00"))
            change(5, "UPDATE products SET stock = 6")
            refused(client.call("HSET", "product:5", "stock", 5), "ORIGIN", "column stock")
            change(3, "DELETE FROM products")
            refused(client.call("HSET", "product:3", "stock", 1), "ORIGIN", "deleted the row")
            equal(row(3), "")

            options = ("type=hash", "prefix=product:", "ttl=1h")
            s.set_origin(space, *options, "write=through", url=url)
            refused(client.call("HSET", "product:4", "stock", 1), "ORIGIN", "conditional=yes")

            s.set_origin(space, *options, "write=behind", url=url)
            change(6, "UPDATE products SET price = 99")
            client.must("HINCRBY", "product:6", "stock", 1)
            s.set_origin(space, *options, "write=behind", "conditional=yes", "on-refusal=drop",
                         url=url)
            await_delivery(space)
            equal(row(6), "5|99.00", "the row after a write without a base")

            s.set_origin(space, *options, "write=behind", "conditional=yes", url=url)
            change(4, "UPDATE products SET stock = 50")
            equal(client.call("HINCRBY", "product:4", "stock", 1), 6)
            wait_until(lambda: "column stock" in s.show(space)["error"], "the conflict is shown")
            equal((pending(client), row(4)), (1, "50|10.00"))
            client.pipeline([("MULTI",), ("DEL", "product:4"),
                             ("HSET", "product:4", "stock", 51, "price", 1), ("EXEC",)])
            await_delivery(space)
            equal(row(4), "51|1.00")


def series_of_writes(s):
    """A node does not know whether its earlier request has arrived, so each has the same base."""
    base = {"id": "1", "stock": "5", "price": "10.00"}
    with Postgres() as database:
        database.sql("CREATE TABLE products (id int PRIMARY KEY, stock int, price numeric(9, 2),"
                     "note text DEFAULT 'new'); INSERT INTO products VALUES (1, 5, 10, NULL)")
        versions = count(100)

        def send(series, before, key=1, **changes):
            status, _ = patch(s, key, before | changes, next(versions), series=series, base=before)
            return status, database.sql(f"SELECT stock, price, note FROM products WHERE id = {key}")
        with adapter(s, database, cache_of(s, "series", "behind")):
            equal(send(1, base, stock="6"), (204, "6|10.00|\n"))
            equal(send(1, base, stock="6"), (204, "6|10.00|\n"))
            database.sql("UPDATE products SET note = 'theirs'")
            equal(send(1, base, price="1.5"), (204, "5|1.50|theirs\n"))
            equal(send(1, base, price="1.5", note="ours"), (412, "5|1.50|theirs\n"))
            stale = base | {"price": "1.5"}
            equal(send(2, stale, price="2"), (204, "5|2.00|theirs\n"))
            equal(send(3, stale | {"price": "2"}, note="ours"), (412, "5|2.00|theirs\n"))
            loaded = base | {"price": "2.00", "note": "theirs"}
            equal(send(4, loaded, note="ours"), (204, "5|2.00|ours\n"))
            equal(send(5, {}, key=2, stock="1"), (204, "1||new\n"))
            equal(send(5, {}, key=2, stock="1", note="ours"), (204, "1||ours\n"))
            database.sql("INSERT INTO products VALUES (3, 7)")
            equal(send(6, {}, key=3, stock="1"), (412, "7||new\n"))


def repeated_writes(s):
    """Each first reply is lost, and another program writes before the node tries again."""
    base = {"id": "1", "a": "0", "b": "0"}
    with Postgres() as database:
        database.sql("CREATE TABLE products (id int PRIMARY KEY, a int, b int);"
                     "INSERT INTO products VALUES (1, 0, 0)")

        def row():
            return database.sql("SELECT a, b FROM products").strip()

        def delete(port, version):
            return request(port, "DELETE", 1, None, {"Quorate-Version": version})
        with (adapter(s, database, cache_of(s, "repeats", "behind")),
              adapter(s, database, cache_of(s, "rival", "behind", s.ports[4]), port=s.ports[4])):
            for _ in range(2):
                equal(patch(s, 1, base | {"a": "1"}, 10, base=base, sets={"a": 10}), (204, None))
                database.sql("UPDATE products SET a = 9")
            written = base | {"a": "1", "b": "2"}
            equal((patch(s, 1, written, 11, series=10, base=base, sets={"a": 10, "b": 11}), row()),
                  ((204, None), "9|2"))
            equal(patch(s, 1, written, 12, series=10, base=base, sets={"a": 12}), (412, None))
            equal(patch(s, 1, written, 12), (412, "12"), "a late copy of the refused write")
            equal((delete(s.ports[5], 20), row()), ((204, None), ""))
            database.sql("INSERT INTO products VALUES (1, 3, 3)")
            equal((delete(s.ports[5], 20), row()), ((204, None), "3|3"))
            equal(delete(s.ports[4], 20), (412, "20"), "the same version of another keyspace")


def uncommitted_change(s):
    with Postgres() as database:
        database.sql(f"{TABLE}; INSERT INTO products VALUES (1, 'pen', 5)")
        space = cache_of(s, "racing", "through")
        client = connect(space)

        def await_session(condition):
            wait_until(lambda: database.sql(f"SELECT 1 FROM pg_stat_activity WHERE {condition}"),
                       f"a session with {condition}")
        with (adapter(s, database, space),
              subprocess.Popen([f"{database.bin}/psql", "-Xq"], stdin=subprocess.PIPE, text=True,
                               env={**os.environ, **database.env}) as other):
            client.must("HGETALL", "product:1")
            print("BEGIN; UPDATE products SET stock = 50;", file=other.stdin, flush=True)
            await_session("state = 'idle in transaction' AND query LIKE 'UPDATE%'")
            client.send("HINCRBY", "product:1", "stock", 1)
            await_session("wait_event_type = 'Lock'")
            other.communicate("COMMIT;")
            refused(client.receive(), "ORIGIN", "column stock")


def shared_table(s):
    """Three keyspaces cache one table, which has just been restored from a dump."""
    day, row = "product:2026-01-02", "product:1"
    with Postgres() as database:
        database.sql("CREATE TABLE products (id int PRIMARY KEY, day date UNIQUE, n int);"
                     "INSERT INTO products VALUES (1, '2026-01-02', 1)")
        writer, twin, by_day = (cache_of(s, name, "through", s.ports[at])
                                for name, at in (("writer", 5), ("twin", 4), ("by-day", 3)))
        with adapter(s, database, writer):
            dump = run_limited([f"{database.bin}/pg_dump", "--clean", "--inserts", "-tproducts"],
                               env={**os.environ, **database.env}).stdout
        database.sql("\n".join(line for line in dump.splitlines() if not line.startswith("\\")))
        readers = [(connect(twin), row), (connect(by_day), day)]

        def await_readers(value):
            wait_until(lambda: all(c.must("HGET", key, "n") == value for c, key in readers),
                       f"the other keyspaces have {value}")
        with (adapter(s, database, writer, "install=no"),
              adapter(s, database, twin, "install=no", port=s.ports[4]),
              adapter(s, database, by_day, key="day", port=s.ports[3])):
            await_readers(b"1")
            connect(writer).must("HSET", row, "n", 2)
            await_readers(b"2")
            database.sql("SET datestyle = German; UPDATE products SET n = 3")
            await_readers(b"3")


def outage_and_kill(s):
    with Postgres() as database:
        database.sql(f"{TABLE}; INSERT INTO products SELECT n, 'old' FROM generate_series(0, 49) n")
        space = cache_of(s, "stock", "behind")
        client = Roaming(space, (*TRANSIENT, "ORIGIN"))
        rng, model = random.Random(1), database.rows()
        keys = [f"product:{n}" for n in range(100)]

        def write(rounds):
            for _ in range(rounds):
                commands = []
                for n in rng.sample(range(len(keys)), 10):
                    model.pop(keys[n], None)
                    commands.append(("DEL", keys[n]))
                    if rng.random() < 0.8:
                        row = model[keys[n]] = {"id": str(n), "name": f"name {rng.random()}",
                                                "stock": str(rng.randrange(100))}
                        commands.append(("HSET", keys[n], *chain(*row.items())))
                client.pipeline([("MULTI",), *commands, ("EXEC",)])
        with adapter(s, database, space):
            write(10)
            database.stop()
            write(10)
            wait_until(lambda: s.show(space)["state"] == "retrying", "deliveries fail")
            killed = s.kill_a_leader(space)
            write(10)
            expect(pending(client), "writes are pending during the outage")
            database.start()
            write(10)
            killed.start()
            s.cluster.wait_ready()
            s.kill_a_leader(space)
            write(10)
            await_delivery(space)
            equal(database.rows(), model, "the table")
            cached = [key.decode() for key in client.must("KEYS", "*")]
            expect(len(cached) > len(model) / 2, f"only {len(cached)} keys are cached")
            values = client.pipeline([("HGETALL", key) for key in keys])
            equal({key: as_text(value) for key, value in zip(keys, values, strict=True) if value},
                  model, "the cache")


CASES = [
    ("PostgreSQL: rows are hashes, changes invalidate, and old versions are ignored",
     rows_and_notifications),
    ("PostgreSQL: an update keeps NULLs, and runs no insert trigger", updates),
    ("PostgreSQL: a write keeps another program's change, or is refused", other_writers),
    ("PostgreSQL: the writes of a series do not conflict with each other", series_of_writes),
    ("PostgreSQL: a repeated write keeps another program's later change", repeated_writes),
    ("PostgreSQL: a write waits for another program's open transaction", uncommitted_change),
    ("PostgreSQL: each keyspace that caches a table gets its invalidations", shared_table),
    ("PostgreSQL equals the cache after write-behind through an outage and a leader's kill",
     outage_and_kill),
]
