/* The cluster map in the node's file `map`. */
#pragma once

#include "base/err.h"
#include "base/types.h"

struct cluster;
struct core;
struct self;

/* A format level that the cluster has reached. Blocks. */
u32 saved_map_level(const struct self *self);
/* Would a restart make a replica of this node forget a fence (fence.h)? */
bool saved_map_lacks_fence(struct cluster *c);
bool saved_map_exists(const struct self *self);
struct core *saved_map_read(const struct self *self); /* NULL: there is no readable file */
MUST_USE err saved_map_write(const struct self *self, const struct core *map);
