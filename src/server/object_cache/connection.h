/* For this folder: connections to sources, as a coroutine uses them. */
#pragma once

#include "server/object_cache/cache.h"

#define CONNECTIONS_MAX 512 /* of a node, for its clients */

struct remote_connection {
    struct outbound_conn pooled; /* `input` is of the response's body */
    struct coroutine *co;        /* NULL: it is idle */
    enum http_fault fault;
    nanos progress_at;
};

void connections_init(struct object_caches *set);
/* The connection dials with its first request. */
struct remote_connection *connection_new(struct object_caches *set, const struct cache_link *link,
                                         struct allowed_address *address, struct coroutine *co);
struct remote_connection *connection_take_idle(struct object_caches *set, u64 token,
                                               struct coroutine *co); /* or NULL */
void connection_release(struct remote_connection *c);                 /* NULL is accepted */
