/* Kafka's topic settings, and the broker settings that hold for the whole cluster.
 *
 * Every value is an i64. A topic's value is its own if it has one, else the cluster's, else the
 * built-in default. A value that the cluster could not honour is refused. The numbers are stored
 * (docs/formats/core.md), so a new setting goes at the end. docs/reference/kafka-topics.md describes
 * each. */
#pragma once

#include "model/core/core.h"

enum core_topic_setting {
    /* Of a topic, with a cluster-wide default. */
    CORE_TOPIC_CLEANUP_POLICY,  /* bits of enum core_cleanup */
    CORE_TOPIC_RETENTION_MS,    /* -1: no limit */
    CORE_TOPIC_RETENTION_BYTES, /* of each partition; -1: no limit */
    CORE_TOPIC_SEGMENT_BYTES,
    CORE_TOPIC_SEGMENT_MS,
    CORE_TOPIC_MAX_MESSAGE_BYTES,
    CORE_TOPIC_LOG_APPEND_TIME, /* message.timestamp.type: 0 CreateTime, 1 LogAppendTime */
    CORE_TOPIC_TIMESTAMP_BEFORE_MAX_MS,
    CORE_TOPIC_TIMESTAMP_AFTER_MAX_MS,
    CORE_TOPIC_DELETE_RETENTION_MS,
    CORE_TOPIC_MIN_COMPACTION_LAG_MS,
    CORE_TOPIC_MAX_COMPACTION_LAG_MS,
    CORE_TOPIC_MIN_CLEANABLE_DIRTY_PPM, /* min.cleanable.dirty.ratio, in millionths */
    CORE_TOPIC_MIN_INSYNC_REPLICAS,
    CORE_TOPIC_DURABILITY,             /* quorate.durability: 0 disk, 1 memory */
    CORE_TOPIC_MAX_DECOMPRESSED_BYTES, /* of a record in a compressed batch */
    /* Except for compression, every accepted value of these holds without any action. */
    CORE_TOPIC_FLUSH_MESSAGES,
    CORE_TOPIC_FLUSH_MS,
    CORE_TOPIC_COMPRESSION_TYPE, /* 0: the producer's; else 1 + the codec's number in a batch */
    CORE_TOPIC_GZIP_LEVEL,
    CORE_TOPIC_LZ4_LEVEL,
    CORE_TOPIC_ZSTD_LEVEL,
    CORE_TOPIC_UNCLEAN_ELECTION,
    CORE_TOPIC_FILE_DELETE_DELAY_MS,
    CORE_TOPIC_INDEX_INTERVAL_BYTES,
    CORE_TOPIC_SEGMENT_INDEX_BYTES,
    CORE_TOPIC_SEGMENT_JITTER_MS,
    CORE_TOPIC_PREALLOCATE,
    CORE_TOPIC_LEADER_THROTTLED_REPLICAS,
    CORE_TOPIC_FOLLOWER_THROTTLED_REPLICAS,
    CORE_TOPIC_REMOTE_STORAGE,
    CORE_TOPIC_REMOTE_COPY_DISABLE,
    CORE_TOPIC_REMOTE_DELETE_ON_DISABLE,
    CORE_TOPIC_LOCAL_RETENTION_MS,
    CORE_TOPIC_LOCAL_RETENTION_BYTES,
    CORE_TOPIC_REMOTE_COPY_LAG_MS,
    CORE_TOPIC_REMOTE_COPY_LAG_BYTES,
    CORE_TOPIC_DEAD_LETTER_ENABLE,
    /* Of the cluster alone. */
    CORE_TOPIC_AUTO_CREATE,
    CORE_TOPIC_DELETE_ENABLE,
    CORE_TOPIC_NUM_PARTITIONS,
    CORE_TOPIC_DEFAULT_REPLICATION_FACTOR,
    CORE_TOPIC_PRODUCER_EXPIRATION_MS,
    CORE_TOPIC_OFFSETS_RETENTION_MINUTES,
    CORE_TOPIC_GROUP_MIN_SESSION_MS,
    CORE_TOPIC_GROUP_MAX_SESSION_MS,
    CORE_TOPIC_GROUP_INITIAL_DELAY_MS,
    CORE_TOPIC_CONSUMER_SESSION_MS,
    CORE_TOPIC_CONSUMER_HEARTBEAT_MS,
    CORE_TOPIC_TRANSACTION_MAX_TIMEOUT_MS,
    CORE_TOPIC_TRANSACTIONAL_ID_EXPIRATION_MS,
    /* Of a topic alone. */
    CORE_TOPIC_MAX_REQUESTS, /* per second on each node; 0: no quota */
    /* Of the cluster alone, from level 4. The coordinator has the larger of the two. */
    CORE_TOPIC_OFFSETS_REPLICATION_FACTOR,
    CORE_TOPIC_TRANSACTION_REPLICATION_FACTOR,
    /* Of a topic alone, from level 4. */
    CORE_TOPIC_DISK_QUOTA,
    CORE_TOPIC_WEIGHT,
    CORE_TOPIC_PRIORITY,
    CORE_TOPIC_COORDINATOR_BYTES, /* of the cluster alone, from level 4 */
    CORE_TOPIC_SETTINGS
};

enum core_cleanup { CORE_CLEANUP_DELETE = BIT(0), CORE_CLEANUP_COMPACT = BIT(1) };

#define CORE_TOPIC_BIT(setting) ((u64)1 << (setting))

/* The value in effect. `k` NULL: the cluster's. */
i64 core_topic_setting(const struct core *c, const struct core_keyspace *k,
                       enum core_topic_setting s);

/* The largest batch. A batch is one entry of the replicated log, whatever max.message.bytes says. */
#define CORE_TOPIC_BATCH_BYTES_MAX (16 << 20)
static inline size_t core_topic_batch_bytes_max(const struct core *c, const struct core_keyspace *k)
{
    return size_min((size_t)core_topic_setting(c, k, CORE_TOPIC_MAX_MESSAGE_BYTES),
                    CORE_TOPIC_BATCH_BYTES_MAX);
}

/* The number of compression.type in a batch; -1: the producer's codec stays. */
static inline int core_topic_codec(const struct core *c, const struct core_keyspace *k)
{
    return (int)core_topic_setting(c, k, CORE_TOPIC_COMPRESSION_TYPE) - 1;
}

/* The age at which retention deletes a record, at least 1; 0: it deletes none by age. */
static inline u64 core_topic_lifetime_ms(const struct core *c, const struct core_keyspace *k)
{
    i64 ms = core_topic_setting(c, k, CORE_TOPIC_RETENTION_MS);
    bool deletes = core_topic_setting(c, k, CORE_TOPIC_CLEANUP_POLICY) & CORE_CLEANUP_DELETE;

    return deletes && ms >= 0 ? u64_max((u64)ms, 1) : 0;
}

static inline bool core_topic_config_has(const struct core_topic_config *config,
                                         enum core_topic_setting s)
{
    return config->is_set & CORE_TOPIC_BIT(s);
}

static inline void core_topic_config_put(struct core_topic_config *config,
                                         enum core_topic_setting s, i64 value)
{
    config->is_set |= CORE_TOPIC_BIT(s);
    config->values[s] = value;
}

/* ---- as text ---- */

enum core_topic_scope { CORE_OF_TOPIC, CORE_OF_CLUSTER };

enum core_topic_type {
    CORE_TYPE_BOOLEAN,
    CORE_TYPE_INT,
    CORE_TYPE_LONG,
    CORE_TYPE_RATIO,
    CORE_TYPE_WORD,
    CORE_TYPE_LIST, /* of words, separated by commas; the value has a bit for each */
};

struct core_topic_setting_info {
    const char *names[2]; /* by enum core_topic_scope; NULL: it does not exist in that scope */
    u8 type;
    u8 level; /* the format level that the setting needs; 0: that of topics */
    i64 normal, least, most;
    const char *const *words;
    const char *limit; /* why the range is narrower than Kafka's; NULL: it is not */
};
const struct core_topic_setting_info *core_topic_setting_info(enum core_topic_setting s);

bool core_topic_value_needs_level_4(enum core_topic_setting s, i64 value);

/* CORE_TOPIC_SETTINGS: there is none of that name. */
enum core_topic_setting core_topic_setting_named(enum core_topic_scope scope, str name);
/* In Kafka's notation. False: the value is not valid, and a sentence is appended to `reason`. */
bool core_topic_setting_parse(enum core_topic_scope scope, enum core_topic_setting s, str text,
                              i64 *out, struct buf *reason);
void core_topic_setting_print(enum core_topic_setting s, i64 value, struct buf *out);
