/* A topic's partition in a forced recovery (server/recovery), which may have lost other entries of
 * the coordinator than of this partition. `m` is the machine of a stopped replica. */
#pragma once

#include "base/err.h"
#include "base/types.h"

struct machine;

u64 topic_recovery_end(const struct machine *m);
u32 topic_recovery_open_transactions(const struct machine *m);
/* Writes a marker for each open transaction, and lets unknown producers begin at any sequence number. */
MUST_USE err topic_recover(struct machine *m, u64 term,
                           bool (*has_committed)(const void *context, u64 producer, u64 serial),
                           const void *context);
