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

/* On the worker, before the first lookup. */
static void sort_aborted(struct cleaner *c)
{
    if (c->aborted) qsort(c->aborted, c->aborted_count, sizeof *c->aborted, compare_ranges);
    c->has_sorted_aborted = true;
}

/* True also of the marker. */
static bool is_aborted(struct cleaner *c, const struct kafka_batch *batch)
{
    struct aborted_range wanted = {(u64)batch->producer_id, .marker = (u64)batch->base_offset};
    u32 at;

    if (!(batch->attributes & KAFKA_BATCH_TRANSACTIONAL)) return false;
    if (!c->has_sorted_aborted) sort_aborted(c);
    LOWER_BOUND(at, c->aborted_count, compare_ranges(&c->aborted[at], &wanted) < 0);
    return at < c->aborted_count && c->aborted[at].producer_id == wanted.producer_id &&
           c->aborted[at].first <= wanted.marker;
}

void cleaner_init(struct cleaner *c, u32 keys_max)
{
    assert(c->tombstones_before <= c->first);
    assert(c->first <= c->end);
    c->keys_left = c->keys_max = (u32)u64_min(c->end - c->first, keys_max);
    c->slot_count = c->keys_left + c->keys_left / 3 + 1;
    c->slots = mem_borrow_array(c->slot_count, sizeof *c->slots);
}

void cleaner_done(struct cleaner *c)
{
    mem_return_array(c->slots, c->slot_count, sizeof *c->slots);
    mem_free(c->aborted);
    spill_done(&c->spill);
    mem_free(c->anchors);
    if (c->superseded) mem_return_array(c->superseded, c->superseded_bytes, 1);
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

/* ---- More keys than the table holds ---- */

/* A bucket gets half a table of dirty records on average, and at most so many keys. */
void cleaner_begin_spill(struct cleaner *c, u64 end)
{
    u64 share = c->keys_max / 2 + 1;
    u32 buckets = (u32)u64_min((end - c->first) / share + 1, SPILL_BUCKETS_MAX);

    c->end = end;
    c->dirty_left = buckets * share;
    spill_init(&c->spill, buckets, (u32)u64_min(c->keys_max / 4 + 1, SPILL_BLOCK_ENTRIES));
}

static err spill_batch(struct cleaner *c, const struct kafka_batch *batch,
                       struct segment_writer *scratch)
{
    struct kafka_records records;
    struct kafka_record record;
    err e = kafka_records_open(batch, KAFKA_RECORDS_BYTES_MAX, &c->records, &records);

    while (!e && kafka_records_next(&records, &record)) {
        u64 offset = (u64)record.offset, number = c->number++;
        if (!c->dirty_left) c->end = u64_min(c->end, offset);
        if (offset >= c->end || !record.key.at) continue;
        if (offset < c->first)
            c->dirty_from = number + 1;
        else
            c->dirty_left--;
        e = spill_add(&c->spill, scratch,
                      (struct spill_entry){hash128(record.key.at, record.key.len), number});
    }
    return e ? e : kafka_records_end(&records);
}

/* Numbers exactly the records that cleaner_copy passes to `keeps`, as far as they are below `end`. */
err cleaner_spill(struct cleaner *c, str batches, struct segment_writer *scratch)
{
    struct kafka_batch batch;
    err e = OK;

    for (bool is_first = true; batches.len && !e; is_first = false) {
        e = kafka_batch_next(&batches, &batch);
        if (e || (u64)batch.base_offset >= c->end) break;
        if (is_first) {
            c->anchors = mem_grow(c->anchors, c->anchor_count, &c->anchor_cap, sizeof *c->anchors);
            c->anchors[c->anchor_count++] = (struct cleaner_anchor){(u64)batch.base_offset,
                                                                    c->number};
        }
        if (batch.attributes & KAFKA_BATCH_CONTROL) continue;
        if (!is_aborted(c, &batch) || MUTANT(topic_aborted_record_supersedes))
            e = spill_batch(c, &batch, scratch);
    }
    return e;
}

static void clear_table(struct cleaner *c)
{
    memset(c->slots, 0, c->slot_count * sizeof *c->slots);
    c->keys_left = c->keys_max;
}

/* Entries come newest first. No key occurs twice below `first`, so those keys need no slot. */
static err resolve_entry(struct cleaner *c, struct spill_entry entry)
{
    struct cleaner_slot *slot = probe(c, entry.key);

    if (slot->end) {
        c->superseded[entry.number / 8] |= (u8)BIT(entry.number % 8);
    } else if (entry.number >= c->dirty_from) {
        if (!c->keys_left) return ERR_TOO_BIG;
        c->keys_left--;
        *slot = (struct cleaner_slot){entry.key, entry.number + 1};
    }
    return OK;
}

err cleaner_resolve(struct cleaner *c, struct segment_writer *scratch, bool *is_done)
{
    enum { STEP_ENTRIES = 100000 };
    struct spill_entry entry;

    if (!c->superseded) {
        c->superseded_bytes = c->number / 8 + 1;
        c->superseded = mem_borrow_array(c->superseded_bytes, 1);
        clear_table(c);
    }
    for (u32 i = 0; !spill_is_empty(&c->spill, c->bucket); i++) {
        if (i == STEP_ENTRIES) return OK;
        err e = spill_take(&c->spill, scratch, c->bucket, &entry);
        if (!e) e = resolve_entry(c, entry);
        if (e) return e;
    }
    clear_table(c);
    *is_done = ++c->bucket == c->spill.bucket_count;
    if (*is_done) spill_done(&c->spill);
    return OK;
}

/* Retention may have dropped earlier files, so the numbers begin anew with each extent. */
static err seek_number(struct cleaner *c, str batches)
{
    struct kafka_batch batch;
    u32 at;
    err e = kafka_batch_next(&batches, &batch);

    if (e || (u64)batch.base_offset >= c->end) return e;
    LOWER_BOUND(at, c->anchor_count, c->anchors[at].offset < (u64)batch.base_offset);
    if (at == c->anchor_count || c->anchors[at].offset != (u64)batch.base_offset) return ERR_STALE;
    c->number = c->anchors[at].number;
    return OK;
}

/* ---- Copying ---- */

static bool is_superseded(const struct cleaner *c, const struct kafka_record *record, u64 number)
{
    if (!c->superseded)
        return probe(c, hash128(record->key.at, record->key.len))->end > (u64)record->offset + 1;
    assert(number / 8 < c->superseded_bytes);
    return c->superseded[number / 8] & BIT(number % 8);
}

/* A record without a key is from a time when the topic was not compacted. Nothing supersedes it. */
static bool keeps(void *context, const struct kafka_record *record)
{
    struct cleaner *c = context;
    u64 offset = (u64)record->offset, number = c->number++;

    if (offset < c->start) return false;
    if (offset >= c->end || !record->key.at) return true;
    if (is_superseded(c, record, number)) return false;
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

/* An earlier round has dropped the aborted batches below `first`, so this one lacks their ranges. */
static bool is_needed_marker(struct cleaner *c, const struct kafka_batch *batch)
{
    struct kafka_records records;
    struct kafka_record record;

    if ((u64)batch->base_offset >= c->first || MUTANT(topic_clean_abort_marker_compacted))
        return is_aborted(c, batch);
    return (u64)batch->base_offset >= c->start &&
           !kafka_records_open(batch, KAFKA_RECORDS_BYTES_MAX, &c->records, &records) &&
           kafka_records_next(&records, &record) && str_equal(record.key, STR("\0\0\0\0"));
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
        bool is_needed = is_needed_marker(c, batch) && !MUTANT(topic_abort_marker_compacted);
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
    err e = c->superseded ? seek_number(c, batches) : OK;

    while (batches.len && !e) {
        e = kafka_batch_next(&batches, &batch);
        if (!e) e = copy_batch(c, &batch, out);
    }
    return e;
}
