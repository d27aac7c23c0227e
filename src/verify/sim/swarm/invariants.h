/* Invariants that a swarm checks inside the nodes. */
#pragma once

#include "verify/sim/world.h"

struct part;

void invariants_start(struct world *w);
void invariants_on_apply(struct world *w, u64 id, struct part *replica); /* after each entry */
/* The node's turn has run one slice of long work, so the turn is no sign of a busy loop. */
void invariants_note_slice(const struct host *h);
