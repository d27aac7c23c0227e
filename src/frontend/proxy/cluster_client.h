/* How the proxy and `quorate service run` reach a cluster. The client polls an admin port for the
 * nodes' listeners, which become the services quorate-*. It keeps one Redis connection in the
 * keyspace of the services. After a failure, each of the two goes on to another node. */
#pragma once

#include "frontend/proxy/services.h"
#include "server/http/client.h"
#include "server/resp/client.h"

#define CLUSTER_SEEDS_MAX 8

/* Kinds of streams. A user of the client numbers its own from CLUSTER_STREAMS on. */
enum { STREAM_NODES, STREAM_REGISTRY, CLUSTER_STREAMS };

struct cluster_access {
    char seeds[CLUSTER_SEEDS_MAX][DOOR_TEXT_MAX]; /* admin addresses; at least one */
    u32 seed_count;
    bool by_tls;
    str user, password, authorization; /* borrowed; the last is for HTTP. Each may be empty */
};

struct cluster_client;

struct registry_handler {
    void (*on_reply)(struct cluster_client *c, str reply);
    void (*on_lost)(struct cluster_client *c); /* no further reply will come */
};

struct cluster_peer { /* the node that one connection goes to */
    char host[NODE_HOST_MAX];
    u16 port;
    u32 failures;
    bool is_failing;
    nanos due_at, logged_at;
};

/* The owner may read the members up to `refusal`. */
struct cluster_client {
    struct env *env;
    nanos now;
    bool knows_nodes, lacks_keyspace;
    bool nodes_keep_state; /* see struct flows */
    char refusal[320];     /* of the login or its rights, by the latest attempt; else empty */

    const struct cluster_access *access;
    struct services *services;
    const struct registry_handler *handler; /* NULL: no Redis connection is wanted */
    struct cluster_peer admin, redis;
    struct http_client_conn http;
    struct resp_client resp;
    bool has_selected;
};

void cluster_client_init(struct cluster_client *c, struct env *env,
                         const struct cluster_access *access, struct services *services,
                         const struct registry_handler *handler);
void cluster_client_done(struct cluster_client *c);

/* Each iteration is: tick, the events, the owner's commands, flush. One is due every 50 ms. */
void cluster_client_tick(struct cluster_client *c, nanos now);
void cluster_client_on_event(struct cluster_client *c, const struct env_event *event);
void cluster_client_flush(struct cluster_client *c);

bool cluster_client_is_ready(const struct cluster_client *c);
void cluster_client_send(struct cluster_client *c, const str *words, u32 count);
/* Gives up on this node because of an error reply. on_lost follows. */
void cluster_client_fail(struct cluster_client *c, str reply);
void cluster_client_note_success(struct cluster_client *c);
