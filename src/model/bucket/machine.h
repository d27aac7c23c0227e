/* The state machine of a bucket's partition. Its rows, splits and merges are those of model/kv.
 * Entries carry the bodies of request.h. */
#pragma once

#include "base/types.h"

struct machine;
struct store;

/* The store is ordered by key, and outlives the machine. */
struct machine *bucket_machine_new(struct store *store, u32 keyspace_first, u32 keyspace_count);

struct bucket_counts {
    u64 objects, uploads;
    u64 garbage; /* pending and dead blobs */
};
/* False: the machine is of another kind. */
bool bucket_machine_counts(const struct machine *m, struct bucket_counts *out);
struct kv *bucket_machine_kv(const struct machine *m); /* NULL: `m` is of another kind */
