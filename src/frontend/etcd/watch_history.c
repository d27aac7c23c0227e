/* The events of a catch-up reply, for all watchers that share the reply. A read ends with a whole
 * revision, so its reply can far exceed its budget. The events are therefore encoded, sorted and
 * freed in batches, one in each iteration. */
#include "frontend/etcd/watch_internal.h"

#include "base/mem.h"
#include "base/search.h"

#include <stdlib.h>

static int compare_keys(const void *a, const void *b)
{
    const struct watch_batch_event *x = a, *y = b;

    return str_compare(x->event->key, y->event->key);
}

static int compare_order(const void *a, const void *b)
{
    const struct watch_batch_event *x = a, *y = b;

    return (x->order > y->order) - (x->order < y->order);
}

/* Returns the bytes of `events` that the batch has taken. */
static size_t add_batch(struct watch_history *h, const struct etcd_watches *ws, str events)
{
    struct reader in = reader_of(events);
    struct watch_batch b = {0};
    struct mvcc_event event;
    size_t taken = 0, bytes_max = watch_config(ws)->etcd_piece_bytes;
    u32 cap = 0, count_max = watch_part_steps(ws) / 2;

    for (; b.count <= count_max && taken <= bytes_max; b.count++) {
        if (!mvcc_event_next(&in, &event)) {
            taken = events.len;
            break;
        }
        b.by_key = mem_grow(b.by_key, b.count, &cap, sizeof *b.by_key);
        b.by_key[b.count] = (struct watch_batch_event){watch_event_new(&event), b.count};
        taken = events.len - reader_left(&in);
    }
    if (!b.count) return taken;
    qsort(b.by_key, b.count, sizeof *b.by_key, compare_keys);
    b.matches = mem_zalloc_array(b.count, sizeof *b.matches);
    h->batches = mem_grow(h->batches, h->count, &h->cap, sizeof *h->batches);
    h->batches[h->count++] = b;
    return taken;
}

void watch_history_begin(struct watch_history *h, const struct etcd_watches *ws,
                         struct mvcc_events events)
{
    str all = reader_str(&events.events, reader_left(&events.events));

    *h = (struct watch_history){.through = events.through};
    size_t taken = add_batch(h, ws, all);
    if (taken < all.len) buf_append(&h->unread, all.at + taken, all.len - taken);
}

void watch_history_read_batch(struct watch_history *h, const struct etcd_watches *ws)
{
    buf_consume(&h->unread, add_batch(h, ws, buf_str(&h->unread)));
    if (!h->unread.len) buf_done(&h->unread);
}

void watch_history_free_batch(struct watch_history *h)
{
    h->through = 0;
    buf_done(&h->unread);
    if (h->count) {
        struct watch_batch *b = &h->batches[--h->count];
        for (u32 i = 0; i < b->count; i++) mem_free(b->by_key[i].event);
        mem_free(b->by_key);
        mem_free(b->matches);
    }
    if (h->count) return;
    mem_free(h->batches);
    *h = (struct watch_history){0};
}

u32 watch_batch_match(struct watch_batch *b, struct mvcc_span span)
{
    u32 at, count = 0;

    LOWER_BOUND(at, b->count, str_compare(b->by_key[at].event->key, span.key) < 0);
    for (; at < b->count && mvcc_span_contains(span, b->by_key[at].event->key); at++)
        b->matches[count++] = b->by_key[at];
    qsort(b->matches, count, sizeof *b->matches, compare_order);
    return count;
}
