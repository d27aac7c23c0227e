/* A state machine that keeps bulk data in segment files (storage/segments/segments.h) beside its
 * rows. It sets machine_ops.files, and its partition then
 *
 *   - owns the files: it loads their list before state_decode, and erases them with the replica;
 *   - syncs them before each checkpoint, which commits their list with the machine's state;
 *   - applies nothing while too many bytes are queued, and takes no writes while space is lacking;
 *   - parks a read whose `read` returns ERR_WOULD_BLOCK, and runs it again, on the state of that
 *     later time, when the disk has delivered. What the read had appended is dropped;
 *   - stays on the node's first event loop. */
#pragma once

#include "base/types.h"

struct machine;
struct segments;

struct machine_files {
    /* Once, before any other operation. The segments are freed just before the machine. */
    void (*attach)(struct machine *m, struct segments *s);
    /* Local upkeep, such as rolling and compaction: in each turn of every replica, between entries.
     * It changes nothing that is replicated. `now_us` is the cluster's time. Returns the time by
     * which the machine wants another turn; 0: none. Optional. */
    u64 (*turn)(struct machine *m, u64 now_us);
};
