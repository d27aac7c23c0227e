/* Exchanges as the requests of an HTTP/1.1 connection, one at a time, through server/http. */
#include "server/grpc/server_internal.h"

#include <stdio.h>

#define IDLE_TIMEOUT (120 * NANOS_SEC) /* between requests */

static struct grpc_conn *conn_of(struct http_conn *http)
{
    return CONTAINER_OF(http, struct grpc_conn, http);
}

static void detach_current(struct grpc_conn *c)
{
    struct grpc_exchange *x = c->current;

    c->current = NULL;
    if (x) exchange_detach(x);
}

/* ---- callbacks of the HTTP server ---- */

static void on_head(struct http_conn *http, const struct http_head *head)
{
    struct grpc_conn *c = conn_of(http);
    struct http_fields rest = head->fields;
    struct http_field field;

    assert(!c->current);
    c->current = exchange_open(c);
    exchange_set_verb(c->current, head->method);
    buf_append_str(&c->current->head.target, head->target);
    while (http_fields_next(&rest, &field)) exchange_add_field(c->current, field.name, field.value);
    exchange_route(c->current);
}

static void on_body(struct http_conn *http, str piece)
{
    exchange_on_data(conn_of(http)->current, piece);
}

static void on_end(struct http_conn *http)
{
    http_conn_set_timeout(http, NANOS_NEVER); /* a call may wait for any time */
    exchange_on_end(conn_of(http)->current);
}

static void on_writable(struct http_conn *http)
{
    struct grpc_conn *c = conn_of(http);

    if (c->current && c->current->output.bytes.len) grpc_conn_mark_dirty(c);
}

static void on_close(struct http_conn *http)
{
    conn_of(http)->state = GRPC_CONN_DRAINING;
    detach_current(conn_of(http));
}

static void free_conn(struct http_conn *http) { grpc_conn_free(conn_of(http)); }

/* ---- exchanges ---- */

static void send_output(struct grpc_exchange *x) { (void)x; /* the flush does it */ }

static void abort_output(struct grpc_exchange *x) { http_conn_abort(&x->conn->http); }

static void want_input(struct grpc_exchange *x, bool wants)
{
    struct http_conn *http = &x->conn->http;

    if (!wants && x->input.bytes.len >= GRPC_WINDOW_BYTES)
        http_conn_pause(http);
    else if (http->is_paused)
        http_conn_resume(http);
}

/* ---- the connection ---- */

static void on_event(struct grpc_conn *c, const struct env_event *event)
{
    http_server_on_event(&c->server->http, event);
    /* Nothing else tells that the client of a waiting call has gone. */
    if (event->kind == ENV_ENDED && c->current && c->current->method && !c->current->is_finished) {
        http_conn_abort(&c->http);
        detach_current(c);
    }
}

static void write_output(struct grpc_exchange *x, size_t bytes)
{
    buf_consume(&x->output.bytes, bytes);
    x->conn->written_bytes += bytes;
    exchange_on_sent(x, bytes);
}

/* A message of a stream is a line. Some clients parse each chunk as exactly one message.
 * A single large response leaves in pieces. */
static void write_line(struct grpc_exchange *x)
{
    str line = buf_str(&x->output.bytes);
    assert(line.at);
    if (!x->method->server_streams) line.len = size_min(line.len, GRPC_SOCKET_BYTES);
    const u8 *end = memchr(line.at, '\n', line.len);

    if (end) line.len = (size_t)(end - line.at) + 1;
    http_conn_write(&x->conn->http, line);
    write_output(x, line.len);
}

static void flush(struct grpc_conn *c)
{
    struct grpc_exchange *x = c->current;

    if (!x || !x->output.http_status || !(x->is_finished || x->method->server_streams)) return;
    if (!x->output.is_head_sent) {
        bool is_streamed = !x->is_finished ||
                           (x->method && x->output.bytes.len > GRPC_SOCKET_BYTES);
        char seconds[12];
        (void)snprintf(seconds, sizeof seconds, "%u", (x->output.retry_ms + 999) / 1000);
        const struct http_field retry = {STR("Retry-After"), str_of(seconds)};
        const struct http_response response = {.status = x->output.http_status,
                                               .fields = {&retry, x->output.retry_ms != 0},
                                               .content_type = x->output.content_type,
                                               .body = buf_str(&x->output.bytes),
                                               .is_streamed = is_streamed,
                                               .length = x->is_finished ? x->output.bytes.len
                                                                        : HTTP_LENGTH_UNKNOWN};
        x->output.is_head_sent = true;
        err e = http_conn_respond(&c->http, &response);
        assert(!e);
        if (!is_streamed) write_output(x, x->output.bytes.len);
    }
    while (x->output.bytes.len && http_conn_is_writable(&c->http)) write_line(x);
    if (!x->is_finished) http_conn_set_timeout(&c->http, NANOS_NEVER);
    if (!x->is_finished || x->output.bytes.len) return;
    if (http_conn_is_streaming(&c->http)) http_conn_end(&c->http);
    detach_current(c);
    if (c->server->is_stopping || c->admission.is_rejected) http_conn_abort(&c->http);
}

static void stop(struct grpc_conn *c)
{
    if (!c->current) http_conn_abort(&c->http);
}

void grpc_http1_start(struct grpc_conn *c)
{
    static const struct grpc_transport transport = {send_output, abort_output, want_input,
                                                    on_event,    flush,        stop};

    c->transport = &transport;
    if (!c->admission.is_rejected) c->close_at = NANOS_NEVER;
    http_server_adopt(&c->server->http, &c->http);
}

void grpc_http1_init(struct grpc_server *s)
{
    static const struct http_handler handler = {.on_close = on_close,
                                                .free_conn = free_conn,
                                                .on_head = on_head,
                                                .on_body = on_body,
                                                .on_end = on_end,
                                                .on_writable = on_writable};

    http_server_init(&s->http, &(struct http_server_config){
                                   .env = s->config.env,
                                   .now = s->config.now,
                                   .handler = &handler,
                                   /* input.c limits each message of a body. */
                                   .limits = {8 * KIB, GRPC_FIELDS_BYTES_MAX, UINT64_MAX},
                                   .input_bytes = INPUT_SMALL_BYTES,
                                   .output_bytes = GRPC_SOCKET_BYTES,
                                   .request_timeout = s->config.handshake_timeout,
                                   .idle_timeout = IDLE_TIMEOUT});
}
