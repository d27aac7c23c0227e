/* Which replica of a partition is asked for what any of them may answer: this node's own, else one of those that were
 * heard of lately (near_choice.c). Whoever is silent, stopped or cut off is passed by before its connection ends. */
#include "replica/part/reshape.h"
#include "replica/part/status.h"
#include "server/gateway/gateway_internal.h"

#define SILENCE_MAX (450 * NANOS_MS) /* nodes speak to each other five times a second or more */

static bool is_well(const struct partition *h)
{
    if (UNLIKELY(h->lodging.at != NULL)) return !h->retiring; /* else it would be at home */
    return h->part && !h->retiring && !h->was_merged && !part_is_removed(h->part) && !part_is_empty(h->part);
}

node_id nearby_replica(struct gateway *g)
{
    struct partition *h = g->partition;
    const struct core *map = map_newest(g->map);
    const struct core_part *p = map ? core_part(map, h->id) : NULL;
    node_id self = g->self->config.self;

    if (is_well(h)) return self;
    const struct core_node *own = p ? core_node(map, self) : NULL;
    struct near_candidate all[ARRAY_LEN(p->members)];
    u32 count = 0;
    for (u32 i = 0; p && i < p->member_count; i++) {
        const struct core_member *m = &p->members[i];
        if (m->replica == p->op.in || m->node == self) continue;
        if (peers_silence(g->peers, m->node) >= SILENCE_MAX) continue;
        str datacentre = core_datacentre(core_node(map, m->node));
        all[count++] = (struct near_candidate){m->node, own && str_equal(datacentre, core_datacentre(own))};
    }
    return count ? near_choose(g, all, count) : 0;
}
