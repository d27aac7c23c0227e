/* Rows of a deleted replica. A store that returns to an older state has them again, although the
 * catalog has forgotten the replica. */
#pragma once

#include "base/types.h"

struct replica_host;
struct replica_row;

/* The store has a checkpoint of this partition whose members do not include `row`'s replica. No
 * replica of the partition may be running here. */
bool host_has_leftover(const struct replica_host *host, const struct replica_row *row);
