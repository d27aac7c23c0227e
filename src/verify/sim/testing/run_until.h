/* Runs a simulated world until a condition holds. */
#pragma once

#include "verify/sim/groups.h"
#include "verify/sim/world.h"

#define STEP (50 * NANOS_MS)

/* False: the time has run out, or a violation has stopped the world. */
static inline bool run_until(struct world *w, nanos most, bool (*claim)(struct world *w))
{
    nanos end = w->now + most;
    bool holds = false;

    while (!w->stopped && !(holds = claim(w)) && w->now < end) world_run(w, w->now + STEP);
    return holds;
}

static inline bool has_converged(struct world *w)
{
    char why[256];

    return groups_converged(w, why, sizeof why);
}
