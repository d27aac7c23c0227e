/* Reads the rows of named keys without the index. FT.SEARCH with INKEYS would visit
 * every partition, for each row of a join. The price is that the client must decide whether a
 * key is a document of the index, by the rules of model/search/terms.c. */
#include "cli/sql/index_table.h"

#include "cli/sql/key_scan.h"
#include "model/search/terms.h"

/* ---- JSON ---- */

static bool is_json_member(const struct search_schema *schema, str key, str document)
{
    struct doc_meter meter = {.limit = UINT64_MAX};
    struct search_source source = {.meter = &meter};
    struct search_scratch scratch = {0};
    struct buf terms = {0};

    search_source_open(&source, key,
                       &(struct kv_row){.head = {.type = HEAD_TYPE_JSON}, .value = document});
    bool is_member = search_extract(schema, &source, &scratch, &terms) != SEARCH_FILTERED;
    search_source_done(&source);
    search_scratch_done(&scratch);
    buf_done(&terms);
    return is_member;
}

static void request_json(const struct sql_key_read *read, struct sql_batch *b)
{
    sql_batch_begin(b, "JSON.GET");
    sql_batch_add(b, read->key);
}

static void decode_json(struct sql_key_read *read, struct resp_reply *r, struct sql_rows *rows)
{
    const struct sql_index *x = sql_index_of(read->table);
    str document;

    if (resp_reply_null(r) || !search_has_prefix_of(x->schema, read->key)) return;
    if (!sql_index_parse_document(resp_reply_string(r), rows, &document)) {
        r->is_bad = true;
    } else if (is_json_member(x->schema, read->key, document)) {
        (void)sql_key_add_row(read, rows);
        sql_index_fill_json_row(x, read->filter, document, rows);
    }
}

/* ---- Hashes ---- */

/* A hash that has none of the fields is a document too, and only HLEN shows that it exists. */
static void request_hash(const struct sql_key_read *read, struct sql_batch *b)
{
    const struct search_schema *schema = sql_index_of(read->table)->schema;

    sql_batch_begin(b, "HMGET");
    sql_batch_add(b, read->key);
    for (u32 i = 0; i < schema->field_count; i++)
        sql_batch_add(b, schema->fields[i].place.identifier);
    sql_batch_begin(b, "HLEN");
    sql_batch_add(b, read->key);
}

static void decode_hash(struct sql_key_read *read, struct resp_reply *r, struct sql_rows *rows)
{
    const struct search_schema *schema = sql_index_of(read->table)->schema;

    if (!resp_reply_integer(&r[1]) || !search_has_prefix_of(schema, read->key)) return;
    if (resp_reply_array(r) != schema->field_count) r->is_bad = true;
    struct sql_value *row = sql_key_add_row(read, rows);
    for (u32 i = 0; i < schema->field_count; i++) {
        if (resp_reply_null(r)) continue;
        str text = resp_reply_string(r);
        row[SQL_FIRST_FIELD_COLUMN + i] = sql_index_hash_value(&schema->fields[i], text);
    }
}

struct sql_scan *sql_index_lookup_new(const struct sql_index *x, struct sql_client *client,
                                      const struct sql_filter *filter)
{
    static const struct sql_key_reader json = {request_json, decode_json, false};
    static const struct sql_key_reader hash = {request_hash, decode_hash, false};
    /* The evaluator of FILTER reads a hash from a replica's store. */
    bool needs_node = sql_index_has_argument(x, filter) ||
                      (x->schema->filter && !x->schema->on_json);

    if (needs_node) return NULL;
    return sql_key_scan_new(x->schema->on_json ? &json : &hash, STR(""), &x->table, client, filter);
}
