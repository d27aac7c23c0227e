/* See client.h. */
#include "cli/spec/client.h"

#include "security/auth/basic.h"

#include <stdarg.h>
#include <stdio.h>

enum { TIMEOUT_MS = 15000 };

bool spec_client_fail(struct spec_client *c, const char *error, const char *format, ...)
{
    char text[sizeof c->problem]; /* an argument may be c->problem */
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    memcpy(c->problem, text, sizeof text);
    c->error = error;
    return false;
}

void spec_client_done(struct spec_client *c)
{
    cli_redis_close(&c->call->redis);
    json_done(&c->answer);
}

/* ---- The admin port ---- */

static enum spec_outcome classify(struct spec_client *c, const struct http_answer *a, bool is_post)
{
    bool is_unknown = a->reached && !a->refused && (!a->whole || a->status == 504);
    const char *error = is_unknown && is_post ? "UNKNOWN" : http_error(a);

    if (a->is_json)
        (void)spec_client_fail(c, error, "%s: %s", a->error, a->reason);
    else if (a->whole)
        (void)spec_client_fail(c, error, "the node answers with status %u", a->status);
    else
        (void)spec_client_fail(c, error, "%s%s", a->problem, dial_remedy(a->problem));
    if (a->status == 403) return SPEC_FORBIDDEN;
    if (a->status == 404) return SPEC_MISSING;
    bool may_pass = !strcmp(a->error, "STALE") || a->status == 503 || a->status == 429 ||
                    a->status == 307 || (!a->reached && !a->refused) || (is_unknown && !is_post);
    return may_pass ? SPEC_UNAVAILABLE : SPEC_FAILED;
}

static enum spec_outcome ask(struct spec_client *c, const char *path, const str *body)
{
    struct http_request q = cli_admin_request(&c->call->place, path, body ? "" : NULL, TIMEOUT_MS);
    struct http_answer a;

    if (body) q.body = *body;
    cli_admin_ask_leader(&q, &a);
    if (!cli_admin_decode(&q, &c->answer, &a)) return classify(c, &a, body);
    c->was_answered = true;
    return SPEC_OK;
}

enum spec_outcome spec_get(struct spec_client *c, const char *path)
{
    for (struct backoff retry = SPEC_BACKOFF;;) {
        enum spec_outcome outcome = ask(c, path, NULL);
        if (outcome != SPEC_UNAVAILABLE) return outcome;
        if (!c->was_answered || !backoff_wait(&retry)) return SPEC_FAILED;
    }
}

enum spec_outcome spec_post(struct spec_client *c, const char *path, str body)
{
    return ask(c, path, &body);
}

/* The node checks the password before the user's rights, so 403 means that it is right. */
enum spec_outcome spec_try_login(struct spec_client *c, str user, str password)
{
    struct buf fields = {0};
    struct http_answer a;
    struct backoff retry = SPEC_BACKOFF;
    u32 status;

    buf_printf(&fields, "Host:%s\nAuthorization:", c->call->place.host);
    auth_basic_print(user, password, &fields);
    buf_append_u8(&fields, '\n');
    do {
        struct http_request q = cli_admin_request(&c->call->place, "/v1/addresses", NULL,
                                                  TIMEOUT_MS);
        q.own_fields.text = buf_str(&fields);
        http_ask(&q, &a);
        status = a.status;
        http_answer_done(&a);
    } while (status == 429 && backoff_wait(&retry));
    buf_done(&fields);
    if (status == 200 || status == 403 || status == 404) return SPEC_OK;
    if (status == 401) return SPEC_FORBIDDEN;
    (void)spec_client_fail(c, "FAILED", "the password of %.*s cannot be verified: status %u %s",
                           STR_ARG(user), status, a.problem);
    return SPEC_FAILED;
}

/* ---- The Redis port ---- */

enum spec_outcome spec_command(struct spec_client *c, str keyspace, const str *words, u32 count)
{
    struct cli_redis *r = &c->call->redis;

    if (!cli_redis_is_open(r)) {
        c->error = NULL;
        if (!call_open_redis(c->call, "0")) return SPEC_FAILED;
    }
    if (!str_equal(keyspace, str_of(r->loader.keyspace))) loader_select(&r->loader, keyspace);
    if (cli_redis_ask(r, MAY_REPEAT, words, count)) return SPEC_OK;
    bool is_unknown = !r->reply.len && r->loader.failure == LOADER_UNREACHABLE;
    (void)spec_client_fail(c, is_unknown ? "UNKNOWN" : r->error, "%s", r->problem);
    return r->code == RESP_ERROR_NOPERM ? SPEC_FORBIDDEN : SPEC_FAILED;
}
