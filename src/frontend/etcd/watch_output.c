/* Sends the responses of a watch stream. A response has whole revisions, so it can be very large,
 * and then a worker thread converts it to JSON. Meanwhile the stream is not writable, and later
 * responses wait behind that one. */
#include "frontend/etcd/watch_internal.h"

#include "frontend/etcd/frontend.h"
#include "server/node/memory.h"
#include "wire/grpc/frame.h"

#define INLINE_PIECE_DIVISOR 32 /* 32 KiB */
#define MEMORY_FACTOR        8  /* the encoding, the message, and its text */

struct conversion {
    struct offload offload;
    struct watch_stream *stream; /* only for the loop, and until a cancellation */
    struct etcd_frontend *frontend;
    const struct grpc_method *method;
    struct buf encoded, text;
    struct work_memory memory;
};

bool watch_stream_is_writable(const struct watch_stream *s)
{
    return !s->conversion && grpc_call_is_writable(&s->call.grpc);
}

static void convert(struct offload *o)
{
    struct conversion *c = CONTAINER_OF(o, struct conversion, offload);
    struct mem_arena arena = {0};
    ProtobufCMessage *message;

    if (!protobuf_decode(c->method->response, buf_str(&c->encoded), PROTOBUF_TRUSTED, &arena,
                         &message))
        grpc_frame_response(c->method, true, message, &c->text);
    mem_arena_done(&arena);
    buf_done(&c->encoded);
}

static void send_unsent(struct watch_stream *s)
{
    while (s->unsent.len && !s->conversion) {
        struct grpc_frame frame = grpc_frame_parse(buf_str(&s->unsent), UINT32_MAX);
        assert(frame.kind == GRPC_FRAME_COMPLETE);
        watch_stream_send_encoded(s, &frame.message, 1);
        buf_consume(&s->unsent, GRPC_FRAME_HEAD_BYTES + frame.message.len);
    }
    if (!s->unsent.len) buf_done(&s->unsent);
}

static void on_converted(struct offload *o)
{
    struct conversion *c = CONTAINER_OF(o, struct conversion, offload);
    struct watch_stream *s = c->stream;

    work_memory_count(node_work_budget(c->frontend->node), &c->memory, 0);
    if (!o->is_cancelled) {
        s->conversion = NULL;
        if (c->text.len)
            grpc_call_send_framed(&s->call.grpc, &c->text);
        else
            etcd_call_fail(&s->call, ETCD_INTERNAL);
        send_unsent(s);
        watch_stream_queue(s);
    }
    buf_done(&c->encoded);
    buf_done(&c->text);
    mem_free(c);
}

static void start_conversion(struct watch_stream *s, const str *pieces, u32 count)
{
    struct etcd_frontend *f = s->call.endpoint->frontend;
    struct conversion *c = mem_alloc(sizeof *c);

    *c = (struct conversion){.offload = {.run = convert, .done = on_converted},
                             .stream = s,
                             .frontend = f,
                             .method = s->call.grpc.method};
    for (u32 i = 0; i < count; i++) buf_append_str(&c->encoded, pieces[i]);
    work_memory_count(node_work_budget(f->node), &c->memory, MEMORY_FACTOR * c->encoded.len);
    s->conversion = &c->offload;
    offload_start(&f->encodings, &c->offload);
}

void watch_stream_send_encoded(struct watch_stream *s, const str *pieces, u32 count)
{
    size_t piece = watch_config(s->call.endpoint->watches)->etcd_piece_bytes, bytes = 0;

    if (!grpc_call_is_open(&s->call.grpc)) return;
    for (u32 i = 0; i < count; i++) bytes += pieces[i].len;
    if (s->conversion)
        grpc_frame_put_encoded(pieces, count, &s->unsent);
    else if (bytes > piece / INLINE_PIECE_DIVISOR && grpc_call_is_json(&s->call.grpc))
        start_conversion(s, pieces, count);
    else
        grpc_call_send_encoded(&s->call.grpc, pieces, count);
}

void watch_stream_send(struct watch_stream *s, Etcdserverpb__WatchResponse *response, u64 revision)
{
    Etcdserverpb__ResponseHeader header = etcd_header(s->call.endpoint, revision);

    response->header = &header;
    if (s->conversion)
        grpc_frame_put(&response->base, &s->unsent);
    else
        grpc_call_send(&s->call.grpc, &response->base);
    response->header = NULL;
}

void watch_stream_drop_output(struct watch_stream *s)
{
    if (s->conversion) offload_cancel(s->conversion);
    s->conversion = NULL;
    buf_done(&s->unsent);
}
