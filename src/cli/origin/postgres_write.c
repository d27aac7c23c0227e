/* A versioned write to the table: a delete, or a merge by column (baseline.h). */
#include "cli/origin/postgres_internal.h"

#include "base/hex.h"
#include "cli/origin/baseline.h"
#include "model/document/document.h"
#include "model/kv/origin_fields.h"

#include <stdio.h>
#include <stdlib.h>

/* A true condition that restores the database's own time zone and formats in this transaction, for
 * defaults and triggers. The server evaluates the condition after it has parsed the parameters in the
 * cache's formats, and before it computes a row. */
#define IN_DATABASE_FORMATS                                                                        \
    "(SELECT count(set_config(name, NULL, true)) > 0 FROM "                                        \
    "unnest(ARRAY['datestyle', 'timezone', 'bytea_output', 'extra_float_digits']) name)"

struct upsert {
    bool has_row;
    struct digests row, write; /* the locked row, and the request's value */
    struct baseline baseline;
    str set_fields;
    u64 applied;     /* the version of the series' latest write that the table has, or 0 */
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
    while (--row >= 0 && !str_equal(str_of(pg_cell(pg, row, 0)), buf_str(&name))) {
    }
    buf_done(&name);
    return row;
}

/* An identity column of an existing row keeps its value. */
static bool is_writable(const struct postgres *pg, int row, const struct upsert *u)
{
    return pg_cell(pg, row, 2)[0] != 't' && !(u->has_row && pg_cell(pg, row, 3)[0] == 't');
}

/* A field that a client has set counts even if it has the value that the cache had. */
static bool is_written(const struct upsert *u, str column, bool is_listed)
{
    return baseline_write_changes(&u->baseline, column, &u->write) ||
           (is_listed && origin_fields_is_set_after(u->set_fields, column, u->applied));
}

static bool is_assigned(const struct postgres *pg, const struct postgres_table *t, int row,
                        const struct upsert *u)
{
    str column = str_of(pg_cell(pg, row, 0));

    return !str_equal(column, str_of(t->key_name)) && is_writable(pg, row, u) &&
           (!u->has_row || is_written(u, column, u->is_listed[row]));
}

/* A cached row may still have the field of a dropped column. */
static bool skip_unknown_field(struct postgres *pg, str canonical_name, const struct upsert *u)
{
    struct buf name = {0};

    doc_unescape(canonical_name, &name);
    bool is_untouched = !is_written(u, buf_str(&name), true);
    buf_done(&name);
    return is_untouched ||
           pg_fail(pg, INVALID_VALUE, "the table has no column '%.*s'", STR_ARG(canonical_name));
}

static bool add_field(struct postgres *pg, const struct postgres_table *t,
                      const struct doc_item *field, struct upsert *u)
{
    int row = column_named(pg, field->name);
    bool has_nul = false;

    if (row < 0) return skip_unknown_field(pg, field->name, u);
    bool is_key = !strcmp(pg_cell(pg, row, 0), t->key_name);
    if (!is_key && !is_writable(pg, row, u) &&
        baseline_write_changes(&u->baseline, str_of(pg_cell(pg, row, 0)), &u->write))
        return pg_fail(pg, INVALID_VALUE, "the table generates the column %s", pg_cell(pg, row, 1));
    char *text = text_of(field->value, &has_nul);
    bool is_other_key = is_key && (!text || strcmp(text, u->values[0]) != 0);
    u->is_listed[row] = true;
    if (!is_assigned(pg, t, row, u)) {
        mem_free(text);
    } else {
        u->values[u->count++] = text;
        buf_printf(&u->columns, ", %s", pg_cell(pg, row, 1));
        buf_printf(&u->placeholders, ", $%d", u->count);
        buf_printf(&u->assignments, ", %s = $%d", pg_cell(pg, row, 1), u->count);
    }
    if (is_other_key) return pg_fail(pg, INVALID_VALUE, "the field %s is not the key", t->key_name);
    return !has_nul || pg_fail(pg, INVALID_VALUE, "a field has a zero byte");
}

static bool run_insert(struct postgres *pg, const struct postgres_table *t, const struct upsert *u)
{
    struct buf sql = {0};

    if (baseline_has_row(&u->baseline))
        return pg_fail(pg, CONFLICT, "another program has deleted the row");
    buf_printf(&sql, "INSERT INTO %s (%s", t->name, t->key_column);
    buf_append_str(&sql, buf_str(&u->columns));
    buf_append_text(&sql, ") OVERRIDING SYSTEM VALUE SELECT $1");
    buf_append_str(&sql, buf_str(&u->placeholders));
    buf_append_text(&sql, " WHERE " IN_DATABASE_FORMATS);
    return pg_run_built(pg, &sql, u->count, (const char *const *)u->values);
}

/* A column whose field was removed gets its default. */
static bool run_update(struct postgres *pg, const struct postgres_table *t, struct upsert *u)
{
    struct buf sql = {0};
    bool changes_row = false;

    for (int row = 0; row < PQntuples(pg->result); row++) {
        if (!is_assigned(pg, t, row, u)) continue;
        changes_row |= digests_differ(&u->write, &u->row, str_of(pg_cell(pg, row, 0)));
        if (baseline_row_has_changed(&u->baseline, str_of(pg_cell(pg, row, 0)), &u->row))
            return pg_fail(pg, CONFLICT, "another program has changed the column %s",
                           pg_cell(pg, row, 1));
        if (!u->is_listed[row]) buf_printf(&u->assignments, ", %s = DEFAULT", pg_cell(pg, row, 1));
    }
    if (!u->assignments.len) return true;
    buf_consume(&u->assignments, strlen(","));
    buf_printf(&sql, "UPDATE %s SET%.*s WHERE %s = $1 AND " IN_DATABASE_FORMATS, t->name,
               STR_ARG(buf_str(&u->assignments)), t->key_column);
    if (!pg_run_built(pg, &sql, u->count, (const char *const *)u->values)) return false;
    return !changes_row || strcmp(PQcmdTuples(pg->result), "0") != 0 ||
           pg_fail(pg, CONSTRAINT, "a trigger or a row policy has skipped the update");
}

/* A unique index does not cover child tables. */
static bool check_single_row(struct postgres *pg)
{
    return strtol(PQcmdTuples(pg->result), NULL, 10) <= 1 ||
           pg_fail(pg, CONSTRAINT, "several rows have this key");
}

static bool lock_row(struct postgres *pg, const struct postgres_table *t, const char *key,
                     struct upsert *u)
{
    struct buf sql = {0}, row = {0};

    buf_printf(&sql, "SELECT * FROM %s WHERE %s = $1 FOR NO KEY UPDATE", t->name, t->key_column);
    if (!pg_run_built(pg, &sql, 1, &key) || !check_single_row(pg)) return false;
    u->has_row = PQntuples(pg->result);
    if (u->has_row) pg_put_row(pg, t, key, &row);
    u->row = digests_of(buf_str(&row));
    buf_done(&row);
    return true;
}

/* A write without a base replaces whatever the row has. */
static bool load_baseline(struct postgres *pg, const struct postgres_table *t,
                          const struct postgres_request *r, str base, struct upsert *u)
{
    if (!pg_run(pg,
                "SELECT series = $4, digests, version FROM quorate_baselines "
                "WHERE relation = $1 AND key = $2 AND keyspace = $3",
                4, (const char *[]){t->channel, r->key, t->keyspace, r->series}))
        return false;
    bool continues = PQntuples(pg->result) && pg_cell(pg, 0, 0)[0] == 't';
    if (continues || (PQntuples(pg->result) && r->has_base)) {
        size_t len = 0;
        u8 *bytes = PQunescapeBytea((const u8 *)pg_cell(pg, 0, 1), &len);
        if (!bytes) return pg_fail(pg, "", "libpq has no memory");
        u->baseline = baseline_decode(str_from(bytes, len));
        PQfreemem(bytes);
    }
    if (continues) {
        u->applied = strtoull(pg_cell(pg, 0, 2), NULL, 10);
        return true;
    }
    struct digests digests = digests_of(base);
    baseline_begin(&u->baseline, r->has_base ? &digests : &u->row, &u->row);
    digests_done(&digests);
    return true;
}

static bool save_baseline(struct postgres *pg, const struct postgres_table *t,
                          const struct postgres_request *r, const char *series,
                          const struct baseline *baseline)
{
    struct buf bytes = {0}, hex = {0};

    baseline_encode(baseline, &bytes);
    hex_append(&hex, buf_bytes(&bytes), bytes.len);
    buf_append_u8(&hex, 0);
    bool ok = pg_run(pg,
                     "INSERT INTO quorate_baselines VALUES ($1, $2, $3, $4, $5, decode($6, 'hex')) "
                     "ON CONFLICT (relation, key, keyspace) "
                     "DO UPDATE SET series = EXCLUDED.series, version = EXCLUDED.version, "
                     "digests = EXCLUDED.digests",
                     6,
                     (const char *[]){t->channel, r->key, t->keyspace, series, r->version,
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
    bool ok = pg_run(pg, columns_sql, 1, (const char *[]){t->name});

    u->values = mem_zalloc_array(doc_count_items(object, NULL) + 1, sizeof(char *));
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

    if (!pg_run(pg, SET_CACHE_FORMATS, 0, NULL) || !pg_run_on_row(pg, t, "SELECT *", r->key))
        return false;
    if (!PQntuples(pg->result))
        return pg_fail(pg, INVALID_VALUE, "the table spells this key differently");
    pg_put_row(pg, t, r->key, &stored);
    bool is_same = doc_equal(buf_str(&stored), object, &meter);
    struct digests after = digests_of(buf_str(&stored));
    baseline_advance(&u->baseline, &u->write, &u->row, &after);
    digests_done(&after);
    buf_done(&stored);
    return save_baseline(pg, t, r, r->series, &u->baseline) &&
           (is_same ||
            pg_run(pg, "SELECT pg_notify($1, ' ' || $2)", 2, (const char *[]){t->channel, r->key}));
}

static bool parse_object(struct postgres *pg, str text, struct buf *out)
{
    struct doc_meter meter = {.limit = UINT64_MAX};
    struct doc_problem problem;
    u32 depth;

    return (!doc_parse(text, &meter, out, &depth, &problem) &&
            doc_type_of(buf_str(out)) == DOC_OBJECT) ||
           pg_fail(pg, INVALID_VALUE, "the body is not a JSON object in UTF-8");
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

/* The repeat of a write that the table has succeeds. After a 412 the node would send the write again
 * with a higher version, and undo what other programs have done since. */
static bool answer_old_version(struct postgres *pg, const struct postgres_table *t,
                               const struct postgres_request *r, struct postgres_response *out)
{
    if (!pg_run(pg,
                "SELECT max(version), EXISTS (SELECT FROM quorate_baselines "
                "WHERE relation = $1 AND key = $2 AND keyspace = $3 AND version = $4) "
                "FROM quorate_versions WHERE relation = $1 AND key = $2",
                4, (const char *[]){t->channel, r->key, t->keyspace, r->version}))
        return false;
    out->status = pg_cell(pg, 0, 1)[0] == 't' ? 204 : 412;
    if (out->status == 412)
        (void)snprintf(out->version, sizeof out->version, "%s", pg_cell(pg, 0, 0));
    return true;
}

/* The row of the version stays locked until the transaction ends, which orders a key's writes. */
static const char raise_version_sql[] =
    "INSERT INTO quorate_versions AS v VALUES ($1, $2, $3) ON CONFLICT (relation, key) "
    "DO UPDATE SET version = EXCLUDED.version WHERE v.version < EXCLUDED.version RETURNING 1";

/* Deferred triggers run at the commit. */
static bool commit(struct postgres *pg)
{
    return pg_run(pg, "SELECT " IN_DATABASE_FORMATS "; COMMIT", 0, NULL);
}

static bool run_delete(struct postgres *pg, const struct postgres_table *t, const char *key)
{
    struct buf sql = {0};

    buf_printf(&sql, "DELETE FROM %s WHERE %s = $1 AND " IN_DATABASE_FORMATS, t->name,
               t->key_column);
    return pg_run_built(pg, &sql, 1, &key) && check_single_row(pg) &&
           pg_run(pg, SET_CACHE_FORMATS, 0, NULL) && pg_run_on_row(pg, t, "SELECT", key) &&
           (!PQntuples(pg->result) ||
            pg_fail(pg, CONSTRAINT, "a trigger or a row policy has skipped the delete"));
}

static bool delete_row(struct postgres *pg, const struct postgres_table *t,
                       const struct postgres_request *r)
{
    if (!pg_run_on_row(pg, t, "SELECT", r->key)) return pg_is_impossible_key(pg, t, r->key);
    if (PQntuples(pg->result) && !run_delete(pg, t, r->key)) return false;
    return save_baseline(pg, t, r, "0", &(struct baseline){0}) && commit(pg);
}

bool pg_retire_version(struct postgres *pg, const struct postgres_table *t,
                       const struct postgres_request *r, struct postgres_response *out)
{
    return pg_run(pg, raise_version_sql, 3, (const char *[]){t->channel, r->key, r->version}) &&
           (PQntuples(pg->result) || answer_old_version(pg, t, r, out));
}

bool pg_write_row(struct postgres *pg, const struct postgres_table *t,
                  const struct postgres_request *r, struct postgres_response *out)
{
    const char *const values[] = {t->channel, r->key, r->version};

    if (!pg_run(pg, "BEGIN ISOLATION LEVEL READ COMMITTED", 0, NULL) ||
        (t->is_pooled && !pg_run(pg, SET_TIMEOUTS("LOCAL") SET_CACHE_FORMATS, 0, NULL)) ||
        !pg_run(pg, raise_version_sql, 3, values))
        return false;
    if (!PQntuples(pg->result)) return answer_old_version(pg, t, r, out);
    out->status = 204;
    if (!pg_run(pg,
                "SELECT set_config('quorate.writing', $1 || ':' || $2, true), "
                "set_config('quorate.writer', $3, true)",
                3, (const char *[]){t->channel, r->key, t->keyspace}))
        return false;
    if (r->method == POSTGRES_DELETE) return delete_row(pg, t, r);
    return patch(pg, t, r) && commit(pg);
}
