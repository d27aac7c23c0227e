/* From the reports of one group's members to the rules that must hold for the group. */
#pragma once

#include "server/tolerance/inventory.h"
#include "server/tolerance/tolerance.h"

struct group_evidence { /* zero: no node has reported */
    node_set in_state[COPY_STATES];
    node_set leads, full, behind, unconfirmed;
    node_set ahead; /* have a write that some voter has not confirmed */
    bool has_spare;
    u8 spare;
};

/* `epoch` is that of the inventory. */
void group_evidence_add(struct group_evidence *e, const struct tolerance *t,
                        const struct core_part *p, u32 node, u64 epoch,
                        const struct copy_report *copy);

/* `links` has, for each node, the nodes to which it is connected in both directions. */
struct group_verdict group_judge(const struct tolerance *t, const struct core *map,
                                 const struct core_part *p, const struct group_evidence *e,
                                 const node_set *links);

/* So many of the voters have a write when it is acknowledged. */
u32 group_write_quorum(const struct core_keyspace *k, u32 voters);
