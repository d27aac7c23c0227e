/* Members of a partition of registers change under two majorities (replica_set.h). This finds all that the old members agreed on, and has it
 * agreed on by the new ones, too: old members are told of the epoch, so they refuse rounds of before, and then say which keys they have. */
#pragma once

#include "base/types.h"

struct proposers;
struct moving;

struct moving *moving_new(struct proposers *proposers);
void moving_free(struct moving *m);    /* after the gateways of its copies */
bool moving_is_over(struct moving *m); /* of the members as they are now; else it begins */
void moving_turn(struct moving *m, nanos now);
nanos moving_deadline(const struct moving *m);
