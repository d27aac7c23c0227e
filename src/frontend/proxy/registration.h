/* Keeps one instance in the registry for as long as its health check passes. The lease is renewed
 * three times in its period, so the instance disappears by itself if this process dies. */
#pragma once

#include "frontend/proxy/cluster_client.h"

#define REGISTRATION_TICK (50 * NANOS_MS)

struct health_check {
    char host[NODE_HOST_MAX];
    u16 port;
    bool by_tls;
    const char *path; /* of an HTTP GET that must return 2xx; NULL: a TCP connection must open */
};

struct registration_config {
    struct cluster_access access;
    const char *service;
    struct instance instance;
    struct health_check check;
};

/* The owner may read the members up to `is_listed`. */
struct registration {
    struct cluster_client cluster;
    bool is_healthy, was_acknowledged;
    bool is_listed; /* the registry may have the instance */

    const struct registration_config *config;
    struct services nodes;
    bool is_draining, has_left, is_writing, is_removing, has_changed;
    nanos renew_at;

    struct http_client_conn http;
    struct stream probe;
    bool is_checking, has_connected;
    u32 failed_checks;
    nanos check_at; /* the next one; while one runs, its deadline */
};

void registration_init(struct registration *r, struct env *env,
                       const struct registration_config *config);
void registration_done(struct registration *r);

/* One iteration, due every REGISTRATION_TICK. It takes all events, and returns whether one of
 * them was ENV_STOP. */
bool registration_turn(struct registration *r);

void registration_drain(struct registration *r);
void registration_leave(struct registration *r); /* is_listed tells when that is done */
