/* How much of a node's disk must stay free (docs/design/storage.md#a-full-disk). A delete needs
 * space before it frees any: in the log, for a checkpoint, and for a compaction. That *working
 * space* is held in the file `reserve`, where no other program can take it. Pure arithmetic. */
#pragma once

#include "storage/wal/wal.h"

struct disk_usage { /* in bytes */
    u64 size, free;
    u64 reserve, reserve_min; /* the file now, and without any working space */
    u64 rows;                 /* of the store, and of the log that is not checkpointed */
    u64 log_file, log_surplus;
};

struct headroom {
    u64 present_bytes;   /* free, or in the reserve */
    u64 roomy_bytes;     /* with so much present, the planner places missing replicas here */
    u64 working_bytes;   /* 0: HEADROOM_AMPLE_BYTES are free */
    u64 reserve_bytes;   /* the size that the file should have while nothing needs its space */
    u64 reserve_in_pass; /* and the most while the store collects its garbage */
    u64 unsaved_bytes;   /* a checkpoint is due after so much log, so that the checkpoint fits */
    bool is_tight;       /* the node gives back what it does not need */
    bool is_low;         /* the disk counts as full */
    bool is_exhausted;   /* half of the working space is gone */
    enum wal_growth log;
};

#define HEADROOM_AMPLE_BYTES                                                                       \
    ((u64)6 * 1024 * MIB) /* with so much free, the headroom is all zeros */

struct headroom headroom_of(const struct disk_usage *u, bool was_low);
u64 headroom_working_bytes(u64 size, u64 rows); /* however much is free */
