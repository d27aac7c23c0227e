/* Finds the watchers of a key: single keys in a hash table, ranges in an interval tree. That is an
 * AVL tree ordered by span. Its height, and so the depth of the recursion, stays below 48. */
#include "frontend/etcd/watch_internal.h"

#include "base/hash.h"
#include "base/mem.h"

static bool is_open_ended(struct mvcc_span span) { return str_equal(span.end, STR("\0")); }

static int compare_spans(struct mvcc_span a, struct mvcc_span b)
{
    int order = str_compare(a.key, b.key);
    return order ? order : str_compare(a.end, b.end);
}

/* ---- the tree. A function that changes a subtree returns its new root ---- */

static u32 height_of(const struct watch_group *root) { return root ? root->height : 0; }

static bool ends_after(struct mvcc_span span, str key)
{
    return is_open_ended(span) || str_compare(key, span.end) < 0;
}

static struct watch_group *summarize(struct watch_group *root)
{
    root->height = 1;
    root->furthest = root;
    for (u32 side = 0; side < 2; side++) {
        const struct watch_group *child = root->children[side];
        if (!child) continue;
        if (child->height >= root->height) root->height = child->height + 1;
        if (!is_open_ended(root->furthest->span) &&
            ends_after(child->furthest->span, root->furthest->span.end))
            root->furthest = child->furthest;
    }
    return root;
}

/* The child on this side becomes the root. */
static struct watch_group *rotate(struct watch_group *root, bool side)
{
    struct watch_group *child = root->children[side];

    assert(child);
    root->children[side] = child->children[!side];
    child->children[!side] = summarize(root);
    return summarize(child);
}

static struct watch_group *balance(struct watch_group *root)
{
    bool side = height_of(root->children[1]) > height_of(root->children[0]);
    struct watch_group *taller = root->children[side];

    if (!taller || taller->height <= height_of(root->children[!side]) + 1) return summarize(root);
    if (height_of(taller->children[!side]) > height_of(taller->children[side]))
        root->children[side] = rotate(taller, !side);
    return rotate(root, side);
}

static struct watch_group *insert_range(struct watch_group *root, struct watch_group *group)
{
    if (!root) return summarize(group);
    bool side = compare_spans(group->span, root->span) > 0;
    root->children[side] = insert_range(root->children[side], group);
    return balance(root);
}

static struct watch_group *remove_range(struct watch_group *root, struct watch_group *group)
{
    assert(root);
    if (root != group) {
        bool side = compare_spans(group->span, root->span) > 0;
        root->children[side] = remove_range(root->children[side], group);
        return balance(root);
    }
    struct watch_group *successor = group->children[1];
    if (!successor) return group->children[0];
    while (successor->children[0]) successor = successor->children[0];
    successor->children[1] = remove_range(group->children[1], successor);
    successor->children[0] = group->children[0];
    return balance(successor);
}

static struct watch_group *find_range(struct watch_group *root, struct mvcc_span span)
{
    for (int order; root && (order = compare_spans(span, root->span));)
        root = root->children[order > 0];
    return root;
}

/* Skips the ranges up to `after`. Returns the last range of this part, or NULL at the end. */
static struct watch_group *walk_ranges(struct watch_group *root, const struct watch_group *after,
                                       struct watch_walk *walk, u64 steps_max, struct list *out)
{
    const str *key = walk->key;

    for (; root && (!key || ends_after(root->furthest->span, *key)); root = root->children[1]) {
        if (after && compare_spans(root->span, after->span) <= 0) continue;
        walk->steps++;
        struct watch_group *last = walk_ranges(root->children[0], after, walk, steps_max, out);
        if (last) return last;
        if (key && str_compare(root->span.key, *key) > 0) break;
        if (!key || ends_after(root->span, *key)) list_splice(out, &root->idle);
        if (walk->steps >= steps_max) return root;
        after = NULL;
    }
    return NULL;
}

/* ---- the index ---- */

struct watch_group *watch_index_find_key(const struct watch_index *index, str key)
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
    struct watch_group *group = span.end.len ? find_range(index->ranges, span)
                                             : watch_index_find_key(index, span.key);

    if (!group) {
        group = group_new(index, span);
        if (span.end.len)
            index->ranges = insert_range(index->ranges, group);
        else
            hash_table_add(&index->keys, &group->by_key, hash64(span.key.at, span.key.len));
    }
    group->watcher_count++;
    index->bytes += sizeof(struct etcd_watcher);
    return group;
}

void watch_index_release(struct watch_index *index, struct watch_group *group)
{
    index->bytes -= sizeof(struct etcd_watcher);
    if (--group->watcher_count) return;
    if (group->span.end.len)
        index->ranges = remove_range(index->ranges, group);
    else
        hash_table_remove(&index->keys, &group->by_key);
    index->bytes -= group_bytes(group->span);
    mem_free(group);
}

void watch_index_done(struct watch_index *index)
{
    assert(index->bytes == 0);
    hash_table_done(&index->keys);
}

void watch_index_end_walk(struct watch_index *index, struct watch_walk *walk)
{
    if (walk->after) watch_index_release(index, walk->after);
    walk->after = NULL;
}

void watch_index_walk(struct watch_index *index, struct watch_walk *walk, u32 steps,
                      struct list *out)
{
    struct watch_group *last = walk_ranges(index->ranges, walk->after, walk, walk->steps + steps,
                                           out);

    watch_index_end_walk(index, walk);
    if (last) walk->after = watch_index_hold(index, last->span);
}

void watch_index_collect_keys(struct watch_index *index, struct list *out)
{
    for (u32 i = 0; i < index->keys.cap; i++)
        for (struct hash_link *l = index->keys.buckets[i]; l; l = l->next)
            list_splice(out, &CONTAINER_OF(l, struct watch_group, by_key)->idle);
}
