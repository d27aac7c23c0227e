/* What nodes and the archive's agent tell each other (docs/formats/archive.md). Decoded values
 * borrow from their bytes. */
#pragma once

#include "base/codec.h"
#include "replica/machine/span.h"
#include "replica/part/position.h"
#include "storage/wal/tail.h"

/* ---- From a node: its replicas ---- */

struct archive_replica { /* sent as it is, so it has no padding */
    u64 part;
    struct part_position position;
    u64 span;           /* archive_span_hash, as applied; 0: the partition never splits */
    u64 erased, purged; /* the marks of data subjects */
    u64 flushed_us;     /* the latest flush that the replica has applied since its start */
};

struct archive_report {
    u64 node, timeline, value_bytes_max;
    u64 held_us;           /* the cluster's time when the hold began; 0: the report is of no hold */
    u64 held_epoch, epoch; /* of the node's map then, and now */
    struct wal_cursor held, cursor; /* the end of the durable log then, and now */
    str replicas;                   /* struct archive_replica, by partition; ends the message */
};

void archive_report_append(struct archive_report report, struct buf *out);
bool archive_report_decode(str bytes, struct archive_report *out);
bool archive_report_find(const struct archive_report *r, u64 part, struct archive_replica *out);
u64 archive_span_hash(const struct span *span);

/* ---- From the agent: how far the archive is. A node keeps that only in memory. ---- */

#define ARCHIVE_STATUS_BYTES_MAX (32 * KIB)

struct archive_interval {
    u64 from_us, to_us;
};

enum archive_mark_kind { ARCHIVE_DROP, ARCHIVE_FLUSH, ARCHIVE_PURGE, ARCHIVE_MARK_KINDS };

struct archive_mark {
    u64 before_us; /* a restore to this time precedes the event */
    u8 kind;
    str label;
};
void archive_mark_code(struct codec c, struct archive_mark *mark);
const char *archive_mark_name(u8 kind);

struct archive_status {
    struct wal_cursor archived; /* the receiver's log is not needed before this */
    u64 images;                 /* the receiver keeps the images with this id open */
    u64 complete_us;            /* the latest restorable point of all keyspaces; 0: none */
    u64 gaps, failing_images;
    str problem;
    str intervals; /* the latest struct archive_interval in which all keyspaces are restorable */
    str marks;     /* the latest, by archive_mark_code */
};

void archive_status_append(struct archive_status status, struct buf *out);
bool archive_status_decode(str bytes, struct archive_status *out);
/* Arrays, with times in Unix milliseconds. They are rounded up, so each selects its own point. */
void archive_put_intervals_json(str intervals, struct buf *out);
void archive_put_marks_json(str marks, struct buf *out);
