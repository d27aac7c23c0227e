/* What a start needs from the node's file `map`, before any replica is open. */
#pragma once

#include "base/types.h"

struct self;

/* A format level that the cluster has reached. Blocks. */
u32 saved_map_level(const struct self *self);
