#include "verify/sim/swarm/invariants.h"

#include "model/kv/kv.h"
#include "model/txn/prepared.h"
#include "model/kv/redis/machine.h"
#include "model/kv/view.h"
#include "replica/part/status.h"
#include "server/node/node_state.h"
#include "verify/sim/host.h"
#include "verify/sim/swarm/regions.h"
#include "verify/sim/swarm/swarm.h"

#define CHECK_EVERY (200 * NANOS_MS)
#define TURNS_MAX   30000 /* between two checks; a busy loop takes a turn every microsecond */

/* The versions of each key are recorded in the order of their timestamps. Level 2 breaks this. */
static void check_history_order(struct world *w, const struct host *h, struct partition *p)
{
    struct part *replica = partition_replica(p);
    const struct kv *kv = replica ? kv_machine_kv(part_machine(replica)) : NULL;

    if (kv && kv_history_is_damaged(kv) && !w->options->upgrade)
        world_violation(w, "n%u: the history of partition %llu has versions out of order", h->id,
                        (unsigned long long)p->id);
}

/* A deadline that has passed, and that no turn moves on, keeps a real processor fully busy. */
static void check_no_busy_loop(struct world *w, const struct host *h)
{
    u64 *last = &w->swarm->turns_seen[h->id - 1];

    if (h->turn_number > *last + TURNS_MAX)
        world_violation(w, "n%u is in a busy loop: %llu turns in 200 ms", h->id,
                        (unsigned long long)(h->turn_number - *last));
    *last = h->turn_number;
}

void invariants_note_slice(const struct host *h)
{
    if (h->world->swarm) h->world->swarm->turns_seen[h->id - 1]++;
}

static void check(struct world *w, void *context, u64 arg)
{
    for (u32 i = 0; i < w->nodes; i++) {
        const struct host *h = w->hosts[i];
        check_no_busy_loop(w, h);
        if (!h->up || !h->node || node_is_joining(h->node)) continue;
        for (u32 k = 0; k < parts_count(node_parts(h->node)); k++)
            check_history_order(w, h, parts_at(node_parts(h->node), k));
    }
    regions_check(w);
    world_at(w, w->now + CHECK_EVERY, EVENT_MEMBERS, 0, check, context, arg);
}

static u64 version_of(struct kv *kv, const struct kv_lock *lock)
{
    struct kv_row row;
    struct view v;

    view_begin_read(&v, kv, 0, 0);
    u64 version = view_find_any(&v, lock->db, lock->key, &row) ? row.head.mod_ver : 0;
    view_end(&v);
    return version;
}

/* No entry changes a key that a transaction has locked, not even to remove what has expired. */
void invariants_on_apply(struct world *w, u64 id, struct part *replica)
{
    struct kv *kv = w->swarm && !w->options->upgrade ? kv_machine_kv(part_machine(replica)) : NULL;

    if (!kv || !kv_txns_hold(kv_txns(kv))) return;
    LIST_EACH(l, &kv_txns(kv)->prepared)
    {
        const struct kv_prepared *p = CONTAINER_OF(l, struct kv_prepared, link);
        for (u32 i = 0; i < p->lock_count; i++)
            if (version_of(kv, &p->locks[i]) > p->ver)
                world_violation(w, "partition %llu: %.*s has changed under a transaction's lock",
                                (unsigned long long)id, STR_ARG(p->locks[i].key));
    }
}

void invariants_start(struct world *w) { check(w, NULL, 0); }
