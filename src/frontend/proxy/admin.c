/* The proxy's own HTTP listener: /metrics, /healthz and /readyz. */
#include "frontend/proxy/proxy_internal.h"

#include "server/self/metric.h"

/* ---- metrics ---- */

static const struct {
    const char *name, *help;
    size_t offset;
} route_counters[] = {
    {"proxy_requests_total", "HTTP requests, and RESP or TCP connections that needed a backend.",
     offsetof(struct pool_stats, requests)},
    {"proxy_retries_total", "Further attempts after a failure.",
     offsetof(struct pool_stats, retries)},
    {"proxy_retries_denied_total", "Retries that the retry budget refused.",
     offsetof(struct pool_stats, retries_denied)},
    {"proxy_unavailable_total", "Attempts that found no backend.",
     offsetof(struct pool_stats, unavailable)},
    {"proxy_unknown_total", "Requests that failed after a backend may have run them.",
     offsetof(struct pool_stats, unknown)},
};

enum { REQUESTS, FAILURES, ACTIVE, OPEN, DRAINING, LATENCY, BACKEND_METRICS };

static const struct {
    const char *name, *type, *help;
} backend_metrics[BACKEND_METRICS] = {
    [REQUESTS] = {"proxy_backend_attempts_total", "counter", "Attempts that chose this backend."},
    [FAILURES] = {"proxy_backend_failures_total", "counter", "Attempts that failed."},
    [ACTIVE] = {"proxy_backend_active", "gauge", "Requests or connections under way."},
    [OPEN] = {"proxy_backend_breaker_open", "gauge", "1 until a probe closes the breaker again."},
    [DRAINING] = {"proxy_backend_draining", "gauge", "1 while the instance is draining."},
    [LATENCY] = {"proxy_backend_latency_seconds", "gauge", "The moving average of its latency."},
};

/* Leaves the labels open. Names and addresses have no character that needs an escape. */
static void put_route_labels(struct buf *out, const char *name, const struct proxy *p, u32 route)
{
    buf_printf(out, "quorate_%s{route=\"%u\",service=\"%s\"", name, route + 1,
               p->pools[route]->route->service);
}

static void put_backend(struct buf *out, const struct backend *b, u32 metric)
{
    const u64 values[BACKEND_METRICS] = {[REQUESTS] = b->requests,
                                         [FAILURES] = b->failures,
                                         [ACTIVE] = b->target.latency.active,
                                         [OPEN] = b->breaker.open_to != 0,
                                         [DRAINING] = b->instance.is_draining};

    buf_printf(out, ",backend=\"%s\"} ", b->instance.address);
    if (metric == LATENCY)
        buf_printf(out, "%.6f\n", (double)b->target.latency.average / NANOS_SEC);
    else
        buf_printf(out, "%llu\n", (unsigned long long)values[metric]);
}

static void put_routes(const struct proxy *p, struct buf *out)
{
    for (u32 m = 0; m < ARRAY_LEN(route_counters); m++) {
        metric_head(out, route_counters[m].name, "counter", route_counters[m].help);
        for (u32 r = 0; r < p->route_count; r++) {
            if (p->pools[r]->route->protocol == ROUTE_DNS) continue;
            u64 value = get_u64((const u8 *)&p->pools[r]->stats + route_counters[m].offset);
            put_route_labels(out, route_counters[m].name, p, r);
            buf_printf(out, "} %llu\n", (unsigned long long)value);
        }
    }
    for (u32 m = 0; m < BACKEND_METRICS; m++) {
        metric_head(out, backend_metrics[m].name, backend_metrics[m].type, backend_metrics[m].help);
        for (u32 r = 0; r < p->route_count; r++) {
            for (u32 i = 0; i < p->pools[r]->count; i++) {
                put_route_labels(out, backend_metrics[m].name, p, r);
                put_backend(out, p->pools[r]->backends[i], m);
            }
        }
    }
}

static void put_service_line(struct buf *out, const struct service *s, const char *datacentre,
                             const char *state, u32 count)
{
    buf_printf(out, "quorate_proxy_service_instances{service=\"%s\",datacentre=\"", s->name);
    metric_put_label(str_of(datacentre), out);
    buf_printf(out, "\",state=\"%s\"} %u\n", state, count);
}

static void put_services(const struct services *all, struct buf *out)
{
    struct datacentre_count counts[SERVICE_INSTANCES_MAX];

    metric_head(out, "proxy_service_instances", "gauge", "Instances in the proxy's list.");
    for (u32 i = 0; i < all->count; i++) {
        u32 datacentres = service_count_by_datacentre(&all->all[i], counts);
        for (const struct datacentre_count *c = counts; c < counts + datacentres; c++) {
            put_service_line(out, &all->all[i], c->name, "up", c->instances - c->draining);
            put_service_line(out, &all->all[i], c->name, "draining", c->draining);
        }
    }
}

static void put_metrics(const struct proxy *p, struct buf *out)
{
    const struct discovery *d = &p->discovery;
    const struct cluster_client *c = &d->cluster;
    bool is_current = c->knows_nodes && !c->admin.is_failing &&
                      (!c->handler || c->lacks_keyspace || !d->is_interrupted);

    metric_gauge(out, "proxy_clients", "Open client connections.", p->flows.count);
    metric_counter(out, "proxy_clients_accepted_total", "Client connections accepted.",
                   p->flows.accepted);
    metric_counter(out, "proxy_clients_rejected_total", "Connections beyond --clients-max.",
                   p->flows.rejected);
    metric_gauge(out, "proxy_list_is_current", "0 while the proxy serves its last known list.",
                 is_current);
    metric_gauge(out, "proxy_invalid_registrations", "Registrations that the proxy ignores.",
                 d->invalid);
    metric_counter(out, "proxy_dns_queries_total", "DNS queries answered.", p->zone.queries);
    metric_counter(out, "proxy_dns_failures_total", "Answers other than NOERROR and NXDOMAIN.",
                   p->zone.failures);
    put_routes(p, out);
    put_services(&d->services, out);
}

/* ---- HTTP ---- */

static void on_end(struct http_conn *c)
{
    const struct proxy *p = CONTAINER_OF(c->server, struct proxy, admin);
    str target = http_conn_head(c)->target;
    struct buf body = {0};
    u32 status = 200;

    if (str_equal(target, STR("/metrics")))
        put_metrics(p, &body);
    else if (str_equal(target, STR("/readyz")))
        status = proxy_is_ready(p) ? 200 : 503;
    else if (!str_equal(target, STR("/healthz")))
        status = 404;
    if (!body.len) buf_printf(&body, "%s\n", http_reason(status));
    err e = http_conn_respond(c,
                              &(struct http_response){.status = status,
                                                      .content_type = "text/plain; version=0.0.4",
                                                      .body = buf_str(&body)});
    assert(!e);
    buf_done(&body);
}

static struct http_conn *new_conn(struct http_server *server)
{
    (void)server;
    return mem_zalloc(sizeof(struct http_conn));
}

static void free_conn(struct http_conn *c) { mem_free(c); }
static void ignore(struct http_conn *c) { (void)c; }
static void ignore_head(struct http_conn *c, const struct http_head *head) { (void)c, (void)head; }
static void ignore_body(struct http_conn *c, str piece) { (void)c, (void)piece; }

void proxy_admin_init(struct proxy *p)
{
    static const struct http_handler handler = {.new_conn = new_conn,
                                                .on_close = ignore,
                                                .free_conn = free_conn,
                                                .on_head = ignore_head,
                                                .on_body = ignore_body,
                                                .on_end = on_end,
                                                .on_writable = ignore};

    p->admin_listener = (struct listener){
        .kind = STREAM_ADMIN, .is_raw = true, .refusal = http_server_busy};
    http_server_init(&p->admin, &(struct http_server_config){.env = p->env,
                                                             .now = &p->flows.now,
                                                             .kind = STREAM_ADMIN,
                                                             .handler = &handler,
                                                             .connections_max = 64,
                                                             .limits = {KIB, 16 * KIB, 0},
                                                             .input_bytes = 16 * KIB,
                                                             .output_bytes = 64 * KIB,
                                                             .request_timeout = 10 * NANOS_SEC,
                                                             .idle_timeout = 120 * NANOS_SEC});
}
