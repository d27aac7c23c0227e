/* The copies of a keyspace or topic, for the verdicts of a purge and of a residency check. */
#pragma once

#include "cli/common/verbs.h"

struct data_copy {
    char name[300], kind[16], made_by[300], residency[16], verify[80]; /* of the admin API */
    bool is_excepted;
    bool is_unchecked; /* has a purge of its own, whose subjects are unknown */
    char problem[900]; /* why a purge has not cleared the copy; empty: the purge has */
};

struct data_copies { /* the caller frees `all` */
    struct data_copy *all;
    u32 count, cap;
};

extern const struct flag_table copies_flags; /* --except; a caller's verb needs this table */

/* The union of the answers of the `nodes` in call->answer. False: the failure is printed. */
bool copies_fetch(struct verb_call *call, const char *label, struct data_copies *out);
