/* The aborted transactions of one partition, in the order of their markers. A fetch with read_committed
 * lists the ranges that it overlaps, and the consumer skips their batches. The table is replicated state. An
 * entry stays until the start offset passes its marker, whatever compaction has removed. */
#pragma once

#include "model/topic/reply.h"
#include "model/topic/rows.h"

struct aborted_range {
    u64 producer_id;
    u64 first, marker; /* the offsets of its first batch and of its ABORT marker */
    u64 stable;        /* the last stable offset after the marker: no later range begins below it */
};

struct topic_aborted {
    struct topic_rows *rows;
    u64 count;
    u64 first, last; /* markers; 0 in an empty table */
};

static inline bool topic_aborted_has_before(const struct topic_aborted *t, u64 offset)
{
    return t->count && t->first < offset;
}

static inline bool topic_aborted_has_from(const struct topic_aborted *t, u64 offset)
{
    return t->count && t->last >= offset;
}

void topic_aborted_add(struct topic_aborted *t, const struct aborted_range *range); /* idempotent */
void topic_aborted_drop_before(struct topic_aborted *t, u64 offset); /* from level 4 on, a page */
void topic_aborted_recount(struct topic_aborted *t);

bool topic_aborted_next(struct row_cursor *c, struct aborted_range *out);
MUST_USE err topic_aborted_decode(str key, str value, struct aborted_range *out);
