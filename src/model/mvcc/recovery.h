/* A keyspace of the etcd API in a forced recovery (server/recovery). */
#pragma once

#include "base/types.h"

struct machine;

/* Raises the revision of a stopped replica as any loss does, and at least to `time_us`. So a second
 * recovery from the same files, or an emptied keyspace, repeats no revision. */
void mvcc_recover(struct machine *m, u64 term, u64 time_us);
