/* How commands read and write the keyspace `services`: over the Redis port, and so under the key
 * rules of the command's user. */
#pragma once

#include "cli/client/loader.h"
#include "frontend/proxy/services.h"

struct registry {
    struct loader loader;
    struct buf reply; /* of the latest registry_ask */
};

void registry_open(struct registry *r, const struct http_place *redis);
void registry_close(struct registry *r);

/* False, also after an error reply: loader_error and loader.problem say why. */
bool registry_ask(struct registry *r, const str *words, u32 count);
/* Adds the service of that name, or with an empty name all that the user may see. Invalid
 * registrations get a warning on the standard error. */
bool registry_read(struct registry *r, str name, struct services *all);
