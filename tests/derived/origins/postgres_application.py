"""The PostgreSQL adapter beside the application that owns the database."""
import os
import subprocess
from contextlib import contextmanager

from common import TRANSIENT, Roaming, connect, equal, refused
from postgres import cache_of

from lib.cluster import run_limited
from lib.postgres import Postgres, adapter, adapter_command, read
from lib.released import released_binary
from lib.report import WATCHDOG, expect, wait_until

TABLE = "CREATE TABLE products (id int PRIMARY KEY, n int); INSERT INTO products VALUES (1, 0);"
TWO_PHASE = "--max_prepared_transactions=2"
READER = "CREATE ROLE reader LOGIN; GRANT SELECT ON products TO reader;"


def await_value(client, value, key=1):
    wait_until(lambda: client.must("HGET", f"product:{key}", "n") == b"%d" % value,
               f"row {key} has {value} in the cache")


def commit_in_two_phases(database, statement):
    database.sql(f"BEGIN; {statement}; PREPARE TRANSACTION 'x'")
    database.sql("COMMIT PREPARED 'x'")


def expect_no_start(s, database, space, why):
    done = run_limited(adapter_command(s, space), env={**os.environ, **database.env})
    expect(done.returncode == 1 and why in done.stderr, done.stderr)


def prepared_transactions(s):
    with Postgres(TWO_PHASE) as database:
        database.sql(f"""{TABLE} {READER} CREATE ROLE app; GRANT ALL ON products TO app;
                     ALTER ROLE reader SET default_transaction_read_only = on""")
        space = cache_of(s, "prepared", "through")
        client = connect(space)
        with adapter(s, database, space):
            await_value(client, 0)
        commit_in_two_phases(database, "SET ROLE app; UPDATE products SET n = 1")
        with adapter(s, database, space, "install=no", PGUSER="reader"):
            await_value(client, 1)
            commit_in_two_phases(database, "INSERT INTO products SELECT generate_series(2, 11000);"
                                           "UPDATE products SET n = 2 WHERE id = 1")
            await_value(client, 2)
        database.sql("SELECT setval('quorate_relayed_at', 1); SELECT count(quorate_record("
                     "'quorate_x', repeat('k', 1000))) FROM generate_series(1, 12000)")
        equal(database.sql("SELECT pg_relation_size('quorate_changes') >> 20"), "8\n",
              "the MiB of the outbox, long after the last relay")
        commit_in_two_phases(database, "UPDATE products SET n = 3 WHERE id = 1")


def released_adapter(s):
    """No role is a superuser, so the trigger cannot see the statements of the reader."""
    with Postgres(TWO_PHASE) as database:
        database.sql(f"""{TABLE} {READER} CREATE ROLE owner LOGIN;
                     ALTER TABLE products OWNER TO owner; GRANT CREATE ON SCHEMA public TO owner""")
        database.env["PGUSER"] = "owner"
        old, new = cache_of(s, "old", "through", s.ports[4]), cache_of(s, "new", "through")
        released = {"port": s.ports[4], "binary": released_binary("8547c5c2")}

        def change(value, *spaces):
            for n in (value, -value):
                database.sql(f"UPDATE products SET n = {n}")
                for space in spaces:
                    await_value(connect(space), n)
        with (adapter(s, database, old, **released),
              adapter(s, database, new, "install=no", PGUSER="reader")):
            change(1, old, new)
        with adapter(s, database, new), adapter(s, database, old, **released):
            change(2, old, new)
            wait_until(lambda: database.sql("SELECT tgenabled FROM pg_trigger") == "A\n",
                       "the trigger is restored")
            change(3, old, new)
        for value, role in enumerate(("owner", "reader"), 4):
            with adapter(s, database, old, "install=no", PGUSER=role, **released):
                change(value, old)
        wait_until(lambda: not database.psql(
            "BEGIN; UPDATE products SET n = 0; PREPARE TRANSACTION 'x'").returncode,
            "a transaction is prepared after the released adapter has left")


def open_transaction(s):
    with Postgres(TWO_PHASE) as database:
        database.sql(TABLE)
        space = cache_of(s, "unblocked", "through")
        hold = "BEGIN; UPDATE products SET n = 1; PREPARE TRANSACTION 'held'"
        database.sql(hold)
        with subprocess.Popen(adapter_command(s, space), env={**os.environ, **database.env},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as first:
            try:
                expect("waiting for open" in first.stdout.readline(), "the first start waits")
                database.sql("INSERT INTO products VALUES (2)")
                database.sql("COMMIT PREPARED 'held'")
                expect(any("url=" in line for line in first.stdout), "the adapter starts")
            finally:
                first.kill()
        database.sql(hold)
        with adapter(s, database, space):
            await_value(connect(space), 1)


def children_and_replication(s):
    with Postgres("--wal_level=logical") as source, Postgres(TWO_PHASE) as database:
        source.sql(f"{TABLE} CREATE PUBLICATION everything FOR ALL TABLES")
        database.sql(f"{TABLE} CREATE TABLE child () INHERITS (products);"
                     "INSERT INTO child VALUES (2, 0), (4, 0), (4, 0)")
        database.sql(f"CREATE SUBSCRIPTION copy CONNECTION 'host={source.dir} user=test "
                     "dbname=postgres' PUBLICATION everything WITH (copy_data = false)")
        space = cache_of(s, "family", "through")
        client = connect(space)
        with adapter(s, database, space):
            database.sql("CREATE TABLE late () INHERITS (child); INSERT INTO late VALUES (3, 0)")
            wait_until(lambda: database.sql("SELECT tgenabled FROM pg_trigger") == "A\n" * 3,
                       "each table has the trigger")
            for key, server in enumerate((source, database, database), 1):
                await_value(client, 0, key)
                server.sql(f"UPDATE products SET n = 1 WHERE id = {key}")
                await_value(client, 1, key)
            for words in (("HSET", "product:4", "n", 1), ("DEL", "product:4")):
                refused(client.call(*words), "ORIGIN", "several rows")


def partitions(s):
    with Postgres(TWO_PHASE) as database:
        database.sql("""
            CREATE SCHEMA "it's @"; ALTER DATABASE postgres SET search_path = "it's @", public;
            CREATE TABLE products (id int PRIMARY KEY, n int) PARTITION BY LIST (id);
            CREATE TABLE one PARTITION OF products FOR VALUES IN (1)""")
        space = cache_of(s, "partitioned", "through")
        client = connect(space)
        with adapter(s, database, space):
            database.sql("CREATE TABLE two PARTITION OF products FOR VALUES IN (2)")
            for key in (1, 2):
                client.must("HSET", f"product:{key}", "id", key, "n", 0)
                commit_in_two_phases(database, "SET session_replication_role = replica;"
                                               "SET search_path = public;UPDATE products SET n = 1")
                await_value(client, 1, key)


def time_zones(s):
    with Postgres("--timezone=Asia/Tokyo") as database:
        database.sql("""
            CREATE TABLE products (id timestamptz PRIMARY KEY, at timestamptz,
                                   local timestamp DEFAULT to_timestamp(0));
            CREATE TABLE zones (zone text DEFAULT current_setting('timezone'));
            CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS
                $$ BEGIN INSERT INTO zones DEFAULT VALUES; RETURN coalesce(NEW, OLD); END $$;
            CREATE TRIGGER early BEFORE INSERT OR UPDATE OR DELETE ON products
                FOR EACH ROW EXECUTE FUNCTION note();
            CREATE CONSTRAINT TRIGGER late AFTER INSERT OR UPDATE OR DELETE ON products
                INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note()""")
        space = cache_of(s, "zoned", "through")
        client, key = connect(space), "product:2026-01-01 00:00:00+00"
        with adapter(s, database, space):
            for at in (b"2026-01-02 03:00:00", b"2026-01-02 04:00:00"):
                client.must("HSET", key, "at", at)
                client.must("Q.INVALIDATE", key)
                equal(client.must("HMGET", key, "at", "local"),
                      [at + b"+00", b"1970-01-01 09:00:00"])
            client.must("DEL", key)
        equal(database.sql("SELECT zone FROM zones"), "Asia/Tokyo\n" * 6)


@contextmanager
def pooler(database, mode):
    path = f"{database.dir}/pgbouncer.ini"
    with open(path, "w", encoding="utf-8") as file:
        file.write(f"[databases]\npostgres = host={database.dir} user=test\n[pgbouncer]\n"
                   f"unix_socket_dir = {database.dir}\nauth_type = any\npool_mode = {mode}\n")
    process = subprocess.Popen([*database.prefix, "/usr/sbin/pgbouncer", "-q", path])
    database.env["PGPORT"] = "6432"
    try:
        wait_until(lambda: not database.psql("SELECT 1").returncode, "PgBouncer starts")
        yield
    finally:
        database.env["PGPORT"] = "5432"
        process.terminate()
        process.wait(WATCHDOG)


def unsuitable_servers(s):
    with Postgres() as database, Postgres() as standby:
        space = cache_of(s, "pooled", "through")
        database.sql("CREATE TABLE products (id int); INSERT INTO products VALUES (1), (1)")
        database.psql("CREATE UNIQUE INDEX CONCURRENTLY ON products (id)")
        expect_no_start(s, database, space, "unique index")
        database.sql(f"DROP TABLE products; {TABLE}")
        with pooler(database, "session"), adapter(s, database, space):
            await_value(connect(space), 0)
        standby.sql(f"COPY (SELECT) TO '{standby.dir}/data/standby.signal'")
        standby.stop()
        standby.start()
        with adapter(s, database, space, PGHOST=f"{standby.dir},{database.dir}"):
            database.sql("UPDATE products SET n = 1")
            await_value(connect(space), 1)


def transaction_pooling(s):
    """The pool has a single session, which the adapter and the application share."""
    with (Postgres("--timezone=Asia/Tokyo", "--bytea_output=escape") as database,
          pooler(database, "transaction\ndefault_pool_size = 1")):
        database.sql("CREATE TABLE products (id timestamptz PRIMARY KEY, at timestamptz, b bytea)")
        space = cache_of(s, "shared", "through")
        client, key = connect(space), "product:2026-01-01 00:00:00+00"
        state = ("SELECT name, setting FROM pg_settings WHERE name !~ '^plpgsql';"
                 "SELECT pg_listening_channels()")
        before = database.sql(state)
        with adapter(s, database, space) as log:
            wait_until(lambda: "transaction pooling" in read(log), "the adapter warns")
            client.must("HSET", key, "at", "2026-01-02 03:00:00", "b", "a")
            client.must("Q.INVALIDATE", key)
            equal(client.must("HMGET", key, "at", "b"), [b"2026-01-02 03:00:00+00", b"\\x61"])
            client.must("DEL", key)
            equal(database.rows(), {})
            equal(database.sql(state), before)


def changes_without_notifications(s):
    with Postgres() as database:
        database.sql("""
            CREATE TABLE products (id int PRIMARY KEY, n int) PARTITION BY LIST (id);
            CREATE TABLE part PARTITION OF products DEFAULT; INSERT INTO products VALUES (1, 0)""")
        space = cache_of(s, "altered", "through")
        client = connect(space)
        with adapter(s, database, space):
            await_value(client, 0)
            for value, statement in enumerate((
                "ALTER TABLE products ALTER n TYPE bigint USING 1",
                "ALTER TABLE products DROP n, ADD n int DEFAULT 2",
                "ALTER TABLE part DISABLE TRIGGER ALL; UPDATE part SET n = 3;"
                "ALTER TABLE part ENABLE TRIGGER ALL",
                "DROP TABLE part; CREATE TABLE part (LIKE products);"
                "INSERT INTO part VALUES (1, 4);"
                "ALTER TABLE products ATTACH PARTITION part DEFAULT",
                "UPDATE part SET n = 5; SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
                "WHERE application_name = 'quorate origin'",
            ), 1):
                database.sql(statement)
                await_value(client, value)
            database.sql("TRUNCATE part")
            wait_until(lambda: not client.must("EXISTS", "product:1"), "the row leaves the cache")


def change_without_adapter(s):
    with Postgres() as database:
        database.sql("CREATE TABLE products (id int PRIMARY KEY, n int);"
                     "INSERT INTO products VALUES (1, 0)")
        space = cache_of(s, "unattended", "through")
        client = connect(space)
        with adapter(s, database, space):
            await_value(client, 0)
        database.sql("UPDATE products SET n = 1")
        equal(client.must("HGET", "product:1", "n"), b"0")
        equal(run_limited(adapter_command(s, space, "on-start=invalid")).returncode, 2)
        with adapter(s, database, space, "on-start=invalidate"):
            await_value(client, 1)


def cluster_outage(s):
    with Postgres() as database:
        database.sql(TABLE)
        space = cache_of(s, "flooded", "through")
        with adapter(s, database, space) as log:
            await_value(connect(space), 0)
            s.cluster.kill_all()
            database.sql("SELECT count(pg_notify(tgname, ' ' || lpad(n::text, 1000))) "
                         "FROM pg_trigger, generate_series(1, 70000) n; UPDATE products SET n = 1")
            wait_until(lambda: "OVERLOADED" in read(log), "the backlog overflows")
            wait_until(lambda: database.sql("SELECT pg_notification_queue_usage()") == "0\n",
                       "the server's queue is empty")
            s.cluster.make_whole()
            await_value(Roaming(space, TRANSIENT), 1)


CASES = [
    ("PostgreSQL: prepared transactions invalidate, and the outbox is bounded",
     prepared_transactions),
    ("PostgreSQL: the released adapter keeps getting its invalidations", released_adapter),
    ("PostgreSQL: a start during an open transaction blocks no writer", open_transaction),
    ("PostgreSQL: child tables and logical replication invalidate", children_and_replication),
    ("PostgreSQL: partitions invalidate, with the outbox in another schema", partitions),
    ("PostgreSQL: defaults and triggers have the database's time zone", time_zones),
    ("PostgreSQL: an invalid index and a standby are not used", unsuitable_servers),
    ("PostgreSQL: transaction pooling works, with a warning", transaction_pooling),
    ("PostgreSQL: TRUNCATE, DDL and a lost connection invalidate all keys",
     changes_without_notifications),
    ("PostgreSQL: on-start=invalidate covers the time without an adapter", change_without_adapter),
    ("PostgreSQL: an outage of the cluster leaves the notification queue empty", cluster_outage),
]
