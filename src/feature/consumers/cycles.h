/* Consumers that feed each other in a circle would never come to rest. */
#pragma once

#include "model/consumer/definition.h"
#include "model/core/definitions.h"

/* Would the effects of a new consumer in `keyspace` reach its own source? */
bool consumer_closes_cycle(const struct core *map, u32 keyspace, str name,
                           const struct consumer_definition *d);
/* commands.c: a cycle, or another reason why the map cannot take the consumer. NULL: there is none. */
const char *consumer_conflict(const struct core *map, u32 keyspace, str name,
                              const struct consumer_definition *d);
