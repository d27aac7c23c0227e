/* A table that its owner scans often, in a store by key. A scan avoids the storage engine only if
 * the whole table is in memory, so the store keeps this one there if it fits:
 *
 *   - while the table takes at most a third of the budget, its rows are evicted last;
 *   - after a start, an install or an eviction, workers load it again (store_next_fetch).
 *
 * This has no effect but on time. */
#pragma once

#include "base/types.h"

struct store;

/* For one table of a store, before its first use. */
void store_keep_resident(struct store *s, u32 keyspace);
