/* Checks by the simulator's own knowledge. They report violations, and tell the operator nothing. */
#pragma once

#include "verify/sim/world.h"

/* Each group has all its voters, on running nodes, and no rack has more than its share. */
void judge_placement(struct world *w);
/* Each workload of the seed has had an effect. */
void judge_coverage(struct world *w);
