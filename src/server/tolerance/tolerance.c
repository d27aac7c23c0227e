/* Puts the inventories of the nodes together by group, and the groups by owner. */
#include "server/tolerance/tolerance.h"

#include "base/mem.h"
#include "server/stored/stored.h"
#include "server/tolerance/group.h"

#include <stdlib.h>

struct evidence {
    struct group_evidence *groups; /* in the order of core_parts */
    node_set links[TOLERANCE_NODES_MAX];
    bool has_newer_map;
};

node_set tolerance_node(const struct tolerance *t, u64 node)
{
    for (u32 i = 0; i < t->node_count; i++)
        if (t->nodes[i] == node) return node_set_of(i);
    return 0;
}

/* The nodes that name no rack count as one rack. */
static void list_nodes(struct tolerance *t, const struct core *map)
{
    str names[TOLERANCE_NODES_MAX] = {0};
    u32 count;
    const struct core_node *const *nodes = core_nodes(map, &count);

    for (u32 i = 0; i < count && t->node_count < TOLERANCE_NODES_MAX; i++) {
        if (nodes[i]->state == CORE_REMOVED) continue;
        u32 rack = 0;
        while (rack < t->rack_count && !str_equal(names[rack], core_str(&nodes[i]->rack))) rack++;
        if (rack == t->rack_count) names[t->rack_count++] = core_str(&nodes[i]->rack);
        t->racks[rack] |= node_set_of(t->node_count);
        t->silent |= node_set_of(t->node_count);
        t->nodes[t->node_count++] = nodes[i]->id;
    }
    if (t->rack_count == 1 && !names[0].len) t->rack_count = 0;
}

static int compare_part(const void *id, const void *element)
{
    u64 a = *(const u64 *)id, b = (*(const struct core_part *const *)element)->id;

    return (a > b) - (a < b);
}

static struct group_evidence *evidence_of(const struct evidence *e, const struct core *map, u64 id)
{
    u32 count;
    const struct core_part *const *parts = core_parts(map, &count);
    const struct core_part *const *at = bsearch(&id, parts, count, sizeof(void *), compare_part);

    assert(at);
    return &e->groups[at - parts];
}

static void take_report(struct tolerance *t, const struct core *map,
                        const struct tolerance_report *report, struct evidence *e)
{
    node_set node = tolerance_node(t, report->node), peers = node;
    struct inventory inventory;
    struct copy_report copy;

    if (report->is_older) t->older |= node;
    if (!node || !inventory_decode(report->inventory, &inventory)) return;
    t->silent &= ~node;
    t->maps_differ |= inventory.epoch != t->epoch;
    e->has_newer_map |= inventory.epoch > t->epoch;
    for (u32 i = 0; i < inventory.peer_count; i++) {
        node_set peer = tolerance_node(t, inventory.peers[i]);
        t->has_silent_peer |= !peer; /* a removed node */
        peers |= peer;
    }
    e->links[__builtin_ctzll(node)] = peers;
    while (inventory_next(&inventory, &copy)) {
        const struct core_part *p = core_part(map, copy.group);
        if (!p) continue;
        group_evidence_add(evidence_of(e, map, p->id), t, p, report->node, inventory.epoch, &copy);
    }
}

static void keep_mutual_links(node_set *links, u32 count)
{
    for (u32 a = 0; a < count; a++)
        for (u32 b = 0; b < count; b++)
            if (!(links[b] & node_set_of(a))) links[a] &= ~node_set_of(b);
}

static int compare_owner(const void *id, const void *element)
{
    u32 a = *(const u32 *)id, b = ((const struct owner_verdict *)element)->id;

    return (a > b) - (a < b);
}

static void find_holders(const struct tolerance *t, const struct core *map, struct owner_verdict *o)
{
    const struct core_keyspace *k = core_keyspace(map, o->id);

    o->holders[o->holder_count++] = o;
    for (const struct stored_kind *kind = stored_kinds; kind->name; kind++) {
        const struct core_keyspace *holder = stored_has_members(kind) ? stored_holder(kind, map, k)
                                                                      : NULL;
        if (!holder || holder == k) continue;
        assert(o->holder_count < TOLERANCE_HOLDERS_MAX);
        o->holders[o->holder_count++] = bsearch(&holder->id, t->owners, t->owner_count, sizeof *o,
                                                compare_owner);
    }
}

struct tolerance *tolerance_new(const struct core *map, const struct tolerance_report *reports,
                                u32 count)
{
    struct tolerance *t = mem_zalloc(sizeof *t);
    const struct core_keyspace *const *keyspaces = core_keyspaces(map, &t->owner_count);
    struct evidence e = {0};
    u32 part_count;

    core_parts(map, &part_count);
    t->epoch = core_cluster(map)->epoch;
    t->owners = mem_zalloc_array(t->owner_count, sizeof *t->owners);
    t->groups = mem_zalloc_array(part_count, sizeof *t->groups);
    e.groups = mem_zalloc_array(part_count, sizeof *e.groups);
    list_nodes(t, map);
    for (u32 i = 0; i < count; i++) take_report(t, map, &reports[i], &e);
    for (u32 i = 0; i < t->node_count; i++) t->has_silent_peer |= (e.links[i] & t->silent) != 0;
    keep_mutual_links(e.links, t->node_count);
    t->is_current = !e.has_newer_map && evidence_of(&e, map, CORE_GROUP)->leads;

    for (u32 i = 0; i < t->owner_count; i++) {
        const struct core_keyspace *k = keyspaces[i];
        t->owners[i] = (struct owner_verdict){.label = core_keyspace_label(k),
                                              .id = k->id,
                                              .is_pool = k->settings[CORE_MODEL] == CORE_MODEL_POOL,
                                              .first = t->group_count,
                                              .count = k->part_count};
        for (u32 j = 0; j < k->part_count; j++)
            t->groups[t->group_count++] = group_judge(
                t, map, k->parts[j], evidence_of(&e, map, k->parts[j]->id), e.links);
    }
    for (u32 i = 0; i < t->owner_count; i++) find_holders(t, map, &t->owners[i]);
    tolerance_compute_margins(t);
    mem_free(e.groups);
    return t;
}

void tolerance_free(struct tolerance *t)
{
    if (!t) return;
    mem_free(t->groups);
    mem_free(t->owners);
    mem_free(t);
}
