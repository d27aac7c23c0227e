/* Runs the loads and the deliveries of all keyspaces with an origin. It has no listener. */
#pragma once

#include "server/node/door.h"

extern const struct door_ops origins_door_ops;
