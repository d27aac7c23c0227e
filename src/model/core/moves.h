/* The rule for a move whose new replica is lost at its last step. */
#pragma once

#include "model/core/core.h"

/* From level 4: the move is at CORE_STEP_SWAP, and the new replica's node was removed or has a new
 * disk. The move may then be undone. In a Raft group only the leader proposes that, because only
 * the leader knows whether the voters have changed. No leader changes them while this holds. */
bool core_move_has_lost_destination(const struct core *c, const struct core_part *p);
