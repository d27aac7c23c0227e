/* Record batches between the replicas of a partition whose machine keeps segment files
 * (docs/design/topics.md). A snapshot ships the replicated rows. The receiver then pulls the batches
 * that it lacks, and installs rows and files together. A repair pulls a range in the same way.
 *
 *   transfers.c   entry points            serve.c    answers another replica's requests
 *   pull.c        receives one range      refill.c   of a snapshot      repair.c   of damaged files
 *   reclaim.c     frees space on a follower with a full disk */
#pragma once

#include "replica/part/files.h"
#include "storage/segments/intake.h"
#include "wire/peer/records.h"

#define TRANSFER_TIMEOUT (20 * NANOS_SEC) /* without progress, on either side */

enum pull_state {
    PULL_NONE,
    PULL_ASKING,   /* for the source's outline */
    PULL_OUTLINED, /* the owner chooses the range: pull_copy */
    PULL_COPYING,
    PULL_FINISHING,
    PULL_DONE, /* the owner takes the intake's files */
    PULL_FAILED,
};

struct pull { /* pull.c */
    enum pull_state state;
    replica_id source;
    struct records_request request; /* the next one, or the one that is unanswered */
    struct segment_outline outline;
    u64 start; /* the source's, when it sent the outline */
    struct segment_range range;
    struct segment_intake *intake;
    bool has_resumed, has_piece;
    struct segment_piece piece; /* has arrived, and waits for the intake */
    struct buf batches;
    nanos ask_at, ask_pause, progress_at;
    u64 bytes;
    const char *problem; /* PULL_FAILED */
};

struct transfers {
    struct list servings; /* serve.c */
    struct pull pull;     /* a replica receives one range at a time */
    nanos discard_at;     /* pull.c: staged files may be left, until then; 0: there are none */
    nanos reclaim_at;     /* reclaim.c: the next request */

    struct {          /* repair.c */
        u64 from, to; /* to 0: no range is chosen */
        bool is_whole;
        u64 removed_to; /* this replica's, when the range was chosen */
        u32 peer, failures;
        nanos next_at, resign_at;
    } repair;
};

/* ---- for the rest of the partition; nothing happens for a machine without files ---- */

/* transfers.c */
void transfers_boot(struct part *p);
void transfers_turn(struct part *p);            /* only with files */
nanos transfers_deadline(const struct part *p); /* only with p->transfers */
MUST_USE err transfers_on_frame(struct part *p, replica_id from, const struct frame *f, str body);
void transfers_on_peer_lost(struct part *p, replica_id peer);
void transfers_free(struct part *p);

/* serve.c: the files of the latest checkpoint, for the snapshot that begins with it. */
MUST_USE err serve_begin_snapshot(struct part *p, replica_id to, u64 snap_id);
void serve_end_snapshot(struct part *p, replica_id to);
/* Cuts the rows that describe this node's files out of a chunk, and moves the cursor past them. */
void serve_omit_local_rows(const struct part *p, struct buf *chunk, struct buf *cursor, bool *last);

/* refill.c. The snapshot's rows are staged before it begins.
 *
 *   refill_state    ERR_WOULD_BLOCK: batches are missing. Another error: the snapshot has failed
 *   refill_stage    adds the rows of the new list of files; no checkpoint may run or follow.
 *                   ERR_STALE: the replica's own files have changed, and the snapshot has failed */
void refill_begin(struct part *p, replica_id from, u64 snap_id);
bool refill_is_under_way(const struct part *p);
MUST_USE err refill_state(struct part *p);
MUST_USE err refill_stage(struct part *p, struct store_install *install);
MUST_USE err refill_stage_list(struct part *p, struct store_install *install,
                               const struct segment_list *list);
void refill_end(struct part *p, bool is_installed);

/* ---- among these files ---- */

/* transfers.c */
struct transfers *transfers_of(struct part *p); /* creates them */
u64 transfers_recovery(const struct part *p);   /* segment_outline.recovery */
struct segment_user transfers_user(struct part *p);
u64 transfers_piece_bytes(const struct part *p);
void transfers_send_request(struct part *p, replica_id to, const struct records_request *r);
void transfers_log(struct part *p, enum log_level level, const char *format, ...) PRINTF_LIKE(3, 4);

/* shipping.c: so many bytes of a snapshot's batches have left. */
void shipping_on_records(struct part *p, replica_id to, u64 bytes);

/* serve.c */
void serve_on_request(struct part *p, replica_id from, const struct records_request *r);
void serve_turn(struct part *p);
nanos serve_deadline(const struct part *p);
void serve_free(struct part *p);

/* pull.c */
void pull_begin(struct part *p, replica_id source, const struct records_request *opening);
void pull_copy(struct part *p, struct segment_range range);
bool pull_is_for(const struct part *p, enum records_purpose purpose);
void pull_on_reply(struct part *p, replica_id from, const struct records_reply *r);
void pull_turn(struct part *p);
nanos pull_deadline(const struct part *p);
void pull_end(struct part *p, enum segment_intake_end how);
void pull_keep_staged(struct part *p); /* for a while, then they are deleted */

/* repair.c */
void repair_turn(struct part *p);
nanos repair_deadline(const struct part *p);

/* reclaim.c */
void reclaim_turn(struct part *p);
nanos reclaim_deadline(const struct part *p);
void reclaim_on_start(struct part *p, u64 start);
