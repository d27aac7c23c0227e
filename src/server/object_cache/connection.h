/* For this folder: the pool of connections to sources. */
#pragma once

#include "server/http/client.h"
#include "server/object_cache/cache.h"

#define CONNECTIONS_MAX 512 /* of a node, for its clients */

struct remote_connection {
    struct http_client_conn client;
    struct list in_set;
    struct allowed_address *address;
    u64 token;

    struct coroutine *co; /* NULL: it is idle */
    struct buf input;     /* of the response's body */
    enum http_fault fault;
    nanos progress_at, idle_until;
    bool is_reusable;
};

/* The connection dials with its first request. */
struct remote_connection *connection_new(struct object_caches *set, const struct cache_link *link,
                                         struct allowed_address *address, struct coroutine *co);
struct remote_connection *connection_take_idle(struct object_caches *set, u64 token,
                                               struct coroutine *co); /* or NULL */
void connection_release(struct remote_connection *c);                 /* NULL is accepted */
void connections_free(struct object_caches *set);
