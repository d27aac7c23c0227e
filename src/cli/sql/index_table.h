/* The table of a secondary index: a row for each of its documents.
 *
 *     key | a column for each field | _query (the argument) | _document (hidden; only ON JSON)
 */
#pragma once

#include "cli/sql/table.h"
#include "model/search/schema.h"

#define SQL_FIRST_FIELD_COLUMN 1

struct sql_index {
    struct sql_table table;
    str name; /* of the index itself, also if the table has the name of an alias */
    struct search_schema *schema;
    bool has_invalid;        /* FT.INFO has counted documents with a value of the wrong type */
    struct mem_arena memory; /* of the names and the columns */
};

static inline const struct sql_index *sql_index_of(const struct sql_table *table)
{
    return (const struct sql_index *)table;
}
static inline u32 sql_query_column(const struct sql_index *x)
{
    return SQL_FIRST_FIELD_COLUMN + x->schema->field_count;
}
static inline u32 sql_document_column(const struct sql_index *x) { return sql_query_column(x) + 1; }
static inline bool sql_index_has_argument(const struct sql_index *x, const struct sql_filter *f)
{
    return f->count && f->conditions[0].column == sql_query_column(x);
}

/* Takes the reference to the schema. */
struct sql_index *sql_index_new(str table_name, str name, struct search_schema *schema);
void sql_index_free(struct sql_index *x); /* NULL is accepted */

/* ---- index_query.c ---- */

/* Appends a query of dialect 2 that matches at least the documents that pass the filter. */
void sql_index_put_query(const struct sql_index *x, const struct sql_filter *filter,
                         struct buf *out);

/* Clears the batch, and adds a request up to its options. An empty cursor: without SCAN. */
void sql_index_begin_request(const struct sql_index *x, const char *command, str query, str cursor,
                             u32 count, struct sql_batch *b);
/* Leaves *r at the result of a page. False: the reply is no page. */
bool sql_index_take_cursor(struct resp_reply *r, struct buf *cursor);

/* ---- index_row.c ---- */

/* The value of a field that has this text in a hash. */
struct sql_value sql_index_hash_value(const struct search_field *field, str text);
/* The canonical form of a document from a node, among the rows' strings. The functions of
 * model/document trust their input. False: the text is not JSON. */
bool sql_index_parse_document(str text, struct sql_rows *rows, str *out);
/* Fills the used columns of the last row. The document is canonical, and the row borrows from it. */
void sql_index_fill_json_row(const struct sql_index *x, const struct sql_filter *filter,
                             str document, struct sql_rows *rows);

/* ---- index_scan.c and index_lookup.c ---- */

/* By FT.SEARCH. */
struct sql_scan *sql_index_scan_new(const struct sql_index *x, struct sql_client *client,
                                    const struct sql_filter *filter);
/* By reading the keys that the filter names, or else all keys. NULL: only a node can evaluate
 * the argument or the FILTER of the index. */
struct sql_scan *sql_index_lookup_new(const struct sql_index *x, struct sql_client *client,
                                      const struct sql_filter *filter);
