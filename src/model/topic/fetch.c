/* Fetch: whole batches from an offset on. Files hold only committed batches, so any replica may
 * return all that it has. */
#include "base/mutant.h"
#include "model/topic/topic_internal.h"

struct fetching {
    u64 next, end; /* offsets */
    u64 enough;    /* an offset too */
    u64 room;      /* bytes */
    bool takes_any_size, is_full;
};

static u64 visible_end(const struct topic *t, const struct topic_fetch *request)
{
    return request->flags & TOPIC_READ_COMMITTED ? topic_stable_offset(t) : t->state.end;
}

bool topic_fetch_waits(const struct topic *t, const struct topic_fetch *request)
{
    return request->flags & TOPIC_WAIT && request->offset >= visible_end(t, request);
}

static err take_run(struct fetching *f, const struct segment_run *run, struct buf *out)
{
    struct kafka_batch batch;

    /* Growing batch by batch would copy the reply several times. */
    if (run->end < u64_min(f->end, f->enough) && run->batches.len >= f->room / 16)
        buf_reserve(out, f->room);
    for (str rest = run->batches; rest.len;) {
        if (kafka_batch_next(&rest, &batch)) return ERR_CORRUPT;
        u64 end = (u64)kafka_batch_last_offset(&batch) + 1;
        bool is_earlier = MUTANT(topic_fetch_skips_partial_batch) ? (u64)batch.base_offset < f->next
                                                                  : end <= f->next;
        if (is_earlier) continue;
        f->is_full = end > f->end || f->next >= f->enough ||
                     (batch.bytes.len > f->room && !f->takes_any_size);
        if (f->is_full) return OK;
        buf_append_str(out, batch.bytes);
        f->room -= u64_min(f->room, batch.bytes.len);
        f->takes_any_size = false;
        f->next = end;
    }
    f->next = run->batches.len ? u64_max(f->next, run->end) : f->end;
    return OK;
}

static bool wants_more(const struct fetching *f)
{
    return f->next < u64_min(f->end, f->enough) && !f->is_full &&
           (f->takes_any_size || f->room >= KAFKA_BATCH_HEADER_BYTES);
}

/* What is in memory is returned at once, and the disk reads on for the next fetch. */
static err take_batches(struct topic *t, struct fetching *f, struct buf *out)
{
    size_t len = out->len;

    while (wants_more(f)) {
        struct segment_run run;
        err e = segments_read(t->segments, f->next, f->room, &run);
        if (!e) e = take_run(f, &run, out);
        if (e) return out->len > len ? OK : e;
    }
    return OK;
}

static bool may_list_aborted(const struct topic *t, const struct topic_fetch *request)
{
    return request->flags & TOPIC_READ_COMMITTED &&
           topic_aborted_has_from(&t->aborted, request->offset);
}

u64 topic_fetch_aborted_rows(const struct topic *t, const struct topic_fetch *request)
{
    u64 batches = u64_min(request->bytes_max, TOPIC_FETCH_BYTES_MAX) / KAFKA_BATCH_HEADER_BYTES;

    if (!may_list_aborted(t, request)) return 0;
    return topic_rows_fetch(&t->rows, TOPIC_ABORTED_ROW, request->offset, (u32)batches / 2);
}

static void list_aborted(struct topic *t, u64 first, u64 end, struct buf *out)
{
    struct row_cursor c = topic_rows_from(&t->rows, TOPIC_ABORTED_ROW, first);

    for (struct aborted_range range = {0}; range.stable < end && topic_aborted_next(&c, &range);) {
        if (range.first >= end) continue;
        buf_append_u64(out, range.producer_id);
        buf_append_u64(out, range.first);
    }
    row_cursor_close(&c);
}

err topic_fetch(struct topic *t, const struct topic_fetch *request, struct buf *out)
{
    struct topic_reply reply = {.kind = TOPIC_FETCH, .offsets = topic_offsets_of(t)};
    struct fetching f = {.next = request->offset,
                         .end = visible_end(t, request),
                         .enough = request->end ? request->end : UINT64_MAX,
                         .room = u64_min(request->bytes_max, TOPIC_FETCH_BYTES_MAX),
                         .takes_any_size = request->flags & TOPIC_AT_LEAST_ONE};

    reply.offsets.start = topic_readable_start(t);
    if (request->offset < reply.offsets.start) reply.status = TOPIC_BEFORE_START;
    if (request->offset > t->state.end) reply.status = TOPIC_BEYOND_END;
    topic_reply_encode(&reply, out);
    if (reply.status) return OK;

    size_t batches_at = out->len;
    err e = take_batches(t, &f, out);
    u8 *fetched = buf_bytes(out) + batches_at - TOPIC_FETCHED_BYTES;
    size_t bytes = out->len - batches_at;
    put_u64(fetched, f.next);
    put_u32(fetched + sizeof(u64), (u32)bytes);
    t->counters.fetched_bytes += bytes;
    if (bytes && may_list_aborted(t, request)) list_aborted(t, request->offset, f.next, out);
    return e;
}
