/* See standins.h. */
#include "server/gateway/standins.h"

#include "base/hash.h"
#include "algorithms/phi/phi.h"
#include "base/mutant.h"
#include "model/core/regions.h"

static bool is_away(const struct self *self, const struct peers *peers, node_id node)
{
    if (node == self->config.self) return false;
    return !peers_is_connected(peers, node) || peers_phi(peers, node) > PHI_GONE;
}

static bool is_member(const struct core_part *p, node_id node)
{
    for (u32 i = 0; i < p->member_count; i++)
        if (p->members[i].node == node) return true;
    return false;
}

static u64 weight(const struct core_part *p, node_id node) { return hash_mix(p->id, node); }

/* The heaviest that is lighter than the one before. */
static node_id next_of(const struct self *self, const struct peers *peers, const struct core *map,
                       const struct core_part *p, u64 below)
{
    u32 count;
    const struct core_node *const *nodes = core_nodes(map, &count);
    const struct core_keyspace *k = core_keyspace(map, p->keyspace);
    node_id best = 0;

    for (u32 i = 0; i < count; i++) {
        node_id node = nodes[i]->id;
        if (nodes[i]->state != CORE_UP || weight(p, node) >= below || is_member(p, node)) continue;
        if (!core_may_hold(k, nodes[i]) && !MUTANT(hint_kept_outside_its_datacentres)) continue;
        if (best && weight(p, node) <= weight(p, best)) continue;
        if (!is_away(self, peers, node)) best = node;
    }
    return best;
}

u32 standins_of(const struct self *self, const struct peers *peers, const struct core *map,
                const struct core_part *p, node_id out[STANDINS_MAX])
{
    u32 away = 0, found = 0;
    u64 below = UINT64_MAX;

    for (u32 i = 0; i < p->member_count; i++) away += is_away(self, peers, p->members[i].node);
    while (found < away && found < STANDINS_MAX) {
        node_id node = next_of(self, peers, map, p, below);
        if (!node) break;
        out[found++] = node;
        below = weight(p, node);
    }
    return found;
}
