/* The operator's commands for the keyspaces of a swarm. */
#pragma once

#include "verify/sim/churn_internal.h"

/* Creates a keyspace of a drawn kind that has none. False: none is missing, or none can be
 * created yet. */
bool swarm_create_keyspace(struct churn *c, const struct core *map);
/* Changes one setting of any keyspace. The keyspace keeps its kind and its guarantees. */
void swarm_alter_keyspace(struct churn *c);
/* After the faults every request must succeed. False: no keyspace has a quota. */
bool swarm_remove_quota(struct churn *c, const struct core *map);
