/* Checks by the simulator's own knowledge. They report violations, and tell the operator nothing. */
#pragma once

#include "verify/sim/world.h"

/* Each group has all its voters, on running nodes, and no rack has more than its share. */
void judge_placement(struct world *w);
/* No node reports unreadable objects. For times at which all nodes and disks have long been up. */
void judge_object_status(struct world *w);
/* Each workload of the seed has had an effect. */
void judge_coverage(struct world *w);
