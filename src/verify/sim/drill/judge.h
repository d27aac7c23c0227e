/* Checks by the simulator's own knowledge. None of them allows a fault. */
#pragma once

#include "verify/sim/drill/operator.h"

/* Each group has all its voters, on running nodes, and no rack has more than its share. */
bool judge_placement(struct drill *d); /* false: the drill is over */
/* No node reports unreadable objects. For times at which all nodes and disks have long been up. */
void judge_object_status(struct world *w);
/* Each workload of the seed has had an effect. */
void judge_coverage(struct world *w);
