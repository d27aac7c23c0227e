/* See client.h. */
#include "server/resp/client.h"

#include "wire/resp/resp.h"

#include <stdio.h>

#define TYPE_BYTES "+-:$*_,#(=!~%|"

const char *resp_fault_text(enum resp_fault fault)
{
    static const char *const texts[] = {
        [RESP_FAULT_NONE] = "the request was cancelled",
        [RESP_FAULT_NO_CONNECTION] = "the connection or its TLS handshake failed",
        [RESP_FAULT_LOGIN] = "the login was refused",
        [RESP_FAULT_CLOSED] = "the server closed the connection",
        [RESP_FAULT_TIMEOUT] = "the server did not answer in time",
        [RESP_FAULT_MALFORMED] = "the server sent something other than a reply",
        [RESP_FAULT_TOO_LARGE] = "a reply is too large"};

    return texts[fault];
}

void resp_client_init(struct resp_client *c, const struct resp_client_config *config)
{
    assert(config->reply_bytes_max > 0);
    *c = (struct resp_client){.config = *config};
}

void resp_client_done(struct resp_client *c)
{
    buf_done(&c->stream.in);
    buf_done(&c->stream.out);
    buf_done(&c->held);
}

bool resp_client_is_closed(const struct resp_client *c) { return c->state == RESP_CLIENT_CLOSED; }

bool resp_client_is_open(const struct resp_client *c)
{
    return c->state != RESP_CLIENT_CLOSED && c->state != RESP_CLIENT_CLOSING;
}

static bool is_connected(const struct resp_client *c)
{
    return c->state == RESP_CLIENT_LOGGING_IN || c->state == RESP_CLIENT_READY;
}

static void close_with(struct resp_client *c, enum resp_fault fault)
{
    if (!resp_client_is_open(c)) return;
    c->state = RESP_CLIENT_CLOSING;
    c->fault = fault;
    env_close(c->config.env, &c->stream, false);
}

void resp_client_close(struct resp_client *c) { close_with(c, RESP_FAULT_NONE); }

/* ---- Commands ---- */

void resp_client_dial(struct resp_client *c, str user, str password, nanos now)
{
    const struct resp_client_config config = c->config;
    struct resp_writer w = {&c->stream.out, 2};

    assert(resp_client_is_closed(c));
    *c = (struct resp_client){.stream = {.kind = config.kind,
                                         .owner = c,
                                         .is_to_stranger = true,
                                         .by_tls = config.by_tls},
                              .config = config,
                              .state = RESP_CLIENT_DIALING,
                              .deadline = now + config.connect_timeout,
                              .has_login = password.len > 0};
    buf_init(&c->stream.in, config.reply_bytes_max);
    if (c->has_login) {
        resp_array(&w, user.len ? 3 : 2);
        resp_bulk_text(&w, "AUTH");
        if (user.len) resp_bulk(&w, user);
        resp_bulk(&w, password);
    }
    config.env->ops->dial(config.env, config.host, config.port, &c->stream);
}

void resp_client_send(struct resp_client *c, str commands, u32 count, nanos timeout, nanos now)
{
    bool is_ready = c->state == RESP_CLIENT_READY;

    assert(resp_client_is_open(c));
    buf_append_str(is_ready ? &c->stream.out : &c->held, commands);
    if (is_ready && !c->awaited) c->deadline = now + timeout;
    c->awaited += count;
    c->timeout = timeout;
    c->is_dirty = true;
}

static void become_ready(struct resp_client *c)
{
    c->state = RESP_CLIENT_READY;
    c->was_ready = c->is_dirty = c->has_progressed = true;
    buf_append_str(&c->stream.out, buf_str(&c->held));
    buf_done(&c->held);
}

/* ---- Replies ---- */

static void take_login_reply(struct resp_client *c, str reply)
{
    if (str_equal(reply, STR("+OK\r\n"))) {
        become_ready(c);
        return;
    }
    size_t len = reply.at[0] == '-' ? size_min(reply.len - 3, sizeof c->login_error) : 0;
    (void)snprintf(c->login_error, sizeof c->login_error, "%.*s", (int)len,
                   (const char *)reply.at + 1);
    close_with(c, RESP_FAULT_LOGIN);
}

static void take_replies(struct resp_client *c)
{
    struct buf *in = &c->stream.in;

    while (is_connected(c) && in->len) {
        u8 type = buf_bytes(in)[0];
        if (!type || !strchr(TYPE_BYTES, type) || (c->state == RESP_CLIENT_READY && !c->awaited)) {
            close_with(c, RESP_FAULT_MALFORMED);
            return;
        }
        str reply = str_from(buf_bytes(in), resp_value_length(buf_str(in)));
        if (!reply.len) {
            if (!buf_room(in)) close_with(c, RESP_FAULT_TOO_LARGE);
            return;
        }
        if (c->state == RESP_CLIENT_LOGGING_IN) {
            take_login_reply(c, reply);
        } else {
            c->awaited--;
            c->config.handler->on_reply(c, reply);
        }
        buf_consume(in, reply.len);
    }
}

static void on_closed(struct resp_client *c)
{
    if (c->state == RESP_CLIENT_DIALING) c->fault = RESP_FAULT_NO_CONNECTION;
    if (is_connected(c)) c->fault = RESP_FAULT_CLOSED;
    c->state = RESP_CLIENT_CLOSED;
    resp_client_done(c);
    c->config.handler->on_closed(c);
}

void resp_client_on_event(struct resp_client *c, const struct env_event *event)
{
    if (event->kind == ENV_CLOSED) {
        on_closed(c);
        return;
    }
    if (event->kind == ENV_CONNECTED && event->result == OK && c->state == RESP_CLIENT_DIALING) {
        c->state = RESP_CLIENT_LOGGING_IN;
        if (!c->has_login) become_ready(c);
    }
    if (!is_connected(c)) return;
    c->is_dirty = c->has_progressed = true; /* the flush also resumes reading */
    take_replies(c);
    if (event->kind == ENV_ENDED) close_with(c, RESP_FAULT_CLOSED);
}

/* ---- The event loop ---- */

static bool has_deadline(const struct resp_client *c)
{
    return resp_client_is_open(c) && (c->state != RESP_CLIENT_READY || c->awaited);
}

void resp_client_flush(struct resp_client *c, nanos now)
{
    if (c->has_progressed && c->state == RESP_CLIENT_READY) c->deadline = now + c->timeout;
    c->has_progressed = false;
    if (has_deadline(c) && now >= c->deadline) close_with(c, RESP_FAULT_TIMEOUT);
    if (!is_connected(c) || !c->is_dirty) return;
    c->is_dirty = false;
    env_flush(c->config.env, &c->stream);
}

nanos resp_client_deadline(const struct resp_client *c)
{
    if (is_connected(c) && c->is_dirty) return 0;
    return has_deadline(c) ? c->deadline : NANOS_NEVER;
}
