#include "frontend/admin/chaos_guard.h"

#include "server/tolerance/group.h"

#include <stdio.h>

bool chaos_is_target(const struct chaos_targets *targets, node_id node)
{
    for (u32 i = 0; i < targets->count; i++)
        if (targets->at[i] == node) return true;
    return false;
}

static bool loses_quorum(const struct core_keyspace *k, const struct core_part *p,
                         const struct chaos_targets *targets)
{
    u32 voters = 0, struck = 0;

    for (const struct core_member *m = p->members; m < p->members + p->member_count; m++) {
        if (m->role != CORE_VOTER) continue;
        voters++;
        struck += chaos_is_target(targets, m->node);
    }
    u32 quorum = core_engine_traits(k)->merges_writes ? voters / 2 + 1
                                                      : group_write_quorum(k, voters);
    return struck && voters - struck < quorum;
}

/* The wall clocks of a majority are the cluster's time. */
static bool moves_cluster_time(const struct core *map, const struct chaos_targets *targets)
{
    u32 count, members = 0;
    const struct core_node *const *nodes = core_nodes(map, &count);

    for (u32 i = 0; i < count; i++) members += nodes[i]->state != CORE_REMOVED;
    return 2 * targets->count >= members;
}

/* A ledger's primary stamps batches by its own clock, and the others accept some seconds of skew. */
static bool has_ledger_replica(const struct core *map, const struct chaos_targets *targets)
{
    u32 count;
    const struct core_part *const *parts = core_parts(map, &count);

    for (u32 i = 0; i < count; i++) {
        const struct core_keyspace *k = core_keyspace(map, parts[i]->keyspace);
        if (!k || !core_engine_traits(k)->self_governed) continue;
        for (u32 m = 0; m < parts[i]->member_count; m++)
            if (chaos_is_target(targets, parts[i]->members[m].node)) return true;
    }
    return false;
}

/* NULL: the wrong clocks cannot reach stored data. */
static const char *harm_of_clocks(const struct core *map, const struct chaos_targets *targets)
{
    const struct core_cluster *cluster = core_cluster(map);

    if (moves_cluster_time(map, targets))
        return "wrong clocks on half of the nodes or more could expire keys early";
    if (!cluster || cluster->version < 2)
        return "nodes of format level 1 do not compare clocks, so one could expire keys early";
    if (has_ledger_replica(map, targets))
        return "a wrong clock on a member of a ledger could put a wrong time into the ledger";
    return NULL;
}

bool chaos_is_safe(const struct core *map, enum chaos_kind kind,
                   const struct chaos_targets *targets, bool allows_majority, char *reason,
                   size_t size)
{
    u32 count;
    const struct core_part *const *parts = core_parts(map, &count);
    const char *harm = kind == CHAOS_CLOCK ? harm_of_clocks(map, targets) : NULL;

    if (harm) {
        (void)snprintf(reason, size, "%s; leave clock out of --faults", harm);
        return false;
    }
    for (u32 i = 0; i < count; i++) {
        const struct core_keyspace *k = core_keyspace(map, parts[i]->keyspace);
        if (!k || !loses_quorum(k, parts[i], targets)) continue;
        bool loses_writes = kind == CHAOS_CRASH && k->settings[CORE_DURABILITY];
        if (allows_majority && !loses_writes) continue;
        struct core_text label = core_keyspace_label(k);
        (void)snprintf(reason, size, "group %lu (%.*s) would lose %s", parts[i]->id,
                       STR_ARG(core_str(&label)),
                       loses_writes ? "acknowledged writes, because it has durability=memory"
                                    : "its quorum; --majority allows that");
        return false;
    }
    return true;
}
