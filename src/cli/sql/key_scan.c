#include "cli/sql/key_scan.h"

#include "base/mutant.h"
#include "wire/resp/error_texts.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    SCAN_COUNT_FIRST = 256,
    SCAN_COUNT_MAX = 4096,
    PIPELINE_KEYS_FIRST = 16,
    PIPELINE_KEYS_MAX = 1024,
    PAGE_SIZE_FIRST = 128,
    PAGE_SIZE_MAX = 8192,
};

#define LABEL_MAX ((i64)1 << 53) /* of the cursors of a range-partitioned keyspace */

struct key_scan {
    struct sql_scan base;
    const struct sql_key_reader *reader;
    const struct sql_table *table;
    const struct sql_filter *filter;
    struct sql_client *client;
    str type;
    bool only_lists; /* SCAN alone gives the rows, and applies the key rules */

    struct sql_batch listing;       /* the latest SCAN */
    struct sql_key_read listed;     /* the cursor and COUNT of the next SCAN */
    str *keys;                      /* borrowed from `listing` or from the filter */
    u32 key_count, key_cap, key_at; /* key_at: the next to read */
    struct buf greatest_key;        /* of the earlier listings */
    bool has_listed_keys;
    enum { ORDER_UNKNOWN, ORDER_BY_SLOT, ORDER_BY_KEY } order;

    struct sql_batch first_pages; /* of consecutive keys */
    u32 reply_at;                 /* the first reply for keys[key_at] */
    u32 requests_per_key, pipeline_keys;

    struct sql_key_read read; /* of the current key */
    struct sql_batch later_page;
};

struct sql_value *sql_key_add_row(const struct sql_key_read *read, struct sql_rows *rows)
{
    struct sql_value *row = sql_rows_add(rows);

    row[SQL_KEY_COLUMN] = sql_string(read->key);
    return row;
}

bool sql_key_set_cursor(struct sql_key_read *read, str cursor)
{
    snprintf(read->cursor, sizeof read->cursor, "%.*s", STR_ARG(cursor));
    return cursor.len < sizeof read->cursor;
}

/* ---- Keys ---- */

static void add_key(struct key_scan *s, str key)
{
    s->keys = mem_grow(s->keys, s->key_count, &s->key_cap, sizeof *s->keys);
    s->keys[s->key_count++] = key;
}

static int compare_values(const void *a, const void *b)
{
    return str_compare(((const struct sql_value *)a)->bytes, ((const struct sql_value *)b)->bytes);
}

/* A TEXT and a BLOB with the same bytes are two values of a list, but one key. */
static void add_distinct_keys(struct key_scan *s, const struct sql_condition *c)
{
    struct sql_value *sorted = mem_copy_of(c->values, c->count * sizeof *sorted);

    qsort(sorted, c->count, sizeof *sorted, compare_values);
    for (u32 i = 0; i < c->count; i++)
        if (!i || !str_equal(sorted[i - 1].bytes, sorted[i].bytes)) add_key(s, sorted[i].bytes);
    mem_free(sorted);
}

static void request_listing(struct key_scan *s)
{
    struct sql_batch *b = &s->listing;
    struct buf pattern = {0};

    sql_batch_clear(b);
    sql_batch_begin(b, "SCAN");
    sql_batch_add_text(b, s->listed.cursor);
    sql_batch_add_text(b, "COUNT");
    sql_batch_add_number(b, s->listed.page_size);
    if (sql_filter_put_pattern(s->filter, SQL_KEY_COLUMN, &pattern)) {
        sql_batch_add_text(b, "MATCH");
        sql_batch_add(b, buf_str(&pattern));
    }
    if (s->type.len) {
        sql_batch_add_text(b, "TYPE");
        sql_batch_add(b, s->type);
    }
    if (s->only_lists) {
        sql_batch_add_text(b, "ACCESS");
        sql_batch_add_text(b, "READ");
    }
    buf_done(&pattern);
}

static bool shrinks_page(struct sql_key_read *read, struct resp_reply reply)
{
    if (!resp_reply_is_error(reply, "TOOBIG") || read->page_size == 1) return false;
    read->page_size /= 2;
    read->has_more = true;
    return true;
}

/* Q.SCAN works only in a range-partitioned keyspace. Its range here is empty. */
static bool find_order(struct key_scan *s)
{
    struct sql_batch b = {0};

    sql_batch_begin(&b, "Q.SCAN");
    sql_batch_add_text(&b, "0");
    sql_batch_add_text(&b, "0");
    bool ok = sql_client_call(s->client, &b);
    struct resp_reply reply = ok ? sql_batch_reply(&b, 0) : (struct resp_reply){0};
    if (ok && resp_reply_is_error(reply, "ERR"))
        s->order = ORDER_BY_SLOT;
    else if (ok && resp_reply_is_error(reply, ""))
        ok = sql_client_reject(s->client, reply);
    else
        s->order = ORDER_BY_KEY;
    sql_batch_done(&b);
    return ok;
}

/* In a range-partitioned keyspace SCAN goes by key, and steps back after a split or a merge. */
static bool drop_repeated_keys(struct key_scan *s, i64 cursor)
{
    str earlier = buf_str(&s->greatest_key), greatest = earlier;
    bool may_repeat = cursor && cursor <= LABEL_MAX && s->has_listed_keys;
    u32 kept = 0;

    for (u32 i = 0; i < s->key_count; i++) {
        bool is_behind = may_repeat && str_compare(s->keys[i], earlier) <= 0;
        if (is_behind && !s->order && !find_order(s)) return false;
        if (is_behind && s->order == ORDER_BY_KEY && !MUTANT(sql_repeats_keys)) continue;
        if (str_compare(s->keys[i], greatest) > 0) greatest = s->keys[i];
        s->keys[kept++] = s->keys[i];
    }
    s->key_count = kept;
    s->has_listed_keys |= kept > 0;
    if (greatest.at == earlier.at) return true;
    buf_clear(&s->greatest_key);
    buf_append_str(&s->greatest_key, greatest);
    return true;
}

static bool list_keys(struct key_scan *s)
{
    i64 cursor = 0;

    (void)str_to_i64(str_of(s->listed.cursor), &cursor);
    s->key_count = s->key_at = 0;
    request_listing(s);
    if (!sql_client_read(s->client, &s->listing)) return false;
    struct resp_reply whole = sql_batch_reply(&s->listing, 0), r = whole;
    if (shrinks_page(&s->listed, r)) return true;
    if (s->only_lists && resp_reply_is_error(r, "ERR")) { /* an older node lacks ACCESS */
        s->only_lists = false;
        return true;
    }
    if (resp_reply_array(&r) != 2 || !sql_key_set_cursor(&s->listed, resp_reply_string(&r)))
        return sql_client_reject(s->client, whole);
    for (u64 left = resp_reply_array(&r); left; left--) add_key(s, resp_reply_string(&r));
    s->listed.has_more = strcmp(s->listed.cursor, "0") != 0;
    s->listed.page_size = sql_next_page_size(s->listed.page_size, whole.rest.len, SCAN_COUNT_MAX);
    return r.is_bad ? sql_client_reject(s->client, whole) : drop_repeated_keys(s, cursor);
}

/* ---- Pages ---- */

static struct sql_key_read begin_read(const struct key_scan *s, u32 key_index)
{
    return (struct sql_key_read){.table = s->table,
                                 .filter = s->filter,
                                 .key = s->keys[key_index],
                                 .page_size = PAGE_SIZE_FIRST};
}

static bool request_first_pages(struct key_scan *s)
{
    struct sql_batch *b = &s->first_pages;
    u32 count = (u32)u64_min(s->pipeline_keys, s->key_count - s->key_at);

    assert(count > 0);
    sql_batch_clear(b);
    for (u32 i = 0; i < count; i++) {
        struct sql_key_read read = begin_read(s, s->key_at + i);
        s->reader->request(&read, b);
    }
    s->reply_at = 0;
    s->requests_per_key = b->count / count;
    assert(s->requests_per_key > 0);
    assert(s->requests_per_key <= SQL_BATCH_KEPT_MIN);
    if (!sql_client_read(s->client, b)) return false;
    s->pipeline_keys = sql_next_page_size(b->kept / s->requests_per_key, b->replies.len,
                                          PIPELINE_KEYS_MAX);
    return true;
}

/* A forbidden command has another message than a forbidden key, and fails the statement. */
static bool hides_key(struct resp_reply reply, bool is_first_page)
{
    return resp_reply_is_error(reply, "WRONGTYPE") ||
           (is_first_page && (resp_reply_is_error(reply, RESP_TEXT_NOPERM RESP_TEXT_KEY_ACCESS) ||
                              resp_reply_is_error(reply, RESP_TEXT_NO_ACCESS "key")));
}

static bool decode_page(struct key_scan *s, const struct sql_batch *b, u32 first,
                        struct sql_rows *rows)
{
    struct resp_reply replies[SQL_BATCH_KEPT_MIN] = {0};
    size_t bytes = 0;

    s->read.has_more = false;
    for (u32 i = 0; i < s->requests_per_key; i++) {
        replies[i] = sql_batch_reply(b, first + i);
        bytes += replies[i].rest.len;
        if (!resp_reply_is_error(replies[i], "")) continue;
        return hides_key(replies[i], b == &s->first_pages) || shrinks_page(&s->read, replies[i]) ||
               sql_client_reject(s->client, replies[i]);
    }
    s->reader->decode(&s->read, replies, rows);
    s->read.page_size = sql_next_page_size(s->read.page_size, bytes, PAGE_SIZE_MAX);
    for (u32 i = 0; i < s->requests_per_key; i++)
        if (replies[i].is_bad) return sql_client_reject(s->client, sql_batch_reply(b, first + i));
    return true;
}

static bool read_later_page(struct key_scan *s, struct sql_rows *rows)
{
    sql_batch_clear(&s->later_page);
    s->reader->request(&s->read, &s->later_page);
    return sql_client_read(s->client, &s->later_page) && decode_page(s, &s->later_page, 0, rows);
}

static bool read_next_key(struct key_scan *s, struct sql_rows *rows)
{
    bool has_replies = s->first_pages.kept &&
                       s->reply_at + s->requests_per_key <= s->first_pages.kept;

    if (!has_replies && !request_first_pages(s)) return false;
    u32 first = s->reply_at;
    s->reply_at += s->requests_per_key;
    s->read = begin_read(s, s->key_at++);
    return decode_page(s, &s->first_pages, first, rows);
}

static bool next_rows(struct sql_scan *base, struct sql_rows *rows)
{
    struct key_scan *s = CONTAINER_OF(base, struct key_scan, base);

    if (s->read.has_more) return read_later_page(s, rows);
    if (s->only_lists && s->key_at < s->key_count) {
        sql_rows_add(rows)[SQL_KEY_COLUMN] = sql_string(s->keys[s->key_at++]);
        return true;
    }
    if (s->key_at < s->key_count) return read_next_key(s, rows);
    if (s->listed.has_more) return list_keys(s);
    base->is_done = true;
    return true;
}

static void close_scan(struct sql_scan *base)
{
    struct key_scan *s = CONTAINER_OF(base, struct key_scan, base);

    sql_batch_done(&s->listing);
    sql_batch_done(&s->first_pages);
    sql_batch_done(&s->later_page);
    mem_free(s->keys);
    buf_done(&s->greatest_key);
    mem_free(s);
}

struct sql_scan *sql_key_scan_new(const struct sql_key_reader *reader, str type,
                                  const struct sql_table *table, struct sql_client *client,
                                  const struct sql_filter *filter)
{
    const struct sql_condition *keys = sql_filter_strings(filter, SQL_KEY_COLUMN, UINT32_MAX);
    struct key_scan *s = mem_alloc(sizeof *s);

    *s = (struct key_scan){
        .base = {.next = next_rows, .close = close_scan},
        .reader = reader,
        .table = table,
        .filter = filter,
        .client = client,
        .type = type,
        .only_lists = !keys && reader->has_one_row && filter->used_columns <= BIT(SQL_KEY_COLUMN),
        .listed = {.has_more = !keys, .cursor = "0", .page_size = SCAN_COUNT_FIRST},
        .pipeline_keys = PIPELINE_KEYS_FIRST};
    if (keys) add_distinct_keys(s, keys);
    return &s->base;
}
