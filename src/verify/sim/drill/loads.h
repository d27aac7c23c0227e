/* The features of the swarm that fill each row of the table of stored data. */
#pragma once

#include "verify/sim/swarm/features.h"

struct drill_load {
    const char *kind;     /* a row of server/stored/kinds.c */
    const char *features; /* a comma list; NULL: no workload checks the row */
    const char *reason;   /* why there is no workload */
};

extern const struct drill_load drill_loads[]; /* ends with a row without a kind */

/* Consecutive seeds take the rows in turn, and each seed adds a random row. */
feature_set drill_features_of(u64 seed);
