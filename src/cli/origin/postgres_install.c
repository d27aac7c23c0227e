/* What the adapter creates in the database.
 *
 * A trigger reports each changed row as the notification `WRITER KEY`. WRITER is the keyspace whose
 * adapter writes that very row, or empty. A transaction that has notified cannot be prepared. So on a
 * server that allows prepared transactions the trigger writes to the outbox quorate_changes, and any
 * adapter relays the committed rows as notifications. */
#include "cli/origin/postgres_internal.h"

#include "cli/client/tool_env.h"

#include <stdio.h>

#define LOCK_TIMEOUT "55P03" /* SQLSTATE */
#define NO_PRIVILEGE "42501"

/* Begins a transaction of several statements. Adapters may start together. The application's writers
 * queue behind a waiting lock request, so the request must give up early. */
#define BEGIN_DDL                                                                                  \
    "SET LOCAL lock_timeout = '50ms'; SET LOCAL client_min_messages = warning; "                   \
    "SELECT pg_advisory_xact_lock(hashtext('quorate_versions'));"

/* A full queue would fail the application's commits. */
#define QUEUE_HAS_ROOM "pg_notification_queue_usage() < 0.5"
#define AS_OWNER       "LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp "

enum { RETRY_MS = 500 };

/* ---- Tables and functions. In their statements, @ stands for the schema. ---- */

/* No publication includes an unlogged table. The time of the latest relay is in a sequence, which
 * transactions read without regard to their snapshots. */
static const char tables_sql[] =
    "CREATE TABLE IF NOT EXISTS quorate_versions (relation text, key text, "
    "  version numeric(20) NOT NULL, PRIMARY KEY (relation, key));"
    "CREATE TABLE IF NOT EXISTS quorate_baselines (relation text, key text, keyspace text, "
    "  series numeric(20) NOT NULL, version numeric(20) NOT NULL, digests bytea NOT NULL, "
    "  PRIMARY KEY (relation, key, keyspace));"
    "CREATE UNLOGGED TABLE IF NOT EXISTS quorate_changes ("
    "  channel name NOT NULL CHECK (channel ~ '^quorate_'), payload varchar(1900));"
    "CREATE SEQUENCE IF NOT EXISTS quorate_relayed_at;";

/* quorate_record returns false if the caller has to notify: an adapter of release 8547c5c2 listens,
 * which does not relay. The statements of other roles are hidden, but their application names are not.
 * quorate_relay returns whether rows may remain. Both functions allow no more than NOTIFY, which needs
 * no privilege. */
static const char outbox_sql[] =
    "CREATE OR REPLACE FUNCTION quorate_record(channel text, payload text) RETURNS "
    "boolean " AS_OWNER "AS $body$ "
    "DECLARE is_direct text = current_setting('quorate.' || channel, true); "
    "BEGIN "
    "  IF coalesce(is_direct, '') = '' THEN "
    "    is_direct = set_config('quorate.' || channel, EXISTS (SELECT FROM pg_stat_activity "
    "      WHERE datname = current_database() AND (query = 'LISTEN ' || channel OR "
    "        coalesce(state, 'disabled') = 'disabled' AND application_name = 'quorate'))::text, "
    "true); "
    "  END IF; "
    "  IF is_direct = 'true' THEN RETURN false; END IF; "
    "  INSERT INTO @.quorate_changes SELECT channel, payload FROM @.quorate_relayed_at "
    "    WHERE abs(date_part('epoch', clock_timestamp()) - last_value) < 60 "
    "    OR pg_relation_size(pg_typeof(NULL::@.quorate_changes)::text) < 8 * 1024 * 1024; "
    "  RETURN true; "
    "END $body$;"
    "CREATE OR REPLACE FUNCTION quorate_relay() RETURNS boolean " AS_OWNER "AS $body$ "
    "DECLARE seconds bigint = date_part('epoch', clock_timestamp()); relayed bigint; "
    "BEGIN "
    "  PERFORM setval(tableoid, seconds) FROM @.quorate_relayed_at "
    "    WHERE abs(seconds - last_value) >= 10; "
    "  WITH taken AS (DELETE FROM @.quorate_changes WHERE ctid = ANY (ARRAY("
    "    SELECT ctid FROM @.quorate_changes LIMIT 10000 FOR UPDATE SKIP LOCKED)) RETURNING *) "
    "  SELECT count(pg_notify(channel, payload)) INTO relayed FROM taken "
    "    WHERE (SELECT " QUEUE_HAS_ROOM "); "
    "  RETURN relayed = 10000; "
    "END $body$;"
    "GRANT EXECUTE ON FUNCTION quorate_record, quorate_relay TO PUBLIC;";

/* The function spells dates, times, floats and bytes as the adapter's session does. It must not fail
 * the application's writes after a change of the table. It runs as the writer, because the cast of a
 * key can call any function. */
static const char notify_sql[] =
    "CREATE OR REPLACE FUNCTION quorate_notify() RETURNS trigger LANGUAGE plpgsql "
    "SET datestyle = 'ISO' SET timezone = 'UTC' SET bytea_output = 'hex' "
    "SET extra_float_digits = 3 AS $body$ "
    "DECLARE keys text[]; key text; payload text; "
    "BEGIN "
    "  BEGIN "
    "    EXECUTE format('SELECT ARRAY[($1).%1$I::text, ($2).%1$I::text]', TG_ARGV[1]) INTO keys "
    "      USING CASE WHEN TG_OP = 'INSERT' THEN NEW ELSE OLD END, "
    "            CASE WHEN TG_OP = 'DELETE' THEN OLD ELSE NEW END; "
    "  EXCEPTION WHEN undefined_column THEN "
    "    RAISE WARNING 'trigger % needs the column %; drop the trigger', TG_NAME, TG_ARGV[1]; "
    "    RETURN NULL; "
    "  END; "
    "  FOREACH key IN ARRAY ARRAY[keys[1], nullif(keys[2], keys[1])] LOOP "
    "    CONTINUE WHEN key IS NULL OR octet_length(key) > 1024; "
    "    payload = CASE WHEN TG_ARGV[0] || ':' || key = current_setting('quorate.writing', true) "
    "      THEN current_setting('quorate.writer') ELSE '' END || ' ' || key; "
    "    IF current_setting('max_prepared_transactions') <> '0' "
    "        AND has_schema_privilege(to_regnamespace($name$@$name$), 'USAGE') THEN "
    "      IF has_function_privilege(to_regproc($name$@.quorate_record$name$), 'EXECUTE') THEN "
    "        CONTINUE WHEN @.quorate_record(TG_ARGV[0], payload); "
    "      END IF; "
    "    END IF; "
    "    IF " QUEUE_HAS_ROOM " THEN PERFORM pg_notify(TG_ARGV[0], payload); END IF; "
    "  END LOOP; "
    "  RETURN NULL; "
    "END $body$;";

static void append_with_schema(struct buf *sql, const char *text, const char *schema)
{
    for (; *text; text++) buf_append_str(sql, *text == '@' ? str_of(schema) : str_from(text, 1));
}

static bool install_functions(struct postgres *pg)
{
    struct buf sql = {0};

    if (!pg_run(pg, "SELECT quote_ident(current_schema())", 0, NULL)) return false;
    buf_printf(&sql, BEGIN_DDL "%s", tables_sql);
    append_with_schema(&sql, outbox_sql, pg_cell(pg, 0, 0));
    append_with_schema(&sql, notify_sql, pg_cell(pg, 0, 0));
    return pg_run_built(pg, &sql, 0, NULL);
}

/* ---- Triggers ---- */

/* The result has a row if the trigger is enabled: whether its function is of an earlier release. */
static bool find_trigger(struct postgres *pg, const struct postgres_table *t)
{
    return pg_run(
        pg,
        "SELECT prosrc !~ 'quorate_record' FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid "
        "WHERE tgrelid = $1::regclass AND tgname = $2 AND tgenabled <> 'D'",
        2, (const char *[]){t->name, t->channel});
}

static bool create_trigger(struct postgres *pg, const struct postgres_table *t,
                           const char *relation)
{
    struct buf sql = {0};

    buf_printf(&sql,
               BEGIN_DDL "CREATE OR REPLACE TRIGGER %s AFTER INSERT OR UPDATE OR DELETE ON %s "
                         "FOR EACH ROW EXECUTE FUNCTION quorate_notify(%s, %s)",
               t->channel, relation, t->channel, t->key_column);
    return pg_run_built(pg, &sql, 0, NULL);
}

/* Logical replication skips ordinary triggers. Only the table's owner may change that. */
static bool enable_always(struct postgres *pg, const struct postgres_table *t, const char *relation)
{
    struct buf sql = {0};

    buf_printf(&sql, BEGIN_DDL "ALTER TABLE %s ENABLE ALWAYS TRIGGER %s", relation, t->channel);
    return pg_run_built(pg, &sql, 0, NULL);
}

#define WITH_FAMILY                                                                                \
    "WITH RECURSIVE family(id) AS (SELECT to_regclass($1)::oid "                                   \
    "  UNION SELECT inhrelid FROM pg_inherits JOIN family ON inhparent = id) "

/* The table and its descendants, where the trigger is missing or does not always fire. */
static const char incomplete_sql[] = WITH_FAMILY
    "SELECT id::regclass, tgname IS NULL, has_table_privilege(id, 'TRIGGER'), "
    "  pg_has_role(relowner, 'USAGE') "
    "FROM family JOIN pg_class c ON c.oid = id LEFT JOIN pg_trigger ON tgrelid = id AND tgname = "
    "$2 "
    "WHERE relpersistence <> 't' AND coalesce(tgenabled, 'O') IN ('O', 'R')";

static bool complete_trigger(struct postgres *pg, const struct postgres_table *t,
                             const PGresult *incomplete, int row)
{
    const char *relation = PQgetvalue(incomplete, row, 0);
    bool is_missing = PQgetvalue(incomplete, row, 1)[0] == 't';
    bool may_create = t->installs && PQgetvalue(incomplete, row, 2)[0] == 't';
    bool may_alter = t->installs && PQgetvalue(incomplete, row, 3)[0] == 't';

    if (is_missing && may_create && !create_trigger(pg, t, relation)) return false;
    if (may_alter) return enable_always(pg, t, relation);
    return pg_fail(
        pg, NO_PRIVILEGE,
        "%schanges of %s invalidate nothing; start once as its owner, without install=no",
        is_missing && !may_create ? "" : "replicated ", relation);
}

static bool fail_without_trigger(struct postgres *pg, const struct postgres_table *t)
{
    return pg_fail(pg, "", "table %s has no enabled trigger %s; start once without install=no",
                   t->name, t->channel);
}

bool postgres_complete_triggers(struct postgres *pg, const struct postgres_table *t)
{
    if (!pg_ensure_connected(pg, t) || !find_trigger(pg, t)) return false;
    if (!PQntuples(pg->result)) return fail_without_trigger(pg, t);
    if (t->installs && pg_cell(pg, 0, 0)[0] == 't' && !install_functions(pg)) return false;
    if (!pg_run(pg, incomplete_sql, 2, (const char *[]){t->name, t->channel})) return false;

    PGresult *incomplete = pg->result;
    bool ok = true;
    pg->result = NULL;
    for (int row = 0; row < PQntuples(incomplete); row++) {
        ok &= complete_trigger(pg, t, incomplete, row);
        if (!ok && !strcmp(pg->sqlstate, LOCK_TIMEOUT)) break;
    }
    PQclear(incomplete);
    return ok;
}

/* TRUNCATE and a rewrite give a table a new file. A trigger that was disabled for a while has a new
 * xmin. The statement does not lock the table. */
static const char fingerprint_sql[] = WITH_FAMILY
    "SELECT md5(concat(array_agg((id, relfilenode, t.xmin) ORDER BY id), "
    "  ARRAY(SELECT (attname, atttypid) FROM pg_attribute WHERE attrelid = to_regclass($1) "
    "    ORDER BY attnum))) "
    "FROM family JOIN pg_class c ON c.oid = id "
    "LEFT JOIN pg_trigger t ON tgrelid = id AND tgname = $2 WHERE relpersistence <> 't'";

bool postgres_fingerprint(struct postgres *pg, const struct postgres_table *t, struct buf *out)
{
    if (!pg_ensure_connected(pg, t) ||
        !pg_run(pg, fingerprint_sql, 2, (const char *[]){t->name, t->channel}))
        return false;
    buf_append_text(out, pg_cell(pg, 0, 0));
    return true;
}

static bool try_install(struct postgres *pg, const struct postgres_table *t)
{
    if ((t->installs && !install_functions(pg)) || !find_trigger(pg, t)) return false;
    if (PQntuples(pg->result)) return true;
    return t->installs ? create_trigger(pg, t, t->name) : fail_without_trigger(pg, t);
}

bool pg_install(struct postgres *pg, const struct postgres_table *t)
{
    for (bool is_first = true; !try_install(pg, t); is_first = false) {
        if (strcmp(pg->sqlstate, LOCK_TIMEOUT) != 0) return false;
        if (is_first) (void)fprintf(stderr, "waiting for open transactions on %s\n", t->name);
        tool_sleep_ms(NULL, RETRY_MS);
    }
    /* invalidations.c repeats this call, and reports its error. */
    (void)postgres_complete_triggers(pg, t);
    return true;
}
