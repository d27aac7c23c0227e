/* The table of data models. A keyspace stores the index of its row, so new rows go to the end. */
#include "model/core/core.h"
#include "replica/machine/machine_kind.h"

#define SETTING(s)  ((u64)1 << (s))
#define ETCD_ONLY   (SETTING(CORE_HISTORY_REVISIONS) | SETTING(CORE_AUTH))
#define BUCKET_ONLY (SETTING(CORE_CODE) | SETTING(CORE_PUBLIC))
#define QUOTAS                                                                                     \
    (SETTING(CORE_MAX_REQUESTS) | SETTING(CORE_MAX_CONNECTIONS) | SETTING(CORE_DISK_QUOTA) |       \
     SETTING(CORE_WEIGHT) | SETTING(CORE_PRIORITY))
#define KAFKA_SETTINGS (SETTING(CORE_REPLICAS) | SETTING(CORE_PARTITIONS))

static const struct core_model models[] = {
    [CORE_MODEL_REDIS] = {.name = "redis",
                          .machine = REPLICA_REDIS,
                          .settings = ~(ETCD_ONLY | BUCKET_ONLY),
                          .texts = UINT32_MAX,
                          .can_split = true,
                          .serves_redis = true},
    [CORE_MODEL_ETCD] = {.name = "etcd",
                         .machine = REPLICA_MVCC,
                         .settings = SETTING(CORE_REPLICAS) | SETTING(CORE_DURABILITY) |
                                     SETTING(CORE_FENCE) | SETTING(CORE_HISTORY) | ETCD_ONLY |
                                     QUOTAS | SETTING(CORE_RESIDENCY),
                         .texts = UINT32_MAX,
                         .is_ordered = true,
                         .serves_redis = true},
    [CORE_MODEL_TOPIC] = {.name = "topic",
                          .machine = REPLICA_TOPIC,
                          .settings = KAFKA_SETTINGS | SETTING(CORE_DURABILITY),
                          .is_ordered = true,
                          .is_internal = true,
                          .is_kafka = true},
    [CORE_MODEL_COORDINATOR] = {.name = "coordinator",
                                .machine = REPLICA_COORDINATOR,
                                .settings = KAFKA_SETTINGS,
                                .is_ordered = true,
                                .is_internal = true,
                                .is_kafka = true},
    [CORE_MODEL_BUCKET] = {.name = "bucket",
                           .machine = REPLICA_BUCKET,
                           .settings = SETTING(CORE_REPLICAS) | SETTING(CORE_PARTITIONS) |
                                       BUCKET_ONLY | QUOTAS | SETTING(CORE_RESIDENCY),
                           .texts = ~BIT(CORE_OBSERVERS),
                           .can_split = true,
                           .is_ordered = true},
    [CORE_MODEL_POOL] = {.name = "pool", .is_internal = true},
    [CORE_MODEL_LEDGER_COPY] = {.name = "ledger-copy",
                                .machine = REPLICA_LEDGER_COPY,
                                .settings = SETTING(CORE_REPLICAS) | QUOTAS |
                                            SETTING(CORE_RESIDENCY),
                                .texts = UINT32_MAX,
                                .is_ordered = true,
                                .serves_redis = true},
};

const struct core_model *core_model_at(u64 index)
{
    return index < ARRAY_LEN(models) ? &models[index] : NULL;
}
