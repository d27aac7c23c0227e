/* See headroom.h. */
#include "server/host/headroom.h"

#include "storage/store/kvs.h"

#define WORKING_BYTES_MIN (16 * MIB)
#define CHECKPOINT_BYTES  (10 * MIB)            /* that the smallest checkpoint needs */
#define ROOMY_BYTES_MAX   ((u64)9 * 1024 * MIB) /* above the limit in model/core/planner_disks.c */

static u64 working_bytes_max(u64 size)
{
    return u64_min(KVS_COMPACTION_FILES * kvs_file_bytes(size), size / 6);
}

u64 headroom_working_bytes(u64 size, u64 rows)
{
    return u64_min(working_bytes_max(size), WORKING_BYTES_MIN + 2 * rows);
}

struct headroom headroom_of(const struct disk_usage *u, bool was_low)
{
    if (!u->size || u->free >= HEADROOM_AMPLE_BYTES) return (struct headroom){0};
    u64 most = working_bytes_max(u->size);
    u64 working = headroom_working_bytes(u->size, u->rows);
    u64 wanted = u->reserve_min + working, least = wanted - working / 2;
    /* For the log's next file, a compaction, and the writes that are on their way. */
    u64 margin = u64_min(u->size / 8, u->log_file + working);
    u64 present = u->free + u->reserve;
    u64 available = present + u64_min(u->log_surplus, u->log_file + most / 4);
    u64 beside_pass = present - u64_min(present, CHECKPOINT_BYTES + 2 * kvs_file_bytes(u->size));
    u64 attainable = u64_max(u->reserve, beside_pass);
    struct headroom h = {.present_bytes = present,
                         .roomy_bytes = wanted + u64_min(u->size / 6, ROOMY_BYTES_MAX),
                         .working_bytes = working,
                         .reserve_bytes = u64_max(u->reserve_min, u64_min(wanted, attainable)),
                         .reserve_in_pass = beside_pass,
                         .unsaved_bytes = most / 4,
                         .is_tight = present < wanted + 2 * margin,
                         .is_low = available < wanted + margin + (was_low ? margin / 8 : 0),
                         .is_exhausted = available < least};

    if (!h.is_tight) h.reserve_bytes = u64_max(h.reserve_bytes, u->reserve);
    if (h.is_tight) h.log = h.is_low ? WAL_SHRINKS : WAL_NO_SPARES;
    if (present < least + u->log_file) h.log = WAL_RECYCLES;
    return h;
}
