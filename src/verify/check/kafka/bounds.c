/* Start offsets, end offsets, and searches by time. */
#include "verify/check/kafka/check_internal.h"

static i64 deleted_before(const struct kafka_history *h, u32 log, nanos time)
{
    i64 before = 0;

    for (u32 i = 0; i < h->deletions.count; i++) {
        const struct kafka_deletion *d = &h->deletions.at[i];
        if (d->log == log && d->invoked <= time && d->before > before) before = d->before;
    }
    return before;
}

/* At most so many bytes were left from the start offset on. */
static u64 bytes_left(const struct kafka_checker *k, const struct kafka_bounds *seen)
{
    u64 bytes = 0;

    for (u32 i = 0; i < k->history->batches.count; i++) {
        const struct kafka_sent_batch *b = &k->history->batches.at[i];
        if (b->log != seen->log || b->invoked > seen->returned) continue;
        if (k->batch_offsets[i] >= seen->start || is_batch_in_doubt(k, i)) bytes += b->bytes;
    }
    return bytes;
}

static bool exceeded_size(const struct kafka_checker *k, const struct kafka_bounds *seen,
                          i64 offset)
{
    u64 limit = k->history->logs[seen->log].retention_bytes;
    struct kafka_bounds after = *seen;

    after.start = offset + 1;
    return limit && bytes_left(k, &after) >= limit;
}

static bool has_expired(const struct kafka_checker *k, const struct kafka_bounds *seen, i64 offset)
{
    nanos retention = k->history->logs[seen->log].retention;
    u32 record = k->logs[seen->log].slots[offset].record;

    return retention &&
           (record == KAFKA_NO_INDEX || k->history->records.at[record].timestamp + retention <=
                                            latest_log_time(k, seen->returned));
}

/* The highest offset that the group may have committed by then. */
static i64 committed_by(const struct kafka_history *h, u32 group, u32 log, nanos time)
{
    i64 offset = 0;

    for (u32 i = 0; i < h->commits.count; i++) {
        const struct kafka_sent_commit *c = &h->commits.at[i];
        if (c->group == group && c->log == log && c->invoked <= time &&
            c->result != KAFKA_COMMIT_REFUSED && c->offset > offset)
            offset = c->offset;
    }
    return offset;
}

static void check_groups_finished(struct kafka_checker *k, const struct kafka_bounds *seen)
{
    for (u32 group = 0; group < k->history->logs[seen->log].retains_for; group++)
        if (committed_by(k->history, group, seen->log, seen->returned) < seen->start)
            kafka_checker_fail(k, seen->log,
                               "offset %lld is gone at %.3f s, but group %u has not finished it",
                               (long long)seen->start - 1, seconds_of(seen->returned), group);
}

/* The start offset has risen from `old_start`. If the size explains one offset, it explains all
 * below. */
static void check_removal(struct kafka_checker *k, const struct kafka_bounds *seen, i64 old_start)
{
    i64 deleted = deleted_before(k->history, seen->log, seen->returned);
    i64 offset = seen->start - 1;

    while (offset >= old_start && offset >= deleted && has_expired(k, seen, offset)) offset--;
    if (offset >= old_start && offset >= deleted && !exceeded_size(k, seen, offset))
        kafka_checker_fail(k, seen->log,
                           "offset %lld is below the start offset at %.3f s, but was neither "
                           "deleted nor beyond the retention",
                           (long long)offset, seconds_of(seen->returned));
    if (seen->start > deleted) check_groups_finished(k, seen);
    k->coverage[seen->start <= deleted ? KAFKA_COVERED_DELETED : KAFKA_COVERED_EXPIRED] +=
        (u64)(seen->start - old_start);
}

static void check_current(struct kafka_checker *k, const struct kafka_bounds *seen)
{
    const struct kafka_history *h = k->history;
    const struct known_log *l = &k->logs[seen->log];

    for (i64 offset = seen->end; offset >= 0 && offset < l->end; offset++)
        if (l->slots[offset].known_at < seen->invoked)
            kafka_checker_fail(
                k, seen->log,
                "offset %lld, known at %.3f s, is lost: the log ends at %lld at %.3f s",
                (long long)offset, seconds_of(l->slots[offset].known_at), (long long)seen->end,
                seconds_of(seen->returned));
    for (const struct kafka_bounds *old = h->bounds.at; seen->start >= 0 && old < seen; old++)
        if (old->log == seen->log && old->returned < seen->invoked && old->start > seen->start)
            kafka_checker_fail(k, seen->log,
                               "the start offset falls from %lld at %.3f s to %lld at %.3f s",
                               (long long)old->start, seconds_of(old->returned),
                               (long long)seen->start, seconds_of(seen->returned));
}

/* No start offset before `time` was greater. The end of the log: no read tells. */
static i64 start_after(const struct kafka_checker *k, u32 log, nanos time)
{
    for (u32 i = 0; i < k->history->bounds.count; i++) {
        const struct kafka_bounds *b = &k->history->bounds.at[i];
        if (b->log == log && b->is_current && b->start >= 0 && b->invoked > time) return b->start;
    }
    return k->logs[log].end;
}

static void check_search(struct kafka_checker *k, const struct kafka_time_search *s)
{
    const struct known_log *l = &k->logs[s->log];
    const struct kafka_sent_record *records = k->history->records.at;
    u32 found = s->offset >= 0 && s->offset < l->end ? l->slots[s->offset].record : KAFKA_NO_INDEX;

    k->coverage[KAFKA_COVERED_SEARCHES]++;
    if (found != KAFKA_NO_INDEX && records[found].timestamp < s->timestamp)
        kafka_checker_fail(k, s->log, "a search by time at %.3f s finds the older offset %lld",
                           seconds_of(s->returned), (long long)s->offset);
    if (k->history->logs[s->log].compacts) return;
    for (i64 offset = start_after(k, s->log, s->returned); offset < l->end; offset++) {
        const struct log_slot *slot = &l->slots[offset];
        bool was_passed = s->offset >= 0 ? offset < s->offset
                                         : s->is_current && slot->known_at < s->invoked;
        if (was_passed && slot->record != KAFKA_NO_INDEX &&
            records[slot->record].timestamp >= s->timestamp)
            kafka_checker_fail(k, s->log, "a search by time at %.3f s misses offset %lld",
                               seconds_of(s->returned), (long long)offset);
    }
}

void kafka_check_bounds(struct kafka_checker *k, u32 log)
{
    const struct kafka_history *h = k->history;
    i64 start = 0;

    for (u32 i = 0; i < h->bounds.count && !k->has_failed; i++) {
        const struct kafka_bounds *seen = &h->bounds.at[i];
        if (seen->log != log) continue;
        if (seen->start > start) {
            check_removal(k, seen, start);
            start = seen->start;
        }
        if (seen->is_current) check_current(k, seen);
    }
    for (u32 i = 0; i < h->searches.count; i++)
        if (h->searches.at[i].log == log) check_search(k, &h->searches.at[i]);
}
