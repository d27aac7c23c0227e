#include "frontend/proxy/proxy_internal.h"

#include <stdio.h>

#define TICK (50 * NANOS_MS)

enum { DATAGRAM_BACKLOG_BYTES = 256 * KIB };

static const struct protocol *const protocols[] = {[ROUTE_HTTP] = &http_protocol,
                                                   [ROUTE_RESP] = &resp_proxy_protocol,
                                                   [ROUTE_TCP] = &tcp_protocol,
                                                   [ROUTE_DNS] = &dns_protocol};

/* ---- listeners ---- */

static void add_route(struct proxy *p, struct pool *pool)
{
    const struct route *route = pool->route;
    const struct protocol *protocol = protocols[route->protocol];
    struct endpoint *e = p->endpoints, *end = e + p->endpoint_count;

    while (e < end && !route_shares_address(e->pools[0]->route, route)) e++;
    if (e == end) {
        p->endpoint_count++;
        *e = (struct endpoint){.listener = {.owner = e,
                                            .kind = STREAM_CLIENT,
                                            .is_raw = !route->has_tls,
                                            .protocol = protocol->name,
                                            .refusal = protocol->busy,
                                            .wants_tls = protocol->wants_tls},
                               .protocol = protocol,
                               .context = &p->zone};
    }
    e->pools = mem_grow(e->pools, e->pool_count, &e->pool_cap, sizeof *e->pools);
    e->pools[e->pool_count++] = pool;
}

static err explain(err e, const char *host, u16 port, char *problem, size_t size)
{
    if (e) snprintf(problem, size, "cannot listen on %s:%u: %s", host, port, err_text(e));
    return e;
}

static err open_listeners(struct proxy *p, char *problem, size_t size)
{
    const struct env_ops *ops = p->env->ops;
    const struct proxy_config *c = p->config;

    for (u32 i = 0; i < p->endpoint_count; i++) {
        const struct route *r = p->endpoints[i].pools[0]->route;
        err e = ops->listen(p->env, r->host, r->port, &p->endpoints[i].listener);
        buf_init(&p->datagrams[i].in, DATAGRAM_BACKLOG_BYTES);
        if (!e && r->protocol == ROUTE_DNS)
            e = ops->datagrams_open(p->env, r->host, r->port, &p->datagrams[i]);
        if (e) return explain(e, r->host, r->port, problem, size);
    }
    if (!c->admin_port) return OK;
    return explain(ops->listen(p->env, c->admin_host, c->admin_port, &p->admin_listener),
                   c->admin_host, c->admin_port, problem, size);
}

static void close_listeners(struct proxy *p)
{
    for (u32 i = 0; i < p->endpoint_count; i++) {
        p->env->ops->unlisten(p->env, &p->endpoints[i].listener);
        p->env->ops->datagrams_close(p->env, &p->datagrams[i]);
    }
}

/* ---- life ---- */

err proxy_new(struct env *env, const struct proxy_config *config, char *problem, size_t size,
              struct proxy **out)
{
    struct proxy *p = mem_zalloc(sizeof *p);

    p->env = env;
    p->config = config;
    p->stop_at = NANOS_NEVER;
    flows_init(&p->flows, env);
    p->flows.client_kind = STREAM_CLIENT;
    p->flows.upstream_kind = STREAM_UPSTREAM;
    p->flows.count_max = config->clients_max;
    discovery_init(&p->discovery, env, &config->access, config->routes, config->route_count);
    p->zone = (struct zone){.services = &p->discovery.services,
                            .datacentre = config->datacentre,
                            .prng = &p->flows.prng};
    for (u32 i = 0; i < config->route_count; i++) {
        p->pools[i].route = &config->routes[i];
        add_route(p, &p->pools[i]);
    }
    proxy_admin_init(p);
    err e = open_listeners(p, problem, size);
    if (e)
        proxy_free(p);
    else
        *out = p;
    return e;
}

void proxy_free(struct proxy *p)
{
    if (!p) return;
    close_listeners(p);
    p->env->ops->unlisten(p->env, &p->admin_listener);
    http_server_done(&p->admin);
    flows_done(&p->flows);
    for (u32 i = 0; i < p->config->route_count; i++) {
        pool_done(&p->pools[i]);
        mem_free(p->endpoints[i].pools);
        buf_done(&p->datagrams[i].in);
    }
    discovery_done(&p->discovery);
    mem_free(p);
}

static void stop(struct proxy *p)
{
    struct flows *all = &p->flows;

    p->stop_at = all->now + (all->is_stopping ? 0 : p->config->stop_timeout);
    if (all->is_stopping) return;
    env_log(p->env, LOG_INFO, "stopping clients=%u", all->count);
    close_listeners(p);
    flows_stop(all);
}

bool proxy_has_stopped(const struct proxy *p)
{
    const struct flows *all = &p->flows;

    return all->now >= p->stop_at ||
           (all->is_stopping && !all->count && list_is_empty(&all->upstreams));
}

bool proxy_is_ready(const struct proxy *p)
{
    return p->discovery.is_known && !p->flows.is_stopping;
}

const struct services *proxy_services(const struct proxy *p) { return &p->discovery.services; }

const char *proxy_failure(const struct proxy *p)
{
    const struct discovery *d = &p->discovery;

    return !d->is_known && d->cluster.refusal[0] ? d->cluster.refusal : NULL;
}

/* ---- the loop ---- */

static void dispatch(struct proxy *p, const struct env_event *event)
{
    switch (event->kind) {
    case ENV_STOP: stop(p); return;
    case ENV_JOB_DONE: discovery_on_saved(&p->discovery); return;
    case ENV_DATAGRAMS: zone_serve_datagrams(&p->zone, p->env, event->datagrams); return;
    default: break;
    }
    u32 kind = event->kind == ENV_ACCEPTED ? event->listener->kind : event->stream->kind;
    if (kind == STREAM_ADMIN)
        http_server_on_event(&p->admin, event);
    else if (kind < CLUSTER_STREAMS)
        cluster_client_on_event(&p->discovery.cluster, event);
    else if (event->kind == ENV_ACCEPTED)
        flows_accept(&p->flows, event->listener->owner, event->pending);
    else
        flows_on_event(&p->flows, event);
}

static void update_pools(struct proxy *p)
{
    const struct services *services = &p->discovery.services;

    p->flows.nodes_keep_state = p->discovery.cluster.nodes_keep_state;
    if (p->pools_version == services->version) return;
    p->pools_version = services->version;
    for (u32 i = 0; i < p->config->route_count; i++)
        pool_update(&p->pools[i], services, p->config->datacentre, p->flows.now);
}

/* All events come before any flow, so a request is not sent on a connection whose end is known. */
bool proxy_turn(struct proxy *p)
{
    nanos now = p->flows.now = env_mono(p->env);

    cluster_client_tick(&p->discovery.cluster, now);
    for (struct env_event event; env_next_event(p->env, &event);) dispatch(p, &event);
    discovery_flush(&p->discovery);
    update_pools(p);
    if (now >= p->tick_at) {
        p->tick_at = now + TICK;
        flows_sweep(&p->flows);
    }
    bool has_more = flows_run(&p->flows);
    http_server_flush(&p->admin);
    env_wake_at(p->env, u64_min(p->tick_at, http_server_deadline(&p->admin)));
    return has_more;
}
