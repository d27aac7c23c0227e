/* The settings of a topic that a replica needs. They are not replicated state, and applying an
 * entry does not depend on them: the leader logs what it decides by them, and each replica rolls
 * and compacts its own files. The names and meanings are Kafka's. */
#pragma once

#include "base/types.h"

#define TOPIC_UNLIMITED UINT64_MAX /* Kafka's -1 */
#define TOPIC_DAY_MS    ((u64)24 * 3600 * 1000)

struct topic_settings {
    bool deletes, compacts;            /* cleanup.policy */
    u64 retention_ms, retention_bytes; /* or TOPIC_UNLIMITED */
    u64 segment_bytes, segment_ms;
    u64 min_compaction_lag_ms, max_compaction_lag_ms;
    u64 delete_retention_ms;
    u32 min_cleanable_dirty_ppm; /* min.cleanable.dirty.ratio, in millionths */
    u64 producer_expiration_ms;  /* producer.id.expiration.ms */
    u64 groups;                  /* the hash of retain-for; 0: retention waits for no group */
};

#define TOPIC_SETTINGS_DEFAULT                                                                     \
    ((struct topic_settings){.deletes = true,                                                      \
                             .retention_ms = 7 * TOPIC_DAY_MS,                                     \
                             .retention_bytes = TOPIC_UNLIMITED,                                   \
                             .segment_bytes = 1024 * MIB,                                          \
                             .segment_ms = 7 * TOPIC_DAY_MS,                                       \
                             .max_compaction_lag_ms = TOPIC_UNLIMITED,                             \
                             .delete_retention_ms = TOPIC_DAY_MS,                                  \
                             .min_cleanable_dirty_ppm = 500000,                                    \
                             .producer_expiration_ms = TOPIC_DAY_MS})
