/* The replicas of a stopped node, without network, timers or log. Jobs run on the caller's thread. */
#pragma once

#include "server/host/host.h"
#include "server/recovery/recovery.h"

struct offline_node {
    struct recovery *recovery;
    struct replica_host *host;
    bool has_damaged_log;

    struct node *node; /* state machines take their limits and their script engine from a node */
    struct env_ops ops;
    const struct env_ops *env_ops; /* which `ops` replaces while the node is open */
    struct list jobs, writes;
    struct wal *lane;
    i64 unread_frames; /* of units whose key is missing */
    struct buf births; /* parent:u64 | child:u64 */
};

void offline_init(struct offline_node *o, struct recovery *r, bool is_dry_run);
void offline_done(struct offline_node *o);

/* Opens the store, and applies all entries of the log. */
MUST_USE err offline_replay(struct offline_node *o);
/* Runs the replica until its changes are durable. The upper half of a split is open afterwards. */
MUST_USE err offline_settle(struct offline_node *o, struct part *p);
MUST_USE err offline_settle_all(struct offline_node *o);
/* Takes these turns, and runs all jobs, until the replica makes no progress. */
MUST_USE err offline_run(struct offline_node *o, struct part *p,
                         err (*turn)(struct part *p, bool *more));
MUST_USE err offline_run_jobs(struct offline_node *o);
struct part *offline_find(struct offline_node *o, u64 part); /* NULL: not open, or merged away */
u32 offline_keyspace_of(const struct replica_row *row);

/* Opens a Raft replica of `k` that has a checkpoint but is not in the catalog, if there is such a
 * replica: the node stopped right after a split. */
MUST_USE err offline_adopt(struct offline_node *o, const struct core_keyspace *k, u64 part);
/* An empty Raft replica, in place of any other replica of the partition. */
MUST_USE err offline_create(struct offline_node *o, const struct core_keyspace *k, u64 part,
                            replica_id replica);

/* Waits until all that is staged in a real log is durable. */
MUST_USE err offline_flush(struct offline_node *o, struct wal *wal);

static inline void offline_progress(const struct offline_node *o, const char *step, u32 done,
                                    u32 all)
{
    if (o->recovery->on_progress) o->recovery->on_progress(o->recovery->context, step, done, all);
}

/* survey.c: the file of a report on the open replicas. `map` may be NULL. */
MUST_USE err offline_report(struct offline_node *o, const struct core *map, struct buf *file);
/* reconfigure.c: makes the replicas and the catalog match the plan. */
MUST_USE err offline_reconfigure(struct offline_node *o, const struct recovery_plan *plan);
