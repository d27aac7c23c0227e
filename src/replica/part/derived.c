/* See derived.h. */
#include "replica/part/derived.h"

#include "replica/part/part_internal.h"
#include "storage/store/derived.h"

static void report_space(const struct part *p, struct derived_owner *o)
{
    u64 all_bytes;

    o->lacks_space = p->checkpoint.no_space || p->disk_full || p->space.is_exhausted ||
                     p->space.lacks_quorum;
    if (LIKELY(!o->awaits_space) || o->lacks_space || p->now < o->measure_at) return;
    o->measure_at = p->now + NANOS_SEC;
    if (p->env->ops->disk_space) p->env->ops->disk_space(p->env, &o->free_bytes, &all_bytes);
}

err derived_turn(struct part *p, bool *more)
{
    struct derived_owner *o = store_derived(p->store);

    if (LIKELY(o && o->is_idle) || !p->machine->ops->derive || p->shipping.in.committing) return OK;
    if (o) report_space(p, o);
    preempt_begin(p);
    return preempt_end(p, p->machine->ops->derive(p->machine, more));
}

/* A merge deletes the rows of a frozen partition, and a checkpoint would bring some back. An install
 * needs a pause between two checkpoints. */
bool derived_wants_checkpoint(const struct part *p)
{
    const struct derived_owner *o = store_derived(p->store);

    return o && o->wants_checkpoint && p->apply.applied && !merge_is_frozen(p) &&
           !p->shipping.in.install;
}

bool derived_holds_apply(const struct part *p)
{
    const struct derived_owner *o = store_derived(p->store);

    return o && o->is_full && derived_wants_checkpoint(p);
}

bool derived_is_behind(const struct part *p)
{
    const struct derived_owner *o = store_derived(p->store);

    return o && o->is_behind;
}

bool derived_awaits_space(const struct part *p)
{
    const struct derived_owner *o = store_derived(p->store);

    return o && o->awaits_space;
}
