/* See page_relay.h. */
#include "frontend/admin/page_relay.h"

#include "base/mem.h"
#include "server/access/delegation.h"

enum {
    REPLIES_BYTES_MAX = 4 * MIB,
    USER_BYTES_MIN = 8 * MIB,
    USER_BYTES_MAX = 6 * PAGE_RELAY_REQUEST_BYTES_MAX,
    ALL_BYTES_MAX = 2 * USER_BYTES_MAX
};

struct relay {
    struct stream stream; /* owner: the frontend */
    struct admin_wait wait;
    struct admin_client *client; /* NULL: it is answered or gone */
    struct page_relay_request request;
    nanos until;
    bool is_connected, is_closing;
};

static void look(struct admin_client *c);

static size_t received_bytes(const struct admin_client *c)
{
    return c->wait && c->wait->look == look
               ? CONTAINER_OF(c->wait, struct relay, wait)->stream.in.len
               : 0;
}

/* Each user has USER_BYTES_MIN, whatever the others hold. */
bool page_relay_has_room(const struct admin_client *c, size_t bytes)
{
    size_t own = 0, all = 0;

    LIST_EACH(at, &c->door->http.conns)
    {
        const struct admin_client *other = CONTAINER_OF(at, struct admin_client, http.link);
        if (other == c) continue;
        const struct stream *s = &other->http.stream;
        /* A reply keeps its whole buffer until its last byte is sent. */
        size_t held = received_bytes(other) + s->out.len + (s->unsent ? REPLIES_BYTES_MAX : 0) +
                      (other->upload_kind == ADMIN_UPLOAD_RELAYED ? other->upload_bytes : 0);
        all += held;
        if (str_equal(other->user, c->user)) own += held;
    }
    return own + bytes <= USER_BYTES_MIN ||
           (own + bytes <= USER_BYTES_MAX && all + bytes <= ALL_BYTES_MAX);
}

static void answer(struct relay *r, struct admin_reply *reply)
{
    struct admin_client *c = r->client;

    r->client = NULL;
    admin_wait_end(c);
    admin_http_answered(c, reply);
    buf_done(&reply->body);
}

static void close_stream(struct relay *r, struct admin_door *d)
{
    if (r->is_closing) return;
    r->is_closing = true;
    env_close(d->env, &r->stream, false);
}

static void answer_lost(struct relay *r)
{
    const char *name = r->request.protocol->port_name;
    struct admin_reply reply = {0};

    if (r->is_connected)
        admin_refuse(&reply, 504, "UNKNOWN",
                     "the connection to the %s port was lost; the requests may have been executed",
                     name);
    else
        admin_refuse(&reply, 503, "UNREACHABLE", "this node's %s port is not accepting connections",
                     name);
    answer(r, &reply);
}

/* Replies hold stored data, which no browser may take for a document of this origin. */
static void answer_whole(struct relay *r)
{
    struct admin_reply reply = {
        .status = 200,
        .type = "application/octet-stream",
        .policy = {{STR("Cache-Control"), STR("no-store")},
                   {STR("Content-Disposition"), STR("attachment")},
                   {STR("Content-Security-Policy"), STR("default-src 'none'; sandbox")},
                   {STR("X-Content-Type-Options"), STR("nosniff")}},
        .policy_count = 4};
    str replies = buf_str(&r->stream.in);

    if (r->request.protocol->answer)
        r->request.protocol->answer(replies, r->request.greetings, &reply);
    else
        buf_append_str(&reply.body, replies);
    answer(r, &reply);
}

static void answer_too_large(struct relay *r)
{
    struct admin_reply reply = {0};

    admin_refuse(&reply, 413, "TOOBIG",
                 "the requests were executed, but the replies are larger than 4 MB; ask for less "
                 "at once%s",
                 r->request.protocol->advice_if_large);
    answer(r, &reply);
}

static void answer_no_room(struct relay *r)
{
    struct admin_reply reply = {0};

    admin_refuse(&reply, 503, "UNKNOWN",
                 "this user has too many unread replies; the requests may have been executed");
    answer(r, &reply);
}

static void check_received(struct relay *r, struct admin_door *d)
{
    size_t bytes = r->stream.in.len;

    if (bytes >= REPLIES_BYTES_MAX)
        answer_too_large(r);
    else if (bytes > PAGE_RELAY_SMALL_BYTES && !page_relay_has_room(r->client, bytes))
        answer_no_room(r);
    if (!r->client) close_stream(r, d);
}

void page_relay_on_event(struct admin_door *d, const struct env_event *ev)
{
    struct relay *r = CONTAINER_OF(ev->stream, struct relay, stream);

    switch (ev->kind) {
    case ENV_CONNECTED:
        r->is_connected = true;
        if (r->is_closing) break;
        buf_append_str(&r->stream.out, buf_str(&r->request.requests));
        buf_done(&r->request.requests);
        env_flush(d->env, &r->stream);
        if (r->request.protocol->half_closes) d->env->ops->end_output(d->env, &r->stream);
        break;
    case ENV_RECEIVED:
        if (r->client) check_received(r, d);
        break;
    case ENV_ENDED:
        if (r->client && r->stream.in.len) answer_whole(r);
        if (r->client) answer_lost(r);
        close_stream(r, d);
        break;
    case ENV_CLOSED:
        if (r->client) answer_lost(r);
        buf_done(&r->stream.in);
        buf_done(&r->stream.out);
        buf_done(&r->request.requests);
        mem_free(r);
        break;
    default: break;
    }
}

static void look(struct admin_client *c)
{
    struct relay *r = CONTAINER_OF(c->wait, struct relay, wait);
    struct admin_reply reply = {0};

    if (c->door->self->now < r->until) return;
    close_stream(r, c->door);
    admin_refuse(&reply, 504, "UNKNOWN",
                 "no answer within %u s; the requests may have been executed%s",
                 r->request.protocol->patience_s, r->request.protocol->advice_if_slow);
    answer(r, &reply);
}

static void drop(struct admin_client *c)
{
    struct relay *r = CONTAINER_OF(c->wait, struct relay, wait);

    r->client = NULL;
    close_stream(r, c->door);
}

void page_relay(struct admin_request *q, struct page_relay_request request)
{
    struct admin_door *d = q->door;
    struct admin_client *c = q->client;
    struct relay *r = mem_zalloc(sizeof *r);
    nanos patience = request.protocol->patience_s * NANOS_SEC;
    char *delegation = request.delegates ? delegation_new(node_access(d->node), &c->principal)
                                         : NULL;

    *r = (struct relay){.stream = {.kind = d->listener.kind, .owner = d},
                        .wait = {.look = look, .drop = drop},
                        .client = c,
                        .request = request,
                        .until = d->self->now + patience};
    buf_init(&r->stream.in, REPLIES_BYTES_MAX);
    buf_init(&r->stream.out, 0);
    http_conn_set_timeout(&c->http, patience + 2 * NANOS_SEC);
    admin_wait_begin(c, &r->wait);
    d->env->ops->dial_within(d->env, request.port, &c->http.stream, delegation, &r->stream);
    mem_free(delegation);
}
