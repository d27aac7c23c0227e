/* What only a partition's leader knows and any node must tell its clients: which replicas lag, and
 * that the leadership in the cluster map has ended.
 *
 * A node sends its whole list to all peers, and repeats the list until the list is empty. A healthy
 * cluster sends nothing. A list has at most a row for each replica in the cluster map. */
#pragma once

#include "server/peers/peers.h"

#define DEGRADED_SEND_EVERY NANOS_SEC

enum { DEGRADED_NO_LEADER = 0 }; /* in place of a lagging replica's node */

void degraded_add(struct buf *rows, u64 part, node_id node);
/* Replaces this node's list, and takes the memory of `rows`. */
void degraded_publish(struct peers *p, struct buf *rows);
/* `reporter` may be this node. */
bool degraded_is_reported(const struct peers *p, node_id reporter, u64 part, node_id node);
