/* Files that are gone, or older than they were: logs, rows, whole directories. On the atlas node
 * only, and only so that it can be noticed: what a node did in the last moment before, and told
 * nobody who is there, no protocol could know. */
#pragma once

#include "verify/sim/world.h"

/* Rows of the table of faults. False: there is nothing to lose now. */
bool lost_log_strike(struct world *w, struct prng *p);
bool lost_rows_strike(struct world *w, struct prng *p);
bool copied_back_strike(struct world *w, struct prng *p);
/* Every few seconds until the faults end, a leaderless replica loses a block of its store. */
void lost_blocks_start(struct world *w);
