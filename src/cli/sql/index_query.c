/* Translates conditions into a query of FT.SEARCH. */
#include "cli/sql/index_table.h"

/* With SQL_CONDITIONS_MAX, these keep a query within the limits of a node. */
#define TAGS_MAX            500
#define CONDITION_BYTES_MAX (32 * KIB)

static void put_field(struct buf *out, const struct search_field *f)
{
    buf_append_u8(out, '@');
    for (size_t i = 0; i < f->name.len; i++) {
        if (!search_is_word_byte(f->name.at[i])) buf_append_u8(out, '\\');
        buf_append_u8(out, f->name.at[i]);
    }
    buf_append_u8(out, ':');
}

/* A tag that every document has whose column equals the value. Empty: there is none. */
static str implied_tag(const struct search_field *f, str value)
{
    /* The column may be the text of a JSON array, whose elements are the tags. */
    if (f->place.path && str_begins(value, STR("["))) return STR("");
    while (f->separator && value.len) {
        const u8 *end = memchr(value.at, f->separator, value.len);
        if (!end) break;
        str first = str_from(value.at, (size_t)(end - value.at));
        if (search_trim(first).len) return search_trim(first);
        value = str_from(end + 1, value.len - first.len - 1);
    }
    return search_trim(value);
}

/* False: the output is incomplete, and the condition cannot be pushed down. */
static bool put_tags(struct buf *out, const struct search_field *f, const struct sql_condition *c)
{
    size_t end_max = out->len + CONDITION_BYTES_MAX;

    put_field(out, f);
    for (u32 i = 0; i < c->count; i++) {
        str tag = implied_tag(f, c->values[i].bytes);
        if (!tag.len || out->len + 2 * tag.len > end_max) return false;
        buf_append_text(out, i ? "|\"" : "{\"");
        for (size_t at = 0; at < tag.len; at++) {
            if (tag.at[at] == '"' || tag.at[at] == '\\') buf_append_u8(out, '\\');
            buf_append_u8(out, tag.at[at]);
        }
        buf_append_u8(out, '"');
    }
    buf_append_u8(out, '}');
    return true;
}

static void put_range(struct buf *out, const struct search_field *f, struct sql_range range)
{
    put_field(out, f);
    buf_append_u8(out, '[');
    sql_put_bound(out, range.low);
    buf_append_u8(out, ' ');
    sql_put_bound(out, range.high);
    buf_append_u8(out, ']');
}

static bool put_condition(struct buf *out, const struct search_field *f,
                          const struct sql_filter *filter, u32 column)
{
    struct sql_range range;

    if (f->type == FIELD_NUMERIC && sql_filter_range(filter, column, &range)) {
        put_range(out, f, range);
        return true;
    }
    const struct sql_condition *tags = sql_filter_strings(filter, column, TAGS_MAX);
    return f->type == FIELD_TAG && tags && put_tags(out, f, tags);
}

void sql_index_put_query(const struct sql_index *x, const struct sql_filter *filter,
                         struct buf *out)
{
    size_t begin = out->len;

    for (u32 i = 0; i < x->schema->field_count; i++) {
        size_t before = out->len;
        if (before > begin) buf_append_u8(out, ' ');
        if (!put_condition(out, &x->schema->fields[i], filter, SQL_FIRST_FIELD_COLUMN + i))
            buf_truncate(out, before);
    }
    if (out->len == begin) buf_append_u8(out, '*');
}

void sql_index_begin_request(const struct sql_index *x, const char *command, str query, str cursor,
                             u32 count, struct sql_batch *b)
{
    sql_batch_clear(b);
    sql_batch_begin(b, command);
    sql_batch_add(b, x->name);
    sql_batch_add(b, query);
    if (cursor.len) {
        sql_batch_add_text(b, "SCAN");
        sql_batch_add(b, cursor);
        sql_batch_add_number(b, count);
    }
    sql_batch_add_text(b, "DIALECT");
    sql_batch_add_number(b, 2);
}

bool sql_index_take_cursor(struct resp_reply *r, struct buf *cursor)
{
    if (resp_reply_array(r) != 2) return false;
    buf_clear(cursor);
    buf_append_str(cursor, resp_reply_string(r));
    return !r->is_bad && cursor->len;
}
