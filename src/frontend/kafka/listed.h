/* The topics that Metadata lists: those of the cluster map, and __consumer_offsets.
 *
 * Clients and tools expect that internal topic once a group exists. It stands for the coordinator's
 * keyspace, and has its partitions, leaders and replicas. Its settings are fixed, and consumers find
 * it empty. A request that would write, grow or delete it gets KAFKA_INVALID_TOPIC_EXCEPTION.
 *
 * Results are borrowed from the map, and NULL if there is no such topic. */
#pragma once

#include "model/core/topics.h"
#include "wire/kafka/types.h"

#define KAFKA_INTERNAL_TOPIC_REFUSAL                                                               \
    CORE_OFFSETS_TOPIC " only shows the partitions of the group coordinator: it has no records, "  \
                       "and cannot be changed"

const struct core_keyspace *kafka_listed_named(const struct core *map, str name);
const struct core_keyspace *kafka_listed_with_id(const struct core *map, const u8 id[16]);
/* *at is 0 at first. */
const struct core_keyspace *kafka_listed_next(const struct core *map, u32 *at);

static inline bool kafka_listed_is_internal(const struct core_keyspace *k)
{
    return k && !core_is_topic(k);
}

/* `k`, or for the internal topic a copy in `scratch` that has its fixed settings. */
const struct core_keyspace *kafka_listed_with_settings(const struct core_keyspace *k,
                                                       struct core_keyspace *scratch);

str kafka_listed_name(const struct core_keyspace *k);
struct kafka_uuid kafka_listed_id(const struct core_keyspace *k);
