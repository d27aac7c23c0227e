/* The object store of a node (docs/design/objects.md): its members of chunk groups, their upkeep,
 * and what a frontend needs to read and write blobs. Every node has one, with or without an S3
 * listener. README.md has the reading order. */
#pragma once

#include "base/memory_kinds.h"
#include "server/objects/coroutine.h"

struct cluster;
struct disks;
struct frame;
struct map;
struct object_caches;
struct objects;
struct parts;
struct peers;

/* ---- For the node ---- */

struct objects_node {
    struct self *self;
    struct peers *peers;
    struct parts *parts;
    const struct map *map; /* NULL, both: the members of this cluster are fixed */
    struct cluster *cluster;
    void (*span)(void *context, const struct trace_span *s); /* of a traced request, when it ends */
    void *context;
    struct disks *disks;
};

struct objects *objects_new(const struct objects_node *node);
void objects_free(struct objects *o);       /* before the partitions; NULL is accepted */
void objects_follow_map(struct objects *o); /* once in each event-loop iteration */
bool objects_turn(struct objects *o);       /* true: there is more work */
nanos objects_deadline(const struct objects *o);
MUST_USE err objects_on_frame(struct objects *o, node_id from, const struct frame *f, str body);
void objects_on_peer_lost(struct objects *o, node_id peer);
/* Appends a struct disk_report_row, encoded, for each member that must leave its disk. */
void objects_put_displaced(const struct objects *o, struct buf *rows);
/* Both concern the three kinds of transfers and fragments. */
void objects_memory_used(const struct objects *o, u64 used[MEMORY_KINDS]);
void objects_limit_memory(struct objects *o, const u64 limit[MEMORY_KINDS]);

/* ---- For frontends ---- */

bool objects_are_in_use(const struct objects *o); /* the cluster has had a bucket since the start */
struct coroutine *objects_start(struct objects *o, coroutine_fn run, void *context);
const struct core *objects_map(const struct coroutine *co); /* NULL: there is none yet */
void objects_random(const struct coroutine *co, void *out, size_t bytes);
nanos objects_garbage_delay(const struct coroutine *co);
/* While a disk is full, a deleted object that nobody holds stays only so long. */
#define OBJECTS_FULL_GARBAGE_DELAY (9 * NANOS_SEC)

/* The frontend of links owns the node's caches (server/object_cache), and the S3 frontend uses them. */
void objects_set_caches(struct objects *o, struct object_caches *caches);
struct object_caches *objects_caches(const struct objects *o); /* NULL: the node runs no links */

/* ---- Status ---- */

struct objects_status {
    u32 groups;         /* of which this node is a member */
    u32 groups_unknown; /* not compared with their other members yet */
    u32 groups_repairing, groups_arriving;
    u64 fragments, bytes;
    /* The fewest further fragments that a chunk can lose; negative: it cannot be read now. Valid
     * if there are fragments. */
    i32 least_spare;
    u64 chunks_degraded; /* that lack a fragment on a reachable member */
    u64 chunks_lost;
    bool is_full;
};
void objects_status(const struct objects *o, struct objects_status *out);
void objects_put_status(const struct objects *o,
                        struct buf *out); /* JSON members, each after a comma */
void objects_put_metrics(const struct objects *o, struct buf *out);

struct fragment_scrub { /* how far the scrubber is within a chunk group */
    u64 group;          /* 0: between two groups */
    u64 after[3];       /* the bytes of a struct chunk_id */
};
struct fragment_scrub *
objects_scrub_position(struct objects *o); /* which the node saves and restores */
