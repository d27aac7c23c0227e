/* A node's part of `quorate subject purge`: afterwards no key in the directory opens anything that
 * held an erased subject. All replicas of a node share its log and its tables, so all take part.
 *
 *   1. Wait until the keyspace's replicas have applied the purge (model/kv/redis/subjects.h).
 *   2. Checkpoint every replica, and forget the entries before. The command lets all nodes get this
 *      far first, so that no node sends old entries to one that has gone on.
 *   3. Compact the store, so that no live table has a deleted row.
 *   4. Take a new data key, and rewrite tables, segment files and the manifest with it.
 *   5. Recycle the log files that have the old key.
 *   6. Remove the old keys from the file `keys`, and record the purge in the file `purged`.
 *
 * Only the last step is durable. A purge that is interrupted begins again, and has done no harm. */
#pragma once

#include "runtime/env/env.h"

struct node;

enum purge_step {
    PURGE_IDLE,
    PURGE_APPLY,
    PURGE_FORGET,
    PURGE_READY, /* a request without `destroys` ends here */
    PURGE_COMPACT,
    PURGE_ROTATE,
    PURGE_MANIFEST,
    PURGE_DRAIN,
    PURGE_CHECKPOINT,
    PURGE_DESTROY,
    PURGE_STEPS
};

struct purge_request {
    u32 keyspace;
    u64 mark;
    bool destroys;    /* go on after step 2 */
    bool is_complete; /* all nodes have reached PURGE_READY */
};

struct purge {
    bool has_unswept_pages; /* purge_upgrade.h */
    struct purge_request request;
    enum purge_step step;
    u64 part;    /* the step has dealt with the partitions below this one */
    u32 old_key; /* the newest before step 4 */
    nanos look_at, give_up_at;
    struct env_job job; /* run NULL: none. While it runs, `records` is read only */
    struct buf records; /* the contents of `purged` */
    struct buf next_records;
    char problem[256], job_problem[256];
};

enum purge_answer { PURGE_BEGUN, PURGE_BUSY, PURGE_REFUSED }; /* the last two set *why */
enum purge_answer purge_begin(struct node *n, const struct purge_request *request,
                              const char **why);
/* A JSON object: how far the keyspace is purged here, and the step of a purge in progress. */
void purge_put_status(const struct node *n, u32 keyspace, struct buf *out);
/* The member "unpurged" of the node's status, if a replica has erasures that no purge has covered,
 * and "quarantined-partition", if a replica is out of any purge's reach. */
void purge_put_unpurged(const struct node *n, struct buf *out);

void purge_load(struct node *n);             /* at the start; blocks */
bool purge_holds_keys(const struct node *n); /* no rotation may begin */
void purge_turn(struct node *n);
nanos purge_deadline(const struct node *n);
void purge_metrics(const struct node *n, struct buf *out);
void purge_done(struct purge *p);
