/* Each forced recovery (server/recovery) begins a timeline. Nodes of different timelines have
 * different histories under one cluster id, so they exchange no data. */
#pragma once

#include "base/types.h"

#define TIMELINE_FENCE_FILE "fenced" /* the node has met a successor, and does not start */

struct timeline { /* zero: the cluster was never recovered */
    u32 number;   /* of recoveries */
    u32 id, parent;
};

static inline bool timeline_equal(struct timeline a, struct timeline b)
{
    return a.number == b.number && a.id == b.id;
}

/* Only the parent is recorded, so any timeline that is further ahead counts as a successor. */
static inline bool timeline_succeeds(struct timeline later, struct timeline earlier)
{
    return later.number > earlier.number &&
           (later.parent == earlier.id || later.number - earlier.number > 1);
}
