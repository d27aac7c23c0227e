/* See listed.h. */
#include "frontend/kafka/listed.h"

/* The first bit of every id that the cluster generates is 0, so no topic has this one. */
static const struct kafka_uuid offsets_topic_id = {{0x80, [15] = 1}};

const struct core_keyspace *kafka_listed_named(const struct core *map, str name)
{
    return str_equal(name, STR(CORE_OFFSETS_TOPIC)) ? core_coordinator(map)
                                                    : core_topic_named(map, name);
}

const struct core_keyspace *kafka_listed_with_id(const struct core *map, const u8 id[16])
{
    return mem_equal(id, &offsets_topic_id, sizeof offsets_topic_id) ? core_coordinator(map)
                                                                     : core_topic_with_id(map, id);
}

const struct core_keyspace *kafka_listed_next(const struct core *map, u32 *at)
{
    u32 count;
    const struct core_keyspace *const *all = core_keyspaces(map, &count);

    while (*at < count) {
        const struct core_keyspace *k = all[(*at)++];
        if (core_keyspace_model(k)->is_kafka && !k->hidden) return k;
    }
    return NULL;
}

const struct core_keyspace *kafka_listed_with_settings(const struct core_keyspace *k,
                                                       struct core_keyspace *scratch)
{
    if (!kafka_listed_is_internal(k)) return k;
    *scratch = *k;
    core_topic_config_put(&scratch->topic_config, CORE_TOPIC_CLEANUP_POLICY, CORE_CLEANUP_COMPACT);
    core_topic_config_put(&scratch->topic_config, CORE_TOPIC_COMPRESSION_TYPE, 0);
    core_topic_config_put(&scratch->topic_config, CORE_TOPIC_MIN_INSYNC_REPLICAS,
                          (i64)(k->settings[CORE_REPLICAS] / 2 + 1));
    return scratch;
}

str kafka_listed_name(const struct core_keyspace *k)
{
    return core_is_topic(k) ? core_str(&k->name) : STR(CORE_OFFSETS_TOPIC);
}

struct kafka_uuid kafka_listed_id(const struct core_keyspace *k)
{
    struct kafka_uuid id = offsets_topic_id;

    if (core_is_topic(k)) mem_copy(id.bytes, k->topic_id.bytes, sizeof id.bytes);
    return id;
}
