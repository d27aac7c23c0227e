/* Reads. The newest batches come from the queue's blocks. Older ones are loaded by a worker, a slice
 * at a time, and a reader that finds its slice starts the load of the next one.
 *
 * A block that has arrived cannot be evicted before the end of its replica's next turn, in which the
 * reads that waited for it run. So every load serves somebody, however small the cache is. */
#include "storage/segments/segments_internal.h"

#define LOADS_MAX      32 /* of a node */
#define LOAD_BYTES_MAX MIB
#define USED_FOR       (10 * NANOS_SEC)
#define FAILED_FOR     NANOS_SEC /* then the disk is asked again */

enum load_state { LOAD_RUNNING, LOAD_FRESH, LOAD_CACHED };

struct loaded {
    struct block block;
    struct list link; /* in segments.load.blocks, unless it was forgotten while it ran */
    enum load_state state;
    u32 reserved;       /* of pool.loads.bytes, until it is cached */
    nanos failed_until; /* 0: the read succeeded */
    struct slice slice;
    struct segment_task task;
};

static struct loaded *loaded_at(struct list *l) { return CONTAINER_OF(l, struct loaded, link); }

static void unreserve(struct loaded *l)
{
    struct segment_pool *pool = l->block.owner->pool;

    pool->loads.bytes -= l->reserved;
    pool->loads.count--;
}

static void loaded_free(struct loaded *l)
{
    if (l->state != LOAD_CACHED) unreserve(l);
    pool_uncache(l->block.owner->pool, &l->block);
    list_remove(&l->link);
    slice_done(&l->slice);
    mem_free(l);
}

void load_evict(struct block *b) { loaded_free(CONTAINER_OF(b, struct loaded, block)); }

void load_forget(struct segments *s, u64 first, u64 end)
{
    LIST_EACH_SAFE(at, &s->load.blocks)
    {
        struct loaded *l = loaded_at(at);
        if (l->block.end <= first || l->block.first >= end) continue;
        if (l->state == LOAD_RUNNING)
            list_remove(&l->link);
        else
            loaded_free(l);
    }
}

static err run_load(struct segment_task *t)
{
    return slice_read(&CONTAINER_OF(t, struct loaded, task)->slice);
}

static void on_loaded(struct segment_task *t, err result)
{
    struct loaded *l = CONTAINER_OF(t, struct loaded, task);
    struct segments *s = l->block.owner;

    s->tasks--;
    segments_wake(s);
    if (list_is_empty(&l->link)) {
        loaded_free(l);
        return;
    }
    l->state = LOAD_FRESH;
    l->block.end = slice_end(&l->slice);
    l->block.data = l->slice.data;
    l->block.len = l->slice.bytes;
    l->block.cap = l->reserved;
    s->load.has_fresh = true;
    if (result) l->failed_until = s->pool->now + FAILED_FOR;
    if (segment_error_is_damage(result)) segments_mark_damaged(s, l->slice.name.number, result);
    if (!result) s->pool->stats.read_bytes += l->slice.bytes;
}

static bool has_room(const struct segment_pool *pool, u64 bytes, u64 bytes_max)
{
    return pool->loads.count < LOADS_MAX && pool->loads.bytes + bytes <= bytes_max;
}

static void start_load(struct segments *s, u64 offset, u64 bytes)
{
    struct loaded *l = mem_zalloc(sizeof *l);

    if (!slice_init(&l->slice, s, offset, bytes)) {
        mem_free(l);
        return;
    }
    l->block = (struct block){.owner = s,
                              .first = l->slice.extents[0].first,
                              .end = slice_end(&l->slice),
                              .is_loaded = true};
    list_init(&l->block.age);
    list_push(&s->load.blocks, &l->link);
    l->reserved = l->slice.bytes;
    s->pool->loads.bytes += l->reserved;
    s->pool->loads.count++;
    s->pool->stats.cache_misses++;
    s->tasks++;
    l->task = (struct segment_task){.run = run_load, .done = on_loaded};
    pool_submit_read(s->pool, &l->task);
}

static struct loaded *find_loaded(struct segments *s, u64 offset)
{
    LIST_EACH_SAFE(at, &s->load.blocks)
    {
        struct loaded *l = loaded_at(at);
        if (offset < l->block.first || offset >= l->block.end) continue;
        bool is_old_failure = l->state == LOAD_CACHED && l->failed_until &&
                              s->pool->now >= l->failed_until;
        if (!is_old_failure) return l;
        loaded_free(l);
    }
    return NULL;
}

/* Moves *offset past a gap between extents. False: no batch ends beyond it. */
static bool skip_gap(const struct segments *s, u64 *offset)
{
    u32 at = segment_list_find(&s->list, *offset);

    if (at == s->list.count) return false;
    const struct segment_file *f = &s->list.files[at];
    *offset = u64_max(*offset, f->extents[segment_file_find(f, *offset)].first);
    return true;
}

static void read_ahead(struct segments *s, u64 offset, u64 bytes)
{
    if (!has_room(s->pool, bytes, s->pool->options.cache_bytes_max / 4)) return;
    if (skip_gap(s, &offset) && !queue_find(s, offset) && !find_loaded(s, offset))
        start_load(s, offset, bytes);
}

err segments_read(struct segments *s, u64 offset, u64 bytes_wanted, struct segment_run *out)
{
    struct segment_pool *pool = s->pool;
    u64 bytes = u64_min(bytes_wanted, LOAD_BYTES_MAX);

    s->load.used_until = pool->now + USED_FOR;
    if (!skip_gap(s, &offset)) {
        *out = (struct segment_run){str_from("", 0), offset};
        return OK;
    }
    const struct block *b = queue_find(s, offset);
    if (!b) {
        const struct loaded *l = find_loaded(s, offset);
        if (!l && (!pool->loads.count || has_room(pool, bytes, pool->options.cache_bytes_max / 2)))
            start_load(s, offset, bytes);
        if (!l || l->state == LOAD_RUNNING) return ERR_WOULD_BLOCK;
        if (l->failed_until) return ERR_CORRUPT;
        b = &l->block;
        if (bytes >= pool->disk.extent_bytes) read_ahead(s, b->end, bytes);
    }
    pool->stats.cache_hits++;
    *out = (struct segment_run){str_from(b->data, b->len), b->end};
    return OK;
}

void load_turn(struct segments *s)
{
    if (LIKELY(!s->load.has_fresh)) return;
    s->load.has_fresh = false;
    LIST_EACH(at, &s->load.blocks)
    {
        struct loaded *l = loaded_at(at);
        if (l->state != LOAD_FRESH) continue;
        unreserve(l);
        l->state = LOAD_CACHED;
        pool_cache(s->pool, &l->block);
    }
}
