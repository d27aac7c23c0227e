/* What `quorate restore --at` uses of `quorate backup`. */
#pragma once

#include "cli/common/verbs.h"

struct core;

struct backup_replayed { /* what the scratch node of a replayed archive cannot supply */
    const struct core *users;
    u64 stamp;     /* of the point; the node's own clock is later */
    str blob_dirs; /* each followed by a NUL */
};

/* Prints only errors. Returns the exit status of `quorate backup`. */
int backup_take_replayed(struct verb_call *call, const struct backup_replayed *replayed);
