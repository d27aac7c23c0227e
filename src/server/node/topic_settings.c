/* See topic_settings.h. */
#include "server/node/topic_settings.h"

#include "base/assert.h"
#include "model/core/hidden.h"
#include "model/core/retain_for.h"
#include "model/core/topic_settings.h"
#include "model/topic/machine.h"

/* Kafka writes "no limit" as -1 in some settings and as the greatest number in others. */
static u64 value_of(const struct core *map, const struct core_keyspace *k,
                    enum core_topic_setting s)
{
    i64 value = core_topic_setting(map, k, s);

    return value < 0 || value == INT64_MAX ? TOPIC_UNLIMITED : (u64)value;
}

/* Only whole files are deleted. If one file could fill the quota, neither retention nor
 * DeleteRecords would make room before the last record has gone. */
static u64 segment_bytes_of(const struct core *map, const struct core_keyspace *k)
{
    enum { FILES_PER_PARTITION = 8, BYTES_MIN = 256 * KIB };
    u64 bytes = value_of(map, k, CORE_TOPIC_SEGMENT_BYTES), quota = k->settings[CORE_DISK_QUOTA];

    if (!quota || !k->part_count) return bytes;
    return u64_min(bytes, u64_max(quota / k->part_count / FILES_PER_PARTITION, BYTES_MIN));
}

void node_configure_topic(struct machine *m, const struct core *map, const struct core_keyspace *k)
{
    u64 policy = core_is_paused(k) ? 0 : value_of(map, k, CORE_TOPIC_CLEANUP_POLICY);
    struct topic_settings settings = {
        .deletes = policy & CORE_CLEANUP_DELETE,
        .compacts = policy & CORE_CLEANUP_COMPACT,
        .retention_ms = value_of(map, k, CORE_TOPIC_RETENTION_MS),
        .retention_bytes = value_of(map, k, CORE_TOPIC_RETENTION_BYTES),
        .segment_bytes = segment_bytes_of(map, k),
        .segment_ms = (u64)core_topic_setting(map, k, CORE_TOPIC_SEGMENT_MS),
        .min_compaction_lag_ms = (u64)core_topic_setting(map, k, CORE_TOPIC_MIN_COMPACTION_LAG_MS),
        .max_compaction_lag_ms = value_of(map, k, CORE_TOPIC_MAX_COMPACTION_LAG_MS),
        .delete_retention_ms = (u64)core_topic_setting(map, k, CORE_TOPIC_DELETE_RETENTION_MS),
        .min_cleanable_dirty_ppm = (u32)value_of(map, k, CORE_TOPIC_MIN_CLEANABLE_DIRTY_PPM),
        .producer_expiration_ms = value_of(map, k, CORE_TOPIC_PRODUCER_EXPIRATION_MS),
        .groups = core_retain_for_hash(k),
    };
    bool is_topic = topic_machine_configure(m, &settings);

    assert(is_topic);
}
