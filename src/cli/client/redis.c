#include "cli/client/redis.h"

#include <stdio.h>

#define ONCE_TIMEOUT (5 * NANOS_SEC)
#define ONCE_STEP_MS (LOADER_SLICE_MS / 2) /* a shorter wait than a slice counts as no retry */

void cli_redis_open(struct cli_redis *c, const struct loader_target *target)
{
    cli_redis_close(c);
    loader_open(&c->loader, target);
}

void cli_redis_close(struct cli_redis *c)
{
    loader_close(&c->loader);
    buf_done(&c->reply);
}

static bool note_failure(struct cli_redis *c, enum resp_error_code code, const char *error,
                         str text)
{
    c->code = code;
    c->error = error;
    (void)snprintf(c->problem, sizeof c->problem, "%.*s", STR_ARG(text));
    return false;
}

bool cli_redis_fail(struct cli_redis *c)
{
    (void)note_failure(c, c->loader.refusal, loader_error(&c->loader), str_of(c->loader.problem));
    buf_clear(&c->reply);
    loader_reset(&c->loader);
    return false;
}

bool cli_redis_error_is(const struct cli_redis *c, const char *text)
{
    return resp_reply_is_error((struct resp_reply){.rest = buf_str(&c->reply)}, text);
}

/* ---- At most once ---- */

static enum loader_verdict keep_reply(void *context, const struct loader_request *r, str reply)
{
    (void)r;
    buf_append_str(context, reply);
    return LOADER_DONE;
}

static bool await_replies(struct loader *l)
{
    const struct http_place *node = &l->places[l->place];
    nanos deadline = env_real_mono() + ONCE_TIMEOUT;

    while (loader_step(l, ONCE_STEP_MS) && l->line.is_open && env_real_mono() < deadline)
        if (!l->entering && loader_is_idle(l)) return true;
    if (!l->problem[0])
        (void)snprintf(l->problem, sizeof l->problem, "%s:%u does not answer", node->host,
                       node->port);
    return false;
}

/* With a retry limit of 0 the loader gives up with its connection, and so repeats nothing. */
static bool ask_once(struct loader *l, const str *words, u32 count, struct buf *reply)
{
    u32 patience_max = l->patience_max;

    assert(!l->take);
    l->patience_max = 0;
    l->take = keep_reply;
    l->context = reply;
    bool ok = (!count || loader_put_words(l, words, count, 0)) && await_replies(l);
    l->patience_max = patience_max;
    l->take = NULL;
    l->context = NULL;
    return ok;
}

bool cli_redis_connect(struct cli_redis *c)
{
    return c->loader.line.is_open || ask_once(&c->loader, NULL, 0, &c->reply) || cli_redis_fail(c);
}

/* ---- Repeated ---- */

/* In a cluster with users, only a node with a replica of the metadata service changes the catalogue.
 * Any other node names one in parentheses. A target's own password goes to no other address. */
static bool follow_redirection(struct loader *l, str reply)
{
    char error[512], address[256];
    struct http_place node;

    if (l->has_own_login || resp_error_of(reply) != RESP_ERROR_ELSEWHERE) return false;
    (void)snprintf(error, sizeof error, "%.*s", STR_ARG(reply));
    if (sscanf(error, "%*[^(](%255[^)]", address) != 1 || !place_parse(address, &node))
        return false;
    loader_reset(l);
    l->places[l->place] = node;
    return true;
}

static bool ask_repeatedly(struct loader *l, const str *words, u32 count, struct buf *reply)
{
    return loader_ask_words(l, words, count, reply) &&
           (!follow_redirection(l, buf_str(reply)) || loader_ask_words(l, words, count, reply));
}

bool cli_redis_ask(struct cli_redis *c, enum cli_repeat repeat, const str *words, u32 count)
{
    struct buf reply = {0};

    bool is_answered = repeat == MAY_REPEAT ? ask_repeatedly(&c->loader, words, count, &reply)
                                            : ask_once(&c->loader, words, count, &reply);
    buf_done(&c->reply);
    c->reply = reply;
    if (!is_answered) return cli_redis_fail(c);
    enum resp_error_code code = resp_error_of(buf_str(&reply));
    return !code || note_failure(c, code, "REFUSED", resp_line_text(buf_str(&reply)));
}
