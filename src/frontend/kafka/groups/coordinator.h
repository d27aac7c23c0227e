/* The way to the coordinator, for the handlers of groups and of transactions. */
#pragma once

#include "frontend/kafka/authorize.h"
#include "frontend/kafka/call.h"
#include "model/coordinator/reply.h"
#include "model/coordinator/request.h"
#include "model/core/topics.h"

static inline i64 kafka_group_setting(struct kafka_call *call, enum core_topic_setting s)
{
    return core_topic_setting(kafka_map(call->frontend), NULL, s);
}

static inline u64 kafka_group_map_epoch(struct kafka_call *call)
{
    const struct core *map = kafka_map(call->frontend);

    return map ? core_cluster(map)->epoch : 0;
}

/* ---- requests.c: requests to the coordinator's state machine ---- */

enum kafka_group_access { KAFKA_GROUP_READ, KAFKA_GROUP_WRITE };

/* Starts a step to the partition of request->group. After an error no step has started. */
MUST_USE enum kafka_error kafka_group_submit(struct kafka_call *call,
                                             enum kafka_group_access access,
                                             const struct coordinator_request *request,
                                             kafka_reply_fn done, void *context);

struct kafka_group_answer {
    /* KAFKA_NONE also if the reply's status says what to do next. */
    enum kafka_error error;
    str message;                    /* null without an error */
    struct coordinator_reply reply; /* zeroed if none has come; borrowed for the callback */
};
/* Also wakes the calls that wait for a change of `group`, if the reply reports one. */
struct kafka_group_answer kafka_group_answer_of(struct kafka_call *call, str group,
                                                const struct kafka_reply *reply);
/* For logs. A group's id is any text, so it could imitate the words after it. */
str kafka_group_quoted(struct kafka_call *call, str id);
enum kafka_error kafka_group_error_of(enum coordinator_status status);

/* A request that names many groups works on a few at a time. This is the call's state, or the first
 * member of it. */
struct kafka_group_batch {
    u32 next, count;
    size_t response_bytes;
    bool (*start)(struct kafka_call *call, u32 index); /* false: it has started no step */
    kafka_call_fn finish;
};
void kafka_group_each(struct kafka_call *call, u32 count, bool (*start)(struct kafka_call *, u32),
                      kafka_call_fn finish);
/* Counts bytes that the response of such a request will hold. An error: they are too many. */
enum kafka_error kafka_group_reserve(struct kafka_call *call, size_t bytes);

/* ---- sets.c ---- */

/* Removes the partitions of the first topic from a set that is not empty. */
struct kafka_i32_array kafka_set_take_topic(struct kafka_call *call, str *set,
                                            struct kafka_uuid *topic);
u32 kafka_set_count_topics(str set);
struct coordinator_partition kafka_partition_key(const struct core_keyspace *topic, i32 index);

/* ---- offset_commit.c ---- */

/* The state of a call that collects one entry from its partitions over several iterations, or the
 * first member of it. */
struct kafka_collection {
    struct buf bytes;
    enum kafka_error error; /* of the whole request */
};
void kafka_release_collection(struct kafka_call *call);
void kafka_sort_collection(struct kafka_call *call); /* into a set; for kafka_offload */

/* The topic of a request about offsets: by its id if there is one, or by name. NULL: see *error. */
const struct core_keyspace *kafka_find_offset_topic(struct kafka_call *call,
                                                    enum kafka_operation op, str name,
                                                    const struct kafka_uuid *id,
                                                    enum kafka_error *error);
/* Appends the record of an offset that a client commits, unless it is refused. */
enum kafka_error kafka_add_offset(const struct core_keyspace *topic, i32 index,
                                  struct coordinator_offset offset, struct buf *records);
u64 kafka_offset_retention_ms(struct kafka_call *call);
