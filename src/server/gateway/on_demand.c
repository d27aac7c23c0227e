/* See on_demand.h. */
#include "server/gateway/on_demand.h"

#include "server/gateway/gateway.h"

struct partition *gateway_on_demand(const struct map *m, u64 part)
{
    const struct core_part *p = m ? core_part(map_newest(m), part) : NULL;

    if (!p || p->is_chunk_group) return NULL;
    struct partition *h = parts_find(m->parts, part);
    if (!h) h = parts_add_remote(m->parts, part);
    if (!h->gateway) h->gateway = gateway_new(m->self, m->peers, m->parts, m, h);
    if (p->leader) h->leader_hint = core_part_leader_node(p);
    return h;
}
