/* See http2_codec.h. This code may run on a worker reactor, so it touches nothing of the server. */
#include "server/grpc/http2_codec.h"

#include "base/mem.h"

#define SOCKET_BYTES_MAX (512 * KIB) /* of frames that wait for the socket */
/* One byte of a compressed header block can stand for a field of 4 KiB. */
#define EVENT_BYTES_MAX (64 * KIB)
/* A client that sends requests without reading is not parsed beyond this many frames for it. */
#define QUEUED_FRAMES_MAX 4096u
#define SPARE_STREAMS_MAX 16u
#define IDLE_BUFFER_BYTES 256u

struct http2_codec {
    struct codec codec;
    struct http2 *session;
    struct list streams, spare;
    u32 spare_count;
    struct buf *events; /* during a run */
    bool is_paused;     /* in a header block */
};

struct codec_stream {
    struct http2_stream stream;
    struct http2_codec *codec;
    struct list link;
    struct http_field trailers[HTTP2_MESSAGE_FIELDS_MAX];
    struct buf trailer_text;
};

static struct codec_stream *whole_of(struct http2_stream *s)
{
    return CONTAINER_OF(s, struct codec_stream, stream);
}

static void free_stream(struct codec_stream *s)
{
    list_remove(&s->link);
    buf_done(&s->stream.out);
    buf_done(&s->trailer_text);
    mem_free(s);
}

/* ---- fields ---- */

static u8 *put_text(u8 *at, str text)
{
    put_u32(at, (u32)text.len);
    mem_copy(at + 4, text.at, text.len);
    return at + 4 + text.len;
}

void http2_message_put_fields(struct buf *out, struct http2_message m,
                              struct http_field_list fields)
{
    assert(fields.count <= HTTP2_MESSAGE_FIELDS_MAX);
    for (u32 i = 0; i < fields.count; i++)
        m.bytes += (u32)(8 + fields.at[i].name.len + fields.at[i].value.len);
    u8 *at = http2_message_put(out, m);
    for (u32 i = 0; i < fields.count; i++)
        at = put_text(put_text(at, fields.at[i].name), fields.at[i].value);
}

static struct http_field_list take_fields(str payload, struct http_field *out)
{
    u32 count = 0;

    for (struct reader r = reader_of(payload); reader_left(&r); count++) {
        out[count].name = reader_str(&r, reader_u32(&r));
        out[count].value = reader_str(&r, reader_u32(&r));
    }
    return (struct http_field_list){out, count};
}

/* ---- events ---- */

static inline u8 *tell(struct http2_stream *s, enum http2_message_kind kind, size_t value,
                       size_t bytes)
{
    return http2_message_put(whole_of(s)->codec->events,
                             (struct http2_message){kind, s->id, (u32)value, (u32)bytes});
}

static void tell_connection(struct http2_codec *c, enum http2_message_kind kind, size_t value)
{
    http2_message_put(c->events, (struct http2_message){.kind = kind, .value = (u32)value});
}

static struct http2_stream *on_open(void *codec, i32 id)
{
    struct http2_codec *c = codec;
    struct codec_stream *s;

    if (c->spare_count) {
        s = CONTAINER_OF(c->spare.prev, struct codec_stream, link);
        list_remove(&s->link);
        c->spare_count--;
    } else {
        s = mem_zalloc(sizeof *s);
    }
    s->stream = (struct http2_stream){.id = id, .out = s->stream.out};
    s->codec = c;
    list_push(&c->streams, &s->link);
    tell(&s->stream, HTTP2_EVENT_OPEN, 0, 0);
    return &s->stream;
}

static bool on_field(struct http2_stream *s, str name, str value)
{
    struct http2_codec *c = whole_of(s)->codec;
    u8 *at = tell(s, HTTP2_EVENT_FIELD, name.len, name.len + value.len);

    mem_copy(at, name.at, name.len);
    mem_copy(at + name.len, value.at, value.len);
    c->is_paused = c->events->len >= EVENT_BYTES_MAX;
    return !c->is_paused;
}

static void on_fields_end(struct http2_stream *s) { tell(s, HTTP2_EVENT_FIELDS_END, 0, 0); }

static void on_data(struct http2_stream *s, str piece)
{
    mem_copy(tell(s, HTTP2_EVENT_DATA, 0, piece.len), piece.at, piece.len);
}

static void on_end(struct http2_stream *s) { tell(s, HTTP2_EVENT_END, 0, 0); }

static void on_sent(struct http2_stream *s, size_t bytes)
{
    if (!s->out.len) buf_recycle(&s->out, IDLE_BUFFER_BYTES);
    if (s->out.len || !s->is_ending) tell(s, HTTP2_EVENT_SENT, bytes, 0);
}

static void on_close(struct http2_stream *stream, u32 error)
{
    struct codec_stream *s = whole_of(stream);
    struct http2_codec *c = s->codec;

    (void)error;
    tell(stream, HTTP2_EVENT_CLOSE, 0, 0);
    if (c->spare_count == SPARE_STREAMS_MAX) {
        free_stream(s);
        return;
    }
    buf_recycle(&stream->out, IDLE_BUFFER_BYTES);
    buf_recycle(&s->trailer_text, IDLE_BUFFER_BYTES);
    list_remove(&s->link);
    list_push(&c->spare, &s->link);
    c->spare_count++;
}

/* ---- commands ---- */

static void end_stream(struct codec_stream *s, str trailers)
{
    buf_append_str(&s->trailer_text, trailers);
    http2_end(s->codec->session, &s->stream, take_fields(buf_str(&s->trailer_text), s->trailers));
}

static void run_on_stream(struct http2 *h, struct http2_stream *s, struct http2_message m,
                          str payload)
{
    struct http_field fields[HTTP2_MESSAGE_FIELDS_MAX];

    switch (m.kind) {
    case HTTP2_COMMAND_RESPOND: http2_respond(h, s, take_fields(payload, fields), m.value); break;
    case HTTP2_COMMAND_DATA:
        buf_append_str(&s->out, payload);
        http2_send(h, s);
        break;
    case HTTP2_COMMAND_END: end_stream(whole_of(s), payload); break;
    case HTTP2_COMMAND_CANCEL: http2_reset(h, s, HTTP2_CANCEL); break;
    default: assert(m.kind == HTTP2_COMMAND_CONSUME); http2_consume(h, s, m.value);
    }
}

static void run_commands(struct http2 *h, struct buf *commands)
{
    struct http2_stream *s = NULL;
    struct http2_message m;
    str payload;

    while (http2_message_take(commands, &m, &payload)) {
        if (m.kind == HTTP2_COMMAND_PING) http2_ping(h);
        if (m.kind == HTTP2_COMMAND_GO_AWAY) http2_go_away(h);
        if (!s || s->id != m.stream) s = http2_find(h, m.stream);
        if (s) run_on_stream(h, s, m, payload);
    }
}

/* ---- the codec ---- */

static void receive(struct http2_codec *c, struct buf *in)
{
    if (!in->len && !c->is_paused) return;
    if (c->events->len >= EVENT_BYTES_MAX || http2_queued_frames(c->session) > QUEUED_FRAMES_MAX)
        return;
    c->is_paused = false;
    buf_consume(in, http2_receive(c->session, buf_str(in)));
    tell_connection(c, HTTP2_EVENT_RECEIVED, http2_is_established(c->session));
}

static bool send_frames(struct http2_codec *c, struct stream *socket)
{
    size_t before = socket->out.len;
    size_t room = SOCKET_BYTES_MAX - size_min(socket->unsent, SOCKET_BYTES_MAX);
    bool has_more = http2_flush(c->session, &socket->out, room);

    if (socket->out.len > before) tell_connection(c, HTTP2_EVENT_WRITTEN, socket->out.len - before);
    return has_more;
}

static void stop(struct codec *codec)
{
    struct http2_codec *c = CONTAINER_OF(codec, struct http2_codec, codec);

    http2_free(c->session);
    c->session = NULL;
    list_splice(&c->streams, &c->spare);
    LIST_EACH_SAFE(at, &c->streams) free_stream(CONTAINER_OF(at, struct codec_stream, link));
}

static bool run(struct codec *codec, struct stream *socket, struct buf *commands,
                struct buf *events)
{
    struct http2_codec *c = CONTAINER_OF(codec, struct http2_codec, codec);

    if (!c->session) { /* the owner will learn that, and close */
        buf_clear(commands);
        return false;
    }
    c->events = events;
    run_commands(c->session, commands);
    receive(c, &socket->in);
    bool has_more = send_frames(c, socket);
    if (!http2_is_done(c->session)) return has_more || socket->in.len || c->is_paused;
    tell_connection(c, HTTP2_EVENT_DONE, http2_has_failed(c->session));
    stop(codec);
    return false;
}

struct codec *http2_codec_new(struct http2_config config)
{
    static const struct http2_handler handler = {on_open, on_field, on_fields_end, on_data,
                                                 on_end,  on_sent,  on_close};
    struct http2_codec *c = mem_zalloc(sizeof *c);

    c->codec = (struct codec){run, stop};
    list_init(&c->streams);
    list_init(&c->spare);
    config.is_server = true;
    config.handler = &handler;
    config.owner = c;
    c->session = http2_new(&config);
    return &c->codec;
}
