/* A stopped replica in a forced recovery (server/recovery), whose neighbours may be from other
 * moments of the keyspace's history. */
#pragma once

#include "model/kv/kv.h"

/* Limits a new, empty state to the span. */
void kv_recovery_set_span(struct kv *kv, const struct span *span);
/* Discards what would prevent a split: open transactions cannot be divided. */
void kv_recovery_allow_split(struct kv *kv);

struct kv_neighbours {
    u32 before, after; /* partitions of the keyspace */
    u32 keyspace_end;  /* they use the ids of this partition's block below this id */
};
/* Makes SCAN's labels ascend across the partitions, and skips the neighbours' ids. False: nothing had
 * to change. */
bool kv_recovery_fit(struct kv *kv, struct kv_neighbours neighbours);

/* After any accepted loss of rows, before kv_recount: deletes each collection that lacks a page,
 * because a request that met the gap would stop the node. Also deletes the pages that have lost
 * their head row, because no erasure or purge could reach those pages. */
MUST_USE err kv_recovery_delete_incomplete(struct kv *kv);
