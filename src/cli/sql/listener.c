#include "cli/sql/listener.h"

#include "cli/common/ports.h"
#include "cli/sql/http_api.h"
#include "cli/sql/sandbox.h"
#include "runtime/env/env_real.h"
#include "server/http/server.h"

#define CONNECTIONS_MAX     64
#define STATEMENT_BYTES_MAX MIB
#define VALUE_BYTES_MAX     (64 << 20) /* its escaped form is outside SQLITE_BYTES_MAX */
#define RESULT_BYTES_MAX    (1024 * MIB)
#define SQLITE_BYTES_MAX    (1024 * MIB)
#define PIECE_BYTES         (64 * KIB)

struct sql_listener {
    struct http_server http;
    const struct sql_listener_options *options;
    struct env *env;
    struct listener socket;
    nanos now;
    bool needs_login, is_stopping;
    u32 running;
};

/* While its job runs, the event loop may touch only `conn`, `is_running` and `is_cancelled`. */
struct query {
    struct env_job job;
    struct conn *conn; /* NULL: the connection has closed */
    bool is_running;
    atomic_bool is_cancelled;

    struct sql_http_request http;
    struct buf text;
    struct sql_spool result;
    struct problem error;
};

struct conn {
    struct http_conn http;
    struct query *query; /* from the head of a request to the end of its response */
};

static struct conn *conn_of(struct http_conn *c) { return CONTAINER_OF(c, struct conn, http); }

static struct sql_listener *listener_of(struct http_conn *c)
{
    return CONTAINER_OF(c->server, struct sql_listener, http);
}

static void free_query(struct query *q)
{
    assert(!q->is_running);
    if (q->conn) q->conn->query = NULL;
    sql_http_request_done(&q->http);
    buf_done(&q->text);
    sql_spool_done(&q->result);
    mem_free(q);
}

/* ---- Responses ---- */

static void respond(struct http_conn *c, struct http_response response)
{
    const struct http_field policy[] = {{STR("Cache-Control"), STR("no-store")},
                                        {STR("X-Content-Type-Options"), STR("nosniff")}};

    response.policy = (struct http_field_list){policy, ARRAY_LEN(policy)};
    err e = http_conn_respond(c, &response);
    assert(!e);
}

static void respond_with_error(struct query *q)
{
    const struct http_field challenge = {STR("WWW-Authenticate"), STR("Basic realm=\"quorate\"")};
    const struct http_field allow = {STR("Allow"), STR("POST")};
    struct http_response response = {.status = sql_http_status(&q->error),
                                     .content_type = sql_http_content_type(SQL_FORMAT_JSON)};
    struct buf body = {0};

    sql_http_put_error(&q->error, &body);
    response.body = buf_str(&body);
    if (response.status == 401) response.fields = (struct http_field_list){&challenge, 1};
    if (response.status == 405) response.fields = (struct http_field_list){&allow, 1};
    respond(&q->conn->http, response);
    buf_done(&body);
    free_query(q);
}

static void on_writable(struct http_conn *c)
{
    struct query *q = conn_of(c)->query;
    struct buf *piece = &q->text; /* the statement is no longer needed */

    if (!sql_spool_read(&q->result, PIECE_BYTES, piece, &q->error)) {
        http_conn_abort(c); /* the body stays shorter than its Content-Length */
        return;
    }
    http_conn_write(c, buf_str(piece));
    if (sql_spool_unread(&q->result)) return;
    http_conn_end(c);
    free_query(q);
}

/* ---- Statements ---- */

static void run_query(struct env_job *job)
{
    struct query *q = job->owner;

    (void)sql_run(&q->http.request, &q->result, &q->error);
}

static void start_query(struct sql_listener *l, struct query *q)
{
    struct sql_request *r = &q->http.request;

    r->text = buf_str(&q->text);
    r->value_bytes_max = VALUE_BYTES_MAX;
    r->client.deadline = l->now + l->options->timeout;
    r->client.is_cancelled = &q->is_cancelled;
    q->result.bytes_max = RESULT_BYTES_MAX;
    q->job = (struct env_job){.run = run_query, .owner = q, .is_read = true};
    q->is_running = true;
    l->running++;
    http_conn_set_timeout(&q->conn->http, NANOS_NEVER); /* the statement has its own deadline */
    env_job_submit(l->env, &q->job);
}

static void finish_query(struct sql_listener *l, struct query *q)
{
    q->is_running = false;
    l->running--;
    if (!q->conn)
        free_query(q);
    else if (problem_is_set(&q->error))
        respond_with_error(q);
    else
        respond(&q->conn->http, (struct http_response){
                                    .status = 200,
                                    .content_type = sql_http_content_type(q->http.request.format),
                                    .is_streamed = true,
                                    .length = q->result.bytes});
}

static void cancel_query(struct conn *c)
{
    if (c->query) atomic_store(&c->query->is_cancelled, true);
}

/* ---- Requests ---- */

static void on_head(struct http_conn *c, const struct http_head *head)
{
    const struct sql_listener *l = listener_of(c);
    struct query *q = mem_zalloc(sizeof *q);

    assert(!conn_of(c)->query);
    conn_of(c)->query = q;
    q->conn = conn_of(c);
    q->http.request = l->options->defaults;
    (void)sql_http_read_head(head, l->needs_login, &q->http, &q->error);
}

static void on_body(struct http_conn *c, str piece)
{
    buf_append_str(&conn_of(c)->query->text, piece);
}

/* An error in the head is answered only here. A response before the end of the body closes the
 * connection, and the reset can destroy the response. */
static void on_end(struct http_conn *c)
{
    struct sql_listener *l = listener_of(c);
    struct query *q = conn_of(c)->query;

    if (l->is_stopping) problem_set_code(&q->error, "CANCELLED", "the listener is stopping");
    if (problem_is_set(&q->error))
        respond_with_error(q);
    else
        start_query(l, q);
}

static struct http_conn *new_conn(struct http_server *server)
{
    struct conn *c = mem_zalloc(sizeof *c);

    (void)server;
    return &c->http;
}

static void on_close(struct http_conn *http)
{
    struct conn *c = conn_of(http);
    struct query *q = c->query;

    if (!q) return;
    cancel_query(c);
    c->query = NULL;
    q->conn = NULL;
    if (!q->is_running) free_query(q);
}

static void free_conn(struct http_conn *c) { mem_free(conn_of(c)); }

/* ---- The event loop ---- */

static void begin_stop(struct sql_listener *l)
{
    if (l->is_stopping) return;
    l->is_stopping = true;
    LIST_EACH(at, &l->http.conns) cancel_query(conn_of(CONTAINER_OF(at, struct http_conn, link)));
}

static void on_event(struct sql_listener *l, const struct env_event *event)
{
    if (event->kind == ENV_STOP) {
        begin_stop(l);
    } else if (event->kind == ENV_JOB_DONE) {
        finish_query(l, event->job->owner);
    } else {
        http_server_on_event(&l->http, event);
        /* A client that has gone looks like one that has only closed its sending side. */
        if (event->kind == ENV_ENDED) cancel_query(conn_of(event->stream->owner));
    }
}

static bool run_iteration(void *context)
{
    struct sql_listener *l = context;
    struct env_event event;

    l->now = env_mono(l->env);
    while (env_next_event(l->env, &event)) on_event(l, &event);
    http_server_flush(&l->http);
    env_wake_at(l->env, http_server_deadline(&l->http));
    if (l->is_stopping && !l->running) env_real_stop(l->env);
    return false;
}

static void init_server(struct sql_listener *l)
{
    static const struct http_handler handler = {.new_conn = new_conn,
                                                .on_close = on_close,
                                                .free_conn = free_conn,
                                                .on_head = on_head,
                                                .on_body = on_body,
                                                .on_end = on_end,
                                                .on_writable = on_writable};
    const struct http_server_config config = {.env = l->env,
                                              .now = &l->now,
                                              .handler = &handler,
                                              .connections_max = CONNECTIONS_MAX,
                                              .limits = {.target_bytes = 2 * KIB,
                                                         .head_bytes = 16 * KIB,
                                                         .body_bytes = STATEMENT_BYTES_MAX},
                                              .input_bytes = PIECE_BYTES,
                                              .output_bytes = PIECE_BYTES,
                                              .request_timeout = 60 * NANOS_SEC,
                                              .idle_timeout = 60 * NANOS_SEC};

    http_server_init(&l->http, &config);
}

static bool bind_socket(struct sql_listener *l, struct problem *error)
{
    const struct http_place *at = &l->options->address;
    char holder[128] = "";

    l->socket = (struct listener){.owner = l, .protocol = "SQL", .refusal = http_server_busy};
    err e = l->env->ops->listen(l->env, at->host, at->port, &l->socket);
    if (!e) return true;
    if (port_is_free(at->host, at->port))
        return problem_set_code(error, "FAILED", "--listen %s:%u: %s", at->host, at->port,
                                err_text(e));
    port_holder(at->port, holder, sizeof holder);
    return problem_set_code(error, "FAILED",
                            "port %u is in use by %s; choose another one with --listen", at->port,
                            holder);
}

/* Without AUTH, a node takes the user from the certificate, which is the listener's. */
static bool shows_certificate(const struct redis_nodes *nodes)
{
    struct tls_options tls;

    return place_wants_tls(nodes->at, &tls) && tls.cert;
}

bool sql_listen(const struct sql_listener_options *options, struct problem *error)
{
    const struct env_real_options env_options = {.dir = "/", .read_only = true};
    const struct http_place *at = &options->address;
    struct sql_listener l = {.options = options,
                             .needs_login = shows_certificate(options->defaults.client.nodes)};
    char problem[256];

    if (env_real_new(&env_options, &l.env, problem, sizeof problem))
        return problem_set_code(error, "FAILED", "%s", problem);
    sql_sandbox_limit_memory(SQLITE_BYTES_MAX);
    init_server(&l);
    bool is_bound = bind_socket(&l, error), is_ipv6 = strchr(at->host, ':');
    if (is_bound) {
        printf("SQL: POST http://%s%s%s:%u/query\n", is_ipv6 ? "[" : "", at->host,
               is_ipv6 ? "]" : "", l.socket.port);
        fflush(stdout);
        env_real_run(l.env, run_iteration, &l);
        l.env->ops->unlisten(l.env, &l.socket);
    }
    http_server_done(&l.http);
    env_real_free(l.env);
    return is_bound;
}
