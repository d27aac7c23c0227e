/* The keyspaces of workload/consumers.c. The operator creates, splits and merges them, but never
 * drops them, and no other workload uses them. */
#pragma once

#include "verify/sim/world.h"

struct churn;
struct core;
struct core_keyspace;

enum consumer_keyspace { KEYSPACE_SOURCE, KEYSPACE_EFFECTS, KEYSPACE_VIEW, CONSUMER_KEYSPACES };

#define CONSUMER_SOURCE_NAME "consumers-source"

bool consumer_keyspaces_are_needed(const struct world *w);
bool consumer_keyspaces_include(const struct core_keyspace *k);
u32 consumer_keyspace_id(const struct world *w, enum consumer_keyspace which); /* 0: none yet */
/* One step of the operator. False: the step is free for other work. */
bool consumer_keyspaces_operate(struct churn *c, const struct core *map);
