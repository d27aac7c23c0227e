/* See aborted.h. The row of a range:
 *
 *     key    'a' | marker:u64, big-endian
 *     value  producer_id:u64 | first:u64 | stable:u64 */
#include "model/topic/aborted.h"

#include "base/search.h"

#define KEY_BYTES   9
#define VALUE_BYTES 24

void topic_aborted_done(struct topic_aborted *t)
{
    mem_free(t->items);
    *t = (struct topic_aborted){0};
}

static u32 place_of(const struct topic_aborted *t, u64 marker)
{
    u32 at;

    LOWER_BOUND(at, t->count, t->items[at].marker < marker);
    return at > t->dropped ? at : t->dropped;
}

void topic_aborted_add(struct topic_aborted *t, const struct aborted_range *range)
{
    u32 at = place_of(t, range->marker);

    if (at < t->count && t->items[at].marker == range->marker) return;
    t->items = mem_insert(t->items, at, &t->count, &t->cap, sizeof *t->items);
    t->items[at] = *range;
    if (at < t->stored) t->stored = at;
}

void topic_aborted_drop_before(struct topic_aborted *t, u64 offset)
{
    t->dropped = place_of(t, offset);
}

const struct aborted_range *topic_aborted_next(const struct topic_aborted *t, u64 first, u64 end,
                                               u32 *at)
{
    if (!*at) *at = place_of(t, first);
    while (*at < t->count) {
        const struct aborted_range *range = &t->items[*at];
        *at = range->stable >= end ? t->count : *at + 1;
        if (range->first < end) return range;
    }
    return NULL;
}

/* ---- Rows ---- */

static void give_row(const struct topic_aborted *t, u32 at, machine_row_fn fn, void *context)
{
    const struct aborted_range *range = &t->items[at];
    u8 key[KEY_BYTES] = {TOPIC_ABORTED_ROW}, value[VALUE_BYTES];

    put_u64be(key + 1, range->marker);
    put_u64(value, range->producer_id);
    put_u64(value + 8, range->first);
    put_u64(value + 16, range->stable);
    fn(context, str_from(key, sizeof key),
       at < t->dropped ? (str){0} : str_from(value, sizeof value));
}

static void forget_deleted(struct topic_aborted *t)
{
    if (!t->deleting) return;
    t->count -= t->deleting;
    t->dropped -= t->deleting;
    t->stored -= t->deleting;
    memmove(t->items, t->items + t->deleting, t->count * sizeof *t->items);
}

void topic_aborted_rows(struct topic_aborted *t, enum machine_rows which, machine_row_fn fn,
                        void *context)
{
    if (which == MACHINE_ROWS_FAILED) {
        t->stored = t->deleting = 0;
    } else if (which == MACHINE_ROWS_ALL) {
        for (u32 i = t->dropped; i < t->count; i++) give_row(t, i, fn, context);
    } else {
        forget_deleted(t);
        for (u32 i = 0; i < t->dropped; i++) give_row(t, i, fn, context);
        for (u32 i = (u32)u64_max(t->dropped, t->stored); i < t->count; i++)
            give_row(t, i, fn, context);
        t->stored = t->count;
        t->deleting = t->dropped;
    }
}

err topic_aborted_decode(str key, str value, struct aborted_range *out)
{
    if (key.len != KEY_BYTES || key.at[0] != TOPIC_ABORTED_ROW || value.len != VALUE_BYTES)
        return ERR_MALFORMED;
    *out = (struct aborted_range){.producer_id = get_u64(value.at),
                                  .first = get_u64(value.at + 8),
                                  .marker = get_u64be(key.at + 1),
                                  .stable = get_u64(value.at + 16)};
    return out->first < out->marker ? OK : ERR_MALFORMED;
}

err topic_aborted_restore(struct topic_aborted *t, str key, str value)
{
    struct aborted_range range;

    if (topic_aborted_decode(key, value, &range)) return ERR_MALFORMED;
    topic_aborted_add(t, &range);
    t->stored = t->count;
    return OK;
}
