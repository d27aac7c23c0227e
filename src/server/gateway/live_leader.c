/* See live_leader.h. Only a voter notices by itself that a leader is gone. The cluster map and an
 * observer name the former leader until there is a new one. */
#include "server/gateway/live_leader.h"

#include "base/mutant.h"
#include "server/peers/degraded.h"

static bool is_reachable(const struct peers *peers, node_id self, node_id node)
{
    return node && (node == self || peers_is_connected(peers, node));
}

node_id live_leader(const struct peers *peers, node_id self, const struct core_part *p,
                    const struct partition *local)
{
    node_id leader = local ? partition_leader(local) : 0;
    bool has_replica = local && partition_replica(local), is_voter = false;
    u32 voters = 0, reached = 0;

    if (!p) return is_reachable(peers, self, leader) ? leader : 0;
    node_id mapped = core_part_leader_node(p);
    if (MUTANT(former_leader_reported)) return mapped;
    if (!has_replica && is_reachable(peers, self, mapped)) leader = mapped;
    if (!is_reachable(peers, self, leader)) return 0;
    for (u32 i = 0; i < p->member_count; i++) {
        if (p->members[i].role != CORE_VOTER) continue;
        voters++;
        reached += is_reachable(peers, self, p->members[i].node);
        is_voter |= has_replica && p->members[i].node == self;
    }
    if (!is_voter && degraded_is_reported(peers, leader, p->id, DEGRADED_NO_LEADER)) return 0;
    return reached > voters / 2 || (is_voter && leader != self) ? leader : 0;
}

bool member_is_in_sync(const struct peers *peers, const struct core *map, const struct core_part *p,
                       node_id leader, const struct core_member *m)
{
    return m->role == CORE_VOTER && !core_member_is_lost(map, m) &&
           !degraded_is_reported(peers, leader, p->id, m->node);
}
