#include "cli/sql/catalog.h"

#include "cli/sql/key_tables.h"

/* ---- Definitions ---- */

static bool is_absent(struct resp_reply reply)
{
    return resp_reply_is_error(reply, "Unknown index") ||
           resp_reply_is_error(reply, "ERR an index needs");
}

static struct sql_index *decode_info(struct resp_reply r, str table_name)
{
    struct problem error = {0};
    struct buf definition = {0};
    str name = table_name;
    bool has_invalid = false;

    for (u64 pairs = resp_reply_array(&r) / 2; pairs; pairs--) {
        str member = resp_reply_string(&r);
        if (str_equal(member, STR("index_name"))) {
            name = resp_reply_string(&r);
        } else if (str_equal(member, STR("hash_indexing_failures"))) {
            has_invalid = resp_reply_integer(&r) != 0;
        } else if (str_equal(member, STR("definition"))) {
            for (u64 left = resp_reply_array(&r); left; left--)
                words_encode((str[]){resp_reply_string(&r)}, 1, &definition);
        } else {
            resp_reply_skip(&r);
        }
    }
    struct search_schema *schema = r.is_bad ? NULL
                                            : search_schema_new(buf_str(&definition), &error);
    buf_done(&definition);
    if (!schema) return NULL;
    struct sql_index *x = sql_index_new(table_name, name, schema);
    x->has_invalid = has_invalid;
    return x;
}

/* NULL: there is no such index, or the client has an error. */
static struct sql_index *load_index(struct sql_client *client, str table_name, str name)
{
    struct sql_batch batch = {0};
    struct sql_index *x = NULL;

    sql_batch_begin(&batch, "FT.INFO");
    sql_batch_add(&batch, name);
    if (sql_client_call(client, &batch) && !is_absent(sql_batch_reply(&batch, 0))) {
        x = decode_info(sql_batch_reply(&batch, 0), table_name);
        if (!x) sql_client_reject(client, sql_batch_reply(&batch, 0));
    }
    sql_batch_done(&batch);
    return x;
}

/* Leaves *names at the first of *count names. A keyspace that cannot have indexes has none. */
static bool list_indexes(struct sql_client *client, struct sql_batch *batch,
                         struct resp_reply *names, u64 *count)
{
    *count = 0;
    sql_batch_begin(batch, "FT._LIST");
    if (!sql_client_call(client, batch)) return false;
    *names = sql_batch_reply(batch, 0);
    if (resp_reply_is_error(*names, "ERR ")) return true;
    *count = resp_reply_array(names);
    return !names->is_bad || sql_client_reject(client, sql_batch_reply(batch, 0));
}

struct sql_index *sql_catalog_find(struct sql_client *client, str table_name)
{
    struct sql_batch batch = {0};
    struct resp_reply names = {0};
    str name = table_name;
    u64 count, matches = 0;
    bool ok = list_indexes(client, &batch, &names, &count);

    for (; count; count--) {
        str listed = resp_reply_string(&names);
        if (!str_equal_word(listed, table_name)) continue;
        name = listed;
        matches++;
    }
    if (matches > 1)
        ok = problem_set_code(
            client->error, "SQL",
            "the names of several indexes differ from %.*s only in case; use an alias",
            SHOWN(table_name));
    struct sql_index *x = ok ? load_index(client, table_name, name) : NULL;
    sql_batch_done(&batch);
    return x;
}

bool sql_catalog_confirm(struct sql_client *client, const struct sql_index *x)
{
    struct sql_index *now = load_index(client, x->name, x->name);
    bool is_same = now && str_equal(now->schema->definition, x->schema->definition);

    sql_index_free(now);
    return is_same ||
           problem_set_code(client->error, "CHANGED",
                            "the index %.*s was changed during the statement; run it again",
                            SHOWN(x->name));
}

/* ---- The table `columns` ---- */

enum { TABLE_NAME, POSITION, NAME, TYPE, HIDDEN };

static const struct sql_column columns[] = {
    [TABLE_NAME] = {"table_name", "TEXT", SQL_PRIMARY, 0},
    [POSITION] = {"position", "INTEGER", SQL_PRIMARY, 0},
    [NAME] = {"name", "TEXT", 0, 0},
    [TYPE] = {"type", "TEXT", 0, 0},
    [HIDDEN] = {"hidden", "INTEGER", 0, 0},
};

struct columns_scan {
    struct sql_scan base;
    struct sql_client *client;
    struct sql_batch listing; /* empty before the first rows */
    struct resp_reply names;
    u64 names_left;
    struct sql_index *index; /* of the current rows */
};

static void add_columns(const struct sql_table *t, struct sql_rows *rows)
{
    for (u32 i = 0; i < t->column_count; i++) {
        struct sql_value *row = sql_rows_add(rows);
        row[TABLE_NAME] = sql_string(str_of(t->name));
        row[POSITION] = sql_integer(i);
        row[NAME] = sql_string(str_of(t->columns[i].name));
        row[TYPE] = sql_string(str_of(t->columns[i].type));
        row[HIDDEN] = sql_integer((t->columns[i].flags & (SQL_HIDDEN | SQL_ARGUMENT)) != 0);
    }
}

static bool is_shadowed(str index_name)
{
    for (u32 i = 0; sql_key_table(i); i++)
        if (str_is_word(index_name, sql_key_table(i)->name)) return true;
    return str_is_word(index_name, sql_columns_table.name);
}

static bool next_rows(struct sql_scan *base, struct sql_rows *rows)
{
    struct columns_scan *s = CONTAINER_OF(base, struct columns_scan, base);

    if (!s->listing.count) {
        for (u32 i = 0; sql_key_table(i); i++) add_columns(sql_key_table(i), rows);
        add_columns(&sql_columns_table, rows);
        return list_indexes(s->client, &s->listing, &s->names, &s->names_left);
    }
    base->is_done = !s->names_left;
    if (base->is_done) return true;
    s->names_left--;
    str name = resp_reply_string(&s->names);
    if (s->names.is_bad) return sql_client_reject(s->client, sql_batch_reply(&s->listing, 0));
    sql_index_free(s->index);
    s->index = sql_is_text(name) && !is_shadowed(name) ? load_index(s->client, name, name) : NULL;
    if (s->index) add_columns(&s->index->table, rows);
    return !problem_is_set(s->client->error);
}

static void close_scan(struct sql_scan *base)
{
    struct columns_scan *s = CONTAINER_OF(base, struct columns_scan, base);

    sql_index_free(s->index);
    sql_batch_done(&s->listing);
    mem_free(s);
}

static struct sql_scan *scan_columns(const struct sql_table *table, struct sql_client *client,
                                     const struct sql_filter *filter)
{
    struct columns_scan *s = mem_alloc(sizeof *s);

    (void)table, (void)filter;
    *s = (struct columns_scan){.base = {.next = next_rows, .close = close_scan}, .client = client};
    return &s->base;
}

const struct sql_table sql_columns_table = {"columns", columns, ARRAY_LEN(columns), scan_columns};
