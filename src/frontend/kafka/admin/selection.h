/* The partitions that a request is about: those of a list of topics, or all if the list is null. */
#pragma once

#include "frontend/kafka/call.h"

struct kafka_selected_topic {
    str name;
    const struct core_keyspace *topic; /* NULL: it does not exist. Borrowed from the map */
    struct kafka_i32_array indexes;    /* may name partitions that do not exist */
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
            (out)->at[i_] = kafka_select(call, (list).at[i_].name_field,                           \
                                         (list).at[i_].indexes_field);                             \
    } while (0)

struct kafka_selected_topic kafka_select(struct kafka_call *call, str name,
                                         struct kafka_i32_array indexes);

/* The partition with the `i`-th index of the selected topic. NULL: it does not exist. */
const struct core_part *kafka_selected_partition(const struct kafka_selected_topic *t, u32 i);
