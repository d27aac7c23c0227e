#include "cli/sql/statement.h"

#include "cli/sql/catalog.h"
#include "cli/sql/key_tables.h"
#include "cli/sql/sandbox.h"
#include "cli/sql/summary.h"
#include "cli/sql/virtual_table.h"

#include <sqlite3.h>

#define INDEXES_MAX        64
#define STEPS_PER_PROGRESS 1000 /* of SQLite's virtual machine */

struct execution {
    const struct sql_request *request;
    struct problem *error;
    struct sql_client client;
    struct sql_scan_context context;
    sqlite3 *db;
    sqlite3_stmt *statement;
    struct sql_index *indexes[INDEXES_MAX];
    u32 index_count;
    struct sql_writer writer;
};

/* ---- Preparing ---- */

static int on_progress(void *client) { return !sql_client_may_continue(client); }

static bool add_table(struct execution *e, const struct sql_table *table)
{
    return sql_register_table(e->db, table, &e->context) == SQLITE_OK ||
           sql_sandbox_fail(e->db, e->error);
}

static bool open_database(struct execution *e)
{
    e->db = sql_sandbox_open(e->error);
    if (!e->db) return false;
    if (e->request->value_bytes_max)
        sqlite3_limit(e->db, SQLITE_LIMIT_LENGTH, e->request->value_bytes_max);
    sqlite3_progress_handler(e->db, STEPS_PER_PROGRESS, on_progress, &e->client);
    for (u32 i = 0; sql_key_table(i); i++)
        if (!add_table(e, sql_key_table(i))) return false;
    return add_table(e, &sql_columns_table);
}

static bool has_index(const struct execution *e, str name)
{
    for (u32 i = 0; i < e->index_count; i++)
        if (str_equal(str_of(e->indexes[i]->table.name), name)) return true;
    return false;
}

static bool add_index(struct execution *e, str name)
{
    if (e->index_count == INDEXES_MAX)
        return problem_set_code(e->error, "SQL", "a statement can read at most %d indexes",
                                INDEXES_MAX);
    struct sql_index *x = has_index(e, name) ? NULL : sql_catalog_find(&e->client, name);
    if (!x)
        return problem_set_code(
            e->error, "SQL",
            "no such table: %.*s; SELECT DISTINCT table_name FROM columns lists the "
            "tables",
            SHOWN(name));
    e->indexes[e->index_count++] = x;
    return add_table(e, &x->table);
}

/* An index is loaded only when SQLite misses its table. FT.INFO visits every partition, and a user
 * who reads no index should need no right to run it. */
static bool prepare(struct execution *e)
{
    for (;;) {
        str missing = {0};
        e->statement = sql_sandbox_prepare(e->db, e->request->text, &missing, e->error);
        if (e->statement) return true;
        if (problem_is_set(e->error) || !add_index(e, missing)) return false;
    }
}

/* ---- Running ---- */

static bool write_header(struct execution *e, struct sql_spool *out)
{
    int count = sqlite3_column_count(e->statement);
    str *names = mem_zalloc_array((size_t)count, sizeof *names);
    bool ok = true;

    for (int i = 0; i < count && ok; i++) {
        const char *name = sqlite3_column_name(e->statement, i);
        if (name) names[i] = str_of(name);
        ok = name || problem_set_code(e->error, "TOOBIG", "the statement needs too much memory");
    }
    ok = ok && sql_writer_begin(&e->writer, e->request->format, names, (u32)count, out, e->error);
    mem_free(names);
    return ok;
}

static bool write_row(struct execution *e, struct sql_value *row)
{
    /* The database has no mutex and one thread, so its unprotected values are safe to read. */
    for (u32 i = 0; i < e->writer.width; i++)
        if (!sql_value_from_sqlite(sqlite3_column_value(e->statement, (int)i), &row[i]))
            return sql_sandbox_fail(e->db, e->error);
    return sql_writer_add_row(&e->writer, row);
}

static bool write_rows(struct execution *e)
{
    struct sql_value *row = mem_zalloc_array(e->writer.width, sizeof *row);
    int code = sqlite3_step(e->statement);

    while (code == SQLITE_ROW && write_row(e, row)) code = sqlite3_step(e->statement);
    mem_free(row);
    if (code != SQLITE_DONE) sql_sandbox_fail(e->db, e->error);
    return !problem_is_set(e->error);
}

static bool write_result(struct execution *e)
{
    struct sql_value row[SQL_AGGREGATES_MAX];

    if (e->index_count == 1 && sql_summarize(e->request->text, e->indexes[0], &e->client, row))
        return sql_writer_add_row(&e->writer, row);
    return !problem_is_set(e->error) && write_rows(e);
}

static bool confirm_indexes(struct execution *e)
{
    for (u32 i = 0; i < e->index_count; i++)
        if (!sql_catalog_confirm(&e->client, e->indexes[i])) return false;
    return true;
}

static bool mentions_collate(str text)
{
    const size_t len = strlen("collate");

    for (size_t at = 0; at + len <= text.len; at++)
        if (str_is_word(str_from(text.at + at, len), "collate")) return true;
    return false;
}

bool sql_run(const struct sql_request *request, struct sql_spool *out, struct problem *error)
{
    struct execution e = {
        .request = request,
        .error = error,
        .context = {.client = &e.client, .has_collate = mentions_collate(request->text)}};
    bool ok = sql_client_open(&e.client, &request->client, error) && open_database(&e) &&
              prepare(&e) && write_header(&e, out) && write_result(&e) && confirm_indexes(&e) &&
              sql_writer_end(&e.writer,
                             &(struct sql_summary){e.client.timestamp, e.client.request_count,
                                                   e.context.rows_read});

    assert(ok != problem_is_set(error));
    sql_writer_done(&e.writer);
    sqlite3_finalize(e.statement);
    sqlite3_close(e.db);
    for (u32 i = 0; i < e.index_count; i++) sql_index_free(e.indexes[i]);
    sql_client_close(&e.client);
    return ok;
}
