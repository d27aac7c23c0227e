/* See aborted.h. The row of a range:
 *
 *     key    'a' | marker:u64, big-endian
 *     value  producer_id:u64 | first:u64 | stable:u64 */
#include "model/topic/aborted.h"

#define VALUE_BYTES 24

static void count_new(struct topic_aborted *t, u64 marker)
{
    t->first = t->count++ ? u64_min(t->first, marker) : marker;
    t->last = u64_max(t->last, marker);
}

void topic_aborted_add(struct topic_aborted *t, const struct aborted_range *range)
{
    u8 bytes[TOPIC_KEY_BYTES], value[VALUE_BYTES];
    str key = topic_key(bytes, TOPIC_ABORTED_ROW, range->marker);

    if (topic_aborted_has_from(t, range->marker) && row_table_get(&t->rows->table, key, &(str){0}))
        return;
    put_u64(value, range->producer_id);
    put_u64(value + 8, range->first);
    put_u64(value + 16, range->stable);
    row_table_put(&t->rows->table, key, str_from(value, sizeof value));
    count_new(t, range->marker);
}

void topic_aborted_drop_before(struct topic_aborted *t, u64 offset)
{
    u64 left = t->rows->is_paged ? t->rows->page_rows : UINT64_MAX;
    struct aborted_range range;

    if (!topic_aborted_has_before(t, offset)) return;
    struct row_cursor c = topic_rows_from(t->rows, TOPIC_ABORTED_ROW, t->first);
    for (; topic_aborted_next(&c, &range); left--, t->count--) {
        t->first = range.marker;
        if (!left || range.marker >= offset) break;
        row_table_delete(c.table, c.key);
    }
    row_cursor_close(&c);
    if (!t->count) t->first = t->last = 0;
}

void topic_aborted_recount(struct topic_aborted *t)
{
    struct row_cursor c = topic_rows_from(t->rows, TOPIC_ABORTED_ROW, 0);

    *t = (struct topic_aborted){.rows = t->rows};
    for (struct aborted_range range; topic_aborted_next(&c, &range);) count_new(t, range.marker);
    row_cursor_close(&c);
}

bool topic_aborted_next(struct row_cursor *c, struct aborted_range *out)
{
    return row_cursor_next(c) &&
           row_table_require(c->table, !topic_aborted_decode(c->key, c->value, out));
}

err topic_aborted_decode(str key, str value, struct aborted_range *out)
{
    if (key.len != TOPIC_KEY_BYTES || key.at[0] != TOPIC_ABORTED_ROW || value.len != VALUE_BYTES)
        return ERR_MALFORMED;
    *out = (struct aborted_range){.producer_id = get_u64(value.at),
                                  .first = get_u64(value.at + 8),
                                  .marker = get_u64be(key.at + 1),
                                  .stable = get_u64(value.at + 16)};
    return out->first < out->marker ? OK : ERR_MALFORMED;
}
