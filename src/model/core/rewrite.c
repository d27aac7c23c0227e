/* See rewrite.h. */
#include "model/core/rewrite.h"

#include "base/bytes.h"
#include "base/search.h"
#include "model/core/core_internal.h"

#include <stdlib.h>

void core_rewrite_begin(struct core *c, const struct core_cluster *cluster)
{
    c->cluster = *cluster;
    for (u32 i = 0; i < c->node_count; i++) {
        c->nodes[i]->state = CORE_REMOVED;
        c->nodes[i]->changed = cluster->epoch;
    }
    /* Replicas take the settings only of a keyspace row that is newer than any that they have seen. */
    for (u32 i = 0; i < c->keyspace_count; i++) c->keyspaces[i]->changed = cluster->epoch;
}

static struct core_node *insert_node(struct core *c, u32 id, str peer)
{
    struct listeners none = listeners_fixed(STR(""), STR(""));
    struct core_node n = {.id = id,
                          .peer.len = (u8)size_min(peer.len, CORE_TEXT_BYTES_MAX),
                          .listeners = listeners_copy(&none),
                          .version_min = c->cluster.version,
                          .changed = c->cluster.epoch};
    u32 at;

    mem_copy(n.peer.bytes, peer.at, n.peer.len);
    LOWER_BOUND(at, c->node_count, c->nodes[at]->id < id);
    c->nodes = mem_insert((void *)c->nodes, at, &c->node_count, &c->node_cap, sizeof(void *));
    return c->nodes[at] = mem_copy_of(&n, sizeof n);
}

void core_rewrite_survivor(struct core *c, u32 id, const struct core_uuid *incarnation, str peer)
{
    struct core_node *n = core_find_node(c, id);

    if (!n) n = insert_node(c, id, peer);
    n->state = CORE_UP;
    n->incarnation = *incarnation;
    n->version_max = c->cluster.version;
}

static int compare_ids(const void *a, const void *b)
{
    const struct core_part *const *x = a, *const *y = b;

    return ((*x)->id > (*y)->id) - ((*x)->id < (*y)->id);
}

err core_rewrite_parts(struct core *c, const struct core_part *parts, u32 count)
{
    const u8 kind = CORE_PART;

    while (c->part_count) core_part_free(c->parts[--c->part_count]);
    for (u32 i = 0; i < count; i++) {
        buf_clear(&c->row);
        core_part_encode(&parts[i], &c->row);
        err e = core_load_row(c, str_from(&kind, 1), buf_str(&c->row));
        if (e) return e;
    }
    if (count) qsort((void *)c->parts, count, sizeof(void *), compare_ids);
    for (u32 i = 1; i < count; i++)
        if (c->parts[i]->id == c->parts[i - 1]->id) return ERR_CORRUPT;
    return core_link_all(c);
}

void core_rewrite_page(const struct core *c, core_edit_fn edit, void *context, struct buf *out)
{
    struct buf page = {0}, row = {0};
    struct core_object o;
    struct core_map map;
    u32 count = 0;

    core_page(c, 0, 0, 0, SIZE_MAX, &page);
    err e = core_map_decode(buf_str(&page), &map);
    assert(!e);
    buf_append(out, buf_bytes(&page), page.len - reader_left(&map.objects));
    size_t count_at = out->len - sizeof count;
    while (core_map_next(&map, &o)) {
        buf_clear(&row);
        if (!edit(context, &o, &row)) continue;
        str kept = row.len ? buf_str(&row) : o.row;
        buf_append_u8(out, o.kind);
        buf_append_u64(out, o.id);
        buf_append_u32(out, (u32)kept.len);
        buf_append_str(out, kept);
        count++;
    }
    put_u32(buf_bytes(out) + count_at, count);
    buf_done(&page);
    buf_done(&row);
}
