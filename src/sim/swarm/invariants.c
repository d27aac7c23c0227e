#include "sim/swarm/invariants.h"

#include "kv/kv.h"
#include "kv/redis/machine.h"
#include "part/status.h"
#include "server/node/node_state.h"
#include "sim/host.h"

#define CHECK_EVERY (200 * NANOS_MS)

/* The versions of each key are recorded in the order of their timestamps. Level 2 breaks this. */
static void check_history_order(struct world *w, const struct host *h, struct partition *p)
{
    struct part *replica = partition_replica(p);
    const struct kv *kv = replica ? kv_machine_kv(part_machine(replica)) : NULL;

    if (kv && kv_history_is_damaged(kv) && !w->options->upgrade)
        world_violation(w, "n%u: the history of partition %llu has versions out of order", h->id,
                        (unsigned long long)p->id);
}

static void check(struct world *w, void *context, u64 arg)
{
    for (u32 i = 0; i < w->nodes; i++) {
        const struct host *h = w->hosts[i];
        if (!h->up || !h->node || node_is_joining(h->node)) continue;
        for (u32 k = 0; k < parts_count(node_parts(h->node)); k++)
            check_history_order(w, h, parts_at(node_parts(h->node), k));
    }
    world_at(w, w->now + CHECK_EVERY, EVENT_MEMBERS, 0, check, context, arg);
}

void invariants_start(struct world *w) { check(w, NULL, 0); }
