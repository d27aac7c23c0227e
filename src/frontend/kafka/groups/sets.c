/* The coordinator's sets of partitions, topic by topic as Kafka's messages have them. */
#include "frontend/kafka/groups/groups_internal.h"
#include "frontend/kafka/listed.h"

static bool begins_topic(str set, u32 index)
{
    return !index || !mem_equal(coordinator_set_at(set, index - 1)->topic,
                                coordinator_set_at(set, index)->topic, sizeof(struct kafka_uuid));
}

u32 kafka_set_count_topics(str set)
{
    u32 topics = 0;

    for (u32 i = 0; i < coordinator_set_count(set); i++) topics += begins_topic(set, i);
    return topics;
}

struct kafka_i32_array kafka_set_take_topic(struct kafka_call *call, str *set,
                                            struct kafka_uuid *topic)
{
    u32 count = 1;

    while (count < coordinator_set_count(*set) && !begins_topic(*set, count)) count++;
    struct kafka_i32_array partitions = kafka_new_i32_array(&call->arena, count);
    for (u32 i = 0; i < count; i++)
        partitions.at[i] = (i32)get_u32be(coordinator_set_at(*set, i)->index);
    mem_copy(topic->bytes, coordinator_set_at(*set, 0)->topic, sizeof topic->bytes);
    size_t bytes = count * sizeof(struct coordinator_partition);
    *set = str_from(set->at + bytes, set->len - bytes);
    return partitions;
}

struct coordinator_partition kafka_partition_key(const struct core_keyspace *topic, i32 index)
{
    return coordinator_partition_of(kafka_listed_id(topic).bytes, (u32)index);
}
