#include "cli/chaos/client.h"

#include "runtime/env/env_real.h"

#include <stdio.h>

#define REPLY_TIMEOUT (5 * NANOS_SEC)
#define STEP_MS       (LOADER_SLICE_MS / 2) /* a shorter wait than a slice costs no patience */

static enum loader_verdict keep_reply(void *context, const struct loader_request *r, str reply)
{
    struct chaos_client *c = context;

    (void)r;
    buf_clear(&c->reply);
    buf_append_str(&c->reply, reply);
    /* The loader strips the line ending from a reply that is a single line. */
    if (reply.at[0] != '*' && reply.at[0] != '$') buf_append_text(&c->reply, "\r\n");
    return LOADER_DONE;
}

void chaos_client_close(struct chaos_client *c)
{
    if (c->is_open) loader_close(&c->loader);
    c->is_open = false;
    buf_done(&c->reply);
}

/* Until the login and all requests have their replies. False closes the connection. */
static bool wait_for_replies(struct chaos_client *c)
{
    struct loader *l = &c->loader;
    nanos deadline = env_real_mono() + REPLY_TIMEOUT;

    while (loader_step(l, STEP_MS) && l->line.is_open && env_real_mono() < deadline)
        if (!l->entering && loader_is_idle(l)) return true;
    c->is_denied |= l->failure == LOADER_REJECTED;
    if (l->problem[0])
        (void)snprintf(c->problem, sizeof c->problem, "%s", l->problem);
    else
        (void)snprintf(c->problem, sizeof c->problem, "%s:%u does not answer", c->node.host,
                       c->node.port);
    chaos_client_close(c);
    return false;
}

bool chaos_client_connect(struct chaos_client *c)
{
    struct loader *l = &c->loader;

    if (c->is_open) return true;
    c->is_open = true;
    loader_open_node(l, &c->node, str_of(c->keyspace));
    l->begins_in_db0 = true;
    l->patience_max = 0; /* it gives up with the connection, and so never repeats a request */
    l->take = keep_reply;
    l->context = c;
    return wait_for_replies(c);
}

static bool is_certain_failure(struct resp_reply reply)
{
    static const char *const prefixes[] = {"NOQUORUM", "OVERLOADED", "DISKFULL", "EXECABORT"};

    for (size_t i = 0; i < ARRAY_LEN(prefixes); i++)
        if (resp_reply_is_error(reply, prefixes[i])) return true;
    return false;
}

enum history_outcome chaos_client_call(struct chaos_client *c, const str *words, u32 count,
                                       struct resp_reply *reply)
{
    struct buf request = {0};

    assert(c->is_open);
    *reply = (struct resp_reply){.is_bad = true};
    loader_words(&request, words, count);
    bool is_queued = loader_put(&c->loader, &request);
    buf_done(&request);
    if (!is_queued) chaos_client_close(c);
    if (!is_queued || !wait_for_replies(c)) return HISTORY_UNKNOWN;

    struct resp_reply got = {.rest = buf_str(&c->reply)};
    if (!resp_reply_is_error(got, "")) {
        *reply = got;
        return HISTORY_OK;
    }
    enum history_outcome outcome = is_certain_failure(got) ? HISTORY_FAILED : HISTORY_UNKNOWN;
    c->is_denied |= resp_reply_is_error(got, "NOPERM") || resp_reply_is_error(got, "NOAUTH");
    (void)snprintf(c->problem, sizeof c->problem, "%s:%u answers %.*s", c->node.host, c->node.port,
                   (int)got.rest.len - 3, (const char *)got.rest.at + 1);
    chaos_client_close(c);
    return outcome;
}
