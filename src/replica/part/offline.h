/* A replica of a stopped node, for a forced recovery (server/recovery). The replica applies its whole
 * log, committed or not, and holds no election. Its changes are durable only as checkpoints. */
#pragma once

#include "replica/part/loss.h"
#include "replica/part/reshape.h"

/* In place of part_boot. `lane` discards its frames. With `keeps_files`, a replica that has segment
 * files takes no checkpoint. */
MUST_USE err part_offline_boot(struct part *p, struct wal *lane, bool keeps_files);
/* In place of part_turn. Sets *more if the replica has made progress. */
MUST_USE err part_offline_turn(struct part *p, bool *more);
struct log_pos part_offline_position(const struct part *p);
struct part_loss part_offline_loss(const struct part *p);

/* The next two need a replica at rest, and are durable after its next checkpoint. */

/* Begins an empty log in `term` with these members, and cancels a merge. */
void part_offline_reconfigure(struct part *p, u64 term, const struct raft_config *members);
/* The upper half is deleted if `child` is the replica's own partition. */
MUST_USE err part_offline_split(struct part *p, const struct part_split *split);

/* What a new log must say, so that a replica starts from its checkpoint without doubt. */
void part_offline_stage_start(struct wal *wal, u64 part, replica_id replica, u64 term);
