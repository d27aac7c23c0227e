/* The state machine of the coordinator: consumer groups, their committed offsets, and
 * transactions. Entries carry the bodies of request.h and get the replies of reply.h. */
#pragma once

#include "base/types.h"

struct machine;
struct store;

/* The store is ordered by key, and outlives the machine. All rows are in store keyspace
 * `keyspace`. */
struct machine *coordinator_machine_new(struct store *store, u32 keyspace);
/* It has no unfinished transaction. False for a machine of another kind. */
bool coordinator_machine_is_settled(const struct machine *m);
