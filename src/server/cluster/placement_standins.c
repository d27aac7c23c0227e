/* Replicas that are in no map: this node stands in for members that are away (server/gateway/standins.h). */
#include "server/cluster/cluster_internal.h"
#include "server/gateway/standins.h"

#define STANDINS_LOOK (200 * NANOS_MS)

bool placement_stands_in(const struct cluster *c, const struct core_part *p)
{
    const struct core *map = map_newest(c->map);
    const struct core_keyspace *k = core_keyspace(map, p->keyspace);
    node_id who[STANDINS_MAX];
    bool is_one = false;

    if (!k || !k->settings[CORE_SLOPPY]) return false;
    u32 count = standins_of(c->self, c->peers, map, p, who);
    for (u32 i = 0; i < count; i++) is_one |= who[i] == c->self->config.self;
    return is_one;
}

/* True: this node has to stand in, and the new replica is in the catalog. */
static bool note_standin(struct cluster *c, const struct core_part *p)
{
    const struct partition *h = parts_find(c->parts, p->id);

    if (!h || h->part || h->store || replicas_find(c->replicas, p->id)) return false;
    if (!placement_stands_in(c, p)) return false;
    struct core_member m = {.replica = REPLICA_STANDS_IN | (u32)env_random(c->env) >> 2,
                            .node = c->self->config.self,
                            .role = CORE_VOTER};
    mem_copy(m.incarnation.bytes, c->self->identity.incarnation, 16);
    placement_note_replica(c, p, &m);
    return true;
}

/* True: there are new ones in the catalog. */
bool placement_note_standins(struct cluster *c)
{
    u32 count;
    bool any = false;

    if (c->now < c->placement.standins_at) return false;
    c->placement.standins_at = c->now + STANDINS_LOOK;
    const struct core_keyspace *const *keyspaces = core_keyspaces(map_newest(c->map), &count);
    for (u32 i = 0; i < count; i++) {
        const struct core_keyspace *k = keyspaces[i];
        if (!k->settings[CORE_SLOPPY] || core_engine_traits(k)->has_leader) continue;
        for (u32 j = 0; j < k->part_count; j++) any |= note_standin(c, k->parts[j]);
    }
    return any;
}
