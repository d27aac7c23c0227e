/* How far the current rebalancing has come, in the planner's bytes. The leader of the metadata
 * service counts this from its plans, and `quorate status` derives the time left. */
#pragma once

#include "model/core/planner.h"

/* A longer time without moves ends a rebalancing. */
#define MOVE_PROGRESS_GAP (10 * NANOS_SEC)

struct move_progress { /* zero is empty */
    u64 started_bytes;
    u64 moved_bytes; /* of moves whose new replica has caught up */
    nanos began_at;  /* 0: there is no rebalancing */
    nanos moving_at; /* the latest time with a move */
};

/* Each plan must be made after the moves of the previous one are in the map. */
void move_progress_see_plan(struct move_progress *p, const struct core_plan *plan, nanos now);
void move_progress_start(struct move_progress *p, u64 bytes, nanos now);
