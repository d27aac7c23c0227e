/* The fence keeps nodes with an old map from serving a dropped, replaced or guarded keyspace.
 *
 * A node is stale until the node reports a map with that change. Only stale nodes send clients'
 * requests to the keyspace. Informed nodes send only transaction outcomes, markers, repairs and loads.
 *
 * 1. An informed replica refuses the requests, appends and candidacies of stale nodes.
 * 2. A gateway fails the requests that arrived while the node was stale (gateway/answers.c). The
 *    leaderless engines serve only Redis clients, and the frontend closes their connections.
 * 3. An informed replica saves the map at once, and boots with the saved map (saved_map.c).
 * 4. The command succeeds when, in each partition, the nodes without such a saved map have neither a
 *    majority nor the leader (wish.c). */
#pragma once

#include "server/cluster/cluster.h"

/* The name in the OUTCOME_UNKNOWN of a command that was applied, but whose fence is not confirmed. */
#define FENCE_UNCONFIRMED "unfenced"

bool fence_refuses(const struct cluster *c, const struct partition *h, node_id from,
                   const struct frame *f, str body);
bool fence_is_needed(const struct cluster *c, const struct core_command *cmd);
/* For the keyspaces that were hidden at this epoch or later. */
bool fence_is_confirmed(struct cluster *c, u64 epoch);
