/* Sends KV responses. A worker thread sorts and encodes the large ones, and converts large watch
 * responses to JSON. */
#include "frontend/etcd/kv.h"

#include "server/node/memory.h"

#define INLINE_PIECE_DIVISOR 32 /* 32 KiB */

struct encoding_cost {
    size_t factor;    /* memory for each byte of input */
    bool is_gathered; /* the input counts in the endpoint's gathered_bytes */
};

/* The rows, the message, and its encoding. */
static const struct encoding_cost rows_cost = {.factor = 3, .is_gathered = true};
/* The encoding, the message, and its text. */
static const struct encoding_cost json_cost = {.factor = 8};

struct encoding {
    struct offload offload;
    struct etcd_call *call; /* only for the loop, and until a cancellation */
    struct etcd_endpoint *endpoint;
    const struct grpc_method *method;
    bool is_json;
    struct etcd_response response;
    struct buf rows, ops, encoded;
    size_t gathered_bytes;
    struct work_memory memory;
};

size_t etcd_inline_bytes_max(const struct node_config *config)
{
    return config->etcd_piece_bytes / INLINE_PIECE_DIVISOR;
}

size_t etcd_gathered_bytes_max(const struct etcd_endpoint *e)
{
    return size_min(e->frontend->self->config.memory_bytes / 2, INT32_MAX);
}

bool etcd_may_gather(const struct etcd_endpoint *e, size_t bytes)
{
    const struct etcd_frontend *f = e->frontend;
    size_t own = e->gathered_bytes + bytes, all = bytes;

    for (u32 i = 0; i < f->endpoint_count; i++) all += f->endpoints[i].gathered_bytes;
    return size_min(all, own * f->endpoint_count) <= etcd_gathered_bytes_max(e);
}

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

static void convert(struct offload *o)
{
    struct encoding *e = CONTAINER_OF(o, struct encoding, offload);
    struct mem_arena arena = {0};
    ProtobufCMessage *message;

    if (!protobuf_decode(e->method->response, buf_str(&e->rows), PROTOBUF_TRUSTED, &arena,
                         &message))
        grpc_frame_response(e->method, true, message, &e->encoded);
    mem_arena_done(&arena);
    buf_done(&e->rows);
}

static void prune(struct offload *o)
{
    struct encoding *e = CONTAINER_OF(o, struct encoding, offload);
    const struct etcd_response *r = &e->response;
    struct mem_arena arena = {0};
    size_t count = r->result.row_count;
    const struct mvcc_row *rows = etcd_sort_rows(&arena, &r->options, r->result.rows, &count);

    for (size_t i = 0; i < count; i++) mvcc_row_encode(&rows[i], &e->encoded);
    mem_arena_done(&arena);
}

static void on_encoded(struct offload *o)
{
    struct encoding *e = CONTAINER_OF(o, struct encoding, offload);
    bool has_message = e->encoded.len;

    e->endpoint->gathered_bytes -= e->gathered_bytes;
    work_memory_count(node_work_budget(e->endpoint->frontend->node), &e->memory, 0);
    if (!o->is_cancelled) e->call->encoding = NULL;
    bool is_open = !o->is_cancelled && grpc_call_is_open(&e->call->grpc);
    if (is_open && o->run == prune) {
        e->response.on_pruned(e->call, buf_str(&e->encoded));
    } else if (is_open) {
        if (has_message) grpc_call_send_framed(&e->call->grpc, &e->encoded, 1);
        conclude(e->call, &e->response, has_message);
    }
    buf_done(&e->rows);
    buf_done(&e->ops);
    buf_done(&e->encoded);
    mem_free(e);
}

static void start(void (*run)(struct offload *o), struct etcd_call *call,
                  const struct etcd_response *r, struct buf rows, struct encoding_cost cost)
{
    struct etcd_frontend *f = call->endpoint->frontend;
    struct encoding *e = mem_alloc(sizeof *e);

    *e = (struct encoding){.offload = {.run = run, .done = on_encoded},
                           .call = call,
                           .endpoint = call->endpoint,
                           .method = call->grpc.method,
                           .is_json = grpc_call_is_json(&call->grpc),
                           .response = *r,
                           .rows = rows,
                           .gathered_bytes = cost.is_gathered ? rows.len : 0};
    buf_append_str(&e->ops, r->ops);
    e->response.ops = buf_str(&e->ops);
    e->response.result.rows = reader_of(buf_str(&e->rows));
    call->endpoint->gathered_bytes += e->gathered_bytes;
    work_memory_count(node_work_budget(f->node), &e->memory, cost.factor * rows.len);
    call->encoding = &e->offload;
    offload_start(&f->encodings, &e->offload);
}

void etcd_prune_rows(struct etcd_call *call, const struct etcd_response *r, struct buf rows)
{
    start(prune, call, r, rows, rows_cost);
}

void etcd_send_as_json(struct etcd_call *call, struct buf encoded,
                       void (*then)(struct etcd_call *call))
{
    start(convert, call, &(struct etcd_response){.then = then}, encoded, json_cost);
}

void etcd_send_response(struct etcd_call *call, struct etcd_response *r, struct buf rows)
{
    struct etcd_frontend *f = call->endpoint->frontend;
    size_t bytes = reader_left(&r->result.rows), piece = f->self->config.etcd_piece_bytes;
    bool is_large = bytes > etcd_inline_bytes_max(&f->self->config);
    bool fits = is_large && (rows.len || !call->endpoint->gathered_bytes ||
                             etcd_may_gather(call->endpoint, rows_cost.factor * bytes));

    /* A write has happened, so the loop encodes its response even then. */
    if (!fits && bytes > 2 * piece && !call->request.is_write) {
        etcd_call_fail(call, ETCD_TOO_MANY_REQUESTS);
        return;
    }
    if (fits) {
        if (!rows.len) buf_append_str(&rows, reader_str(&r->result.rows, bytes));
        start(encode, call, r, rows, rows_cost);
        return;
    }
    const ProtobufCMessage *message = r->build(&f->arena, r);
    if (message) grpc_call_send(&call->grpc, message);
    mem_arena_reset(&f->arena);
    buf_done(&rows);
    conclude(call, r, message != NULL);
}
