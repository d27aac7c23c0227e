/* The batches of one replica, in segment files. An append only queues the bytes; a worker writes
 * them later, and a checkpoint syncs them before it commits the list of files. After a crash the
 * replica has exactly the batches of its last checkpoint, and the log supplies the rest again.
 *
 * A state machine appends, reads, rolls, drops and rewrites. Its partition does the rest
 * (replica/machine/files.h). Nothing here blocks. */
#pragma once

#include "storage/segments/list.h"
#include "storage/segments/pool.h"

struct segments;

/* ---- for the state machine ---- */

/* Files, extents and local state as of now. Borrowed until the next call that is not const. */
const struct segment_list *segments_list(const struct segments *s);
u64 segments_bytes(const struct segments *s);       /* of all batches */
u64 segments_index_bytes(const struct segments *s); /* in memory */
/* The file that takes the next batch: the last of the list. NULL: the next batch begins a file. */
const struct segment_file *segments_active(const struct segments *s);
/* The file takes no more batches, and a checkpoint holds all of it. */
bool segments_is_settled(const struct segments *s, const struct segment_file *f);

/* Copies the batch, which must begin at or beyond the end of the last file. */
void segments_append(struct segments *s, const struct segment_batch *b, u64 now_ms);
void segments_roll(struct segments *s);
/* Drops the files that end at or below `offset`, the active one included. They are deleted after
 * the next checkpoint, which this call makes due. */
void segments_drop_before(struct segments *s, u64 offset);

struct segment_run {
    str batches; /* whole ones; borrowed until the next call that is not a read */
    u64 end;     /* the offset to go on from */
};
/* Batches that include the first one that ends beyond `offset`. The run may begin with earlier
 * batches, which the caller skips. An empty run: there is no such batch.
 *
 *   bytes_wanted      how much the caller means to read from here; it sizes reads from the disk
 *   ERR_WOULD_BLOCK   a worker is reading them. A machine's read that has nothing to answer yet
 *                     returns this error, and is run again
 *   ERR_CORRUPT       the extent cannot be read, and its file is marked as damaged */
MUST_USE err segments_read(struct segments *s, u64 offset, u64 bytes_wanted,
                           struct segment_run *out);

/* Local state. It commits with the list of files as of the same turn, and makes a checkpoint due. */
void segments_set_note(struct segments *s, str note);
void segments_raise_removed_to(struct segments *s, u64 offset);

/* A pass reads the settled files that lie within [first, end), extent by extent, in short jobs. One
 * that rewrites then replaces them with one new file, or with none if nothing was added. A node runs
 * one pass at a time. */
struct segment_pass {
    u64 first, end;
    bool rewrites;
    /* On a worker, so it may use only what nobody else touches before `done`. `out` is NULL unless
     * the pass rewrites; see segment_writer_add. An error ends the pass. */
    err (*visit)(struct segment_pass *p, const struct segment_extent *x, str batches,
                 struct segment_writer *out);
    /* On the event loop, exactly once. OK: the files have just been replaced. Else nothing has
     * changed: the error of `visit` or of the disk; ERR_STALE: the files were dropped or replaced
     * meanwhile; ERR_CANCELLED: the node stops. */
    void (*done)(struct segment_pass *p, err result);
    /* Optional, in a pass that only reads. `out` of `visit` is then a scratch file, which is deleted
     * with the pass. After the last extent, further jobs call this until it sets *is_done. */
    err (*finish)(struct segment_pass *p, struct segment_writer *scratch, bool *is_done);
};
/* False: another pass runs on this node, or the range has no file, or one that is damaged or not
 * settled. *p stays the caller's, and must live until `done`. */
bool segments_begin_pass(struct segments *s, struct segment_pass *p);
void segments_cancel_pass(struct segments *s);     /* if it has one: it ends soon, with ERR_STALE */
bool segments_is_pinned(const struct segments *s); /* segment_pool_pin */

/* ---- for the partition ---- */

struct segments *segments_new(struct segment_pool *pool, u64 part, u32 replica);
/* Only when it is not busy, as after segment_pool_stop. Deletes no file. Accepts NULL. */
void segments_free(struct segments *s);
bool segments_is_busy(const struct segments *s); /* a job of it is queued or running */
struct segment_pool *segments_pool(const struct segments *s);

/* At a start and after the install of a snapshot: takes over the list of the store's checkpoint, and
 * zeroes *l. Queued bytes and the cache are forgotten, a pass ends with ERR_STALE, and former files
 * that *l lacks are deleted. Jobs may be running, but no checkpoint. */
void segments_load(struct segments *s, struct segment_list *l);

/* At the end of each turn of the partition. An error: a write or a sync has failed for another
 * reason than space, and the node must stop. */
MUST_USE err segments_turn(struct segments *s);
/* No entry should be applied now: too many bytes are queued on this node. */
bool segments_is_full(const struct segments *s);
bool segments_lacks_space(const struct segments *s); /* its latest write found none */

/* A checkpoint, in three steps:
 *
 *   segments_freeze     gives the rows that have changed, and starts to sync what they describe
 *   segments_synced     ERR_WOULD_BLOCK until that has ended. OK: commit the rows. Else do not
 *   segments_thaw       the rows are durable, and dropped files are deleted; or they are not */
bool segments_wants_checkpoint(const struct segments *s); /* even without a new entry */
void segments_freeze(struct segments *s, segment_row_fn fn, void *context);
MUST_USE err segments_synced(const struct segments *s);
void segments_thaw(struct segments *s, bool committed);
/* On a full disk: deletes the files of segments_drop_before without a checkpoint. The entries that
 * dropped them must be durable here, so that a restart drops them again. */
void segments_free_space(struct segments *s);

/* ---- for repair ---- */

const struct segment_file *segments_first_damaged(const struct segments *s); /* NULL: none */
u32 segments_damaged_count(const struct segments *s);
/* For a reader outside this module that has met damage. An unknown number is ignored. */
void segments_mark_damaged(struct segments *s, u64 number, err why);
/* Replaces the files that lie within [first, end) with `files`, which it takes over and zeroes. These
 * are synced under their final names, and lie within the range. The change is durable with the next
 * checkpoint, which it makes due. ERR_STALE, and nothing is taken: a file crosses an end of the
 * range, or one within it is not settled. */
MUST_USE err segments_replace(struct segments *s, u64 first, u64 end, struct segment_file *files,
                              u32 count);
