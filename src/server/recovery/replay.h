/* Builds a node's directory from an archive's images and entries. The replicas replay as those of a
 * forced recovery do, so splits and merges run unchanged, and the directory ends as that of a sole
 * survivor. All calls block. False or NULL: the recovery's `problem` says why. */
#pragma once

#include "server/recovery/recovery.h"

struct part;
struct replay;

/* `r` is as for recovery_open, with an empty directory. `map` has only the keyspaces to replay, and
 * outlives the replay. The directory becomes that of this node of the map. */
struct replay *replay_new(struct recovery *r, const struct core *map, u32 node);
void replay_free(struct replay *r); /* accepts NULL */

/* The pieces of one partition follow each other. */
bool replay_image_piece(struct replay *r, const struct core_keyspace *k, u64 part, str piece);
bool replay_end_image(struct replay *r);
/* Frames of storage/wal/tail.h. Those that a replica has already are skipped. */
bool replay_entries(struct replay *r, const struct core_keyspace *k, str frames);
struct part *replay_replica(struct replay *r, u64 part); /* or NULL; until replay_finish */
/* Afterwards the node can start. */
bool replay_finish(struct replay *r);
