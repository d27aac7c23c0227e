/* The APIs that send one small request to each partition's leader: ListOffsets,
 * OffsetForLeaderEpoch, DeleteRecords and DescribeProducers. The reads are linearizable, so an end
 * offset is never below one that was acknowledged before. */
#include "base/mutant.h"
#include "frontend/kafka/audit.h"
#include "frontend/kafka/listed.h"
#include "frontend/kafka/records/records_internal.h"
#include "wire/kafka/messages/admin.h"

static void read_at_leader(struct kafka_call *call, const struct core_part *p,
                           const struct topic_request *request, kafka_reply_fn done, void *result)
{
    kafka_read(call, p->id,
               MUTANT(kafka_offsets_from_deposed_leader) ? KAFKA_LOCAL_READ : KAFKA_LEASE_READ,
               kafka_topic_body(call, request), done, result);
}

/* ---- ListOffsets ---- */

/* Each special timestamp came with a version. */
static bool is_known_timestamp(i64 timestamp, i32 version)
{
    static const i32 since[] = {[-TOPIC_MAX_TIMESTAMP] = 7,
                                [-TOPIC_EARLIEST_LOCAL] = 8,
                                [5] = 9,   /* the latest offset in tiered storage */
                                [6] = 11}; /* the earliest one that is not there yet */

    return timestamp >= 0 || (timestamp > -(i64)ARRAY_LEN(since) && version >= since[-timestamp]);
}

static void on_offset(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct kafka_list_offsets_partition_response *result = context;
    struct topic_reply found;

    (void)call;
    result->error_code = (i16)kafka_decode_topic_reply(reply, &found);
    if (result->error_code) return;
    result->offset = found.position.offset;
    result->timestamp = found.position.timestamp;
    result->leader_epoch = found.position.leader_epoch;
}

/* Tools ask about every listed topic, and some give up at the first error. */
static enum kafka_error find_internal_partition(struct kafka_call *call, i32 index)
{
    return core_topic_partition(core_coordinator(kafka_map(call->frontend)), index)
               ? KAFKA_NONE
               : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

static void list_internal_offset(struct kafka_call *call, i64 timestamp,
                                 struct kafka_list_offsets_partition_response *result)
{
    bool is_edge = timestamp == TOPIC_EARLIEST || timestamp == TOPIC_LATEST;

    result->error_code = (i16)find_internal_partition(call, result->partition_index);
    result->offset = !result->error_code && is_edge ? 0 : -1;
    result->timestamp = result->leader_epoch = -1;
}

static void list_offsets(struct kafka_call *call, void *context, struct kafka_slice *at)
{
    const struct kafka_list_offsets_request *request = call->request;
    const struct kafka_list_offsets_response *response = context;
    const struct kafka_list_offsets_topic *asked = &request->topics.at[at->outer];
    struct kafka_list_offsets_topic_response *out = &response->topics.at[at->outer];
    struct kafka_topic topic = kafka_topic_of_slice(call, KAFKA_OP_DESCRIBE, asked->name, at);

    if (!at->inner)
        *out = (struct kafka_list_offsets_topic_response){
            asked->name, KAFKA_NEW_ARRAY(&call->arena, list_offsets_partition_response,
                                         asked->partitions.count)};
    for (u32 i; kafka_slice_next(at, asked->partitions.count, &i);) {
        const struct kafka_list_offsets_partition *one = &asked->partitions.at[i];
        struct kafka_list_offsets_partition_response *result = &out->partitions.at[i];
        struct topic_request read = {
            .kind = TOPIC_LIST_OFFSET,
            .list_offset = {one->timestamp, request->isolation_level == KAFKA_READ_COMMITTED}};
        const struct core_part *p;

        result->partition_index = one->partition_index;
        if (topic.is_internal) {
            list_internal_offset(call, one->timestamp, result);
            continue;
        }
        result->error_code = (i16)kafka_find_led_partition(call, topic, one->partition_index,
                                                           one->current_leader_epoch, &p);
        if (topic.error != KAFKA_TOPIC_AUTHORIZATION_FAILED &&
            !is_known_timestamp(one->timestamp, call->version))
            result->error_code = KAFKA_UNSUPPORTED_VERSION;
        if (!result->error_code) read_at_leader(call, p, &read, on_offset, result);
    }
}

void kafka_handle_list_offsets(struct kafka_call *call)
{
    const struct kafka_list_offsets_request *request = call->request;
    struct kafka_list_offsets_response *response = call->response;

    if (request->timeout_ms > 0) kafka_set_timeout(call, request->timeout_ms);
    response->topics = KAFKA_UNINIT_ARRAY(call, list_offsets_topic_response, request->topics.count);
    kafka_for_each_nested(call, request->topics.count, list_offsets, response);
    kafka_then(call, kafka_respond_owned);
}

/* ---- OffsetForLeaderEpoch ---- */

static void on_epoch_end(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct kafka_offset_for_leader_epoch_end_offset *result = context;
    struct topic_reply found;

    (void)call;
    result->error_code = (i16)kafka_decode_topic_reply(reply, &found);
    if (result->error_code) return;
    result->end_offset = found.position.offset;
    result->leader_epoch = found.position.leader_epoch;
}

static void find_epoch_ends(struct kafka_call *call, void *context, struct kafka_slice *at)
{
    const struct kafka_offset_for_leader_epoch_request *request = call->request;
    const struct kafka_offset_for_leader_epoch_response *response = context;
    const struct kafka_offset_for_leader_topic *asked = &request->topics.at[at->outer];
    struct kafka_offset_for_leader_topic_result *out = &response->topics.at[at->outer];
    struct kafka_topic topic = kafka_topic_of_slice(call, KAFKA_OP_DESCRIBE, asked->topic, at);

    if (!at->inner)
        *out = (struct kafka_offset_for_leader_topic_result){
            asked->topic, KAFKA_NEW_ARRAY(&call->arena, offset_for_leader_epoch_end_offset,
                                          asked->partitions.count)};
    for (u32 i; kafka_slice_next(at, asked->partitions.count, &i);) {
        const struct kafka_offset_for_leader_partition *one = &asked->partitions.at[i];
        struct kafka_offset_for_leader_epoch_end_offset *result = &out->partitions.at[i];
        struct topic_request read = {TOPIC_EPOCH_END, .leader_epoch = one->leader_epoch};
        const struct core_part *p;

        result->partition = one->partition;
        if (topic.is_internal) {
            result->error_code = (i16)find_internal_partition(call, one->partition);
            if (result->error_code || one->leader_epoch < 0) continue;
            result->leader_epoch = one->leader_epoch;
            result->end_offset = 0;
            continue;
        }
        result->error_code = (i16)kafka_find_led_partition(call, topic, one->partition,
                                                           one->current_leader_epoch, &p);
        if (!result->error_code && one->leader_epoch >= 0)
            read_at_leader(call, p, &read, on_epoch_end, result);
    }
}

void kafka_handle_offset_for_leader_epoch(struct kafka_call *call)
{
    const struct kafka_offset_for_leader_epoch_request *request = call->request;
    struct kafka_offset_for_leader_epoch_response *response = call->response;

    response->topics = KAFKA_UNINIT_ARRAY(call, offset_for_leader_topic_result,
                                          request->topics.count);
    kafka_for_each_nested(call, request->topics.count, find_epoch_ends, response);
    kafka_then(call, kafka_respond_owned);
}

/* ---- DeleteRecords ---- */

static void on_deleted(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct kafka_delete_records_partition_result *result = context;
    struct topic_reply deleted;

    (void)call;
    result->error_code = (i16)kafka_decode_topic_reply(reply, &deleted);
    if (!result->error_code) result->low_watermark = (i64)deleted.offsets.start;
}

static enum kafka_error check_deletion(struct kafka_call *call, const struct core_keyspace *k,
                                       i64 offset)
{
    i64 policy = core_topic_setting(kafka_map(call->frontend), k, CORE_TOPIC_CLEANUP_POLICY);

    if (policy == CORE_CLEANUP_COMPACT) return KAFKA_POLICY_VIOLATION;
    return offset < TOPIC_LATEST ? KAFKA_OFFSET_OUT_OF_RANGE : KAFKA_NONE;
}

static void delete_records(struct kafka_call *call, void *context, struct kafka_slice *at)
{
    const struct kafka_delete_records_request *request = call->request;
    const struct kafka_delete_records_response *response = context;
    const struct kafka_delete_records_topic *asked = &request->topics.at[at->outer];
    struct kafka_delete_records_topic_result *out = &response->topics.at[at->outer];
    struct kafka_topic topic = kafka_topic_of_slice(call, KAFKA_OP_DELETE, asked->name, at);

    if (!at->inner)
        *out = (struct kafka_delete_records_topic_result){
            asked->name, KAFKA_NEW_ARRAY(&call->arena, delete_records_partition_result,
                                         asked->partitions.count)};
    for (u32 i; kafka_slice_next(at, asked->partitions.count, &i);) {
        const struct kafka_delete_records_partition *one = &asked->partitions.at[i];
        struct kafka_delete_records_partition_result *result = &out->partitions.at[i];
        u64 before = one->offset == TOPIC_LATEST ? TOPIC_END_OFFSET : (u64)one->offset;
        struct topic_request write = {TOPIC_DELETE_RECORDS, .delete_before = before};
        const struct core_part *p;
        enum kafka_error error = kafka_find_led_partition(call, topic, one->partition_index,
                                                          KAFKA_ANY_EPOCH, &p);

        if (topic.is_internal && !(error = find_internal_partition(call, one->partition_index)))
            error = KAFKA_POLICY_VIOLATION; /* as for any compacted topic */
        if (!error) error = check_deletion(call, topic.keyspace, one->offset);
        result->partition_index = one->partition_index;
        result->low_watermark = -1;
        result->error_code = (i16)error;
        if (!error) kafka_write(call, p->id, kafka_topic_body(call, &write), on_deleted, result);
    }
}

static void audit_topic(struct kafka_call *call, void *context, struct kafka_slice *at)
{
    const struct kafka_delete_records_response *response = context;
    const struct kafka_delete_records_topic_result *topic = &response->topics.at[at->outer];

    for (u32 i; kafka_slice_next(at, topic->partitions.count, &i);) {
        const struct kafka_delete_records_partition_result *result = &topic->partitions.at[i];
        if (result->error_code && result->error_code != KAFKA_REQUEST_TIMED_OUT) continue;
        kafka_audit(call,
                    kafka_printf(&call->arena, "%.*s partition %d", STR_ARG(topic->name),
                                 result->partition_index),
                    result->error_code);
    }
}

static void audit_and_respond(struct kafka_call *call)
{
    struct kafka_delete_records_response *response = call->response;

    kafka_for_each_nested(call, response->topics.count, audit_topic, response);
    kafka_then(call, kafka_respond_owned);
}

void kafka_handle_delete_records(struct kafka_call *call)
{
    const struct kafka_delete_records_request *request = call->request;
    struct kafka_delete_records_response *response = call->response;

    kafka_set_timeout(call, request->timeout_ms);
    response->topics = KAFKA_UNINIT_ARRAY(call, delete_records_topic_result, request->topics.count);
    kafka_for_each_nested(call, request->topics.count, delete_records, response);
    kafka_then(call, audit_and_respond);
}

/* ---- DescribeProducers ---- */

#define PRODUCERS_MAX 100000 /* in one response */

static void on_producers(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct kafka_partition_response *result = context;
    struct topic_producer_info info;
    struct topic_reply found;
    u32 *total = call->state, count = 0;

    result->error_code = (i16)kafka_decode_topic_reply(reply, &found);
    if (result->error_code) return;
    for (struct reader r = found.producers; topic_producer_info_next(&r, &info);) count++;
    if (count > PRODUCERS_MAX - *total) {
        result->error_code = KAFKA_INVALID_REQUEST;
        result->error_message = STR("The response is too large. Ask for fewer partitions at once.");
        return;
    }
    *total += count;
    result->active_producers = KAFKA_NEW_ARRAY(&call->arena, producer_state, count);
    for (u32 i = 0; topic_producer_info_next(&found.producers, &info); i++)
        result->active_producers.at[i] = (struct kafka_producer_state){
            .producer_id = info.id,
            .producer_epoch = info.epoch,
            .last_sequence = info.last_sequence,
            .last_timestamp = info.last_timestamp,
            .coordinator_epoch = -1,
            .current_txn_start_offset = info.open_from};
}

/* A tool may ask any replica. Every node answers, with the leader's table. */
static void describe_producers(struct kafka_call *call, void *context, struct kafka_slice *at)
{
    const struct kafka_describe_producers_request *request = call->request;
    const struct kafka_describe_producers_response *response = context;
    const struct kafka_describe_producers_topic_request *asked = &request->topics.at[at->outer];
    struct kafka_topic_response *out = &response->topics.at[at->outer];
    struct kafka_topic topic = kafka_topic_of_slice(call, KAFKA_OP_READ, asked->name, at);
    const struct topic_request read = {.kind = TOPIC_PRODUCERS};

    if (!at->inner)
        *out = (struct kafka_topic_response){
            asked->name,
            KAFKA_NEW_ARRAY(&call->arena, partition_response, asked->partition_indexes.count)};
    for (u32 i; kafka_slice_next(at, asked->partition_indexes.count, &i);) {
        struct kafka_partition_response *result = &out->partitions.at[i];
        const struct core_part *p;

        result->partition_index = asked->partition_indexes.at[i];
        if (topic.is_internal) {
            result->error_code = (i16)find_internal_partition(call, result->partition_index);
            continue;
        }
        result->error_code = (i16)kafka_find_partition(call, topic, result->partition_index,
                                                       KAFKA_ANY_EPOCH, &p);
        if (!result->error_code) read_at_leader(call, p, &read, on_producers, result);
    }
}

void kafka_handle_describe_producers(struct kafka_call *call)
{
    const struct kafka_describe_producers_request *request = call->request;
    struct kafka_describe_producers_response *response = call->response;

    response->topics = KAFKA_UNINIT_ARRAY(call, topic_response, request->topics.count);
    kafka_for_each_nested(call, request->topics.count, describe_producers, response);
    kafka_then(call, kafka_respond_owned);
}
