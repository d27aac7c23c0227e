/* Starts a runner for each consumer whose cursor lies in a partition that this node leads, and removes
 * the subscriptions of consumers that were dropped. It has no listener. */
#pragma once

#include "server/node/door.h"

extern const struct door_ops consumers_door_ops;
