/* Files that are plain or have an older key are copied under the newest key, one at a time. After
 * each file the disk rests for as long as the copy took. */
#include "storage/segments/segments_internal.h"

#include "security/crypt/keys.h"

#define TRY_AGAIN NANOS_SEC

static u32 newest_key(const struct segment_pool *pool)
{
    return pool->disk.keys ? keys_newest(pool->disk.keys)->id : 0;
}

static bool is_complete(const struct segment_pool *pool)
{
    return !pool->disk.keys || pool->reseal.key_id == newest_key(pool);
}

/* These stay on the disk until the next checkpoint, and the last one may still need their keys. */
static u32 old_dropped_files(const struct segments *s, u32 newest)
{
    u32 count = 0;

    for (u32 i = 0; i < s->dropped_count; i++) count += s->dropped[i].key_id != newest;
    return count;
}

u32 segment_pool_files_to_reseal(const struct segment_pool *pool)
{
    u32 newest = newest_key(pool), count = 0;

    if (is_complete(pool)) return 0;
    LIST_EACH(l, &pool->replicas)
    {
        const struct segments *s = CONTAINER_OF(l, struct segments, link);
        for (u32 i = 0; i < s->list.count; i++) count += s->list.files[i].key_id != newest;
        count += old_dropped_files(s, newest);
    }
    return count;
}

static err copy_extent(struct segment_pass *p, const struct segment_extent *x, str batches,
                       struct segment_writer *out)
{
    struct segment_batch all = {x->first, segment_extent_end(x), x->timestamp_max, .body = batches};

    (void)p;
    return segment_writer_add(out, &all);
}

static void on_copied(struct segment_pass *p, err result)
{
    struct segment_pool *pool = CONTAINER_OF(p, struct segment_pool, reseal.pass);

    pool->reseal.next_at = pool->now + (result ? 10 * TRY_AGAIN : pool->now - pool->reseal.began);
}

/* Returns whether the replica has an old file. */
static bool reseal_one(struct segments *s, u32 newest)
{
    struct segment_pool *pool = s->pool;
    bool has_old = false;

    if (segments_active(s) && segments_active(s)->key_id != newest) segments_roll(s);
    for (u32 i = 0; i < s->list.count && !(has_old && pool->pass); i++) {
        const struct segment_file *f = &s->list.files[i];
        if (f->key_id == newest) continue;
        has_old = true;
        if (pool->pass || segments_is_pinned(s)) break; /* the old file could not be deleted */
        pool->reseal.pass = (struct segment_pass){f->first, f->end, true, copy_extent,
                                                  .done = on_copied};
        if (!segments_begin_pass(s, &pool->reseal.pass)) continue;
        pool->reseal.began = pool->now;
        pool->reseal.next_at = NANOS_NEVER;
    }
    return has_old || old_dropped_files(s, newest);
}

void reseal_turn(struct segment_pool *pool)
{
    u32 newest = newest_key(pool);
    bool has_old = false;

    if (is_complete(pool) || pool->now < pool->reseal.next_at) return;
    pool->reseal.next_at = pool->now + TRY_AGAIN;
    LIST_EACH(l, &pool->replicas)
    {
        has_old |= reseal_one(CONTAINER_OF(l, struct segments, link), newest);
    }
    if (!has_old) pool->reseal.key_id = newest;
}

nanos reseal_deadline(const struct segment_pool *pool)
{
    return is_complete(pool) ? NANOS_NEVER : u64_max(pool->reseal.next_at, pool->now);
}
