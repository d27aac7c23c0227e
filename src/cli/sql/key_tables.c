/* Every request here that returns data needs the right to read its key. SISMEMBER and TYPE alone
 * would also answer for a key that the user may only write. */
#include "cli/sql/key_tables.h"

#include "cli/sql/key_scan.h"
#include "model/search/words.h"

#include <stdio.h>

#define KEY_COLUMN                                                                                 \
    {                                                                                              \
        "key", "TEXT", SQL_PRIMARY | SQL_LOOKUP, SQL_KEY_OPERATORS                                 \
    }

struct key_table {
    struct sql_table base;
    const char *type; /* as TYPE names it; NULL: any */
    struct sql_key_reader reader;
};

static void begin_request(const struct sql_key_read *read, struct sql_batch *b, const char *command)
{
    sql_batch_begin(b, command);
    sql_batch_add(b, read->key);
}

/* The only value that the column can have, or NULL. */
static const str *fixed_string(const struct sql_filter *filter, u32 column)
{
    const struct sql_condition *c = sql_filter_strings(filter, column, 1);

    return c ? &c->values[0].bytes : NULL;
}

static void request_by_cursor(const struct sql_key_read *read, struct sql_batch *b,
                              const char *command)
{
    begin_request(read, b, command);
    sql_batch_add_text(b, read->cursor[0] ? read->cursor : "0");
    sql_batch_add_text(b, "COUNT");
    sql_batch_add_number(b, read->page_size);
}

/* Returns the number of strings that follow. */
static u64 decode_cursor(struct sql_key_read *read, struct resp_reply *r)
{
    if (resp_reply_array(r) != 2 || !sql_key_set_cursor(read, resp_reply_string(r)))
        r->is_bad = true;
    read->has_more = strcmp(read->cursor, "0") != 0;
    return resp_reply_array(r);
}

static void advance_offset(struct sql_key_read *read, u64 count)
{
    read->offset += count;
    read->has_more = count == read->page_size;
}

/* ---- keys ---- */

enum { KEYS_TYPE = 1, KEYS_EXPIRES_MS };
enum { NO_EXPIRY = -1, NO_KEY = -2 };

static const struct sql_column keys_columns[] = {
    KEY_COLUMN, {"type", "TEXT", 0, BIT(SQL_EQ)}, {"expires_ms", "INTEGER", 0, 0}};

static void request_key(const struct sql_key_read *read, struct sql_batch *b)
{
    begin_request(read, b, "PEXPIRETIME");
    if (sql_filter_uses(read->filter, KEYS_TYPE)) begin_request(read, b, "TYPE");
}

static void decode_key(struct sql_key_read *read, struct resp_reply *r, struct sql_rows *rows)
{
    i64 expires_ms = resp_reply_integer(&r[0]);
    str type = sql_filter_uses(read->filter, KEYS_TYPE) ? resp_reply_string(&r[1]) : STR("");

    if (expires_ms == NO_KEY || str_equal(type, STR("none"))) return;
    struct sql_value *row = sql_key_add_row(read, rows);
    row[KEYS_TYPE] = sql_string(type);
    if (expires_ms != NO_EXPIRY) row[KEYS_EXPIRES_MS] = sql_integer(expires_ms);
}

/* ---- strings and documents ---- */

enum { SINGLE_VALUE = 1 };

static const struct sql_column value_columns[] = {KEY_COLUMN, {"value", "TEXT", 0, 0}};

static void request_string(const struct sql_key_read *read, struct sql_batch *b)
{
    begin_request(read, b, "GET");
}

static void request_document(const struct sql_key_read *read, struct sql_batch *b)
{
    begin_request(read, b, "JSON.GET");
}

static void decode_value(struct sql_key_read *read, struct resp_reply *r, struct sql_rows *rows)
{
    if (resp_reply_null(r)) return;
    sql_key_add_row(read, rows)[SINGLE_VALUE] = sql_string(resp_reply_string(r));
}

/* ---- hashes ---- */

enum { HASH_FIELD = 1, HASH_VALUE };

static const struct sql_column hash_columns[] = {
    KEY_COLUMN, {"field", "TEXT", SQL_PRIMARY, BIT(SQL_EQ)}, {"value", "TEXT", 0, 0}};

static void request_hash(const struct sql_key_read *read, struct sql_batch *b)
{
    const str *field = fixed_string(read->filter, HASH_FIELD);

    if (!field) {
        request_by_cursor(read, b, "HSCAN");
        return;
    }
    begin_request(read, b, "HGET");
    sql_batch_add(b, *field);
}

static void decode_hash(struct sql_key_read *read, struct resp_reply *r, struct sql_rows *rows)
{
    const str *field = fixed_string(read->filter, HASH_FIELD);

    for (u64 left = field ? !resp_reply_null(r) : decode_cursor(read, r) / 2; left; left--) {
        struct sql_value *row = sql_key_add_row(read, rows);
        row[HASH_FIELD] = sql_string(field ? *field : resp_reply_string(r));
        row[HASH_VALUE] = sql_string(resp_reply_string(r));
    }
}

/* ---- lists ---- */

enum { LIST_POSITION = 1, LIST_VALUE };

static const struct sql_column list_columns[] = {
    KEY_COLUMN, {"position", "INTEGER", SQL_PRIMARY, 0}, {"value", "TEXT", 0, 0}};

static void request_list(const struct sql_key_read *read, struct sql_batch *b)
{
    begin_request(read, b, "LRANGE");
    sql_batch_add_number(b, read->offset);
    sql_batch_add_number(b, read->offset + read->page_size - 1);
}

static void decode_list(struct sql_key_read *read, struct resp_reply *r, struct sql_rows *rows)
{
    u64 count = resp_reply_array(r);

    for (u64 i = 0; i < count; i++) {
        struct sql_value *row = sql_key_add_row(read, rows);
        row[LIST_POSITION] = sql_integer((i64)(read->offset + i));
        row[LIST_VALUE] = sql_string(resp_reply_string(r));
    }
    advance_offset(read, count);
}

/* ---- sets ---- */

enum { SET_MEMBER = 1 };

static const struct sql_column set_columns[] = {KEY_COLUMN,
                                                {"member", "TEXT", SQL_PRIMARY, BIT(SQL_EQ)}};

static void request_set(const struct sql_key_read *read, struct sql_batch *b)
{
    const str *member = fixed_string(read->filter, SET_MEMBER);

    if (!member) {
        request_by_cursor(read, b, "SSCAN");
        return;
    }
    begin_request(read, b, "SMISMEMBER");
    sql_batch_add(b, *member);
}

static void decode_set(struct sql_key_read *read, struct resp_reply *r, struct sql_rows *rows)
{
    const str *member = fixed_string(read->filter, SET_MEMBER);

    if (member && resp_reply_array(r) != 1) r->is_bad = true;
    for (u64 left = member ? resp_reply_integer(r) != 0 : decode_cursor(read, r); left; left--)
        sql_key_add_row(read,
                        rows)[SET_MEMBER] = sql_string(member ? *member : resp_reply_string(r));
}

/* ---- zsets ---- */

enum { ZSET_MEMBER = 1, ZSET_SCORE };

static const struct sql_column zset_columns[] = {KEY_COLUMN,
                                                 {"member", "TEXT", SQL_PRIMARY, BIT(SQL_EQ)},
                                                 {"score", "REAL", 0, SQL_RANGE_OPERATORS}};

static void add_bound(struct sql_batch *b, struct sql_bound bound)
{
    struct buf text = {0};

    sql_put_bound(&text, bound);
    sql_batch_add(b, buf_str(&text));
    buf_done(&text);
}

static void request_zset(const struct sql_key_read *read, struct sql_batch *b)
{
    const str *member = fixed_string(read->filter, ZSET_MEMBER);
    struct sql_range scores;

    begin_request(read, b, member ? "ZSCORE" : "ZRANGE");
    if (member) {
        sql_batch_add(b, *member);
        return;
    }
    (void)sql_filter_range(read->filter, ZSET_SCORE, &scores);
    add_bound(b, scores.low);
    add_bound(b, scores.high);
    sql_batch_add_text(b, "BYSCORE");
    sql_batch_add_text(b, "LIMIT");
    sql_batch_add_number(b, read->offset);
    sql_batch_add_number(b, read->page_size);
    sql_batch_add_text(b, "WITHSCORES");
}

static void decode_zset(struct sql_key_read *read, struct resp_reply *r, struct sql_rows *rows)
{
    const str *member = fixed_string(read->filter, ZSET_MEMBER);
    u64 count = member ? !resp_reply_null(r) : resp_reply_array(r) / 2;

    for (u64 i = 0; i < count; i++) {
        struct sql_value *row = sql_key_add_row(read, rows);
        double score = 0;
        row[ZSET_MEMBER] = sql_string(member ? *member : resp_reply_string(r));
        if (!search_parse_number(resp_reply_string(r), &score)) r->is_bad = true;
        row[ZSET_SCORE] = sql_real(score);
    }
    if (!member) advance_offset(read, count);
}

/* ---- streams ---- */

enum { STREAM_ID = 1, STREAM_MS, STREAM_POSITION, STREAM_FIELD, STREAM_VALUE };

#define LAST_STREAM_ID "18446744073709551615-18446744073709551615"

/* An entry may repeat a field, so the position is part of the primary key. */
static const struct sql_column stream_columns[] = {KEY_COLUMN,
                                                   {"id", "TEXT", SQL_PRIMARY, 0},
                                                   {"ms", "INTEGER", 0, SQL_RANGE_OPERATORS},
                                                   {"position", "INTEGER", SQL_PRIMARY, 0},
                                                   {"field", "TEXT", 0, 0},
                                                   {"value", "TEXT", 0, 0}};

static void add_stream_bound(struct sql_batch *b, double ms, const char *unbounded)
{
    if (ms >= 0 && ms < 0x1p53)
        sql_batch_add_number(b, (u64)ms);
    else
        sql_batch_add_text(b, unbounded);
}

static void request_stream(const struct sql_key_read *read, struct sql_batch *b)
{
    char after[sizeof read->cursor + 1];
    struct sql_range ms;

    (void)sql_filter_range(read->filter, STREAM_MS, &ms);
    snprintf(after, sizeof after, "(%s", read->cursor);
    begin_request(read, b, "XRANGE");
    if (read->cursor[0])
        sql_batch_add_text(b, after);
    else
        add_stream_bound(b, ms.low.number, "-");
    add_stream_bound(b, ms.high.number, "+");
    sql_batch_add_text(b, "COUNT");
    sql_batch_add_number(b, read->page_size);
}

static void decode_entry(struct sql_key_read *read, struct resp_reply *r, struct sql_rows *rows)
{
    if (resp_reply_array(r) != 2) r->is_bad = true;
    str id = resp_reply_string(r);
    if (!sql_key_set_cursor(read, id)) r->is_bad = true;
    struct sql_value ms = sql_number(str_from(id.at, strcspn(read->cursor, "-")));
    u64 count = resp_reply_array(r) / 2;

    for (u64 i = 0; i < count; i++) {
        struct sql_value *row = sql_key_add_row(read, rows);
        row[STREAM_ID] = sql_string(id);
        row[STREAM_MS] = ms;
        row[STREAM_POSITION] = sql_integer((i64)i);
        row[STREAM_FIELD] = sql_string(resp_reply_string(r));
        row[STREAM_VALUE] = sql_string(resp_reply_string(r));
    }
}

static void decode_stream(struct sql_key_read *read, struct resp_reply *r, struct sql_rows *rows)
{
    u64 count = resp_reply_array(r);

    for (u64 i = 0; i < count; i++) decode_entry(read, r, rows);
    /* XRANGE refuses to start after the greatest id. */
    read->has_more = count == read->page_size && strcmp(read->cursor, LAST_STREAM_ID) != 0;
}

/* ---- The tables ---- */

static struct sql_scan *scan_table(const struct sql_table *base, struct sql_client *client,
                                   const struct sql_filter *filter)
{
    const struct key_table *t = (const struct key_table *)base;
    const str *wanted = t->type ? NULL : fixed_string(filter, KEYS_TYPE);
    str type = wanted ? *wanted : str_of(t->type ? t->type : "");

    return sql_key_scan_new(&t->reader, type, base, client, filter);
}

#define TABLE(name, columns)                                                                       \
    {                                                                                              \
        name, columns, ARRAY_LEN(columns), scan_table                                              \
    }

static const struct key_table tables[] = {
    {TABLE("keys", keys_columns), NULL, {request_key, decode_key, true}},
    {TABLE("strings", value_columns), "string", {request_string, decode_value, true}},
    {TABLE("hashes", hash_columns), "hash", {request_hash, decode_hash, false}},
    {TABLE("lists", list_columns), "list", {request_list, decode_list, false}},
    {TABLE("sets", set_columns), "set", {request_set, decode_set, false}},
    {TABLE("zsets", zset_columns), "zset", {request_zset, decode_zset, false}},
    {TABLE("streams", stream_columns), "stream", {request_stream, decode_stream, false}},
    {TABLE("documents", value_columns), "ReJSON-RL", {request_document, decode_value, true}},
};

const struct sql_table *sql_key_table(u32 index)
{
    return index < ARRAY_LEN(tables) ? &tables[index].base : NULL;
}
