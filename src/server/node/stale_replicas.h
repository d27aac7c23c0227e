/* A follower with a full disk misses deletes, and may have no room for a snapshot beside its stale
 * copy. After replace-after the node has such a replica removed from the Raft group. That frees the
 * disk, and the planner repairs the group as after the loss of a node. */
#pragma once

#include "base/types.h"

struct node;
struct peer_view;

struct stale_replicas {
    nanos first_seen, last_seen; /* a rebuild would have freed the disk; 0: never */
    nanos next_at;
};

void stale_replicas_turn(struct node *n, const struct peer_view *peers, u32 peer_count);
