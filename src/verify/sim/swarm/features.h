/* The features that a swarm seed combines. A set of features is a bit mask. */
#pragma once

#include "base/types.h"

enum feature {
    /* Kinds of keyspaces. Each keyspace is of exactly one kind. */
    FEATURE_HASH,
    FEATURE_RANGE,
    FEATURE_MEMORY,
    FEATURE_HISTORY,
    FEATURE_CACHE,
    FEATURE_EVENTUAL,
    FEATURE_CAUSAL,
    FEATURE_REGISTERS,
    FEATURE_LEDGER,
    FEATURE_KINDS,
    /* What the operator does. */
    FEATURE_SPLIT = FEATURE_KINDS,
    FEATURE_MERGE,
    FEATURE_MOVE,
    FEATURE_ALTER,
    FEATURE_DROP,
    FEATURE_SECRET,
    FEATURE_RESTART,
    FEATURE_UPGRADE,
    /* What the HTTP client does. */
    FEATURE_ROUTES,
    FEATURE_BACKUP,
    FEATURE_USERS,
    FEATURE_KEY_ROTATION,
    /* How nodes run, and where clients connect. */
    FEATURE_ENCRYPTION,
    FEATURE_REACTORS,
    FEATURE_SMALL_LIMITS,
    FEATURE_NO_REPLICA,
    /* A keyspace with model=etcd, and the clients of etcd/. */
    FEATURE_ETCD,
    /* Topics, and the clients of kafka/. */
    FEATURE_KAFKA,
    /* Buckets, and the clients of s3/. */
    FEATURE_S3,
    /* Datacentres, observers and preferred leaders: regions.h. */
    FEATURE_REGIONS,
    /* A link to a second cluster: links/in_swarm.c. */
    FEATURE_LINKS,
    /* RESP clients behind the proxy, and a registered service: proxy.h. */
    FEATURE_PROXY,
    /* The rows of workload/table.c follow. */
    FEATURE_WORKLOADS,
    FEATURES_MAX = 128,
};

typedef unsigned __int128 feature_set;

#define FEATURE_BIT(feature) ((feature_set)1 << (feature))

/* Kinds of keyspaces that have one Raft log for each partition and never evict. */
#define KINDS_RAFT                                                                                 \
    (FEATURE_BIT(FEATURE_HASH) | FEATURE_BIT(FEATURE_RANGE) | FEATURE_BIT(FEATURE_MEMORY) |        \
     FEATURE_BIT(FEATURE_HISTORY))
#define KINDS_EVENTUAL (FEATURE_BIT(FEATURE_EVENTUAL) | FEATURE_BIT(FEATURE_CAUSAL))
#define KINDS_LINEARIZABLE                                                                         \
    (KINDS_RAFT | FEATURE_BIT(FEATURE_CACHE) | FEATURE_BIT(FEATURE_REGISTERS) |                    \
     FEATURE_BIT(FEATURE_LEDGER))

struct core_keyspace;

u32 feature_count(void);
const char *feature_name(u32 feature);
feature_set features_named(const char *list); /* a comma list */
/* In how many seeds of a hundred the feature is drawn. */
u32 feature_percent(u32 feature);
enum feature feature_of_keyspace(const struct core_keyspace *k);

/* Which features were reached together, over many seeds. */
struct feature_pairs {
    feature_set with[FEATURES_MAX];
};

void feature_pairs_add(struct feature_pairs *pairs, feature_set reached);
u32 feature_pairs_missing(const struct feature_pairs *pairs);
/* Prints the count of reached pairs, and the names of the others. */
void feature_pairs_print(const struct feature_pairs *pairs);
