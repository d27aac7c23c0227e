/* The faults of a run: a pure function of the options and the number of nodes. Faults come in
 * rounds, and each round has every chosen kind once. */
#pragma once

#include "cli/chaos/options.h"
#include "runtime/env/injector.h"

struct chaos_step {
    enum chaos_kind kind;
    u32 rest_ms; /* of a healthy cluster, before the fault */
    u32 duration_ms;
    i64 amount_ms;              /* 0 for kinds without an amount */
    u32 target_count;           /* wanted; the nodes may allow fewer */
    u8 order[NODE_MEMBERS_MAX]; /* the indexes of all nodes, the preferred targets first */
};

u32 chaos_round_length(const struct chaos_options *o);
void chaos_schedule_step(const struct chaos_options *o, u32 node_count, u32 index,
                         struct chaos_step *out);
