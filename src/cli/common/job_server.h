/* The HTTP server of a command. An event loop has the sockets, and worker threads run the requests.
 *
 *     job_server_init, job_server_listen, job_server_run, job_server_done
 *
 * After SIGINT or SIGTERM the loop ends as soon as no job runs. */
#pragma once

#include "cli/client/dial.h"
#include "server/http/server.h"

#include <stdatomic.h>

/* Embedded in the owner's request. While the job runs, the owner's other members are the worker's. */
struct job_request {
    struct env_job job; /* the owner sets this before job_request_start */
    struct job_server *server;
    struct http_conn *conn; /* NULL: the connection has closed */
    bool is_running;
    atomic_bool is_cancelled; /* the client has gone, or the server is stopping */
};

struct job_server_config {
    const char *protocol;
    u32 connections_max;
    struct http_limits limits;
    nanos request_timeout;

    /* Allocates a request. An error in the head is answered only in on_end: a response before the
     * end of the body closes the connection, and the reset can destroy the response. */
    struct job_request *(*on_head)(struct job_server *s, const struct http_head *head);
    void (*on_body)(struct job_request *r, str piece);
    void (*on_end)(struct job_request *r);
    void (*on_job_done)(struct job_request *r); /* also without a connection */
    void (*on_writable)(struct job_request *r); /* only for streamed responses */
    void (*free_request)(struct job_request *r);
};

struct job_server {
    const struct job_server_config *config;
    struct http_server http;
    struct env *env;
    struct listener socket;
    char address[NODE_HOST_MAX + 8]; /* HOST:PORT of the socket, for a URL */
    nanos now;
    u32 running;
    atomic_bool is_stopping;
};

/* `s` is zero. False: `problem` says why, and `s` needs no job_server_done. */
bool job_server_init(struct job_server *s, const struct job_server_config *config, char *problem,
                     size_t size);
MUST_USE err job_server_listen(struct job_server *s, const struct http_place *at);
void job_server_run(struct job_server *s);
void job_server_done(struct job_server *s);

void job_request_start(struct job_request *r);
/* Frees a request after its response. The server frees an idle request whose connection closes. */
void job_request_end(struct job_request *r);
