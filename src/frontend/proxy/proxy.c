#include "frontend/proxy/proxy_internal.h"

#define TICK (50 * NANOS_MS)

/* ---- life ---- */

err proxy_new(struct env *env, const struct proxy_config *config, char *problem, size_t size,
              struct proxy **out)
{
    struct proxy *p = mem_zalloc(sizeof *p);

    p->env = env;
    p->config = config;
    p->stop_at = NANOS_NEVER;
    list_init(&p->endpoints);
    list_init(&p->all_pools);
    flows_init(&p->flows, env);
    p->flows.client_kind = STREAM_CLIENT;
    p->flows.upstream_kind = STREAM_UPSTREAM;
    p->flows.count_max = config->clients_max;
    discovery_init(&p->discovery, env, &config->access, config->routes, config->route_count,
                   config->changes_routes);
    p->zone = (struct zone){.services = &p->discovery.services,
                            .datacentre = config->datacentre,
                            .prng = &p->flows.prng};
    proxy_admin_init(p);
    err e = proxy_set_routes(p, config->routes, config->route_count, problem, size);
    if (!e && config->admin_port)
        e = endpoints_explain(
            env->ops->listen(env, config->admin_host, config->admin_port, &p->admin_listener),
            config->admin_host, config->admin_port, problem, size);
    if (e)
        proxy_free(p);
    else
        *out = p;
    return e;
}

void proxy_free(struct proxy *p)
{
    if (!p) return;
    endpoints_close_all(p);
    p->env->ops->unlisten(p->env, &p->admin_listener);
    http_server_done(&p->admin);
    flows_done(&p->flows);
    endpoints_free_unused(p);
    discovery_done(&p->discovery);
    mem_free(p);
}

static void stop(struct proxy *p)
{
    struct flows *all = &p->flows;

    p->stop_at = all->now + (all->is_stopping ? 0 : p->config->stop_timeout);
    if (all->is_stopping) return;
    env_log(p->env, LOG_INFO, "stopping clients=%u", all->count);
    endpoints_close_all(p);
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
    LIST_EACH(at, &p->all_pools)
    {
        pool_update(CONTAINER_OF(at, struct pool, link), services, p->config->datacentre,
                    p->flows.now);
    }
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
        if (!p->flows.is_stopping) endpoints_free_unused(p); /* the metrics need the pools */
    }
    bool has_more = flows_run(&p->flows);
    http_server_flush(&p->admin);
    env_wake_at(p->env, u64_min(p->tick_at, http_server_deadline(&p->admin)));
    return has_more;
}
