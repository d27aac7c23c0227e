/* The frontends and the features of this program. */
#pragma once

#include "server/node/door.h"

/* Registers all features with the Redis frontend, and returns the table for node_new. Only the first
 * call registers, and that call must precede the first thread and the first look at a command. */
const struct door_ops *const *features_register(void);
