/* What the operator does about the warnings of /v1/survey, which `quorate status` prints too. */
#pragma once

#include "verify/sim/drill/operator.h"

void advice_follow(struct drill *d);
/* Does a warning with this format of remedies.def name each of the machines? */
bool advice_names(struct drill *d, const char *remedy, machine_set machines);
/* Starts a machine that is switched off. A new node replaces its predecessor in the cluster. */
bool advice_start_machine(struct drill *d, u32 machine);
