/* A node whose disk was lost does not report ready while one of its eventual replicas is still
 * empty and all other replicas of that partition have data. */
#include "sim/sides_internal.h"

#include "core/core.h"
#include "server/node/node_state.h"
#include "sim/host.h"

static bool is_settled_member(const struct host *h, u64 part)
{
    const struct core *map = map_newest(node_map(h->node));
    const struct core_part *p = map && core_cluster(map) ? core_part(map, part) : NULL;

    for (u32 i = 0; p && p->op.kind == CORE_OP_NONE && i < p->member_count; i++)
        if (p->members[i].node == node_self(h->node)->config.self) return true;
    return false;
}

static bool others_have_data(const struct sides *s, const struct side *replica)
{
    u32 others = 0;

    for (u32 i = 0; i < s->count; i++) {
        const struct side *other = s->items[i];
        if (other == replica || other->id != replica->id) continue;
        if (!other->clock.count) return false;
        others++;
    }
    return others > 0;
}

void sides_on_wiped(struct world *w, const struct host *h)
{
    const struct sides *s = w->sides;

    for (u32 i = 0; s && i < s->count; i++) {
        struct side *r = s->items[i];
        if (r->host == h->id) r->lost_data = r->clock.count && others_have_data(s, r);
    }
}

void sides_check_ready(struct side *r, const struct host *h)
{
    struct node_view view;
    struct node_local local = {0};

    r->lost_data &= !r->clock.count;
    if (!r->lost_data || !is_settled_member(h, r->id)) return;
    node_view(h->node, &view);
    if (view.serving) node_local(h->node, &local);
    if (view.serving && !local.is_refilling)
        world_violation(h->world, "n%u is ready, but its replica of partition %llu is still empty",
                        h->id, (unsigned long long)r->id);
}
