/* Which nodes a fault may strike together. The answer assumes that all other nodes are well. */
#pragma once

#include "frontend/admin/chaos.h"
#include "model/core/core.h"

bool chaos_is_target(const struct chaos_targets *targets, node_id node);

/* Every group must keep its quorum, unless `allows_majority`. A fault that could destroy data is
 * never safe. False: `reason` has one sentence. */
bool chaos_is_safe(const struct core *map, enum chaos_kind kind,
                   const struct chaos_targets *targets, bool allows_majority, char *reason,
                   size_t size);
