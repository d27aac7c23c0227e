#include "server/http/client.h"

void http_client_init(struct http_client_conn *c, const struct http_client_config *config)
{
    assert(config->input_bytes > 0);
    *c = (struct http_client_conn){.config = *config,
                                   .parser = http_parser_new(HTTP_PARSE_RESPONSES, config->limits)};
}

void http_client_done(struct http_client_conn *c)
{
    http_parser_free(c->parser);
    c->parser = NULL;
    buf_done(&c->stream.in);
    buf_done(&c->stream.out);
    buf_done(&c->body);
}

bool http_client_is_busy(const struct http_client_conn *c) { return c->is_busy; }
bool http_client_is_closed(const struct http_client_conn *c)
{
    return c->state == HTTP_CLIENT_CLOSED;
}

static bool is_live(const struct http_client_conn *c)
{
    return c->state == HTTP_CLIENT_DIALING || c->state == HTTP_CLIENT_OPEN;
}

static void close_with(struct http_client_conn *c, enum http_fault fault)
{
    if (!is_live(c)) return;
    c->state = HTTP_CLIENT_CLOSING;
    c->fault = fault;
    c->is_streaming = false;
    env_close(c->config.env, &c->stream, false);
}

void http_client_close(struct http_client_conn *c) { close_with(c, HTTP_FAULT_CANCELLED); }

/* ---- the request ---- */

static err write_head(struct http_client_conn *c, const struct http_client_request *r)
{
    struct http_writer *w = &c->writer;

    http_write_request_line(w, &c->stream.out, r->method, r->target);
    http_write_host(w, c->config.host, c->config.port);
    if (r->content_type) http_write_field(w, STR("Content-Type"), str_of(r->content_type));
    if (r->is_streamed)
        http_write_framing(w, r->length);
    else if (r->body.len ||
             !(str_equal(r->method, STR("GET")) || str_equal(r->method, STR("HEAD"))))
        http_write_framing(w, r->body.len);
    http_write_fields(w, r->fields);
    if (!c->config.keep_alive) http_write_field(w, STR("Connection"), STR("close"));
    return http_write_head_end(w);
}

static void dial(struct http_client_conn *c)
{
    struct env *env = c->config.env;

    c->stream = (struct stream){.out = c->stream.out,
                                .kind = c->config.kind,
                                .owner = c,
                                .is_to_stranger = true,
                                .by_tls = c->config.by_tls,
                                .by_link_ca = c->config.by_link_ca};
    buf_init(&c->stream.in, c->config.input_bytes);
    c->state = HTTP_CLIENT_DIALING;
    c->was_connected = c->input_ended = false;
    env->ops->dial(env, c->config.host, c->config.port, &c->stream);
}

err http_client_send(struct http_client_conn *c, const struct http_client_request *r)
{
    assert(!r->is_streamed || c->config.output_bytes > 0);
    if (c->is_busy || c->state == HTTP_CLIENT_CLOSING) return ERR_FULL;
    err e = write_head(c, r);
    if (e) return e;
    if (!r->is_streamed) http_write_body(&c->writer, r->body);

    http_parser_reset(c->parser);
    if (str_equal(r->method, STR("HEAD"))) http_parser_expect_no_body(c->parser);
    buf_done(&c->body);
    c->deadline = r->deadline;
    c->is_busy = c->is_dirty = true;
    c->is_streaming = r->is_streamed;
    c->is_paused = false;
    if (c->state == HTTP_CLIENT_CLOSED) dial(c);
    return OK;
}

bool http_client_is_writable(const struct http_client_conn *c)
{
    return c->is_streaming && c->stream.out.len < c->config.output_bytes;
}

void http_client_write(struct http_client_conn *c, str piece)
{
    if (!c->is_streaming) return;
    http_write_body(&c->writer, piece);
    c->is_dirty = true;
}

void http_client_end(struct http_client_conn *c)
{
    if (!c->is_streaming) return;
    http_write_body_end(&c->writer);
    c->is_streaming = false;
    c->is_dirty = true;
}

/* ---- the response ---- */

const struct http_head *http_client_head(const struct http_client_conn *c)
{
    return http_parser_head(c->parser);
}

void http_client_pause(struct http_client_conn *c) { c->is_paused = true; }

void http_client_resume(struct http_client_conn *c)
{
    c->is_paused = false;
    c->is_dirty = true;
}

/* The last use of `c` in its caller: the handler may free it. */
static void finish(struct http_client_conn *c, enum http_fault fault)
{
    c->is_busy = c->is_streaming = false;
    c->config.handler->on_done(c, fault);
}

static bool is_reusable(const struct http_client_conn *c)
{
    return c->config.keep_alive && http_client_head(c)->keep_alive && !c->is_streaming &&
           !c->input_ended && !c->stream.in.len && !c->stream.out.len;
}

/* Asks for one piece of a streamed request, then parses as far as the handler allows. */
static void exchange(struct http_client_conn *c)
{
    const struct http_client_handler *handler = c->config.handler;
    struct buf *in = &c->stream.in;

    if (http_client_is_writable(c)) handler->on_writable(c);
    while (c->state == HTTP_CLIENT_OPEN && !c->is_paused) {
        struct http_event event = http_parse(c->parser, buf_str(in), c->input_ended);
        if (event.kind == HTTP_EVENT_HEAD && handler->on_head)
            handler->on_head(c, http_client_head(c));
        if (event.kind == HTTP_EVENT_BODY && handler->on_body) handler->on_body(c, event.body);
        if (event.kind == HTTP_EVENT_BODY && !handler->on_body)
            buf_append_str(&c->body, event.body);
        buf_consume(in, event.used);
        if (event.used) c->is_dirty = true; /* the flush resumes reading */

        if (event.kind == HTTP_EVENT_NEED_INPUT) return;
        if (event.kind == HTTP_EVENT_END && is_reusable(c)) {
            finish(c, HTTP_FAULT_NONE);
            return;
        }
        if (event.kind == HTTP_EVENT_END || event.kind == HTTP_EVENT_FAILED)
            close_with(c, event.fault);
    }
}

static void on_closed(struct http_client_conn *c)
{
    if (c->state == HTTP_CLIENT_DIALING) c->fault = HTTP_FAULT_NO_CONNECTION;
    if (c->state == HTTP_CLIENT_OPEN) c->fault = HTTP_FAULT_TRUNCATED;
    c->state = HTTP_CLIENT_CLOSED;
    buf_done(&c->stream.in);
    buf_done(&c->stream.out);
    if (c->is_busy) finish(c, c->fault);
}

void http_client_on_event(struct http_client_conn *c, const struct env_event *event)
{
    if (event->kind == ENV_CLOSED) {
        on_closed(c);
        return;
    }
    if (event->kind == ENV_CONNECTED && event->result == OK) {
        c->was_connected = true;
        if (c->state == HTTP_CLIENT_DIALING) c->state = HTTP_CLIENT_OPEN;
    }
    if (event->kind == ENV_ENDED) c->input_ended = true;
    if (c->state != HTTP_CLIENT_OPEN) return;
    if (c->is_busy)
        exchange(c);
    else if (c->input_ended || c->stream.in.len) /* an idle connection must stay silent */
        http_client_close(c);
}

void http_client_flush(struct http_client_conn *c, nanos now)
{
    if (c->is_busy && now >= c->deadline) close_with(c, HTTP_FAULT_TIMEOUT);
    if (c->state != HTTP_CLIENT_OPEN || !c->is_dirty) return;
    c->is_dirty = false;
    env_flush(c->config.env, &c->stream);
    if (c->is_busy) exchange(c);
}

nanos http_client_deadline(const struct http_client_conn *c)
{
    if (c->state == HTTP_CLIENT_OPEN && c->is_dirty) return 0;
    return c->is_busy && is_live(c) ? c->deadline : NANOS_NEVER;
}
