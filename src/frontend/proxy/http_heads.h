/* What the proxy does to HTTP heads: routing, and the fields that change from hop to hop
 * (RFC 9110, section 7.6). The target and Host stay as they are, because S3 signs them. */
#pragma once

#include "frontend/proxy/pool.h"
#include "wire/http/parser.h"

struct request_facts {
    i64 max_forwards; /* negative: any number */
    str host, path;   /* without the port, and without the query */
    bool is_valid, has_host, wants_upgrade;
    bool names_hop_fields; /* in Connection */
};

struct request_facts request_examine(const struct http_head *head);

/* A route for the host precedes one for any host. Then the longest prefix wins. NULL: none. */
struct pool *request_route(const struct request_facts *facts, struct pool *const *pools, u32 count);

bool request_may_repeat(const struct http_head *head, enum route_retry retry);

void request_forward(const struct http_head *head, const struct request_facts *facts,
                     const struct route *route, const char *client_host, struct buf *out);

struct response_framing {
    bool is_for_1_0, keeps_alive, is_chunked; /* towards the client */
};

void response_forward(const struct http_head *head, struct response_framing framing,
                      struct buf *out);

void body_forward(str piece, bool is_chunked, struct buf *out);
void last_chunk_forward(struct http_fields trailers, struct buf *out);
