/* Counters of the traffic to each other member, for metrics. */
#pragma once

#include "base/timings.h"
#include "server/peers/peers.h"

struct peer_traffic {
    u64 bytes_sent;
    u64 failures;               /* connections that were lost or could not be made */
    struct timings round_trips; /* of the clock probes */
};

struct peer_traffic *peers_traffic(struct peers *p, node_id to); /* NULL: no other member */
u64 peers_scans(const struct peers *p); /* how often peers_turn has visited all connections */
