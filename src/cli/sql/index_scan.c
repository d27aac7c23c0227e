/* Reads an index with FT.SEARCH. A small result comes in key order: each page starts AFTER the last
 * key of the page before, and evaluates all matches again. A large result comes by a cursor. Neither
 * way depends on the partitions or on the node that answers. */
#include "cli/sql/index_table.h"

#include "cli/sql/key_scan.h"
#include "model/search/cursor.h"

enum { PAGE_SIZE_FIRST = 256, PAGE_SIZE_MAX = 32768, IN_KEYS_MAX = 1000, SMALL_RESULT = 8192 };

enum paging {
    BY_KEY,
    BY_CURSOR,
    BY_KEY_WITHOUT_SCAN, /* below format level 4 */
};

struct index_scan {
    struct sql_scan base;
    const struct sql_index *index;
    const struct sql_filter *filter;
    struct sql_client *client;

    struct buf query;
    u32 used_fields;
    bool has_content;

    struct sql_batch page;
    u32 page_size;
    struct buf last_key;
    bool has_last_key;
    enum paging paging;
    struct buf cursor;
    struct sql_scan *lookup; /* if set, it has replaced this scan */
};

static bool uses_field(const struct index_scan *s, u32 field)
{
    return sql_filter_uses(s->filter, SQL_FIRST_FIELD_COLUMN + field);
}

/* The reply names each field by its number. */
static void add_returned_fields(struct index_scan *s)
{
    const struct search_schema *schema = s->index->schema;

    sql_batch_add_text(&s->page, "RETURN");
    sql_batch_add_number(&s->page, 3 * (u64)s->used_fields);
    for (u32 i = 0; i < schema->field_count; i++) {
        if (!uses_field(s, i)) continue;
        sql_batch_add(&s->page, schema->fields[i].name);
        sql_batch_add_text(&s->page, "AS");
        sql_batch_add_number(&s->page, i);
    }
}

static void add_in_keys(struct index_scan *s)
{
    const struct sql_condition *keys = sql_filter_strings(s->filter, SQL_KEY_COLUMN, IN_KEYS_MAX);

    /* A node takes the word PARAMS before a number for that option, wherever it stands. */
    for (u32 i = 0; keys && i < keys->count; i++)
        if (str_is_word(keys->values[i].bytes, "params")) keys = NULL;
    if (!keys) return;
    sql_batch_add_text(&s->page, "INKEYS");
    sql_batch_add_number(&s->page, keys->count);
    for (u32 i = 0; i < keys->count; i++) sql_batch_add(&s->page, keys->values[i].bytes);
}

/* AFTER keeps excluding the rows that were read by key. */
static void set_paging(struct index_scan *s, enum paging paging)
{
    s->paging = paging;
    buf_clear(&s->cursor);
    buf_append_text(&s->cursor, paging == BY_KEY ? "all" : paging == BY_CURSOR ? "0" : "");
}

static void request_page(struct index_scan *s)
{
    struct sql_batch *b = &s->page;

    sql_index_begin_request(s->index, "FT.SEARCH", buf_str(&s->query), buf_str(&s->cursor),
                            s->paging == BY_CURSOR ? s->page_size : SMALL_RESULT, b);
    if (s->paging != BY_CURSOR) {
        sql_batch_add_text(b, "LIMIT");
        sql_batch_add_number(b, 0);
        sql_batch_add_number(b, s->page_size);
    }
    if (!s->has_content)
        sql_batch_add_text(b, "NOCONTENT");
    else if (!s->index->schema->on_json)
        add_returned_fields(s);
    add_in_keys(s);
    if (!s->has_last_key) return;
    sql_batch_add_text(b, "AFTER");
    sql_batch_add(b, buf_str(&s->last_key));
}

static void decode_hash(const struct index_scan *s, struct resp_reply *r, struct sql_value *row)
{
    const struct search_schema *schema = s->index->schema;

    for (u64 left = resp_reply_array(r) / 2; left && !r->is_bad; left--) {
        i64 field = 0;
        if (!str_to_i64(resp_reply_string(r), &field) || (u64)field >= schema->field_count)
            r->is_bad = true;
        else
            row[SQL_FIRST_FIELD_COLUMN + field] = sql_index_hash_value(&schema->fields[field],
                                                                       resp_reply_string(r));
    }
}

static void decode_json(const struct index_scan *s, struct resp_reply *r, struct sql_rows *rows)
{
    str document;

    if (resp_reply_array(r) == 2 && str_equal(resp_reply_string(r), STR("$")) &&
        sql_index_parse_document(resp_reply_string(r), rows, &document))
        sql_index_fill_json_row(s->index, s->filter, document, rows);
    else
        r->is_bad = true;
}

static bool decode_page(struct index_scan *s, struct resp_reply r, struct sql_rows *rows)
{
    bool by_cursor = s->paging == BY_CURSOR;

    if (by_cursor && !sql_index_take_cursor(&r, &s->cursor)) return false;
    u64 elements = resp_reply_array(&r);
    u64 remaining = (u64)resp_reply_integer(&r); /* the matches after last_key */

    if (r.is_bad || !elements) return false;
    u64 count = (elements - 1) / (s->has_content ? 2 : 1);
    if (count != (by_cursor ? remaining : u64_min(remaining, s->page_size))) return false;
    for (u64 i = 0; i < count && !r.is_bad; i++) {
        str key = resp_reply_string(&r);
        struct sql_value *row = sql_rows_add(rows);
        row[SQL_KEY_COLUMN] = sql_string(key);
        if (s->has_content && s->index->schema->on_json)
            decode_json(s, &r, rows);
        else if (s->has_content)
            decode_hash(s, &r, row);
        if (by_cursor) continue;
        buf_clear(&s->last_key);
        buf_append_str(&s->last_key, key);
        s->has_last_key = true;
    }
    s->base.is_done = by_cursor ? str_equal(buf_str(&s->cursor), STR("0")) : count == remaining;
    if (s->paging == BY_KEY && remaining > PAGE_SIZE_MAX) set_paging(s, BY_CURSOR);
    return !r.is_bad;
}

/* An older node may also have passed the first request on to newer partitions. */
static bool lacks_scan(const struct index_scan *s, struct resp_reply reply)
{
    bool has_begun = s->has_last_key ||
                     (s->paging == BY_CURSOR && !str_equal(buf_str(&s->cursor), STR("0")));

    return s->paging != BY_KEY_WITHOUT_SCAN && !has_begun &&
           (resp_reply_is_error(reply, "ERR Unknown argument 'SCAN'") ||
            resp_reply_is_error(reply, "ERR the option SCAN") ||
            resp_reply_is_error(reply, "ERR invalid cursor"));
}

/* Without SCAN, FT.SEARCH leaves out the documents that have a value of the wrong type. */
static bool continue_without_scan(struct index_scan *s)
{
    set_paging(s, BY_KEY_WITHOUT_SCAN);
    if (!s->index->has_invalid) return true;
    s->lookup = sql_index_lookup_new(s->index, s->client, s->filter);
    return s->lookup ||
           problem_set_code(s->client->error, "FAILED",
                            "%s has documents with a value of the wrong type, which this statement "
                            "can read only from format level 4 on",
                            s->index->table.name);
}

static bool next_rows(struct sql_scan *base, struct sql_rows *rows)
{
    struct index_scan *s = CONTAINER_OF(base, struct index_scan, base);

    if (s->lookup) {
        bool ok = s->lookup->next(s->lookup, rows);
        base->is_done = s->lookup->is_done;
        return ok;
    }
    request_page(s);
    if (!sql_client_read(s->client, &s->page)) return false;
    struct resp_reply reply = sql_batch_reply(&s->page, 0);
    if (lacks_scan(s, reply)) return continue_without_scan(s);
    if (s->paging == BY_KEY && resp_reply_is_error(reply, SEARCH_NEEDS_PAGES)) {
        set_paging(s, BY_CURSOR);
        s->page_size = PAGE_SIZE_MAX;
        return true;
    }
    if (resp_reply_is_error(reply, "TOOBIG") && s->page_size > 1) {
        s->page_size = (s->page_size + 3) / 4;
        return true;
    }
    if (!decode_page(s, reply, rows)) return sql_client_reject(s->client, reply);
    /* In a table with many columns, the rows take more memory than the reply. */
    size_t bytes = size_max(reply.rest.len, (size_t)rows->count * rows->width * sizeof(u64));
    s->page_size = sql_next_page_size(s->page_size, bytes, PAGE_SIZE_MAX);
    return true;
}

static void close_scan(struct sql_scan *base)
{
    struct index_scan *s = CONTAINER_OF(base, struct index_scan, base);

    if (s->lookup) s->lookup->close(s->lookup);
    sql_batch_done(&s->page);
    buf_done(&s->cursor);
    buf_done(&s->query);
    buf_done(&s->last_key);
    mem_free(s);
}

/* The argument is the whole query. Joined with other conditions, its text could change meaning. */
static void put_query(struct index_scan *s)
{
    const struct sql_condition *first = s->filter->conditions;

    if (!sql_index_has_argument(s->index, s->filter))
        sql_index_put_query(s->index, s->filter, &s->query);
    else if (sql_is_string(first->values[0]))
        buf_append_str(&s->query, first->values[0].bytes);
    else
        problem_set_code(s->client->error, "SQL", "the argument of %s must be text",
                         s->index->table.name);
}

struct sql_scan *sql_index_scan_new(const struct sql_index *x, struct sql_client *client,
                                    const struct sql_filter *filter)
{
    struct index_scan *s = mem_alloc(sizeof *s);

    *s = (struct index_scan){.base = {.next = next_rows, .close = close_scan},
                             .index = x,
                             .filter = filter,
                             .client = client,
                             .page_size = PAGE_SIZE_FIRST};
    for (u32 i = 0; i < x->schema->field_count; i++) s->used_fields += uses_field(s, i);
    s->has_content = s->used_fields ||
                     (x->schema->on_json && sql_filter_uses(filter, sql_document_column(x)));
    put_query(s);
    set_paging(s, BY_KEY);
    return &s->base;
}
