/* The size, free space and health of each directory of this node. A job probes each directory once a
 * second, so a disk that hangs holds up neither the event loop nor the probes of other disks.
 *
 * A directory that has been full or failed for longer than replace-after is *overdue*: the planner
 * then moves its contents away, as from a dead node. */
#pragma once

#include "server/self/self.h"
#include "storage/chunks/root.h"

struct disk_report;

enum disk_use { DISK_DATA, DISK_STORE, DISK_SEGMENTS, DISK_LOG, DISK_CHUNKS };
enum disk_state { DISK_OK, DISK_FULL, DISK_FAILED };

struct node_disk {
    char path[CHUNK_ROOT_BYTES];
    enum disk_use use;
    enum disk_state state;
    u32 number;             /* in the job queue; 0 inside the data directory */
    bool is_stalled;        /* a call has lasted for seconds */
    bool hangs;             /* for so long that the disk counts as failed */
    struct env_space space; /* zero: not known */
    nanos bad_since;        /* 0: all is well */

    /* A quota or a lack of inodes can fill a disk that shows free space. The bytes in use at that time
     * count as its size for a while, or the planner would move the evacuated replicas back. */
    u64 ceiling;
    nanos ceiling_until;

    struct disk_probe {
        struct env_job job;
        struct env_space space;
        bool is_running, writes;
        bool has_existed;
        nanos began_at, write_at;
        enum disk_state found; /* by the latest probe that has ended */
    } probe;
};

struct disks {
    struct self *self;
    u32 count;
    struct node_disk at[DISK_CHUNKS + CHUNK_ROOTS_MAX]; /* by use; from DISK_CHUNKS on, the roots */
    nanos replace_after;
};

#define EACH_CHUNK_DISK(disk, disks)                                                               \
    for (struct node_disk * (disk) = (disks)->at + DISK_CHUNKS;                                    \
         (disk) < (disks)->at + (disks)->count; (disk)++)

void disks_init(struct disks *d, struct self *self);
/* Checks and probes the directories; blocks. After an error `problem` holds one sentence. */
MUST_USE err disks_open(struct disks *d, char *problem, size_t size);
/* A few times a second. `log_write_began` is 0 unless a write to the log is under way. */
void disks_step(struct disks *d, nanos replace_after, nanos log_write_began);
void disks_suspect(struct node_disk *disk); /* a file call has failed, so the next probe writes */
/* The copies on such a disk do not count as intact. */
bool disks_is_in_doubt(const struct node_disk *disk);
bool disks_is_data_in_doubt(const struct disks *d); /* any directory that has replicas */
bool disks_is_overdue(const struct disks *d, nanos bad_since);
bool disks_take_chunks(const struct disks *d, const struct node_disk *except);
/* On another file system than the data directory. */
bool disks_is_separate(const struct disks *d, const struct node_disk *disk);
u64 disks_capacity(const struct disks *d, const struct node_disk *disk); /* used and usable bytes */

/* ---- report.c ---- */

struct disk_total {
    u64 used, bytes;
};
/* Of the file systems for fragments whose state is at most `worst`. Zero if none of them is separate. */
struct disk_total disks_chunk_total(const struct disks *d, enum disk_state worst);
void disks_report(const struct disks *d, struct disk_report *out);
void disks_put_status(const struct disks *d, struct buf *out); /* a JSON member, after a comma */
void disks_put_metrics(const struct disks *d, struct buf *out);
