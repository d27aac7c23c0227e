/* Requests for the JSON documents of a node's admin port. No request is repeated after a node may
 * have applied it: a caller that may repeat a request waits with backoff.h. */
#pragma once

#include "cli/client/http.h"
#include "cli/client/loader.h"

/* A GET, or with a form a POST. */
struct http_request cli_admin_request(const struct http_place *node, const char *path,
                                      const char *form, u32 timeout_ms);

/* `a` needs no http_answer_done. False: the status is not 200, or the body is no JSON; a->problem
 * says why, with the node's reason. `out` is zero or holds an earlier document, and is zero after a
 * failure. */
bool cli_admin_ask(struct http_request *q, struct json *out, struct http_answer *a);
/* The second half of cli_admin_ask, for an answer that the caller has. */
bool cli_admin_decode(const struct http_request *q, struct json *out, struct http_answer *a);

/* http_ask at the leader of the metadata service, or else at the request's node. */
void cli_admin_ask_leader(struct http_request *q, struct http_answer *a);
/* The path at which a node relays another's answer to GET `path`; node 0 is the leader of the
 * metadata service. False: the path does not fit. */
bool cli_admin_relay_path(u64 node, const char *path, char *out, size_t size);

/* ---- Addresses in a list of nodes ---- */

/* `port` is "admin" or "redis". False: the node reports no such address. */
bool cli_admin_place(const struct json *j, u32 node, const char *port, struct http_place *out);

struct redis_nodes {
    struct http_place at[LOADER_PLACES_MAX];
    u32 count;
};

/* The first is the node that has answered, or else a living one. False: there is none. */
bool cli_admin_redis_nodes(const struct json *j, struct redis_nodes *out);
