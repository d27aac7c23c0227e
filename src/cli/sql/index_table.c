#include "cli/sql/index_table.h"

#include "cli/sql/key_scan.h"

static struct sql_scan *scan_index(const struct sql_table *table, struct sql_client *client,
                                   const struct sql_filter *filter)
{
    struct sql_scan *lookup = sql_filter_strings(filter, SQL_KEY_COLUMN, UINT32_MAX)
                                  ? sql_index_lookup_new(sql_index_of(table), client, filter)
                                  : NULL;

    return lookup ? lookup : sql_index_scan_new(sql_index_of(table), client, filter);
}

static bool is_taken(const struct sql_table *t, str name)
{
    for (u32 i = 0; i < t->column_count; i++)
        if (t->columns[i].name && str_equal_word(str_of(t->columns[i].name), name)) return true;
    return false;
}

/* The name of a field is any bytes, but that of a column is text and ignores case. */
static const char *column_name(struct sql_index *x, str field)
{
    struct buf name = {0};
    bool is_text = sql_is_text(field);

    for (size_t i = 0; i < field.len; i++)
        buf_append_u8(&name, is_text || (field.at[i] && field.at[i] < 0x80) ? field.at[i] : '_');
    while (!name.len || is_taken(&x->table, buf_str(&name))) buf_append_u8(&name, '_');
    str copy = sql_copy(&x->memory, buf_str(&name));
    buf_done(&name);
    return (const char *)copy.at;
}

static struct sql_column field_column(struct sql_index *x, const struct search_field *f)
{
    static const u32 operators[FIELD_TYPES] = {
        [FIELD_TAG] = BIT(SQL_EQ), [FIELD_NUMERIC] = SQL_RANGE_OPERATORS};
    bool is_searchable = f->name.len && !field_is(f, FIELD_NOINDEX);

    return (struct sql_column){.name = column_name(x, f->name),
                               .type = f->type == FIELD_NUMERIC ? "NUMERIC" : "TEXT",
                               .operators = is_searchable ? operators[f->type] : 0};
}

struct sql_index *sql_index_new(str table_name, str name, struct search_schema *schema)
{
    struct sql_index *x = mem_zalloc(sizeof *x);

    x->schema = schema;
    x->name = sql_copy(&x->memory, name);
    u32 count = sql_document_column(x) + schema->on_json;
    struct sql_column *columns = mem_arena_alloc(&x->memory, count * sizeof *columns);
    memset(columns, 0, count * sizeof *columns);
    x->table = (struct sql_table){(const char *)sql_copy(&x->memory, table_name).at, columns, count,
                                  scan_index};

    columns[SQL_KEY_COLUMN] = (struct sql_column){"key", "TEXT", SQL_PRIMARY | SQL_LOOKUP,
                                                  BIT(SQL_EQ)};
    columns[sql_query_column(x)] = (struct sql_column){"_query", "TEXT", SQL_ARGUMENT, BIT(SQL_EQ)};
    if (schema->on_json)
        columns[sql_document_column(x)] = (struct sql_column){"_document", "TEXT", SQL_HIDDEN, 0};
    for (u32 i = 0; i < schema->field_count; i++)
        columns[SQL_FIRST_FIELD_COLUMN + i] = field_column(x, &schema->fields[i]);
    return x;
}

void sql_index_free(struct sql_index *x)
{
    if (!x) return;
    search_schema_unref(x->schema);
    mem_arena_done(&x->memory);
    mem_free(x);
}
