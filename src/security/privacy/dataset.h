/* The definition of a data set for differentially private queries: whose rows belong together, and
 * how much one such unit can change an answer. Nothing here may be derived from the data. */
#pragma once

#include "base/options.h"

#define DATASET_FIELDS_MAX 16 /* with bounds, and as many with groups */
#define DATASET_GROUPS_MAX 1000
#define DATASET_ROWS_MAX   1000
#define DATASET_BOUND_MAX  ((i64)1000000 * 1000000)

struct dataset_bounds {
    str field;
    i64 low, high;
};

struct dataset_groups {
    str field, names; /* separated by commas */
    u32 count;
};

struct dataset { /* borrows from its options */
    str index, unit;
    str unit_source; /* the hash field or JSON path behind `unit`; empty: it has the same name */
    u32 rows_max;    /* of one unit in one answer */
    nanos delay;     /* a reply leaves at a multiple of this time */
    struct dataset_bounds bounds[DATASET_FIELDS_MAX];
    struct dataset_groups groups[DATASET_FIELDS_MAX];
    u32 bounds_count, groups_count;
};

extern const struct option_table dataset_options;

/* Each option is NAME=VALUE. False sets the problem. */
bool dataset_parse(const str *options, u32 count, struct dataset *out, struct problem *problem);
/* NULL: the data set has none for this field. */
const struct dataset_bounds *dataset_bounds_of(const struct dataset *d, str field);
const struct dataset_groups *dataset_groups_of(const struct dataset *d, str field);
/* Takes the first name off a list. */
str dataset_next_group(str *names);

/* How far one unit can move the totals of all groups together. `summed` is NULL for a count. */
u64 dataset_sensitivity(const struct dataset *d, const struct dataset_bounds *summed);
