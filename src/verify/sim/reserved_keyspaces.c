/* See reserved_keyspaces.h. */
#include "verify/sim/reserved_keyspaces.h"

#include "verify/sim/churn_internal.h"
#include "verify/sim/consumer_keyspaces.h"
#include "verify/sim/faults.h"
#include "verify/sim/origin_keyspaces.h"
#include "verify/sim/swarm/swarm.h"
#include "verify/sim/workload/table.h"

#include <stdio.h>

enum { NODES_MIN = 3 };

static const struct {
    const struct workload *workload;
    const char *name_prefix;
    bool (*operate)(struct churn *c, const struct core *map);
} owners[] = {
    {&workload_consumers, "consumers-", consumer_keyspaces_operate},
    {&workload_origins, "origins-", origin_keyspaces_operate},
};

bool workload_has_clients(const struct world *w, const struct workload *k)
{
    for (u32 i = 0; i < w->client_count; i++)
        if (w->clients[i]->workload == k) return true;
    return false;
}

bool reserved_keyspaces_are_needed(const struct world *w)
{
    for (u32 i = 0; i < ARRAY_LEN(owners); i++)
        if (workload_has_clients(w, owners[i].workload)) return true;
    return false;
}

bool reserved_keyspaces_include(const struct core_keyspace *k)
{
    for (u32 i = 0; i < ARRAY_LEN(owners); i++)
        if (str_begins(core_str(&k->name), str_of(owners[i].name_prefix))) return true;
    return false;
}

bool reserved_keyspaces_operate(struct churn *c, const struct core *map)
{
    const struct world *w = c->world;

    if (faults_are_over(w) && !w->options->calm) return false;
    for (u32 i = 0; i < ARRAY_LEN(owners); i++)
        if (workload_has_clients(w, owners[i].workload) && owners[i].operate(c, map)) return true;
    return false;
}

u32 reserved_keyspace_id(const struct world *w, const char *name)
{
    const struct core *map = w->churn ? churn_map(w) : NULL;
    const struct core_keyspace *k = map ? core_keyspace_named(map, str_of(name)) : NULL;

    return k ? k->id : 0;
}

bool reserved_keyspace_may_be_created(const struct churn *c, const struct core *map,
                                      const struct workload *k)
{
    u32 count, up = 0;
    const struct core_node *const *nodes = core_nodes(map, &count);

    for (u32 i = 0; i < count; i++) up += nodes[i]->state == CORE_UP;
    return up >= NODES_MIN && c->lost_count <= 1 &&
           core_cluster(map)->version >= workload_needs(workload_row(k)).level;
}

static bool split(struct churn *c, struct prng *p, const struct core_part *part,
                  const char *key_prefix)
{
    char text[32];

    if (!part->is_range) {
        if (part->slot_first == part->slot_last) return false;
        churn_split_at(c, part, (u16)prng_between(p, part->slot_first + 1u, part->slot_last),
                       STR(""));
        return true;
    }
    snprintf(text, sizeof text, "%s%u", key_prefix, (u32)prng_below(p, 6));
    str key = str_of(text);
    if (str_compare(part->from, key) >= 0 || (part->to.len && str_compare(key, part->to) >= 0))
        return false;
    churn_split_at(c, part, 0, key);
    return true;
}

static bool is_allowed(const struct world *w, enum feature operation)
{
    return !w->swarm || swarm_has(w, operation);
}

bool reserved_keyspace_reshape(struct churn *c, const struct core *map, const char *name,
                               const char *key_prefix)
{
    struct prng *p = world_chance(c->world, CHANCE_MEMBERS);
    const struct core_keyspace *k = core_keyspace_named(map, str_of(name));
    u64 at = prng_below(p, k->part_count);

    if (at + 1 < k->part_count && is_allowed(c->world, FEATURE_MERGE)) {
        churn_merge_from(c, map, k->parts[at]);
        return true;
    }
    return is_allowed(c->world, FEATURE_SPLIT) && split(c, p, k->parts[at], key_prefix);
}
