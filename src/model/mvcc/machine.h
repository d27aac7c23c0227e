/* The state machine of a keyspace with model=etcd: keys with a history of numbered revisions, and
 * leases. Entries carry the bodies of request.h and get the replies of reply.h. */
#pragma once

#include "base/types.h"

struct machine;
struct store;

struct mvcc_options {
    u32 keyspace_first; /* the first of MVCC_TABLES store keyspace ids */
    u32 turn_rows; /* a delete pauses after so many keys; 0: the default. No result depends on it */
};

/* The store is ordered by key, and outlives the machine. */
struct machine *mvcc_machine_new(struct store *store, const struct mvcc_options *options);

struct mvcc_stats {
    u64 revision, compacted, swept;
    u64 keys, leases, changes, bytes;
    u32 alarms;
};
bool mvcc_machine_stats(const struct machine *m, struct mvcc_stats *out); /* false: another kind */
