/* See lost_pages.h. */
#include "storage/store/lost_pages.h"

#include "base/search.h"
#include "storage/store/gaps.h"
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

/* `prefix` is the key of a page without the page's number. */
static void add_life(struct store_extents *out, str prefix)
{
    struct buf end = {0};

    buf_append_str(&end, prefix);
    page_number_append(&end, PAGES_MAX - 1);
    extents_add(out, prefix, buf_str(&end), false);
    buf_done(&end);
}

void store_add_pages(const struct store *s, u32 keyspace, const struct store_life *life,
                     struct store_extents *out)
{
    struct buf prefix = {0};

    life_key_append(&prefix, s->options.by_key, keyspace, life);
    add_life(out, buf_str(&prefix));
    buf_done(&prefix);
}

static bool has_page(const struct store_extents *sorted, str key)
{
    u32 at;

    LOWER_BOUND(at, sorted->count, str_compare(sorted->at[at].range.upper, key) <= 0);
    return at < sorted->count && str_compare(sorted->at[at].range.lower, key) <= 0;
}

static err find_orphans_in(struct store *s, struct kvs_range range,
                           const struct store_extents *referenced, struct store_extents *out)
{
    struct kvs_walk w;

    kvs_walk_begin(&w, s->kvs, NULL, range.lower, range.upper);
    for (; kvs_walk_valid(&w); kvs_walk_next(&w)) {
        str key = kvs_walk_key(&w), prefix = str_from(key.at, key.len - PAGE_NUMBER_BYTES);
        bool is_added = out->count && str_equal(out->at[out->count - 1].range.lower, prefix);
        if (!is_added && !kvs_walk_is_dead(&w) && !has_page(referenced, key)) add_life(out, prefix);
    }
    return kvs_walk_end(&w);
}

err store_find_orphaned_pages(struct store *s, struct store_extents *referenced,
                              struct store_extents *incomplete)
{
    struct store_extents pages = {0};
    err e = OK;

    store_extents_sort(referenced);
    extents_copy(&pages, &s->durable);
    extents_to_pages(&pages);
    for (u32 i = 0; i < pages.count && !e; i++)
        e = find_orphans_in(s, pages.at[i].range, referenced, incomplete);
    extents_done(&pages);
    return e;
}

err store_delete_incomplete(struct store *s, struct store_extents *incomplete)
{
    if (!incomplete->count) return OK;
    store_extents_sort(incomplete);
    struct kvs_range *ranges = mem_zalloc_array(incomplete->count, sizeof *ranges);
    for (u32 i = 0; i < incomplete->count; i++) ranges[i] = incomplete->at[i].range;
    const struct kvs_loss loss = {.ranges = ranges, .count = incomplete->count};
    err e = store_has_gaps(s) ? store_add_gaps(s, &loss) : OK;
    if (!e) e = s->kvs->ops->ingest(s->kvs, ranges, incomplete->count, NULL, 0);
    mem_free(ranges);
    store_evict_clean(s);
    return e;
}
