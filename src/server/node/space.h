/* What a node knows of disks being full: its own, and by what they say, the others'. */
#pragma once

#include "server/host/reclaimer.h"
#include "server/node/stale_replicas.h"
#include "server/node/usage.h"

struct node;

struct space {
    bool log_full; /* as the partitions were told */
    bool was_full; /* as the others were told */
    struct reclaimer reclaimer;
    struct usage usage;
    struct stale_replicas stale;
};

void space_begin(struct node *n); /* the reserve is made whole, as far as there is room */

void space_turn(struct node *n);
void space_metrics(const struct node *n, struct buf *out);
