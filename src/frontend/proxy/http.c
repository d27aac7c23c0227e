/* HTTP/1.1 routes. Each request gets its own backend, and bodies are streamed in both directions.
 *
 * A request goes to another backend only if none of it was sent, or if its method allows a repeat
 * and all of it is still in memory. */
#include "frontend/proxy/http_heads.h"

#include "base/mutant.h"
#include "frontend/proxy/flow.h"
#include "server/http/server.h"

#define HEAD_TIMEOUT (30 * NANOS_SEC) /* from the first byte of a request */
#define IDLE_TIMEOUT (60 * NANOS_SEC)

enum { BUFFERED_BYTES = 64 * KIB, KEPT_BUFFER_BYTES = 4 * KIB };

static const struct http_limits limits = {
    .target_bytes = 16 * KIB, .head_bytes = 64 * KIB, .body_bytes = UINT64_MAX};

struct exchange {
    size_t sent_bytes; /* of `request` */
    bool is_read;      /* the whole request has arrived */
    bool was_sent;     /* a part of it has left for a backend */
    bool may_repeat, wants_upgrade;
    bool has_started;  /* this attempt has prepared its upstream's parser */
    bool has_response; /* the client has the head of the final response */
    struct response_framing framing;
};

struct http_flow {
    struct flow flow;
    enum { HTTP_IDLE, HTTP_HEAD, HTTP_EXCHANGE, HTTP_TUNNEL } state;
    struct http_parser *parser;
    struct buf request; /* as a backend gets it; from its first byte while it may be repeated */
    struct exchange exchange;
};

static struct http_flow *http_of(struct flow *s) { return CONTAINER_OF(s, struct http_flow, flow); }

static void note_progress(struct http_flow *h)
{
    flow_set_timeout(&h->flow, h->flow.pool->route->timeout);
}

/* ---- failures ---- */

/* `error` names the cause in Proxy-Status (RFC 9209). After a response has begun, the client can
 * only be told by a truncated body. */
static void fail(struct http_flow *h, u32 status, const char *error)
{
    const struct http_head *request = http_parser_head(h->parser);
    bool has_body = !request || !str_equal(request->method, STR("HEAD"));

    if (status && !h->exchange.has_response)
        buf_printf(&h->flow.client.stream.out,
                   "HTTP/1.1 %u %s\r\nProxy-Status: quorate; error=%s\r\n%s"
                   "Content-Type: text/plain\r\nContent-Length: %zu\r\nCache-Control: no-store\r\n"
                   "Connection: close\r\n\r\n%s%s",
                   status, http_reason(status), error, status == 503 ? "Retry-After: 1\r\n" : "",
                   strlen(error) + 1, has_body ? error : "", has_body ? "\n" : "");
    flow_linger(&h->flow);
}

static void fail_request(struct http_flow *h, u32 status) { fail(h, status, "http_request_error"); }

static void fail_unsent(struct http_flow *h) { fail(h, 503, "destination_unavailable"); }

/* The proxy answers 503 only if no backend can have seen the request. */
static void give_up(struct http_flow *h, u32 status, const char *error)
{
    if (!h->exchange.was_sent) {
        fail_unsent(h);
        return;
    }
    h->flow.pool->stats.unknown++;
    fail(h, status, error);
}

static void on_backend_lost(struct http_flow *h)
{
    struct flow *s = &h->flow;
    struct exchange *x = &h->exchange;
    bool may_retry = !x->has_response && (!x->was_sent || x->may_repeat);

    if (!s->upstream->is_reused)
        flow_judge_failed_request(s); /* a server may close an idle connection */
    x->sent_bytes = 0;
    x->has_started = false;
    if (!may_retry || !flow_retry(s)) give_up(h, 502, "connection_terminated");
}

static void on_timeout(struct http_flow *h)
{
    struct flow *s = &h->flow;
    bool waits_for_client = !h->exchange.is_read && h->exchange.sent_bytes == h->request.len;

    if (waits_for_client || s->client.is_stalled) {
        fail_request(h, 408);
        return;
    }
    flow_judge_failed_request(s);
    give_up(h, 504, "http_response_timeout");
}

/* ---- the request ---- */

static str hash_key(const struct http_flow *h, const struct route *route, str path)
{
    str key = route->key == ROUTE_KEY_PATH ? path : STR("");

    if (route->key == ROUTE_KEY_HEADER)
        key = http_fields_get(http_parser_head(h->parser)->fields, route->key_header);
    return key.len ? key : str_of(h->flow.client_host);
}

static void begin_exchange(struct http_flow *h)
{
    struct flow *s = &h->flow;
    const struct http_head *head = http_parser_head(h->parser);
    struct request_facts facts = request_examine(head);
    struct pool *pool = request_route(&facts, s->endpoint->pools, s->endpoint->pool_count);

    if (!facts.is_valid) {
        fail_request(h, 400);
    } else if (!facts.max_forwards) {
        fail(h, str_equal(head->method, STR("OPTIONS")) ? 200 : 501, "proxy_internal_response");
    } else if (!pool) {
        fail(h, 404, "destination_not_found");
    } else if (!flow_begin(s, pool, hash_key(h, pool->route, facts.path))) {
        fail_unsent(h);
    } else {
        h->state = HTTP_EXCHANGE;
        h->exchange.may_repeat = request_may_repeat(head, pool->route->retry) ||
                                 MUTANT(proxy_repeats_sent_request);
        h->exchange.wants_upgrade = facts.wants_upgrade;
        request_forward(head, &facts, pool->route, s->client_host, &h->request);
    }
}

static void read_head(struct http_flow *h)
{
    struct flow *s = &h->flow;
    struct buf *in = &s->client.stream.in;

    if (h->state == HTTP_IDLE) {
        if (!in->len || !leg_has_room(&s->client)) {
            bool ends = !in->len && (s->client.has_ended || flow_is_stopping(s));
            if (ends || flow_is_late(s)) flow_close(s);
            return;
        }
        h->state = HTTP_HEAD;
        flow_set_timeout(s, HEAD_TIMEOUT);
    }
    struct http_event event = http_parse(h->parser, buf_str(in), s->client.has_ended);
    buf_consume(in, event.used);
    if (event.kind == HTTP_EVENT_HEAD)
        begin_exchange(h);
    else if (event.kind == HTTP_EVENT_FAILED)
        fail_request(h, http_fault_status(event.fault));
    else if (flow_is_late(s))
        fail_request(h, 408);
}

/* False: the body is malformed or truncated, and the flow is over. */
static bool read_body(struct http_flow *h)
{
    struct leg *client = &h->flow.client;
    struct exchange *x = &h->exchange;
    bool is_chunked = http_parser_head(h->parser)->framing == HTTP_FRAMING_CHUNKED;

    while (!x->is_read && h->request.len - x->sent_bytes < BUFFERED_BYTES) {
        struct http_event e = http_parse(h->parser, buf_str(&client->stream.in), client->has_ended);
        if (e.kind == HTTP_EVENT_FAILED) {
            fail_request(h, http_fault_status(e.fault));
            return false;
        }
        if (e.kind == HTTP_EVENT_BODY) body_forward(e.body, is_chunked, &h->request);
        x->is_read = e.kind == HTTP_EVENT_END;
        if (x->is_read && is_chunked)
            last_chunk_forward(http_parser_trailers(h->parser), &h->request);
        buf_consume(&client->stream.in, e.used);
        if (e.kind == HTTP_EVENT_NEED_INPUT) break;
    }
    return true;
}

/* True: some bytes have left. */
static bool send_request(struct http_flow *h)
{
    struct leg *backend = &h->flow.upstream->leg;
    struct exchange *x = &h->exchange;

    if (!backend->is_connected || leg_is_over(backend) || x->sent_bytes == h->request.len ||
        !leg_has_room(backend))
        return false;
    buf_append(&backend->stream.out, buf_bytes(&h->request) + x->sent_bytes,
               h->request.len - x->sent_bytes);
    x->was_sent = true;
    x->may_repeat = x->may_repeat && h->request.len <= BUFFERED_BYTES;
    if (!x->may_repeat) buf_clear(&h->request);
    x->sent_bytes = h->request.len;
    h->flow.sent_at = h->flow.flows->now; /* an upload is not the backend's latency */
    note_progress(h);
    return true;
}

/* ---- the response ---- */

static void expect_response(struct http_flow *h)
{
    struct upstream *u = h->flow.upstream;

    if (!u->parser) {
        u->parser = http_parser_new(HTTP_PARSE_RESPONSES, limits);
        http_parser_report_interim(u->parser);
    }
    http_parser_reset(u->parser);
    if (str_equal(http_parser_head(h->parser)->method, STR("HEAD")))
        http_parser_expect_no_body(u->parser);
    h->exchange.has_started = true;
}

/* A node answers 503 to a single client that is over its quota. */
static bool is_backend_failure(const struct backend *b, u32 status)
{
    return status == 502 || status == 504 || (status == 503 && !b->is_node);
}

static void forward_final_head(struct http_flow *h, const struct http_head *head)
{
    struct flow *s = &h->flow;
    struct exchange *x = &h->exchange;
    const struct http_head *request = http_parser_head(h->parser);
    bool is_old = request->minor_version == 0;
    bool lacks_length = head->framing == HTTP_FRAMING_CHUNKED ||
                        head->framing == HTTP_FRAMING_UNTIL_CLOSE;

    if (is_backend_failure(s->upstream->backend, head->status))
        flow_judge_failed_request(s);
    else
        flow_judge(s, true);
    x->has_response = true;
    x->framing = (struct response_framing){.is_for_1_0 = is_old,
                                           .is_chunked = lacks_length && !is_old,
                                           .keeps_alive = request->keep_alive && x->is_read &&
                                                          !flow_is_stopping(s) &&
                                                          !(lacks_length && is_old)};
    response_forward(head, x->framing, &s->client.stream.out);
}

/* A short response waits until it is whole, so that a failure in its middle can be retried. */
static bool awaits_body(const struct http_flow *h, const struct http_head *head)
{
    return h->exchange.may_repeat && head->length <= BUFFERED_BYTES &&
           h->flow.upstream->leg.stream.in.len < head->length;
}

static void forward_head(struct http_flow *h, const struct http_head *head)
{
    if (head->status > 999 || (head->status == 101 && !h->exchange.wants_upgrade)) {
        flow_judge_failed_request(&h->flow);
        give_up(h, 502, "http_protocol_error");
    } else if (head->status >= 200 || head->status == 101) {
        forward_final_head(h, head);
        if (head->status == 101) h->state = HTTP_TUNNEL;
    } else {
        if (http_parser_head(h->parser)->minor_version == 1)
            response_forward(head, (struct response_framing){.keeps_alive = true},
                             &h->flow.client.stream.out);
        expect_response(h);
    }
}

static void end_exchange(struct http_flow *h)
{
    struct flow *s = &h->flow;
    const struct exchange *x = &h->exchange;
    struct http_parser *response = s->upstream->parser;
    bool is_sent = x->is_read && x->sent_bytes == h->request.len;

    if (x->framing.is_chunked)
        last_chunk_forward(http_parser_trailers(response), &s->client.stream.out);
    flow_release(s, is_sent && http_parser_head(response)->keep_alive ? UPSTREAM_KEEP
                                                                      : UPSTREAM_ABORT);
    if (!x->framing.keeps_alive) {
        flow_linger(s);
        return;
    }
    h->state = HTTP_IDLE;
    h->exchange = (struct exchange){0};
    buf_clear(&h->request);
    if (h->request.cap > KEPT_BUFFER_BYTES) buf_done(&h->request);
    http_parser_reset(h->parser);
    flow_set_timeout(s, IDLE_TIMEOUT);
}

static bool is_exchanging(const struct http_flow *h)
{
    return h->state == HTTP_EXCHANGE && h->flow.state == FLOW_OPEN;
}

/* False: the response needs more input. */
static bool step_response(struct http_flow *h)
{
    struct upstream *u = h->flow.upstream;
    struct buf *in = &u->leg.stream.in;
    const struct http_head *head = http_parser_head(u->parser);

    if (head && !h->exchange.has_response) {
        if (awaits_body(h, head)) return false;
        forward_head(h, head);
        return true;
    }
    struct http_event e = http_parse(u->parser, buf_str(in), u->leg.has_ended);
    if (e.kind == HTTP_EVENT_BODY)
        body_forward(e.body, h->exchange.framing.is_chunked, &h->flow.client.stream.out);
    buf_consume(in, e.used);
    if (e.used) note_progress(h);
    if (e.kind == HTTP_EVENT_NEED_INPUT || e.fault == HTTP_FAULT_TRUNCATED) return false;
    if (e.kind == HTTP_EVENT_END) end_exchange(h);
    if (e.kind == HTTP_EVENT_FAILED) {
        flow_judge_failed_request(&h->flow);
        give_up(h, 502, "http_protocol_error");
    }
    return true;
}

static void exchange(struct http_flow *h)
{
    struct flow *s = &h->flow;
    const struct leg *backend = &s->upstream->leg;

    if (!h->exchange.has_started) expect_response(h);
    do {
        if (!read_body(h)) return;
    } while (send_request(h));

    bool has_input = backend->stream.in.len || leg_is_over(backend) || h->exchange.has_response;
    while (has_input && leg_has_room(&s->client)) {
        has_input = step_response(h);
        if (!is_exchanging(h)) return;
    }
    if ((leg_is_over(backend) && !has_input) || (!backend->is_connected && flow_is_late(s)))
        on_backend_lost(h);
    else if (flow_is_late(s))
        on_timeout(h);
}

/* ---- the protocol ---- */

static void run(struct flow *s)
{
    struct http_flow *h = http_of(s);

    while (s->state == FLOW_OPEN && !s->client.is_closed && h->state != HTTP_TUNNEL) {
        if (h->state != HTTP_EXCHANGE) read_head(h);
        if (!is_exchanging(h)) return;
        exchange(h);
        if (is_exchanging(h)) return;
    }
    if (s->state == FLOW_OPEN && h->state == HTTP_TUNNEL) flow_relay(s);
}

static void start(struct flow *s)
{
    http_of(s)->parser = http_parser_new(HTTP_PARSE_REQUESTS, limits);
    http_parser_allow_any_method(http_of(s)->parser);
    flow_set_timeout(s, HEAD_TIMEOUT);
}

static void done(struct flow *s)
{
    http_parser_free(http_of(s)->parser);
    buf_done(&http_of(s)->request);
}

const struct protocol http_protocol = {
    .name = "http",
    .flow_bytes = sizeof(struct http_flow),
    .busy = http_server_busy,
    .wants_tls = "HTTP/1.1 400 Bad Request\r\nContent-Length: 24\r\nConnection: close\r\n\r\n"
                 "this port requires TLS.\n",
    .start = start,
    .run = run,
    .done = done};
