/* What `quorate proxy` and `quorate service run` read from their command lines. */
#pragma once

#include "cli/client/dial.h"
#include "frontend/proxy/cluster_client.h"
#include "frontend/proxy/route.h"
#include "runtime/env/env_real.h"

/* What a route's TLS options are unless it sets them. */
struct route_defaults {
    bool has_certificate, cluster_has_tls;
};

/* [HOST]:PORT. Without a host, all IPv4 addresses. */
bool listen_address_parse(const char *text, char host[NODE_HOST_MAX], u16 *port);

extern const char *const route_flags[ROUTE_DNS + 1];

/* Parses ADDRESS=SERVICE[,NAME=VALUE]..., or only the address for DNS, into all[count]. NULL: the route
 * is valid beside the earlier routes; else why not. */
const char *route_append(const char *text, enum route_protocol protocol,
                         struct route_defaults defaults, struct route *all, u32 count);

bool datacentre_is_valid(const char *name);

/* Takes the command's user and TLS flags. `authorization` gains the bytes that `access` borrows. */
void cluster_access_from(const struct http_place *seeds, u32 count, struct buf *authorization,
                         struct cluster_access *access, struct env_tls_options *tls);
