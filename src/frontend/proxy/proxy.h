/* `quorate proxy`: a load balancer and DNS server for services, on one event loop.
 *
 *     err e = proxy_new(env, &config, problem, sizeof problem, &p);
 *     while (!proxy_has_stopped(p)) ... proxy_turn(p) ...
 *
 * The first ENV_STOP closes the listeners and lets the requests under way end. A second one, or
 * the stop timeout, ends the proxy at once. */
#pragma once

#include "frontend/proxy/cluster_client.h"
#include "frontend/proxy/route.h"

#define PROXY_ROUTES_MAX 64

struct proxy_config {
    struct cluster_access access;
    struct route routes[PROXY_ROUTES_MAX];
    u32 route_count;
    bool
        changes_routes; /* the proxy then reads all services, so a new route has backends at once */
    char datacentre[DATACENTRE_BYTES]; /* empty: all backends count as local */
    char admin_host[NODE_HOST_MAX];
    u16 admin_port; /* 0: no admin listener */
    u32 clients_max;
    nanos stop_timeout;
};

struct proxy;

/* `config` is borrowed. After an error, `problem` is one sentence. */
MUST_USE err proxy_new(struct env *env, const struct proxy_config *config, char *problem,
                       size_t size, struct proxy **out);
/* No job may be running. Streams are forgotten, not closed. NULL is accepted. */
void proxy_free(struct proxy *p);

/* Copies the routes, which must not conflict. After an error the former routes stay. */
MUST_USE err proxy_set_routes(struct proxy *p, const struct route *routes, u32 count, char *problem,
                              size_t size);

bool proxy_turn(struct proxy *p); /* true: there is more work */
bool proxy_has_stopped(const struct proxy *p);
bool proxy_is_ready(const struct proxy *p); /* it has a list of services, and is not stopping */
const struct services *proxy_services(const struct proxy *p); /* valid until the next turn */
/* The cluster refuses the proxy's login, and there is no list to serve. NULL: not so. */
const char *proxy_failure(const struct proxy *p);
