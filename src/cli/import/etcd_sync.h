/* Makes a keyspace equal to an etcd, and keeps it so.
 *
 * A pass walks over both sides in key order, and loads whatever differs. The first pass is the copy,
 * and a pass that finds nothing is the verification. Between two pages the pass applies the changes
 * from the source's watch, and it reads each page at the revision that the watch has reached. So
 * the keys behind the pass are always as of one revision, and the source may compact meanwhile. */
#pragma once

#include "cli/import/etcd_source.h"
#include "cli/import/etcd_target.h"

struct etcd_pass {
    u64 keys, bytes;             /* of the source */
    u64 missing, extra, changed; /* in the target */
    struct buf examples;         /* a line for each of the first differences */
};

struct etcd_sync { /* the source's or the target's `problem` explains a false result */
    struct etcd_source source;
    struct etcd_target target;
    bool is_read_only; /* compare as of source.watched, and change nothing */
    u64 changes;       /* applied from the watch */
    u64 *leases;       /* that the target has, ascending */
    u32 lease_count, lease_cap;
};

void etcd_sync_done(struct etcd_sync *s);

/* `out` is zero or holds an earlier pass. `expected_keys` is for the progress display. */
bool etcd_sync_pass(struct etcd_sync *s, const char *title, u64 expected_keys,
                    struct etcd_pass *out);
bool etcd_sync_changes(struct etcd_sync *s, u32 wait_ms); /* applies what arrives in that time */
/* Makes the sets of leases equal, and counts the differences. Call it before the first pass.
 * `reloads`: also the TTLs of the leases that both sides have. */
bool etcd_sync_leases(struct etcd_sync *s, bool reloads, u64 *differences);
