/* How commands read the keyspace `services`: over the Redis port, and so under the key
 * rules of the command's user. */
#pragma once

#include "cli/client/redis.h"
#include "frontend/proxy/services.h"

/* Adds the service of that name, or with an empty name all that the user may see. Invalid
 * registrations get a warning on the standard error. False: the client has the failure. */
bool registry_read(struct cli_redis *r, str name, struct services *all);
