/* A node applies a new cluster map in batches, so a request can be routed to a partition that has no
 * gateway yet. */
#pragma once

#include "server/map/map.h"

/* Creates the partition's gateway if necessary. NULL: the newest map has no such partition. */
struct partition *gateway_on_demand(const struct map *m, u64 part);
