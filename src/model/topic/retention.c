/* Retention by time and size. The leader judges by its own index, extent by extent, and logs the new
 * start offset (maintenance.c). Each replica then drops the files that lie wholly below it. */
#include "base/mutant.h"
#include "model/topic/topic_internal.h"

/* Clocks of producers may be this far ahead before status blames them. */
#define FUTURE_MS 60000

/* A place in the index. `extent` is NULL at the end. */
struct cursor {
    const struct segment_file *file, *last_file;
    const struct segment_extent *extent;
};

static struct cursor cursor_at(const struct topic *t, u64 offset)
{
    const struct segment_list *list = segments_list(t->segments);
    u32 at = segment_list_find(list, offset);

    if (at == list->count) return (struct cursor){0};
    const struct segment_file *f = &list->files[at];
    return (struct cursor){f, &list->files[list->count - 1],
                           &f->extents[segment_file_find(f, offset)]};
}

static void cursor_next(struct cursor *c)
{
    if (++c->extent < c->file->extents + c->file->count) return;
    c->extent = c->file < c->last_file ? (++c->file)->extents : NULL;
}

static u64 bytes_before(const struct topic *t, const struct cursor *c)
{
    u64 bytes = c->extent->position - c->file->extents[0].position;

    for (const struct segment_file *f = segments_list(t->segments)->files; f < c->file; f++)
        bytes += f->bytes;
    return bytes;
}

u64 topic_bytes_from(const struct topic *t, u64 offset)
{
    struct cursor c = cursor_at(t, offset);

    return c.extent ? segments_bytes(t->segments) - bytes_before(t, &c) : 0;
}

u64 topic_trim_fetch(const struct topic *t, u64 offset)
{
    if (!topic_aborted_has_before(&t->aborted, offset)) return 0;
    return topic_rows_fetch(&t->rows, TOPIC_ABORTED_ROW, t->aborted.first, 0);
}

void topic_trim(struct topic *t, u64 offset)
{
    if (!MUTANT(topic_trim_keeps_aborted)) topic_aborted_drop_before(&t->aborted, offset);
    if (offset <= t->state.start) return;
    assert(offset <= t->state.end);
    t->state.start = offset;
    topic_epochs_drop_before(&t->epochs, offset);
    segments_drop_before(t->segments, offset);
}

void topic_drop_files_before(struct topic *t, u64 offset)
{
    const struct segment_list *list = segments_list(t->segments);
    u32 count = segment_list_find(list, offset);

    if (!count) return;
    t->dropped_to = u64_max(t->dropped_to, list->files[count - 1].end);
    segments_drop_before(t->segments, offset);
}

bool topic_trim_frees_file(const struct topic *t, u64 offset)
{
    const struct segment_list *list = segments_list(t->segments);

    return offset > t->state.start && list->count && list->files[0].end <= offset;
}

/* `bytes` counts the extent and all after it. As in Kafka, at least retention.bytes remain. */
static u64 expires_at_ms(const struct topic *t, const struct cursor *c, u64 bytes)
{
    i64 timestamp = c->extent->timestamp_max;

    if (bytes - c->extent->bytes >= t->settings.retention_bytes) return 0;
    if (MUTANT(topic_retention_ignores_timestamps)) return 0;
    u64 due_ms = topic_after(topic_age_from_ms(c->file, timestamp), t->settings.retention_ms);
    if (c->file->created_ms > topic_time_ms(t) + FUTURE_MS) return due_ms; /* a clock was wrong */
    return u64_max(due_ms, c->file->created_ms + topic_grace_ms(t));
}

static bool is_enabled(const struct topic *t)
{
    return t->settings.deletes && !t->state.is_restoring;
}

u64 topic_retention_start(const struct topic *t, u64 now_ms)
{
    u64 start = t->state.start, bytes = topic_bytes_from(t, start);

    if (!is_enabled(t)) return start;
    for (struct cursor c = cursor_at(t, start); c.extent; cursor_next(&c)) {
        if (expires_at_ms(t, &c, bytes) > now_ms) break;
        start = segment_extent_end(c.extent);
        bytes -= c.extent->bytes;
    }
    start = u64_min(start, u64_max(topic_finished_offset(t), t->state.start));
    return u64_min(start, topic_stable_offset(t));
}

u64 topic_retention_due_ms(const struct topic *t)
{
    struct cursor oldest = cursor_at(t, t->state.start);

    if (!is_enabled(t) || !oldest.extent) return TOPIC_UNLIMITED;
    return expires_at_ms(t, &oldest, topic_bytes_from(t, t->state.start));
}

static enum topic_holder holder(const struct topic *t, const struct cursor *oldest, u64 now_ms)
{
    const struct topic_settings *set = &t->settings;

    if (segments_is_pinned(t->segments)) return TOPIC_HELD_BY_TRANSFER;
    if (!oldest->extent) return TOPIC_HELD_BY_NOTHING;
    if (topic_retention_due_ms(t) <= now_ms && topic_finished_offset(t) <= t->state.start)
        return TOPIC_HELD_BY_GROUP;
    if (topic_retention_due_ms(t) <= now_ms)
        return topic_stable_offset(t) == t->state.start ? TOPIC_HELD_BY_TRANSACTION
                                                        : TOPIC_HELD_BY_NOTHING;
    if (!set->deletes) return TOPIC_HELD_BY_COMPACT_POLICY;
    if (set->retention_ms == TOPIC_UNLIMITED)
        return set->retention_bytes == TOPIC_UNLIMITED ? TOPIC_HELD_BY_NO_LIMIT
                                                       : TOPIC_HELD_BY_RETENTION_BYTES;
    if (oldest->extent->timestamp_max > (i64)(now_ms + FUTURE_MS))
        return TOPIC_HELD_BY_FUTURE_TIMESTAMP;
    return TOPIC_HELD_BY_RETENTION_TIME;
}

void topic_retention_describe(const struct topic *t, u64 now_ms, struct topic_stats *out)
{
    struct cursor oldest = cursor_at(t, t->state.start);

    out->holder = (u8)holder(t, &oldest, now_ms);
    out->oldest_timestamp = oldest.extent ? oldest.extent->timestamp_max : -1;
    out->newest_timestamp = -1;
    if (!oldest.extent) return;
    for (const struct segment_file *f = oldest.file; f <= oldest.last_file; f++)
        if (f->timestamp_max > out->newest_timestamp) out->newest_timestamp = f->timestamp_max;
}
