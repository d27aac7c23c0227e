#include "frontend/proxy/flow.h"

#include "base/hash.h"
#include "base/mutant.h"
#include "wire/http/parser.h"

#include <stdio.h>

/* Shorter than the five seconds of common servers, so a request seldom meets a closing connection. */
#define UPSTREAM_IDLE_TIMEOUT (4 * NANOS_SEC)
#define LINGER_TIMEOUT        (2 * NANOS_SEC)
#define CLOSE_TIMEOUT         (60 * NANOS_SEC)

static void leg_init(struct leg *l, void *owner, u32 kind)
{
    l->stream = (struct stream){.owner = owner, .kind = kind};
    buf_init(&l->stream.in, LEG_INPUT_BYTES);
}

static void leg_done(struct leg *l)
{
    buf_done(&l->stream.in);
    buf_done(&l->stream.out);
}

static void leg_note(struct leg *l, enum env_event_kind kind)
{
    l->is_connected |= kind == ENV_CONNECTED;
    l->has_ended |= kind == ENV_ENDED;
    l->is_closed |= kind == ENV_CLOSED;
}

static void leg_shut(struct env *env, struct leg *l)
{
    if (!l->is_shut && !l->is_closed) env->ops->end_output(env, &l->stream);
    l->is_shut = true;
}

/* True: the flush has made room that the protocol waits for. No event would say so. */
static bool leg_flush(struct env *env, struct leg *l)
{
    if (l->is_closed || !l->is_connected) return false;
    env_flush(env, &l->stream);
    return l->is_stalled && leg_has_room(l);
}

/* ---- upstreams ---- */

static void end_idling(struct upstream *u)
{
    list_remove(&u->idle);
    list_remove(&u->spare);
}

static void upstream_free(struct flows *all, struct upstream *u)
{
    all->upstream_count--;
    list_remove(&u->link);
    end_idling(u);
    backend_release(u->backend);
    http_parser_free(u->parser);
    leg_done(&u->leg);
    mem_free(u);
}

static void upstream_close(struct flows *all, struct upstream *u, bool flushes)
{
    end_idling(u);
    u->deadline = all->now + CLOSE_TIMEOUT;
    if (u->leg.is_closed)
        upstream_free(all, u);
    else
        env_close(all->env, &u->leg.stream, flushes);
}

static struct upstream *upstream_dial(struct flow *s, struct backend *b)
{
    const struct route *route = s->pool->route;
    struct upstream *u = mem_zalloc(sizeof *u);
    struct env *env = s->flows->env;
    struct list *oldest = list_first(&s->flows->spare);

    if (s->flows->upstream_count++ >= s->flows->count_max && oldest)
        upstream_close(s->flows, CONTAINER_OF(oldest, struct upstream, spare), false);
    leg_init(&u->leg, u, s->flows->upstream_kind);
    u->leg.stream.is_to_stranger = true;
    u->leg.stream.by_tls = route->has_backend_tls;
    u->leg.stream.is_anonymous = true; /* or the client would be logged in as the proxy */
    u->backend = b;
    b->refs++;
    u->names_client = route->sends_header || (b->is_node && !MUTANT(proxy_hides_client));
    list_init(&u->idle);
    list_init(&u->spare);
    list_push(&s->flows->upstreams, &u->link);
    if (u->names_client)
        env->ops->dial_for(env, b->host, b->port, &s->client.stream, &u->leg.stream);
    else
        env->ops->dial(env, b->host, b->port, &u->leg.stream);
    return u;
}

/* The latest one, so that spare connections time out. */
static struct upstream *find_idle(struct flow *s, struct backend *b)
{
    if (!b->is_node && !list_is_empty(&b->idle))
        return CONTAINER_OF(b->idle.prev, struct upstream, idle);
    LIST_EACH(at, &s->idle)
    {
        struct upstream *u = CONTAINER_OF(at, struct upstream, idle);
        if (u->backend == b) return u;
    }
    return NULL;
}

/* ---- attempts ---- */

/* A retry takes a new connection, because the idle ones may have failed in the same way. */
static bool attempt(struct flow *s)
{
    struct flows *all = s->flows;
    bool hashes = s->pool->route->rule == BALANCE_HASH;
    const struct pool_request request = {hashes ? s->key : prng_next(&all->prng), s->tried,
                                         s->attempts};
    struct backend *b = pool_choose(s->pool, &request, all->now);

    if (!b) {
        s->pool->stats.unavailable++;
        return false;
    }
    struct upstream *u = s->attempts ? NULL : find_idle(s, b);
    if (!u) u = upstream_dial(s, b);
    end_idling(u);
    u->flow = s;
    s->upstream = u;
    s->tried[s->attempts++] = b->target.id;
    s->began_at = s->sent_at = all->now;
    s->is_probe = b->breaker.probes;
    s->has_verdict = false;
    b->requests++;
    latency_begin(&b->target.latency);
    flow_set_timeout(s, CONNECT_TIMEOUT);
    return true;
}

bool flow_begin(struct flow *s, struct pool *pool, str key)
{
    assert(!s->upstream);
    if (s->pool) s->pool->refs--;
    s->pool = pool;
    pool->refs++;
    s->key = pool->route->rule == BALANCE_HASH ? hash64(key.at, key.len) : 0;
    s->attempts = 0;
    pool->stats.requests++;
    retry_budget_note_request(&pool->budget, s->flows->now);
    return attempt(s);
}

bool flow_retry(struct flow *s)
{
    flow_release(s, UPSTREAM_ABORT);
    if (s->attempts == ATTEMPTS_MAX) return false;
    if (!retry_budget_take(&s->pool->budget, s->flows->now)) {
        s->pool->stats.retries_denied++;
        return false;
    }
    s->pool->stats.retries++;
    return attempt(s);
}

void flow_judge(struct flow *s, bool is_success)
{
    struct backend *b = s->upstream->backend;
    nanos now = s->flows->now, took = now - s->sent_at;
    bool was_closed = !b->breaker.open_to;

    if (s->has_verdict) return;
    s->has_verdict = true;
    b->failures += !is_success;
    b->is_last_resort = false;
    breaker_note(&b->breaker, is_success, now);
    latency_sample(&b->target.latency, is_success ? took : u64_max(took, LATENCY_FAILURE), now);
    if (was_closed && b->breaker.open_to)
        env_log(s->flows->env, LOG_WARN, "a circuit breaker opened service=%s backend=%s%s",
                s->pool->route->service, b->instance.address,
                b->is_node ? " hint=\"if the node is up, check its --trusted-proxies\"" : "");
}

/* A node closes the connections of a proxy that it does not trust. */
void flow_judge_failed_request(struct flow *s)
{
    const struct upstream *u = s->upstream;

    if (s->has_verdict) return;
    flow_judge(s, false);
    u->backend->is_last_resort = u->leg.is_connected &&
                                 !(u->backend->is_node && leg_is_over(&u->leg));
}

/* Another request may then probe the backend. */
static void return_probe(struct flow *s)
{
    if (s->is_probe && !s->has_verdict) s->upstream->backend->breaker.probes = false;
    s->is_probe = false;
}

void flow_release(struct flow *s, enum upstream_fate fate)
{
    struct upstream *u = s->upstream;

    if (!u) return;
    struct backend *b = u->backend;
    return_probe(s);
    latency_cancel(&b->target.latency);
    s->upstream = NULL;
    u->flow = NULL;
    if (fate != UPSTREAM_KEEP || leg_is_over(&u->leg) || u->leg.stream.in.len ||
        u->leg.stream.out.len || b->removed_at || s->flows->is_stopping) {
        upstream_close(s->flows, u, fate == UPSTREAM_FLUSH);
        return;
    }
    u->is_reused = true;
    u->deadline = s->flows->now + UPSTREAM_IDLE_TIMEOUT;
    list_push(u->names_client ? &s->idle : &b->idle, &u->idle);
    list_push(&s->flows->spare, &u->spare);
    env_flush(s->flows->env, &u->leg.stream); /* reading resumes if the input was full */
}

/* ---- the end of a flow ---- */

static void release_all(struct flow *s)
{
    flow_release(s, UPSTREAM_ABORT);
    LIST_EACH_SAFE(at, &s->idle)
    {
        upstream_close(s->flows, CONTAINER_OF(at, struct upstream, idle), false);
    }
}

void flow_close(struct flow *s)
{
    release_all(s);
    s->state = FLOW_CLOSING;
    flow_set_timeout(s, CLOSE_TIMEOUT);
    if (!s->client.is_closed) env_close(s->flows->env, &s->client.stream, true);
}

static void linger(struct flow *s)
{
    buf_clear(&s->client.stream.in);
    if (leg_is_over(&s->client) || flow_is_late(s)) flow_close(s);
}

void flow_linger(struct flow *s)
{
    release_all(s);
    s->state = FLOW_LINGERING;
    flow_set_timeout(s, LINGER_TIMEOUT);
    leg_shut(s->flows->env, &s->client);
    linger(s);
}

static void flow_free(struct flow *s)
{
    if (s->endpoint->protocol->done) s->endpoint->protocol->done(s);
    s->flows->count--;
    s->endpoint->flow_count--;
    if (s->pool) s->pool->refs--;
    list_remove(&s->link);
    list_remove(&s->ready);
    leg_done(&s->client);
    mem_free(s);
}

/* ---- relaying ---- */

static void copy(struct flow *s, struct leg *from, struct leg *to)
{
    struct buf *in = &from->stream.in;

    if (in->len && !to->is_closed && leg_has_room(to)) {
        buf_append_str(&to->stream.out, buf_str(in));
        buf_clear(in);
        flow_set_timeout(s, s->pool->route->timeout);
    }
    if (from->has_ended && !in->len) leg_shut(s->flows->env, to);
}

void flow_relay(struct flow *s)
{
    struct leg *client = &s->client, *backend = &s->upstream->leg;

    copy(s, client, backend);
    copy(s, backend, client);
    if (client->is_closed && !backend->is_closed) { /* the input is bounded, and may be its last */
        buf_append_str(&backend->stream.out, buf_str(&client->stream.in));
    } else if (backend->is_closed && !client->is_closed) {
        buf_append_str(&client->stream.out, buf_str(&backend->stream.in));
    } else if (!client->is_closed && !(client->is_shut && backend->is_shut) && !flow_is_late(s)) {
        return;
    }
    flow_release(s, UPSTREAM_FLUSH);
    flow_linger(s);
}

/* ---- the loop ---- */

static void mark_ready(struct flow *s)
{
    if (list_is_empty(&s->ready)) list_push(&s->flows->ready, &s->ready);
}

void flows_init(struct flows *all, struct env *env)
{
    *all = (struct flows){.env = env, .now = env_mono(env)};
    prng_init(&all->prng, env_random(env), 0);
    list_init(&all->all);
    list_init(&all->ready);
    list_init(&all->upstreams);
    list_init(&all->spare);
}

void flows_done(struct flows *all)
{
    LIST_EACH_SAFE(at, &all->upstreams) upstream_free(all, CONTAINER_OF(at, struct upstream, link));
    LIST_EACH_SAFE(at, &all->all) flow_free(CONTAINER_OF(at, struct flow, link));
}

/* An IPv4 client has the same name on an IPv6 listener, so that all proxies hash it alike.
 * False: the client has reset its connection already. */
static bool name_client(struct flow *s)
{
    char peer[DOOR_TEXT_MAX], host[NODE_HOST_MAX];
    u16 port;

    env_peer_name(s->flows->env, &s->client.stream, peer, sizeof peer);
    if (!address_parse(str_of(peer), host, &port)) return false;
    bool is_mapped = str_begins(str_of(host), STR("::ffff:")) && strchr(host, '.');
    snprintf(s->client_host, sizeof s->client_host, "%.47s", host + (is_mapped ? 7 : 0));
    return true;
}

void flows_accept(struct flows *all, struct endpoint *e, void *pending)
{
    if (all->count >= all->count_max || all->is_stopping) {
        all->rejected++;
        all->env->ops->refuse(all->env, pending, e->protocol->busy);
        return;
    }
    struct flow *s = mem_zalloc(e->protocol->flow_bytes);
    *s = (struct flow){.flows = all, .endpoint = e, .deadline = NANOS_NEVER};
    leg_init(&s->client, s, all->client_kind);
    s->client.is_connected = true;
    list_init(&s->ready);
    list_init(&s->idle);
    list_push(&all->all, &s->link);
    all->count++;
    e->flow_count++;
    all->accepted++;
    all->env->ops->accept(all->env, pending, &s->client.stream);
    if (e->protocol->start) e->protocol->start(s);
    if (!name_client(s)) flow_close(s);
    mark_ready(s);
}

void flows_on_event(struct flows *all, const struct env_event *event)
{
    if (event->stream->kind == all->client_kind) {
        struct flow *s = event->stream->owner;
        leg_note(&s->client, event->kind);
        mark_ready(s);
        return;
    }
    struct upstream *u = event->stream->owner;
    leg_note(&u->leg, event->kind);
    if (u->flow)
        mark_ready(u->flow);
    else if (u->leg.is_closed)
        upstream_free(all, u);
    else if (!list_is_empty(&u->idle) && (u->leg.has_ended || u->leg.stream.in.len))
        upstream_close(all, u, false);
}

void flows_sweep(struct flows *all)
{
    LIST_EACH(at, &all->all)
    {
        struct flow *s = CONTAINER_OF(at, struct flow, link);
        if (s->upstream && all->now >= s->began_at + CONNECT_TIMEOUT) return_probe(s);
        if (flow_is_late(s) || (s->upstream && s->upstream->backend->removed_at)) mark_ready(s);
    }
    LIST_EACH_SAFE(at, &all->upstreams)
    {
        struct upstream *u = CONTAINER_OF(at, struct upstream, link);
        if (!u->flow && all->now >= u->deadline) upstream_close(all, u, false);
    }
}

void flows_stop(struct flows *all)
{
    all->is_stopping = true;
    LIST_EACH_SAFE(at, &all->upstreams)
    {
        struct upstream *u = CONTAINER_OF(at, struct upstream, link);
        if (!list_is_empty(&u->idle)) upstream_close(all, u, false);
    }
    flows_wake_all(all);
}

void flows_wake_all(struct flows *all)
{
    LIST_EACH(at, &all->all) mark_ready(CONTAINER_OF(at, struct flow, link));
}

static void run(struct flow *s)
{
    struct env *env = s->flows->env;

    if (s->state == FLOW_OPEN)
        s->endpoint->protocol->run(s);
    else if (s->state == FLOW_LINGERING)
        linger(s);
    else if (flow_is_late(s) && !s->client.is_closed)
        env_close(env, &s->client.stream, false);

    if (s->client.is_closed) {
        release_all(s);
        flow_free(s);
        return;
    }
    if (s->upstream && leg_flush(env, &s->upstream->leg)) mark_ready(s);
    if (leg_flush(env, &s->client)) mark_ready(s);
}

bool flows_run(struct flows *all)
{
    struct list batch;

    list_init(&batch);
    list_splice(&batch, &all->ready);
    for (struct list *at; (at = list_first(&batch));) {
        list_remove(at);
        run(CONTAINER_OF(at, struct flow, ready));
    }
    return !list_is_empty(&all->ready);
}
