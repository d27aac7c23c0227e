/* Compactions of ranges in which much was deleted. RocksDB compacts by the size of its levels, and
 * the tombstones of large rows are too small to cause that. A thread asks for one range at a time,
 * and ends when none is left. */
#include "storage/store/rocks_internal.h"

#include <pthread.h>

#define RANGES_MAX 64 /* waiting; a further one is dropped, and its space returns later */

struct reclaim {
    pthread_mutex_t lock;
    pthread_t thread;
    bool has_thread, is_running;
    u32 count;
    struct kvs_range ranges[RANGES_MAX]; /* owned */
};

static void range_free(struct kvs_range *range)
{
    str_free(&range->lower);
    str_free(&range->upper);
}

static bool take_range(struct reclaim *c, struct kvs_range *out)
{
    pthread_mutex_lock(&c->lock);
    bool found = c->is_running = c->count > 0;
    if (found) {
        *out = c->ranges[0];
        mem_remove(c->ranges, 0, &c->count, sizeof *out);
    }
    pthread_mutex_unlock(&c->lock);
    return found;
}

static void *compact_ranges(void *context)
{
    struct rocks *r = context;
    rocksdb_compactoptions_t *how = rocksdb_compactoptions_create();

    rocksdb_compactoptions_set_exclusive_manual_compaction(how, 0);
    rocksdb_compactoptions_set_bottommost_level_compaction(how, 0); /* kSkip */
    for (struct kvs_range range; take_range(r->reclaim, &range); range_free(&range)) {
        /* The output might not fit, so the range is left to rocks_garbage.c. */
        if (r->base.ops->range_bytes(&r->base, range) > rocks_free_bytes(r)) continue;
        rocksdb_compact_range_opt(r->db, how, (const char *)range.lower.at, range.lower.len,
                                  (const char *)range.upper.at, range.upper.len);
    }
    rocksdb_compactoptions_destroy(how);
    return NULL;
}

struct reclaim *rocks_reclaim_new(void)
{
    struct reclaim *c = mem_zalloc(sizeof *c);

    pthread_mutex_init(&c->lock, NULL);
    return c;
}

void rocks_reclaim(struct kvs *k, struct kvs_range range)
{
    struct rocks *r = rocks_of(k);
    struct reclaim *c = r->reclaim;
    u32 at = 0;

    pthread_mutex_lock(&c->lock);
    while (at < c->count && !str_equal(c->ranges[at].lower, range.lower)) at++;
    if (at < c->count)
        range_free(&c->ranges[at]);
    else if (at < RANGES_MAX)
        c->count++;
    if (at < RANGES_MAX)
        c->ranges[at] = (struct kvs_range){str_copy(range.lower), str_copy(range.upper)};
    if (!c->is_running) {
        if (c->has_thread) pthread_join(c->thread, NULL);
        c->is_running = c->has_thread = !pthread_create(&c->thread, NULL, compact_ranges, r);
    }
    pthread_mutex_unlock(&c->lock);
}

void rocks_reclaim_end(struct rocks *r)
{
    struct reclaim *c = r->reclaim;

    if (!c) return;
    pthread_mutex_lock(&c->lock);
    while (c->count) range_free(&c->ranges[--c->count]);
    bool is_running = c->is_running;
    pthread_mutex_unlock(&c->lock);
    if (is_running) rocksdb_cancel_all_background_work(r->db, 0);
    if (c->has_thread) pthread_join(c->thread, NULL);
    pthread_mutex_destroy(&c->lock);
    mem_free(c);
    r->reclaim = NULL;
}
