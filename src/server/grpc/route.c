/* From the head of a request to a method and a format. */
#include "server/grpc/server_internal.h"
#include "server/self/self.h"

#include <stdio.h>

#define NAME_BYTES_MAX 128u /* of a path or a header that can match */

void exchange_set_verb(struct grpc_exchange *x, str verb)
{
    x->head.verb = str_equal(verb, STR("POST"))   ? VERB_POST
                   : str_equal(verb, STR("GET"))  ? VERB_GET
                   : str_equal(verb, STR("HEAD")) ? VERB_HEAD
                                                  : VERB_OTHER;
}

static bool is_grpc_content_type(str type)
{
    const str grpc = STR("application/grpc");

    return str_begins(type, grpc) &&
           (type.len == grpc.len || type.at[grpc.len] == '+' || type.at[grpc.len] == ';');
}

static void set_timeout(struct grpc_exchange *x, str value)
{
    nanos now = grpc_now(x->conn->server), timeout;

    if (grpc_timeout_parse(value, &timeout))
        x->head.problem = (struct grpc_status){GRPC_INTERNAL, "malformed grpc-timeout"};
    else
        x->deadline = now + u64_min(timeout, NANOS_NEVER - now);
}

static bool is_named(str name, str wanted)
{
    return name.len == wanted.len && (str_equal(name, wanted) || str_equal_word(name, wanted));
}

void exchange_add_field(struct grpc_exchange *x, str name, str value)
{
    struct buf *fields = &x->head.fields;

    if (is_named(name, STR("content-type"))) {
        x->head.is_grpc = grpc_conn_is_http2(x->conn) && is_grpc_content_type(value);
    } else if (is_named(name, STR("grpc-timeout"))) {
        set_timeout(x, value);
    } else if (is_named(name, STR("grpc-encoding")) && !str_equal(value, STR("identity"))) {
        x->head.problem = (struct grpc_status){GRPC_UNIMPLEMENTED,
                                               "grpc: compressed messages are not supported"};
    } else if (fields->len + name.len + value.len > GRPC_FIELDS_BYTES_MAX) {
        x->head.problem = (struct grpc_status){GRPC_RESOURCE_EXHAUSTED,
                                               "grpc: the request headers are too large"};
    } else if (!is_named(name, STR("te"))) {
        buf_append_str(fields, name);
        buf_append_u8(fields, ':');
        buf_append_str(fields, value);
        buf_append_u8(fields, '\n');
    }
}

str grpc_call_metadata(const struct grpc_call *call, const char *name)
{
    const struct grpc_exchange *x = call->exchange;
    char prefixed[NAME_BYTES_MAX];

    if (!x) return (str){0};
    struct http_fields fields = {buf_str(&x->head.fields)};
    str value = http_fields_get(fields, name);
    if (value.at || x->format != EXCHANGE_JSON) return value;
    snprintf(prefixed, sizeof prefixed, "grpc-metadata-%s", name);
    return http_fields_get(fields, prefixed);
}

bool grpc_call_is_json(const struct grpc_call *call)
{
    return call->exchange && call->exchange->format == EXCHANGE_JSON;
}

/* ---- methods ---- */

static const struct grpc_method *find_grpc_method(const struct grpc_server *s, str path)
{
    for (u32 i = 0; i < s->config.method_count; i++) {
        if (str_equal(path, str_from(s->config.methods[i].path, s->path_lengths[i])))
            return &s->config.methods[i];
    }
    return NULL;
}

static const struct grpc_method *find_json_method(const struct grpc_server *s, str target)
{
    const char *from = s->config.json_alias.from, *to = "";
    char path[NAME_BYTES_MAX];

    if (from && str_begins(target, str_of(from))) {
        to = s->config.json_alias.to;
        target = str_from(target.at + strlen(from), target.len - strlen(from));
    }
    snprintf(path, sizeof path, "%s%.*s", to, STR_ARG(target));
    path[strcspn(path, "?")] = 0;
    for (u32 i = 0; i < s->config.method_count; i++) {
        const struct grpc_method *m = &s->config.methods[i];
        for (size_t k = 0; k < ARRAY_LEN(m->json_paths); k++)
            if (m->json_paths[k] && strcmp(m->json_paths[k], path) == 0) return m;
    }
    return NULL;
}

static void refuse_unknown_method(struct grpc_exchange *x, str path)
{
    const struct grpc_server_config *config = &x->conn->server->config;
    size_t name_at = path.len;

    assert(path.at);
    while (name_at && path.at[name_at - 1] != '/') name_at--;
    if (name_at < 2) {
        exchange_fail(x, GRPC_UNIMPLEMENTED, "malformed method name: \"%.*s\"", STR_ARG(path));
        return;
    }
    str service = str_from(path.at + 1, name_at - 2);
    str name = str_from(path.at + name_at, path.len - name_at);
    for (u32 i = 0; i < config->method_count; i++) {
        if (!str_begins(str_of(config->methods[i].path), str_from(path.at, name_at))) continue;
        exchange_fail(x, GRPC_UNIMPLEMENTED, "unknown method %.*s for service %.*s", STR_ARG(name),
                      STR_ARG(service));
        return;
    }
    exchange_fail(x, GRPC_UNIMPLEMENTED, "unknown service %.*s", STR_ARG(service));
}

static void refuse_http(struct grpc_exchange *x, u32 status, enum grpc_code code)
{
    x->output.http_status = status;
    exchange_finish(x, code, http_reason(status));
}

static void set_method(struct grpc_exchange *x, const struct grpc_method *method)
{
    struct grpc_server_stats *stats = &x->conn->server->stats;

    x->method = method;
    stats->calls++;
    stats->calls_open++;
    stats->json_calls += x->format == EXCHANGE_JSON;
    exchange_stats(x)->started++;
}

/* A browser lets any page post to any address, and adds the user's address and certificate. */
static bool is_from_web_page(const struct grpc_exchange *x)
{
    return http_fields_get((struct http_fields){buf_str(&x->head.fields)}, "origin").at != NULL;
}

static void route_http(struct grpc_exchange *x, str target)
{
    const struct grpc_server *s = x->conn->server;
    const struct grpc_method *method = find_json_method(s, target);

    x->format = EXCHANGE_JSON;
    if (method && is_from_web_page(x))
        exchange_finish(x, GRPC_PERMISSION_DENIED,
                        "requests from web pages (with an Origin header) are not accepted");
    else if (method && x->head.verb == VERB_POST)
        set_method(x, method);
    else if (method)
        refuse_http(x, 405, GRPC_UNIMPLEMENTED);
    else if (x->head.verb == VERB_GET || x->head.verb == VERB_HEAD)
        x->format = EXCHANGE_GET;
    else if (find_grpc_method(s, target))
        refuse_http(x, 415, GRPC_INVALID_ARGUMENT);
    else
        refuse_http(x, 404, GRPC_NOT_FOUND);
}

void exchange_route(struct grpc_exchange *x)
{
    struct grpc_server *s = x->conn->server;
    str target = x->head.target.len ? buf_str(&x->head.target) : STR("");

    x->head.is_routed = true;
    if (x->head.is_grpc && x->head.verb == VERB_POST) {
        const struct grpc_method *method = find_grpc_method(s, target);
        if (method)
            set_method(x, method);
        else
            refuse_unknown_method(x, target);
    } else {
        route_http(x, target);
    }
    if (x->is_finished) return;
    if (x->conn->admission.is_rejected) {
        exchange_fail(x, GRPC_UNAVAILABLE, "too many connections (limit %s)",
                      limit_rows[LIMIT_CLIENT_CONNECTIONS].name);
    } else if (x->head.problem.code) {
        exchange_finish(x, x->head.problem.code, x->head.problem.message);
    } else {
        grpc_check_at(s, x->deadline);
        exchange_begin_input(x);
    }
}
