/* See on_demand.h. */
#include "server/gateway/on_demand.h"

#include "runtime/env/owners.h"
#include "server/gateway/gateway.h"

_Static_assert(OWNER_SYSTEM == CORE_KEYSPACE && OWNER_DEFAULT == CORE_KEYSPACE_DEFAULT,
               "an owner has the id of its keyspace");
_Static_assert(OWNER_UNAUTHENTICATED < CORE_KEYSPACE_FIRST, "no keyspace has a built-in id");

static void set_owner(struct env *env, struct partition *h, const struct core_keyspace *k)
{
    owner_assign(env, &h->owner, k->id);
    if (k->id == CORE_KEYSPACE) return;
    u64 priority = k->settings[CORE_PRIORITY];
    h->owner->weight = (u16)u64_min(u64_max(k->settings[CORE_WEIGHT], 1), OWNER_WEIGHT_MAX);
    h->owner->is_high = priority == CORE_PRIORITY_AUTO ? k->settings[CORE_MODEL] == CORE_MODEL_ETCD
                                                       : priority == CORE_PRIORITY_HIGH;
    h->owner->is_tenant = k->settings[CORE_MODEL] != CORE_MODEL_COORDINATOR;
}

struct partition *gateway_on_demand(const struct map *m, u64 part)
{
    const struct core_part *p = m ? core_part(map_newest(m), part) : NULL;

    if (!p || p->is_chunk_group) return NULL;
    struct partition *h = parts_find(m->parts, part);
    if (!h) h = parts_add_remote(m->parts, part);
    set_owner(m->self->env, h, core_keyspace(map_newest(m), p->keyspace));
    if (!h->gateway) h->gateway = gateway_new(m->self, m->peers, m->parts, m, h);
    if (p->leader) h->leader_hint = core_part_leader_node(p);
    return h;
}
