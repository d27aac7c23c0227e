/* Follows the log by position, for the continuous archive. A position outlives replicas, splits,
 * merges and restarts. Not for a lane. */
#pragma once

#include "base/buf.h"
#include "storage/wal/wal.h"

struct wal_cursor {
    u64 log; /* tells this log from one that has replaced it */
    u64 lsn; /* the start of a unit */
};

struct wal_cursor wal_durable_cursor(const struct wal *w);

/* Released files stay from `lsn` on, up to about bytes_max of them; 0 retains none. That also
 * delays wal_drain. A log that is short of space retains nothing. */
void wal_retain_from(struct wal *w, u64 lsn, u64 bytes_max);

/* A frame as the archive has it: part:u64 | index:u64 | term:u32 | kind:u8 | len:u32 | data */
struct wal_tail_frame {
    u64 part, index;
    u32 term;
    u8 kind; /* of the entry; 0: the replica has installed a snapshot that ends here */
    str data;
};
void wal_tail_frame_append(const struct wal_tail_frame *f, struct buf *out);
bool wal_tail_frame_next(struct reader *r, struct wal_tail_frame *out);

struct wal_tail {
    struct env_job job; /* the caller sets `done` and `owner`, and submits it */
    bool is_dropped;    /* the caller's */

    /* After the job: */
    struct buf frames; /* in the order of the log, with those that were truncated later */
    struct wal_cursor next;
    bool has_skipped; /* some of the log before `next` was recycled, or cannot be read */
    bool is_last;
};

/* Reads one piece of the durable log in [from, until), and keeps the frames of `parts`, which are
 * ascending u64. The job reads, verifies and decrypts, and shares nothing with the log. */
struct wal_tail *wal_tail_new(const struct wal *w, struct wal_cursor from, u64 until, str parts);
void wal_tail_free(struct wal_tail *t);
