/* See calls.h. */
#include "feature/sagas/calls.h"

#include "base/mem.h"
#include "server/node/node.h"
#include "feature/sagas/ask.h"
#include "feature/sagas/post.h"

#include <stdio.h>

enum { WHY_MAX = 200 };
#define TELL_AGAIN (200 * NANOS_MS)
#define TELL_FOR   (30 * NANOS_SEC)

struct call {
    struct saga_ask tell;
    struct list link;
    struct calls *calls;
    struct http_post post;
    u64 part, attempt;
    struct buf key;
    nanos until;       /* of telling */
    char function[16]; /* what came of it */
    struct buf said;
    bool is_final;
    nanos retry_after; /* the service asked for this pause; 0: it did not */
    nanos tell_at;     /* 0: it is being told, or there is nothing to tell */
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
static void take_failure(struct call *x, const struct http_post_result *r)
{
    char why[WHY_MAX];

    if (!r->status)
        snprintf(why, sizeof why, r->was_connected ? "no whole answer" : "no connection");
    else if (r->fault == HTTP_FAULT_BODY_TOO_LARGE)
        snprintf(why, sizeof why, "status %u, with more than %d KiB", r->status,
                 (int)(HTTP_POST_ANSWER_MAX / KIB));
    else
        snprintf(why, sizeof why, "status %u%s: %.*s", r->status, r->fault ? ", cut off" : "",
                 (int)size_min(r->body.len, 120), (const char *)r->body.at);
    x->is_final = outbound_status_is_refusal(r->status);
    x->retry_after = r->retry_after;
    end(x, x->is_final || !r->was_connected ? "saga_failed" : "saga_unsure", str_of(why));
}

static void on_result(struct http_post *p, const struct http_post_result *r)
{
    struct call *x = CONTAINER_OF(p, struct call, post);

    if (http_post_status_is_success(r->status) && !r->fault)
        end(x, "saga_done", r->body);
    else
        take_failure(x, r);
}

/* ---- the beginning ---- */

void calls_begin(struct calls *c, const struct saga_call *call)
{
    const struct http_post_request request = {call->url, call->key, call->body,
                                              .limit_ms = call->limit_ms};
    struct call *x = mem_zalloc(sizeof *x);

    x->calls = c;
    x->part = call->part;
    x->attempt = call->attempt;
    x->post.done = on_result;
    buf_append_str(&x->key, call->key);
    list_push(&c->all, &x->link);
    c->count++;
    enum http_post_start start = http_post_begin(&c->http, &x->post, &request);
    if (start ==
        HTTP_POST_NOT_ALLOWED) /* another node may lead by the next attempt, and be allowed to */
        end(x, "saga_failed", STR("this node may not call that address: --saga-http HOST:PORT"));
    if (start == HTTP_POST_BREAKER_OPEN)
        end(x, "saga_failed",
            STR("BREAKER_OPEN: the calls before failed, so this one was not made"));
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
    http_posts_init(&c->http, self, kind);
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
    buf_append_text(out,
                    "# HELP quorate_saga_calls_total HTTP calls of sagas and triggers, by result.\n"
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
