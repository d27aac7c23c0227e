/* See remote.h. This file chooses an address, signs, waits, and translates the source's errors. */
#include "server/object_cache/remote.h"

#include "base/hex.h"
#include "base/percent.h"
#include "server/object_cache/connection.h"
#include "wire/s3/signature.h"
#include "wire/s3/text.h"
#include "wire/s3/xml.h"

#include <stdarg.h>
#include <stdio.h>
#include <time.h>

#define CREDENTIAL_BYTES_MAX (4 * KIB)
#define ERROR_BYTES_MAX      (16 * KIB)
#define CONNECT_TIMEOUT      (2 * NANOS_SEC)
#define WRITE_TIMEOUT        (50 * NANOS_SEC) /* a source is silent while it copies or commits */

void remote_init(struct remote_call *call, struct coroutine *co, struct object_caches *set,
                 const struct cache_link *link)
{
    *call = (struct remote_call){.co = co, .set = set, .link = link};
}

void remote_done(struct remote_call *call)
{
    connection_release(call->connection);
    call->connection = NULL;
    call->status = 0;
    call->fields = (struct http_fields){0};
    buf_done(&call->body);
}

/* ---- Failures ---- */

static enum s3_error fail(struct remote_call *call, enum s3_error error, const char *format, ...)
    PRINTF_LIKE(3, 4);
static enum s3_error fail(struct remote_call *call, enum s3_error error, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(call->error, sizeof call->error, format, args);
    va_end(args);
    return error;
}

/* The connection closes at once, so that a request that is called unsent stays so. */
static enum s3_error fail_connection(struct remote_call *call, enum http_fault fault)
{
    struct remote_connection *c = call->connection;

    c->pooled.is_reusable = false;
    if (!coroutine_is_cancelled(call->co)) http_client_close(&c->pooled.http);
    breaker_note(&c->pooled.address->breaker, false, coroutine_now(call->co));
    return fail(call, call->is_write && call->was_sent ? S3_UNKNOWN_OUTCOME : S3_SOURCE_UNAVAILABLE,
                "%s:%u: %s", c->pooled.address->host, c->pooled.address->port,
                http_fault_text(fault));
}

enum s3_error remote_fail_malformed(struct remote_call *call)
{
    return fail_connection(call, HTTP_FAULT_MALFORMED);
}

/* The response to HEAD has no code. */
static enum s3_error error_of(u32 status, str code, str message)
{
    enum s3_error found = S3_OK;

    if (status == 403) return S3_SOURCE_REFUSES;
    for (u32 e = 1; e < S3_ERRORS; e++) {
        if (s3_errors[e].status != status || !str_equal(code, str_of(s3_errors[e].code))) continue;
        if (!found || str_equal(message, str_of(s3_errors[e].message))) found = (enum s3_error)e;
    }
    if (found) return found == S3_NO_BUCKET ? S3_NOT_THE_SOURCE : found;
    switch (status) {
    case 404: return code.len ? S3_SOURCE_UNAVAILABLE : S3_NO_KEY;
    case 412: return S3_PRECONDITION_FAILED;
    case 416: return S3_BAD_RANGE;
    case 503: return S3_SOURCE_UNAVAILABLE;
    default: return status < 500 ? S3_BAD_ARGUMENT : S3_UNKNOWN_OUTCOME;
    }
}

/* After a 503 another node may do better. */
static enum s3_error read_refusal(struct remote_call *call)
{
    const struct s3_element *root;
    struct mem_arena arena = {0};
    str code = STR(""), message = STR("");
    enum s3_error error = remote_read_all(call, ERROR_BYTES_MAX);

    if (error) return error;
    if (call->body.len && !s3_xml_parse(buf_str(&call->body), &arena, &root) &&
        s3_xml_text(root, "Code").len && s3_xml_text(root, "Message").len) {
        code = s3_xml_text(root, "Code");
        message = s3_xml_text(root, "Message");
    }
    call->connection->pooled.is_reusable &= call->status != 503;
    error = fail(call, error_of(call->status, code, message),
                 "the other cluster answers: %u %.*s: %.*s", call->status, STR_ARG(code),
                 STR_ARG(message));
    for (char *at = call->error; *at; at++)
        if (*at < ' ' || *at > '~') *at = '?';
    mem_arena_done(&arena);
    return error;
}

/* ---- Waiting ---- */

static bool is_connected(const struct remote_connection *c) { return c->pooled.http.was_connected; }
static bool has_head(const struct remote_connection *c)
{
    return http_client_head(&c->pooled.http);
}

static bool is_writable(const struct remote_connection *c)
{
    return http_client_is_writable(&c->pooled.http) || has_head(c);
}

static bool has_input(const struct remote_connection *c)
{
    return c->pooled.input.len || (!http_client_is_busy(&c->pooled.http) && !c->fault);
}

/* The time runs only while the call waits, so a slow client of the cache causes no timeout. */
static enum s3_error await(struct remote_call *call, nanos timeout,
                           bool (*claim)(const struct remote_connection *c))
{
    struct remote_connection *c = call->connection;

    c->progress_at = coroutine_now(call->co);
    while (!claim(c)) {
        if (!http_client_is_busy(&c->pooled.http)) return fail_connection(call, c->fault);
        nanos most = is_connected(c) ? timeout : u64_min(call->link->timeout, CONNECT_TIMEOUT);
        if (!coroutine_wait(call->co, c->progress_at + most))
            return fail_connection(call, HTTP_FAULT_TIMEOUT);
    }
    return S3_OK;
}

static nanos timeout_of(const struct remote_call *call)
{
    return u64_max(call->link->timeout, call->is_write ? WRITE_TIMEOUT : 0);
}

static enum s3_error await_response(struct remote_call *call)
{
    struct remote_connection *c = call->connection;
    enum s3_error error = await(call, timeout_of(call), has_head);

    if (error) return error;
    const struct http_head *head = http_client_head(&c->pooled.http);
    breaker_note(&c->pooled.address->breaker, true, coroutine_now(call->co));
    call->status = head->status;
    call->fields = head->fields;
    bool has_length = head->framing == HTTP_FRAMING_LENGTH || head->framing == HTTP_FRAMING_NONE;
    call->length = has_length ? head->length : HTTP_LENGTH_UNKNOWN;
    if (call->status >= 400) return read_refusal(call);
    /* A source never redirects, so the request has not reached it. */
    return call->status / 100 == 2 || call->status == 304 ? S3_OK : remote_fail_malformed(call);
}

/* ---- Credentials. The file is read for each request, so the old key can be deleted at once ---- */

struct credential_read {
    struct env *env;
    char path[sizeof((struct node_config *)0)->link_credentials +
              sizeof((struct cache_link *)0)->credentials];
    struct buf *text;
};

static err read_file(void *context)
{
    struct credential_read *r = context;

    return env_file_read(r->env, r->path, CREDENTIAL_BYTES_MAX, r->text);
}

static str take_line(str *text)
{
    str line = s3_take_until(text, '\n');

    return s3_take_until(&line, '\r');
}

static struct s3_key key_of(str text)
{
    str id = take_line(&text);

    return (struct s3_key){id, take_line(&text), STR("us-east-1")};
}

/* A source without users accepts any signature. No message names the file's contents. */
static enum s3_error read_credentials(struct remote_call *call)
{
    struct buf *out = &call->credentials;
    const struct self *self = call->set->config.self;
    const char *name = call->link->credentials;
    struct credential_read r = {.env = self->env, .text = out};

    if (!name[0]) {
        buf_append_text(out, "link\nnone");
        return S3_OK;
    }
    if (!self->config.link_credentials[0])
        return fail(call, S3_SOURCE_UNAVAILABLE, "credentials= needs --link-credentials DIR");
    (void)snprintf(r.path, sizeof r.path, "%s/%s", self->config.link_credentials, name);
    err e = coroutine_run_job(call->co, LANE_SHORT, read_file, &r);
    if (e)
        return fail(call, S3_SOURCE_UNAVAILABLE, "a node cannot read the credentials '%s': %s",
                    name, err_text(e));
    struct s3_key key = key_of(buf_str(out));
    if (key.id.len && http_is_one_word(key.id) && key.secret.len) return S3_OK;
    return fail(call, S3_SOURCE_UNAVAILABLE,
                "the credentials '%s' need two lines: the id of an access key, and its secret",
                name);
}

/* ---- The request ---- */

static void put_target(const struct remote_call *call, const struct remote_request *request,
                       struct buf *out)
{
    buf_printf(out, "/%s%s", call->link->source_name, request->key.len ? "/" : "");
    percent_append(out, request->key, PERCENT_PATH);
    if (request->query.len) buf_printf(out, "?%.*s", STR_ARG(request->query));
}

static void put_field(struct buf *lines, str name, str value)
{
    buf_append_str(lines, name);
    buf_append_u8(lines, ':');
    buf_append_str(lines, s3_trim(value));
    buf_append_u8(lines, '\n');
}

/* False: a field is invalid. The value of a form's field can hold anything. */
static bool put_fields(const struct remote_call *call, const struct remote_request *request,
                       bool is_streamed, struct buf *lines)
{
    const struct allowed_address *address = call->connection->pooled.address;
    time_t now = (time_t)(env_wall_us(call->set->config.self->env) / 1000000);
    struct tm parts;
    char date[20];

    (void)strftime(date, sizeof date, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &parts));
    buf_printf(lines, "host:%s:%u\nx-amz-date:%s\n", address->host, address->port, date);
    if (!is_streamed) {
        struct s3_digest hash = s3_digest_of(S3_SHA256, request->body);
        buf_append_text(lines, "x-amz-content-sha256:");
        hex_append(lines, hash.bytes, s3_digest_str(&hash).len);
        buf_append_u8(lines, '\n');
    }
    if (call->link->source.bucket) {
        buf_append_text(lines, CACHE_SOURCE_HEADER ":");
        cache_source_append_text(&call->link->source, lines);
        buf_append_u8(lines, '\n');
    }
    for (u32 i = 0; i < request->fields.count; i++) {
        struct http_field f = request->fields.at[i];
        if (!http_is_token(f.name) || !http_is_field_value(f.value)) return false;
        put_field(lines, f.name, f.value);
    }
    return true;
}

/* The HTTP client writes Host itself, so the signature takes the place of that field. */
static struct http_field_list replace_host(struct http_field_list fields, str authorization,
                                           struct mem_arena *arena)
{
    struct http_field *all = mem_arena_alloc(arena, fields.count * sizeof *all);

    for (u32 i = 0; i < fields.count; i++)
        all[i] = str_equal(fields.at[i].name, STR("host"))
                     ? (struct http_field){STR("authorization"), authorization}
                     : fields.at[i];
    return (struct http_field_list){all, fields.count};
}

/* The signature is made from the parsed request, as the source checks it. */
static enum s3_error send_head(struct remote_call *call, const struct remote_request *request,
                               bool is_streamed)
{
    struct remote_connection *c = call->connection;
    struct buf target = {0}, lines = {0}, authorization = {0};
    struct mem_arena arena = {0};
    struct s3_request parsed = {0};

    put_target(call, request, &target);
    bool is_valid = put_fields(call, request, is_streamed, &lines);
    struct s3_head head = {request->method, buf_str(&target), {buf_str(&lines)}};
    is_valid = is_valid && !s3_request_parse(&head, STR(""), &arena, &parsed);
    if (is_valid) {
        struct s3_key key = key_of(buf_str(&call->credentials));
        s3_authorization_append(&parsed, &key, &authorization);
        struct http_client_request sent = {
            .method = head.method,
            .target = head.target,
            .fields = replace_host(parsed.headers, buf_str(&authorization), &arena),
            .body = request->body,
            .is_streamed = is_streamed,
            .length = HTTP_LENGTH_UNKNOWN,
            .deadline = NANOS_NEVER};
        is_valid = !http_client_send(&c->pooled.http, &sent);
    }
    buf_done(&target);
    buf_done(&lines);
    buf_done(&authorization);
    mem_arena_done(&arena);
    return is_valid ? S3_OK : fail(call, S3_BAD_HEADER, "a header of the request is invalid");
}

static enum s3_error try_connection(struct remote_call *call, const struct remote_request *request,
                                    bool is_streamed)
{
    struct remote_connection *c = call->connection;
    enum s3_error error = send_head(call, request, is_streamed);

    if (!error) error = await(call, timeout_of(call), is_connected);
    if (error) return error;
    call->was_sent = !is_streamed;
    if (is_streamed) breaker_note(&c->pooled.address->breaker, true, coroutine_now(call->co));
    return is_streamed ? S3_OK : await_response(call);
}

/* A 503 says that nothing was changed, so a write may go on to the next address too. */
static bool tries_next(const struct remote_call *call, enum s3_error error)
{
    return s3_errors[error].status == 503 && !coroutine_is_cancelled(call->co);
}

static enum s3_error order_addresses(struct remote_call *call,
                                     struct allowed_address *out[CACHE_ADDRESSES_MAX])
{
    u32 count = call->link->address_count;
    str names[CACHE_ADDRESSES_MAX] = {0};

    for (u32 i = 0; i < count; i++) names[i] = str_of(call->link->addresses[i]);
    const str *unlisted = outbound_order_addresses(&call->set->connections, names, count, out);
    if (!unlisted) return S3_OK;
    return fail(call, S3_SOURCE_UNAVAILABLE,
                "%.*s is not on the allow-list of node %u, which is set by --link-to HOST:PORT,...",
                STR_ARG(*unlisted), call->set->config.self->identity.node);
}

static enum s3_error try_addresses(struct remote_call *call, const struct remote_request *request,
                                   bool is_streamed)
{
    struct allowed_address *addresses[CACHE_ADDRESSES_MAX] = {0};
    enum s3_error error = order_addresses(call, addresses);

    if (error) return error;
    error = fail(call, S3_SOURCE_UNAVAILABLE, "the latest requests to the source have failed");
    for (u32 i = 0; i < call->link->address_count && tries_next(call, error); i++) {
        if (!request->is_upkeep && call->set->connections.count >= CONNECTIONS_MAX)
            return fail(call, S3_SLOW_DOWN, "the node has too many connections to sources");
        if (!request->is_upkeep && !breaker_lets(&addresses[i]->breaker, coroutine_now(call->co)))
            continue;
        remote_done(call);
        call->was_sent = call->has_ended = false;
        call->connection = connection_new(call->set, call->link, addresses[i], call->co);
        error = try_connection(call, request, is_streamed);
    }
    return error;
}

static enum s3_error try_idle_first(struct remote_call *call, const struct remote_request *request,
                                    bool is_streamed)
{
    if (coroutine_is_cancelled(call->co)) return fail(call, S3_NOT_READY, "the node is stopping");
    call->connection = connection_take_idle(call->set, call->link->token, call->co);
    if (call->connection) {
        enum s3_error error = try_connection(call, request, is_streamed);
        if (!tries_next(call, error)) return error;
    }
    return try_addresses(call, request, is_streamed);
}

static enum s3_error start(struct remote_call *call, const struct remote_request *request,
                           bool is_streamed)
{
    assert(!call->connection);
    call->is_write = request->is_write;
    enum s3_error error = read_credentials(call);
    if (!error) error = try_idle_first(call, request, is_streamed);
    if (call->credentials.len) explicit_bzero(buf_bytes(&call->credentials), call->credentials.len);
    buf_done(&call->credentials);
    return error;
}

enum s3_error remote_ask(struct remote_call *call, const struct remote_request *request)
{
    return start(call, request, false);
}

/* ---- Bodies ---- */

enum s3_error remote_begin(struct remote_call *call, const struct remote_request *request)
{
    return start(call, request, true);
}

enum s3_error remote_write(struct remote_call *call, str piece)
{
    enum s3_error error = await(call, timeout_of(call), is_writable);

    if (error) return error;
    if (has_head(call->connection)) {
        error = await_response(call);
        return error ? error : remote_fail_malformed(call);
    }
    http_client_write(&call->connection->pooled.http, piece);
    return S3_OK;
}

enum s3_error remote_finish(struct remote_call *call, str last_piece)
{
    enum s3_error error = remote_write(call, last_piece);

    if (error) return error;
    call->was_sent = true;
    http_client_end(&call->connection->pooled.http);
    return await_response(call);
}

enum s3_error remote_read(struct remote_call *call, struct buf *out)
{
    struct remote_connection *c = call->connection;
    enum s3_error error = await(call, timeout_of(call), has_input);

    if (error) return error;
    buf_append_str(out, buf_str(&c->pooled.input));
    buf_clear(&c->pooled.input);
    call->has_ended = !http_client_is_busy(&c->pooled.http) && !c->fault;
    if (http_client_is_busy(&c->pooled.http)) http_client_resume(&c->pooled.http);
    return S3_OK;
}

enum s3_error remote_read_all(struct remote_call *call, size_t bytes_max)
{
    enum s3_error error = S3_OK;

    while (!error && !call->has_ended)
        error = call->body.len > bytes_max ? fail_connection(call, HTTP_FAULT_BODY_TOO_LARGE)
                                           : remote_read(call, &call->body);
    return error;
}
