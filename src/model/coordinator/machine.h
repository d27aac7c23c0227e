/* The state machine of the coordinator: consumer groups, their committed offsets, and
 * transactions. Entries carry the bodies of request.h and get the replies of reply.h. */
#pragma once

#include "base/types.h"

struct machine;
struct store;

/* Zero means the default. Tests and the simulator choose small values. */
struct coordinator_options {
    u32 keyspace;    /* of the store, for all rows */
    u32 page_groups; /* that one request reads with their offsets; the same on all replicas */
    u32 cache_bytes; /* of groups without members */
};

/* The store is ordered by key, and outlives the machine. */
struct machine *coordinator_machine_new(struct store *store, struct coordinator_options options);

/* From level 4 on, the leader logs this limit for the active groups and transactions. */
void coordinator_machine_set_limit(struct machine *m, u64 bytes_max);
/* The logged limit, and what counts towards it. False for a machine of another kind. */
bool coordinator_machine_usage(const struct machine *m, u64 *bytes, u64 *bytes_max);

/* It has no unfinished transaction. False for a machine of another kind. */
bool coordinator_machine_is_settled(const struct machine *m);
