/* The order of the batches in a log: by real time, by producer, and by epochs. */
#include "verify/check/kafka/check_internal.h"

static void check_real_time(struct kafka_checker *k, u32 log)
{
    const struct known_log *l = &k->logs[log];
    nanos later_known_at = NANOS_NEVER;
    i32 later_epoch = INT32_MAX;

    for (i64 offset = l->end - 1; offset >= 0; offset--) {
        const struct log_slot *slot = &l->slots[offset];
        if (slot->record == KAFKA_NO_INDEX) continue;
        nanos invoked = batch_of_record(k->history, slot->record)->invoked;
        if (invoked > later_known_at)
            kafka_checker_fail(k, log,
                               "offset %lld was sent at %.3f s, after a later offset was known",
                               (long long)offset, seconds_of(invoked));
        if (slot->leader_epoch > later_epoch)
            kafka_checker_fail(k, log, "the leader epoch falls after offset %lld",
                               (long long)offset);
        later_known_at = u64_min(later_known_at, slot->known_at);
        if (slot->leader_epoch >= 0) later_epoch = slot->leader_epoch;
    }
}

static bool has_hole_below(const struct known_log *l, i64 end)
{
    for (i64 offset = 0; offset < end; offset++)
        if (l->slots[offset].record == KAFKA_NO_INDEX) return true;
    return false;
}

/* An idempotent producer's batch follows its predecessor. Without idempotence, only acknowledged
 * batches are in order. */
static void check_predecessor(struct kafka_checker *k, u32 batch)
{
    const struct kafka_sent_batch *b = &k->history->batches.at[batch];
    i64 offset = k->batch_offsets[batch];
    u32 previous = b->previous;

    if (b->producer_id < 0) {
        if (!k->is_acked[batch]) return;
        while (previous != KAFKA_NO_INDEX && !k->is_acked[previous])
            previous = k->history->batches.at[previous].previous;
    }
    if (previous == KAFKA_NO_INDEX) return;
    if (k->batch_offsets[previous] > offset)
        kafka_checker_fail(k, b->log,
                           "batch %u at offset %lld has overtaken its producer's batch %u", batch,
                           (long long)offset, previous);
    if (k->batch_offsets[previous] < 0 &&
        !(is_batch_in_doubt(k, previous) && has_hole_below(&k->logs[b->log], offset)))
        kafka_checker_fail(k, b->log, "batch %u at offset %lld lacks its producer's batch %u",
                           batch, (long long)offset, previous);
}

struct producer_epoch {
    i64 id;
    i32 epoch;
};

static void check_producers(struct kafka_checker *k, u32 log)
{
    const struct kafka_history *h = k->history;
    KAFKA_HISTORY_LIST(producer_epoch) seen = {0};

    for (i64 offset = 0; offset < k->logs[log].end; offset++) {
        u32 record = k->logs[log].slots[offset].record, at = 0;
        if (record == KAFKA_NO_INDEX) continue;
        const struct kafka_sent_batch *b = batch_of_record(h, record);
        if (record != b->first_record) continue;
        check_predecessor(k, h->records.at[record].batch);
        if (b->producer_id < 0) continue;
        while (at < seen.count && seen.at[at].id != b->producer_id) at++;
        if (at == seen.count) KAFKA_HISTORY_ADD(seen, (struct producer_epoch){b->producer_id, 0});
        if (b->producer_epoch < seen.at[at].epoch)
            kafka_checker_fail(k, log, "offset %lld is of a fenced epoch of producer %lld",
                               (long long)offset, (long long)b->producer_id);
        seen.at[at].epoch = b->producer_epoch;
    }
    mem_free(seen.at);
}

void kafka_check_order(struct kafka_checker *k, u32 log)
{
    check_real_time(k, log);
    check_producers(k, log);
}
