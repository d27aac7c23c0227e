/* Exchanges as the streams of an HTTP/2 connection. */
#include "server/grpc/server_internal.h"

#include <stdio.h>

/* A client that sends requests without reading is not parsed beyond this many frames for it. */
#define QUEUED_FRAMES_MAX 4096u

static struct grpc_exchange *exchange_of(struct http2_stream *s)
{
    return CONTAINER_OF(s, struct grpc_exchange, stream);
}

/* ---- callbacks of the session ---- */

static struct http2_stream *on_open(void *conn) { return &exchange_open(conn)->stream; }

static void on_field(struct http2_stream *s, str name, str value)
{
    struct grpc_exchange *x = exchange_of(s);

    if (x->head.is_routed) return; /* a trailer */
    if (!str_begins(name, STR(":")))
        exchange_add_field(x, name, value);
    else if (str_equal(name, STR(":path")))
        buf_append_str(&x->head.target, value);
    else if (str_equal(name, STR(":method")))
        exchange_set_verb(x, value);
}

static void on_fields_end(struct http2_stream *s)
{
    if (!exchange_of(s)->head.is_routed) exchange_route(exchange_of(s));
}

static void on_data(struct http2_stream *s, str piece)
{
    exchange_of(s)->input.unreturned += piece.len;
    exchange_on_data(exchange_of(s), piece);
}

static void on_end(struct http2_stream *s) { exchange_on_end(exchange_of(s)); }

static void on_sent(struct http2_stream *s, size_t bytes)
{
    exchange_on_sent(exchange_of(s), bytes);
}

static void on_close(struct http2_stream *s, u32 error)
{
    (void)error;
    exchange_detach(exchange_of(s));
}

/* ---- exchanges ---- */

static struct http_field_list trailers_of(const struct grpc_exchange *x)
{
    struct http_field_list list = {x->output.trailers, 0};

    while (list.count < ARRAY_LEN(x->output.trailers) && list.at[list.count].name.len) list.count++;
    return list;
}

/* Returns whether a body follows. Without one, the trailers are part of the head. */
static bool send_head(struct grpc_exchange *x)
{
    struct http_field fields[5] = {{STR(":status"), STR("200")},
                                   {STR("content-type"), str_of(x->output.content_type)}};
    struct http_field_list list = {fields, 2}, trailers = trailers_of(x);
    bool has_body = x->head.verb != VERB_HEAD && (!x->is_finished || x->stream.out.len);
    char status[12];

    if (x->output.http_status != 200) {
        snprintf(status, sizeof status, "%u", x->output.http_status);
        fields[0].value = str_of(status);
    }
    for (u32 i = 0; !has_body && i < trailers.count; i++) fields[list.count++] = trailers.at[i];
    x->output.is_head_sent = true;
    http2_respond(x->conn->session, &x->stream, list, has_body);
    return has_body;
}

static void send_output(struct grpc_exchange *x)
{
    if (!x->output.is_head_sent && !send_head(x)) return;
    if (x->is_finished)
        http2_end(x->conn->session, &x->stream, trailers_of(x));
    else
        http2_send(x->conn->session, &x->stream);
}

static void abort_output(struct grpc_exchange *x)
{
    http2_reset(x->conn->session, &x->stream, HTTP2_CANCEL);
    grpc_conn_mark_dirty(x->conn);
}

static void want_input(struct grpc_exchange *x, bool wants)
{
    /* Until the client has our SETTINGS, its window is 64 KiB. */
    if (!wants || x->input.unreturned < 16 * KIB) return;
    http2_consume(x->conn->session, &x->stream, x->input.unreturned);
    x->input.unreturned = 0;
    grpc_conn_mark_dirty(x->conn);
}

/* ---- the connection ---- */

static void receive(struct grpc_conn *c)
{
    struct buf *in = &c->http.stream.in;

    if (!in->len || http2_queued_frames(c->session) > QUEUED_FRAMES_MAX) return;
    err e = http2_receive(c->session, buf_str(in));
    (void)e; /* the flush closes a session that has failed */
    buf_clear(in);
    if (http2_is_established(c->session) && !c->admission.is_rejected) c->close_at = NANOS_NEVER;
    grpc_conn_mark_dirty(c);
}

static void on_event(struct grpc_conn *c, const struct env_event *event)
{
    if (event->kind == ENV_CLOSED)
        grpc_conn_free(c);
    else if (event->kind == ENV_ENDED)
        grpc_conn_close(c, true);
    else if (c->state == GRPC_CONN_OPEN)
        receive(c);
}

static void flush(struct grpc_conn *c)
{
    struct stream *stream = &c->http.stream;
    size_t before = stream->out.len;

    bool has_more = http2_flush(c->session, &stream->out,
                                GRPC_SOCKET_BYTES - size_min(stream->unsent, GRPC_SOCKET_BYTES));
    c->written_bytes += stream->out.len - before;
    if (http2_is_done(c->session)) {
        c->server->stats.protocol_errors += http2_has_failed(c->session);
        grpc_conn_close(c, true);
        return;
    }
    receive(c);
    env_flush(c->server->config.env, stream);
    if (has_more && !stream->out.len && !stream->unsent) grpc_conn_mark_dirty(c);
}

static void stop(struct grpc_conn *c)
{
    http2_go_away(c->session);
    grpc_conn_mark_dirty(c);
}

void grpc_http2_start(struct grpc_conn *c)
{
    static const struct http2_handler handler = {on_open, on_field, on_fields_end, on_data,
                                                 on_end,  on_sent,  on_close};
    static const struct grpc_transport transport = {send_output, abort_output, want_input,
                                                    on_event,    flush,        stop};

    c->transport = &transport;
    c->session = http2_new(&(struct http2_config){.is_server = true,
                                                  .handler = &handler,
                                                  .owner = c,
                                                  .slabs = c->server->slabs,
                                                  .window_bytes = GRPC_WINDOW_BYTES,
                                                  .streams_max = c->server->config.calls_max,
                                                  .fields_bytes_max = GRPC_FIELDS_BYTES_MAX});
}
