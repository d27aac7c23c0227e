/* The leader that a node reports to clients and monitoring. Routing uses routes_leader, which
 * prefers an outdated guess to none. */
#pragma once

#include "model/core/core.h"
#include "server/host/parts.h"
#include "server/peers/peers.h"

/* 0: there is no leader, or this node cannot reach the leader. `p` and `local` may be NULL. */
node_id live_leader(const struct peers *peers, node_id self, const struct core_part *p,
                    const struct partition *local);

/* Does the member count for min.insync.replicas, if its node is alive? */
bool member_is_in_sync(const struct peers *peers, const struct core *map, const struct core_part *p,
                       node_id leader, const struct core_member *m);
