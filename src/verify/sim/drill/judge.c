/* See judge.h. */
#include "verify/sim/drill/judge.h"

#include "model/core/buckets.h"
#include "server/objects/objects.h"
#include "verify/sim/churn.h"
#include "verify/sim/drill/drill.h"
#include "verify/sim/groups.h"
#include "verify/sim/host.h"
#include "verify/sim/swarm/swarm.h"

/* The planner may rest until the next report tells it that a disk has space again. */
#define PLACEMENT_MAX (20 * NANOS_SEC)

static bool is_placed(struct drill *d, const struct core_keyspace *k, const struct core_part *p)
{
    u32 in_rack[DRILL_RACKS] = {0}, voters = 0, most = 0;
    u64 wanted = p->is_chunk_group ? (u64)core_code_of(k).data + core_code_of(k).parity
                                   : k->settings[CORE_REPLICAS];

    for (const struct core_member *m = p->members; m < p->members + p->member_count; m++) {
        const struct host *h = groups_host(d->world, m->node);
        if (!h || m->role != CORE_VOTER) continue;
        voters++;
        most = (u32)u64_max(most, ++in_rack[(h->id - 1) % DRILL_RACKS]);
    }
    if (voters < wanted)
        return operator_not_yet(d, "group %lu has %u of %lu voters", p->id, voters, wanted);
    return most <= (voters + DRILL_RACKS - 1) / DRILL_RACKS ||
           operator_not_yet(d, "group %lu has %u of %u voters in one rack", p->id, most, voters);
}

static bool all_are_placed(struct drill *d)
{
    const struct core *map = churn_map(d->world);
    u32 count;
    const struct core_part *const *parts = core_parts(map, &count);

    for (u32 i = 0; i < count; i++)
        if (!is_placed(d, core_keyspace(map, parts[i]->keyspace), parts[i])) return false;
    return true;
}

bool judge_placement(struct drill *d)
{
    struct operator_wait wait = operator_wait_for(d, "the placement at rest", PLACEMENT_MAX);

    while (!all_are_placed(d))
        if (!operator_retry(d, &wait)) return false;
    return true;
}

void judge_object_status(struct world *w)
{
    struct objects_status status;

    for (u32 i = 0; i < w->nodes && !w->stopped; i++) {
        if (!node_objects(w->hosts[i]->node)) continue;
        objects_status(node_objects(w->hosts[i]->node), &status);
        if (status.least_spare < 0)
            world_violation(w, "drill: n%u reports unreadable objects", i + 1);
    }
}

void judge_coverage(struct world *w)
{
    feature_set idle = w->swarm->drawn & ~w->swarm->reached;

    for (u32 feature = FEATURE_WORKLOADS; feature < feature_count(); feature++)
        if (idle & FEATURE_BIT(feature))
            world_violation(w, "drill: the workload %s has done nothing", feature_name(feature));
}
