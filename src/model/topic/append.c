/* Produce: a committed batch gets its offsets and its leader epoch, and goes to the active file. */
#include "base/mutant.h"
#include "model/topic/topic_internal.h"

/* A file is also closed once it is as old as the retention. Otherwise a slow topic would keep
 * expired records until segment.ms, because their extent would keep getting new ones. */
u64 topic_roll_due_ms(const struct topic *t)
{
    const struct topic_settings *set = &t->settings;
    const struct segment_file *active = segments_active(t->segments);
    u64 age_ms = set->segment_ms;

    if (!active) return TOPIC_UNLIMITED;
    if (set->deletes) age_ms = u64_min(age_ms, set->retention_ms);
    if (set->compacts) age_ms = u64_min(age_ms, set->max_compaction_lag_ms);
    return topic_after(active->created_ms, u64_max(age_ms, t->options.upkeep_gap_ms));
}

/* After a start, the log is replayed before the settings arrive. A file then takes a small share of
 * the partition, which suits any quota, and the number of files grows only logarithmically. */
static u64 file_bytes_max(const struct topic *t)
{
    enum { SHARES = 8, BYTES_MIN = 256 * KIB };

    if (t->settings.segment_bytes) return t->settings.segment_bytes;
    return u64_min(u64_max(segments_bytes(t->segments) / SHARES, BYTES_MIN),
                   TOPIC_SETTINGS_DEFAULT.segment_bytes);
}

/* A batch that is about to expire gets at least half of a file's grace period. */
static bool needs_new_grace(const struct topic *t, const struct segment_file *active, i64 timestamp,
                            u64 now_ms)
{
    u64 half_ms = topic_grace_ms(t) / 2;

    return t->settings.deletes && timestamp >= 0 &&
           topic_after((u64)timestamp, t->settings.retention_ms) < now_ms + half_ms &&
           now_ms > active->created_ms + u64_max(half_ms, t->options.upkeep_gap_ms);
}

/* Space comes back only by whole files, so a file that has lost records takes no new ones. */
static bool needs_new_file(const struct topic *t, const struct kafka_batch *batch, u64 now_ms)
{
    const struct segment_file *active = segments_active(t->segments);

    return active && (active->bytes + batch->bytes.len > file_bytes_max(t) ||
                      active->first < t->state.start || now_ms >= topic_roll_due_ms(t) ||
                      needs_new_grace(t, active, batch->max_timestamp, now_ms));
}

void topic_append(struct topic *t, const struct kafka_batch *batch, u64 offset, u64 term)
{
    u8 head[KAFKA_BATCH_HEADER_BYTES];
    u64 now_ms = topic_time_ms(t);
    struct segment_batch stored = {
        .first = offset,
        .end = offset + (u64)batch->last_offset_delta + 1,
        .timestamp_max = batch->max_timestamp,
        .head = str_from(head, sizeof head),
        .body = str_from(batch->bytes.at + sizeof head, batch->bytes.len - sizeof head)};

    assert(offset >= t->state.end);
    mem_copy(head, batch->bytes.at, sizeof head);
    kafka_batch_assign(head, (i64)offset, topic_epochs_note(&t->epochs, term, offset));
    if (needs_new_file(t, batch, now_ms)) segments_roll(t->segments);
    segments_append(t->segments, &stored, now_ms);
    t->state.end = stored.end;
    t->counters.appended_records += (u64)batch->record_count;
    t->counters.appended_bytes += batch->bytes.len;
    topic_compaction_look_soon(t);
}

/* The header of a stored batch always has the true greatest timestamp, so an index can be built
 * from headers alone. Most batches come with it, and are not copied here. */
static void append_with_timestamp(struct topic *t, struct kafka_batch batch, i64 timestamp,
                                  bool log_append_time, u64 term)
{
    bool is_marked = batch.attributes & KAFKA_BATCH_LOG_APPEND_TIME;
    u8 *copy = NULL;

    if (batch.max_timestamp != timestamp || is_marked != log_append_time) {
        copy = mem_copy_of(batch.bytes.at, batch.bytes.len);
        kafka_batch_set_timestamp(copy, timestamp, log_append_time);
        batch.bytes.at = copy;
        batch.max_timestamp = timestamp;
    }
    topic_append(t, &batch, t->state.end, term);
    mem_free(copy);
}

enum topic_status topic_read_header(const struct topic *t, const struct topic_produce *request,
                                    struct kafka_batch *out)
{
    str bytes = request->batch;

    if (kafka_batch_next(&bytes, out) || bytes.len) return TOPIC_INVALID_BATCH;
    if (out->attributes & KAFKA_BATCH_CONTROL) return TOPIC_INVALID_BATCH;
    if (!(out->attributes & KAFKA_BATCH_TRANSACTIONAL) != !request->serial)
        return TOPIC_OUTSIDE_TRANSACTION;
    if (request->serial && out->producer_id < 0) return TOPIC_INVALID_BATCH;
    if (out->record_count < 1 || out->last_offset_delta != out->record_count - 1 ||
        t->state.end + (u64)out->record_count > TOPIC_OFFSET_MAX)
        return TOPIC_INVALID_BATCH;
    if (out->producer_id >= 0 && (out->producer_epoch < 0 || out->base_sequence < 0))
        return TOPIC_INVALID_BATCH;
    return TOPIC_OK;
}

/* *stored has the offset and the timestamp of a new batch, and gets those of a duplicate. */
static enum topic_status admit(struct topic *t, const struct kafka_batch *batch,
                               const struct topic_produce *request, struct producer_batch *stored,
                               bool *is_duplicate)
{
    u64 serial = request->serial;
    u32 first = (u32)batch->base_sequence;
    u32 last = (first + (u32)batch->last_offset_delta) & PRODUCER_SEQUENCE_MASK;
    struct producer_write write = {.id = (u64)batch->producer_id,
                                   .now_us = hlc_us(t->state.clock),
                                   .serial = serial,
                                   .may_continue = request->may_continue,
                                   .epoch = (u16)batch->producer_epoch,
                                   .batch = {first, last, stored->base_offset, stored->timestamp}};

    if (serial && !t->rows.is_paged && t->aborted.count >= t->options.aborted_max &&
        topic_machine_open_serial(&t->base, write.id, write.epoch) != serial)
        return TOPIC_TOO_MANY_ABORTS;
    if (MUTANT(topic_offset_of_duplicate_is_zero)) write.batch.base_offset = 0;
    enum topic_status status = topic_producers_admit(&t->producers, &write,
                                                     t->options.producers_max, is_duplicate);
    if (*is_duplicate) *stored = write.batch;
    return status;
}

enum topic_status topic_produce(struct topic *t, const struct topic_produce *request, u64 term,
                                struct topic_produced *out)
{
    i64 timestamp = request->log_append_time ? (i64)topic_time_ms(t) : request->max_timestamp;
    struct producer_batch stored = {.base_offset = t->state.end, .timestamp = timestamp};
    bool is_duplicate = false;
    struct kafka_batch batch;
    enum topic_status status = topic_read_header(t, request, &batch);

    if (!status && batch.producer_id >= 0)
        status = admit(t, &batch, request, &stored, &is_duplicate);
    if (status) return status;
    *out = (struct topic_produced){.base_offset = stored.base_offset,
                                   .log_append_time = request->log_append_time ? stored.timestamp
                                                                               : -1,
                                   .is_duplicate = is_duplicate};
    if (is_duplicate)
        t->counters.duplicate_batches++;
    else
        append_with_timestamp(t, batch, timestamp, request->log_append_time, term);
    return TOPIC_OK;
}
