#include "cli/common/job_server.h"

#include "runtime/env/env_real.h"
#include "server/self/address.h"

#define BUFFER_BYTES (64 * KIB)

struct conn {
    struct http_conn http;
    struct job_request *request; /* from its head to the end of its response */
};

static struct conn *conn_of(struct http_conn *c) { return CONTAINER_OF(c, struct conn, http); }

/* ---- Requests ---- */

void job_request_start(struct job_request *r)
{
    r->is_running = true;
    r->server->running++;
    env_job_submit(r->server->env, &r->job);
}

void job_request_end(struct job_request *r)
{
    assert(!r->is_running);
    if (r->conn) conn_of(r->conn)->request = NULL;
    r->server->config->free_request(r);
}

static void cancel(struct http_conn *c)
{
    if (conn_of(c)->request) atomic_store(&conn_of(c)->request->is_cancelled, true);
}

/* ---- Connections ---- */

static struct job_server *server_of(struct http_conn *c)
{
    return CONTAINER_OF(c->server, struct job_server, http);
}

static struct http_conn *new_conn(struct http_server *server)
{
    struct conn *c = mem_zalloc(sizeof *c);

    (void)server;
    return &c->http;
}

static void on_head(struct http_conn *c, const struct http_head *head)
{
    struct job_request *r = server_of(c)->config->on_head(server_of(c), head);

    assert(!conn_of(c)->request);
    conn_of(c)->request = r;
    r->server = server_of(c);
    r->conn = c;
}

static void on_body(struct http_conn *c, str piece)
{
    server_of(c)->config->on_body(conn_of(c)->request, piece);
}

static void on_end(struct http_conn *c) { server_of(c)->config->on_end(conn_of(c)->request); }

static void on_writable(struct http_conn *c)
{
    server_of(c)->config->on_writable(conn_of(c)->request);
}

static void on_close(struct http_conn *c)
{
    struct job_request *r = conn_of(c)->request;

    if (!r) return;
    cancel(c);
    conn_of(c)->request = NULL;
    r->conn = NULL;
    if (!r->is_running) job_request_end(r);
}

static void free_conn(struct http_conn *c) { mem_free(conn_of(c)); }

/* ---- The event loop ---- */

static void on_event(struct job_server *s, const struct env_event *event)
{
    if (event->kind == ENV_STOP) {
        atomic_store(&s->is_stopping, true);
        LIST_EACH(at, &s->http.conns) cancel(CONTAINER_OF(at, struct http_conn, link));
    } else if (event->kind == ENV_JOB_DONE) {
        struct job_request *r = CONTAINER_OF(event->job, struct job_request, job);
        r->is_running = false;
        s->running--;
        s->config->on_job_done(r);
    } else {
        http_server_on_event(&s->http, event);
        /* A client that has gone looks like one that has only closed its sending side. */
        if (event->kind == ENV_ENDED) cancel(event->stream->owner);
    }
}

static bool run_iteration(void *context)
{
    struct job_server *s = context;
    struct env_event event;

    s->now = env_mono(s->env);
    while (env_next_event(s->env, &event)) on_event(s, &event);
    http_server_flush(&s->http);
    env_wake_at(s->env, http_server_deadline(&s->http));
    if (atomic_load(&s->is_stopping) && !s->running) env_real_stop(s->env);
    return false;
}

bool job_server_init(struct job_server *s, const struct job_server_config *config, char *problem,
                     size_t size)
{
    static const struct http_handler handler = {.new_conn = new_conn,
                                                .on_close = on_close,
                                                .free_conn = free_conn,
                                                .on_head = on_head,
                                                .on_body = on_body,
                                                .on_end = on_end,
                                                .on_writable = on_writable};
    const struct env_real_options options = {.dir = "/", .read_only = true};

    if (env_real_new(&options, &s->env, problem, size)) return false;
    const struct http_server_config http = {.env = s->env,
                                            .now = &s->now,
                                            .handler = &handler,
                                            .connections_max = config->connections_max,
                                            .limits = config->limits,
                                            .input_bytes = BUFFER_BYTES,
                                            .output_bytes = BUFFER_BYTES,
                                            .request_timeout = config->request_timeout,
                                            .idle_timeout = 60 * NANOS_SEC};
    s->config = config;
    http_server_init(&s->http, &http);
    return true;
}

err job_server_listen(struct job_server *s, const struct http_place *at)
{
    s->socket = (struct listener){
        .owner = s, .protocol = s->config->protocol, .refusal = http_server_busy};
    err e = s->env->ops->listen(s->env, at->host, at->port, &s->socket);
    if (!e) (void)address_print(s->address, sizeof s->address, at->host, s->socket.port);
    return e;
}

void job_server_run(struct job_server *s)
{
    env_real_run(s->env, run_iteration, s);
    s->env->ops->unlisten(s->env, &s->socket);
}

void job_server_done(struct job_server *s)
{
    http_server_done(&s->http);
    env_real_free(s->env);
}
