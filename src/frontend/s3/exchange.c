/* Between the callbacks of server/http and the coroutine of a request. */
#include "frontend/s3/s3_internal.h"

#include "runtime/env/run_queue.h"
#include "server/admission/admission.h"
#include "server/gateway/routes.h"
#include "server/node/latency.h"
#include "server/node/node.h"
#include "server/object_cache/cache.h"

#include <stdarg.h>
#include <stdio.h>

#define CALLS_MAX         16384
#define PROGRESS_INTERVAL (2 * NANOS_SEC)
/* A client that is still sending may miss a response after which the connection closes. */
#define DISCARD_TIME (2 * NANOS_SEC)

struct s3_conn {
    struct http_conn http;
    struct s3_call *call;
    struct quota_seat *seat;
    char peer[64]; /* empty: not asked for yet */
};

static struct s3_conn *conn_of(struct http_conn *http)
{
    return CONTAINER_OF(http, struct s3_conn, http);
}

static void detach(struct s3_call *call)
{
    if (!call->http) return;
    call->http->stream.in.limit = size_max(S3_INPUT_BYTES, call->http->stream.in.len);
    conn_of(call->http)->call = NULL;
    call->http = NULL;
}

str s3_keep(struct s3_call *call, str text)
{
    u8 *copy = mem_arena_alloc(&call->arena, text.len + 1);

    mem_copy(copy, text.at, text.len);
    return str_from(copy, text.len);
}

str s3_keep_buf(struct s3_call *call, struct buf *text)
{
    str copy = s3_keep(call, buf_str(text));

    buf_done(text);
    return copy;
}

i64 s3_now(const struct s3_call *call) { return s3_seconds(node_time_us(call->frontend->node)); }

void s3_call_free(struct s3_call *call)
{
    if (call->http) http_conn_abort(call->http);
    detach(call);
    transfer_end(&call->transfer);
    call->frontend->call_count--;
    list_remove(&call->link);
    principal_done(&call->principal);
    auth_wipe(&call->signer, sizeof call->signer);
    object_cache_close(call->cache);
    bucket_answer_done(&call->answer);
    buf_done(&call->input);
    buf_done(&call->body);
    mem_free(call->fields);
    mem_arena_done(&call->arena);
    mem_free(call);
}

/* ---- The callbacks ---- */

static struct http_conn *new_conn(struct http_server *server)
{
    (void)server;
    return &((struct s3_conn *)mem_zalloc(sizeof(struct s3_conn)))->http;
}

static struct s3_frontend *frontend_of(struct http_conn *http)
{
    return CONTAINER_OF(http->server, struct s3_frontend, http);
}

static struct quotas *quotas_of(const struct s3_frontend *f)
{
    return &node_admission(f->node)->quotas;
}

static void wake_call(struct http_conn *http)
{
    if (conn_of(http)->call) coroutine_wake(conn_of(http)->call->co);
}

static void on_close(struct http_conn *http)
{
    wake_call(http);
    if (conn_of(http)->call) detach(conn_of(http)->call);
}

static void free_conn(struct http_conn *http)
{
    quotas_leave(quotas_of(frontend_of(http)), &conn_of(http)->seat);
    mem_free(conn_of(http));
}

static void on_head(struct http_conn *http, const struct http_head *head)
{
    struct s3_frontend *f = frontend_of(http);
    struct s3_conn *conn = conn_of(http);
    struct env *env = f->self->env;

    if (f->call_count == CALLS_MAX) {
        http_conn_reject(http, 503);
        return;
    }
    struct s3_call *call = mem_zalloc(sizeof *call);
    f->call_count++;
    if (!conn->peer[0]) env_peer_name(env, &http->stream, conn->peer, sizeof conn->peer);
    conn->call = call;
    call->frontend = f;
    call->http = http;
    call->head = (struct s3_head){s3_keep(call, head->method),
                                  s3_keep(call, head->target),
                                  {s3_keep(call, head->fields.text)}};
    call->length = head->framing == HTTP_FRAMING_CHUNKED ? HTTP_LENGTH_UNKNOWN : head->length;
    call->awaits_continue = head->expects_continue && call->length;
    call->input_max = S3_INPUT_BYTES;
    call->silent_since = f->self->now;
    mem_copy(call->peer, conn->peer, sizeof call->peer);
    principal_init(node_access(f->node), &call->principal, call->peer,
                   env_peer_proof(env, &http->stream));
    list_push(&f->calls, &call->link);
    call->co = objects_start(node_objects(f->node), s3_serve, call);
    coroutine_set_owner(call->co, OWNER_UNAUTHENTICATED);
    if (call->awaits_continue) http_conn_pause(http);
}

static void on_body(struct http_conn *http, str piece)
{
    struct s3_call *call = conn_of(http)->call;

    if (!call) return;
    call->frontend->stats.bytes_in += piece.len;
    buf_append_str(&call->input, piece);
    http_conn_set_timeout(http, S3_IDLE_TIME);
    if (call->input.len >= call->input_max) http_conn_pause(http);
    if (call->input.len >= size_min(call->input_wanted, call->input_max)) coroutine_wake(call->co);
}

static void on_end(struct http_conn *http)
{
    struct s3_call *call = conn_of(http)->call;

    if (!call) return;
    call->input_ended = true;
    call->input_ended_at = call->frontend->self->now;
    wake_call(http);
}

const struct http_handler s3_http_handler = {.new_conn = new_conn,
                                             .on_close = on_close,
                                             .free_conn = free_conn,
                                             .on_head = on_head,
                                             .on_body = on_body,
                                             .on_end = on_end,
                                             .on_writable = wake_call};

/* ---- Quotas ---- */

enum s3_error s3_count_request(struct s3_call *call)
{
    struct s3_frontend *f = call->frontend;
    const struct core *map = objects_map(call->co);
    const struct core_keyspace *k = map && call->bucket ? core_keyspace(map, call->bucket) : NULL;
    struct quota of_user = access_quota(node_access(f->node), &call->principal);
    struct quota_request r = quota_request_of(f->self->now, call->bucket,
                                              k ? routes_quota_of(k) : (struct quota){0},
                                              principal_name(&call->principal), of_user);

    if (!call->http) return S3_CLIENT_GONE;
    coroutine_set_owner(call->co, call->bucket); /* 0 is OWNER_CONNECTIONS */
    run_queue_switch(owner_find(f->self->env, call->bucket));
    struct quota_refusal why = quotas_admit(quotas_of(f), &conn_of(call->http)->seat, &r);
    if (!why.limit) {
        struct hot_keys *hot = &node_admission(f->node)->hot_keys;
        (void)quotas_charge(quotas_of(f), &r, 1);
        if (call->request.key.len && hot_keys_is_due(hot))
            hot_keys_note(hot, call->bucket, 0, call->request.key, r.now);
        return S3_OK;
    }
    struct buf detail = {0};
    admission_count_limit(node_admission(f->node), why.limit);
    buf_printf(&detail, "The quota is used up: limit=%s", limit_rows[why.limit].name);
    call->error_detail = s3_keep_buf(call, &detail);
    call->retry_seconds = (why.retry_ms + 999) / 1000;
    if (why.closes) http_conn_close_after_response(call->http);
    return S3_SLOW_DOWN;
}

/* ---- The request's body ---- */

enum s3_error s3_keep_alive(struct s3_call *call)
{
    if (!call->http || !http_conn_is_open(call->http)) return S3_CLIENT_GONE;
    http_conn_set_timeout(call->http, S3_IDLE_TIME);
    return S3_OK;
}

static void discard_input(struct s3_call *call)
{
    nanos until = coroutine_now(call->co) + DISCARD_TIME;

    while (!call->input_ended && !call->awaits_continue && coroutine_now(call->co) < until) {
        transfer_end(&call->transfer);
        buf_done(&call->input);
        if (s3_await_input(call, S3_INPUT_BYTES, until)) return;
    }
}

/* ---- The response ---- */

void s3_add_field(struct s3_call *call, str name, str value)
{
    call->fields = mem_grow(call->fields, call->field_count, &call->field_cap,
                            sizeof *call->fields);
    call->fields[call->field_count++] = (struct http_field){s3_keep(call, name),
                                                            s3_keep(call, value)};
}

void s3_add_fieldf(struct s3_call *call, const char *name, const char *format, ...)
{
    char value[128];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(value, sizeof value, format, args);
    va_end(args);
    s3_add_field(call, str_of(name), str_of(value));
}

/* From the end of the request to the head of the response, so that neither a slow client nor the
 * size of an object counts. The other operations take as long as their work is large. */
static void count_latency(const struct s3_call *call, u32 status)
{
    enum s3_operation op = call->operation;
    bool is_timed = op == S3_GET_OBJECT || op == S3_HEAD_OBJECT || op == S3_PUT_OBJECT ||
                    op == S3_DELETE_OBJECT;

    if (is_timed && status < 400 && call->input_ended)
        timings_add(&node_latencies(call->frontend->node)->s3_requests,
                    (call->frontend->self->now - call->input_ended_at) / 1000);
}

static enum s3_error send_head(struct s3_call *call, struct http_response response)
{
    if (!call->http) return S3_CLIENT_GONE;
    response.fields = (struct http_field_list){call->fields, call->field_count};
    if (http_conn_respond(call->http, &response)) return S3_BAD_HEADER;
    count_latency(call, response.status);
    call->frontend->stats.bytes_out += response.body.len;
    if (!http_conn_is_streaming(call->http)) detach(call);
    return S3_OK;
}

enum s3_error s3_show_progress(struct s3_call *call)
{
    nanos now = coroutine_now(call->co);

    if (now < call->silent_since + PROGRESS_INTERVAL) return S3_OK;
    call->silent_since = now;
    if (call->has_early_status) return s3_write(call, STR(" "), false);
    s3_add_field(call, STR("Content-Type"), STR("application/xml"));
    enum s3_error error = s3_begin_response(call, 200, HTTP_LENGTH_UNKNOWN);
    call->has_early_status = !error;
    return error ? error : s3_write(call, STR(S3_XML_DECLARATION), false);
}

enum s3_error s3_respond(struct s3_call *call, u32 status)
{
    if (call->has_early_status) {
        str rest = buf_str(&call->body);
        s3_take_prefix(&rest, S3_XML_DECLARATION);
        return s3_write(call, rest, true);
    }
    discard_input(call);
    return send_head(
        call, (struct http_response){.status = status,
                                     .content_type = call->body.len ? "application/xml" : NULL,
                                     .body = buf_str(&call->body)});
}

enum s3_error s3_respond_xml(struct s3_call *call, const char *root)
{
    buf_printf(&call->body, "</%s>", root);
    return s3_respond(call, 200);
}

void s3_respond_error(struct s3_call *call, enum s3_error error)
{
    u32 status = s3_errors[error].status;

    if (!call->http) return;
    if (http_conn_is_streaming(call->http) && !call->has_early_status) {
        call->frontend->stats.broken_responses++; /* s3_call_free closes the connection */
        return;
    }
    call->frontend->stats.client_errors += status / 100 == 4;
    call->frontend->stats.server_errors += status / 100 == 5;
    call->field_count = call->common_fields;
    if (status == 503)
        s3_add_fieldf(call, "Retry-After", "%u", call->retry_seconds ? call->retry_seconds : 1);
    buf_clear(&call->body);
    s3_xml_put_error(
        &call->body, error, call->error_detail, call->request.path,
        s3_field((struct http_field_list){call->fields, call->field_count}, "x-amz-request-id"));
    if (s3_respond(call, status)) return;
}

enum s3_error s3_begin_response(struct s3_call *call, u32 status, u64 length)
{
    return send_head(call, (struct http_response){status, .is_streamed = true, .length = length});
}

enum s3_error s3_write(struct s3_call *call, str piece, bool is_last)
{
    enum s3_error error = s3_write_rest(call, &piece);

    if (error || !is_last) return error;
    http_conn_end(call->http);
    detach(call);
    return S3_OK;
}
