/* The listeners and pools of the current routes. A change of routes keeps the listeners and pools
 * that are still needed. The others stay until their last flow has ended. */
#include "frontend/proxy/proxy_internal.h"

#include <stdio.h>

enum { DATAGRAM_BACKLOG_BYTES = 256 * KIB };

static const struct protocol *const protocols[] = {[ROUTE_HTTP] = &http_protocol,
                                                   [ROUTE_RESP] = &resp_proxy_protocol,
                                                   [ROUTE_TCP] = &tcp_protocol,
                                                   [ROUTE_DNS] = &dns_protocol};

static struct endpoint *endpoint_at(struct list *at)
{
    return CONTAINER_OF(at, struct endpoint, link);
}

/* ---- pools ---- */

/* Both routes can then use the same breakers, counters and idle connections. */
static bool shares_pool(const struct route *a, const struct route *b)
{
    return route_shares_address(a, b) && !strcmp(a->service, b->service) &&
           !strcmp(a->match_host, b->match_host) && !strcmp(a->match_prefix, b->match_prefix) &&
           a->has_backend_tls == b->has_backend_tls && a->sends_header == b->sends_header;
}

static struct pool *pool_for(struct proxy *p, const struct route *route)
{
    for (u32 i = 0; i < p->route_count; i++)
        if (shares_pool(p->pools[i]->route, route)) return p->pools[i];
    struct pool *pool = mem_zalloc(sizeof *pool);
    pool->route = mem_copy_of(route, sizeof *route);
    list_push(&p->all_pools, &pool->link);
    pool_update(pool, &p->discovery.services, p->config->datacentre, p->flows.now);
    return pool;
}

static void add_pool(struct endpoint *e, struct pool *pool)
{
    e->pools = mem_grow(e->pools, e->pool_count, &e->pool_cap, sizeof *e->pools);
    e->pools[e->pool_count++] = pool;
    pool->refs++;
}

static void remove_pools(struct endpoint *e)
{
    while (e->pool_count) e->pools[--e->pool_count]->refs--;
}

/* ---- listeners ---- */

err endpoints_explain(err e, const char *host, u16 port, char *problem, size_t size)
{
    if (e) snprintf(problem, size, "cannot listen on %s:%u: %s", host, port, err_text(e));
    return e;
}

static bool serves(const struct endpoint *e, const struct route *route)
{
    const struct route *own = e->pools[0]->route;

    return !e->is_closed && route_shares_address(own, route) && own->protocol == route->protocol &&
           own->has_tls == route->has_tls;
}

static err find_or_open(struct proxy *p, const struct route *route, struct pool *pool,
                        struct endpoint **out)
{
    const struct protocol *protocol = protocols[route->protocol];

    LIST_EACH(at, &p->endpoints)
    {
        *out = endpoint_at(at);
        if (serves(*out, route)) return OK;
    }
    struct endpoint *e = *out = mem_zalloc(sizeof *e);
    *e = (struct endpoint){.listener = {.owner = e,
                                        .kind = STREAM_CLIENT,
                                        .is_raw = !route->has_tls,
                                        .protocol = protocol->name,
                                        .refusal = protocol->busy,
                                        .wants_tls = protocol->wants_tls},
                           .protocol = protocol,
                           .context = &p->zone};
    add_pool(e, pool);
    buf_init(&e->datagrams.in, DATAGRAM_BACKLOG_BYTES);
    list_push(&p->endpoints, &e->link);
    err failed = p->env->ops->listen(p->env, route->host, route->port, &e->listener);
    if (failed || route->protocol != ROUTE_DNS) return failed;
    return p->env->ops->datagrams_open(p->env, route->host, route->port, &e->datagrams);
}

static void close_endpoint(struct proxy *p, struct endpoint *e)
{
    e->is_closed = true;
    p->env->ops->unlisten(p->env, &e->listener);
    p->env->ops->datagrams_close(p->env, &e->datagrams);
}

void endpoints_close_all(struct proxy *p)
{
    LIST_EACH(at, &p->endpoints) close_endpoint(p, endpoint_at(at));
}

static void close_unrouted(struct proxy *p)
{
    LIST_EACH(at, &p->endpoints)
    {
        u32 i = 0;
        while (i < p->route_count && !serves(endpoint_at(at), p->pools[i]->route)) i++;
        if (i == p->route_count) close_endpoint(p, endpoint_at(at));
    }
    flows_wake_all(&p->flows);
}

void endpoints_free_unused(struct proxy *p)
{
    LIST_EACH_SAFE(at, &p->endpoints)
    {
        struct endpoint *e = endpoint_at(at);
        if (!e->is_closed || e->flow_count) continue;
        list_remove(at);
        remove_pools(e);
        mem_free(e->pools);
        buf_done(&e->datagrams.in);
        mem_free(e);
    }
    LIST_EACH_SAFE(at, &p->all_pools)
    {
        struct pool *pool = CONTAINER_OF(at, struct pool, link);
        if (pool->refs) continue;
        list_remove(at);
        pool_done(pool);
        mem_free(pool);
    }
}

/* ---- a change of routes ---- */

err proxy_set_routes(struct proxy *p, const struct route *routes, u32 count, char *problem,
                     size_t size)
{
    struct endpoint *endpoints[PROXY_ROUTES_MAX];
    struct pool *pools[PROXY_ROUTES_MAX];
    struct list *last_old = p->endpoints.prev;

    if (p->flows.is_stopping) return OK;
    for (u32 i = 0; i < count; i++) {
        pools[i] = pool_for(p, &routes[i]);
        err e = find_or_open(p, &routes[i], pools[i], &endpoints[i]);
        if (!e) continue;
        for (struct list *at = last_old->next; at != &p->endpoints; at = at->next)
            close_endpoint(p, endpoint_at(at));
        return endpoints_explain(e, routes[i].host, routes[i].port, problem, size);
    }
    for (u32 i = 0; i < count; i++) remove_pools(endpoints[i]);
    for (u32 i = 0; i < count; i++) {
        p->pools[i] = pools[i];
        *pools[i]->route = routes[i];
        add_pool(endpoints[i], pools[i]);
    }
    p->route_count = count;
    close_unrouted(p);
    return OK;
}
