/* A Raft replica that has lost rows resyncs from nothing, but the other replicas may be lost too.
 * So the replica first moves its readable rows and its log into its store's stash
 * (storage/store/stash.h), where a forced recovery finds both. */
#pragma once

#include "server/host/host.h"

#define STASH_LEVEL 4

MUST_USE err replica_stash(const struct replica_host *host, u64 part, struct store *store);
/* Offline, after store_unstash: gives the replica its stashed log in place of the node's log. */
MUST_USE err replica_replay_stash(struct part *p);
