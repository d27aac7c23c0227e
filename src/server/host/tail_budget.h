/* One memory budget for the Raft log tails of all replicas on a node.
 *
 * Each replica reports its demand (part_tail_demand). While the sum is within the budget, nothing
 * is limited. Above it, every replica gets the same max-min fair share: replicas that use less keep
 * what they have, and the others divide the rest (part_set_tail_share). The share grows again once
 * the sum fits. */
#pragma once

#include "base/types.h"

#define TAIL_SHARE_ANY UINT64_MAX
#define TAIL_SHARE_MIN (64 * KIB) /* with less, a checkpoint would follow every few writes */

struct tail_budget {
    u64 bytes_max, bytes; /* the budget, and the sum of all demands */
    u64 share;
    u64 exceeded; /* times that the sum was found above the budget */
    bool has_changed;
    nanos adjust_at;
};

typedef u64 (*tail_demand_fn)(const void *context, u32 replica);

void tail_budget_init(struct tail_budget *b, u64 bytes_max);
/* A replica's demand is now `demand`; *counted is what the sum holds of it. */
void tail_budget_count(struct tail_budget *b, u64 *counted, u64 demand);
/* True: the sum is above the budget, and replicas need a turn to fit into the new share. */
bool tail_budget_adjust(struct tail_budget *b, nanos now, u32 replicas, const void *context,
                        tail_demand_fn demand_of);
nanos tail_budget_deadline(const struct tail_budget *b);
