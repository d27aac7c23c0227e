/* Buckets that are caches of a bucket in another cluster (docs/design/object-cache.md). The frontend
 * of links owns and defines a node's caches. The S3 frontend serves the requests to a cache:
 *
 *     struct object_cache *c = object_cache_open(caches, definition);
 *     if (object_cache_await_fresh(c, co)) an entry of c->generation is a hit;
 *     object_cache_close(c);
 *
 * Functions with a coroutine may wait. */
#pragma once

#include "model/core/definitions.h"
#include "server/object_cache/formats.h"
#include "server/objects/bucket.h"
#include "server/outbound/pool.h"

#define CACHE_ADDRESSES_MAX 8
#define CACHE_ERROR_BYTES   360
#define CACHE_LEASE_US      5000000 /* a reader may take over a lease this long after its renewal */
#define CACHE_RENEW_US      1000000 /* also the precision of an entry's time of use */

struct cache_link { /* a link's definition, without pointers */
    u32 bucket;
    u64 token, epoch;           /* epoch 0: the link is not in the catalogue yet */
    struct cache_source source; /* zero: not known yet */
    char addresses[CACHE_ADDRESSES_MAX][272];
    u32 address_count;
    bool by_tls, serves_offline;
    char source_name[64], credentials[72]; /* `credentials` names a file, or is empty */
    nanos timeout, stale;
    u64 bytes_max, object_bytes_max;
};

/* ---- caches.c: all caches of a node ---- */

struct object_caches_config {
    const struct self *self;
    struct objects *objects;
    u32 stream_kind;
    /* False: the link serves no requests in its present phase. */
    bool (*parse)(const struct core_definition *d, struct cache_link *out);
};

struct object_caches {
    struct object_caches_config config;
    struct outbound_pool connections; /* to sources; the owner of the caches drives the pool */
    struct list caches, tasks;
    struct object_cache_stats {
        u64 hits, offline_hits, misses, fills, cancelled_fills, passed;
        u64 invalidations, resets, evictions;
    } stats;
};

void object_caches_init(struct object_caches *set, const struct object_caches_config *config);
void object_caches_done(struct object_caches *set); /* when no cache is open any more */
void object_caches_put_metrics(const struct object_caches *set, struct buf *out);

/* ---- This node's state of one cache ---- */

struct object_cache { /* read-only outside this folder */
    struct object_caches *set;
    struct cache_link link;
    struct list in_set; /* while the cache has a follower */
    u32 users;
    nanos used_at;

    /* follower.c */
    struct coroutine *follower;
    u64 generation;   /* 0: not known yet */
    nanos current_at; /* the source's changes before this time are invalidated; 0: none are */
    nanos round_at;   /* 0: between rounds */
    u64 changes, resets;
    char error[CACHE_ERROR_BYTES]; /* empty: the latest round has succeeded */

    /* evict.c */
    struct coroutine *evictor;
    u64 measured_generation, measured_bytes; /* of the latest scan */
    u64 added_bytes, filling_bytes;          /* of this node's fills: ended since, and under way */
    nanos measure_at;
};

/* NULL: the link is being created or dropped. The node follows the source's changes for as long as
 * the cache is opened now and then. */
struct object_cache *object_cache_open(struct object_caches *set, const struct core_definition *d);
void object_cache_close(struct object_cache *c); /* NULL is accepted */

/* True: an entry of c->generation that is read after this call has every change that the source had
 * completed stale= before the call. The call waits for a second at most. */
bool object_cache_await_fresh(struct object_cache *c, struct coroutine *co);
/* The position of `name` in the stored cursor; UINT64_MAX: unknown. */
u64 object_cache_position(struct object_cache *c, struct coroutine *co, str name);

/* ---- entries.c ---- */

/* A request to the local bucket. BUCKET_CLOSED: the link has ended. */
enum bucket_status cache_ask(struct coroutine *co, const struct cache_link *link,
                             struct bucket_request request, struct bucket_answer *answer);
void cache_address(const struct cache_link *link, struct bucket_request *request);

/* Writes an entry without bytes in place of the version *id. With a zero *id, the name must have no
 * entry. Sets *id to the new version. */
enum bucket_status cache_put_entry(struct coroutine *co, const struct cache_link *link, str name,
                                   enum cache_kind kind, u64 generation, struct object_id *id);
/* Renews a lease, or records a use. `headers` are the entry's. */
enum bucket_status cache_touch_entry(struct coroutine *co, const struct cache_link *link, str name,
                                     const struct object_id *id, str headers);
/* Succeeds also if the entry has another version by now. */
enum bucket_status cache_remove_entry(struct coroutine *co, const struct cache_link *link, str name,
                                      const struct object_id *id);
/* Removes whatever entry the name has, and so cancels a fill. */
enum bucket_status cache_invalidate(struct coroutine *co, const struct cache_link *link, str name);

/* ---- evict.c ---- */

/* False: the entries and the fills under way are far above the limit. */
bool object_cache_has_room(struct object_cache *c);
/* A fill counts towards the limit between these two calls. False: the cache has no room. */
MUST_USE bool object_cache_begin_fill(struct object_cache *c, u64 object_bytes);
void object_cache_end_fill(struct object_cache *c, u64 object_bytes);
void object_cache_note_entry(struct object_cache *c, u64 object_bytes); /* after its commit */
void object_cache_tidy(struct object_cache *c); /* starts a scan, if a scan is due */

/* ---- tasks.c: the creation and the end of a link, for a caller that is no coroutine ---- */

enum cache_task_kind {
    CACHE_TASK_PROBE, /* tries the source, and sets link.source */
    CACHE_TASK_FENCE, /* closes an empty bucket to all maps before link.epoch */
    CACHE_TASK_CLEAR, /* removes the entries, and then closes the bucket likewise */
};

struct cache_task {
    struct cache_link link;
    bool has_ended;
    char error[CACHE_ERROR_BYTES]; /* empty: the task has succeeded */
    const char *error_name;        /* the first word of a command's error reply */

    /* Private to tasks.c. */
    struct object_caches *set;
    struct list in_set;
    struct coroutine *co;
    enum cache_task_kind kind;
    bool is_released;
};

struct cache_task *cache_task_start(struct object_caches *set, enum cache_task_kind kind,
                                    const struct cache_link *link);
void cache_task_release(struct cache_task *task); /* at any time */
