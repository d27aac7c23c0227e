/* See postgres.h. Values reach the server only as parameters, and names only as the server has
 * quoted them. */
#include "cli/origin/postgres_internal.h"

#include "model/document/document.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>

/* ---- Statements ---- */

struct postgres *postgres_new(void) { return mem_zalloc(sizeof(struct postgres)); }

static void disconnect(struct postgres *pg)
{
    PQclear(pg->result);
    PQfinish(pg->conn);
    pg->result = NULL;
    pg->conn = NULL;
}

void postgres_free(struct postgres *pg)
{
    disconnect(pg);
    mem_free(pg);
}

const char *postgres_error(const struct postgres *pg) { return pg->error; }

bool pg_fail(struct postgres *pg, const char *sqlstate, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(pg->error, sizeof pg->error, format, args);
    va_end(args);
    pg->error[strcspn(pg->error, "\n")] = 0;
    (void)snprintf(pg->sqlstate, sizeof pg->sqlstate, "%s", sqlstate);
    return false;
}

bool pg_run(struct postgres *pg, const char *sql, int count, const char *const *values)
{
    PQclear(pg->result);
    pg->result = count ? PQexecParams(pg->conn, sql, count, NULL, values, NULL, NULL, 0)
                       : PQexec(pg->conn, sql);
    ExecStatusType status = PQresultStatus(pg->result);
    if (status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK) return true;
    const char *sqlstate = PQresultErrorField(pg->result, PG_DIAG_SQLSTATE);
    const char *message = PQresultErrorField(pg->result, PG_DIAG_MESSAGE_PRIMARY);
    return pg_fail(pg, sqlstate ? sqlstate : "", "%s",
                   message ? message : PQerrorMessage(pg->conn));
}

/* Runs and frees a statement that was built in a buffer. */
bool pg_run_built(struct postgres *pg, struct buf *sql, int count, const char *const *values)
{
    buf_append_u8(sql, 0);
    bool ok = pg_run(pg, (const char *)buf_bytes(sql), count, values);
    buf_done(sql);
    return ok;
}

const char *pg_cell(const struct postgres *pg, int row, int column)
{
    return PQgetvalue(pg->result, row, column);
}

static bool is_connected(const struct postgres *pg) { return PQstatus(pg->conn) == CONNECTION_OK; }

/* The keepalives end a connection whose server has vanished within half a minute. */
static bool ensure_connected(struct postgres *pg)
{
    static const char *const names[] = {
        "fallback_application_name", "client_encoding",  "connect_timeout",  "keepalives_idle",
        "keepalives_interval",       "keepalives_count", "tcp_user_timeout", NULL};
    static const char *const values[] = {"quorate", "UTF8", "10", "10", "5", "3", "30000", NULL};

    if (is_connected(pg)) return true;
    disconnect(pg);
    pg->conn = PQconnectdbParams(names, values, 0);
    if (!is_connected(pg)) return pg_fail(pg, "", "%s", PQerrorMessage(pg->conn));
    return pg_run(pg,
                  "SET statement_timeout = '60s'; SET client_min_messages = warning; "
                  "SET datestyle = 'ISO'; SET timezone = 'UTC'; SET bytea_output = 'hex'; "
                  "SET extra_float_digits = 3",
                  0, NULL);
}

/* ---- The table ---- */

/* The channel depends only on names, because a restored dump has other OIDs. */
static const char find_table_sql[] =
    "SELECT format('%I.%I', n.nspname, c.relname), quote_ident(a.attname), "
    "'quorate_' || md5(format('%I.%I.%I', n.nspname, c.relname, a.attname)) "
    "FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace "
    "JOIN pg_attribute a ON a.attrelid = c.oid AND a.attname = $2 "
    "WHERE c.oid = $1::regclass AND EXISTS (SELECT FROM pg_index i WHERE i.indrelid = c.oid "
    "AND i.indisunique AND i.indimmediate AND i.indnkeyatts = 1 AND i.indkey[0] = a.attnum "
    "AND i.indpred IS NULL)";

/* A notification is `WRITER KEY`. WRITER is the keyspace whose adapter writes that very row, or empty.
 * The function spells dates, times, floats and bytes as the adapter's session does. It must not
 * fail the application's writes after a change of the table. Adapters may start together. */
static const char install_sql[] =
    "SELECT pg_advisory_xact_lock(hashtext('quorate_versions'));"
    "CREATE TABLE IF NOT EXISTS quorate_versions (relation text, key text, "
    "  version numeric(20) NOT NULL, PRIMARY KEY (relation, key));"
    "CREATE TABLE IF NOT EXISTS quorate_baselines (relation text, key text, keyspace text, "
    "  series numeric(20) NOT NULL, version numeric(20) NOT NULL, digests bytea NOT NULL, "
    "  PRIMARY KEY (relation, key, keyspace));"
    "CREATE OR REPLACE FUNCTION quorate_notify() RETURNS trigger LANGUAGE plpgsql "
    "SET datestyle = 'ISO' SET timezone = 'UTC' SET bytea_output = 'hex' "
    "SET extra_float_digits = 3 AS $$ "
    "DECLARE keys text[]; key text; "
    "BEGIN "
    "  BEGIN "
    "    EXECUTE format('SELECT ARRAY[($1).%1$I::text, ($2).%1$I::text]', TG_ARGV[1]) INTO keys "
    "      USING CASE WHEN TG_OP = 'INSERT' THEN NEW ELSE OLD END, "
    "            CASE WHEN TG_OP = 'DELETE' THEN OLD ELSE NEW END; "
    "  EXCEPTION WHEN undefined_column THEN "
    "    RAISE WARNING 'trigger % needs the column %; drop the trigger', TG_NAME, TG_ARGV[1]; "
    "    RETURN NULL; "
    "  END; "
    "  FOREACH key IN ARRAY keys LOOP "
    "    IF octet_length(key) <= 1024 THEN "
    "      PERFORM pg_notify(TG_ARGV[0], "
    "        CASE WHEN TG_ARGV[0] || ':' || key = current_setting('quorate.writing', true) "
    "          THEN current_setting('quorate.writer') ELSE '' END || ' ' || key); "
    "    END IF; "
    "  END LOOP; "
    "  RETURN NULL; "
    "END $$;";

static bool check_trigger(struct postgres *pg, const struct postgres_table *t)
{
    if (!pg_run(pg,
                "SELECT FROM pg_trigger WHERE tgrelid = $1::regclass AND tgname = $2 "
                "AND tgenabled <> 'D'",
                2, (const char *[]){t->name, t->channel}))
        return false;
    return PQntuples(pg->result) ||
           pg_fail(pg, "", "table %s has no enabled trigger %s; start once without install=no",
                   t->name, t->channel);
}

bool postgres_open_table(struct postgres *pg, const char *name, const char *key,
                         const char *keyspace, bool installs, struct postgres_table *out)
{
    struct buf sql = {0};

    *out = (struct postgres_table){0};
    if (!ensure_connected(pg) || !pg_run(pg, find_table_sql, 2, (const char *[]){name, key}))
        return false;
    if (!PQntuples(pg->result))
        return pg_fail(pg, "", "table %s has no column %s with a unique index of its own", name,
                       key);
    *out = (struct postgres_table){.name = mem_strdup(pg_cell(pg, 0, 0)),
                                   .key_column = mem_strdup(pg_cell(pg, 0, 1)),
                                   .key_name = mem_strdup(key),
                                   .channel = mem_strdup(pg_cell(pg, 0, 2)),
                                   .keyspace = keyspace};
    if (!installs) return check_trigger(pg, out);
    buf_printf(&sql,
               "%s CREATE OR REPLACE TRIGGER %s AFTER INSERT OR UPDATE OR DELETE ON %s "
               "FOR EACH ROW EXECUTE FUNCTION quorate_notify(%s, %s)",
               install_sql, out->channel, out->name, out->channel, out->key_column);
    return pg_run_built(pg, &sql, 0, NULL);
}

void postgres_table_done(struct postgres_table *t)
{
    mem_free(t->name);
    mem_free(t->key_column);
    mem_free(t->key_name);
    mem_free(t->channel);
}

/* ---- Reads ---- */

/* The key's column has the key, because the output of a type such as char(n) differs from its text. */
void pg_put_row(const struct postgres *pg, const struct postgres_table *t, const char *key,
                struct buf *out)
{
    buf_append_u8(out, '{');
    for (int column = 0, count = 0; column < PQnfields(pg->result); column++) {
        if (PQgetisnull(pg->result, 0, column)) continue;
        if (count++) buf_append_u8(out, ',');
        const char *name = PQfname(pg->result, column);
        doc_put_string(str_of(name), out);
        buf_append_u8(out, ':');
        doc_put_string(str_of(strcmp(name, t->key_name) ? pg_cell(pg, 0, column) : key), out);
    }
    buf_append_u8(out, '}');
}

/* A row has one key, the text that its notifications carry. So 007 does not find the number 7. */
bool pg_run_on_row(struct postgres *pg, const struct postgres_table *t, const char *verb,
                   const char *key)
{
    struct buf sql = {0};

    buf_printf(&sql, "%s FROM %s WHERE %s = $1 AND %s::text = $2", verb, t->name, t->key_column,
               t->key_column);
    return pg_run_built(pg, &sql, 2, (const char *[]){key, key});
}

static bool is_invalid_value(const struct postgres *pg)
{
    return str_begins(str_of(pg->sqlstate), STR(INVALID_VALUE));
}

static void roll_back(const struct postgres *pg)
{
    if (is_connected(pg) && PQtransactionStatus(pg->conn) != PQTRANS_IDLE)
        PQclear(PQexec(pg->conn, "ROLLBACK"));
}

/* After a failed statement: was the key no value of the column's type? A trigger or a policy can fail
 * with the same class. If not, the statement's error stays. */
bool pg_is_impossible_key(struct postgres *pg, const struct postgres_table *t, const char *key)
{
    struct buf sql = {0};

    if (!is_invalid_value(pg)) return false;
    roll_back(pg);
    buf_printf(&sql, "SELECT FROM %s WHERE %s = $1 LIMIT 0", t->name, t->key_column);
    return !pg_run_built(pg, &sql, 1, &key) && is_invalid_value(pg);
}

static bool get(struct postgres *pg, const struct postgres_table *t, const char *key,
                struct postgres_response *out)
{
    out->status = 404;
    if (!pg_run_on_row(pg, t, "SELECT *", key)) return pg_is_impossible_key(pg, t, key);
    if (!PQntuples(pg->result)) return true;
    out->status = 200;
    pg_put_row(pg, t, key, &out->body);
    return true;
}

/* ---- Requests ---- */

static bool attempt(struct postgres *pg, const struct postgres_table *t,
                    const struct postgres_request *r, struct postgres_response *out)
{
    bool ok = ensure_connected(pg) &&
              (r->method == POSTGRES_GET ? get(pg, t, r->key, out) : pg_write_row(pg, t, r, out));

    roll_back(pg);
    return ok;
}

/* Would the same write fail again? A missing privilege and a failed row policy have one SQLSTATE, and
 * a trigger can raise any. So the server's function that reported the error tells them apart. */
static bool is_refusal(const struct postgres *pg)
{
    static const char *const classes[] = {INVALID_VALUE, CONSTRAINT, BEYOND_LIMIT, PLPGSQL};
    const char *source = PQresultErrorField(pg->result, PG_DIAG_SOURCE_FUNCTION);

    for (u32 i = 0; i < ARRAY_LEN(classes); i++)
        if (str_begins(str_of(pg->sqlstate), str_of(classes[i]))) return true;
    return source && !str_begins(str_of(pg->sqlstate), STR(ROLLED_BACK)) &&
           (!strcmp(source, "exec_stmt_raise") || !strcmp(source, "ExecWithCheckOptions"));
}

/* The server may have closed an idle connection, or another writer may just have inserted the row.
 * The version makes a second attempt safe. */
void postgres_serve(struct postgres *pg, const struct postgres_table *t,
                    const struct postgres_request *request, struct postgres_response *out)
{
    bool was_connected = is_connected(pg);

    if (attempt(pg, t, request, out)) return;
    bool may_pass = (was_connected && !is_connected(pg)) || !strcmp(pg->sqlstate, DUPLICATE);
    if (may_pass && attempt(pg, t, request, out)) return;
    out->status = is_refusal(pg) && request->method != POSTGRES_GET ? 422 : 503;
    if (!strcmp(pg->sqlstate, CONFLICT)) out->status = 412;
    buf_append_text(&out->body, pg->error);
    /* A key outside the server's encoding has no version, and no attempt can store that key. */
    if (out->status != 503 && !pg_retire_version(pg, t, request, out) && !is_invalid_value(pg))
        out->status = 503;
    if (out->status == 204) buf_clear(&out->body);
}

/* ---- Notifications ---- */

bool postgres_listen(struct postgres *pg, const struct postgres_table *t)
{
    struct buf sql = {0};

    if (!ensure_connected(pg)) return false;
    buf_printf(&sql, "LISTEN %s", t->channel);
    return pg_run_built(pg, &sql, 0, NULL);
}

bool postgres_take_changes(struct postgres *pg, const struct postgres_table *t, int wait_ms,
                           void (*fn)(void *context, str key), void *context)
{
    struct pollfd socket = {.fd = PQsocket(pg->conn), .events = POLLIN};
    bool is_open = (poll(&socket, 1, wait_ms) >= 0 || errno == EINTR) && PQconsumeInput(pg->conn);

    for (PGnotify *n; (n = PQnotifies(pg->conn)); PQfreemem(n)) {
        const char *space = strchr(n->extra, ' ');
        if (space &&
            !str_equal(str_from(n->extra, (size_t)(space - n->extra)), str_of(t->keyspace)))
            fn(context, str_of(space + 1));
    }
    if (is_open && is_connected(pg)) return true;
    (void)pg_fail(pg, "", "%s", PQerrorMessage(pg->conn));
    disconnect(pg);
    return false;
}
