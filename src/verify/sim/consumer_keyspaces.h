/* The reserved keyspaces of workload/consumers.c. */
#pragma once

#include "verify/sim/world.h"

struct churn;
struct core;

enum consumer_keyspace { KEYSPACE_SOURCE, KEYSPACE_EFFECTS, KEYSPACE_VIEW, CONSUMER_KEYSPACES };

#define CONSUMER_SOURCE_NAME "consumers-source"

u32 consumer_keyspace_id(const struct world *w, enum consumer_keyspace which); /* 0: none yet */
bool consumer_keyspaces_operate(struct churn *c, const struct core *map);
