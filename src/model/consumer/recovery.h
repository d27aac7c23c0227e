/* Consumers in a forced recovery (server/recovery). */
#pragma once

#include "model/core/core.h"
#include "replica/machine/machine.h"

struct consumer_recovery {
    const struct core *map;
    const void *context;
    u64 (*end_of)(const void *context, const struct core_keyspace *topic, u32 partition);
};

/* New records reuse the lost offsets of a topic, and no consumer may skip those records. `m` is a
 * stopped replica of the Redis keyspace. */
void consumers_clamp_offsets(struct machine *m, u32 keyspace, const struct consumer_recovery *r);
