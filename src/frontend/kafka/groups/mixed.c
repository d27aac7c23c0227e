/* The subscription and the assignment of a classic member in a KIP-848 group. The member names
 * topics, where the coordinator has their ids (model/coordinator/mixed.c). */
#include "frontend/kafka/groups/groups_internal.h"
#include "frontend/kafka/listed.h"

bool kafka_groups_may_mix(struct kafka_call *call)
{
    const struct core *map = kafka_map(call->frontend);

    return map && core_cluster(map)->version >= 4;
}

static str owned_set(struct kafka_call *call, struct kafka_topic_partition_array named)
{
    struct kafka_consumer_group_heartbeat_topic_partitions_array owned = KAFKA_NEW_ARRAY(
        &call->arena, consumer_group_heartbeat_topic_partitions, named.count);

    for (u32 i = 0; i < named.count; i++) {
        const struct core_keyspace *k = kafka_listed_named(kafka_map(call->frontend),
                                                           named.at[i].topic);
        if (!k) continue;
        owned.at[i].topic_id = kafka_listed_id(k);
        owned.at[i].partitions = named.at[i].partitions;
    }
    return kafka_group_set_of(call, owned);
}

bool kafka_mixed_subscription(struct kafka_call *call, struct coordinator_heartbeat *out)
{
    const struct kafka_join_group_request *r = call->request;
    struct kafka_consumer_protocol_subscription subscription;
    u32 visible = 0;

    if (!str_equal(r->protocol_type, STR("consumer")) || !r->protocols.count ||
        str_equal(r->protocols.at[0].name, STR("stream")) ||
        kafka_decode_embedded(KAFKA_TYPE(consumer_protocol_subscription),
                              r->protocols.at[0].metadata, &call->arena, &subscription))
        return false;
    for (u32 i = 0; i < subscription.topics.count; i++)
        if (kafka_is_allowed(call, KAFKA_OP_DESCRIBE, KAFKA_ON_TOPIC, subscription.topics.at[i]))
            subscription.topics.at[visible++] = subscription.topics.at[i];
    subscription.topics.count = visible;
    out->topics = kafka_group_sorted_names(call, subscription.topics);
    out->owned = owned_set(call, subscription.owned_partitions);
    return true;
}

str kafka_mixed_assignment(struct kafka_call *call, str set)
{
    const struct core *map = kafka_map(call->frontend);
    u32 count = kafka_set_count_topics(set);
    struct kafka_topic_partition_array topics = {.at = kafka_alloc(call, count, sizeof *topics.at)};

    for (u32 i = 0; map && i < count; i++) {
        struct kafka_uuid id;
        struct kafka_i32_array partitions = kafka_set_take_topic(call, &set, &id);
        const struct core_keyspace *k = kafka_listed_with_id(map, id.bytes);
        if (k && kafka_is_allowed(call, KAFKA_OP_DESCRIBE, KAFKA_ON_TOPIC, kafka_listed_name(k)))
            topics.at[topics.count++] = (struct kafka_topic_partition){kafka_listed_name(k),
                                                                       partitions};
    }
    struct buf *bytes = kafka_body(call);
    kafka_encode_embedded(
        KAFKA_TYPE(consumer_protocol_assignment), 0,
        &(struct kafka_consumer_protocol_assignment){.assigned_partitions = topics}, bytes);
    return kafka_copy_str(&call->arena, buf_str(bytes));
}
