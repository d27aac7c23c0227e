/* See cleaner.h. */
#include "model/topic/cleaner.h"

#include "base/mutant.h"
#include "base/search.h"
#include "wire/kafka/batch.h"

#include <stdlib.h>

static int compare_ranges(const void *left, const void *right)
{
    const struct aborted_range *a = left, *b = right;

    if (a->producer_id != b->producer_id) return a->producer_id < b->producer_id ? -1 : 1;
    return (a->marker > b->marker) - (a->marker < b->marker);
}

static void copy_aborted(struct cleaner *c, const struct topic_aborted *aborted)
{
    const struct aborted_range *range;

    for (u32 at = 0, cap = 0; (range = topic_aborted_next(aborted, 0, c->end, &at));) {
        c->aborted = mem_grow(c->aborted, c->aborted_count, &cap, sizeof *range);
        c->aborted[c->aborted_count++] = *range;
    }
    if (c->aborted) qsort(c->aborted, c->aborted_count, sizeof *range, compare_ranges);
}

/* True also of the marker. */
static bool is_aborted(const struct cleaner *c, const struct kafka_batch *batch)
{
    struct aborted_range wanted = {(u64)batch->producer_id, .marker = (u64)batch->base_offset};
    u32 at;

    if (!(batch->attributes & KAFKA_BATCH_TRANSACTIONAL)) return false;
    LOWER_BOUND(at, c->aborted_count, compare_ranges(&c->aborted[at], &wanted) < 0);
    return at < c->aborted_count && c->aborted[at].producer_id == wanted.producer_id &&
           c->aborted[at].first <= wanted.marker;
}

void cleaner_init(struct cleaner *c, u32 keys_max, const struct topic_aborted *aborted)
{
    copy_aborted(c, aborted);
    assert(c->tombstones_before <= c->first);
    assert(c->first <= c->end);
    c->keys_left = (u32)u64_min(c->end - c->first, keys_max);
    c->slot_count = c->keys_left + c->keys_left / 3 + 1;
    c->slots = mem_borrow_array(c->slot_count, sizeof *c->slots);
}

void cleaner_done(struct cleaner *c)
{
    mem_return_array(c->slots, c->slot_count, sizeof *c->slots);
    mem_free(c->aborted);
    buf_done(&c->records);
    buf_done(&c->batch);
}

/* The key's slot, or the free one where it belongs. */
static struct cleaner_slot *probe(const struct cleaner *c, struct hash128 key)
{
    for (u64 at = key.low % c->slot_count;; at = at + 1 < c->slot_count ? at + 1 : 0) {
        struct cleaner_slot *slot = &c->slots[at];
        if (!slot->end || (slot->key.low == key.low && slot->key.high == key.high)) return slot;
    }
}

static err note_batch(struct cleaner *c, const struct kafka_batch *batch)
{
    struct kafka_records records;
    struct kafka_record record;
    err e = kafka_records_open(batch, KAFKA_RECORDS_BYTES_MAX, &c->records, &records);

    if (e) return e;
    while (kafka_records_next(&records, &record)) {
        u64 offset = (u64)record.offset;
        if (offset < c->first || offset >= c->end || !record.key.at) continue;
        struct hash128 key = hash128(record.key.at, record.key.len);
        struct cleaner_slot *slot = probe(c, key);
        if (!slot->end && !c->keys_left) {
            if (!MUTANT(topic_full_key_table_counts_as_clean)) c->end = offset;
            return ERR_FULL;
        }
        c->keys_left -= !slot->end;
        *slot = (struct cleaner_slot){key, offset + 1};
    }
    return kafka_records_end(&records);
}

err cleaner_note(struct cleaner *c, str batches)
{
    struct kafka_batch batch;
    err e = OK;

    while (batches.len && !e) {
        e = kafka_batch_next(&batches, &batch);
        if (e || batch.attributes & KAFKA_BATCH_CONTROL) continue;
        if (is_aborted(c, &batch) && !MUTANT(topic_aborted_record_supersedes)) continue;
        if ((u64)kafka_batch_last_offset(&batch) >= c->first) e = note_batch(c, &batch);
    }
    return e;
}

/* A record without a key is from a time when the topic was not compacted. Nothing supersedes it. */
static bool keeps(void *context, const struct kafka_record *record)
{
    struct cleaner *c = context;
    u64 offset = (u64)record->offset;

    if (offset < c->start) return false;
    if (offset >= c->end || !record->key.at) return true;
    if (probe(c, hash128(record->key.at, record->key.len))->end > offset + 1) return false;
    if (record->value.at) return true;
    if (offset >= c->tombstones_before) {
        c->keeps_new_tombstone |= offset >= c->first;
        return true;
    }
    c->removed_to = u64_max(c->removed_to, offset + 1);
    return false;
}

bool topic_next_batch(str *rest, struct segment_batch *out)
{
    struct kafka_batch batch;
    str after = *rest;

    if (kafka_batch_next(&after, &batch) || batch.base_offset < 0 || batch.last_offset_delta < 0)
        return false;
    *rest = after;
    *out = (struct segment_batch){.first = (u64)batch.base_offset,
                                  .end = (u64)kafka_batch_last_offset(&batch) + 1,
                                  .timestamp_max = batch.max_timestamp,
                                  .head = batch.bytes};
    return true;
}

static err write_batch(str bytes, struct segment_writer *out)
{
    struct segment_batch copy;

    return topic_next_batch(&bytes, &copy) ? segment_writer_add(out, &copy) : ERR_MALFORMED;
}

/* Without the last batch below it, a consumer would not reach the last stable offset. That is the
 * end offset unless a transaction is open. */
static err copy_batch(struct cleaner *c, const struct kafka_batch *batch,
                      struct segment_writer *out)
{
    bool is_last = (u64)kafka_batch_last_offset(batch) + 1 == c->stable;
    bool is_decided = (u64)batch->base_offset < c->end;
    u32 kept;

    if (batch->attributes & KAFKA_BATCH_CONTROL) {
        bool is_needed = is_aborted(c, batch) && !MUTANT(topic_abort_marker_compacted);
        if (is_decided && !is_needed && !is_last) return OK;
        return write_batch(batch->bytes, out);
    }
    if (is_aborted(c, batch)) {
        if (is_last) return write_batch(batch->bytes, out);
        c->removed_records += (u64)batch->record_count;
        return OK;
    }
    buf_clear(&c->batch);
    err e = kafka_batch_filter(batch, &c->records, &c->batch, &kept, keeps, c);
    if (e) return e;
    c->removed_records += (u64)batch->record_count - kept;
    if (!kept && (!is_last || MUTANT(topic_compaction_drops_last_batch))) return OK;
    return write_batch(buf_str(&c->batch), out);
}

err cleaner_copy(struct cleaner *c, str batches, struct segment_writer *out)
{
    struct kafka_batch batch;
    err e = OK;

    while (batches.len && !e) {
        e = kafka_batch_next(&batches, &batch);
        if (!e) e = copy_batch(c, &batch, out);
    }
    return e;
}
