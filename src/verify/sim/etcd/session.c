#include "verify/sim/etcd/session.h"

#include "base/mem.h"
#include "verify/sim/swarm/swarm.h"

#include <stdarg.h>
#include <stdio.h>

#define CALL_DEADLINE (3 * NANOS_SEC) /* sent to the server */
#define CALL_TIMEOUT  (4 * NANOS_SEC) /* then the client hangs up */

enum { FIRST_PORT = 2379 };

static const struct {
    enum grpc_code code;
    enum etcd_result result;
    const char *text; /* a part of the message */
} errors[] = {
    {GRPC_OUT_OF_RANGE, ETCD_RESULT_COMPACTED, "mvcc: required revision has been compacted"},
    {GRPC_OUT_OF_RANGE, ETCD_RESULT_FUTURE, "mvcc: required revision is a future revision"},
    {GRPC_INVALID_ARGUMENT, ETCD_RESULT_NO_KEY, "etcdserver: key not found"},
    {GRPC_NOT_FOUND, ETCD_RESULT_NO_LEASE, "etcdserver: requested lease not found"},
    {GRPC_FAILED_PRECONDITION, ETCD_RESULT_FENCED, "fenc"},
    {GRPC_FAILED_PRECONDITION, ETCD_RESULT_REFUSED, "format level"}, /* the node's map is old */
    {GRPC_FAILED_PRECONDITION, ETCD_RESULT_REFUSED, "keyspace"},     /* it cannot be created yet */
    {GRPC_RESOURCE_EXHAUSTED, ETCD_RESULT_REFUSED, "etcdserver: too many requests"},
    {GRPC_RESOURCE_EXHAUSTED, ETCD_RESULT_REFUSED, "mvcc: database space exceeded"},
    {GRPC_UNAVAILABLE, ETCD_RESULT_REFUSED, "etcdserver: no leader"},
    {GRPC_UNAVAILABLE, ETCD_RESULT_UNKNOWN, ""},
    {GRPC_DEADLINE_EXCEEDED, ETCD_RESULT_UNKNOWN, ""},
};

str session_text(struct client *c, const char *format, ...)
{
    char text[128];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    return etcd_history_text(&session_shared(c)->history, str_of(text));
}

str session_value(struct client *c)
{
    return etcd_history_text(&session_shared(c)->history, client_text(c, client_unique(c)));
}

i64 session_recent_revision(struct client *c)
{
    const struct sim_etcd *e = session_shared(c);
    i64 revision = chance_one_in(&c->chance, 3) ? e->told : e->compacted;

    if (chance_one_in(&c->chance, 2))
        revision += (i64)prng_below(&c->chance, 5) - 2;
    else if (chance_one_in(&c->chance, 2))
        revision = (i64)prng_between(&c->chance, (u64)e->compacted, (u64)e->told);
    return revision > 0 ? revision : 1;
}

struct etcd_steps session_steps(struct client *c, const struct etcd_step *steps, u32 count)
{
    struct etcd_step *copy = etcd_history_alloc(&session_shared(c)->history, count, sizeof *copy);

    mem_copy(copy, steps, count * sizeof *copy);
    return (struct etcd_steps){copy, count};
}

void session_note_revision(struct client *c, i64 revision)
{
    if (revision > session_shared(c)->told) session_shared(c)->told = revision;
}

/* ---- requests ---- */

static u32 start_call(struct client *c, const struct etcd_record *r)
{
    struct session *s = session_of(c);
    struct grpc_client_request request = session_method(r);
    char fence[64];
    struct http_field field = {STR("quorate-fence"), {0}};

    if (r->method == ETCD_METHOD_RENEW) {
        if (!s->renew_stream) s->renew_stream = grpc_client_start(s->grpc, &request);
        return s->renew_stream;
    }
    if (r->token) {
        snprintf(fence, sizeof fence, "%.*s:%lld", STR_ARG(r->lock), (long long)r->token);
        field.value = str_of(fence);
        request.metadata = (struct http_field_list){&field, 1};
    }
    request.timeout = CALL_DEADLINE;
    return grpc_client_start(s->grpc, &request);
}

void session_call(struct client *c, const struct etcd_record *request)
{
    struct session *s = session_of(c);
    struct etcd_record *r = etcd_history_add(&session_shared(c)->history, request);
    struct buf message = {0};

    assert(s->call_count < SESSION_CALLS_MAX);
    r->client = c->number;
    r->endpoint = s->endpoint;
    r->invoked = client_now(c);
    u32 number = start_call(c, r);
    s->calls[s->call_count++] = (struct session_call){number, r};
    session_encode(c, r, &message);
    grpc_client_send_encoded(s->grpc, number, buf_str(&message));
    if (number != s->renew_stream) grpc_client_half_close(s->grpc, number);
    buf_done(&message);
}

void session_kv(struct client *c, const struct etcd_step *step)
{
    session_call(c, &(struct etcd_record){.method = ETCD_METHOD_KV, .step = *step});
}

i64 session_grant(struct client *c, i64 ttl_sec)
{
    i64 id = ++session_shared(c)->lease_count;

    session_call(
        c, &(struct etcd_record){.method = ETCD_METHOD_GRANT, .lease = id, .ttl_sec = ttl_sec});
    return id;
}

/* ---- replies ---- */

/* The oldest request of that call; NULL: it has none. */
static struct etcd_record *take_record(struct session *s, u32 number)
{
    for (u32 i = 0; i < s->call_count; i++) {
        struct etcd_record *r = s->calls[i].record;
        if (s->calls[i].number != number) continue;
        mem_remove(s->calls, i, &s->call_count, sizeof s->calls[0]);
        return r;
    }
    return NULL;
}

static void finish(struct client *c, const struct etcd_record *r, const void *message)
{
    struct world *w = c->host->world;

    if (w->options->verbose) {
        struct buf text = {0};
        etcd_record_describe(r, &text);
        world_say(w, c->host, "etcd: %.*s", STR_ARG(buf_str(&text)));
        buf_done(&text);
    }
    if (session_workload_of(c)->on_reply) session_workload_of(c)->on_reply(c, r, message);
}

static void on_message(struct client *c, const struct grpc_client_event *event)
{
    struct session *s = session_of(c);
    struct sim_etcd *e = session_shared(c);

    for (u32 i = 0; i < s->call_count; i++)
        if (s->calls[i].number == event->call &&
            session_read_piece(c, event->message, s->calls[i].record))
            return;
    struct etcd_record *r = take_record(s, event->call);
    if (!r) {
        world_violation(c->host->world, "etcd: client %u got a reply to nothing", c->number);
        return;
    }
    r->returned = client_now(c);
    session_read_reply(c, event->message, r);
    session_note_revision(c, r->revision);
    if (r->compact_revision > e->compacted) e->compacted = r->compact_revision;
    if (r->wrote) swarm_reach(c->host->world, FEATURE_ETCD);
    finish(c, r, r->result == ETCD_RESULT_OK ? event->message : NULL);
}

/* A Lock has several steps, so none of its errors says which of them took effect. Neither does the
 * end of a stream say which renewals did. */
static enum etcd_result result_of(struct client *c, const struct etcd_record *r,
                                  const struct grpc_client_event *end)
{
    if (!end->is_from_server || r->method == ETCD_METHOD_LOCK || r->method == ETCD_METHOD_RENEW)
        return ETCD_RESULT_UNKNOWN;
    for (u32 i = 0; i < ARRAY_LEN(errors); i++)
        if (errors[i].code == end->status.code && strstr(end->status.message, errors[i].text))
            return errors[i].result;
    world_violation(c->host->world, "etcd: client %u got the unexpected status %s: %s", c->number,
                    grpc_code_name(end->status.code), end->status.message);
    return ETCD_RESULT_UNKNOWN;
}

static void on_end(struct client *c, const struct grpc_client_event *event)
{
    struct session *s = session_of(c);

    if (event->call == s->renew_stream) s->renew_stream = 0;
    for (struct etcd_record *r; (r = take_record(s, event->call));) {
        world_say(c->host->world, c->host, "etcd: status: %s", event->status.message);
        r->returned = client_now(c);
        r->result = result_of(c, r, event);
        /* A RangeStream of the current revision cannot start again once it has sent rows. */
        if (r->result == ETCD_RESULT_COMPACTED && r->reply.len && !r->step.revision)
            r->result = ETCD_RESULT_REFUSED;
        finish(c, r, NULL);
    }
    /* As a real client, it sometimes tries another endpoint. */
    if (event->status.code == GRPC_UNAVAILABLE && chance_one_in(&c->chance, 4)) client_hang_up(c);
}

static void handle_events(struct client *c)
{
    struct session *s = session_of(c);
    struct grpc_client_event event;

    while (c->link == CLIENT_UP && grpc_client_next(s->grpc, &event)) {
        if (event.call == s->watch_stream)
            session_on_watch_event(c, &event);
        else
            (event.kind == GRPC_CLIENT_MESSAGE ? on_message : on_end)(c, &event);
    }
    if (c->link == CLIENT_UP) grpc_client_flush(s->grpc, &c->stream.out);
}

/* ---- the connection ---- */

void session_turn(struct client *c)
{
    struct session *s = session_of(c);
    nanos now = client_now(c);

    c->next_at = now + 1 + chance_exponential(&c->chance, c->think_mean);
    if (s->call_count ? now >= s->calls[0].record->invoked + CALL_TIMEOUT
                      : !grpc_client_is_usable(s->grpc))
        client_hang_up(c);
    session_watch_turn(c, CALL_TIMEOUT);
    if (c->link == CLIENT_UP) session_workload_of(c)->turn(c);
    handle_events(c);
}

void session_done(struct client *c)
{
    grpc_client_free(session_of(c)->grpc);
    session_of(c)->grpc = NULL;
}

void session_lost(struct client *c)
{
    struct session *s = session_of(c);

    session_done(c);
    session_watch_lost(c);
    s->renew_stream = 0;
    while (s->call_count) finish(c, take_record(s, s->calls[0].number), NULL);
}

static u16 port(const struct world *w, u32 node)
{
    (void)w;
    return (u16)(FIRST_PORT + node - 1);
}

static void on_connected(struct client *c)
{
    struct session *s = session_of(c);
    const struct grpc_client_config config = {.authority = "node",
                                              .window_bytes = 512u << prng_below(&c->chance, 8)};

    s->grpc = grpc_client_new(&config);
    s->endpoint = c->node * ETCD_BOOTS_PER_NODE + c->host->world->hosts[c->node - 1]->boot;
    grpc_client_flush(s->grpc, &c->stream.out);
}

static struct client_message decode(struct client *c, str input)
{
    bool is_bad = grpc_client_receive(session_of(c)->grpc, input);

    return (struct client_message){.kind = is_bad ? MESSAGE_MALFORMED : MESSAGE_UNSOLICITED,
                                   .bytes = input.len};
}

static void on_input(struct client *c, const void *body)
{
    (void)body;
    handle_events(c);
}

const struct client_protocol session_protocol = {.name = "HTTP/2",
                                                 .state_bytes = sizeof(struct session),
                                                 .port = port,
                                                 .on_connected = on_connected,
                                                 .decode = decode,
                                                 .on_unsolicited = on_input};
