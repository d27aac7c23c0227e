/* The HTTP/2 session of a connection as a codec (runtime/env/codec.h). Its events are the callbacks
 * of wire/grpc/http2.h, and its commands are that header's functions. The messages never leave the
 * process. A command for a stream that has closed is ignored. */
#pragma once

#include "runtime/env/codec.h"
#include "wire/grpc/http2.h"

#define HTTP2_MESSAGE_FIELDS_MAX 5

enum http2_message_kind : u32 {
    HTTP2_EVENT_OPEN,
    HTTP2_EVENT_FIELD, /* value: the length of the name, which the field's value follows */
    HTTP2_EVENT_FIELDS_END,
    HTTP2_EVENT_DATA,
    HTTP2_EVENT_END,
    HTTP2_EVENT_SENT, /* value: bytes of the body. CLOSE stands for its last ones */
    HTTP2_EVENT_CLOSE,
    HTTP2_EVENT_RECEIVED, /* of the connection. value: the client's SETTINGS have arrived */
    HTTP2_EVENT_WRITTEN,  /* of the connection. value: bytes of frames */
    HTTP2_EVENT_DONE,     /* of the connection. value: the client broke the protocol */

    HTTP2_COMMAND_RESPOND, /* fields. value: a body follows */
    HTTP2_COMMAND_DATA,
    HTTP2_COMMAND_END, /* trailers */
    HTTP2_COMMAND_CANCEL,
    HTTP2_COMMAND_CONSUME, /* value: bytes of the stream's window */
    HTTP2_COMMAND_PING,
    HTTP2_COMMAND_GO_AWAY,
};

struct http2_message {
    enum http2_message_kind kind;
    i32 stream;
    u32 value;
    u32 bytes; /* of the payload, which follows */
};

/* Returns the room for the payload. */
static inline u8 *http2_message_put(struct buf *out, struct http2_message m)
{
    u8 *at = buf_reserve(out, sizeof m + m.bytes);

    mem_copy(at, &m, sizeof m);
    buf_extend(out, sizeof m + m.bytes);
    return at + sizeof m;
}

/* False: no whole message is left. `payload` is valid until `in` grows. */
static inline bool http2_message_take(struct buf *in, struct http2_message *m, str *payload)
{
    if (in->len < sizeof *m) return false;
    mem_copy(m, buf_bytes(in), sizeof *m);
    if (in->len - sizeof *m < m->bytes) return false;
    *payload = str_from(buf_bytes(in) + sizeof *m, m->bytes);
    buf_consume(in, sizeof *m + m->bytes);
    return true;
}

/* The payload is `fields`. */
void http2_message_put_fields(struct buf *out, struct http2_message m,
                              struct http_field_list fields);

/* The codec sets `is_server`, `handler` and `owner`. Free the result by stop and mem_free. */
struct codec *http2_codec_new(struct http2_config config);
