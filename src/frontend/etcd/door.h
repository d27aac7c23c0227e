/* The etcd v3 API, on the listeners of --etcd. */
#pragma once

#include "server/node/door.h"

extern const struct door_ops etcd_door_ops;
