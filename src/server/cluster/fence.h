/* Keeps nodes with an old map from serving a keyspace that was dropped or replaced.
 *
 * A node is stale until it reports a map that hides the keyspace. Any other node sends no client's
 * request there, so the sender tells clients from transaction outcomes, markers and repair.
 *
 * 1. A replica that is not stale refuses the requests, appends and candidacies of stale nodes.
 * 2. A gateway fails the requests that it took while its node was stale (gateway/answers.c). The
 *    leaderless engines serve only Redis clients, whose connections are closed then.
 * 3. The command that hides succeeds when stale nodes have no majority and no leader (wish.c). */
#pragma once

#include "server/cluster/cluster.h"

/* The name in the OUTCOME_UNKNOWN of a command that was applied, but whose fence is not confirmed. */
#define FENCE_UNCONFIRMED "unfenced"

bool fence_refuses(const struct cluster *c, const struct partition *h, node_id from,
                   const struct frame *f, str body);
bool fence_is_needed(const struct cluster *c, const struct core_command *cmd);
/* For the keyspaces that were hidden at this epoch or later. */
bool fence_is_confirmed(const struct cluster *c, u64 epoch);
