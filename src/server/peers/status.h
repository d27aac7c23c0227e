/* STATUS frames: when they are sent, and what the latest one of each peer says about the cluster map.
 * peers_send_status is declared in peers.h. */
#pragma once

#include "server/peers/peers.h"

/* peers_send_status must be called again by then, to keep the connections open. An earlier call
 * announces a change, and normally costs one frame for each peer. */
nanos peers_status_due(const struct peers *p);

/* A live peer with a newer map; 0: none. `epoch` is the low half. O(1) while no peer is ahead. */
node_id peers_ahead_of(struct peers *p, u32 epoch);
