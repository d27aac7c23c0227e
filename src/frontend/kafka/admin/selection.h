/* The partitions that a request is about: those of a list of topics, or all if the list is null. */
#pragma once

#include "frontend/kafka/call.h"

struct kafka_selected_topic {
    str name;
    struct kafka_i32_array indexes; /* may name partitions that do not exist */
    bool has_result;                /* for the handler's use */
};

struct kafka_selection {
    struct kafka_selected_topic *at;
    u32 count;
};

struct kafka_selection kafka_select_all(struct kafka_call *call);

/* `list` is an array of a request, whose structs have these two fields. */
#define KAFKA_SELECT(call, list, name_field, indexes_field, out)                                   \
    do {                                                                                           \
        if (!(list).at) {                                                                          \
            *(out) = kafka_select_all(call);                                                       \
            break;                                                                                 \
        }                                                                                          \
        (out)->count = (list).count;                                                               \
        (out)->at = kafka_alloc(call, (list).count, sizeof *(out)->at);                            \
        for (u32 i_ = 0; i_ < (list).count; i_++)                                                  \
            (out)->at[i_] = (struct kafka_selected_topic){(list).at[i_].name_field,                \
                                                          (list).at[i_].indexes_field, false};     \
    } while (0)

struct kafka_selected_partition {
    struct kafka_selected_topic *topic;
    u32 topic_place; /* in the selection */
    i32 index;
    const struct core_part *part; /* NULL: it does not exist. Borrowed from the map */
};

/* kafka_for_each_nested over the partitions, in the order of the selection. */
typedef void (*kafka_selected_fn)(struct kafka_call *call, struct kafka_selected_partition p);
void kafka_for_each_selected(struct kafka_call *call, struct kafka_selection selection,
                             kafka_selected_fn each);
