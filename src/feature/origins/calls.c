/* HTTP requests to origins. docs/formats/origins.md has the protocol. */
#include "feature/origins/origins.h"

#include "frontend/redis/door_state.h"

#include <stdio.h>

#define VERSION_FIELD  "Quorate-Version"
#define BODY_BYTES_MAX (8 * MIB)
#define BUFFER_BYTES   (64 * KIB)
#define IDLE_LIFE      (10 * NANOS_SEC)
#define QUOTED_BYTES   150 /* of an error's body */

struct origin_connection {
    struct outbound_conn pooled;
    bool is_reused;
    struct origin_call *call; /* NULL: it is idle, or its caller was cancelled */
};

static nanos now_of(const struct origins *o) { return o->redis->self->now; }

static struct allowed_address *address_of(struct origins *o, const struct origin_definition *d)
{
    bool by_tls;
    str path;

    return allow_list_find(&o->http.allowed, d->url, &path, &by_tls);
}

bool origin_is_allowed(struct origins *o, const struct origin_definition *d)
{
    return address_of(o, d);
}

bool origin_is_failing(struct origins *o, const struct origin_definition *d)
{
    const struct allowed_address *address = address_of(o, d);

    return !address || breaker_state(&address->breaker, now_of(o)) != BREAKER_CLOSED;
}

/* ---- One exchange ---- */

static bool send_request(struct origin_connection *c, struct origin_call *call)
{
    const struct http_field fields[] = {{STR("Accept-Encoding"), STR("identity")},
                                        {STR(VERSION_FIELD), call->version},
                                        {STR("Quorate-Series"), call->series},
                                        {STR("Quorate-Base"), call->base},
                                        {STR("Quorate-Set"), call->set_fields}};
    bool is_patch = !strcmp(call->method, "PATCH");
    u32 field_count = is_patch ? 4 + (call->set_fields.len != 0) : 1 + (call->version.len != 0);
    struct http_client_request request = {.method = str_of(call->method),
                                          .target = call->path,
                                          .fields = {fields, field_count},
                                          .body = call->body,
                                          .deadline = call->deadline};
    bool was_open = !http_client_is_closed(&c->pooled.http);

    if (is_patch || !strcmp(call->method, "PUT"))
        request.content_type = is_patch || call->definition->settings.type == HEAD_TYPE_STRING
                                   ? "application/octet-stream"
                                   : "application/json";
    if (http_client_send(&c->pooled.http, &request)) return false;
    c->is_reused = was_open;
    c->call = call;
    call->connection = c;
    return true;
}

/* The text becomes part of a RESP error, in which a semicolon begins the advice. */
static void describe_response(struct origin_call *call, str body)
{
    size_t at = (size_t)snprintf(call->error, sizeof call->error, "status %u%s", call->status,
                                 body.len ? ": " : "");

    for (size_t i = 0; body.at && i < size_min(body.len, QUOTED_BYTES); i++) {
        u8 byte = body.at[i];
        call->error[at++] = (char)(byte < ' ' || byte >= 127 || byte == ';' ? ' ' : byte);
    }
    while (call->error[at - 1] == ' ') at--;
    call->error[at] = 0;
}

static bool is_absent_or(const struct http_head *head, const char *field, const char *word)
{
    str value = http_fields_get(head->fields, field);

    return !value.len || str_is_word(value, word);
}

static void take_response(struct origin_connection *c, struct origin_call *call)
{
    const struct http_head *head = http_client_head(&c->pooled.http);
    str version = http_fields_get(head->fields, VERSION_FIELD);

    if (head->status == 200 && !call->version.len &&
        !(is_absent_or(head, "Content-Encoding", "identity") &&
          is_absent_or(head, "Transfer-Encoding", "chunked"))) {
        (void)snprintf(call->error, sizeof call->error, "the body is compressed");
        return;
    }
    call->status = head->status;
    buf_append_str(&call->response, buf_str(&c->pooled.http.body));
    if (head->status == 412 && version.len < sizeof call->newer_version)
        mem_copy(call->newer_version, version.at, version.len);
    describe_response(call, buf_str(&call->response));
}

/* A write that is answered with a failure neither opens the breaker nor keeps it open. Otherwise the
 * retries of one failing key would block all keys. */
static void note_outcome(struct origin_connection *c, u32 status, enum http_fault fault)
{
    struct breaker *breaker = &c->pooled.address->breaker;
    nanos now = c->pooled.pool->config.self->now;
    bool is_whole = status && (!fault || fault == HTTP_FAULT_BODY_TOO_LARGE);
    bool is_final = (status >= 200 && status < 300) || outbound_status_is_refusal(status);
    bool is_write = c->call && c->call->version.len;

    if (is_whole && is_write && !is_final && breaker_state(breaker, now) != BREAKER_HALF_OPEN)
        return;
    breaker_note(breaker, is_whole && (is_final || is_write), now);
}

/* A server may close an idle connection at any moment, and each request here is idempotent. */
static void on_done(struct http_client_conn *http, enum http_fault fault)
{
    struct origin_connection *c = CONTAINER_OF(http, struct origin_connection, pooled.http);
    const struct http_head *head = http_client_head(http);
    struct origin_call *call = c->call;
    nanos now = c->pooled.pool->config.self->now;

    if (call && !head && c->is_reused && now < call->deadline && send_request(c, call)) return;
    note_outcome(c, head ? head->status : 0, fault);
    c->call = NULL;
    outbound_release(&c->pooled);
    if (!call) return;
    if (fault || !head)
        (void)snprintf(call->error, sizeof call->error, "%s", http_fault_text(fault));
    else
        take_response(c, call);
    buf_shrink(&http->body);
    call->connection = NULL;
    job_wake(call->job);
}

/* ---- Calls ---- */

void origin_calls_init(struct origins *o, u32 stream_kind)
{
    outbound_init(&o->http,
                  &(struct outbound_config){.self = o->redis->self,
                                            .protocol = OUTBOUND_HTTP,
                                            .stream_kind = stream_kind,
                                            .allowed = o->redis->config->origin_http,
                                            .idle_life = IDLE_LIFE,
                                            .conn_bytes = sizeof(struct origin_connection)});
}

static bool send_on_any(struct origins *o, struct allowed_address *address, bool by_tls,
                        struct origin_call *call)
{
    static const struct http_client_handler handler = {.on_done = on_done};
    const struct http_client_config config = {
        .by_tls = by_tls,
        .keep_alive = true,
        .handler = &handler,
        .limits = {.head_bytes = BUFFER_BYTES,
                   .body_bytes = size_min(BODY_BYTES_MAX, o->redis->config->value_bytes_max)},
        .input_bytes = BUFFER_BYTES,
    };
    const struct outbound_key key = {(u64)(address - o->http.allowed.addresses), by_tls};
    struct outbound_conn *c = NULL;

    while ((c = outbound_next_idle(&o->http, key, c))) {
        if (!send_request(CONTAINER_OF(c, struct origin_connection, pooled), call)) continue;
        outbound_hold(c);
        return true;
    }
    c = outbound_add_http(&o->http, address, key, config);
    if (send_request(CONTAINER_OF(c, struct origin_connection, pooled), call)) return true;
    outbound_release(c);
    return false;
}

static void start_call(struct origins *o, struct origin_call *call)
{
    const char *error = NULL;
    bool by_tls;

    origin_put_url(call->definition, call->key, &call->url);
    call->deadline = now_of(o) + call->definition->timeout;
    struct allowed_address *address = allow_list_find(&o->http.allowed, buf_str(&call->url),
                                                      &call->path, &by_tls);
    if (origin_key_leaves_path(call->definition, call->key)) {
        call->status = 400; /* a refusal, because a repeat cannot succeed */
        error = ORIGIN_DOT_SEGMENT;
    } else if (!address) {
        error = "this node's --origin-http does not list the address";
    } else if (!breaker_lets(&address->breaker, now_of(o))) {
        error = "the circuit breaker is open, because the latest requests failed";
    } else if (!send_on_any(o, address, by_tls, call)) {
        breaker_note(&address->breaker, false, now_of(o));
        error = "the request is not valid HTTP";
    }
    if (error) (void)snprintf(call->error, sizeof call->error, "%s", error);
}

bool origin_calls_run(struct origins *o, struct job *job, const struct origin_definition *d,
                      struct origin_call *calls, u32 count)
{
    if (job->is_cancelled) return job_sleep(job, 0);
    for (u32 i = 0; i < count; i++) {
        calls[i].job = job;
        calls[i].definition = d;
        start_call(o, &calls[i]);
    }
    for (u32 i = 0; i < count; i++)
        while (calls[i].connection)
            if (!job_sleep(job, NANOS_NEVER)) return false;
    return true;
}

void origin_call_done(struct origin_call *call)
{
    if (call->connection) call->connection->call = NULL;
    buf_done(&call->response);
    buf_done(&call->url);
}
