/* An image is a replica's checkpoint as it is stored: rows with their versions, sessions, and the
 * batches of segment files. Log entries can be replayed on an image, which is not true of a backup.
 * docs/formats/archive.md has the pieces. */
#pragma once

#include "replica/part/part.h"

/* ---- image.c: from a running replica. The image outlives the replica. ---- */

struct part_image;

/* Of a checkpoint at or beyond `index_min`.
 *
 *   ERR_WOULD_BLOCK   a checkpoint has been requested; give the replica a turn, and call again
 *   ERR_STALE         the partition was split or merged after `shape_index`, or has lost rows */
MUST_USE err part_image_open(struct part *p, u64 index_min, u64 shape_index,
                             struct part_image **out);
void part_image_free(struct part_image *image); /* accepts NULL */

/* Appends the next piece. Unless `records` is NULL, it gets the backup records of the piece's rows.
 * ERR_WOULD_BLOCK: a worker reads segment files. */
MUST_USE err part_image_next(struct part_image *image, struct buf *piece, struct buf *records,
                             bool *is_last);

/* ---- replay.c: into a replica of a stopped node (offline.h) ---- */

struct part_install;

/* The replica is empty. After each of these calls, the caller runs all jobs. */
struct part_install *part_install_new(struct part *p);
MUST_USE err part_install_piece(struct part_install *in, str piece);
MUST_USE err part_install_finish(struct part_install *in);
/* Frees `in`, and commits the image unless `failed`, which is then returned. */
MUST_USE err part_install_end(struct part_install *in, err failed);

/* Appends committed entries, which continue the log, to a replica without jobs. */
void part_replay_append(struct part *p, const struct raft_entry *entries, u32 count);
/* Applies what the log allows. Sets *more if the replica has made progress. */
MUST_USE err part_replay_turn(struct part *p, bool *more);

enum image_piece_kind { IMAGE_ROWS = 1, IMAGE_OUTLINE, IMAGE_BATCHES };
