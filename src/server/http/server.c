#include "server/http/server.h"

const char http_server_busy[] =
    "HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";

static void mark_dirty(struct http_conn *c)
{
    if (list_is_empty(&c->dirty)) list_push(&c->server->dirty, &c->dirty);
}

static bool has_output_room(const struct http_conn *c)
{
    return c->stream.out.len < c->server->config.output_bytes;
}

bool http_conn_is_open(const struct http_conn *c) { return c->state == HTTP_CONN_OPEN; }

bool http_conn_is_streaming(const struct http_conn *c)
{
    return http_conn_is_open(c) && c->is_streaming;
}

bool http_conn_is_writable(const struct http_conn *c)
{
    return http_conn_is_streaming(c) && has_output_room(c);
}

void http_conn_set_timeout(struct http_conn *c, nanos timeout)
{
    struct http_server *s = c->server;
    nanos now = *s->config.now;

    c->deadline = now + u64_min(timeout, NANOS_NEVER - now);
    s->next_deadline = u64_min(s->next_deadline, c->deadline);
}

void http_conn_abort(struct http_conn *c)
{
    if (!http_conn_is_open(c)) return;
    c->state = HTTP_CONN_CLOSING;
    mark_dirty(c);
}

/* ---- responses ---- */

static void note_output(struct http_conn *c)
{
    http_conn_set_timeout(c, c->server->config.idle_timeout);
    mark_dirty(c);
}

static void finish_response(struct http_conn *c)
{
    c->is_streaming = c->is_paused = false;
    c->reading = HTTP_READ_IDLE;
    if (!c->keep_alive || (c->input_ended && !c->stream.in.len)) http_conn_abort(c);
}

static err write_head(struct http_conn *c, const struct http_response *r, bool keep_alive)
{
    struct http_writer *w = &c->writer;

    http_write_status_line(w, &c->stream.out, r->status);
    if (r->content_type) http_write_field(w, STR("Content-Type"), str_of(r->content_type));
    if (http_status_has_body(r->status))
        http_write_framing(w, r->is_streamed ? r->length : r->body.len);
    http_write_fields(w, r->fields);
    if (!keep_alive)
        http_write_field(w, STR("Connection"), STR("close"));
    else if (http_conn_head(c)->minor_version == 0)
        http_write_field(w, STR("Connection"), STR("keep-alive"));
    http_write_fields(w, r->policy);
    return http_write_head_end(w);
}

err http_conn_respond(struct http_conn *c, const struct http_response *r)
{
    if (!http_conn_is_open(c)) return OK;
    assert(c->reading != HTTP_READ_IDLE);
    assert(!c->is_streaming);
    assert(r->status >= 200);

    const struct http_head *request = http_conn_head(c); /* NULL if it could not be parsed */
    bool keep_alive = c->keep_alive &&
                      (c->reading == HTTP_READ_DONE || request->framing == HTTP_FRAMING_NONE);
    err e = write_head(c, r, keep_alive);
    if (e) return e;
    c->keep_alive = keep_alive;
    c->owes_continue = false;
    note_output(c);

    bool is_head = request && str_equal(request->method, STR("HEAD"));
    if (is_head || !http_status_has_body(r->status)) {
        finish_response(c);
    } else if (r->is_streamed) {
        c->is_streaming = true;
    } else {
        http_write_body(&c->writer, r->body);
        finish_response(c);
    }
    return OK;
}

void http_conn_reject(struct http_conn *c, u32 status)
{
    const struct http_field no_store = {STR("Cache-Control"), STR("no-store")};
    struct buf body = {0};

    buf_printf(&body, "%s\n", http_reason(status));
    c->server->stats.bad_requests++;
    c->keep_alive = false;
    err e = http_conn_respond(c,
                              &(struct http_response){.status = status,
                                                      .content_type = "text/plain; charset=utf-8",
                                                      .policy = {&no_store, 1},
                                                      .body = buf_str(&body)});
    assert(!e);
    buf_done(&body);
}

void http_conn_write(struct http_conn *c, str piece)
{
    if (!http_conn_is_open(c)) return;
    assert(c->is_streaming);
    http_write_body(&c->writer, piece);
    note_output(c);
}

void http_conn_end(struct http_conn *c)
{
    if (!http_conn_is_open(c)) return;
    assert(c->is_streaming);
    http_write_body_end(&c->writer);
    note_output(c);
    finish_response(c);
}

/* ---- requests ---- */

const struct http_head *http_conn_head(const struct http_conn *c)
{
    return http_parser_head(c->parser);
}

struct http_fields http_conn_trailers(const struct http_conn *c)
{
    return http_parser_trailers(c->parser);
}

void http_conn_limit_body(struct http_conn *c, u64 bytes)
{
    http_parser_limit_body(c->parser, bytes);
}

void http_conn_pause(struct http_conn *c) { c->is_paused = c->reading == HTTP_READ_BODY; }

void http_conn_resume(struct http_conn *c)
{
    c->is_paused = false;
    mark_dirty(c);
}

static void send_continue(struct http_conn *c)
{
    http_write_status_line(&c->writer, &c->stream.out, 100);
    err e = http_write_head_end(&c->writer);
    assert(!e);
    c->owes_continue = false;
    mark_dirty(c);
}

static void dispatch(struct http_conn *c, const struct http_event *event)
{
    const struct http_handler *handler = c->server->config.handler;

    switch (event->kind) {
    case HTTP_EVENT_NEED_INPUT:
        if (c->owes_continue) send_continue(c);
        break;
    case HTTP_EVENT_HEAD:
        c->reading = HTTP_READ_BODY;
        c->keep_alive = http_conn_head(c)->keep_alive;
        c->owes_continue = http_conn_head(c)->expects_continue;
        handler->on_head(c, http_conn_head(c));
        break;
    case HTTP_EVENT_BODY: handler->on_body(c, event->body); break;
    case HTTP_EVENT_END:
        c->reading = HTTP_READ_DONE;
        c->server->stats.requests++;
        handler->on_end(c);
        break;
    case HTTP_EVENT_FAILED:
        if (c->is_streaming || !http_fault_status(event->fault))
            http_conn_abort(c);
        else
            http_conn_reject(c, http_fault_status(event->fault));
        break;
    }
}

static bool start_request(struct http_conn *c)
{
    http_parser_reset(c->parser);
    if (!c->stream.in.len && c->input_ended) http_conn_abort(c);
    if (!c->stream.in.len || !has_output_room(c)) return false;
    c->reading = HTTP_READ_HEAD;
    http_conn_set_timeout(c, c->server->config.request_timeout);
    return true;
}

/* Asks for one piece of a streamed response, so that no iteration is long. Then parses as far as
 * the handler and the output allow. */
static void serve(struct http_conn *c)
{
    struct buf *in = &c->stream.in;

    if (http_conn_is_writable(c)) c->server->config.handler->on_writable(c);
    while (http_conn_is_open(c) && c->reading != HTTP_READ_DONE && !c->is_paused) {
        if (c->reading == HTTP_READ_IDLE && !start_request(c)) return;
        struct http_event event = http_parse(c->parser, buf_str(in), c->input_ended);
        if (event.used) mark_dirty(c); /* the flush resumes reading */
        dispatch(c, &event);
        buf_consume(in, event.used);
        if (event.kind == HTTP_EVENT_NEED_INPUT) return;
    }
}

/* ---- connections ---- */

void http_server_adopt(struct http_server *s, struct http_conn *c)
{
    assert(c->stream.owner == c);
    c->server = s;
    c->parser = http_parser_new(HTTP_PARSE_REQUESTS, s->config.limits);
    list_init(&c->dirty);
    list_push(&s->conns, &c->link);
    s->stats.connected++;
    s->stats.accepted++;
    http_conn_set_timeout(c, s->config.request_timeout);
}

static void accept_conn(struct http_server *s, void *pending)
{
    struct env *env = s->config.env;

    if (s->stats.connected >= s->config.connections_max) {
        s->stats.rejected++;
        env->ops->refuse(env, pending, http_server_busy);
        return;
    }
    struct http_conn *c = s->config.handler->new_conn(s);
    *c = (struct http_conn){
        .stream = {.kind = s->config.kind, .owner = c, .roams = s->config.roams}};
    buf_init(&c->stream.in, s->config.input_bytes);
    http_server_adopt(s, c);
    env->ops->accept(env, pending, &c->stream);
}

static void stop_serving(struct http_conn *c, bool is_draining)
{
    bool was_served = c->state < HTTP_CONN_DRAINING;

    c->state = is_draining ? HTTP_CONN_DRAINING : HTTP_CONN_CLOSED;
    if (was_served) c->server->config.handler->on_close(c);
}

static void close_conn(struct http_conn *c, bool flush_first)
{
    stop_serving(c, flush_first);
    env_close(c->server->config.env, &c->stream, flush_first);
}

void http_conn_drop(struct http_conn *c)
{
    if (c->state != HTTP_CONN_CLOSED) close_conn(c, false);
}

static void free_conn(struct http_conn *c)
{
    stop_serving(c, false);
    c->server->stats.connected--;
    list_remove(&c->link);
    list_remove(&c->dirty);
    http_parser_free(c->parser);
    buf_done(&c->stream.in);
    buf_done(&c->stream.out);
    c->server->config.handler->free_conn(c);
}

void http_server_init(struct http_server *s, const struct http_server_config *config)
{
    assert(config->input_bytes > 0);
    assert(config->output_bytes > 0);
    *s = (struct http_server){.config = *config, .next_deadline = NANOS_NEVER};
    list_init(&s->conns);
    list_init(&s->dirty);
}

void http_server_done(struct http_server *s)
{
    LIST_EACH_SAFE(at, &s->conns) free_conn(CONTAINER_OF(at, struct http_conn, link));
}

void http_server_on_event(struct http_server *s, const struct env_event *event)
{
    if (event->kind == ENV_ACCEPTED) {
        accept_conn(s, event->pending);
        return;
    }
    struct http_conn *c = event->stream->owner;
    if (event->kind == ENV_CLOSED) {
        free_conn(c);
        return;
    }
    if (event->kind == ENV_ENDED) { /* a half-close: complete requests still get responses */
        c->input_ended = true;
        mark_dirty(c);
    }
    serve(c);
}

/* A draining connection times out too: a client that never reads must not keep its slot. */
static void close_expired(struct http_server *s)
{
    nanos now = *s->config.now;

    if (now < s->next_deadline) return;
    s->next_deadline = NANOS_NEVER;
    LIST_EACH(at, &s->conns)
    {
        struct http_conn *c = CONTAINER_OF(at, struct http_conn, link);
        if (c->state == HTTP_CONN_CLOSED) continue;
        if (c->deadline > now) {
            s->next_deadline = u64_min(s->next_deadline, c->deadline);
        } else {
            s->stats.timed_out++;
            close_conn(c, false);
        }
    }
}

void http_server_flush(struct http_server *s)
{
    struct list batch, *at;

    list_init(&batch);
    list_splice(&batch, &s->dirty);
    while ((at = list_first(&batch))) {
        struct http_conn *c = CONTAINER_OF(at, struct http_conn, dirty);
        list_remove(at);
        if (c->state >= HTTP_CONN_DRAINING) continue;
        env_flush(s->config.env, &c->stream);
        if (c->state == HTTP_CONN_CLOSING)
            close_conn(c, true);
        else
            serve(c);
    }
    close_expired(s);
}

nanos http_server_deadline(const struct http_server *s)
{
    return list_is_empty(&s->dirty) ? s->next_deadline : *s->config.now;
}
