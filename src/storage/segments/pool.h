/* What the segment files of all replicas on a node share: the directory, one budget for unwritten
 * bytes, one cache, a bound on open files, the jobs, and the background work (deletion, scrubbing,
 * rewriting under a new key). The pool and its replicas belong to one event loop.
 *
 *     segment_pool_open; segments_new and segments_load for each replica; segment_pool_start
 *     in each turn: segment_pool_on_job for its jobs, the replicas' turns, segment_pool_turn */
#pragma once

#include "storage/segments/file.h"

struct segment_pool;

struct segment_pool_options {
    const struct keys *keys;
    u32 extent_bytes;
    u32 write_bytes;     /* a replica writes when it has queued this much */
    u64 dirty_bytes_max; /* queued by all replicas; above it segments_is_full holds */
    u64 cache_bytes_max;
    u32 open_files_max;    /* between jobs; each running job may have two more */
    u64 scrub_bytes_per_s; /* 0: no scrubbing */
    nanos scrub_every;     /* from the start of one round to the start of the next */
    /* The replica of this partition has work for its next turn. NULL: all take turns anyway. */
    void (*wake)(void *context, u64 part);
    void *context;
};

/* Blocks: lists the directory, if there is one. */
MUST_USE err segment_pool_open(struct env *env, const struct segment_pool_options *options,
                               struct segment_pool **out);
/* All replicas are loaded. Files that none of them lists are deleted in the background, except the
 * staged files of those replicas. */
void segment_pool_start(struct segment_pool *pool);
/* Lifts dirty_bytes_max, for a replay that writes no file. */
void segment_pool_keep_in_memory(struct segment_pool *pool);
/* The start found a staged file of this partition. */
bool segment_pool_has_staged(const struct segment_pool *pool, u64 part);
/* The node's jobs have stopped for good: every task ends with ERR_CANCELLED. Accepts NULL. */
void segment_pool_stop(struct segment_pool *pool);
/* After its replicas. Accepts NULL. */
void segment_pool_free(struct segment_pool *pool);

void segment_pool_turn(struct segment_pool *pool, nanos now);
nanos segment_pool_deadline(const struct segment_pool *pool);
void segment_pool_on_job(struct segment_pool *pool,
                         struct env_job *job); /* job->owner is the pool */

const struct segment_disk *segment_pool_disk(const struct segment_pool *pool);
u64 segment_pool_new_number(struct segment_pool *pool); /* for a file */

/* A bulk job. The pool queues any number of them. Tasks of one `stream` run in order. */
struct segment_task {
    err (*run)(struct segment_task *t); /* on a worker */
    /* On the event loop, exactly once. ERR_CANCELLED: from segment_pool_stop. */
    void (*done)(struct segment_task *t, err result);
    u64 stream;
    struct env_job job; /* the pool's */
    struct list link;   /* the pool's */
};
void segment_pool_submit(struct segment_pool *pool, struct segment_task *t);

/* Deletes in the background, and needs no free space. The first: one file that no checkpoint lists.
 * The second: all files that a removed replica has by now, staged ones included. */
void segment_pool_delete(struct segment_pool *pool, struct segment_name name);
void segment_pool_erase(struct segment_pool *pool, u64 part);

/* While a partition is pinned none of its files is deleted. Pins count, and may outlive the replica.
 * So the files that the store's latest checkpoint lists at the time of the pin stay readable. */
void segment_pool_pin(struct segment_pool *pool, u64 part);
void segment_pool_unpin(struct segment_pool *pool, u64 part);
bool segment_pool_is_pinned(const struct segment_pool *pool, u64 part);

/* Files that lack the newest key. While there are any, the pool rewrites them one at a time. */
u32 segment_pool_files_to_reseal(const struct segment_pool *pool);

struct segment_pool_stats {
    u64 files, disk_bytes;                     /* that replicas list */
    u64 dirty_bytes, cache_bytes, index_bytes; /* memory */
    u64 open_files, damaged_files;
    u64 written_bytes, read_bytes, scrubbed_bytes, rewritten_bytes;
    u64 syncs, cache_hits, cache_misses, deleted_files, scrub_rounds;
};
const struct segment_pool_stats *segment_pool_stats(const struct segment_pool *pool);

struct segment_scrub { /* how far the scrubber is. It takes the partitions in order */
    u64 began_s;       /* the latest round, by the wall clock; 0: none yet */
    u64 part;          /* 0: that round is over */
    u64 offset, end;
};
struct segment_scrub segment_pool_scrubbed(const struct segment_pool *pool);
void segment_pool_resume_scrub(struct segment_pool *pool,
                               struct segment_scrub at); /* before a turn */
