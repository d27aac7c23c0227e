/* The leader that a node reports to clients and monitoring. Routing uses routes_leader, which
 * prefers an outdated guess to none. */
#pragma once

#include "model/core/core.h"
#include "server/host/parts.h"
#include "server/peers/peers.h"

/* 0: there is no leader, or this node cannot reach the leader. `p` and `local` may be NULL. */
node_id live_leader(const struct peers *peers, node_id self, const struct core_part *p,
                    const struct partition *local);
