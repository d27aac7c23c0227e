/* Shared by proxy.c, the loop, and admin.c, the listener for metrics and probes. */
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
    struct pool pools[PROXY_ROUTES_MAX]; /* one for each route */
    u64 pools_version;                   /* of the services */
    struct endpoint endpoints[PROXY_ROUTES_MAX];
    struct datagrams datagrams[PROXY_ROUTES_MAX]; /* of the DNS endpoints */
    u32 endpoint_count;
    struct listener admin_listener;
    struct http_server admin;
    nanos tick_at, stop_at;
};

void proxy_admin_init(struct proxy *p);
