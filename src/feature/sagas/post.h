/* One attempt of an HTTP call, for the steps of sagas and for triggers: a POST of JSON with an
 * Idempotency-Key, to an address of --saga-http, through that address's circuit breaker. */
#pragma once

#include "server/outbound/pool.h"

#define HTTP_POST_ANSWER_MAX (64 * KIB)

struct http_post_request { /* borrowed for http_post_begin */
    str url, key, body;
    u64 limit_ms;
    bool keeps_alive; /* the connection may serve other such requests */
};

struct http_post_result { /* borrowed for the callback */
    u32 status;           /* 0: no head of a response has come */
    enum http_fault fault;
    bool was_connected;
    str body;
    nanos retry_after; /* the service asked for this pause; 0: it did not */
};

struct http_post { /* embedded in its owner, which sets `done` */
    void (*done)(struct http_post *p, const struct http_post_result *result);
    struct http_post_connection *connection; /* NULL: no attempt is under way */
};

enum http_post_start { HTTP_POST_STARTED, HTTP_POST_NOT_ALLOWED, HTTP_POST_BREAKER_OPEN };

static inline bool http_post_status_is_success(u32 status) { return status >= 200 && status < 300; }

void http_posts_init(struct outbound_pool *pool, const struct self *self, u32 stream_kind);
bool http_post_is_allowed(struct outbound_pool *pool, str url);
/* After HTTP_POST_STARTED, `done` runs once, and not within this call. */
enum http_post_start http_post_begin(struct outbound_pool *pool, struct http_post *p,
                                     const struct http_post_request *request);
/* `done` will not run. The attempt goes on, because the breaker may wait for its result. */
void http_post_abandon(struct http_post *p);
