/* Shared by proxy.c (the loop), endpoints.c (routes) and admin.c (metrics and probes). */
#pragma once

#include "frontend/proxy/discovery.h"
#include "frontend/proxy/proxy.h"
#include "frontend/proxy/flow.h"
#include "frontend/proxy/zone.h"
#include "server/http/server.h"

enum { STREAM_CLIENT = CLUSTER_STREAMS, STREAM_UPSTREAM, STREAM_ADMIN };

struct proxy {
    struct env *env;
    const struct proxy_config *config;
    struct discovery discovery;
    struct flows flows;
    struct zone zone;
    struct pool *pools[PROXY_ROUTES_MAX]; /* one for each current route */
    u32 route_count;
    struct list all_pools, endpoints; /* also of former routes */
    u64 pools_version;                /* of the services */
    struct listener admin_listener;
    struct http_server admin;
    nanos tick_at, stop_at;
};

void proxy_admin_init(struct proxy *p);

void endpoints_close_all(struct proxy *p);
void endpoints_free_unused(struct proxy *p);
err endpoints_explain(err e, const char *host, u16 port, char *problem,
                      size_t size); /* returns e */
