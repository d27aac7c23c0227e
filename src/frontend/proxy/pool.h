/* The backends of one route: the instances of its service, each with a circuit breaker and a
 * latency average. */
#pragma once

#include "algorithms/balance/budget.h"
#include "base/list.h"
#include "frontend/proxy/route.h"
#include "server/http/breaker.h"

struct backend {
    struct balance_target target;
    struct breaker breaker;
    struct instance instance;
    char host[NODE_HOST_MAX];
    u16 port;
    bool is_node, is_local; /* local: in the proxy's datacentre */
    bool is_outdated;       /* a node that would take the PROXY header for requests */
    bool is_last_resort;    /* the latest failure may be due to the request */
    nanos removed_at;       /* from the service; 0: it is a member */
    u32 refs;               /* the pool's, and one for each connection */
    struct list idle;       /* upstream.idle: connections that any client may use */
    u64 requests, failures;
};

struct pool_stats {
    u64 requests, retries, retries_denied, unavailable, unknown;
};

struct pool {
    struct route *route;       /* owned */
    struct list link;          /* in proxy.all_pools */
    u32 refs;                  /* of an endpoint, and of flows */
    struct backend **backends; /* owned; sorted by address */
    struct balance_target **candidates;
    u32 count;
    struct retry_budget budget;
    struct pool_stats stats;
};

struct pool_request {
    u64 key;          /* for balance_select */
    const u64 *tried; /* ids of the backends that have failed this request */
    u32 tried_count;
};

/* Makes the backends those of the route's service. `datacentre` may be empty. */
void pool_update(struct pool *p, const struct services *all, const char *datacentre, nanos now);
void pool_done(struct pool *p);

/* Prefers untried backends, then those that are not draining, then local ones. If all circuit
 * breakers are open, only last resorts are chosen, so one failing path does not stop the others.
 * NULL: there is no backend. The caller must report to the breaker. */
struct backend *pool_choose(struct pool *p, const struct pool_request *r, nanos now);

void backend_release(struct backend *b);
