/* See calls.h. */
#include "feature/sagas/calls.h"

#include "base/mem.h"
#include "server/node/node.h"
#include "feature/sagas/ask.h"
#include "wire/http/retry_after.h"

#include <stdio.h>

enum { ANSWER_MAX = 64 * KIB, WHY_MAX = 200, LIMIT_MS_MAX = 3600 * 1000 };
#define TELL_AGAIN      (200 * NANOS_MS)
#define TELL_FOR        (30 * NANOS_SEC)
#define RETRY_AFTER_MAX (3600 * NANOS_SEC)

struct call {
    struct saga_ask tell;
    struct list link;
    struct calls *calls;
    struct allowed_address *place; /* NULL: it may not be called */
    u64 part, attempt;
    struct buf key;
    nanos until;       /* of telling */
    char function[16]; /* what came of it */
    struct buf said;
    bool is_final;
    nanos retry_after; /* the service asked for this pause; 0: it did not */
    nanos tell_at;     /* 0: it is being told, or there is nothing to tell */
};

struct connection { /* for one call */
    struct outbound_conn pooled;
    struct call *call;
};

/* ---- the end ---- */

static void forget(struct call *x)
{
    list_remove(&x->link);
    x->calls->count--;
    buf_done(&x->key);
    buf_done(&x->said);
    mem_free(x);
}

static void on_told(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct call *x = CONTAINER_OF(req, struct call, tell.req);
    nanos now = x->calls->self->now;

    x->tell.gateway = NULL;
    if (reply->failed && now < x->until)
        x->tell_at = now + TELL_AGAIN; /* twice does no harm */
    else
        forget(x);
}

static void tell(struct call *x)
{
    char attempt[24], wait_ms[24];
    snprintf(wait_ms, sizeof wait_ms, "%llu", (unsigned long long)(x->retry_after / NANOS_MS));
    int len = snprintf(attempt, sizeof attempt, "%llu", (unsigned long long)x->attempt);
    bool is_done = !strcmp(x->function, "saga_done");
    const str done[] = {str_of(x->function), buf_str(&x->key), buf_str(&x->said)};
    const str other[] = {str_of(x->function), buf_str(&x->key), str_from(attempt, (size_t)len),
                         buf_str(&x->said), x->is_final ? STR("final") : str_of(wait_ms)};

    x->tell_at = 0;
    if (!saga_ask(&x->tell, x->calls->node, x->part, GATEWAY_WRITE, is_done ? done : other,
                  is_done ? 3 : 4 + (u32)(x->is_final || x->retry_after), on_told))
        forget(x);
}

static void end(struct call *x, const char *function, str said)
{
    snprintf(x->function, sizeof x->function, "%s", function);
    buf_clear(&x->said);
    buf_append_str(&x->said, said);
    x->until = x->calls->self->now + TELL_FOR;
    x->tell_at = x->calls->self->now;
}

/* ---- answers ---- */

/* Said by who did it, perhaps, but not to its end: the next attempt hears the same again. */
static void take_failure(struct call *x, const struct http_client_conn *http, enum http_fault fault)
{
    const struct http_head *head = http_client_head(http);
    str body = http->body.len ? buf_str(&http->body) : STR("");
    bool connected = http->was_connected;
    char why[WHY_MAX];

    if (!head)
        snprintf(why, sizeof why, connected ? "no whole answer" : "no connection");
    else if (fault == HTTP_FAULT_BODY_TOO_LARGE)
        snprintf(why, sizeof why, "status %u, with more than %d KiB", head->status,
                 (int)(ANSWER_MAX / KIB));
    else
        snprintf(why, sizeof why, "status %u%s: %.*s", head->status, fault ? ", cut off" : "",
                 (int)size_min(body.len, 120), (const char *)body.at);
    if (head) {
        x->is_final = outbound_status_is_refusal(head->status);
        x->retry_after = http_retry_after(head->fields, env_wall_us(x->calls->self->env),
                                          RETRY_AFTER_MAX);
    }
    end(x, x->is_final || !connected ? "saga_failed" : "saga_unsure", str_of(why));
}

static void on_response(struct http_client_conn *http, enum http_fault fault)
{
    struct connection *c = CONTAINER_OF(http, struct connection, pooled.http);
    struct call *x = c->call;
    const struct http_head *head = http_client_head(http);
    u32 status = head ? head->status : 0;
    bool was_done = status >= 200 && status < 300, success = was_done && !fault;

    breaker_note(&x->place->breaker, was_done || outbound_status_is_refusal(status),
                 x->calls->self->now);
    *(success ? &x->place->succeeded : &x->place->failed) += 1;
    if (success)
        end(x, "saga_done", buf_str(&http->body));
    else
        take_failure(x, http, fault);
    outbound_release(&c->pooled);
}

/* ---- the beginning ---- */

static void dial(struct call *x, const struct saga_call *call, str path, bool by_tls)
{
    static const struct http_client_handler handler = {.on_done = on_response};
    const struct self *self = x->calls->self;
    const struct http_field key = {STR("Idempotency-Key"), call->key};
    const struct http_client_config config = {
        .by_tls = by_tls,
        .handler = &handler,
        .limits = {.head_bytes = ANSWER_MAX, .body_bytes = ANSWER_MAX},
        .input_bytes = ANSWER_MAX,
    };
    const struct http_client_request request = {
        .method = STR("POST"),
        .target = path,
        .content_type = "application/json",
        .fields = {&key, 1},
        .body = call->body,
        .deadline = self->now + u64_min(call->limit_ms, LIMIT_MS_MAX) * NANOS_MS,
    };

    struct outbound_conn *c = outbound_add_http(&x->calls->http, x->place, (struct outbound_key){0},
                                                config);
    CONTAINER_OF(c, struct connection, pooled)->call = x;
    err e = http_client_send(&c->http, &request);
    assert(!e); /* the URL and the key have passed http_is_one_word */
}

void calls_begin(struct calls *c, const struct saga_call *call)
{
    struct call *x = mem_zalloc(sizeof *x);
    str path = {0};
    bool by_tls = false;

    x->calls = c;
    x->part = call->part;
    x->attempt = call->attempt;
    buf_append_str(&x->key, call->key);
    list_push(&c->all, &x->link);
    c->count++;
    /* Clients can write the rows that these come from. */
    if (http_is_one_word(call->key))
        x->place = allow_list_find(&c->http.allowed, call->url, &path, &by_tls);
    if (!x->place) { /* another node may lead by the next attempt, and be allowed to */
        end(x, "saga_failed", STR("this node may not call that address: --saga-http HOST:PORT"));
    } else if (!breaker_lets(&x->place->breaker, c->self->now)) {
        x->place->refused++;
        end(x, "saga_failed",
            STR("BREAKER_OPEN: the calls before failed, so this one was not made"));
    } else {
        dial(x, call, path, by_tls);
    }
}

/* ---- time ---- */

void calls_turn(struct calls *c)
{
    nanos now = c->self->now;

    outbound_flush(&c->http);
    LIST_EACH_SAFE(l, &c->all)
    {
        struct call *x = CONTAINER_OF(l, struct call, link);
        if (x->tell_at && now >= x->tell_at) tell(x);
    }
}

nanos calls_deadline(const struct calls *c)
{
    nanos at = outbound_deadline(&c->http);

    for (const struct list *l = c->all.next; l != &c->all; l = l->next) {
        const struct call *x = CONTAINER_OF(l, struct call, link);
        if (x->tell_at) at = u64_min(at, x->tell_at);
    }
    return at;
}

void calls_init(struct calls *c, struct node *node, u32 kind)
{
    const struct self *self = node_self(node);

    *c = (struct calls){.node = node, .self = self};
    list_init(&c->all);
    outbound_init(&c->http, &(struct outbound_config){.self = self,
                                                      .protocol = OUTBOUND_HTTP,
                                                      .stream_kind = kind,
                                                      .allowed = self->config.saga_http,
                                                      .conn_bytes = sizeof(struct connection)});
}

void calls_done(struct calls *c)
{
    outbound_done(&c->http);
    LIST_EACH_SAFE(l, &c->all)
    {
        struct call *x = CONTAINER_OF(l, struct call, link);
        saga_ask_cancel(&x->tell);
        forget(x);
    }
}

void calls_metrics(const struct calls *c, struct buf *out)
{
    u32 open = allow_list_open_breakers(&c->http.allowed, c->self->now);

    buf_printf(out,
               "# HELP quorate_saga_breakers_open Addresses whose circuit breaker is open, so that "
               "saga steps are not sent there.\n"
               "# TYPE quorate_saga_breakers_open gauge\n"
               "quorate_saga_breakers_open %u\n",
               open);
    if (!c->http.allowed.count) return;
    buf_append_text(out, "# HELP quorate_saga_calls_total HTTP calls of sagas, by result.\n"
                         "# TYPE quorate_saga_calls_total counter\n");
    for (u32 i = 0; i < c->http.allowed.count; i++) {
        const struct allowed_address *p = &c->http.allowed.addresses[i];
        buf_printf(out,
                   "quorate_saga_calls_total{to=\"%s:%u\",result=\"success\"} %llu\n"
                   "quorate_saga_calls_total{to=\"%s:%u\",result=\"failure\"} %llu\n"
                   "quorate_saga_calls_total{to=\"%s:%u\",result=\"breaker\"} %llu\n",
                   p->host, p->port, (unsigned long long)p->succeeded, p->host, p->port,
                   (unsigned long long)p->failed, p->host, p->port, (unsigned long long)p->refused);
    }
}
