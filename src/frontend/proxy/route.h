/* One --http, --resp, --tcp or --dns flag: where clients connect, and how they are served. */
#pragma once

#include "algorithms/balance/rules.h"
#include "frontend/proxy/services.h"

enum route_protocol { ROUTE_HTTP, ROUTE_RESP, ROUTE_TCP, ROUTE_DNS };
enum route_key { ROUTE_KEY_CLIENT, ROUTE_KEY_PATH, ROUTE_KEY_HEADER }; /* for BALANCE_HASH */

/* Which HTTP requests go to another backend after one has failed without a response. */
enum route_retry {
    ROUTE_RETRY_SAFE,       /* unsent ones, and GET, HEAD and OPTIONS */
    ROUTE_RETRY_UNSENT,     /* unsent ones only */
    ROUTE_RETRY_IDEMPOTENT, /* as SAFE, and PUT and DELETE */
};

struct route {
    enum route_protocol protocol;
    char host[NODE_HOST_MAX];
    u16 port;
    char service[SERVICE_NAME_BYTES];
    enum balance_rule rule;
    enum route_key key;
    bool has_tls, has_backend_tls;
    bool sends_header; /* of the PROXY protocol; nodes get one in any case */
    nanos timeout;     /* without progress; 0: none */

    /* HTTP routes may share an address. An empty host or prefix matches every request. */
    char match_host[256], match_prefix[256], key_header[64];
    enum route_retry retry;

    bool fails_over; /* RESP: a connection outlives its backend */
};

static inline bool route_shares_address(const struct route *a, const struct route *b)
{
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}
