/* See selection.h. */
#include "frontend/kafka/admin/selection.h"

#include "frontend/kafka/listed.h"

struct kafka_selected_topic kafka_select(struct kafka_call *call, str name,
                                         struct kafka_i32_array indexes)
{
    return (struct kafka_selected_topic){name, kafka_listed_named(kafka_map(call->frontend), name),
                                         indexes};
}

struct kafka_selection kafka_select_all(struct kafka_call *call)
{
    const struct core *map = kafka_map(call->frontend);
    const struct core_keyspace *topic;
    u32 most, at = 0;

    core_keyspaces(map, &most);
    struct kafka_selection all = {.at = kafka_alloc(call, most, sizeof *all.at)};
    while ((topic = kafka_listed_next(map, &at))) {
        struct kafka_i32_array indexes = kafka_new_i32_array(&call->arena, topic->part_count);
        for (u32 i = 0; i < indexes.count; i++) indexes.at[i] = (i32)i;
        all.at[all.count++] = (struct kafka_selected_topic){
            kafka_copy_str(&call->arena, kafka_listed_name(topic)), topic, indexes};
    }
    return all;
}

const struct core_part *kafka_selected_partition(const struct kafka_selected_topic *t, u32 i)
{
    return t->topic ? core_topic_partition(t->topic, t->indexes.at[i]) : NULL;
}
