/* This node's replica of a partition of registers, as the cluster asks about it (engine.h). It may
 * always leave, because the new members have agreed on all of its keys before. */
#include "replica/machine/salvage.h"
#include "server/engine/registers/moving.h"
#include "server/engine/registers/proposers_internal.h"

static bool own_stats(const struct replica_set *s, struct register_stats *out)
{
    struct part *part = s->front->partition->part;

    return part && registers_machine_stats(part_machine(part), out);
}

/* A new replica needs no rows before it counts, but has to answer. */
bool proposers_has_caught_up(struct engine *e, u64 epoch)
{
    struct proposers *p = proposers_from(e);
    struct register_stats own;
    bool has = epoch ? p->set.epoch >= epoch && moving_is_over(p->moving)
                     : own_stats(&p->set, &own) && own.epoch && !own.lacks;

    /* Without clients here the engine has no turns. */
    if (!has) parts_touch(p->set.front->parts, p->set.front->partition);
    return has;
}

/* A backup takes a majority of the replicas at one time: one of them has each acknowledged write.
 * It waits for the barrier of each replica that takes part, so a stalling disk stays out. */
bool proposers_may_back_up(struct engine *e)
{
    const struct replica_set *s = &proposers_from(e)->set;
    const struct set_member *m = replica_set_find(s, s->front->self->config.self);
    struct register_stats own;

    if (replica_set_spares_own_disk(s, s->majority)) return false;
    return m && m->in_old && m->in_new && !s->swaps && own_stats(s, &own) && !own.lacks &&
           own.epoch >= s->epoch;
}

/* No other replica knows what this one has promised. A rebuild deletes the salvaged rows, so a
 * majority of intact replicas must first list all keys, and each key is chosen again. */
bool proposers_needs_rebuild(struct engine *e)
{
    struct register_stats own;

    if (!own_stats(&proposers_from(e)->set, &own) || !own.lacks) return false;
    return !salvage_has_range(own.lacks) ||
           proposers_has_caught_up(e, proposers_from(e)->set.epoch);
}
