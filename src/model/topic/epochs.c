/* See epochs.h. */
#include "model/topic/epochs.h"

#include "base/mem.h"
#include "base/search.h"

void topic_epochs_done(struct topic_epochs *t)
{
    mem_free(t->items);
    *t = (struct topic_epochs){0};
}

static void push(struct topic_epochs *t, struct topic_epoch epoch)
{
    t->items = mem_grow(t->items, t->count, &t->cap, sizeof *t->items);
    t->items[t->count++] = epoch;
}

i32 topic_epochs_note(struct topic_epochs *t, u64 term, u64 offset)
{
    i32 epoch = (i32)u64_min(term, INT32_MAX);

    if (t->count && epoch <= t->items[t->count - 1].epoch) return t->items[t->count - 1].epoch;
    if (t->count == TOPIC_EPOCHS_MAX) mem_remove(t->items, 0, &t->count, sizeof *t->items);
    push(t, (struct topic_epoch){.first = offset, .epoch = epoch});
    return epoch;
}

void topic_epochs_drop_before(struct topic_epochs *t, u64 offset)
{
    while (t->count > 1 && t->items[1].first <= offset)
        mem_remove(t->items, 0, &t->count, sizeof *t->items);
}

i32 topic_epochs_at(const struct topic_epochs *t, u64 offset)
{
    u32 later;

    LOWER_BOUND(later, t->count, t->items[later].first <= offset);
    return later ? t->items[later - 1].epoch : -1;
}

struct topic_position topic_epochs_end_of(const struct topic_epochs *t, i32 epoch, u64 end)
{
    u32 later;

    if (epoch < 0) return (struct topic_position){-1, -1, -1};
    LOWER_BOUND(later, t->count, t->items[later].epoch <= epoch);
    return (struct topic_position){.offset = (i64)(later < t->count ? t->items[later].first : end),
                                   .timestamp = -1,
                                   .leader_epoch = later ? t->items[later - 1].epoch : epoch};
}

void topic_epochs_encode(const struct topic_epochs *t, struct buf *out)
{
    buf_append_u32(out, t->count);
    for (u32 i = 0; i < t->count; i++) {
        buf_append_u32(out, (u32)t->items[i].epoch);
        buf_append_u64(out, t->items[i].first);
    }
}

void topic_epochs_decode(struct reader *r, struct topic_epochs *out)
{
    struct topic_epoch last = {.epoch = -1};
    u32 count = reader_u32(r);

    r->bad |= count > TOPIC_EPOCHS_MAX;
    for (u32 i = 0; i < count && !r->bad; i++) {
        struct topic_epoch next = {.epoch = (i32)reader_u32(r)};
        next.first = reader_u64(r);
        r->bad |= next.epoch <= last.epoch || next.first < last.first;
        push(out, next);
        last = next;
    }
}
