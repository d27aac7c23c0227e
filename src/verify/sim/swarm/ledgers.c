#include "verify/sim/swarm/ledgers.h"

#include "base/mem.h"
#include "model/core/core.h"
#include "model/ledger/ledger.h"
#include "replica/part/preempt.h"
#include "replica/part/status.h"
#include "server/node/node_state.h"
#include "verify/sim/groups.h"
#include "verify/sim/host.h"

#include <stdio.h>

static bool is_ledger(const struct core *map, const struct core_part *p)
{
    const struct core_keyspace *k = core_keyspace(map, p->keyspace);
    return k && core_engine_traits(k)->self_governed;
}

u64 ledgers_dropped_on(const struct host *h, const struct core *map)
{
    if (!map || !h->up || !h->node || node_is_joining(h->node)) return 0;
    for (u32 i = 0; i < h->node->host.replicas.count; i++) {
        const struct replica_row *row = &h->node->host.replicas.rows[i];
        if (replica_traits(row->machine)->self_governed && !row->deleting &&
            !core_part(map, row->part))
            return row->part;
    }
    return 0;
}

static bool members_converged(struct world *w, const struct core_part *p, char *why, size_t size)
{
    struct ledger_position first = {0}, position;
    unsigned long long part = p->id;

    for (u32 m = 0; m < p->member_count; m++) {
        if (p->members[m].role != CORE_VOTER) continue; /* it waits for approval */
        const struct host *h = groups_host(w, p->members[m].node);
        struct part *replica = h ? groups_part(h, p->id) : NULL;
        if (replica) ledger_position(part_machine(replica), &position);
        if (replica && m == 0) first = position;
        if (!replica || part_is_suspended(replica) || position.executed != first.executed ||
            position.marked != first.marked) {
            (void)snprintf(why, size, "ledger %llu: the members on nodes %u and %u are not level",
                           part, p->members[0].node, p->members[m].node);
            return false;
        }
        if (!mem_equal(&position.state, &first.state, sizeof first.state))
            world_violation(w, "ledger %llu: nodes %u and %u differ after batch %llu", part,
                            p->members[0].node, p->members[m].node,
                            (unsigned long long)first.marked);
    }
    return true;
}

bool ledgers_converged(struct world *w, const struct core *map, char *why, size_t size)
{
    u32 count;
    const struct core_part *const *parts = core_parts(map, &count);

    for (u32 i = 0; i < count; i++)
        if (is_ledger(map, parts[i]) && !members_converged(w, parts[i], why, size)) return false;
    return true;
}
