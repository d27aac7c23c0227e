/* What the operator may trust. Each function asks once, and notes the obstacle. */
#pragma once

#include "verify/sim/drill/operator.h"

struct drill_signal {
    const char *name;
    bool (*allows)(struct drill *d, machine_set machines, bool wipes);
    bool promises_service; /* else only that no data is lost */
};
extern const struct drill_signal drill_signals[]; /* ends with a row without a name */

/* As ok-to-stop and ok-to-wipe. The verdict stays in drill.answer. */
bool signal_ask_tolerance(struct drill *d, machine_set machines, bool wipes);
bool signal_tolerance(struct drill *d, machine_set machines, bool wipes);
bool signal_no_warning(struct drill *d);
bool signal_repaired(struct drill *d); /* no copy is missing, and the planner rests */
