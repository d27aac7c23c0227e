/* Sends the responses of a watch stream. A response has whole revisions, so it can be very large,
 * and then a worker thread converts it to JSON. Meanwhile the stream is not writable, and later
 * responses wait behind that one. */
#include "frontend/etcd/watch_internal.h"

#include "frontend/etcd/kv.h"
#include "wire/grpc/frame.h"

bool watch_stream_is_writable(const struct watch_stream *s)
{
    return !s->call.encoding && grpc_call_is_writable(&s->call.grpc);
}

static void send_unsent(struct watch_stream *s)
{
    while (s->unsent.len && !s->call.encoding) {
        struct grpc_frame frame = grpc_frame_parse(buf_str(&s->unsent), UINT32_MAX);
        assert(frame.kind == GRPC_FRAME_COMPLETE);
        watch_stream_send_encoded(s, &frame.message, 1);
        buf_consume(&s->unsent, GRPC_FRAME_HEAD_BYTES + frame.message.len);
    }
    if (!s->unsent.len) buf_done(&s->unsent);
}

static void on_converted(struct etcd_call *call)
{
    struct watch_stream *s = CONTAINER_OF(call, struct watch_stream, call);

    send_unsent(s);
    watch_stream_queue(s);
}

static void start_conversion(struct watch_stream *s, const str *pieces, u32 count)
{
    struct buf encoded = {0};

    for (u32 i = 0; i < count; i++) buf_append_str(&encoded, pieces[i]);
    etcd_send_as_json(&s->call, encoded, on_converted);
}

void watch_stream_send_encoded(struct watch_stream *s, const str *pieces, u32 count)
{
    size_t inline_max = etcd_inline_bytes_max(watch_config(s->call.endpoint->watches)), bytes = 0;

    if (!grpc_call_is_open(&s->call.grpc)) return;
    for (u32 i = 0; i < count; i++) bytes += pieces[i].len;
    if (s->call.encoding)
        grpc_frame_put_encoded(pieces, count, &s->unsent);
    else if (bytes > inline_max && grpc_call_is_json(&s->call.grpc))
        start_conversion(s, pieces, count);
    else
        grpc_call_send_encoded(&s->call.grpc, pieces, count);
}

void watch_stream_send_frames(struct watch_stream *s, struct buf frames, u32 count)
{
    bool is_json = grpc_call_is_open(&s->call.grpc) && grpc_call_is_json(&s->call.grpc);
    bool is_small = frames.len <= etcd_inline_bytes_max(watch_config(s->call.endpoint->watches));

    if (s->call.encoding || (is_json && (count > 1 || is_small))) {
        buf_append_owned(&s->unsent, &frames);
        send_unsent(s);
    } else if (is_json) {
        buf_consume(&frames, GRPC_FRAME_HEAD_BYTES);
        etcd_send_as_json(&s->call, frames, on_converted);
    } else {
        grpc_call_send_framed(&s->call.grpc, &frames, count);
        buf_done(&frames);
    }
}

void watch_stream_send(struct watch_stream *s, Etcdserverpb__WatchResponse *response, u64 revision)
{
    Etcdserverpb__ResponseHeader header = etcd_header(s->call.endpoint, revision);

    response->header = &header;
    if (s->call.encoding)
        grpc_frame_put(&response->base, &s->unsent);
    else
        grpc_call_send(&s->call.grpc, &response->base);
    response->header = NULL;
}
