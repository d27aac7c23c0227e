/* From the handler to the body of a response, in the format of the request. */
#include "server/grpc/server_internal.h"
#include "wire/grpc/frame.h"
#include "wire/json/unicode.h"

#include <stdarg.h>
#include <stdio.h>

#define MESSAGE_BYTES_MAX (2 * KIB) /* of a status: clients limit the size of trailers */
#define IDLE_BUFFER_BYTES (16 * KIB)

/* ---- back-pressure ---- */

/* An exchange with nothing unsent is always writable. Otherwise a few stalled calls could use up the
 * limit of their connection and starve the others. */
static bool is_writable(const struct grpc_exchange *x)
{
    const struct grpc_server_config *config = &x->conn->server->config;
    size_t unsent = exchange_unsent(x);

    return !x->is_finished && (!unsent || (unsent < config->call_output_bytes &&
                                           x->conn->output_bytes < config->conn_output_bytes));
}

static void queue_if_writable(struct grpc_exchange *x)
{
    if (x->output.wants_writable && is_writable(x) && list_is_empty(&x->writable))
        list_push(&x->conn->server->writable, &x->writable);
}

void exchange_on_sent(struct grpc_exchange *x, size_t bytes)
{
    x->conn->output_bytes -= bytes;
    if (!x->output.bytes.len && x->output.bytes.cap > IDLE_BUFFER_BYTES) buf_done(&x->output.bytes);
    queue_if_writable(x);
}

void exchange_notify_writable(struct grpc_server *s)
{
    struct list batch, *at;

    list_init(&batch);
    list_splice(&batch, &s->writable);
    while ((at = list_first(&batch))) {
        struct grpc_exchange *x = CONTAINER_OF(at, struct grpc_exchange, writable);
        list_remove(at);
        if (!is_writable(x)) continue; /* it has unsent bytes, so exchange_on_sent follows */
        x->output.wants_writable = false;
        if (s->config.handler->on_writable) s->config.handler->on_writable(x->call);
    }
}

bool grpc_call_is_open(const struct grpc_call *call)
{
    return call->exchange && !call->exchange->is_finished;
}

bool grpc_call_is_writable(const struct grpc_call *call)
{
    return call->exchange && is_writable(call->exchange);
}

size_t grpc_call_unsent(const struct grpc_call *call)
{
    return call->exchange ? exchange_unsent(call->exchange) : 0;
}

void grpc_call_want_writable(struct grpc_call *call)
{
    if (!grpc_call_is_open(call)) return;
    call->exchange->output.wants_writable = true;
    queue_if_writable(call->exchange);
}

/* ---- messages ---- */

static bool is_server_stream(const struct grpc_exchange *x)
{
    return x->method && x->method->server_streams;
}

/* output.bytes had `before` bytes. */
static void note_output(struct grpc_exchange *x, size_t before)
{
    x->conn->output_bytes += x->output.bytes.len - before;
    if (!x->output.http_status) x->output.http_status = 200;
    if (!x->output.content_type)
        x->output.content_type = x->format == EXCHANGE_GRPC ? "application/grpc"
                                                            : "application/json";
    if (!is_writable(x)) x->output.wants_writable = true;
    if (x->is_finished || is_server_stream(x)) x->conn->transport->send(x);
    grpc_conn_mark_dirty(x->conn);
}

static void note_messages(struct grpc_exchange *x, size_t before, u32 count)
{
    struct grpc_server_stats *stats = &x->conn->server->stats;

    stats->messages_sent += count;
    stats->bytes_sent += x->output.bytes.len - before;
    exchange_stats(x)->messages_sent += count;
    note_output(x, before);
}

void grpc_frame_response(const struct grpc_method *method, bool is_json,
                         const ProtobufCMessage *message, struct buf *out)
{
    assert(message->descriptor == method->response);
    if (!is_json) {
        grpc_frame_put(message, out);
        return;
    }
    if (method->server_streams) buf_append_text(out, "{\"result\":");
    protobuf_to_json(message, out);
    if (method->server_streams) buf_append_text(out, "}\n");
}

void grpc_call_send(struct grpc_call *call, const ProtobufCMessage *message)
{
    if (!grpc_call_is_open(call)) return;
    struct grpc_exchange *x = call->exchange;
    size_t before = x->output.bytes.len;

    grpc_frame_response(x->method, x->format != EXCHANGE_GRPC, message, &x->output.bytes);
    note_messages(x, before, 1);
}

void grpc_call_send_framed(struct grpc_call *call, struct buf *framed, u32 count)
{
    if (!grpc_call_is_open(call)) return;
    struct grpc_exchange *x = call->exchange;
    size_t before = x->output.bytes.len;

    buf_append_owned(&x->output.bytes, framed);
    note_messages(x, before, count);
}

static void send_encoded_as_json(struct grpc_call *call, const str *pieces, u32 count)
{
    struct mem_arena arena = {0};
    struct buf whole = {0};
    ProtobufCMessage *message;

    for (u32 i = 0; i < count; i++) buf_append_str(&whole, pieces[i]);
    if (protobuf_decode(call->method->response, buf_str(&whole), PROTOBUF_TRUSTED, &arena,
                        &message))
        grpc_call_finish(call, GRPC_INTERNAL, "the response cannot be converted to JSON");
    else
        grpc_call_send(call, message);
    mem_arena_done(&arena);
    buf_done(&whole);
}

void grpc_call_send_encoded(struct grpc_call *call, const str *pieces, u32 count)
{
    if (!grpc_call_is_open(call)) return;
    struct grpc_exchange *x = call->exchange;
    size_t before = x->output.bytes.len;

    if (x->format == EXCHANGE_JSON) {
        send_encoded_as_json(call, pieces, count);
        return;
    }
    grpc_frame_put_encoded(pieces, count, &x->output.bytes);
    note_messages(x, before, 1);
}

/* ---- the status ---- */

static void set_trailers(struct grpc_exchange *x, enum grpc_code code, str message)
{
    struct buf *text = &x->output.text;

    x->output.trailers[0] = (struct http_field){STR("grpc-status"), STR("0")};
    if (code == GRPC_OK) return;
    buf_printf(text, "%u", (u32)code);
    size_t digits = text->len;
    grpc_message_escape(message, text);
    size_t end = text->len;
    if (x->output.retry_ms) {
        buf_printf(text, "%u", x->output.retry_ms);
        x->output.trailers[2] = (struct http_field){
            STR("grpc-retry-pushback-ms"), str_from(buf_bytes(text) + end, text->len - end)};
    }
    x->output.trailers[0].value = str_from(buf_bytes(text), digits);
    x->output.trailers[1] = (struct http_field){STR("grpc-message"),
                                                str_from(buf_bytes(text) + digits, end - digits)};
}

static void append_json_error(struct grpc_exchange *x, enum grpc_code code, str message)
{
    struct buf *out = &x->output.bytes;

    if (!x->output.http_status) x->output.http_status = grpc_code_http_status(code);
    if (is_server_stream(x)) buf_append_text(out, "{\"error\":");
    buf_printf(out, "{\"code\":%u,\"message\":", (u32)code);
    json_put_unicode(out, message);
    buf_append_text(out, is_server_stream(x) ? "}}\n" : "}");
}

void exchange_finish(struct grpc_exchange *x, enum grpc_code code, const char *message)
{
    str text = message ? str_from(message, strnlen(message, MESSAGE_BYTES_MAX)) : STR("");

    if (x->is_finished) return;
    if (code != GRPC_OK && !is_server_stream(x) && x->output.bytes.len) {
        x->conn->output_bytes -= x->output.bytes.len; /* an error replaces a single response */
        buf_clear(&x->output.bytes);
        x->output.http_status = 0;
    }
    size_t before = x->output.bytes.len;
    if (x->format == EXCHANGE_GRPC)
        set_trailers(x, code, text);
    else if (code != GRPC_OK)
        append_json_error(x, code, text);
    exchange_mark_finished(x, code);
    note_output(x, before);
}

void exchange_fail(struct grpc_exchange *x, enum grpc_code code, const char *format, ...)
{
    char message[256];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    exchange_finish(x, code, message);
}

void grpc_call_finish(struct grpc_call *call, enum grpc_code code, const char *message)
{
    assert(code < GRPC_CODE_COUNT);
    if (call->exchange) exchange_finish(call->exchange, code, message);
}

void grpc_call_refuse(struct grpc_call *call, struct quota_refusal why)
{
    if (!grpc_call_is_open(call)) return;
    struct grpc_conn *c = call->conn;
    struct grpc_status status = c->server->config.overloaded;

    admission_count_limit(c->server->config.admission, why.limit);
    call->exchange->output.retry_ms = why.retry_ms;
    exchange_finish(call->exchange, status.code, status.message);
    if (!why.closes) return;
    if (grpc_conn_is_http2(c))
        c->transport->stop(c);
    else
        http_conn_close_after_response(&c->http);
}

void grpc_call_reply(struct grpc_call *call, const ProtobufCMessage *message)
{
    grpc_call_send(call, message);
    grpc_call_finish(call, GRPC_OK, NULL);
}

void grpc_call_respond(struct grpc_call *call, u32 status, const char *content_type, str body)
{
    if (!grpc_call_is_open(call)) return;
    struct grpc_exchange *x = call->exchange;

    assert(x->format == EXCHANGE_GET);
    buf_append_text(&x->output.text, content_type ? content_type : "text/plain; charset=utf-8");
    buf_append_u8(&x->output.text, 0);
    x->output.content_type = (const char *)buf_bytes(&x->output.text);
    x->output.http_status = status;
    buf_append_str(&x->output.bytes, body);
    exchange_mark_finished(x, GRPC_OK);
    note_output(x, 0);
}
