/* See lock_ages.h. */
#include "verify/sim/lock_ages.h"

#include "base/mem.h"
#include "model/kv/redis/machine.h"
#include "model/txn/prepared.h"
#include "replica/part/reshape.h"
#include "replica/part/status.h"
#include "server/node/node_state.h"
#include "verify/sim/churn.h"
#include "verify/sim/disk.h"
#include "verify/sim/groups.h"
#include "verify/sim/host.h"
#include "verify/sim/net.h"

#define LOOK_EVERY (200 * NANOS_MS)
#define AGE_MAX    (5 * NANOS_SEC)
#define PAUSE_MAX  (100 * NANOS_MS) /* of a node that counts as one that runs */

struct held {
    struct kv_txid id;
    u64 part;
    nanos
        age; /* while everybody could have ended it, without a break; the time of elections does not count */
    bool is_seen;
};

struct lock_ages {
    struct held *items;
    u32 count, cap;
};

/* ---- could all groups go on? ---- */

/* With a whole replica: one that has lost something does not vote. One that is frozen for a merge decides nothing until that has ended. */
static bool runs(const struct world *w, const struct host *h, u64 part)
{
    struct part *p = h ? groups_part(h, part) : NULL;

    return p && !part_is_damaged(p) && !part_is_frozen(p) && h->busy_until < w->now + PAUSE_MAX &&
           !disk_is_stalled(h->disk) && !disk_is_full(h->disk);
}

static bool has_quorum(const struct world *w, const struct core_part *p)
{
    u32 voters = 0, up = 0;

    for (u32 i = 0; i < p->member_count; i++) {
        if (p->members[i].role != CORE_VOTER) continue;
        voters++;
        up += runs(w, groups_host(w, p->members[i].node), p->id);
    }
    return 2 * up > voters;
}

static bool all_can_decide(const struct world *w, const struct core *map, bool *all_led)
{
    u32 count = 0;
    bool can = map && net_is_whole(w->net);
    const struct core_part *const *parts = can ? core_parts(map, &count) : NULL;

    *all_led = can;
    for (u32 i = 0; i < count && can; i++) {
        if (parts[i]->is_chunk_group) continue;
        can = has_quorum(w, parts[i]);
        *all_led &= groups_leader(w, parts[i]->id) != 0;
    }
    return can;
}

/* ---- what is held ---- */

static void see(struct lock_ages *a, u64 part, const struct kv_prepared *p)
{
    for (u32 i = 0; i < a->count; i++) {
        struct held *h = &a->items[i];
        if (h->part != part || !kv_txid_equal(&h->id, &p->id)) continue;
        h->is_seen = true;
        return;
    }
    a->items = mem_grow(a->items, a->count, &a->cap, sizeof *a->items);
    a->items[a->count++] = (struct held){.id = p->id, .part = part, .is_seen = true};
}

/* A group that nobody leads holds what it held. */
static void look_at(struct lock_ages *a, const struct world *w, u64 part)
{
    u32 leader = groups_leader(w, part);

    if (!leader) {
        for (u32 i = 0; i < a->count; i++) a->items[i].is_seen |= a->items[i].part == part;
        return;
    }
    struct part *p = groups_part(w->hosts[leader - 1], part);
    const struct kv *kv = p ? kv_machine_kv(part_machine(p)) : NULL;
    const struct kv_txns *t = kv ? kv_txns(kv) : NULL;
    if (!t) return;
    LIST_EACH(l, &t->prepared) see(a, part, CONTAINER_OF(l, struct kv_prepared, link));
}

static void look(struct lock_ages *a, struct world *w)
{
    const struct core *map = churn_map(w);
    u32 count = 0, left = 0;
    const struct core_part *const *parts = map ? core_parts(map, &count) : NULL;
    bool all_led, can = all_can_decide(w, map, &all_led);

    for (u32 i = 0; i < a->count; i++) a->items[i].is_seen = false;
    for (u32 i = 0; i < count; i++) look_at(a, w, parts[i]->id);
    for (u32 i = 0; i < a->count; i++) {
        struct held *h = &a->items[i];
        if (!h->is_seen) continue;
        h->age = can ? h->age + (all_led ? LOOK_EVERY : 0) : 0;
        if (h->age > AGE_MAX)
            world_violation(w,
                            "partition %llu: a transaction holds its keys for more than %llu s, "
                            "though every group has a quorum",
                            (unsigned long long)h->part, (unsigned long long)(AGE_MAX / NANOS_SEC));
        a->items[left++] = *h;
    }
    a->count = left;
}

static void fire_look(struct world *w, void *context, u64 arg)
{
    look(context, w);
    world_at(w, w->now + LOOK_EVERY, EVENT_MEMBERS, 0, fire_look, context, arg);
}

void lock_ages_start(struct world *w)
{
    world_at(w, w->now + LOOK_EVERY, EVENT_MEMBERS, 0, fire_look, w->lock_ages, 0);
}

struct lock_ages *lock_ages_new(struct world *w)
{
    (void)w;
    return mem_zalloc(sizeof(struct lock_ages));
}

void lock_ages_free(struct lock_ages *a)
{
    if (!a) return;
    mem_free(a->items);
    mem_free(a);
}
