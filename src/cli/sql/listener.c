#include "cli/sql/listener.h"

#include "cli/common/job_server.h"
#include "cli/common/ports.h"
#include "cli/sql/http_api.h"
#include "cli/sql/sandbox.h"

#define CONNECTIONS_MAX     64
#define STATEMENT_BYTES_MAX MIB
#define VALUE_BYTES_MAX     (64 << 20) /* its escaped form is outside SQLITE_BYTES_MAX */
#define RESULT_BYTES_MAX    (1024 * MIB)
#define SQLITE_BYTES_MAX    (1024 * MIB)
#define PIECE_BYTES         (64 * KIB)

struct sql_listener {
    struct job_server server;
    const struct sql_listener_options *options;
    bool needs_login;
};

struct query {
    struct job_request base;
    struct sql_http_request http;
    struct buf text;
    struct sql_spool result;
    struct problem error;
};

static struct query *query_of(struct job_request *r) { return CONTAINER_OF(r, struct query, base); }

static struct sql_listener *listener_of(struct job_server *s)
{
    return CONTAINER_OF(s, struct sql_listener, server);
}

static void free_query(struct job_request *r)
{
    struct query *q = query_of(r);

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
    respond(q->base.conn, response);
    buf_done(&body);
    job_request_end(&q->base);
}

static void on_writable(struct job_request *r)
{
    struct http_conn *c = r->conn;
    struct query *q = query_of(r);
    struct buf *piece = &q->text; /* the statement is no longer needed */

    if (!sql_spool_read(&q->result, PIECE_BYTES, piece, &q->error)) {
        http_conn_abort(c); /* the body stays shorter than its Content-Length */
        return;
    }
    http_conn_write(c, buf_str(piece));
    if (sql_spool_unread(&q->result)) return;
    http_conn_end(c);
    job_request_end(&q->base);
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
    r->client.deadline = l->server.now + l->options->timeout;
    r->client.is_cancelled = &q->base.is_cancelled;
    q->result.bytes_max = RESULT_BYTES_MAX;
    q->base.job = (struct env_job){.run = run_query, .owner = q, .is_read = true};
    http_conn_set_timeout(q->base.conn, NANOS_NEVER); /* the statement has its own deadline */
    job_request_start(&q->base);
}

static void finish_query(struct job_request *r)
{
    struct query *q = query_of(r);

    if (!r->conn)
        job_request_end(&q->base);
    else if (problem_is_set(&q->error))
        respond_with_error(q);
    else
        respond(q->base.conn, (struct http_response){
                                  .status = 200,
                                  .content_type = sql_http_content_type(q->http.request.format),
                                  .is_streamed = true,
                                  .length = q->result.bytes});
}

/* ---- Requests ---- */

static struct job_request *on_head(struct job_server *s, const struct http_head *head)
{
    struct query *q = mem_zalloc(sizeof *q);

    q->http.request = listener_of(s)->options->defaults;
    (void)sql_http_read_head(head, listener_of(s)->needs_login, &q->http, &q->error);
    return &q->base;
}

static void on_body(struct job_request *r, str piece) { buf_append_str(&query_of(r)->text, piece); }

static void on_end(struct job_request *r)
{
    struct query *q = query_of(r);

    if (atomic_load(&r->server->is_stopping))
        problem_set_code(&q->error, "CANCELLED", "the listener is stopping");
    if (problem_is_set(&q->error))
        respond_with_error(q);
    else
        start_query(listener_of(r->server), q);
}

/* ---- The server ---- */

static const struct job_server_config config = {
    .protocol = "SQL",
    .connections_max = CONNECTIONS_MAX,
    .limits = {.target_bytes = 2 * KIB, .head_bytes = 32 * KIB, .body_bytes = STATEMENT_BYTES_MAX},
    .request_timeout = 60 * NANOS_SEC,
    .on_head = on_head,
    .on_body = on_body,
    .on_end = on_end,
    .on_job_done = finish_query,
    .on_writable = on_writable,
    .free_request = free_query};

static bool bind_socket(struct sql_listener *l, struct problem *error)
{
    const struct http_place *at = &l->options->address;
    char holder[128] = "";

    err e = job_server_listen(&l->server, at);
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
    struct sql_listener l = {.options = options,
                             .needs_login = shows_certificate(options->defaults.client.nodes)};
    char problem[256];

    if (!job_server_init(&l.server, &config, problem, sizeof problem))
        return problem_set_code(error, "FAILED", "%s", problem);
    sql_sandbox_limit_memory(SQLITE_BYTES_MAX);
    bool is_bound = bind_socket(&l, error);
    if (is_bound) {
        printf("SQL: POST http://%s/query\n", l.server.address);
        fflush(stdout);
        job_server_run(&l.server);
    }
    job_server_done(&l.server);
    return is_bound;
}
