/* A pool of connections to other services, over HTTP or RESP. The pool has the allow-list, drives
 * the clients, and closes and frees idle connections. The owner keeps the protocol: requests,
 * handshakes, retries, and what counts as a failure for a circuit breaker.
 *
 *     struct my_connection { struct outbound_conn pooled; ... };     // `pooled` comes first
 *     c = outbound_take_idle(pool, key);
 *     if (!c) c = outbound_add_http(pool, address, key, client_config);
 *     http_client_send(&c->http, &request);
 *     outbound_release(c);                                           // after the response
 *
 * The pool never frees a held connection, even a closed one, before outbound_done. */
#pragma once

#include "server/http/allow_list.h"
#include "server/http/client.h"
#include "server/resp/client.h"

struct self;

struct outbound_config {
    const struct self *self;
    enum { OUTBOUND_HTTP, OUTBOUND_RESP } protocol;
    u32 stream_kind;
    const char *allowed; /* HOST:PORT,... */
    nanos idle_life;
    size_t
        conn_bytes; /* of a struct that begins with struct outbound_conn; the rest starts as zeros */
};

struct outbound_pool {
    struct outbound_config config;
    struct allow_list allowed;
    struct list connections; /* the oldest first */
    u32 count;
};

struct outbound_key { /* a connection is used again only under an equal key */
    u64 id;
    u32 variant;
};

struct outbound_conn {
    union {
        struct http_client_conn http;
        struct resp_client resp;
    };
    struct outbound_pool *pool;
    struct allowed_address *address;
    struct outbound_key key;
    struct buf input; /* for the holder; a release empties the buffer */
    bool is_reusable; /* if the holder clears this, the connection closes after the release */

    /* Private to pool.c. */
    struct list link;
    bool is_held;
    nanos idle_until;
};

void outbound_init(struct outbound_pool *pool, const struct outbound_config *config);
void outbound_done(struct outbound_pool *pool); /* at shutdown; calls no handler */

/* ---- Connections ---- */

/* A new connection, which the caller holds and which has not dialled yet. The pool sets `env`,
 * `kind`, `host` and `port` of the configuration. */
struct outbound_conn *outbound_add_http(struct outbound_pool *pool, struct allowed_address *address,
                                        struct outbound_key key, struct http_client_config config);
struct outbound_conn *outbound_add_resp(struct outbound_pool *pool, struct allowed_address *address,
                                        struct outbound_key key, struct resp_client_config config);
/* Holds an open connection to an address whose latest request has not failed. NULL: there is none. */
struct outbound_conn *outbound_take_idle(struct outbound_pool *pool, struct outbound_key key);
/* For an owner with another choice: the idle connections of a key, open or not. NULL asks for the
 * first, and follows the last. */
struct outbound_conn *outbound_next_idle(struct outbound_pool *pool, struct outbound_key key,
                                         const struct outbound_conn *after);
void outbound_hold(struct outbound_conn *c);
void outbound_release(struct outbound_conn *c);

/* Finds `count` addresses in a random rotation, with those first whose latest request has not failed.
 * Returns a name that is not on the allow-list, or NULL. */
const str *outbound_order_addresses(struct outbound_pool *pool, const str *names, u32 count,
                                    struct allowed_address **out);

/* The same HTTP request would get this status again. */
static inline bool outbound_status_is_refusal(u32 status)
{
    return status >= 400 && status < 500 && status != 408 && status != 409 && status != 425 &&
           status != 429;
}

/* ---- The event loop ---- */

void outbound_on_event(const struct outbound_pool *pool, const struct env_event *event);
void outbound_flush(struct outbound_pool *pool); /* in each iteration */
nanos outbound_deadline(const struct outbound_pool *pool);
