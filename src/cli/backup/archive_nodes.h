/* One thread's connections to the nodes. A connection stays open, because the agent asks each second
 * and a hold cannot wait for a TLS handshake. */
#pragma once

#include "cli/client/http.h"
#include "model/core/core.h"

#include <pthread.h>

struct archive_node {
    u64 id;
    struct http_place place;
    struct http_session session;
    nanos retry_at; /* the node did not answer, and is not asked before */

    /* archive_points.c: */
    _Atomic bool is_dialling;
    bool is_ready, has_thread;
    pthread_t thread;
    nanos round_trip;
    struct http_answer answer;
};

struct archive_nodes {        /* zero to begin */
    struct archive_node **at; /* by id */
    u32 count, cap;
};

/* With the address of `map`, unless the node is being dialled. */
struct archive_node *archive_nodes_get(struct archive_nodes *nodes, const struct core *map, u64 id);
void archive_nodes_done(struct archive_nodes *nodes);

struct http_request archive_node_request(struct archive_node *n, struct tool_env *env,
                                         const char *path, str body, u32 timeout_ms);
/* False: the answer is no success, and a->problem says why, with the node's reason. */
bool archive_answer_is_good(const struct archive_node *n, struct http_answer *a);
/* A POST, once. `out` needs http_answer_done in any case. */
bool archive_node_ask(struct archive_node *n, struct tool_env *env, const char *path, str body,
                      struct http_answer *out);
