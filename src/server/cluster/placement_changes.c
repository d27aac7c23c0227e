/* Which partitions placement has to visit for a new map. The frequent changes (a new keyspace, a
 * keyspace's settings, a leader, a user) concern only the partitions that they name. Any other
 * change makes placement visit all of them. */
#include "server/cluster/cluster_internal.h"

#include "model/core/definitions.h"

#include <stdlib.h>

/* False: its span, members or operation changed, which may concern other partitions. */
static bool add_part(const struct cluster *c, const struct core_part *p, struct part_list *out)
{
    if (!p || p->op.kind != CORE_OP_NONE) return false;
    bool is_new = p->keyspace >= c->placement.cluster.next_keyspace;
    if (!is_new && p->epoch > c->placement.epoch) return false;
    out->items = mem_grow((void *)out->items, out->count, &out->cap, sizeof *out->items);
    out->items[out->count++] = p;
    return true;
}

static bool add_keyspace(const struct cluster *c, const struct core_keyspace *k,
                         struct part_list *out)
{
    for (u32 i = 0; k && i < k->part_count; i++)
        if (!add_part(c, k->parts[i], out)) return false;
    return k != NULL;
}

static bool add_change(const struct cluster *c, const struct core *map, u8 kind, u64 id,
                       struct part_list *out)
{
    const struct core_cluster *before = &c->placement.cluster, *now = core_cluster(map);

    switch (kind) {
    case CORE_CLUSTER:
        return now->version == before->version &&
               mem_equal(now->settings, before->settings, sizeof now->settings) &&
               mem_equal(&now->topic_defaults, &before->topic_defaults, sizeof now->topic_defaults);
    case CORE_KS: return add_keyspace(c, core_keyspace(map, (u32)id), out);
    case CORE_PART: return add_part(c, core_part(map, id), out);
    case CORE_KEPT_KEY:
    case CORE_DELETED_NAME:
    case CORE_USER: return true;
    case CORE_DEFINITION:
        return add_keyspace(c, core_keyspace(map, core_definition_keyspace(id)), out);
    default: return false;
    }
}

static int compare_ids(const void *a, const void *b)
{
    const struct core_part *const *x = a, *const *y = b;
    return ((*x)->id > (*y)->id) - ((*x)->id < (*y)->id);
}

static void sort_unique(struct part_list *list)
{
    u32 kept = 0;

    if (list->count) qsort((void *)list->items, list->count, sizeof *list->items, compare_ids);
    for (u32 i = 0; i < list->count; i++)
        if (kept == 0 || list->items[kept - 1] != list->items[i])
            list->items[kept++] = list->items[i];
    list->count = kept;
}

bool placement_list_changes(const struct cluster *c, const struct core *map, struct part_list *out)
{
    struct core_changes changes;
    u8 kind;
    u64 id;

    if (map != c->placement.map || c->map->restarts != c->placement.map_restarts) return false;
    if (c->placement.has_noted || !core_changes_since(map, c->placement.epoch, &changes))
        return false;
    while (core_changes_next(&changes, &kind, &id))
        if (!add_change(c, map, kind, id, out)) return false;
    sort_unique(out);
    return true;
}
