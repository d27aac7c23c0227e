/* See oidc.h. A fetch is two requests: the discovery document, then the key set that it names. */
#include "frontend/oidc/oidc.h"

#include "security/jwt/jwt.h"
#include "server/access/provider_keys.h"
#include "server/http/allow_list.h"
#include "server/http/client.h"
#include "server/node/node.h"
#include "server/self/address.h"
#include "server/self/metric.h"
#include "wire/json/json.h"

#include <stdio.h>

#define REFRESH_INTERVAL   (300 * NANOS_SEC)
#define RETRY_INTERVAL     (10 * NANOS_SEC)
#define INTERVAL_MIN       NANOS_SEC /* anybody can send a token with an unknown key */
#define FETCH_TIMEOUT      (10 * NANOS_SEC)
#define DOCUMENT_BYTES_MAX (256 * KIB)

struct oidc {
    struct http_client_conn http;
    const struct self *self;
    struct access *access;
    u32 kind;
    str issuer; /* empty: the node has no provider */
    struct oidc_url url;
    enum { IDLE, DISCOVERING, FETCHING_KEYS } state;
    nanos allowed_at, due_at, timeout_at;
    struct buf key_set; /* the document whose keys are in use */
    char problem[256];  /* of the latest fetch; empty: none */
    u64 fetches, failures;
};

bool oidc_url_parse(str text, struct oidc_url *out)
{
    char address[NODE_HOST_MAX + 8];

    out->by_tls = str_begins(text, STR("https://"));
    if ((!out->by_tls && !str_begins(text, STR("http://"))) || !http_is_one_word(text))
        return false;
    size_t begin = strlen("http://") + out->by_tls, end = begin;
    bool has_port = false;
    for (; end < text.len && text.at[end] != '/'; end++) {
        if (strchr("@?#", text.at[end])) return false;
        if (strchr(":]", text.at[end])) has_port = text.at[end] == ':';
    }
    if (end - begin >= NODE_HOST_MAX) return false;
    const char *default_port = out->by_tls ? ":443" : ":80";
    (void)snprintf(address, sizeof address, "%.*s%s", (int)(end - begin),
                   (const char *)text.at + begin, has_port ? "" : default_port);
    out->target = str_from(text.at + end, text.len - end);
    return address_parse(str_of(address), out->host, &out->port) &&
           (out->by_tls || host_is_loopback(out->host));
}

/* `problem` is empty after a success. */
static void end_fetch(struct oidc *o, const char *problem)
{
    if (problem[0] && strcmp(problem, o->problem) != 0)
        env_log(o->self->env, LOG_ERROR,
                "token keys not fetched, the previous ones stay document=%s reason=\"%s\"",
                o->state == DISCOVERING ? "discovery" : "jwks", problem);
    (void)snprintf(o->problem, sizeof o->problem, "%s", problem);
    o->fetches++;
    o->failures += problem[0] != 0;
    o->state = IDLE;
    o->due_at = o->self->now + (problem[0] ? RETRY_INTERVAL : REFRESH_INTERVAL);
    provider_keys_end_fetch(o->access, !problem[0]);
}

static void on_response(struct http_client_conn *c, enum http_fault fault);

static void get(struct oidc *o, str url)
{
    static const struct http_client_handler handler = {.on_done = on_response};

    if (!oidc_url_parse(url, &o->url) ||
        (!o->url.by_tls && str_begins(o->issuer, STR("https://")))) {
        end_fetch(o, "jwks_uri is not an https:// URL");
        return;
    }
    const struct http_client_config config = {
        .env = o->self->env,
        .kind = o->kind,
        .host = o->url.host,
        .port = o->url.port,
        .by_tls = o->url.by_tls,
        .handler = &handler,
        .limits = {.head_bytes = 32 * KIB, .body_bytes = DOCUMENT_BYTES_MAX},
        .input_bytes = 64 * KIB};
    const struct http_field fields[] = {{STR("User-Agent"), STR("quorate")}};
    const struct http_client_request request = {.method = STR("GET"),
                                                .target = o->url.target.len ? o->url.target
                                                                            : STR("/"),
                                                .fields = {fields, ARRAY_LEN(fields)},
                                                .deadline = o->timeout_at};
    http_client_done(&o->http);
    http_client_init(&o->http, &config);
    if (http_client_send(&o->http, &request)) end_fetch(o, "the URL is invalid");
}

static void begin_fetch(struct oidc *o)
{
    str base = o->issuer;
    struct buf url = {0};

    base.len -= base.at[base.len - 1] == '/';
    buf_printf(&url, "%.*s/.well-known/openid-configuration", STR_ARG(base));
    o->state = DISCOVERING;
    o->allowed_at = o->self->now + INTERVAL_MIN;
    o->timeout_at = o->self->now + FETCH_TIMEOUT;
    provider_keys_begin_fetch(o->access);
    get(o, buf_str(&url));
    buf_done(&url);
}

static void take_discovery(struct oidc *o, str body)
{
    struct json document = {0};

    if (json_parse(&document, body) || document.items[0].type != JSON_OBJECT) {
        end_fetch(o, "it is not a JSON object");
    } else if (!str_equal(json_get_str(&document, 0, "issuer"), o->issuer)) {
        end_fetch(o, "its `issuer` is not exactly --oidc-issuer");
    } else {
        o->state = FETCHING_KEYS;
        get(o, json_get_str(&document, 0, "jwks_uri"));
    }
    json_done(&document);
}

static void take_keys(struct oidc *o, str body)
{
    struct jwt *j = o->self->config.jwt;
    bool is_new = !body.len || !str_equal(body, buf_str(&o->key_set));
    const char *problem = is_new ? jwt_take_published_keys(j, body) : NULL;

    if (!problem && (is_new || o->problem[0])) {
        buf_clear(&o->key_set);
        buf_append_str(&o->key_set, body);
        env_log(o->self->env, LOG_INFO, "token keys loaded kind=public keys=%u unsupported=%u",
                jwt_keys(j).count, jwt_keys(j).skipped);
    }
    end_fetch(o, problem ? problem : "");
}

static void on_response(struct http_client_conn *c, enum http_fault fault)
{
    struct oidc *o = CONTAINER_OF(c, struct oidc, http);
    char status[32];

    if (fault) {
        end_fetch(o, http_fault_text(fault));
    } else if (http_client_head(c)->status != 200) {
        (void)snprintf(status, sizeof status, "HTTP status %u", http_client_head(c)->status);
        end_fetch(o, status);
    } else if (o->state == DISCOVERING) {
        take_discovery(o, buf_str(&c->body));
    } else {
        take_keys(o, buf_str(&c->body));
    }
}

/* ---- the service ---- */

static void *make(struct node *n, u32 kind)
{
    struct oidc *o = mem_zalloc(sizeof *o);

    o->self = node_self(n);
    o->access = node_access(n);
    o->kind = kind;
    if (o->self->config.jwt) o->issuer = jwt_provider(o->self->config.jwt);
    return o;
}

static void free_service(void *service)
{
    struct oidc *o = service;

    http_client_done(&o->http);
    buf_done(&o->key_set);
    mem_free(o);
}

static void on_event(void *service, const struct env_event *event)
{
    http_client_on_event(&((struct oidc *)service)->http, event);
}

static nanos deadline(const void *service)
{
    const struct oidc *o = service;

    if (LIKELY(!o->issuer.len)) return NANOS_NEVER;
    if (o->state != IDLE) return http_client_deadline(&o->http);
    return provider_keys_are_awaited(o->access) ? o->allowed_at : o->due_at;
}

static void flush(void *service)
{
    struct oidc *o = service;

    if (o->state != IDLE)
        http_client_flush(&o->http, o->self->now);
    else if (o->self->now >= deadline(o))
        begin_fetch(o);
}

static void metrics(const void *service, struct buf *out)
{
    const struct oidc *o = service;

    metric_counter(out, "oidc_fetches_total", "Attempts to fetch the keys of --oidc-issuer.",
                   o->fetches);
    metric_counter(out, "oidc_fetch_failures_total",
                   "Failed attempts to fetch the keys of --oidc-issuer. The log has the reason.",
                   o->failures);
}

static void put_status(const void *service, struct buf *out)
{
    const struct oidc *o = service;

    if (o->problem[0]) json_put_text(out, &(bool){false}, "oidc-problem", str_of(o->problem));
}

const struct door_ops oidc_door_ops = {.name = "oidc",
                                       .make = make,
                                       .free = free_service,
                                       .on_event = on_event,
                                       .flush = flush,
                                       .deadline = deadline,
                                       .metrics = metrics,
                                       .status = put_status};
