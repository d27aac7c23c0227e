/* The KV service: its table of methods, Put, DeleteRange and Compact. */
#include "frontend/etcd/kv.h"

#include "frontend/etcd/frontend.h"
#include "frontend/etcd/permissions.h"

#define SWEEP_POLL_INTERVAL (20 * NANOS_MS)

void etcd_write_or_fail(struct etcd_call *call, enum etcd_error error, const struct buf *body,
                        etcd_reply_fn on_reply)
{
    if (error)
        etcd_call_fail(call, error);
    else if (etcd_may_request(call, buf_str(body)))
        etcd_call_write(call, buf_str(body), on_reply);
}

/* ---- Put and DeleteRange ---- */

static const ProtobufCMessage *build_written(struct mem_arena *arena, struct etcd_response *r)
{
    if (r->result.kind == MVCC_PUT) {
        Etcdserverpb__PutResponse *response = etcd_put_response(arena, &r->result);
        response->header = &r->header;
        return &response->base;
    }
    Etcdserverpb__DeleteRangeResponse *response = etcd_delete_response(arena, &r->result);
    response->header = &r->header;
    return &response->base;
}

static void on_written(struct etcd_call *call, struct mvcc_reply *reply)
{
    struct mvcc_result result;

    if (!mvcc_result_next(&reply->body, &result)) {
        etcd_call_fail(call, ETCD_INTERNAL);
    } else if (result.kind == MVCC_PUT && !reader_left(&result.rows)) {
        etcd_call_reply_header(call, reply->revision);
    } else {
        struct etcd_response r = {.build = build_written,
                                  .header = etcd_header(call->endpoint, reply->revision),
                                  .result = result};
        etcd_send_response(call, &r, (struct buf){0});
    }
}

static void put(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__PutRequest *request = (const Etcdserverpb__PutRequest *)message;
    struct buf *body = etcd_body(call->endpoint);

    etcd_sample_key(call, request->key);
    if (etcd_call_begin_txn(call, body))
        etcd_write_or_fail(call, etcd_encode_put(request, body), body, on_written);
}

static void delete_range(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__DeleteRangeRequest *request = (const void *)message;
    struct buf *body = etcd_body(call->endpoint);

    if (etcd_call_begin_txn(call, body))
        etcd_write_or_fail(call, etcd_encode_delete(request, body), body, on_written);
}

/* ---- Compact ---- */

struct compact_call {
    struct etcd_call call;
    u64 sweep_to; /* of a physical compaction; else 0 */
};

static void ask_sweep(struct etcd_call *call);

static void on_sweep_status(struct etcd_call *call, struct mvcc_reply *reply)
{
    struct mvcc_summary summary;

    if (mvcc_summary_decode(reply->body, &summary))
        etcd_call_fail(call, ETCD_INTERNAL);
    else if (summary.swept >= CONTAINER_OF(call, struct compact_call, call)->sweep_to)
        etcd_call_reply_header(call, reply->revision);
    else
        etcd_call_set_timer(call, SWEEP_POLL_INTERVAL, ask_sweep);
}

/* The compaction has taken effect, so no error may claim that it has not. */
static void on_sweep_error(struct etcd_call *call, enum etcd_error error)
{
    (void)error;
    etcd_call_fail(call, ETCD_TIMEOUT);
}

static void ask_sweep(struct etcd_call *call)
{
    call->on_error = on_sweep_error;
    etcd_call_read_summary(call, ETCD_LINEARIZABLE, on_sweep_status);
}

static void on_compacted(struct etcd_call *call, struct mvcc_reply *reply)
{
    if (CONTAINER_OF(call, struct compact_call, call)->sweep_to)
        ask_sweep(call);
    else
        etcd_call_reply_header(call, reply->revision);
}

static void compact(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__CompactionRequest *request = (const void *)message;
    struct buf *body = etcd_body(call->endpoint);

    if (request->physical)
        CONTAINER_OF(call, struct compact_call, call)->sweep_to = (u64)request->revision;
    mvcc_encode_compact((u64)request->revision, body);
    etcd_write_or_fail(call, request->revision < 0 ? ETCD_COMPACTED : ETCD_OK, body, on_compacted);
}

static const struct etcd_method methods[] = {
    {.grpc = ETCD_UNARY("KV/Range", "/v3/kv/range", range_request, range_response),
     .call_bytes = sizeof(struct etcd_range_call),
     .on_message = etcd_range_on_message,
     .on_close = etcd_range_on_close},
    {.grpc = {.path = "/etcdserverpb.KV/RangeStream",
              .request = &etcdserverpb__range_request__descriptor,
              .response = &etcdserverpb__range_stream_response__descriptor,
              .server_streams = true},
     .call_bytes = sizeof(struct etcd_range_call),
     .on_message = etcd_range_on_message,
     .on_writable = etcd_range_on_writable,
     .on_close = etcd_range_on_close},
    {.grpc = ETCD_UNARY("KV/Put", "/v3/kv/put", put_request, put_response), .on_message = put},
    {.grpc = ETCD_UNARY("KV/DeleteRange", "/v3/kv/deleterange", delete_range_request,
                        delete_range_response),
     .on_message = delete_range},
    {.grpc = ETCD_UNARY("KV/Txn", "/v3/kv/txn", txn_request, txn_response),
     .call_bytes = sizeof(struct etcd_txn_call),
     .on_message = etcd_txn_on_message,
     .on_close = etcd_txn_on_close},
    {.grpc = ETCD_UNARY("KV/Compact", "/v3/kv/compaction", compaction_request, compaction_response),
     .call_bytes = sizeof(struct compact_call),
     .on_message = compact},
};

const struct etcd_service etcd_kv_service = {.methods = methods,
                                             .method_count = ARRAY_LEN(methods)};
