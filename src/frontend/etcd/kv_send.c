/* Sends KV responses. A worker thread sorts and encodes the large ones. */
#include "frontend/etcd/kv.h"

#include "server/node/memory.h"

#define INLINE_PIECE_DIVISOR 32 /* 32 KiB of rows */
#define MEMORY_FACTOR        3  /* the rows, the message, and its encoding */

struct encoding {
    struct offload offload;
    struct etcd_call *call; /* only for the loop, and until a cancellation */
    struct etcd_frontend *frontend;
    const struct grpc_method *method;
    bool is_json;
    struct etcd_response response;
    struct buf rows, ops, encoded;
    size_t gathered_bytes;
    struct work_memory memory;
};

static void conclude(struct etcd_call *call, const struct etcd_response *r, bool is_sent)
{
    if (!is_sent)
        etcd_call_fail(call, ETCD_INTERNAL);
    else if (r->then)
        r->then(call);
    else
        grpc_call_finish(&call->grpc, GRPC_OK, NULL);
}

static void encode(struct offload *o)
{
    struct encoding *e = CONTAINER_OF(o, struct encoding, offload);
    struct mem_arena arena = {0};
    const ProtobufCMessage *message = e->response.build(&arena, &e->response);

    if (message) grpc_frame_response(e->method, e->is_json, message, &e->encoded);
    mem_arena_done(&arena);
    buf_done(&e->rows);
}

static void on_encoded(struct offload *o)
{
    struct encoding *e = CONTAINER_OF(o, struct encoding, offload);
    bool has_message = e->encoded.len;

    e->frontend->gathered_bytes -= e->gathered_bytes;
    work_memory_count(node_work_budget(e->frontend->node), &e->memory, 0);
    if (!o->is_cancelled) e->call->encoding = NULL;
    if (!o->is_cancelled && grpc_call_is_open(&e->call->grpc)) {
        if (has_message) grpc_call_send_framed(&e->call->grpc, &e->encoded);
        conclude(e->call, &e->response, has_message);
    }
    buf_done(&e->rows);
    buf_done(&e->ops);
    buf_done(&e->encoded);
    mem_free(e);
}

static void start_encoding(struct etcd_call *call, const struct etcd_response *r, struct buf rows)
{
    struct etcd_frontend *f = call->endpoint->frontend;
    struct encoding *e = mem_alloc(sizeof *e);

    *e = (struct encoding){.offload = {.run = encode, .done = on_encoded},
                           .call = call,
                           .frontend = f,
                           .method = call->grpc.method,
                           .is_json = grpc_call_is_json(&call->grpc),
                           .response = *r,
                           .rows = rows,
                           .gathered_bytes = rows.len};
    buf_append_str(&e->ops, r->ops);
    e->response.ops = buf_str(&e->ops);
    e->response.result.rows = reader_of(buf_str(&e->rows));
    f->gathered_bytes += rows.len;
    work_memory_count(node_work_budget(f->node), &e->memory, MEMORY_FACTOR * rows.len);
    call->encoding = &e->offload;
    offload_start(&f->encodings, &e->offload);
}

void etcd_send_response(struct etcd_call *call, struct etcd_response *r, struct buf rows)
{
    struct etcd_frontend *f = call->endpoint->frontend;
    const struct node_config *config = &f->self->config;
    size_t bytes = reader_left(&r->result.rows);

    /* Beyond the limit the loop encodes, and admission control then holds the client back. */
    if (bytes > config->etcd_piece_bytes / INLINE_PIECE_DIVISOR &&
        f->gathered_bytes < config->memory_bytes / 8) {
        if (!rows.len) buf_append_str(&rows, reader_str(&r->result.rows, bytes));
        start_encoding(call, r, rows);
        return;
    }
    const ProtobufCMessage *message = r->build(&f->arena, r);
    if (message) grpc_call_send(&call->grpc, message);
    mem_arena_reset(&f->arena);
    buf_done(&rows);
    conclude(call, r, message != NULL);
}
