/* A node's part in the continuous archive (docs/design/archive.md). The agent does the rest. All state
 * is in memory: a node that has heard no agent retains as much of its log as the schedules allow. */
#pragma once

#include "base/list.h"
#include "server/archive/messages.h"

struct node;

struct node_archive { /* zero to begin */
    u64 epoch;        /* of the map that `schedules` follow */
    struct archive_schedule *schedules;
    struct open_image *images;
    struct wal_tail **tails; /* whose jobs run */
    u32 schedule_count, image_count, image_cap, tail_count, tail_cap;
    nanos drains_since; /* a purge waits for the log's old files; 0: none does */
    u64 hold;
    struct archive_report held; /* only the members of the hold */
};

void node_archive_turn(struct node *n); /* before the log is flushed */
void node_archive_done(struct node *n); /* when no job runs any more */

void node_archive_hold(struct node *n, u64 id, nanos how_long);
/* Ends the hold with this id, if there is one, and appends a report. */
void node_archive_report(struct node *n, u64 id, struct buf *out);
/* A page of the map, without schedules, and with only the names of backup keys. */
void node_archive_map(const struct node *n, struct buf *out);

/* False: the status is malformed, or the node knows no such schedule with an archive. */
bool node_archive_set_status(struct node *n, str schedule, str status);
/* The agent's latest. False: none has come since the node's start. */
bool node_archive_status(const struct node *n, str schedule, struct archive_status *out);

/* Starts the job, after which job.done is NULL. NULL: too many jobs run. */
struct wal_tail *node_archive_read_log(struct node *n, struct wal_cursor from, u64 until,
                                       str parts);
void node_archive_drop_read(struct wal_tail *t); /* also while the job runs */

/* As part_image_open, with ERR_NOT_FOUND without a replica, and ERR_UNSUPPORTED for a replica with
 * secret shares. The image stays open while the schedule's status names `id`. */
MUST_USE err node_archive_open_image(struct node *n, u64 id, u64 part, u64 index);
/* Appends is_last:u8 | len:u32 | piece | the backup records of chunked blobs. The image is closed
 * after its last piece, and after an error other than ERR_WOULD_BLOCK. */
MUST_USE err node_archive_read_image(struct node *n, u64 id, u64 part, struct buf *out);
