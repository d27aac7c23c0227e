/* See pool.h. */
#include "server/outbound/pool.h"

#include "base/mem.h"
#include "server/self/self.h"

static struct outbound_conn *conn_at(const struct list *at)
{
    return CONTAINER_OF(at, struct outbound_conn, link);
}

static bool is_http(const struct outbound_pool *pool)
{
    return pool->config.protocol == OUTBOUND_HTTP;
}

static bool is_open(const struct outbound_conn *c)
{
    return is_http(c->pool) ? c->http.state == HTTP_CLIENT_OPEN : resp_client_is_open(&c->resp);
}

static void free_conn(struct outbound_conn *c)
{
    if (is_http(c->pool))
        http_client_done(&c->http);
    else
        resp_client_done(&c->resp);
    c->pool->count--;
    list_remove(&c->link);
    buf_done(&c->input);
    mem_free(c);
}

void outbound_init(struct outbound_pool *pool, const struct outbound_config *config)
{
    assert(config->conn_bytes >= sizeof(struct outbound_conn));
    *pool = (struct outbound_pool){.config = *config};
    allow_list_init(&pool->allowed, config->allowed);
    list_init(&pool->connections);
}

void outbound_done(struct outbound_pool *pool)
{
    LIST_EACH_SAFE(at, &pool->connections) free_conn(conn_at(at));
}

/* ---- Connections ---- */

static struct outbound_conn *add(struct outbound_pool *pool, struct allowed_address *address,
                                 struct outbound_key key)
{
    struct outbound_conn *c = mem_zalloc(pool->config.conn_bytes);

    c->pool = pool;
    c->address = address;
    c->key = key;
    c->is_reusable = c->is_held = true;
    list_push(&pool->connections, &c->link);
    pool->count++;
    return c;
}

struct outbound_conn *outbound_add_http(struct outbound_pool *pool, struct allowed_address *address,
                                        struct outbound_key key, struct http_client_config config)
{
    struct outbound_conn *c = add(pool, address, key);

    assert(is_http(pool));
    config.env = pool->config.self->env;
    config.kind = pool->config.stream_kind;
    config.host = address->host;
    config.port = address->port;
    http_client_init(&c->http, &config);
    return c;
}

struct outbound_conn *outbound_add_resp(struct outbound_pool *pool, struct allowed_address *address,
                                        struct outbound_key key, struct resp_client_config config)
{
    struct outbound_conn *c = add(pool, address, key);

    assert(!is_http(pool));
    config.env = pool->config.self->env;
    config.kind = pool->config.stream_kind;
    config.host = address->host;
    config.port = address->port;
    resp_client_init(&c->resp, &config);
    return c;
}

struct outbound_conn *outbound_next_idle(struct outbound_pool *pool, struct outbound_key key,
                                         const struct outbound_conn *after)
{
    const struct list *all = &pool->connections;

    for (const struct list *at = after ? after->link.next : all->next; at != all; at = at->next) {
        struct outbound_conn *c = conn_at(at);
        if (!c->is_held && c->is_reusable && c->key.id == key.id && c->key.variant == key.variant)
            return c;
    }
    return NULL;
}

struct outbound_conn *outbound_take_idle(struct outbound_pool *pool, struct outbound_key key)
{
    for (struct outbound_conn *c = NULL; (c = outbound_next_idle(pool, key, c));) {
        if (c->address->breaker.failures || !is_open(c)) continue;
        outbound_hold(c);
        return c;
    }
    return NULL;
}

void outbound_hold(struct outbound_conn *c) { c->is_held = true; }

void outbound_release(struct outbound_conn *c)
{
    const struct outbound_config *config = &c->pool->config;

    assert(c->is_held);
    /* The next holder must not get the rest of a response. */
    if (is_http(c->pool) ? http_client_is_busy(&c->http) : c->resp.awaited > 0)
        c->is_reusable = false;
    c->is_held = false;
    c->idle_until = c->is_reusable ? config->self->now + config->idle_life : 0;
    buf_done(&c->input);
}

const str *outbound_order_addresses(struct outbound_pool *pool, const str *names, u32 count,
                                    struct allowed_address **out)
{
    u64 start = env_random(pool->config.self->env) % count;
    u32 good = 0, bad = count;

    for (u32 i = 0; i < count; i++) {
        const str *name = &names[(start + i) % count];
        struct allowed_address *a = allow_list_find_address(&pool->allowed, *name);
        if (!a) return name;
        out[a->breaker.failures ? --bad : good++] = a;
    }
    return NULL;
}

/* ---- The event loop ---- */

void outbound_on_event(const struct outbound_pool *pool, const struct env_event *event)
{
    if (is_http(pool))
        http_client_on_event(event->stream->owner, event);
    else
        resp_client_on_event(event->stream->owner, event);
}

/* Returns whether the connection is closed. */
static bool flush_conn(struct outbound_conn *c, nanos now)
{
    bool has_expired = !c->is_held && now >= c->idle_until;

    if (is_http(c->pool)) {
        if (has_expired) http_client_close(&c->http);
        http_client_flush(&c->http, now);
        return http_client_is_closed(&c->http);
    }
    if (has_expired) resp_client_close(&c->resp);
    resp_client_flush(&c->resp, now);
    return resp_client_is_closed(&c->resp);
}

void outbound_flush(struct outbound_pool *pool)
{
    LIST_EACH_SAFE(at, &pool->connections)
    {
        struct outbound_conn *c = conn_at(at);
        if (flush_conn(c, pool->config.self->now) && !c->is_held) free_conn(c);
    }
}

nanos outbound_deadline(const struct outbound_pool *pool)
{
    nanos deadline = NANOS_NEVER;

    for (const struct list *at = pool->connections.next; at != &pool->connections; at = at->next) {
        const struct outbound_conn *c = conn_at(at);
        deadline = u64_min(deadline, is_http(pool) ? http_client_deadline(&c->http)
                                                   : resp_client_deadline(&c->resp));
        if (!c->is_held && is_open(c)) deadline = u64_min(deadline, c->idle_until);
    }
    return deadline;
}
