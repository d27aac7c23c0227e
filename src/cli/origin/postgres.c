/* See postgres.h. Values reach the server only as parameters, and names only as the server has
 * quoted them. */
#include "cli/origin/postgres_internal.h"

#include "model/document/document.h"

#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { PROBE_MS = 5000, RELAY_ROUNDS_MAX = 100 };

/* ---- Statements ---- */

struct postgres *postgres_new(void) { return mem_zalloc(sizeof(struct postgres)); }

static void disconnect(struct postgres *pg)
{
    PQclear(pg->result);
    PQfinish(pg->conn);
    pg->result = NULL;
    pg->conn = NULL;
    pg->needs_no_relay = false;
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

/* The keepalives end a connection whose server has vanished within half a minute. A standby can neither
 * write nor listen. The application name differs from that of release 8547c5c2 (postgres_install.c). */
static bool connect_to_primary(struct postgres *pg)
{
    static const char *const names[] = {
        "fallback_application_name", "client_encoding",      "connect_timeout",
        "keepalives_idle",           "keepalives_interval",  "keepalives_count",
        "tcp_user_timeout",          "target_session_attrs", NULL};
    const char *wanted = getenv("PGTARGETSESSIONATTRS");
    const char *target = wanted && !strcmp(wanted, "read-write") ? wanted : "primary";
    const char *const values[] = {"quorate origin", "UTF8", "10", "10", "5", "3",
                                  "30000",          target, NULL};

    disconnect(pg);
    pg->conn = PQconnectdbParams(names, values, 0);
    return is_connected(pg) || pg_fail(pg, "", "%s", PQerrorMessage(pg->conn));
}

/* The TCP timeout frees a frozen adapter's place in the notification queue. */
static const char session_sql[] =
    SET_TIMEOUTS("SESSION") "SET tcp_user_timeout = '5min'; SET client_min_messages = warning; "
                            "SELECT " CACHE_FORMATS(false);

bool pg_ensure_connected(struct postgres *pg, const struct postgres_table *t)
{
    if (is_connected(pg)) return true;
    if (connect_to_primary(pg) && (t->is_pooled || pg_run(pg, session_sql, 0, NULL))) return true;
    disconnect(pg);
    return false;
}

/* ---- Connection poolers ---- */

static bool receives_notification(const struct postgres *pg)
{
    PGnotify *n = NULL;

    while (!n && postgres_has_input(pg, PROBE_MS) && PQconsumeInput(pg->conn))
        n = PQnotifies(pg->conn);
    bool is_received = n != NULL;
    PQfreemem(n);
    return is_received;
}

/* A pooler announces a process id of its own. An idle client of a pooler gets a notification only if the
 * client keeps its session. The check sets nothing, because the application may get the same session. */
static bool detect_pooling(struct postgres *pg, bool *is_pooled)
{
    if (!connect_to_primary(pg) || !pg_run(pg, "SELECT pg_backend_pid()", 0, NULL)) return false;
    if (strtol(pg_cell(pg, 0, 0), NULL, 10) == PQbackendPID(pg->conn)) return true;
    if (!pg_run(pg, "LISTEN quorate_probe", 0, NULL)) return false;

    struct postgres sender = {0};
    bool is_sent = connect_to_primary(&sender) && pg_run(&sender, "NOTIFY quorate_probe", 0, NULL);
    disconnect(&sender);
    *is_pooled = is_sent && !receives_notification(pg);
    if (!pg_run(pg, "UNLISTEN quorate_probe", 0, NULL)) return false;
    return is_sent || pg_fail(pg, "", "%s", sender.error);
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
    "AND i.indisvalid AND i.indpred IS NULL)";

bool postgres_open_table(struct postgres *pg, const char *name, const char *key,
                         const char *keyspace, bool installs, struct postgres_table *out)
{
    *out = (struct postgres_table){0};
    if (!detect_pooling(pg, &out->is_pooled)) return false;
    disconnect(pg);
    if (!pg_ensure_connected(pg, out) ||
        !pg_run(pg, find_table_sql, 2, (const char *[]){name, key}))
        return false;
    if (!PQntuples(pg->result))
        return pg_fail(pg, "", "table %s has no column %s with a unique index of its own", name,
                       key);
    *out = (struct postgres_table){.name = mem_strdup(pg_cell(pg, 0, 0)),
                                   .key_column = mem_strdup(pg_cell(pg, 0, 1)),
                                   .key_name = mem_strdup(key),
                                   .channel = mem_strdup(pg_cell(pg, 0, 2)),
                                   .keyspace = keyspace,
                                   .installs = installs,
                                   .is_pooled = out->is_pooled};
    return pg_install(pg, out);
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
    if (t->is_pooled) buf_append_text(&sql, " AND " CACHE_FORMATS(true));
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
    bool ok = pg_ensure_connected(pg, t) &&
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

/* An installation of an earlier release has no outbox, and may get one at any time. */
static const char find_relay_sql[] =
    "SELECT r.oid::regproc FROM pg_trigger JOIN pg_proc n ON n.oid = tgfoid "
    "JOIN pg_proc r ON r.pronamespace = n.pronamespace AND r.proname = 'quorate_relay' "
    "WHERE tgrelid = to_regclass($1) AND tgname = $2 AND r.prosecdef AND r.pronargs = 0";

bool postgres_relay(struct postgres *pg, const struct postgres_table *t)
{
    struct buf sql = {0};

    if (!pg_ensure_connected(pg, t)) return false;
    if (pg->needs_no_relay) return true;
    if (!pg_run(pg, "SHOW max_prepared_transactions", 0, NULL)) return false;
    pg->needs_no_relay = !strcmp(pg_cell(pg, 0, 0), "0");
    if (!pg_run(pg, find_relay_sql, 2, (const char *[]){t->name, t->channel})) return false;
    if (!PQntuples(pg->result)) return true;
    buf_printf(&sql, "SET TRANSACTION ISOLATION LEVEL READ COMMITTED, READ WRITE; SELECT %s()",
               pg_cell(pg, 0, 0));
    buf_append_u8(&sql, 0);
    bool ok = true;
    for (u32 round = 0; round < RELAY_ROUNDS_MAX; round++) {
        ok = pg_run(pg, (const char *)buf_bytes(&sql), 0, NULL);
        if (!ok || pg_cell(pg, 0, 0)[0] != 't') break;
    }
    buf_done(&sql);
    return ok;
}

/* The statement differs from that of release 8547c5c2 (postgres_install.c). */
bool postgres_listen(struct postgres *pg, const struct postgres_table *t)
{
    struct buf sql = {0};

    if (!pg_ensure_connected(pg, t)) return false;
    if (t->is_pooled) return true;
    buf_printf(&sql, "SET idle_session_timeout = 0; LISTEN %s", t->channel);
    return pg_run_built(pg, &sql, 0, NULL);
}

bool postgres_has_input(const struct postgres *pg, int wait_ms)
{
    struct pollfd socket = {.fd = PQsocket(pg->conn), .events = POLLIN};

    return poll(&socket, 1, wait_ms) > 0;
}

bool postgres_take_changes(struct postgres *pg, const struct postgres_table *t,
                           void (*fn)(void *context, str key), void *context)
{
    bool is_open = PQconsumeInput(pg->conn);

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
