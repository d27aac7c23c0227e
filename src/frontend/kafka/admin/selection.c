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

struct visit {
    struct kafka_selection selection;
    kafka_selected_fn each;
};

static void visit_topic(struct kafka_call *call, void *context, struct kafka_slice *at)
{
    const struct visit *v = context;
    struct kafka_selected_topic *t = &v->selection.at[at->outer];
    const struct core_keyspace *k = kafka_listed_named(kafka_map(call->frontend), t->name);

    for (u32 i; kafka_slice_next(at, t->indexes.count, &i);) {
        i32 index = t->indexes.at[i];
        v->each(call, (struct kafka_selected_partition){t, at->outer, index,
                                                        k ? core_topic_partition(k, index) : NULL});
    }
}

void kafka_for_each_selected(struct kafka_call *call, struct kafka_selection selection,
                             kafka_selected_fn each)
{
    struct visit *v = kafka_alloc(call, 1, sizeof *v);

    *v = (struct visit){selection, each};
    kafka_for_each_nested(call, selection.count, visit_topic, v);
}
