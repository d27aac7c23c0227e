/* What the cluster map decides about the start of a node whose store has lost rows. */
#pragma once

#include "server/host/host.h"

struct core;

enum loss_remedy damaged_start_remedy(const struct self *self, str parts); /* host.loss_remedy */
/* Precedes the replay of the log (model/ring/replay.h). Without a map, marks all replicas. */
void damaged_start_mark_only_replicas(struct replica_host *host, const struct core *map);
