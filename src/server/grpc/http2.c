/* Exchanges as the streams of an HTTP/2 connection. The session is a codec (http2_codec.h), which
 * runs here, or on the worker reactor that has the socket. */
#include "server/grpc/http2_codec.h"
#include "server/grpc/server_internal.h"

#include <stdio.h>

#define HANDED_BYTES_MAX (256 * KIB) /* of one body, in the codec or on the way there */

static struct buf *borrowed(struct grpc_conn *c, struct buf *b)
{
    spare_borrow(&c->server->spare_blocks, b);
    return b;
}

/* ---- commands ---- */

static struct buf *commands_of(struct grpc_conn *c)
{
    grpc_conn_mark_dirty(c);
    return borrowed(c, &c->http2.commands);
}

static struct http2_message about(const struct grpc_exchange *x, enum http2_message_kind kind,
                                  size_t value)
{
    return (struct http2_message){.kind = kind, .stream = x->stream_id, .value = (u32)value};
}

static struct http_field_list trailers_of(const struct grpc_exchange *x)
{
    struct http_field_list list = {x->output.trailers, 0};

    while (list.count < ARRAY_LEN(x->output.trailers) && list.at[list.count].name.len) list.count++;
    return list;
}

/* Returns whether a body follows. Without one, the trailers are part of the head. */
static bool send_head(struct grpc_exchange *x)
{
    struct http_field fields[HTTP2_MESSAGE_FIELDS_MAX] = {
        {STR(":status"), STR("200")}, {STR("content-type"), str_of(x->output.content_type)}};
    struct http_field_list list = {fields, 2}, trailers = trailers_of(x);
    bool has_body = x->head.verb != VERB_HEAD && (!x->is_finished || x->output.bytes.len);
    char status[12];

    if (x->output.http_status != 200) {
        snprintf(status, sizeof status, "%u", x->output.http_status);
        fields[0].value = str_of(status);
    }
    for (u32 i = 0; !has_body && i < trailers.count; i++) fields[list.count++] = trailers.at[i];
    x->output.is_head_sent = true;
    http2_message_put_fields(commands_of(x->conn), about(x, HTTP2_COMMAND_RESPOND, has_body), list);
    return has_body;
}

static void send_output(struct grpc_exchange *x)
{
    struct buf *body = &x->output.bytes, *commands = commands_of(x->conn);

    if (!x->output.is_head_sent && !send_head(x)) return;
    struct http2_message data = about(x, HTTP2_COMMAND_DATA, 0);
    data.bytes = (u32)size_min(body->len, HANDED_BYTES_MAX - x->output.handed);
    if (data.bytes) mem_copy(http2_message_put(commands, data), buf_bytes(body), data.bytes);
    buf_consume(body, data.bytes);
    x->output.handed += data.bytes;
    if (x->is_finished && !body->len)
        http2_message_put_fields(commands, about(x, HTTP2_COMMAND_END, 0), trailers_of(x));
}

static void abort_output(struct grpc_exchange *x)
{
    http2_message_put(commands_of(x->conn), about(x, HTTP2_COMMAND_CANCEL, 0));
}

static void want_input(struct grpc_exchange *x, bool wants)
{
    /* Until the client has our SETTINGS, its window is 64 KiB. */
    if (!wants || x->input.unreturned < 16 * KIB) return;
    http2_message_put(commands_of(x->conn), about(x, HTTP2_COMMAND_CONSUME, x->input.unreturned));
    x->input.unreturned = 0;
}

void grpc_http2_ping(struct grpc_conn *c)
{
    http2_message_put(commands_of(c), (struct http2_message){.kind = HTTP2_COMMAND_PING});
}

static void stop(struct grpc_conn *c)
{
    http2_message_put(commands_of(c), (struct http2_message){.kind = HTTP2_COMMAND_GO_AWAY});
}

/* ---- events ---- */

static u64 hash_of(i32 id) { return (u32)id / 2; /* the ids of a client are odd */ }

static struct grpc_exchange *open_stream(struct grpc_conn *c, i32 id)
{
    struct grpc_exchange *x = exchange_open(c);

    x->stream_id = id;
    hash_table_add(&c->http2.streams, &x->by_stream_id, hash_of(id));
    return x;
}

static struct grpc_exchange *find_stream(const struct grpc_conn *c, i32 id)
{
    struct hash_link *link = hash_table_find(&c->http2.streams, hash_of(id));

    assert(link);
    return CONTAINER_OF(link, struct grpc_exchange, by_stream_id);
}

static void on_field(struct grpc_exchange *x, str field, size_t name_bytes)
{
    str name = str_from(field.at, name_bytes);
    str value = str_from(field.at + name_bytes, field.len - name_bytes);

    if (x->head.is_routed) return; /* a trailer */
    if (!str_begins(name, STR(":")))
        exchange_add_field(x, name, value);
    else if (str_equal(name, STR(":path")))
        buf_append_str(&x->head.target, value);
    else if (str_equal(name, STR(":method")))
        exchange_set_verb(x, value);
}

static void on_stream_event(struct grpc_exchange *x, struct http2_message m, str payload)
{
    switch (m.kind) {
    case HTTP2_EVENT_FIELD: on_field(x, payload, m.value); break;
    case HTTP2_EVENT_FIELDS_END:
        if (!x->head.is_routed) exchange_route(x);
        break;
    case HTTP2_EVENT_DATA:
        x->input.unreturned += payload.len;
        exchange_on_data(x, payload);
        break;
    case HTTP2_EVENT_END: exchange_on_end(x); break;
    case HTTP2_EVENT_SENT:
        x->output.handed -= m.value;
        if (x->output.bytes.len) send_output(x);
        exchange_on_sent(x, m.value);
        break;
    default:
        assert(m.kind == HTTP2_EVENT_CLOSE);
        hash_table_remove(&x->conn->http2.streams, &x->by_stream_id);
        exchange_detach(x);
    }
}

static void on_connection_event(struct grpc_conn *c, struct http2_message m)
{
    if (m.kind == HTTP2_EVENT_WRITTEN) {
        c->written_bytes += m.value;
    } else if (m.kind == HTTP2_EVENT_RECEIVED) {
        c->heard_at = grpc_now(c->server);
        c->pinged_at = 0;
        if (m.value && !c->admission.is_rejected) c->close_at = NANOS_NEVER;
    } else {
        c->server->stats.protocol_errors += m.value;
        grpc_conn_close(c, true);
    }
}

static void take_events(struct grpc_conn *c)
{
    struct grpc_exchange *x = NULL; /* of the previous event */
    struct http2_message m;
    str payload;

    while (c->state == GRPC_CONN_OPEN && http2_message_take(&c->http2.events, &m, &payload)) {
        if (!m.stream) {
            on_connection_event(c, m);
        } else if (m.kind == HTTP2_EVENT_OPEN) {
            x = open_stream(c, m.stream);
        } else {
            if (!x || x->stream_id != m.stream) x = find_stream(c, m.stream);
            on_stream_event(x, m, payload);
            if (m.kind == HTTP2_EVENT_CLOSE) x = NULL;
        }
    }
    spare_return(&c->server->spare_blocks, &c->http2.events);
}

/* ---- the connection ---- */

/* Gives the commands to the codec, and takes its events. True: the codec has more to do here. */
static bool run_codec(struct grpc_conn *c)
{
    struct stream *stream = &c->http.stream;
    struct buf *commands = &c->http2.commands, *events = borrowed(c, &c->http2.events);
    bool has_more = false;

    if (stream->is_away) {
        buf_append_str(&stream->out, buf_str(commands));
        buf_clear(commands);
        buf_append_str(events, buf_str(&stream->in));
        buf_clear(&stream->in);
    } else {
        has_more = stream->codec->run(stream->codec, stream, commands, events);
    }
    spare_return(&c->server->spare_blocks, commands);
    take_events(c);
    return has_more;
}

static void on_event(struct grpc_conn *c, const struct env_event *event)
{
    if (event->kind == ENV_CLOSED) {
        grpc_conn_free(c);
    } else if (event->kind == ENV_ENDED) {
        grpc_conn_close(c, true);
    } else if (event->kind == ENV_RECEIVED && c->state == GRPC_CONN_OPEN) {
        grpc_conn_mark_dirty(c);
        run_codec(c);
    }
}

static void flush(struct grpc_conn *c)
{
    struct stream *stream = &c->http.stream;
    bool has_more = run_codec(c);

    if (c->state != GRPC_CONN_OPEN) return;
    env_flush(c->server->config.env, stream);
    if (has_more && !stream->out.len && !stream->unsent) grpc_conn_mark_dirty(c);
}

void grpc_http2_start(struct grpc_conn *c)
{
    static const struct grpc_transport transport = {send_output, abort_output, want_input,
                                                    on_event,    flush,        stop};

    assert(!c->http.stream.is_away); /* only a flush moves the socket */
    c->transport = &transport;
    c->http.stream.codec = http2_codec_new(
        (struct http2_config){.window_bytes = GRPC_WINDOW_BYTES,
                              .streams_max = c->server->config.calls_max,
                              .fields_bytes_max = GRPC_FIELDS_BYTES_MAX});
}

void grpc_http2_done(struct grpc_conn *c)
{
    struct codec *codec = c->http.stream.codec;

    if (!codec) return;
    codec->stop(codec);
    mem_free(codec);
    hash_table_done(&c->http2.streams);
    buf_done(&c->http2.commands);
    buf_done(&c->http2.events);
}
