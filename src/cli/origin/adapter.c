/* See adapter.h. */
#include "cli/origin/adapter.h"

#include "base/percent.h"
#include "cli/common/job_server.h"
#include "server/self/address.h"

#include <stdio.h>

#define VERSION_FIELD   "Quorate-Version"
#define CONNECTIONS_MAX 1024
#define BODY_BYTES_MAX  (16 * MIB)
#define BODIES_MAX      (256 * MIB) /* of all requests; beyond it a request gets 503 */
#define POOL_MAX        8           /* connections to PostgreSQL, besides two for invalidations */

struct adapter {
    struct job_server server;
    struct postgres_table table;
    struct postgres *idle[POOL_MAX];
    u32 idle_count;
    struct list waiting; /* exchanges that need a connection */
    size_t body_bytes;
    struct invalidations invalidations;
    struct job_request invalidations_job; /* without a connection */
};

struct exchange {
    struct job_request base;
    struct list link;
    const struct postgres_table *table;
    struct postgres *pg; /* set while its job runs */
    struct buf key, set_fields, body;
    char version[24], series[24];
    size_t base_bytes; /* with which the body begins */
    struct postgres_request request;
    struct postgres_response response;
};

static struct exchange *exchange_of(struct job_request *r)
{
    return CONTAINER_OF(r, struct exchange, base);
}

static struct adapter *adapter_of(struct job_server *s)
{
    return CONTAINER_OF(s, struct adapter, server);
}

static void free_exchange(struct job_request *r)
{
    struct exchange *x = exchange_of(r);

    adapter_of(r->server)->body_bytes -= x->body.len;
    list_remove(&x->link);
    buf_done(&x->key);
    buf_done(&x->set_fields);
    buf_done(&x->body);
    buf_done(&x->response.body);
    mem_free(x);
}

static void respond(struct exchange *x)
{
    const struct postgres_response *r = &x->response;
    const struct http_field version = {STR(VERSION_FIELD), str_of(r->version)};
    struct http_response response = {
        .status = r->status, .fields = {&version, r->version[0] != 0}, .body = buf_str(&r->body)};

    if (r->body.len) response.content_type = r->status == 200 ? "application/json" : "text/plain";
    if (x->base.conn) {
        err e = http_conn_respond(x->base.conn, &response);
        assert(!e);
    }
    job_request_end(&x->base);
}

/* ---- Statements ---- */

static void run_exchange(struct env_job *job)
{
    struct exchange *x = job->owner;

    postgres_serve(x->pg, x->table, &x->request, &x->response);
}

static void start_waiting(struct adapter *a)
{
    for (struct list *at; a->idle_count && (at = list_first(&a->waiting));) {
        struct exchange *x = CONTAINER_OF(at, struct exchange, link);
        list_remove(at);
        x->pg = a->idle[--a->idle_count];
        x->base.job = (struct env_job){.run = run_exchange, .owner = x, .is_read = true};
        job_request_start(&x->base);
    }
}

static void on_job_done(struct job_request *r)
{
    struct adapter *a = adapter_of(r->server);

    if (r == &a->invalidations_job) return;
    a->idle[a->idle_count++] = exchange_of(r)->pg;
    respond(exchange_of(r));
    start_waiting(a);
}

/* ---- Requests ---- */

static void refuse(struct exchange *x, u32 status, const char *why)
{
    if (x->response.status) return;
    x->response.status = status;
    buf_append_text(&x->response.body, why);
}

/* The key is the last segment of the path, and ends with a zero byte in `out`. */
static bool read_key(str target, struct buf *out)
{
    const u8 *slash = memrchr(target.at, '/', target.len), *end = target.at + target.len;

    if (!slash || memchr(target.at, '?', target.len)) return false;
    if (!percent_decode(str_from(slash + 1, (size_t)(end - slash - 1)), PERCENT_STRICT, out) ||
        !out->len || memchr(buf_bytes(out), 0, out->len))
        return false;
    buf_append_u8(out, 0);
    return true;
}

static bool read_number(str text, char out[24])
{
    for (size_t i = 0; i < text.len; i++)
        if (text.at[i] < '0' || text.at[i] > '9') return false;
    if (!text.len || text.len > 20) return false;
    memcpy(out, text.at, text.len);
    return true;
}

static bool read_base(str text, struct exchange *x)
{
    i64 bytes;

    x->request.has_base = !str_equal(text, STR("none"));
    if (!x->request.has_base || str_equal(text, STR("absent"))) return true;
    if (!text.len || !str_to_i64(text, &bytes) || bytes < 1) return false;
    x->base_bytes = (size_t)bytes;
    return true;
}

/* A web page can make a browser call a loopback address under the page's own host name. */
static bool names_loopback(str field)
{
    char text[NODE_HOST_MAX + 8];
    struct http_place place;

    (void)snprintf(text, sizeof text, "%.*s", STR_ARG(field.at ? field : STR("")));
    return place_parse(text, &place) && host_is_loopback(place.host);
}

static struct job_request *on_head(struct job_server *s, const struct http_head *head)
{
    struct exchange *x = mem_zalloc(sizeof *x);
    bool is_patch = str_equal(head->method, STR("PATCH"));
    bool is_write = is_patch || str_equal(head->method, STR("DELETE"));

    x->table = &adapter_of(s)->table;
    list_init(&x->link);
    if (is_write) x->request.method = is_patch ? POSTGRES_PATCH : POSTGRES_DELETE;
    if (!names_loopback(http_fields_get(head->fields, "Host")))
        refuse(x, 403, "Host must be a loopback address with its port");
    if (str_equal(head->method, STR("PUT")))
        refuse(x, 428, "the origin needs conditional=yes, which protects other programs' changes");
    if (!is_write && !str_equal(head->method, STR("GET")))
        refuse(x, 501, "the methods are GET, PATCH and DELETE");
    if (!read_key(head->target, &x->key)) {
        /* No row has such a key, and failed loads would open the node's circuit breaker. */
        bool is_absent = !is_write && x->key.len && memchr(buf_bytes(&x->key), 0, x->key.len);
        refuse(x, is_absent ? 404 : 400,
               "the path must end with a key without zero bytes, and have no query");
    }
    if (is_write && !read_number(http_fields_get(head->fields, VERSION_FIELD), x->version))
        refuse(x, 400, "a write needs " VERSION_FIELD);
    if (is_patch && !(read_number(http_fields_get(head->fields, "Quorate-Series"), x->series) &&
                      read_base(http_fields_get(head->fields, "Quorate-Base"), x)))
        refuse(x, 400, "a PATCH needs Quorate-Series and Quorate-Base");
    buf_append_str(&x->set_fields, http_fields_get(head->fields, "Quorate-Set"));
    return &x->base;
}

static void on_body(struct job_request *r, str piece)
{
    struct adapter *a = adapter_of(r->server);
    struct exchange *x = exchange_of(r);

    if (a->body_bytes + piece.len > BODIES_MAX)
        refuse(x, 503, "OVERLOADED the adapter holds 256 MiB of requests");
    if (x->response.status) return;
    buf_append_str(&x->body, piece);
    a->body_bytes += piece.len;
}

static void on_end(struct job_request *r)
{
    struct adapter *a = adapter_of(r->server);
    struct exchange *x = exchange_of(r);

    if (atomic_load(&a->server.is_stopping)) refuse(x, 503, "the adapter is stopping");
    if (x->request.method == POSTGRES_PATCH && x->base_bytes >= x->body.len)
        refuse(x, 400, "the body has no value after its base");
    if (x->response.status) {
        respond(x);
        return;
    }
    x->request.key = (const char *)buf_bytes(&x->key);
    x->request.version = x->version;
    x->request.series = x->series;
    x->request.set_fields = buf_str(&x->set_fields);
    if (x->body.len) {
        x->request.base = str_from(buf_bytes(&x->body), x->base_bytes);
        x->request.value = str_from(buf_bytes(&x->body) + x->base_bytes,
                                    x->body.len - x->base_bytes);
    }
    list_push(&a->waiting, &x->link);
    start_waiting(a);
}

/* ---- The server ---- */

static void run_invalidations(struct env_job *job) { invalidations_run(job->owner); }

static const struct job_server_config config = {
    .protocol = "origin",
    .connections_max = CONNECTIONS_MAX,
    .limits = {.target_bytes = 8 * KIB, .head_bytes = 16 * KIB, .body_bytes = BODY_BYTES_MAX},
    .request_timeout = 90 * NANOS_SEC,
    .on_head = on_head,
    .on_body = on_body,
    .on_end = on_end,
    .on_job_done = on_job_done,
    .free_request = free_exchange};

static void serve(struct adapter *a)
{
    while (a->idle_count < POOL_MAX) a->idle[a->idle_count++] = postgres_new();
    a->invalidations.is_stopping = &a->server.is_stopping;
    a->invalidations_job = (struct job_request){
        .job = {.run = run_invalidations, .owner = &a->invalidations}, .server = &a->server};
    job_request_start(&a->invalidations_job);
    printf("table %s is at url=http://%s/$suffix\n", a->table.name, a->server.address);
    (void)fflush(stdout);
    job_server_run(&a->server);
    while (a->idle_count) postgres_free(a->idle[--a->idle_count]);
}

static bool listen_and_serve(struct adapter *a, const struct http_place *at, char *problem,
                             size_t size)
{
    if (!job_server_init(&a->server, &config, problem, size)) return false;
    err e = job_server_listen(&a->server, at);
    if (e)
        (void)snprintf(problem, size, "listen=%s:%u: %s", at->host, at->port, err_text(e));
    else
        serve(a);
    job_server_done(&a->server);
    return !e;
}

bool adapter_run(const struct adapter_options *options, char *problem, size_t size)
{
    struct postgres *pg = postgres_new();
    struct adapter a = {.invalidations = {.options = options, .table = &a.table, .pg = pg}};

    list_init(&a.waiting);
    bool ok = postgres_open_table(pg, options->table, options->key, options->keyspace,
                                  options->installs, &a.table) &&
              postgres_fingerprint(pg, &a.table, &a.invalidations.fingerprint) &&
              postgres_listen(pg, &a.table);
    if (!ok) (void)snprintf(problem, size, "PostgreSQL: %s", postgres_error(pg));
    ok = ok && listen_and_serve(&a, &options->listen, problem, size);
    buf_done(&a.invalidations.fingerprint);
    postgres_table_done(&a.table);
    postgres_free(pg);
    return ok;
}
