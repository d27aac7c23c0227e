/* A node that replaces a removed one has lost nothing itself. Its readiness must wait for the repair
 * all the same, or a rolling replacement would go on to the next node. */
#pragma once

#include "server/self/self.h"
#include "server/tolerance/tolerance.h"

/* This node is the newest, has run since it joined, and a removed node still has members. */
bool successor_is_self(const struct self *self, const struct core *map);
/* An owner that tolerates no failure until such a member is rebuilt. NULL: there is none. */
const struct owner_verdict *successor_awaited_owner(const struct tolerance *t);
