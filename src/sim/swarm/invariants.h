/* Invariants that a swarm checks inside the nodes, a few times in each simulated second. */
#pragma once

#include "sim/world.h"

void invariants_start(struct world *w);
