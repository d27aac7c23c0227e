/* The bytes that one store takes in the files of its engine. Deleted and replaced rows count until a
 * compaction drops them. The engine reads index blocks for the figure, so a worker measures:
 *
 *     struct store_sizing *z = store_sizing_begin(s, kvs->ops->version(kvs));
 *     in a job: store_sizing_run(z);
 *     store_sizing_end(z, s); */
#pragma once

#include "base/types.h"

struct store;
struct store_sizing;

/* The latest measurement, and the rows that were written since or wait for a checkpoint. O(1). */
u64 store_disk_bytes(const struct store *s);

/* NULL: the figure is current at this version of the engine. */
struct store_sizing *store_sizing_begin(struct store *s, u64 version);
void store_sizing_run(struct store_sizing *z); /* blocks, and does not touch the store */
/* Frees `z`. `s` is the partition's store by now, which may be a new store or NULL. */
void store_sizing_end(struct store_sizing *z, struct store *s);
