/* The drill (--drill): a swarm whose only faults come from an operator who trusts the product.
 * See README.md. */
#pragma once

#include "verify/sim/world.h"

enum { DRILL_RACKS = 3, DRILL_NODES = 6 };

/* Runs the started world until the operator has finished, and sets w->drill. */
void drill_run(struct world *w);
void drill_free(struct world *w); /* after the network is freed */

/* For the command line. NULL: no such row. */
const char *drill_step_name(u32 row);
const char *drill_signal_name(u32 row);
