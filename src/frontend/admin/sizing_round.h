/* After each sample of the metric history, collects the reports of all nodes, and updates the
 * recommended number of nodes (server/series/sizing.h). Each node does so, because the cluster's
 * load must stay in the history when the nodes that carried it are removed. */
#pragma once

#include "frontend/admin/admin_internal.h"

void sizing_round_turn(struct admin_door *d);
void sizing_round_free(struct admin_door *d);
