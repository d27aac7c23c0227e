/* The table of Kafka's settings, their text form and their bytes. See topic_settings.h. */
#include "model/core/topic_settings.h"

#include "model/core/core_internal.h"
#include "model/core/topics.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define HOUR_MS ((i64)3600 * 1000)
#define DAY_MS  (24 * HOUR_MS)
#define MILLION 1000000

static const char *const boolean_words[] = {"false", "true", NULL};
static const char *const cleanup_words[] = {"delete", "compact", NULL};
static const char *const timestamp_words[] = {"CreateTime", "LogAppendTime", NULL};
static const char *const durability_words[] = {"disk", "memory", NULL};
static const char *const compression_words[] = {"producer", "uncompressed", "gzip", "snappy",
                                                "lz4",      "zstd",         NULL};
static const char *const priority_words[] = {"auto", "normal", "high", NULL};
static const char *const replica_words[] = {"*", NULL};

#define BOOLEAN(value)                                                                             \
    .type = CORE_TYPE_BOOLEAN, .normal = (value), .most = 1, .words = boolean_words
#define INT(value, a, b)  .type = CORE_TYPE_INT, .normal = (value), .least = (a), .most = (b)
#define LONG(value, a)    .type = CORE_TYPE_LONG, .normal = (value), .least = (a), .most = INT64_MAX
#define WORD(list)        .type = CORE_TYPE_WORD, .most = ARRAY_LEN(list) - 2, .words = (list)
#define REPLICAS          .type = CORE_TYPE_LIST, .most = 1, .words = replica_words
#define ALWAYS_FALSE(why) .type = CORE_TYPE_BOOLEAN, .words = boolean_words, .limit = (why)

static const struct core_topic_setting_info settings[CORE_TOPIC_SETTINGS] = {
    [CORE_TOPIC_CLEANUP_POLICY] = {{"cleanup.policy", "log.cleanup.policy"},
                                   .type = CORE_TYPE_LIST,
                                   .normal = CORE_CLEANUP_DELETE,
                                   .most = CORE_CLEANUP_DELETE | CORE_CLEANUP_COMPACT,
                                   .words = cleanup_words},
    [CORE_TOPIC_RETENTION_MS] = {{"retention.ms", "log.retention.ms"}, LONG(7 * DAY_MS, -1)},
    [CORE_TOPIC_RETENTION_BYTES] = {{"retention.bytes", "log.retention.bytes"},
                                    LONG(-1, INT64_MIN)},
    [CORE_TOPIC_SEGMENT_BYTES] = {{"segment.bytes", "log.segment.bytes"},
                                  INT(1 << 30, 1024, INT32_MAX)},
    [CORE_TOPIC_SEGMENT_MS] = {{"segment.ms", "log.roll.ms"}, LONG(7 * DAY_MS, 1)},
    [CORE_TOPIC_MAX_MESSAGE_BYTES] = {{"max.message.bytes", "message.max.bytes"},
                                      INT((1 << 20) + 12, 0, INT32_MAX)},
    [CORE_TOPIC_LOG_APPEND_TIME] = {{"message.timestamp.type", "log.message.timestamp.type"},
                                    WORD(timestamp_words)},
    [CORE_TOPIC_TIMESTAMP_BEFORE_MAX_MS] = {{"message.timestamp.before.max.ms",
                                             "log.message.timestamp.before.max.ms"},
                                            LONG(INT64_MAX, 0)},
    [CORE_TOPIC_TIMESTAMP_AFTER_MAX_MS] = {{"message.timestamp.after.max.ms",
                                            "log.message.timestamp.after.max.ms"},
                                           LONG(HOUR_MS, 0)},
    [CORE_TOPIC_DELETE_RETENTION_MS] = {{"delete.retention.ms", "log.cleaner.delete.retention.ms"},
                                        LONG(DAY_MS, 0)},
    [CORE_TOPIC_MIN_COMPACTION_LAG_MS] = {{"min.compaction.lag.ms",
                                           "log.cleaner.min.compaction.lag.ms"},
                                          LONG(0, 0)},
    [CORE_TOPIC_MAX_COMPACTION_LAG_MS] = {{"max.compaction.lag.ms",
                                           "log.cleaner.max.compaction.lag.ms"},
                                          LONG(INT64_MAX, 1)},
    [CORE_TOPIC_MIN_CLEANABLE_DIRTY_PPM] = {{"min.cleanable.dirty.ratio",
                                             "log.cleaner.min.cleanable.ratio"},
                                            .type = CORE_TYPE_RATIO,
                                            .normal = MILLION / 2,
                                            .most = MILLION},
    [CORE_TOPIC_MIN_INSYNC_REPLICAS] = {{"min.insync.replicas", "min.insync.replicas"},
                                        INT(2, 1, INT32_MAX)},
    [CORE_TOPIC_DURABILITY] = {{"quorate.durability"}, WORD(durability_words)},
    [CORE_TOPIC_MAX_DECOMPRESSED_BYTES] = {{"max.decompressed.message.bytes",
                                            "max.decompressed.message.bytes"},
                                           INT(INT32_MAX - 8, 1, INT32_MAX - 8)},

    [CORE_TOPIC_FLUSH_MESSAGES] = {{"flush.messages"}, LONG(INT64_MAX, 1)},
    [CORE_TOPIC_FLUSH_MS] = {{"flush.ms"}, LONG(INT64_MAX, 0)},
    [CORE_TOPIC_COMPRESSION_TYPE] = {{"compression.type", "compression.type"},
                                     WORD(compression_words)},
    [CORE_TOPIC_GZIP_LEVEL] = {{"compression.gzip.level"}, INT(-1, -1, 9)},
    [CORE_TOPIC_LZ4_LEVEL] = {{"compression.lz4.level"}, INT(9, 1, 17)},
    [CORE_TOPIC_ZSTD_LEVEL] = {{"compression.zstd.level"}, INT(3, -131072, 22)},
    [CORE_TOPIC_UNCLEAN_ELECTION] = {{"unclean.leader.election.enable",
                                      "unclean.leader.election.enable"},
                                     BOOLEAN(0)},
    [CORE_TOPIC_FILE_DELETE_DELAY_MS] = {{"file.delete.delay.ms"}, LONG(60000, 0)},
    [CORE_TOPIC_INDEX_INTERVAL_BYTES] = {{"index.interval.bytes"}, INT(4096, 0, INT32_MAX)},
    [CORE_TOPIC_SEGMENT_INDEX_BYTES] = {{"segment.index.bytes"}, INT(10 << 20, 4, INT32_MAX)},
    [CORE_TOPIC_SEGMENT_JITTER_MS] = {{"segment.jitter.ms"}, LONG(0, 0)},
    [CORE_TOPIC_PREALLOCATE] = {{"preallocate"}, BOOLEAN(0)},
    [CORE_TOPIC_LEADER_THROTTLED_REPLICAS] = {{"leader.replication.throttled.replicas"}, REPLICAS},
    [CORE_TOPIC_FOLLOWER_THROTTLED_REPLICAS] = {{"follower.replication.throttled.replicas"},
                                                REPLICAS},
    [CORE_TOPIC_REMOTE_STORAGE] = {{"remote.storage.enable"},
                                   ALWAYS_FALSE("there is no tiered storage")},
    [CORE_TOPIC_REMOTE_COPY_DISABLE] = {{"remote.log.copy.disable"}, BOOLEAN(0)},
    [CORE_TOPIC_REMOTE_DELETE_ON_DISABLE] = {{"remote.log.delete.on.disable"}, BOOLEAN(0)},
    [CORE_TOPIC_LOCAL_RETENTION_MS] = {{"local.retention.ms"}, LONG(-2, -2)},
    [CORE_TOPIC_LOCAL_RETENTION_BYTES] = {{"local.retention.bytes"}, LONG(-2, -2)},
    [CORE_TOPIC_REMOTE_COPY_LAG_MS] = {{"remote.copy.lag.ms"}, LONG(0, -1)},
    [CORE_TOPIC_REMOTE_COPY_LAG_BYTES] = {{"remote.copy.lag.bytes"}, LONG(-1, -1)},
    [CORE_TOPIC_DEAD_LETTER_ENABLE] = {{"errors.deadletterqueue.group.enable"}, BOOLEAN(0)},

    [CORE_TOPIC_AUTO_CREATE] = {{NULL, "auto.create.topics.enable"}, BOOLEAN(1)},
    [CORE_TOPIC_DELETE_ENABLE] = {{NULL, "delete.topic.enable"}, BOOLEAN(1)},
    [CORE_TOPIC_NUM_PARTITIONS] = {{NULL, "num.partitions"}, INT(1, 1, CORE_TOPIC_PARTITIONS_MAX)},
    [CORE_TOPIC_DEFAULT_REPLICATION_FACTOR] = {{NULL, "default.replication.factor"},
                                               INT(3, 1, CORE_VOTERS_MAX)},
    [CORE_TOPIC_PRODUCER_EXPIRATION_MS] = {{NULL, "producer.id.expiration.ms"},
                                           INT(DAY_MS, 1, INT32_MAX)},
    [CORE_TOPIC_OFFSETS_RETENTION_MINUTES] = {{NULL, "offsets.retention.minutes"},
                                              INT(7 * 24 * 60, 1, INT32_MAX)},
    [CORE_TOPIC_GROUP_MIN_SESSION_MS] = {{NULL, "group.min.session.timeout.ms"},
                                         INT(6000, 1, INT32_MAX)},
    [CORE_TOPIC_GROUP_MAX_SESSION_MS] = {{NULL, "group.max.session.timeout.ms"},
                                         INT(30 * 60 * 1000, 1, INT32_MAX)},
    [CORE_TOPIC_GROUP_INITIAL_DELAY_MS] = {{NULL, "group.initial.rebalance.delay.ms"},
                                           INT(500, 0, INT32_MAX)},
    [CORE_TOPIC_CONSUMER_SESSION_MS] = {{NULL, "group.consumer.session.timeout.ms"},
                                        INT(45000, 1000, INT32_MAX)},
    [CORE_TOPIC_CONSUMER_HEARTBEAT_MS] = {{NULL, "group.consumer.heartbeat.interval.ms"},
                                          INT(2000, 50, INT32_MAX)},
    [CORE_TOPIC_TRANSACTION_MAX_TIMEOUT_MS] = {{NULL, "transaction.max.timeout.ms"},
                                               INT(60 * 60 * 1000, 1, INT32_MAX)},
    [CORE_TOPIC_TRANSACTIONAL_ID_EXPIRATION_MS] = {{NULL, "transactional.id.expiration.ms"},
                                                   INT(7 * DAY_MS, 1, INT32_MAX)},

    [CORE_TOPIC_MAX_REQUESTS] = {{"quorate.max.requests"}, INT(0, 0, 1000 * MILLION)},

    [CORE_TOPIC_OFFSETS_REPLICATION_FACTOR] = {{NULL, "offsets.topic.replication.factor"},
                                               INT(3, 1, CORE_VOTERS_MAX),
                                               .level = 4},
    [CORE_TOPIC_TRANSACTION_REPLICATION_FACTOR] = {{NULL,
                                                    "transaction.state.log.replication.factor"},
                                                   INT(3, 1, CORE_VOTERS_MAX),
                                                   .level = 4},
    [CORE_TOPIC_DISK_QUOTA] = {{"quorate.disk.quota.bytes"}, LONG(0, 0), .level = 4},
    [CORE_TOPIC_WEIGHT] = {{"quorate.weight"},
                           INT(CORE_WEIGHT_DEFAULT, 1, CORE_WEIGHT_MAX),
                           .level = 4},
    [CORE_TOPIC_PRIORITY] = {{"quorate.priority"}, WORD(priority_words), .level = 4},
    [CORE_TOPIC_COORDINATOR_BYTES] = {{NULL, "quorate.coordinator.bytes"},
                                      LONG(64 << 20, 64 << 20),
                                      .level = 4},
};
_Static_assert(CORE_TOPIC_SETTINGS < 64, "struct core_topic_config has a bit for each");

const struct core_topic_setting_info *core_topic_setting_info(enum core_topic_setting s)
{
    assert(s < CORE_TOPIC_SETTINGS);
    return &settings[s];
}

bool core_topic_value_needs_level_4(enum core_topic_setting s, i64 value)
{
    switch (s) {
    case CORE_TOPIC_RETENTION_BYTES: return value < -1;
    case CORE_TOPIC_MAX_MESSAGE_BYTES: return value > CORE_TOPIC_BATCH_BYTES_MAX;
    case CORE_TOPIC_MIN_INSYNC_REPLICAS: return value > CORE_VOTERS_MAX / 2 + 1;
    case CORE_TOPIC_COMPRESSION_TYPE:
    case CORE_TOPIC_UNCLEAN_ELECTION:
    case CORE_TOPIC_LEADER_THROTTLED_REPLICAS:
    case CORE_TOPIC_FOLLOWER_THROTTLED_REPLICAS: return value != 0;
    default: return false;
    }
}

enum core_topic_setting core_topic_setting_named(enum core_topic_scope scope, str name)
{
    u32 s = 0;

    for (; s < CORE_TOPIC_SETTINGS; s++)
        if (settings[s].names[scope] && str_equal(name, str_of(settings[s].names[scope]))) break;
    return s;
}

i64 core_topic_setting(const struct core *c, const struct core_keyspace *k,
                       enum core_topic_setting s)
{
    const struct core_topic_config *defaults = &c->cluster.topic_defaults;

    if (k && core_topic_config_has(&k->topic_config, s)) return k->topic_config.values[s];
    i64 value = core_topic_config_has(defaults, s) ? defaults->values[s] : settings[s].normal;
    if (k && s == CORE_TOPIC_MIN_INSYNC_REPLICAS) /* as in Kafka, it never exceeds the replicas */
        return (i64)u64_min((u64)value, k->settings[CORE_REPLICAS]);
    return value;
}

/* ---- text ---- */

static str trim(str text)
{
    while (text.len && text.at[0] <= ' ') text = str_from(text.at + 1, text.len - 1);
    while (text.len && text.at[text.len - 1] <= ' ') text.len--;
    return text;
}

/* As in Java, a number may have a plus sign and leading zeros. */
static bool parse_number(str text, i64 *out)
{
    char digits[64], *end;

    if (!text.len || text.len >= sizeof digits) return false;
    snprintf(digits, sizeof digits, "%.*s", STR_ARG(text));
    errno = 0;
    *out = strtoll(digits, &end, 10);
    return !errno && end == digits + text.len;
}

static bool parse_word(const char *const *words, str text, i64 *out)
{
    for (i64 i = 0; words[i]; i++) {
        if (!str_equal_word(text, str_of(words[i]))) continue;
        *out = i;
        return true;
    }
    return false;
}

/* PARTITION:BROKER. No broker has a throttle rate, so any list of replicas is stored as "*". */
static bool is_replica(str text)
{
    const u8 *colon = memchr(text.at, ':', text.len);
    size_t len = colon ? (size_t)(colon - text.at) : 0;
    i64 partition, broker;

    return colon && str_to_i64(str_from(text.at, len), &partition) && partition >= 0 &&
           str_to_i64(str_from(colon + 1, text.len - len - 1), &broker) && broker >= 0;
}

static bool parse_list(const char *const *words, str text, i64 *out)
{
    *out = 0;
    while (text.len) {
        const u8 *comma = memchr(text.at, ',', text.len);
        size_t len = comma ? (size_t)(comma - text.at) : text.len, skip = comma ? len + 1 : len;
        str item = trim(str_from(text.at, len));
        i64 word = 0;
        text = str_from(text.at + skip, text.len - skip);
        if (!item.len && words == replica_words) continue;
        if (!parse_word(words, item, &word) && !(words == replica_words && is_replica(item)))
            return false;
        *out |= (i64)1 << word;
    }
    return true;
}

static bool parse_ratio(str text, i64 *out)
{
    char digits[64], *end;

    if (!text.len || text.len >= sizeof digits) return false;
    snprintf(digits, sizeof digits, "%.*s", STR_ARG(text));
    double ratio = strtod(digits, &end);
    if (end > digits && *end && strchr("dDfF", *end)) end++; /* Java's type suffix */
    if (end != digits + text.len || !(ratio >= 0 && ratio <= 1)) return false;
    *out = (i64)(ratio * MILLION + 0.5);
    return true;
}

static bool parse(const struct core_topic_setting_info *info, str text, i64 *out)
{
    if (info->type == CORE_TYPE_RATIO) return parse_ratio(text, out);
    if (info->type == CORE_TYPE_LIST) return parse_list(info->words, text, out);
    return info->words ? parse_word(info->words, text, out) : parse_number(text, out);
}

static void describe(enum core_topic_setting s, struct buf *out)
{
    const struct core_topic_setting_info *info = &settings[s];

    if (info->least == info->most) {
        core_topic_setting_print(s, info->least, out);
    } else if (info->type == CORE_TYPE_RATIO) {
        buf_append_text(out, "a number from 0 to 1");
    } else if (info->words == replica_words) {
        buf_append_text(out, "* or a list of PARTITION:BROKER");
    } else if (info->words) {
        buf_append_text(out, info->words[0]);
        for (u32 i = 1; info->words[i]; i++)
            buf_printf(out, "%s%s", info->words[i + 1] ? ", " : " or ", info->words[i]);
        if (info->type == CORE_TYPE_LIST) buf_append_text(out, ", or both with a comma");
    } else if (info->least == INT64_MIN) {
        buf_append_text(out, "a whole number");
    } else if (info->most == INT64_MAX) {
        buf_printf(out, "a whole number of at least %lld", (long long)info->least);
    } else {
        buf_printf(out, "a whole number from %lld to %lld", (long long)info->least,
                   (long long)info->most);
    }
    if (info->limit) buf_printf(out, ", because %s", info->limit);
}

bool core_topic_setting_parse(enum core_topic_scope scope, enum core_topic_setting s, str text,
                              i64 *out, struct buf *reason)
{
    const struct core_topic_setting_info *info = core_topic_setting_info(s);
    i64 value;

    if (parse(info, trim(text), &value) && value >= info->least && value <= info->most) {
        *out = value;
        return true;
    }
    buf_printf(reason, "%s must be ", info->names[scope]);
    describe(s, reason);
    return false;
}

static void print_ratio(i64 ppm, struct buf *out)
{
    int digits = 6;
    i64 fraction = ppm % MILLION;

    for (; digits > 1 && fraction % 10 == 0; digits--) fraction /= 10;
    buf_printf(out, "%lld.%0*lld", (long long)(ppm / MILLION), digits, (long long)fraction);
}

/* The last word first, which gives the usual "compact,delete". */
static void print_list(const char *const *words, i64 bits, struct buf *out)
{
    for (u32 i = 62; bits; i--) {
        if (!(bits >> i)) continue;
        bits -= (i64)1 << i;
        buf_printf(out, "%s%s", words[i], bits ? "," : "");
    }
}

void core_topic_setting_print(enum core_topic_setting s, i64 value, struct buf *out)
{
    const struct core_topic_setting_info *info = core_topic_setting_info(s);

    assert(value >= info->least && value <= info->most);
    if (info->type == CORE_TYPE_RATIO)
        print_ratio(value, out);
    else if (info->type == CORE_TYPE_LIST)
        print_list(info->words, value, out);
    else if (info->words)
        buf_append_text(out, info->words[value]);
    else
        buf_printf(out, "%lld", (long long)value);
}

/* ---- bytes: is_set:u64 | value:i64 for each bit, lowest first ---- */

void core_topic_config_encode(const struct core_topic_config *config, struct buf *out)
{
    buf_append_u64(out, config->is_set);
    for (u32 s = 0; s < CORE_TOPIC_SETTINGS; s++)
        if (core_topic_config_has(config, s)) buf_append_u64(out, (u64)config->values[s]);
}

bool core_topic_config_decode(struct reader *r, struct core_topic_config *out)
{
    *out = (struct core_topic_config){.is_set = reader_u64(r)};
    if (out->is_set >> CORE_TOPIC_SETTINGS) return false;
    for (u32 s = 0; s < CORE_TOPIC_SETTINGS; s++) {
        if (!core_topic_config_has(out, s)) continue;
        out->values[s] = (i64)reader_u64(r);
        if (out->values[s] < settings[s].least || out->values[s] > settings[s].most) r->bad = true;
    }
    return true;
}
