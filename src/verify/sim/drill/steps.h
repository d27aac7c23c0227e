/* The steps of the drill. A step leaves its fault behind, and the next waits for a green signal. */
#pragma once

#include "verify/sim/drill/operator.h"
#include "verify/sim/swarm/features.h"

struct drill_step {
    const char *name;
    bool (*run)(struct drill *d); /* false: the drill is over */
    feature_set needs, excludes;
};
extern const struct drill_step drill_steps[]; /* ends with a row without a name */

/* Follows the advice until the product reports full redundancy, and has that report judged. */
bool step_await_rest(struct drill *d);
