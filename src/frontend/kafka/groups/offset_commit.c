/* OffsetCommit. All acceptable partitions of a request are one entry, which the state machine fences. */
#include "frontend/kafka/groups/groups_internal.h"
#include "frontend/kafka/listed.h"

#define MEMBER_EPOCHS_SINCE 9
#define TOPIC_IDS_SINCE     10
#define MINUTE_MS           60000

void kafka_release_collection(struct kafka_call *call)
{
    struct kafka_collection *c = call->state;

    buf_done(&c->bytes);
}

void kafka_sort_collection(struct kafka_call *call)
{
    struct kafka_collection *c = call->state;

    coordinator_set_sort(&c->bytes);
}

const struct core_keyspace *kafka_find_offset_topic(struct kafka_call *call,
                                                    enum kafka_operation op, str name,
                                                    const struct kafka_uuid *id,
                                                    enum kafka_error *error)
{
    const struct core *map = kafka_map(call->frontend);
    const struct core_keyspace *k = id ? kafka_listed_with_id(map, id->bytes)
                                       : kafka_listed_named(map, name);

    if (id && !k)
        *error = KAFKA_UNKNOWN_TOPIC_ID;
    else if (!kafka_authorize(call, op, KAFKA_ON_TOPIC, k ? kafka_listed_name(k) : name))
        *error = KAFKA_TOPIC_AUTHORIZATION_FAILED;
    else
        *error = k ? KAFKA_NONE : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    return *error ? NULL : k;
}

const struct core_keyspace *kafka_offset_topic(struct kafka_call *call, enum kafka_operation op,
                                               str name, struct kafka_uuid id,
                                               enum kafka_error *error)
{
    return kafka_find_offset_topic(call, op, name, call->version >= TOPIC_IDS_SINCE ? &id : NULL,
                                   error);
}

enum kafka_error kafka_add_offset(const struct core_keyspace *topic, i32 index,
                                  struct coordinator_offset offset, struct buf *records)
{
    if (!core_topic_partition(topic, index)) return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (offset.metadata.len > COORDINATOR_METADATA_BYTES_MAX)
        return KAFKA_OFFSET_METADATA_TOO_LARGE;
    offset.partition = kafka_partition_key(topic, index);
    coordinator_offset_append(&offset, records);
    return KAFKA_NONE;
}

u64 kafka_offset_retention_ms(struct kafka_call *call)
{
    return (u64)kafka_group_setting(call, CORE_TOPIC_OFFSETS_RETENTION_MINUTES) * MINUTE_MS;
}

/* Gives the result to each partition that has no error of its own. */
static void end_commit(struct kafka_call *call, enum kafka_error error)
{
    struct kafka_offset_commit_response *response = call->response;

    if (error == KAFKA_GROUP_MAX_SIZE_REACHED || error == KAFKA_MESSAGE_TOO_LARGE)
        error = KAFKA_INVALID_COMMIT_OFFSET_SIZE;
    if (error == KAFKA_GROUP_ID_NOT_FOUND && call->version < MEMBER_EPOCHS_SINCE)
        error = KAFKA_ILLEGAL_GENERATION;
    for (u32 t = 0; t < response->topics.count; t++) {
        struct kafka_offset_commit_response_partition_array all = response->topics.at[t].partitions;
        for (u32 i = 0; i < all.count; i++)
            if (!all.at[i].error_code) all.at[i].error_code = error;
    }
    kafka_respond_owned(call);
}

static void on_committed(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    const struct kafka_offset_commit_request *r = call->request;

    (void)context;
    end_commit(call, kafka_group_answer_of(call, r->group_id, reply).error);
}

static void add_topic(struct kafka_call *call, void *context, struct kafka_slice *at)
{
    const struct kafka_offset_commit_request *r = call->request;
    const struct kafka_offset_commit_response *response = call->response;
    const struct kafka_offset_commit_request_topic *in = &r->topics.at[at->outer];
    struct kafka_offset_commit_response_topic *result = &response->topics.at[at->outer];
    struct kafka_collection *records = context;

    if (!at->inner) {
        at->error = records->error;
        *result = (struct kafka_offset_commit_response_topic){
            .name = in->name,
            .topic_id = in->topic_id,
            .partitions = KAFKA_NEW_ARRAY(&call->arena, offset_commit_response_partition,
                                          in->partitions.count)};
    }
    const struct core_keyspace *k = at->error ? NULL
                                              : kafka_offset_topic(call, KAFKA_OP_READ, in->name,
                                                                   in->topic_id, &at->error);
    for (u32 i; kafka_slice_next(at, in->partitions.count, &i);) {
        const struct kafka_offset_commit_request_partition *p = &in->partitions.at[i];
        struct kafka_offset_commit_response_partition *out = &result->partitions.at[i];
        out->partition_index = p->partition_index;
        struct coordinator_offset offset = {.offset = p->committed_offset,
                                            .leader_epoch = p->committed_leader_epoch,
                                            .metadata = p->committed_metadata};
        out->error_code = (i16)(k ? kafka_add_offset(k, p->partition_index, offset, &records->bytes)
                                  : at->error);
    }
}

static void commit(struct kafka_call *call)
{
    const struct kafka_offset_commit_request *r = call->request;
    struct kafka_collection *records = call->state;
    enum kafka_error error = records->error;
    struct coordinator_request request = {
        .kind = COORDINATOR_COMMIT,
        .group = r->group_id,
        .member = r->member_id,
        .instance = r->group_instance_id,
        .epoch = r->generation_id_or_member_epoch,
        .commit = {.offsets = buf_str(&records->bytes),
                   .retention_ms = r->retention_time_ms > 0 ? (u64)r->retention_time_ms
                                                            : kafka_offset_retention_ms(call),
                   .map_epoch = kafka_group_map_epoch(call),
                   .has_member_epochs = call->version >= MEMBER_EPOCHS_SINCE}};
    if (records->bytes.len)
        error = kafka_group_submit(call, KAFKA_GROUP_WRITE, &request, on_committed, NULL);
    if (error || !records->bytes.len) end_commit(call, error);
    buf_done(&records->bytes);
}

void kafka_handle_offset_commit(struct kafka_call *call)
{
    const struct kafka_offset_commit_request *r = call->request;
    struct kafka_offset_commit_response *response = call->response;
    struct kafka_collection *records = call->state;

    if (!kafka_authorize(call, KAFKA_OP_READ, KAFKA_ON_GROUP, r->group_id))
        records->error = KAFKA_GROUP_AUTHORIZATION_FAILED;
    response->topics = KAFKA_UNINIT_ARRAY(call, offset_commit_response_topic, r->topics.count);
    kafka_for_each_nested(call, r->topics.count, add_topic, records);
    kafka_then(call, commit);
}
