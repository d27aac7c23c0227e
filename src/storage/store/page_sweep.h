/* Deletes the pages of hash partitions that no head row refers to. Releases up to 8547c5c2 leave such
 * pages after an accepted loss. Reads only the engine's rows, so the state of replicas is irrelevant. */
#pragma once

#include "storage/store/store.h"

struct kvs;

/* Sets `out` if the value has pages. False: the value is no head row, so the slot keeps its pages. */
typedef bool store_life_of_head(str value, struct store_life *out);

/* No checkpoint or snapshot install may be running. Blocks. */
MUST_USE err store_sweep_pages(struct kvs *kvs, store_life_of_head *life_of);
