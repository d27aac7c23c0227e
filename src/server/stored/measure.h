/* The column `measure` of the table of stored data. */
#pragma once

#include "server/stored/stored.h"

typedef bool stored_measure_fn(const struct node *n, const struct core_part *group,
                               struct stored_copy *out);

stored_measure_fn measure_replica, measure_topic, measure_stand_in, measure_fragments;
stored_measure_fn measure_history, measure_feed, measure_backlogs, measure_indexes, measure_scripts,
    measure_private_rows;
stored_measure_fn measure_log;
stored_measure_fn measure_presence; /* the data is wherever a replica is, and has no figures */
stored_measure_fn measure_nothing;  /* a node cannot tell whether it has such data */
