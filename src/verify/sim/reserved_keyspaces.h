/* Keyspaces that belong to one workload. The operator creates, splits and merges them, but never
 * drops them, and no other workload uses them. */
#pragma once

#include "verify/sim/world.h"

struct churn;
struct core;
struct core_keyspace;
struct workload;

bool reserved_keyspaces_are_needed(const struct world *w);
bool reserved_keyspaces_include(const struct core_keyspace *k);
/* One step of the operator. False: the step is free for other work. */
bool reserved_keyspaces_operate(struct churn *c, const struct core *map);

/* For the files that describe such keyspaces. */
bool workload_has_clients(const struct world *w, const struct workload *k);
u32 reserved_keyspace_id(const struct world *w, const char *name); /* 0: none yet */
bool reserved_keyspace_may_be_created(const struct churn *c, const struct core *map,
                                      const struct workload *k);
/* Asks for a split or a merge. A range is split at `key_prefix` and a digit. False: it has not. */
bool reserved_keyspace_reshape(struct churn *c, const struct core *map, const char *name,
                               const char *key_prefix);
