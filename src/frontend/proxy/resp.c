/* RESP routes. Each client has one backend at a time, and no request is ever repeated.
 *
 * A new backend first gets RESET and the connection's settings. The client's requests follow once
 * all of that is answered, so a failed attempt has run none of them. If the backend is lost later,
 * the requests under way get -UNKNOWN, and the next request finds another backend. A connection
 * whose state cannot be replayed is closed instead. */
#include "wire/resp/resp.h"

#include "base/mutant.h"
#include "frontend/proxy/resp_state.h"
#include "frontend/proxy/flow.h"
#include "wire/resp/scanner.h"

/* A machine that loses power closes no connection, so the list of instances has to tell. */
#define REMOVED_BACKEND_GRACE (3 * NANOS_SEC)
#define FIRST_BYTE_TIMEOUT    (30 * NANOS_SEC) /* no backend sees a silent client */

#define TOO_MANY_CLIENTS "-ERR max number of clients reached"

enum { UNKNOWN_REPLIES_MAX = 1024 };

struct resp_flow {
    struct flow flow;
    enum { RESP_DETACHED, RESP_DIALLING, RESP_GREETING, RESP_READY, RESP_PINNED } phase;
    struct resp_state state;
    struct resp_parser parser;
    u64 sent, answered;
    u32 greeting_replies; /* that have arrived */
    bool was_served;      /* a backend has accepted one of its commands */
    bool has_moved, is_ending;

    /* A value that is larger than the input buffer is forwarded piece by piece. */
    struct resp_scanner request, reply;
    bool is_in_request, is_in_reply;
    size_t scanned; /* of the backend's input */

    struct buf last_request; /* empty, except in the mutant that repeats it */
};

static struct resp_flow *resp_of(struct flow *s) { return CONTAINER_OF(s, struct resp_flow, flow); }

static void move_bytes(struct leg *from, struct leg *to, size_t bytes)
{
    buf_append(&to->stream.out, buf_bytes(&from->stream.in), bytes);
    buf_consume(&from->stream.in, bytes);
}

static bool is_backend_lost(const struct flow *s)
{
    nanos removed_at = s->upstream->backend->removed_at;

    return leg_is_over(&s->upstream->leg) ||
           (removed_at && s->flows->now >= removed_at + REMOVED_BACKEND_GRACE);
}

/* ---- finding a backend ---- */

static void refuse(struct resp_flow *r)
{
    buf_printf(&r->flow.client.stream.out,
               "-TRYAGAIN the proxy reaches no backend of %s that accepts this connection\r\n",
               r->flow.pool->route->service);
    flow_linger(&r->flow);
}

static void retry(struct resp_flow *r)
{
    r->phase = RESP_DIALLING;
    if (!flow_retry(&r->flow)) refuse(r);
}

static void attach(struct resp_flow *r)
{
    struct flow *s = &r->flow;

    if (!s->client.stream.in.len) {
        if (s->client.has_ended || flow_is_stopping(s) || flow_is_late(s)) flow_close(s);
        return;
    }
    r->phase = RESP_DIALLING;
    if (!flow_begin(s, s->endpoint->pools[0], str_of(s->client_host))) refuse(r);
}

/* False: the attempt is over. */
static bool take_greeting_reply(struct resp_flow *r, str reply)
{
    struct flow *s = &r->flow;
    bool is_of_reset = r->greeting_replies++ == 0;
    /* A server that does not know the PROXY header answers it as if it were commands. */
    bool needs_reset = is_of_reset && s->upstream->names_client;

    if (str_begins(reply, STR("+RESET\r")) || (!str_begins(reply, STR("-")) && !needs_reset))
        return true;
    if (str_begins(reply, STR("-DENIED"))) {
        flow_judge(s, true);
        buf_append_str(&s->client.stream.out, reply);
        flow_linger(s);
        return false;
    }
    bool has_failed = needs_reset || str_begins(reply, STR(TOO_MANY_CLIENTS));
    if (is_of_reset && !has_failed) return true; /* other servers need not know RESET */
    flow_judge(s, !has_failed);
    if (str_begins(reply, STR("-WRONGPASS")))
        flow_linger(s); /* further attempts would count against the client's address */
    else
        retry(r);
    return false;
}

static void greet(struct resp_flow *r)
{
    struct flow *s = &r->flow;
    struct leg *backend = &s->upstream->leg;
    struct buf *in = &backend->stream.in;

    if (r->phase == RESP_DIALLING && backend->is_connected) {
        buf_append_str(&backend->stream.out, STR("*1\r\n$5\r\nRESET\r\n"));
        buf_append_str(&backend->stream.out, buf_str(&r->state.replay));
        r->phase = RESP_GREETING;
        r->greeting_replies = 0;
    }
    for (size_t len;
         r->phase == RESP_GREETING && in->len && (len = resp_value_length(buf_str(in)));) {
        if (!take_greeting_reply(r, str_from(buf_bytes(in), len))) return;
        buf_consume(in, len);
        if (r->greeting_replies > r->state.replay_count) r->phase = RESP_READY;
    }
    if (r->phase == RESP_READY && !leg_is_over(backend) && !in->len) {
        flow_judge(s, true);
        flow_set_timeout(s, s->pool->route->timeout);
    } else if (r->phase == RESP_READY || leg_is_over(backend) || flow_is_late(s)) {
        flow_judge(s, false);
        retry(r);
    }
}

/* ---- requests ---- */

static bool stream_request(struct resp_flow *r)
{
    struct flow *s = &r->flow;
    size_t used;
    enum resp_scan_status status = resp_scan(&r->request, buf_str(&s->client.stream.in), &used);

    move_bytes(&s->client, &s->upstream->leg, used);
    if (status == RESP_SCAN_BAD) r->phase = RESP_PINNED;
    r->is_in_request = status != RESP_SCAN_END;
    return status == RESP_SCAN_END;
}

/* Of a request that fills the input. Its first two arguments are enough, but a replay needs all. */
static enum resp_effect effect_of_large_request(const struct resp_flow *r)
{
    const u8 *base = buf_bytes(&r->flow.client.stream.in);
    u32 count = (u32)u64_min(r->parser.argc, 2);
    str args[2];

    for (u32 i = 0; i < count; i++)
        args[i] = str_from(base + r->parser.spans[i].at, r->parser.spans[i].len);
    enum resp_effect effect = count ? resp_effect_of(args, count) : EFFECT_PIN;
    return effect == EFFECT_NONE || effect == EFFECT_SESSION ? effect : EFFECT_PIN;
}

/* After a move, no backend knows what the connection has written and read before. The client then
 * has to see that its connection was lost. */
static void pin(struct resp_flow *r, enum resp_effect effect)
{
    r->is_ending = effect == EFFECT_SESSION && r->has_moved;
    if (!r->is_ending) r->phase = RESP_PINNED;
}

/* False: no further request can be forwarded now. The backend answers a malformed one. */
static bool forward_request(struct resp_flow *r)
{
    struct flow *s = &r->flow;
    str input = buf_str(&s->client.stream.in);
    enum resp_effect effect = EFFECT_PIN;
    size_t bytes = 0;

    if (r->is_in_request) return stream_request(r);
    enum resp_status status = resp_parse(&r->parser, input, &bytes);
    if (status == RESP_INCOMPLETE) {
        if (input.len < LEG_INPUT_BYTES) return false;
        effect = effect_of_large_request(r);
        resp_parser_done(&r->parser);
    } else if (status == RESP_REQUEST && !r->parser.argc) {
        buf_consume(&s->client.stream.in, bytes);
        return true;
    } else if (status == RESP_REQUEST) {
        effect = resp_effect_of(r->parser.args, r->parser.argc);
    }
    if (effect >= EFFECT_PIN) {
        pin(r, effect);
        return false;
    }
    resp_state_on_request(&r->state, r->sent++, effect, str_from(input.at, bytes));
    r->is_in_request = status == RESP_INCOMPLETE;
    if (MUTANT(proxy_repeats_lost_command)) {
        buf_clear(&r->last_request);
        buf_append(&r->last_request, input.at, bytes);
    }
    move_bytes(&s->client, &s->upstream->leg, bytes);
    return true;
}

/* ---- replies ---- */

/* A reply is held back until it is whole, so that -UNKNOWN can still take its place. */
static void forward_replies(struct resp_flow *r)
{
    struct flow *s = &r->flow;
    struct leg *backend = &s->upstream->leg;
    struct buf *in = &backend->stream.in;

    while (r->scanned < in->len) {
        size_t used;
        enum resp_scan_status status = resp_scan(
            &r->reply, str_from(buf_bytes(in) + r->scanned, in->len - r->scanned), &used);
        r->scanned += used;
        if (status == RESP_SCAN_BAD || r->answered == r->sent) {
            r->phase = RESP_PINNED;
            return;
        }
        if (status == RESP_SCAN_MORE && !r->is_in_reply && in->len < LEG_INPUT_BYTES) return;
        if (!r->is_in_reply) resp_state_on_reply(&r->state, r->answered, buf_str(in));
        r->was_served |= !r->is_in_reply && buf_bytes(in)[0] != '-';
        r->is_in_reply = status == RESP_SCAN_MORE;
        r->answered += status == RESP_SCAN_END;
        move_bytes(backend, &s->client, r->scanned);
        r->scanned = 0;
        if (r->is_in_reply) return;
    }
}

static void on_backend_lost(struct resp_flow *r)
{
    struct flow *s = &r->flow;
    u64 unanswered = r->sent - r->answered;
    bool can_answer = !r->is_in_reply && unanswered <= UNKNOWN_REPLIES_MAX;
    bool loses_guarantees = s->upstream->backend->is_node && s->flows->nodes_keep_state;

    if (MUTANT(proxy_repeats_lost_command) && unanswered == 1 && !s->client.stream.in.len) {
        buf_append_str(&s->client.stream.in, buf_str(&r->last_request));
        r->sent--;
    }
    s->pool->stats.unknown += unanswered;
    for (; can_answer && r->answered < r->sent; r->answered++)
        buf_append_str(&s->client.stream.out,
                       STR("-UNKNOWN the proxy lost its backend; the request may have run\r\n"));
    if (!can_answer || r->is_in_request || !resp_state_can_move(&r->state) || loses_guarantees ||
        r->is_ending || !r->was_served || !s->pool->route->fails_over) {
        flow_linger(s);
        return;
    }
    flow_release(s, UPSTREAM_ABORT);
    r->phase = RESP_DETACHED;
    r->has_moved = true;
    r->reply = (struct resp_scanner){0};
    r->scanned = 0;
}

static bool is_serving(const struct resp_flow *r)
{
    return r->phase == RESP_READY && r->flow.state == FLOW_OPEN;
}

static void serve(struct resp_flow *r)
{
    struct flow *s = &r->flow;
    struct leg *client = &s->client, *backend = &s->upstream->leg;
    size_t buffered = client->stream.in.len + backend->stream.in.len;

    if (leg_has_room(client) || is_backend_lost(s)) forward_replies(r);
    if (is_serving(r) && is_backend_lost(s)) {
        on_backend_lost(r);
        return;
    }
    while (is_serving(r) && !r->is_ending && client->stream.in.len && leg_has_room(backend) &&
           forward_request(r))
        continue;
    if (!is_serving(r)) return;
    if (client->stream.in.len + backend->stream.in.len != buffered)
        flow_set_timeout(s, s->pool->route->timeout);

    bool is_idle = !client->stream.in.len && !resp_state_is_in_transaction(&r->state);
    bool may_end = r->is_ending || (is_idle && flow_is_stopping(s));
    if (flow_is_late(s) || (may_end && r->sent == r->answered))
        flow_linger(s);
    else if (client->has_ended && !r->is_ending && !backend->is_stalled)
        r->phase = RESP_PINNED; /* the backend must see the end, for a blocked command's sake */
}

/* ---- the protocol ---- */

static void run(struct flow *s)
{
    struct resp_flow *r = resp_of(s);

    if (s->client.is_closed && r->phase < RESP_READY) return;
    if (r->phase == RESP_DIALLING || r->phase == RESP_GREETING) greet(r);
    if (is_serving(r)) serve(r);
    if (s->state != FLOW_OPEN) return;
    if (r->phase == RESP_DETACHED && !s->client.is_closed) attach(r);
    if (r->phase != RESP_PINNED) return;
    if (is_backend_lost(s) && !s->upstream->leg.stream.in.len)
        flow_linger(s);
    else
        flow_relay(s);
}

static void start(struct flow *s)
{
    nanos timeout = s->endpoint->pools[0]->route->timeout;

    resp_parser_init(&resp_of(s)->parser, INT32_MAX, 0);
    flow_set_timeout(s, timeout ? u64_min(timeout, FIRST_BYTE_TIMEOUT) : FIRST_BYTE_TIMEOUT);
}

static void done(struct flow *s)
{
    resp_parser_done(&resp_of(s)->parser);
    resp_state_done(&resp_of(s)->state);
    buf_done(&resp_of(s)->last_request);
}

const struct protocol resp_proxy_protocol = {
    .name = "redis",
    .flow_bytes = sizeof(struct resp_flow),
    .busy = TOO_MANY_CLIENTS "\r\n",
    .wants_tls = "-ERR this port requires TLS: use redis-cli --tls, or rediss://\r\n",
    .start = start,
    .run = run,
    .done = done};
