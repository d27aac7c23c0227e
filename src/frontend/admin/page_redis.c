/* POST /v1/redis: requests to this node's Redis port, on a connection of their own, as any client's: the same rights, limits and
 * counters, and the address and certificate of who asks. The answer is what comes back, byte for byte; the page reads it.
 *
 *     AUTH user (if there are any), SELECT keyspace, the requests, QUIT ->      -> +OK, +OK, the replies, +OK, end    */
#include "frontend/admin/page.h"

#include "base/mem.h"
#include "model/core/hidden.h"

enum { REPLIES_BYTES_MAX = 4 * MIB };

#define PATIENCE (8 * NANOS_SEC) /* less than a request has here */

struct relay {
    struct stream stream; /* owner: the door */
    struct admin_wait wait;
    struct admin_client *client; /* NULL: it is gone */
    struct buf requests;
    u32 greetings; /* commands ahead of the requests: each is answered +OK, or nothing was asked */
    nanos until;
    bool is_closing;
};

static struct relay *relay_of(struct stream *s) { return CONTAINER_OF(s, struct relay, stream); }

static void answer(struct relay *r, struct admin_reply *reply)
{
    struct admin_client *c = r->client;

    r->client = NULL;
    admin_wait_end(c);
    admin_http_answered(c, reply);
    buf_done(&reply->body);
}

static void refuse(struct relay *r, u32 status, const char *error, const char *reason)
{
    struct admin_reply reply = {0};

    admin_refuse(&reply, status, error, "%s", reason);
    answer(r, &reply);
}

static void close_stream(struct relay *r, struct admin_door *d)
{
    if (r->is_closing) return;
    r->is_closing = true;
    env_close(d->env, &r->stream, false);
}

static void answer_whole(struct relay *r)
{
    static const char ok[] = "+OK\r\n";
    enum { OK_BYTES = sizeof ok - 1 };
    str got = buf_str(&r->stream.in);
    struct admin_reply reply = {.status = 200, .type = "application/octet-stream"};
    size_t line = 0;

    for (u32 i = 0; i < r->greetings && got.len > OK_BYTES && got.at[0] == '+'; i++)
        got = str_from(got.at + OK_BYTES, got.len - OK_BYTES);
    bool is_greeted = got.at == buf_bytes(&r->stream.in) + r->greetings * OK_BYTES;
    while (line < got.len && got.at[line] != '\r') line++;
    if (!is_greeted && got.len && got.at[0] == '-')
        admin_refuse(&reply, 403, "REFUSED", "%.*s", (int)line - 1, (const char *)got.at + 1);
    else if (!is_greeted || got.len < OK_BYTES ||
             !mem_equal(got.at + got.len - OK_BYTES, ok, OK_BYTES))
        admin_refuse(
            &reply, 504, "UNKNOWN",
            "the connection to the Redis port was lost; the requests may have been executed");
    else
        buf_append(&reply.body, got.at, got.len - OK_BYTES);
    answer(r, &reply);
}

void page_redis_on_event(struct admin_door *d, const struct env_event *ev)
{
    struct relay *r = relay_of(ev->stream);

    switch (ev->kind) {
    case ENV_CONNECTED:
        buf_append_str(&r->stream.out, buf_str(&r->requests));
        env_flush(d->env, &r->stream);
        break;
    case ENV_RECEIVED:
        if (r->client && r->stream.in.len >= REPLIES_BYTES_MAX) {
            refuse(r, 413, "TOOBIG",
                   "the requests were executed, but the replies are larger than 4 MB; ask for less "
                   "at once (SCAN, LRANGE, GETRANGE)");
            close_stream(r, d);
        }
        break;
    case ENV_ENDED:
        if (r->client) answer_whole(r);
        close_stream(r, d);
        break;
    case ENV_CLOSED:
        if (r->client)
            refuse(r, 503, "UNREACHABLE", "this node's Redis port is not accepting connections");
        buf_done(&r->stream.in);
        buf_done(&r->stream.out);
        buf_done(&r->requests);
        mem_free(r);
        break;
    default: break;
    }
}

static void look(struct admin_client *c)
{
    struct relay *r = CONTAINER_OF(c->wait, struct relay, wait);

    if (c->door->self->now < r->until) return;
    close_stream(r, c->door);
    refuse(r, 504, "UNKNOWN",
           "no answer within 8 s; the requests may have been executed or may be blocked (use "
           "another client for commands like BLPOP)");
}

static void drop(struct admin_client *c)
{
    struct relay *r = CONTAINER_OF(c->wait, struct relay, wait);

    r->client = NULL;
    close_stream(r, c->door);
}

/* The same user as here, judged by the rules for commands and keys. */
static void log_in(struct relay *r, struct admin_params *params)
{
    str user = admin_param(params, "user"), password = admin_param(params, "password");

    if (!user.len) return;
    buf_printf(&r->requests, "*3\r\n$4\r\nAUTH\r\n$%zu\r\n", user.len);
    buf_append_str(&r->requests, user);
    buf_printf(&r->requests, "\r\n$%zu\r\n", password.len);
    buf_append_str(&r->requests, password);
    buf_append_text(&r->requests, "\r\n");
    r->greetings++;
}

void page_post_redis(struct admin_request *q)
{
    struct admin_door *d = q->door;
    const struct core *map = admin_map(q);
    str name = admin_param(q->params, "keyspace"), requests = admin_param(q->params, "requests");

    if (!map) return;
    const struct core_keyspace *k = core_keyspace_named(map, name.len ? name : STR("default"));
    if (!k || k->id == CORE_KEYSPACE) {
        admin_refuse(q->reply, 404, "NOSUCH",
                     "there is no keyspace %.*s for clients; quorate ks list shows the keyspaces",
                     STR_ARG(name));
        return;
    }
    if (!requests.len) {
        admin_refuse(q->reply, 400, "INVALID",
                     "requests= must hold RESP commands, with %%XX for other bytes");
        return;
    }
    struct relay *r = mem_zalloc(sizeof *r);
    r->wait = (struct admin_wait){.look = look, .drop = drop};
    r->client = q->client;
    r->until = d->self->now + PATIENCE;
    r->stream.kind = d->listener.kind;
    r->stream.owner = d;
    buf_init(&r->stream.in, REPLIES_BYTES_MAX);
    buf_init(&r->stream.out, 0);
    r->greetings = 1;
    log_in(r, q->params);
    if (k->id == CORE_KEYSPACE_DEFAULT) /* SELECT 0 would stay in the user's home keyspace */
        buf_append_text(&r->requests, "SELECT default\r\n");
    else
        buf_printf(&r->requests, "SELECT %u\r\n", core_keyspace_number(k));
    buf_append_str(&r->requests, requests);
    buf_append_text(&r->requests, "QUIT\r\n");
    admin_wait_begin(q->client, &r->wait);
    d->env->ops->dial_within(d->env, d->self->config.redis_port, &q->client->http.stream,
                             &r->stream);
}
