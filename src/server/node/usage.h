/* Disk quotas. The leader of each partition of a keyspace with a quota tells all nodes the
 * partition's size, and each node adds the sizes up. So partitions of any size share one quota, and
 * no write asks another node. A partition without a leader counts with its last known size.
 *
 * Sizes are also told while a member's disk is full, so that this member learns of deletions. */
#pragma once

#include "wire/peer/map.h"

struct core_keyspace;
struct node;

struct usage {
    struct usage_report *rows; /* by partition; only of partitions in the map */
    u32 count, cap;
    u64 epoch;
    bool has_quotas; /* in the map of that epoch */
    nanos repeat_at;
    struct buf news;
};
void usage_done(struct usage *u);

bool usage_update(struct node *n); /* true: a partition's quota flags have changed, or may have */
void usage_on_frame(struct node *n, str body);

const struct usage_report *usage_of_partition(const struct usage *u, u64 part); /* NULL: unknown */
u64 usage_of_keyspace(const struct node *n, const struct core_keyspace *k);
void usage_metrics(const struct node *n, struct buf *out);
