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
                           const struct kafka_writable_txn_marker_topic *in, struct kafka_slice *at,
                           struct kafka_writable_txn_marker_topic_result *out)
{
    struct kafka_topic topic = kafka_topic_of_slice(call, KAFKA_OP_DESCRIBE, in->name, at);
    struct topic_request write = {TOPIC_MARKER, .marker = {.producer_id = (u64)marker->producer_id,
                                                           .epoch = (u16)marker->producer_epoch}};
    u32 *writes = call->state;

    if (!at->inner)
        *out = (struct kafka_writable_txn_marker_topic_result){
            in->name, KAFKA_NEW_ARRAY(&call->arena, writable_txn_marker_partition_result,
                                      in->partition_indexes.count)};
    for (u32 i; kafka_slice_next(at, in->partition_indexes.count, &i);) {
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

/* The outer list has an item for each marker, followed by one for each of its topics. */
struct progress {
    bool is_allowed;
    u32 marker, marker_item;
};

static void abort_next(struct kafka_call *call, void *context, struct kafka_slice *at)
{
    const struct kafka_write_txn_markers_request *r = call->request;
    const struct kafka_write_txn_markers_response *response = call->response;
    struct progress *p = context;

    if (at->outer - p->marker_item > r->markers.at[p->marker].topics.count) {
        p->marker++;
        p->marker_item = at->outer;
    }
    const struct kafka_writable_txn_marker *in = &r->markers.at[p->marker];
    struct kafka_writable_txn_marker_result *out = &response->markers.at[p->marker];
    if (at->outer == p->marker_item) {
        *out = (struct kafka_writable_txn_marker_result){
            in->producer_id,
            KAFKA_UNINIT_ARRAY(call, writable_txn_marker_topic_result, in->topics.count)};
        return;
    }
    if (in->transaction_result) at->error = KAFKA_INVALID_REQUEST;
    if (!p->is_allowed) at->error = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    u32 t = at->outer - p->marker_item - 1;
    abort_in_topic(call, in, &in->topics.at[t], at, &out->topics.at[t]);
}

void kafka_handle_write_markers(struct kafka_call *call)
{
    const struct kafka_write_txn_markers_request *r = call->request;
    struct kafka_write_txn_markers_response *response = call->response;
    struct progress *p = kafka_alloc(call, 1, sizeof *p);
    u32 items = r->markers.count;

    p->is_allowed = kafka_authorize_cluster(call, KAFKA_OP_ALTER);
    response->markers = KAFKA_UNINIT_ARRAY(call, writable_txn_marker_result, r->markers.count);
    for (u32 m = 0; m < r->markers.count; m++) items += r->markers.at[m].topics.count;
    kafka_for_each_nested(call, items, abort_next, p);
    kafka_then(call, kafka_respond_owned);
}
