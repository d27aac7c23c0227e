/* Each table is an eponymous virtual table WITHOUT ROWID: SQLite needs the primary key to remove
 * duplicates when it runs one scan for each branch of an OR. */
#include "cli/sql/virtual_table.h"

#include <sqlite3.h>

#define LIST_BYTES_MAX (16 * MIB) /* a longer IN list is not pushed down */

/* For the planner. No statistics exist, so the numbers only rank the ways to read a table. */
#define TABLE_ROWS           1e6
#define REQUEST_COST         100 /* in rows */
#define EQUALITY_SELECTIVITY 0.01
#define OTHER_SELECTIVITY    0.25

struct binding {
    const struct sql_table *table;
    struct sql_scan_context *context;
};

struct plan { /* the arguments of xFilter */
    struct plan_term {
        u32 column;
        enum sql_operator op;
        bool is_list;
    } terms[SQL_CONDITIONS_MAX];
    u32 count;
    u64 used_columns;
};

struct vtab {
    sqlite3_vtab base;
    const struct sql_table *table;
    struct sql_scan_context *context;
    struct plan *plans; /* by idxNum */
    u32 plan_count, plan_cap;
};

struct cursor {
    sqlite3_vtab_cursor base;
    struct sql_filter filter;
    struct mem_arena operands;
    size_t operand_bytes;
    struct sql_value argument; /* of a SQL_ARGUMENT column */
    struct sql_scan *scan;     /* NULL: there are no rows */
    struct sql_rows rows;
    u32 row;
};

static const struct {
    unsigned char code;
    const char *text;
} operators[SQL_OPERATORS] = {
    [SQL_EQ] = {SQLITE_INDEX_CONSTRAINT_EQ, "="},
    [SQL_GT] = {SQLITE_INDEX_CONSTRAINT_GT, ">"},
    [SQL_GE] = {SQLITE_INDEX_CONSTRAINT_GE, ">="},
    [SQL_LT] = {SQLITE_INDEX_CONSTRAINT_LT, "<"},
    [SQL_LE] = {SQLITE_INDEX_CONSTRAINT_LE, "<="},
    [SQL_LIKE] = {SQLITE_INDEX_CONSTRAINT_LIKE, "LIKE"},
    [SQL_GLOB] = {SQLITE_INDEX_CONSTRAINT_GLOB, "GLOB"},
};

static struct vtab *vtab_of(sqlite3_vtab *base) { return CONTAINER_OF(base, struct vtab, base); }

static struct cursor *cursor_of(sqlite3_vtab_cursor *base)
{
    return CONTAINER_OF(base, struct cursor, base);
}

/* ---- The schema ---- */

static char *declaration_of(sqlite3 *db, const struct sql_table *t)
{
    sqlite3_str *text = sqlite3_str_new(db);
    const char *separator = "PRIMARY KEY(";

    sqlite3_str_appendall(text, "CREATE TABLE x(");
    for (const struct sql_column *c = t->columns; c < t->columns + t->column_count; c++)
        sqlite3_str_appendf(text, "\"%w\" %s%s,", c->name, c->type,
                            c->flags & (SQL_HIDDEN | SQL_ARGUMENT) ? " HIDDEN" : "");
    for (const struct sql_column *c = t->columns; c < t->columns + t->column_count; c++) {
        if (!(c->flags & SQL_PRIMARY)) continue;
        sqlite3_str_appendf(text, "%s\"%w\"", separator, c->name);
        separator = ",";
    }
    sqlite3_str_appendall(text, ")) WITHOUT ROWID");
    return sqlite3_str_finish(text);
}

static int on_connect(sqlite3 *db, void *data, int argc, const char *const *argv,
                      sqlite3_vtab **out, char **message)
{
    const struct binding *binding = data;
    char *declaration = declaration_of(db, binding->table);
    int code = declaration ? sqlite3_declare_vtab(db, declaration) : SQLITE_NOMEM;

    (void)argc, (void)argv;
    sqlite3_free(declaration);
    if (code != SQLITE_OK) {
        *message = sqlite3_mprintf("%s", sqlite3_errmsg(db));
        return code;
    }
    struct vtab *v = mem_zalloc(sizeof *v);
    v->table = binding->table;
    v->context = binding->context;
    *out = &v->base;
    return SQLITE_OK;
}

static int on_disconnect(sqlite3_vtab *base)
{
    mem_free(vtab_of(base)->plans);
    mem_free(vtab_of(base));
    return SQLITE_OK;
}

/* ---- Planning ---- */

/* SQL_OPERATORS: the table cannot use the constraint. */
static enum sql_operator pushed_operator(const struct sql_table *t, sqlite3_index_info *info, int i)
{
    const struct sqlite3_index_constraint *c = &info->aConstraint[i];
    enum sql_operator op = SQL_EQ;

    while (op < SQL_OPERATORS && operators[op].code != c->op) op++;
    if (op == SQL_OPERATORS || c->iColumn < 0 || !(t->columns[c->iColumn].operators & BIT(op)))
        return SQL_OPERATORS;
    bool compares_bytes = sqlite3_stricmp(sqlite3_vtab_collation(info, i), "BINARY") == 0;
    return compares_bytes ? op : SQL_OPERATORS;
}

/* Adds the constraints on columns whose SQL_ARGUMENT flag equals `argument`. */
static void add_terms(const struct vtab *v, sqlite3_index_info *info, u32 argument,
                      struct plan *plan)
{
    const struct sql_table *t = v->table;

    for (int i = 0; i < info->nConstraint && plan->count < SQL_CONDITIONS_MAX; i++) {
        enum sql_operator op = pushed_operator(t, info, i);
        if (op == SQL_OPERATORS || !info->aConstraint[i].usable) continue;
        u32 column = (u32)info->aConstraint[i].iColumn;
        if ((t->columns[column].flags & SQL_ARGUMENT) != argument) continue;
        /* SQLite does not report the collation of a subquery after IN. */
        if (!argument && v->context->has_collate && sqlite3_vtab_in(info, i, -1)) continue;
        bool is_list = !argument && sqlite3_vtab_in(info, i, 1);
        plan->terms[plan->count++] = (struct plan_term){column, op, is_list};
        info->aConstraintUsage[i].argvIndex = (int)plan->count;
    }
}

static bool has_argument_constraint(const struct sql_table *t, sqlite3_index_info *info)
{
    for (int i = 0; i < info->nConstraint; i++)
        if (pushed_operator(t, info, i) != SQL_OPERATORS &&
            t->columns[info->aConstraint[i].iColumn].flags & SQL_ARGUMENT)
            return true;
    return false;
}

static double estimate_rows(const struct sql_table *t, const struct plan *plan)
{
    double rows = TABLE_ROWS;

    for (const struct plan_term *term = plan->terms; term < plan->terms + plan->count; term++) {
        if (term->op == SQL_EQ && t->columns[term->column].flags & SQL_LOOKUP) return 1;
        rows *= term->op == SQL_EQ ? EQUALITY_SELECTIVITY : OTHER_SELECTIVITY;
    }
    return rows + REQUEST_COST;
}

/* For EXPLAIN QUERY PLAN. */
static char *describe(const struct sql_table *t, const struct plan *plan)
{
    sqlite3_str *text = sqlite3_str_new(NULL);

    for (const struct plan_term *term = plan->terms; term < plan->terms + plan->count; term++)
        sqlite3_str_appendf(text, "%s%s %s ?", term == plan->terms ? "" : " AND ",
                            t->columns[term->column].name,
                            term->is_list ? "IN" : operators[term->op].text);
    if (!plan->count) sqlite3_str_appendall(text, "all rows");
    return sqlite3_str_finish(text);
}

static int on_best_index(sqlite3_vtab *base, sqlite3_index_info *info)
{
    struct vtab *v = vtab_of(base);
    struct plan plan = {.used_columns = info->colUsed};

    add_terms(v, info, SQL_ARGUMENT, &plan);
    /* The argument comes from another table, which must then be the outer loop. */
    if (!plan.count && has_argument_constraint(v->table, info)) return SQLITE_CONSTRAINT;
    add_terms(v, info, 0, &plan);

    double rows = estimate_rows(v->table, &plan);
    info->estimatedRows = (sqlite3_int64)rows;
    info->estimatedCost = rows + REQUEST_COST;
    info->idxStr = describe(v->table, &plan);
    info->needToFreeIdxStr = 1;
    info->idxNum = (int)v->plan_count;
    v->plans = mem_grow(v->plans, v->plan_count, &v->plan_cap, sizeof *v->plans);
    v->plans[v->plan_count++] = plan;
    return SQLITE_OK;
}

/* ---- Operands ---- */

bool sql_value_from_sqlite(sqlite3_value *value, struct sql_value *out)
{
    int type = sqlite3_value_type(value);

    *out = (struct sql_value){0};
    if (type == SQLITE_INTEGER) *out = sql_integer(sqlite3_value_int64(value));
    if (type == SQLITE_FLOAT) *out = sql_real(sqlite3_value_double(value));
    if (type != SQLITE_TEXT && type != SQLITE_BLOB) return true;
    /* The accessor of the other type would convert the value, which SQLite goes on to compare. */
    const void *at = type == SQLITE_TEXT ? sqlite3_value_text(value) : sqlite3_value_blob(value);
    size_t len = (size_t)sqlite3_value_bytes(value);
    out->type = type == SQLITE_TEXT ? SQL_TEXT : SQL_BLOB;
    out->bytes = at ? str_from(at, len) : STR("");
    return at || (type == SQLITE_BLOB && !len);
}

/* No operator is true of NULL, so a NULL is left out. */
static int add_operand(struct cursor *c, sqlite3_value *operand, struct buf *values)
{
    struct sql_value v;

    if (!sql_value_from_sqlite(operand, &v)) return SQLITE_NOMEM;
    if (sql_is_string(v)) v.bytes = sql_copy(&c->operands, v.bytes);
    c->operand_bytes += sizeof v + (sql_is_string(v) ? v.bytes.len : 0);
    if (v.type != SQL_NULL) buf_append(values, &v, sizeof v);
    return SQLITE_OK;
}

/* SQLITE_TOOBIG: the list is too long. */
static int add_list(struct cursor *c, sqlite3_value *list, struct buf *values)
{
    sqlite3_value *element;
    int code = sqlite3_vtab_in_first(list, &element);

    for (; code == SQLITE_OK; code = sqlite3_vtab_in_next(list, &element)) {
        code = add_operand(c, element, values);
        if (code != SQLITE_OK) return code;
        if (c->operand_bytes > LIST_BYTES_MAX) return SQLITE_TOOBIG;
    }
    return code == SQLITE_DONE ? SQLITE_OK : code;
}

/* SQLITE_DONE: no row can satisfy the condition. */
static int add_condition(struct cursor *c, const struct plan_term *term, sqlite3_value *operand)
{
    struct buf values = {0};
    int code = term->is_list ? add_list(c, operand, &values) : add_operand(c, operand, &values);

    if (code == SQLITE_OK && !values.len) code = SQLITE_DONE;
    if (code == SQLITE_OK) {
        struct sql_value *copy = mem_arena_alloc(&c->operands, values.len);
        mem_copy(copy, buf_bytes(&values), values.len);
        c->filter.conditions[c->filter.count++] = (struct sql_condition){
            term->column, term->op, copy, (u32)(values.len / sizeof *copy)};
    }
    buf_done(&values);
    return code == SQLITE_TOOBIG ? SQLITE_OK : code;
}

/* ---- Scanning ---- */

static int on_open(sqlite3_vtab *base, sqlite3_vtab_cursor **out)
{
    struct cursor *c = mem_zalloc(sizeof *c);

    c->rows.width = vtab_of(base)->table->column_count;
    *out = &c->base;
    return SQLITE_OK;
}

static void end_scan(struct cursor *c)
{
    if (c->scan) c->scan->close(c->scan);
    c->scan = NULL;
    c->row = c->rows.count = 0;
    mem_arena_reset(&c->operands);
    c->operand_bytes = 0;
}

static int on_close(sqlite3_vtab_cursor *base)
{
    struct cursor *c = cursor_of(base);

    end_scan(c);
    sql_rows_done(&c->rows);
    mem_arena_done(&c->operands);
    mem_free(c);
    return SQLITE_OK;
}

static int fetch_rows(struct cursor *c)
{
    while (c->row == c->rows.count && !c->scan->is_done) {
        sql_rows_clear(&c->rows);
        c->row = 0;
        if (!c->scan->next(c->scan, &c->rows)) return SQLITE_ERROR;
        vtab_of(c->base.pVtab)->context->rows_read += c->rows.count;
    }
    return SQLITE_OK;
}

static int on_filter(sqlite3_vtab_cursor *base, int number, const char *description, int argc,
                     sqlite3_value **argv)
{
    struct cursor *c = cursor_of(base);
    const struct vtab *v = vtab_of(base->pVtab);
    const struct plan *plan = &v->plans[number];

    (void)description;
    assert((u32)argc == plan->count);
    end_scan(c);
    c->filter = (struct sql_filter){.used_columns = plan->used_columns};
    c->argument = (struct sql_value){0};
    for (u32 i = 0; i < plan->count; i++) {
        int code = add_condition(c, &plan->terms[i], argv[i]);
        if (code != SQLITE_OK) return code == SQLITE_DONE ? SQLITE_OK : code;
    }
    if (c->filter.count && v->table->columns[plan->terms[0].column].flags & SQL_ARGUMENT)
        c->argument = c->filter.conditions[0].values[0];
    c->scan = v->table->scan(v->table, v->context->client, &c->filter);
    return fetch_rows(c);
}

static int on_next(sqlite3_vtab_cursor *base)
{
    cursor_of(base)->row++;
    return fetch_rows(cursor_of(base));
}

static int on_eof(sqlite3_vtab_cursor *base)
{
    return cursor_of(base)->row >= cursor_of(base)->rows.count;
}

static void set_result(sqlite3_context *result, struct sql_value v)
{
    const char *at = sql_is_string(v) && v.bytes.len ? (const char *)v.bytes.at : "";
    sqlite3_destructor_type copy = SQLITE_TRANSIENT;

    switch (v.type) {
    case SQL_NULL: sqlite3_result_null(result); break;
    case SQL_INTEGER: sqlite3_result_int64(result, v.integer); break;
    case SQL_REAL: sqlite3_result_double(result, v.real); break;
    case SQL_TEXT: sqlite3_result_text64(result, at, v.bytes.len, copy, SQLITE_UTF8); break;
    case SQL_BLOB: sqlite3_result_blob64(result, at, v.bytes.len, copy); break;
    }
}

static int on_column(sqlite3_vtab_cursor *base, sqlite3_context *result, int index)
{
    const struct cursor *c = cursor_of(base);
    const struct vtab *v = vtab_of(base->pVtab);
    const struct sql_column *column = &v->table->columns[index];

    if (!(column->flags & SQL_ARGUMENT)) {
        set_result(result, sql_rows_at(&c->rows, c->row)[index]);
    } else if (c->argument.type != SQL_NULL) {
        set_result(result, c->argument);
    } else { /* a NULL would silently fail a condition that the nodes never saw */
        problem_set_code(v->context->client->error, "SQL",
                         "%s is an argument, not a column; write FROM %s('...')", column->name,
                         v->table->name);
        return SQLITE_ERROR;
    }
    return SQLITE_OK;
}

int sql_register_table(sqlite3 *db, const struct sql_table *table, struct sql_scan_context *context)
{
    static const sqlite3_module module = {
        .xConnect = on_connect,
        .xBestIndex = on_best_index,
        .xDisconnect = on_disconnect,
        .xOpen = on_open,
        .xClose = on_close,
        .xFilter = on_filter,
        .xNext = on_next,
        .xEof = on_eof,
        .xColumn = on_column,
    };
    const struct binding binding = {table, context};

    return sqlite3_create_module_v2(db, table->name, &module, mem_copy_of(&binding, sizeof binding),
                                    mem_free);
}
