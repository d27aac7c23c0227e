/* See selection.h. */
#include "frontend/kafka/admin/selection.h"

#include "frontend/kafka/listed.h"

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
            kafka_copy_str(&call->arena, kafka_listed_name(topic)), indexes, false};
    }
    return all;
}

struct cursor {
    struct kafka_selection selection;
    kafka_selected_fn each;
    u32 topic, next;
};

static void visit_next(struct kafka_call *call, void *context, u32 number)
{
    struct cursor *at = context;

    (void)number;
    for (; at->next == at->selection.at[at->topic].indexes.count; at->next = 0) at->topic++;
    struct kafka_selected_topic *t = &at->selection.at[at->topic];
    const struct core_keyspace *k = kafka_listed_named(kafka_map(call->frontend), t->name);
    i32 index = t->indexes.at[at->next++];
    at->each(call, (struct kafka_selected_partition){t, at->topic, index,
                                                     k ? core_topic_partition(k, index) : NULL});
}

void kafka_for_each_selected(struct kafka_call *call, struct kafka_selection selection,
                             kafka_selected_fn each)
{
    struct cursor *at = kafka_alloc(call, 1, sizeof *at);
    u32 count = 0;

    *at = (struct cursor){.selection = selection, .each = each};
    for (u32 i = 0; i < selection.count; i++) count += selection.at[i].indexes.count;
    kafka_for_each_small(call, count, visit_next, at);
}
