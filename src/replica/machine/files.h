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

#include "base/buf.h"

#define MACHINE_OWN_ROW UINT32_MAX /* in place of a keyspace, for backup.row */

struct machine;
struct segment_batch;
struct segments;

struct machine_files {
    /* Once, before any other operation. The segments are freed just before the machine. */
    void (*attach)(struct machine *m, struct segments *s);

    /* While disks are full, the log's reserve takes only entries that let a replica delete a file.
     * This stands in for maintenance.find, as machine_ops.growth judges a client's write. */
    void (*find_space)(const struct machine *m, u64 now_us, struct buf *tick_body);
    /* Committed entries have deleted all batches below this offset. */
    u64 (*start)(const struct machine *m);
    /* Another replica has reported `start`. This one, which is behind, drops its files below that
     * to make room, and refuses reads of them. Nothing that is replicated changes. */
    void (*drop_before)(struct machine *m, u64 start);

    /* Takes the first batch off *bytes, with all of it in out->head. False: they begin with no whole
     * batch. It is called on workers, for batches that go to another replica or come from one. */
    bool (*split)(str *bytes, struct segment_batch *out);
    /* A repair has replaced the files from this offset on with those of another replica, which may
     * have compacted less. */
    void (*refilled)(struct machine *m, u64 from);

    /* A backup has one record from `backup_head`, then the batches from *start on in records of
     * `backup_type`, then what backup.row makes of the machine's own rows (MACHINE_OWN_ROW).
     * `state` is that of backup.begin, whose count covers only the last kind. */
    void (*backup_head)(str state, struct buf *out, u64 *start);
    u8 backup_type;

    /* Local upkeep, such as rolling and compaction: in each turn of every replica, between entries.
     * It changes nothing that is replicated. `now_us` is the cluster's time. Returns the time by
     * which the machine wants another turn; 0: none. Optional. */
    u64 (*turn)(struct machine *m, u64 now_us);
};
