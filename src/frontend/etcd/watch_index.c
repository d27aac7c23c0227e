/* Finds the watchers of a key: single keys in a hash table, ranges in an interval tree. The tree is
 * implicit in a sorted array, and is computed again before the first search after a change. */
#include "frontend/etcd/watch_internal.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/search.h"

static bool is_open_ended(struct mvcc_span span) { return str_equal(span.end, STR("\0")); }

static int compare_spans(struct mvcc_span a, struct mvcc_span b)
{
    int order = str_compare(a.key, b.key);
    return order ? order : str_compare(a.end, b.end);
}

static u32 place_of(const struct watch_index *index, struct mvcc_span span)
{
    u32 at;
    LOWER_BOUND(at, index->range_count, compare_spans(index->ranges[at]->span, span) < 0);
    return at;
}

static struct watch_group *find_key(const struct watch_index *index, str key)
{
    if (!index->keys.count) return NULL;
    for (struct hash_link *l = hash_table_find(&index->keys, hash64(key.at, key.len)); l;
         l = hash_table_next(l)) {
        struct watch_group *group = CONTAINER_OF(l, struct watch_group, by_key);
        if (str_equal(group->span.key, key)) return group;
    }
    return NULL;
}

static size_t group_bytes(struct mvcc_span span)
{
    return sizeof(struct watch_group) + span.key.len + span.end.len;
}

static struct watch_group *group_new(struct watch_index *index, struct mvcc_span span)
{
    struct watch_group *group = mem_zalloc(group_bytes(span));
    u8 *bytes = (u8 *)(group + 1);

    mem_copy(bytes, span.key.at, span.key.len);
    mem_copy(bytes + span.key.len, span.end.at, span.end.len);
    group->span = (struct mvcc_span){str_from(bytes, span.key.len),
                                     str_from(bytes + span.key.len, span.end.len)};
    list_init(&group->idle);
    index->bytes += group_bytes(span);
    return group;
}

struct watch_group *watch_index_hold(struct watch_index *index, struct mvcc_span span)
{
    struct watch_group *group;

    if (span.end.len) {
        u32 at = place_of(index, span);
        if (at == index->range_count || compare_spans(index->ranges[at]->span, span) != 0) {
            index->ranges = mem_insert(index->ranges, at, &index->range_count, &index->range_cap,
                                       sizeof *index->ranges);
            index->ranges[at] = group_new(index, span);
            index->is_tree_stale = true;
        }
        group = index->ranges[at];
    } else {
        group = find_key(index, span.key);
        if (!group) {
            group = group_new(index, span);
            hash_table_add(&index->keys, &group->by_key, hash64(span.key.at, span.key.len));
        }
    }
    group->watcher_count++;
    index->bytes += sizeof(struct etcd_watcher);
    return group;
}

void watch_index_release(struct watch_index *index, struct watch_group *group)
{
    index->bytes -= sizeof(struct etcd_watcher);
    if (--group->watcher_count) return;
    if (group->span.end.len) {
        mem_remove(index->ranges, place_of(index, group->span), &index->range_count,
                   sizeof *index->ranges);
        index->is_tree_stale = true;
    } else {
        hash_table_remove(&index->keys, &group->by_key);
    }
    index->bytes -= group_bytes(group->span);
    mem_free(group);
}

void watch_index_done(struct watch_index *index)
{
    assert(index->bytes == 0);
    hash_table_done(&index->keys);
    mem_free(index->ranges);
}

/* ---- the tree. Its depth, and so that of the recursion, is at most 32 ---- */

static const struct watch_group *further(const struct watch_group *a, const struct watch_group *b)
{
    if (!b || is_open_ended(a->span)) return a;
    return is_open_ended(b->span) || str_compare(b->span.end, a->span.end) > 0 ? b : a;
}

static const struct watch_group *build(struct watch_group **ranges, u32 low, u32 high)
{
    if (low == high) return NULL;
    u32 middle = low + (high - low) / 2;
    struct watch_group *root = ranges[middle];

    root->furthest = further(root, build(ranges, low, middle));
    root->furthest = further(root->furthest, build(ranges, middle + 1, high));
    return root->furthest;
}

static bool ends_after(struct mvcc_span span, str key)
{
    return is_open_ended(span) || str_compare(key, span.end) < 0;
}

static void search(struct watch_group **ranges, u32 low, u32 high, str key, u64 revision,
                   watch_group_fn fn)
{
    while (low < high) {
        u32 middle = low + (high - low) / 2;
        struct watch_group *root = ranges[middle];
        if (!ends_after(root->furthest->span, key)) return;
        search(ranges, low, middle, key, revision, fn);
        if (str_compare(root->span.key, key) > 0) return;
        if (ends_after(root->span, key)) fn(root, revision);
        low = middle + 1;
    }
}

static void visit_all(struct watch_index *index, u64 revision, watch_group_fn fn)
{
    for (u32 i = 0; i < index->range_count; i++) fn(index->ranges[i], revision);
    for (u32 i = 0; i < index->keys.cap; i++)
        for (struct hash_link *l = index->keys.buckets[i]; l; l = l->next)
            fn(CONTAINER_OF(l, struct watch_group, by_key), revision);
}

void watch_index_visit(struct watch_index *index, const str *key, u64 revision, watch_group_fn fn)
{
    if (!key) {
        visit_all(index, revision, fn);
        return;
    }
    struct watch_group *group = find_key(index, *key);
    if (group) fn(group, revision);
    if (index->is_tree_stale) (void)build(index->ranges, 0, index->range_count);
    index->is_tree_stale = false;
    search(index->ranges, 0, index->range_count, *key, revision, fn);
}
