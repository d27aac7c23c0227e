/* Keeps the node's headroom (headroom.h): resizes the file `reserve`, and turns deletions into free
 * space by checkpoints, by garbage collection and by deleting files of the log. */
#pragma once

#include "server/host/headroom.h"

struct replica_host;

struct reclaimer {
    struct replica_host *host;
    struct headroom headroom;
    nanos looked_at, checkpoint_at, grow_at;
    nanos low_since, low_until;
    u64 looked_lsn, checkpoint_lsn, exhausted_lsn;
    nanos lent_since, lent_until; /* the working space stays outside the reserve so long */
    bool was_full, is_collecting;
    struct env_job job; /* resizes the reserve; run NULL: not now */
    u64 job_bytes;
};

void reclaimer_init(struct reclaimer *r, struct replica_host *host);
bool reclaimer_turn(struct reclaimer *r); /* true: the reclaimer has measured the disk */
void reclaimer_lend(struct reclaimer *r); /* something needs the working space now */
