/* The links of the partition's keyspace (model/ring/links.h). The other side of each counts as one more
 * member before this node's replica forgets changes, sweeps expired keys, or gives changes up as lost. */
#include "server/engine/ring/copies_internal.h"

#include "model/core/definitions.h"
#include "model/ring/links.h"
#include "replica/part/status.h"

void links_follow_map(struct copies *c, const struct core *map, u32 keyspace)
{
    struct machine *m = part_machine(c->set.front->partition->part);
    u64 epoch = core_cluster(map)->epoch, ids[CORE_DEFINITIONS_MAX];
    u32 count, link_count = 0;

    if (ring_machine_links_epoch(m) == epoch) return;
    const struct core_definition *const *all = core_definitions(map, keyspace, &count);
    c->is_edge = false;
    for (u32 i = 0; i < count; i++) {
        if (core_is_merge_link(all[i]->kind)) ids[link_count++] = all[i]->made;
        c->is_edge |= all[i]->kind == CORE_HUB;
    }
    for (u32 i = 0; link_count && !c->is_linked && i < c->set.count; i++)
        if (c->all[i].exchange) exchange_soon(c->all[i].exchange);
    c->is_linked = link_count;
    ring_machine_set_links(m, epoch, ids, link_count);
}

static u64 newest_link(const struct copies *c)
{
    u64 newest = 0;

    for (u32 i = 0; i < c->set.count; i++) newest = u64_max(newest, c->all[i].newest_link);
    return newest;
}

bool links_bound(const struct copies *c, struct dots *stable, u64 *time_us)
{
    return ring_machine_bound_by_links(part_machine(c->set.front->partition->part), newest_link(c),
                                       stable, time_us);
}

/* A node without a replica gives nothing up that a replica waits for. */
bool links_lack(const struct copies *c, const struct dots *dots, nanos within)
{
    struct part *part = c->set.front->partition->part;

    return !part || ring_machine_links_lack(part_machine(part), newest_link(c), dots,
                                            parts_time_us(c->set.front->parts) - within / 1000);
}
