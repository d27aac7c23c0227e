/* Consumers in a forced recovery (server/recovery). */
#pragma once

#include "model/core/core.h"
#include "replica/machine/machine.h"

struct consumer_recovery {
    const struct core *map;
    const void *context;
    u64 (*end_of)(const void *context, const struct core_keyspace *topic, u32 partition);
    bool has_lost_rows; /* so a consumer without a cursor may have processed records */
};

/* New records reuse the lost offsets of a topic, and no consumer may skip those records, or
 * silently repeat older records. `m` is a stopped replica of the Redis keyspace. */
void consumers_recover_cursors(struct machine *m, u32 keyspace, const struct consumer_recovery *r);
