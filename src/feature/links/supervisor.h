/* Starts a runner for each link while this node leads the metadata service, and owns the node's
 * connections to other clusters. It has no listener. */
#pragma once

#include "server/node/door.h"

extern const struct door_ops links_door_ops;
