/* Keyspaces and topics that belong to one workload. The operator creates, splits and merges them, and
 * drops them only at the workload's request. No other workload uses them. */
#pragma once

#include "verify/sim/world.h"

struct churn;
struct core;
struct core_keyspace;
struct workload;

enum reserved_keyspace {
    CONSUMERS_SOURCE,
    CONSUMERS_EFFECTS,
    CONSUMERS_VIEW,
    ORIGINS_THROUGH, /* in the order of enum cache_mode */
    ORIGINS_BEHIND,
    ORIGINS_READ_ONLY,
    PROJECTIONS_SOURCE,
    PROJECTIONS_VIEW,
    PROJECTIONS_RELAY,
    PROJECTIONS_TOPIC,
    SNAPSHOTS_ACCOUNTS,
    RECOVERY_ORDERS,
    RECOVERY_TOTALS,
    RECOVERY_SUMS,
    RECOVERY_CACHE,
    BUDGETS_VISITS,
    SUMS_PARTY,
    SUBJECTS_PEOPLE,
    DISK_QUOTA_TENANT,
    REPLACEMENT_KEYS,
    REPLACEMENT_ETCD,
    SUBSCRIPTIONS_SOURCE,
    ORDERED_CHAINS,
    CALLS_SOURCE,
    CALLS_HOME,
    CONTRACTS_LEDGER,
    ARCHIVE_FIRST,
    ARCHIVE_SECOND,
    ARCHIVE_PEOPLE,
    ARCHIVE_BUCKET, /* each of these three exists only in a seed with its protocol */
    ARCHIVE_TOPIC,
    ARCHIVE_ETCD,
    RESERVED_KEYSPACES,
};

#define CONSUMERS_SOURCE_NAME   "consumers-source"
#define PROJECTIONS_SOURCE_NAME "projections-source"
#define PROJECTIONS_TOPIC_NAME  "projections-changes"
#define RECOVERY_ORDERS_NAME    "recovery-orders"
#define CALLS_SOURCE_NAME       "calls-source"
#define ARCHIVE_FIRST_NAME      "archive-first"
#define ARCHIVE_SECOND_NAME     "archive-second"
#define ARCHIVE_BUCKET_NAME     "archive-objects"
#define ARCHIVE_TOPIC_NAME      "archive-records"
#define ARCHIVE_ETCD_NAME       "archive-etcd"
#define ORIGIN_KEY_PREFIX       "item:"
#define SUBJECTS_PEOPLE_NAME    "subjects-people"
#define SUBJECTS_CANARY         "resident-" /* begins each subject */
#define DISK_QUOTA_BYTES        4000

/* 0 until all keyspaces of its workload exist. */
u32 reserved_keyspace_id(const struct world *w, enum reserved_keyspace which);
/* The operator drops that keyspace, and creates an empty one of the same name. */
void reserved_keyspace_replace(struct world *w, u32 id);

bool workload_has_clients(const struct world *w, const struct workload *k);
bool reserved_keyspaces_are_needed(const struct world *w);
/* The cluster has the nodes and the format level for them. */
bool reserved_keyspaces_are_possible(const struct world *w, const struct workload *k);
bool reserved_keyspaces_include(const struct core_keyspace *k);
/* Steps of the operator. False: the step is free for other work. */
bool reserved_keyspaces_create(struct churn *c, const struct core *map);
bool reserved_keyspaces_reshape(struct churn *c, const struct core *map);
