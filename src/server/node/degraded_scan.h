/* Finds the rows of this node's list in server/peers/degraded.h. */
#pragma once

#include "base/types.h"

struct node;
struct partition;

/* On the leader: the one rule for Kafka's in-sync replicas and for the verdict on fault tolerance. */
bool follower_is_behind(const struct node *n, const struct partition *h, u32 replica, node_id node);
void degraded_scan_turn(struct node *n); /* several times a second */
