/* Finds the record of each offset. A batch is stored whole, so one acknowledgement or one delivered
 * record gives the offsets of all its records. */
#include "verify/check/kafka/check_internal.h"

/* No log is longer than all that was sent to it, which also bounds the checker's memory. */
static void note_end(struct kafka_checker *k, u32 log, i64 end)
{
    if (end > (i64)k->history->records.count)
        kafka_checker_fail(k, log, "the log reaches offset %lld, but only %u records were sent",
                           (long long)end, k->history->records.count);
    else if (end > k->logs[log].end)
        k->logs[log].end = end;
}

static void make_slots(struct kafka_checker *k)
{
    const struct kafka_history *h = k->history;

    for (u32 i = 0; i < h->bounds.count; i++) {
        note_end(k, h->bounds.at[i].log, h->bounds.at[i].start);
        note_end(k, h->bounds.at[i].log, h->bounds.at[i].end);
    }
    for (u32 i = 0; i < h->reads.count; i++) note_end(k, h->reads.at[i].log, h->reads.at[i].next);
    for (u32 log = 0; log < KAFKA_LOGS_MAX; log++) {
        struct log_slot *slots = mem_zalloc_array(h->records.count + 1, sizeof *slots);
        for (u32 i = 0; i <= h->records.count; i++)
            slots[i] = (struct log_slot){KAFKA_NO_INDEX, -1, NANOS_NEVER};
        k->logs[log].slots = slots;
    }
}

static void place_batch(struct kafka_checker *k, u32 batch, i64 offset, nanos known_at)
{
    const struct kafka_sent_batch *b = &k->history->batches.at[batch];
    i64 *placed = &k->batch_offsets[batch];

    if (offset < 0)
        kafka_checker_fail(k, b->log, "batch %u has the offset %lld", batch, (long long)offset);
    if (b->refusals == b->sends)
        kafka_checker_fail(k, b->log, "batch %u was refused, but is stored at offset %lld", batch,
                           (long long)offset);
    if (*placed >= 0 && *placed != offset)
        kafka_checker_fail(k, b->log, "batch %u is stored twice, at the offsets %lld and %lld",
                           batch, (long long)*placed, (long long)offset);
    note_end(k, b->log, offset + b->record_count);
    *placed = offset;
    for (u32 i = 0; i < b->record_count && !k->has_failed; i++) {
        struct log_slot *slot = &k->logs[b->log].slots[offset + i];
        if (slot->record != KAFKA_NO_INDEX && slot->record != b->first_record + i)
            kafka_checker_fail(k, b->log, "offset %lld has two records, %u and %u (at %.3f s)",
                               (long long)offset + i, slot->record, b->first_record + i,
                               seconds_of(known_at));
        slot->record = b->first_record + i;
        slot->known_at = u64_min(slot->known_at, known_at);
    }
}

static void place_delivery(struct kafka_checker *k, const struct kafka_read *r,
                           const struct kafka_delivery *d)
{
    const struct kafka_history *h = k->history;

    if (d->record >= h->records.count || batch_of_record(h, d->record)->log != r->log ||
        h->records.at[d->record].hash != d->hash) {
        kafka_checker_fail(k, r->log, "offset %lld has a record that nobody sent there (at %.3f s)",
                           (long long)d->offset, seconds_of(r->returned));
        return;
    }
    u32 within = d->record - batch_of_record(h, d->record)->first_record;
    place_batch(k, h->records.at[d->record].batch, d->offset - within, r->returned);
    if (k->has_failed) return;
    struct log_slot *slot = &k->logs[r->log].slots[d->offset];
    if (slot->leader_epoch >= 0 && slot->leader_epoch != d->leader_epoch)
        kafka_checker_fail(k, r->log, "offset %lld has the leader epochs %d and %d",
                           (long long)d->offset, slot->leader_epoch, d->leader_epoch);
    slot->leader_epoch = d->leader_epoch;
}

static void place_read(struct kafka_checker *k, const struct kafka_read *r)
{
    i64 least = r->from;

    for (u32 i = 0; i < r->delivery_count && !k->has_failed; i++) {
        const struct kafka_delivery *d = &k->history->deliveries.at[r->first_delivery + i];
        if (d->offset < least || d->offset >= r->next)
            kafka_checker_fail(k, r->log, "a fetch delivers offset %lld out of order (at %.3f s)",
                               (long long)d->offset, seconds_of(r->returned));
        least = d->offset + 1;
        place_delivery(k, r, d);
    }
    k->coverage[KAFKA_COVERED_DELIVERIES] += r->delivery_count;
}

/* Each hole needs a record whose outcome is unknown. */
static void check_holes(struct kafka_checker *k, u32 log)
{
    const struct kafka_history *h = k->history;
    u32 holes = 0, in_doubt = 0;

    for (i64 offset = 0; offset < k->logs[log].end; offset++)
        holes += k->logs[log].slots[offset].record == KAFKA_NO_INDEX;
    for (u32 i = 0; i < h->batches.count; i++)
        if (h->batches.at[i].log == log && is_batch_in_doubt(k, i))
            in_doubt += h->batches.at[i].record_count;
    if (holes > in_doubt)
        kafka_checker_fail(k, log, "%u offsets have no known record, and only %u records may fit",
                           holes, in_doubt);
    k->coverage[KAFKA_COVERED_RECORDS] += (u64)k->logs[log].end;
}

void kafka_check_offsets(struct kafka_checker *k)
{
    const struct kafka_history *h = k->history;

    k->batch_offsets = mem_zalloc_array(h->batches.count + 1, sizeof *k->batch_offsets);
    k->is_acked = mem_zalloc_array(h->batches.count + 1, sizeof *k->is_acked);
    for (u32 i = 0; i < h->batches.count; i++) k->batch_offsets[i] = -1;
    make_slots(k);
    for (u32 i = 0; i < h->acks.count; i++) {
        const struct kafka_ack *a = &h->acks.at[i];
        k->coverage[KAFKA_COVERED_DUPLICATES] += k->is_acked[a->batch];
        k->is_acked[a->batch] = true;
        place_batch(k, a->batch, a->offset, a->returned);
    }
    for (u32 i = 0; i < h->reads.count; i++) place_read(k, &h->reads.at[i]);
    for (u32 log = 0; log < KAFKA_LOGS_MAX; log++) check_holes(k, log);
    for (u32 i = 0; i < h->batches.count; i++) {
        const struct kafka_sent_batch *b = &h->batches.at[i];
        k->coverage[KAFKA_COVERED_UNKNOWN_BATCHES] += k->batch_offsets[i] >= 0 && !k->is_acked[i];
        k->coverage[KAFKA_COVERED_REFUSED_BATCHES] += b->sends && b->refusals == b->sends;
    }
}
