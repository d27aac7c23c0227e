/* See tail_budget.h. */
#include "server/host/tail_budget.h"

#define ADJUST_EVERY (50 * NANOS_MS)
#define ROUNDS       4 /* of water-filling; each gives a share that fits, and a larger one */

void tail_budget_init(struct tail_budget *b, u64 bytes_max)
{
    *b = (struct tail_budget){.bytes_max = bytes_max, .share = TAIL_SHARE_ANY};
}

void tail_budget_count(struct tail_budget *b, u64 *counted, u64 demand)
{
    b->has_changed |= demand != *counted;
    b->bytes += demand - *counted;
    *counted = demand;
}

static u64 fair_share(u64 budget, u32 replicas, const void *context, tail_demand_fn demand_of)
{
    u64 share = 0;

    for (u32 round = 0; round < ROUNDS; round++) {
        u64 satisfied_bytes = 0, limited = 0;
        for (u32 i = 0; i < replicas; i++) {
            u64 demand = demand_of(context, i);
            if (demand > share)
                limited++;
            else
                satisfied_bytes += demand;
        }
        if (limited) share = (budget - satisfied_bytes) / limited;
    }
    return u64_max(share, TAIL_SHARE_MIN);
}

bool tail_budget_adjust(struct tail_budget *b, nanos now, u32 replicas, const void *context,
                        tail_demand_fn demand_of)
{
    bool is_exceeded = b->bytes > b->bytes_max;

    if (!is_exceeded && b->share == TAIL_SHARE_ANY) return false;
    if (!b->has_changed || now < b->adjust_at) return false;
    b->has_changed = false;
    b->adjust_at = now + ADJUST_EVERY;
    if (is_exceeded) {
        b->exceeded++;
        b->share = fair_share(b->bytes_max, replicas, context, demand_of);
    } else {
        b->share = b->share >= b->bytes_max ? TAIL_SHARE_ANY : b->share + b->share / 4;
    }
    return is_exceeded;
}

nanos tail_budget_deadline(const struct tail_budget *b)
{
    return b->has_changed && b->bytes > b->bytes_max ? b->adjust_at : NANOS_NEVER;
}
