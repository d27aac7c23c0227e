/* WriteTxnMarkers, with which an operator aborts a transaction in one partition. Brokers do not use
 * this API, so it commits nothing. */
#include "frontend/kafka/audit.h"
#include "frontend/kafka/records/records_internal.h"
#include "frontend/kafka/transactions/transactions_internal.h"

struct target {
    struct kafka_writable_txn_marker_partition_result *result;
    str subject; /* for the audit log */
};

static void on_marked(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct target *target = context;
    struct topic_reply said;

    target->result->error_code = kafka_decode_topic_reply(reply, &said);
    kafka_audit(call, target->subject, target->result->error_code);
}

static void abort_in_topic(struct kafka_call *call, const struct kafka_writable_txn_marker *marker,
                           const struct kafka_writable_txn_marker_topic *in,
                           enum kafka_error refusal,
                           struct kafka_writable_txn_marker_topic_result *out)
{
    struct kafka_topic topic = refusal ? (struct kafka_topic){.error = refusal}
                                       : kafka_topic_named(call, KAFKA_OP_DESCRIBE, in->name);
    struct topic_request write = {TOPIC_MARKER, .marker = {.producer_id = (u64)marker->producer_id,
                                                           .epoch = (u16)marker->producer_epoch}};
    u32 *writes = call->state;

    out->name = in->name;
    out->partitions = KAFKA_NEW_ARRAY(&call->arena, writable_txn_marker_partition_result,
                                      in->partition_indexes.count);
    for (u32 i = 0; i < in->partition_indexes.count; i++) {
        struct kafka_writable_txn_marker_partition_result *result = &out->partitions.at[i];
        const struct core_part *p;

        result->partition_index = in->partition_indexes.at[i];
        result->error_code = kafka_find_partition(call, topic, result->partition_index,
                                                  KAFKA_ANY_EPOCH, &p);
        if (!result->error_code && ++*writes > CORE_PARTS_MAX)
            result->error_code = KAFKA_INVALID_REQUEST;
        if (result->error_code) continue;
        struct target *target = kafka_alloc(call, 1, sizeof *target);
        *target = (struct target){result, kafka_printf(&call->arena, "%.*s-%d", STR_ARG(in->name),
                                                       result->partition_index)};
        kafka_write(call, p->id, kafka_topic_body(call, &write), on_marked, target);
    }
}

void kafka_handle_write_markers(struct kafka_call *call)
{
    const struct kafka_write_txn_markers_request *r = call->request;
    struct kafka_write_txn_markers_response *response = call->response;
    bool is_allowed = kafka_authorize_cluster(call, KAFKA_OP_ALTER);

    response->markers = KAFKA_NEW_ARRAY(&call->arena, writable_txn_marker_result, r->markers.count);
    for (u32 m = 0; m < r->markers.count; m++) {
        const struct kafka_writable_txn_marker *in = &r->markers.at[m];
        struct kafka_writable_txn_marker_result *out = &response->markers.at[m];
        enum kafka_error refusal = in->transaction_result ? KAFKA_INVALID_REQUEST : KAFKA_NONE;

        if (!is_allowed) refusal = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
        out->producer_id = in->producer_id;
        out->topics = KAFKA_NEW_ARRAY(&call->arena, writable_txn_marker_topic_result,
                                      in->topics.count);
        for (u32 t = 0; t < in->topics.count; t++)
            abort_in_topic(call, in, &in->topics.at[t], refusal, &out->topics.at[t]);
    }
    kafka_then(call, kafka_respond);
}
