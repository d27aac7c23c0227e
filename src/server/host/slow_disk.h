/* Does this node's log take too long to become durable?
 *
 * A write is late after a third of the election timeout T. The time that writes are late adds up to
 * a debt, which is forgiven at a twentieth of the time that passes. There are two thresholds:
 *
 *   slow      the debt was above 1.5 T within the last 100 T: the node takes no leadership
 *   stalling  it is above 6 T, and writes are still late: the node hands leadership over, to nodes
 *             that are not slow
 *
 * Disks that become slow together are all slow long before the first one stalls, so nothing moves.
 * A disk that stops altogether is noticed sooner by Raft (raft/transfer.c). */
#pragma once

#include "base/types.h"

struct slow_disk {
    bool is_slow, is_stalling;
    u64 lsn;        /* the write that is being timed ends here; 0: none is */
    nanos began_at; /* of that write */
    nanos debt, seen_at, late_at, slow_until;
};

/* Once a turn. `timeout` is T. */
void slow_disk_observe(struct slow_disk *d, nanos timeout, nanos now, u64 durable);
/* The log up to `lsn` is being written. Call it while d->lsn is 0. */
void slow_disk_time(struct slow_disk *d, nanos now, u64 lsn);
