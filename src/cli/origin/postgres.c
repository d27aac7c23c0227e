/* See postgres.h. Values reach the server only as parameters, and names only as the server has
 * quoted them. */
#include "cli/origin/postgres.h"

#include "base/hex.h"
#include "cli/origin/baseline.h"
#include "model/document/document.h"

#include <errno.h>
#include <poll.h>
#include <postgresql/libpq-fe.h>
#include <stdarg.h>
#include <stdio.h>

#define INVALID_VALUE "22" /* classes of SQLSTATE */
#define CONSTRAINT    "23"
#define DUPLICATE     "23505"
#define BEYOND_LIMIT  "54"
#define RAISED        "P0001"
#define CONFLICT      "QCONF" /* not PostgreSQL's */

struct postgres {
    PGconn *conn;
    PGresult *result; /* of the latest statement */
    char error[POSTGRES_ERROR_BYTES], sqlstate[6];
};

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

static bool fail(struct postgres *pg, const char *sqlstate, const char *format, ...)
    PRINTF_LIKE(3, 4);
static bool fail(struct postgres *pg, const char *sqlstate, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(pg->error, sizeof pg->error, format, args);
    va_end(args);
    pg->error[strcspn(pg->error, "\n")] = 0;
    (void)snprintf(pg->sqlstate, sizeof pg->sqlstate, "%s", sqlstate);
    return false;
}

static bool run(struct postgres *pg, const char *sql, int count, const char *const *values)
{
    PQclear(pg->result);
    pg->result = count ? PQexecParams(pg->conn, sql, count, NULL, values, NULL, NULL, 0)
                       : PQexec(pg->conn, sql);
    ExecStatusType status = PQresultStatus(pg->result);
    if (status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK) return true;
    const char *sqlstate = PQresultErrorField(pg->result, PG_DIAG_SQLSTATE);
    const char *message = PQresultErrorField(pg->result, PG_DIAG_MESSAGE_PRIMARY);
    return fail(pg, sqlstate ? sqlstate : "", "%s", message ? message : PQerrorMessage(pg->conn));
}

/* Runs and frees a statement that was built in a buffer. */
static bool run_built(struct postgres *pg, struct buf *sql, int count, const char *const *values)
{
    buf_append_u8(sql, 0);
    bool ok = run(pg, (const char *)buf_bytes(sql), count, values);
    buf_done(sql);
    return ok;
}

static const char *cell(const struct postgres *pg, int row, int column)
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
    if (!is_connected(pg)) return fail(pg, "", "%s", PQerrorMessage(pg->conn));
    return run(pg,
               "SET statement_timeout = '60s'; SET client_min_messages = warning; "
               "SET datestyle = 'ISO'; SET timezone = 'UTC'; SET bytea_output = 'hex'",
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
 * The function spells dates, times and bytes as the adapter's session does. It must not
 * fail the application's writes after a change of the table. Adapters may start together. */
static const char install_sql[] =
    "SELECT pg_advisory_xact_lock(hashtext('quorate_versions'));"
    "CREATE TABLE IF NOT EXISTS quorate_versions (relation text, key text, "
    "  version numeric(20) NOT NULL, PRIMARY KEY (relation, key));"
    "CREATE TABLE IF NOT EXISTS quorate_baselines (relation text, key text, keyspace text, "
    "  series numeric(20) NOT NULL, digests bytea NOT NULL, PRIMARY KEY (relation, key, keyspace));"
    "CREATE OR REPLACE FUNCTION quorate_notify() RETURNS trigger LANGUAGE plpgsql "
    "SET datestyle = 'ISO' SET timezone = 'UTC' SET bytea_output = 'hex' AS $$ "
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
    if (!run(pg,
             "SELECT FROM pg_trigger WHERE tgrelid = $1::regclass AND tgname = $2 "
             "AND tgenabled <> 'D'",
             2, (const char *[]){t->name, t->channel}))
        return false;
    return PQntuples(pg->result) ||
           fail(pg, "", "table %s has no enabled trigger %s; start once without install=no",
                t->name, t->channel);
}

bool postgres_open_table(struct postgres *pg, const char *name, const char *key,
                         const char *keyspace, bool installs, struct postgres_table *out)
{
    struct buf sql = {0};

    *out = (struct postgres_table){0};
    if (!ensure_connected(pg) || !run(pg, find_table_sql, 2, (const char *[]){name, key}))
        return false;
    if (!PQntuples(pg->result))
        return fail(pg, "", "table %s has no column %s with a unique index of its own", name, key);
    *out = (struct postgres_table){.name = mem_strdup(cell(pg, 0, 0)),
                                   .key_column = mem_strdup(cell(pg, 0, 1)),
                                   .key_name = mem_strdup(key),
                                   .channel = mem_strdup(cell(pg, 0, 2)),
                                   .keyspace = keyspace};
    if (!installs) return check_trigger(pg, out);
    buf_printf(&sql,
               "%s CREATE OR REPLACE TRIGGER %s AFTER INSERT OR UPDATE OR DELETE ON %s "
               "FOR EACH ROW EXECUTE FUNCTION quorate_notify(%s, %s)",
               install_sql, out->channel, out->name, out->channel, out->key_column);
    return run_built(pg, &sql, 0, NULL);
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
static void put_row(const struct postgres *pg, const struct postgres_table *t, const char *key,
                    struct buf *out)
{
    buf_append_u8(out, '{');
    for (int column = 0, count = 0; column < PQnfields(pg->result); column++) {
        if (PQgetisnull(pg->result, 0, column)) continue;
        if (count++) buf_append_u8(out, ',');
        const char *name = PQfname(pg->result, column);
        doc_put_string(str_of(name), out);
        buf_append_u8(out, ':');
        doc_put_string(str_of(strcmp(name, t->key_name) ? cell(pg, 0, column) : key), out);
    }
    buf_append_u8(out, '}');
}

/* A row has one key, the text that its notifications carry. So 007 does not find the number 7. */
static bool run_on_row(struct postgres *pg, const struct postgres_table *t, const char *verb,
                       const char *key)
{
    struct buf sql = {0};

    buf_printf(&sql, "%s FROM %s WHERE %s = $1 AND %s::text = $2", verb, t->name, t->key_column,
               t->key_column);
    return run_built(pg, &sql, 2, (const char *[]){key, key});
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
static bool is_impossible_key(struct postgres *pg, const struct postgres_table *t, const char *key)
{
    struct buf sql = {0};

    if (!is_invalid_value(pg)) return false;
    roll_back(pg);
    buf_printf(&sql, "SELECT FROM %s WHERE %s = $1 LIMIT 0", t->name, t->key_column);
    return !run_built(pg, &sql, 1, &key) && is_invalid_value(pg);
}

static bool get(struct postgres *pg, const struct postgres_table *t, const char *key,
                struct postgres_response *out)
{
    out->status = 404;
    if (!run_on_row(pg, t, "SELECT *", key)) return is_impossible_key(pg, t, key);
    if (!PQntuples(pg->result)) return true;
    out->status = 200;
    put_row(pg, t, key, &out->body);
    return true;
}

/* ---- Writes ---- */

struct upsert {
    bool has_row;
    struct digests row, write; /* the locked row, and the request's value */
    struct baseline baseline;
    str set_fields;
    bool *is_listed; /* owned: for each row of columns_sql, whether the object has that column */
    struct buf columns, placeholders; /* of an INSERT; each after a comma */
    struct buf assignments;           /* of an UPDATE; likewise */
    char **values;                    /* owned; the first is the key */
    int count;
};

/* The text of a JSON value, owned. NULL: the value is null. */
static char *text_of(str value, bool *has_nul)
{
    struct buf text = {0};

    if (doc_type_of(value) == DOC_NULL) return NULL;
    if (doc_type_of(value) == DOC_STRING)
        doc_unescape(doc_inside(value), &text);
    else
        buf_append_str(&text, value);
    buf_append_u8(&text, 0);
    char *copy = mem_strdup((const char *)buf_bytes(&text));
    *has_nul |= strlen(copy) != text.len - 1;
    buf_done(&text);
    return copy;
}

static const char columns_sql[] =
    "SELECT attname, quote_ident(attname), attgenerated <> '', attidentity <> '' FROM pg_attribute "
    "WHERE attrelid = $1::regclass AND attnum > 0 AND NOT attisdropped";

static int column_named(const struct postgres *pg, str canonical_name)
{
    struct buf name = {0};
    int row = PQntuples(pg->result);

    doc_unescape(canonical_name, &name);
    while (--row >= 0 && !str_equal(str_of(cell(pg, row, 0)), buf_str(&name))) {
    }
    buf_done(&name);
    return row;
}

/* An identity column of an existing row keeps its value. */
static bool is_writable(const struct postgres *pg, int row, const struct upsert *u)
{
    return cell(pg, row, 2)[0] != 't' && !(u->has_row && cell(pg, row, 3)[0] == 't');
}

static bool is_set(const struct upsert *u, str column)
{
    struct buf hex = {0};
    bool is_listed = str_equal(u->set_fields, STR("*"));

    hex_append(&hex, column.at, column.len);
    for (str rest = u->set_fields; rest.len && !is_listed;)
        is_listed = str_equal(str_next_word(&rest), buf_str(&hex));
    buf_done(&hex);
    return is_listed;
}

/* A field that a client has set counts even if it has the value that the cache had. */
static bool is_assigned(const struct postgres *pg, const struct postgres_table *t, int row,
                        const struct upsert *u)
{
    str column = str_of(cell(pg, row, 0));

    return !str_equal(column, str_of(t->key_name)) && is_writable(pg, row, u) &&
           (!u->has_row || baseline_write_changes(&u->baseline, column, &u->write) ||
            (u->is_listed[row] && is_set(u, column)));
}

static bool add_field(struct postgres *pg, const struct postgres_table *t,
                      const struct doc_item *field, struct upsert *u)
{
    int row = column_named(pg, field->name);
    bool has_nul = false;

    if (row < 0)
        return fail(pg, INVALID_VALUE, "the table has no column '%.*s'", STR_ARG(field->name));
    char *text = text_of(field->value, &has_nul);
    bool is_key = !strcmp(cell(pg, row, 0), t->key_name);
    bool is_other_key = is_key && (!text || strcmp(text, u->values[0]) != 0);
    u->is_listed[row] = true;
    if (!is_assigned(pg, t, row, u)) {
        mem_free(text);
    } else {
        u->values[u->count++] = text;
        buf_printf(&u->columns, ", %s", cell(pg, row, 1));
        buf_printf(&u->placeholders, ", $%d", u->count);
        buf_printf(&u->assignments, ", %s = $%d", cell(pg, row, 1), u->count);
    }
    if (is_other_key) return fail(pg, INVALID_VALUE, "the field %s is not the key", t->key_name);
    return !has_nul || fail(pg, INVALID_VALUE, "a field has a zero byte");
}

static bool run_insert(struct postgres *pg, const struct postgres_table *t, const struct upsert *u)
{
    struct buf sql = {0};

    if (baseline_has_row(&u->baseline))
        return fail(pg, CONFLICT, "another program has deleted the row");
    buf_printf(&sql, "INSERT INTO %s (%s", t->name, t->key_column);
    buf_append_str(&sql, buf_str(&u->columns));
    buf_append_text(&sql, ") OVERRIDING SYSTEM VALUE VALUES ($1");
    buf_append_str(&sql, buf_str(&u->placeholders));
    buf_append_u8(&sql, ')');
    return run_built(pg, &sql, u->count, (const char *const *)u->values);
}

/* A column whose field was removed gets its default. */
static bool run_update(struct postgres *pg, const struct postgres_table *t, struct upsert *u)
{
    struct buf sql = {0};

    for (int row = 0; row < PQntuples(pg->result); row++) {
        if (!is_assigned(pg, t, row, u)) continue;
        if (baseline_row_has_changed(&u->baseline, str_of(cell(pg, row, 0)), &u->row))
            return fail(pg, CONFLICT, "another program has changed the column %s",
                        cell(pg, row, 1));
        if (!u->is_listed[row]) buf_printf(&u->assignments, ", %s = DEFAULT", cell(pg, row, 1));
    }
    if (!u->assignments.len) return true;
    buf_consume(&u->assignments, strlen(","));
    buf_printf(&sql, "UPDATE %s SET%.*s WHERE %s = $1", t->name, STR_ARG(buf_str(&u->assignments)),
               t->key_column);
    return run_built(pg, &sql, u->count, (const char *const *)u->values);
}

static bool lock_row(struct postgres *pg, const struct postgres_table *t, const char *key,
                     struct upsert *u)
{
    struct buf sql = {0}, row = {0};

    buf_printf(&sql, "SELECT * FROM %s WHERE %s = $1 FOR NO KEY UPDATE", t->name, t->key_column);
    if (!run_built(pg, &sql, 1, &key)) return false;
    u->has_row = PQntuples(pg->result);
    if (u->has_row) put_row(pg, t, key, &row);
    u->row = digests_of(buf_str(&row));
    buf_done(&row);
    return true;
}

/* A write without a base replaces whatever the row has. */
static bool load_baseline(struct postgres *pg, const struct postgres_table *t,
                          const struct postgres_request *r, str base, struct upsert *u)
{
    if (!run(pg,
             "SELECT series = $4, digests FROM quorate_baselines "
             "WHERE relation = $1 AND key = $2 AND keyspace = $3",
             4, (const char *[]){t->channel, r->key, t->keyspace, r->series}))
        return false;
    bool continues = PQntuples(pg->result) && cell(pg, 0, 0)[0] == 't';
    if (continues || (PQntuples(pg->result) && r->has_base)) {
        size_t len = 0;
        u8 *bytes = PQunescapeBytea((const u8 *)cell(pg, 0, 1), &len);
        if (!bytes) return fail(pg, "", "libpq has no memory");
        u->baseline = baseline_decode(str_from(bytes, len));
        PQfreemem(bytes);
    }
    if (continues) return true;
    struct digests digests = digests_of(base);
    baseline_begin(&u->baseline, r->has_base ? &digests : &u->row, &u->row);
    digests_done(&digests);
    return true;
}

static bool save_baseline(struct postgres *pg, const struct postgres_table *t,
                          const struct postgres_request *r, const struct baseline *baseline)
{
    struct buf bytes = {0}, hex = {0};

    baseline_encode(baseline, &bytes);
    hex_append(&hex, buf_bytes(&bytes), bytes.len);
    buf_append_u8(&hex, 0);
    bool ok = run(pg,
                  "INSERT INTO quorate_baselines VALUES ($1, $2, $3, $4, decode($5, 'hex')) "
                  "ON CONFLICT (relation, key, keyspace) "
                  "DO UPDATE SET series = EXCLUDED.series, digests = EXCLUDED.digests",
                  5,
                  (const char *[]){t->channel, r->key, t->keyspace, r->series,
                                   (const char *)buf_bytes(&hex)});
    buf_done(&bytes);
    buf_done(&hex);
    return ok;
}

/* INSERT ... ON CONFLICT DO UPDATE would run the table's insert triggers for each update. */
static bool upsert(struct postgres *pg, const struct postgres_table *t, const char *key, str object,
                   struct upsert *u)
{
    struct doc_items fields = doc_items_of(object);
    bool ok = run(pg, columns_sql, 1, (const char *[]){t->name});

    u->values = mem_zalloc_array(doc_count_items(object) + 1, sizeof(char *));
    u->is_listed = mem_zalloc_array((size_t)PQntuples(pg->result) + 1, sizeof *u->is_listed);
    u->values[u->count++] = mem_strdup(key);
    for (struct doc_item field; ok && doc_next_item(&fields, &field);)
        ok = add_field(pg, t, &field, u);
    return ok && (u->has_row ? run_update(pg, t, u) : run_insert(pg, t, u));
}

static void upsert_done(struct upsert *u)
{
    while (u->count) mem_free(u->values[--u->count]);
    mem_free((void *)u->values);
    mem_free(u->is_listed);
    digests_done(&u->row);
    digests_done(&u->write);
    baseline_done(&u->baseline);
    buf_done(&u->columns);
    buf_done(&u->placeholders);
    buf_done(&u->assignments);
}

/* Other programs, defaults, triggers and types can make the stored row differ from the object. The
 * cache then has to load it again. */
static bool finish_upsert(struct postgres *pg, const struct postgres_table *t,
                          const struct postgres_request *r, str object, struct upsert *u)
{
    struct doc_meter meter = {.limit = UINT64_MAX};
    struct buf stored = {0};

    if (!run_on_row(pg, t, "SELECT *", r->key)) return false;
    if (!PQntuples(pg->result))
        return fail(pg, INVALID_VALUE, "the table spells this key differently");
    put_row(pg, t, r->key, &stored);
    bool is_same = doc_equal(buf_str(&stored), object, &meter);
    struct digests after = digests_of(buf_str(&stored));
    baseline_advance(&u->baseline, &u->write, &u->row, &after);
    digests_done(&after);
    buf_done(&stored);
    return save_baseline(pg, t, r, &u->baseline) &&
           (is_same ||
            run(pg, "SELECT pg_notify($1, ' ' || $2)", 2, (const char *[]){t->channel, r->key}));
}

static bool parse_object(struct postgres *pg, str text, struct buf *out)
{
    struct doc_meter meter = {.limit = UINT64_MAX};
    struct doc_problem problem;
    u32 depth;

    return (!doc_parse(text, &meter, out, &depth, &problem) &&
            doc_type_of(buf_str(out)) == DOC_OBJECT) ||
           fail(pg, INVALID_VALUE, "the body is not a JSON object in UTF-8");
}

static bool patch(struct postgres *pg, const struct postgres_table *t,
                  const struct postgres_request *r)
{
    struct buf base = {0}, object = {0};
    bool ok = parse_object(pg, r->value, &object) &&
              (!r->base.len || parse_object(pg, r->base, &base));
    struct upsert u = {.write = digests_of(ok ? buf_str(&object) : STR("")),
                       .set_fields = r->set_fields};

    ok = ok && lock_row(pg, t, r->key, &u) && load_baseline(pg, t, r, buf_str(&base), &u) &&
         upsert(pg, t, r->key, buf_str(&object), &u) &&
         finish_upsert(pg, t, r, buf_str(&object), &u);
    upsert_done(&u);
    buf_done(&base);
    buf_done(&object);
    return ok;
}

static bool delete_baseline(struct postgres *pg, const struct postgres_table *t, const char *key)
{
    return run(pg,
               "DELETE FROM quorate_baselines WHERE relation = $1 AND key = $2 AND keyspace = $3",
               3, (const char *[]){t->channel, key, t->keyspace});
}

/* The row of the version stays locked until the transaction ends, which orders a key's writes. */
static const char raise_version_sql[] =
    "INSERT INTO quorate_versions AS v VALUES ($1, $2, $3) ON CONFLICT (relation, key) "
    "DO UPDATE SET version = EXCLUDED.version WHERE v.version < EXCLUDED.version RETURNING 1";

static bool write_row(struct postgres *pg, const struct postgres_table *t,
                      const struct postgres_request *r, struct postgres_response *out)
{
    const char *const values[] = {t->channel, r->key, r->version};

    if (!run(pg, "BEGIN ISOLATION LEVEL READ COMMITTED", 0, NULL) ||
        !run(pg, raise_version_sql, 3, values))
        return false;
    if (!PQntuples(pg->result)) {
        if (!run(pg, "SELECT max(version) FROM quorate_versions WHERE relation = $1 AND key = $2",
                 2, values))
            return false;
        out->status = 412;
        (void)snprintf(out->version, sizeof out->version, "%s", cell(pg, 0, 0));
        return true;
    }
    out->status = 204;
    if (!run(pg,
             "SELECT set_config('quorate.writing', $1 || ':' || $2, true), "
             "set_config('quorate.writer', $3, true)",
             3, (const char *[]){t->channel, r->key, t->keyspace}))
        return false;
    if (r->method == POSTGRES_DELETE && !run_on_row(pg, t, "DELETE", r->key))
        return is_impossible_key(pg, t, r->key);
    return (r->method == POSTGRES_DELETE ? delete_baseline(pg, t, r->key) : patch(pg, t, r)) &&
           run(pg, "COMMIT", 0, NULL);
}

static bool attempt(struct postgres *pg, const struct postgres_table *t,
                    const struct postgres_request *r, struct postgres_response *out)
{
    bool ok = ensure_connected(pg) &&
              (r->method == POSTGRES_GET ? get(pg, t, r->key, out) : write_row(pg, t, r, out));

    roll_back(pg);
    return ok;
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
    bool is_refusal = is_invalid_value(pg) || str_begins(str_of(pg->sqlstate), STR(CONSTRAINT)) ||
                      str_begins(str_of(pg->sqlstate), STR(BEYOND_LIMIT)) ||
                      !strcmp(pg->sqlstate, RAISED);
    out->status = is_refusal && request->method != POSTGRES_GET ? 422 : 503;
    if (!strcmp(pg->sqlstate, CONFLICT)) out->status = 412;
    buf_append_text(&out->body, pg->error);
}

/* ---- Notifications ---- */

bool postgres_listen(struct postgres *pg, const struct postgres_table *t)
{
    struct buf sql = {0};

    if (!ensure_connected(pg)) return false;
    buf_printf(&sql, "LISTEN %s", t->channel);
    return run_built(pg, &sql, 0, NULL);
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
    (void)fail(pg, "", "%s", PQerrorMessage(pg->conn));
    disconnect(pg);
    return false;
}
