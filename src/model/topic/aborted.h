/* The aborted transactions of one partition, in the order of their markers. A fetch with read_committed
 * lists the ranges that it overlaps, and the consumer skips their batches. The table is replicated state. An
 * entry stays until the start offset passes its marker, whatever compaction has removed. */
#pragma once

#include "model/topic/reply.h"
#include "replica/machine/machine.h"

#define TOPIC_ABORTED_ROW 'a' /* the first byte of a row's key */

struct aborted_range {
    u64 producer_id;
    u64 first, marker; /* the offsets of its first batch and of its ABORT marker */
    u64 stable;        /* the last stable offset after the marker: no later range begins below it */
};

struct topic_aborted { /* zero: empty */
    struct aborted_range *items;
    u32 count, cap;
    u32 dropped; /* the number of leading items that are removed, but still have rows */
    /* Both count from the first item. The rows of the items from `stored` on are yet to be written.
     * The latest checkpoint has deleted the rows of the first `deleting`. */
    u32 stored, deleting;
};

void topic_aborted_done(struct topic_aborted *t);

static inline u32 topic_aborted_count(const struct topic_aborted *t)
{
    return t->count - t->dropped;
}

void topic_aborted_add(struct topic_aborted *t, const struct aborted_range *range); /* idempotent */
void topic_aborted_drop_before(struct topic_aborted *t, u64 offset);

/* Takes the next range that overlaps the offsets from `first` to `end`; NULL: there is no further
 * one. *at is 0 at first. */
const struct aborted_range *topic_aborted_next(const struct topic_aborted *t, u64 first, u64 end,
                                               u32 *at);

/* For machine_ops.local_rows. */
void topic_aborted_rows(struct topic_aborted *t, enum machine_rows which, machine_row_fn fn,
                        void *context);
MUST_USE err topic_aborted_decode(str key, str value, struct aborted_range *out);
MUST_USE err topic_aborted_restore(struct topic_aborted *t, str key, str value);
