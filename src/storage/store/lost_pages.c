/* See lost_pages.h. */
#include "storage/store/lost_pages.h"

#include "storage/store/kvs_walk.h"
#include "storage/store/store_internal.h"

void store_add_head(const struct store *s, u32 keyspace, str key, struct store_extents *out)
{
    struct buf next = {0};

    head_key_append(&next, keyspace, key_position(s->options.by_key, key), key);
    buf_append_u8(&next, 0);
    extents_add(out, str_from(buf_bytes(&next), next.len - 1), buf_str(&next), false);
    buf_done(&next);
}

err store_check_pages(struct store *s, u32 keyspace, const struct store_life *life, u64 bytes,
                      struct store_extents *incomplete)
{
    struct buf from = {0}, to = {0};
    struct kvs_walk w;
    u64 found = 0;

    page_key_append(&from, s->options.by_key, keyspace, life, 0);
    page_key_append(&to, s->options.by_key, keyspace, life, PAGES_MAX - 1);
    kvs_walk_begin(&w, s->kvs, NULL, buf_str(&from), buf_str(&to));
    for (; kvs_walk_valid(&w); kvs_walk_next(&w))
        if (!kvs_walk_is_dead(&w)) found += kvs_walk_value(&w).len;
    err e = kvs_walk_end(&w);
    if (!e && found < bytes) {
        store_add_head(s, keyspace, life->key, incomplete);
        extents_add(incomplete, buf_str(&from), buf_str(&to), false);
    }
    buf_done(&from);
    buf_done(&to);
    return e;
}

err store_delete_incomplete(struct store *s, struct store_extents *incomplete)
{
    if (!incomplete->count) return OK;
    store_extents_sort(incomplete);
    struct kvs_range *ranges = mem_zalloc_array(incomplete->count, sizeof *ranges);
    for (u32 i = 0; i < incomplete->count; i++) ranges[i] = incomplete->at[i].range;
    err e = s->kvs->ops->ingest(s->kvs, ranges, incomplete->count, NULL, 0);
    mem_free(ranges);
    store_evict_clean(s);
    return e;
}
