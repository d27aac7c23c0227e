/* ListOffsets. The index has an upper bound of the timestamps in each file and extent, so a search
 * by time usually reads one extent. The bound may belong to a record that has been deleted. */
#include "model/topic/topic_internal.h"

struct search {
    struct topic *topic;
    u64 first, end;      /* the offsets that count */
    bool wants_greatest; /* else the first record that is good enough ends the search */
    i64 timestamp;       /* of the record found, or else the least that is good enough */
    u64 offset;          /* of the record found; NOT_FOUND: none yet */
    struct buf records;
};

#define NOT_FOUND UINT64_MAX

/* Could records from `first` to `end`, none later than `timestamp`, improve the result? */
static bool may_improve(const struct search *s, u64 first, u64 end, i64 timestamp)
{
    if (end <= s->first || first >= s->end) return false;
    if (s->offset != NOT_FOUND && !s->wants_greatest) return false;
    return timestamp > s->timestamp || (timestamp == s->timestamp && first < s->offset);
}

static err search_batch(struct search *s, const struct kafka_batch *batch)
{
    struct kafka_records records;
    struct kafka_record record;

    if (kafka_records_open(batch, KAFKA_RECORDS_BYTES_MAX, &s->records, &records))
        return ERR_CORRUPT;
    while (kafka_records_next(&records, &record)) {
        u64 offset = (u64)record.offset;
        if (!may_improve(s, offset, offset + 1, record.timestamp)) continue;
        s->timestamp = record.timestamp;
        s->offset = offset;
    }
    return kafka_records_end(&records) ? ERR_CORRUPT : OK;
}

static err search_run(struct search *s, const struct segment_extent *x, str batches)
{
    struct kafka_batch batch;
    err e = OK;

    while (batches.len && !e) {
        if (kafka_batch_next(&batches, &batch)) return ERR_CORRUPT;
        u64 first = (u64)batch.base_offset, end = (u64)kafka_batch_last_offset(&batch) + 1;
        if (first >= segment_extent_end(x)) break;
        if (may_improve(s, first, end, batch.max_timestamp)) e = search_batch(s, &batch);
    }
    return e;
}

static err search_extent(struct search *s, const struct segment_extent *x)
{
    u64 next = u64_max(x->first, s->first), end = segment_extent_end(x);

    while (next < end && may_improve(s, next, end, x->timestamp_max)) {
        struct segment_run run;
        err e = segments_read(s->topic->segments, next, x->bytes, &run);
        if (!e) e = search_run(s, x, run.batches);
        if (e || !run.batches.len) return e;
        next = run.end;
    }
    return OK;
}

/* The greatest timestamp is looked for from the end, where it usually is. */
static err search_all(struct search *s)
{
    const struct segment_list *list = segments_list(s->topic->segments);
    err e = OK;

    for (u32 i = 0; i < list->count && !e; i++) {
        const struct segment_file *f = &list->files[s->wants_greatest ? list->count - 1 - i : i];
        if (!may_improve(s, f->first, f->end, f->timestamp_max)) continue;
        for (u32 k = 0; k < f->count && !e; k++)
            e = search_extent(s, &f->extents[s->wants_greatest ? f->count - 1 - k : k]);
    }
    return e;
}

/* The first extent with the greatest bound. After it has been searched, few others can matter. */
static const struct segment_extent *most_promising(const struct search *s)
{
    const struct segment_list *list = segments_list(s->topic->segments);
    const struct segment_extent *best = NULL;

    for (u32 i = list->count; i-- > 0;) {
        const struct segment_file *f = &list->files[i];
        if (best && f->timestamp_max < best->timestamp_max) continue;
        for (u32 k = f->count; k-- > 0;) {
            const struct segment_extent *x = &f->extents[k];
            if (may_improve(s, x->first, segment_extent_end(x), x->timestamp_max) &&
                (!best || x->timestamp_max >= best->timestamp_max))
                best = x;
        }
    }
    return best;
}

static err search_by_time(struct search *s)
{
    const struct segment_extent *first = s->wants_greatest ? most_promising(s) : NULL;
    err e = first ? search_extent(s, first) : OK;

    if (!e) e = search_all(s);
    buf_done(&s->records);
    return e;
}

static struct topic_position position_at(const struct topic *t, u64 offset, i64 timestamp)
{
    if (offset == NOT_FOUND) return (struct topic_position){-1, -1, -1};
    return (struct topic_position){(i64)offset, timestamp, topic_epochs_at(&t->epochs, offset)};
}

err topic_list_offset(struct topic *t, const struct topic_list_offset *request,
                      struct topic_position *out)
{
    i64 wanted = request->timestamp;
    struct search s = {.topic = t,
                       .first = topic_readable_start(t),
                       .end = request->read_committed ? topic_stable_offset(t) : t->state.end,
                       .wants_greatest = wanted == TOPIC_MAX_TIMESTAMP,
                       .timestamp = wanted < 0 ? 0 : wanted,
                       .offset = NOT_FOUND};

    if (wanted == TOPIC_LATEST) {
        *out = position_at(t, s.end, -1);
    } else if (wanted == TOPIC_EARLIEST || wanted == TOPIC_EARLIEST_LOCAL) {
        *out = position_at(t, s.first, -1);
    } else {
        err e = wanted >= 0 || s.wants_greatest ? search_by_time(&s) : OK;
        if (e) return e;
        *out = position_at(t, s.offset, s.timestamp);
    }
    return OK;
}
