/* A partition of the coordinator in a forced recovery (server/recovery), which may have lost other
 * entries of the topics than of this partition. `m` is the machine of a stopped replica. */
#pragma once

#include "model/coordinator/transaction.h"

struct machine;

/* Appends the record of each transactional id. */
MUST_USE err coordinator_recovery_list(const struct machine *m, struct buf *out);

struct coordinator_recovery {
    const void *context;
    u64 (*end_of)(const void *context, const struct coordinator_partition *p); /* or UINT64_MAX */
    bool (*has_committed)(const void *context, u64 producer, u64 serial);
};
/* Aborts undecided transactions, fences their producers, ends staged offsets, and lowers each
 * committed offset to the end of its partition. */
MUST_USE err coordinator_recover(struct machine *m, const struct coordinator_recovery *recovery);

/* After an accepted loss of rows: a group and its members may not fit each other, so all members
 * must join again. */
MUST_USE err coordinator_repair(struct machine *m);
