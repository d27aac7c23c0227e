/* The listeners, the table of services, and the order of their work in an event-loop iteration. */
#include "frontend/etcd/frontend.h"

#include "base/mem.h"
#include "base/slab.h"
#include "frontend/etcd/door.h"
#include "frontend/etcd/kv.h"
#include "frontend/etcd/watch.h"
#include "server/gateway/routes.h"

#include <stdio.h>

#define RETRY_INTERVAL   (5 * NANOS_MS) /* while something waits for the keyspace */
#define ENCODING_THREADS 2
#define STOP_WAIT_MAX    (3 * NANOS_SEC)
/* A message up to this much above the limit gets etcd's error, and a larger one gRPC's. */
#define MESSAGE_SLACK_BYTES (512 * KIB)

static const struct etcd_service *const services[] = {
    &etcd_kv_service,     &etcd_snapshot_service, &etcd_cluster_service, &etcd_maintenance_service,
    &etcd_health_service, &etcd_lease_service,    &etcd_lock_service,    &etcd_watch_service,
    &etcd_auth_service,   &etcd_users_service,    &etcd_roles_service,
};

static const char wants_tls[] = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\n"
                                "Content-Length: 35\r\nConnection: close\r\n\r\n"
                                "this port speaks TLS: use https://\n";

void etcd_services_reset(struct etcd_endpoint *e)
{
    for (u32 i = 0; i < ARRAY_LEN(services); i++)
        if (services[i]->reset) services[i]->reset(e);
}

static void list_methods(struct etcd_frontend *f)
{
    u32 count = 0;

    for (u32 i = 0; i < ARRAY_LEN(services); i++) count += services[i]->method_count;
    f->methods = mem_zalloc_array(count, sizeof *f->methods);
    for (u32 i = 0; i < ARRAY_LEN(services); i++)
        for (u32 m = 0; m < services[i]->method_count; m++) {
            f->methods[f->method_count] = services[i]->methods[m].grpc;
            f->methods[f->method_count++].data = &services[i]->methods[m];
        }
}

static void make_server(struct etcd_frontend *f, u32 kind)
{
    const struct node_config *config = &f->self->config;

    list_methods(f);
    f->slabs = slabs_new();
    f->server = grpc_server_new(&(struct grpc_server_config){
        .env = f->self->env,
        .now = &f->self->now,
        .kind = kind,
        .admission = node_admission(f->node),
        .handler = &etcd_handler,
        .data = f,
        .methods = f->methods,
        .method_count = f->method_count,
        .json_alias = {"/v3beta/", "/v3/"},
        .workers = &f->encodings,
        .inline_json_bytes = etcd_inline_bytes_max(config),
        .message_bytes_max = (u32)(config->etcd_request_bytes_max + MESSAGE_SLACK_BYTES),
        .decoding = {.depth = ETCD_MESSAGE_DEPTH_MAX},
        .too_complex = etcd_error_status(ETCD_TOO_MANY_OPS),
        .overloaded = etcd_error_status(ETCD_TOO_MANY_REQUESTS),
        .call_output_bytes = config->etcd_stream_bytes_max});
}

static void *make(struct node *n, u32 kind)
{
    struct etcd_frontend *f = mem_zalloc(sizeof *f);

    f->node = n;
    f->self = node_self(n);
    f->traces = node_traces(n);
    f->routes = routes_new(node_map(n), node_parts(n));
    f->stop_at = NANOS_NEVER;
    wishes_init(&f->wishes, f->self);
    list_init(&f->timers);
    offloads_init(&f->encodings, f->self->env, ENCODING_THREADS);
    f->endpoint_count = f->self->config.etcd_count;
    for (u32 i = 0; i < f->endpoint_count; i++) {
        struct etcd_endpoint *e = &f->endpoints[i];
        e->frontend = f;
        e->name = str_of(f->self->config.etcd[i].keyspace);
        e->listener = (struct listener){.kind = kind,
                                        .owner = e,
                                        .protocol = "etcd",
                                        .offers_http2 = true,
                                        .refusal = grpc_server_busy,
                                        .wants_tls = wants_tls};
        list_init(&e->calls);
        list_init(&e->held);
        list_init(&e->waiting);
    }
    if (f->endpoint_count) make_server(f, kind);
    return f;
}

static err open_listeners(void *door, char *problem, size_t size)
{
    struct etcd_frontend *f = door;
    struct env *env = f->self->env;

    for (u32 i = 0; i < f->endpoint_count; i++) {
        const struct node_etcd_listener *l = &f->self->config.etcd[i];
        err e = env->ops->listen(env, l->host, l->port, &f->endpoints[i].listener);
        if (e) {
            snprintf(problem, size,
                     "etcd: cannot listen on %s:%u: %s; choose another port or address", l->host,
                     l->port, err_text(e));
            return e;
        }
        f->endpoints[i].is_listening = true;
    }
    return OK;
}

static void stop_listening(struct etcd_endpoint *e)
{
    struct env *env = e->frontend->self->env;

    if (e->is_listening) env->ops->unlisten(env, &e->listener);
    e->is_listening = false;
}

static void free_frontend(void *door)
{
    struct etcd_frontend *f = door;

    if (!f) return;
    grpc_server_free(f->server);
    for (struct etcd_endpoint *e = f->endpoints; e < f->endpoints + f->endpoint_count; e++) {
        etcd_calls_done(e);
        for (u32 i = 0; i < ARRAY_LEN(services); i++)
            if (services[i]->done) services[i]->done(e);
        if (e->is_creating) wish_drop(&e->creation);
        stop_listening(e);
        routes_release(e->route);
    }
    offloads_done(&f->encodings);
    routes_free(f->routes);
    slabs_unref(f->slabs);
    mem_arena_done(&f->arena);
    buf_done(&f->body);
    mem_free(f->methods);
    mem_free(f);
}

static void on_event(void *door, const struct env_event *ev)
{
    struct etcd_frontend *f = door;

    if (ev->kind != ENV_ACCEPTED) {
        grpc_server_on_event(f->server, ev);
        return;
    }
    struct etcd_endpoint *e = ev->listener->owner;
    grpc_server_accept(f->server, ev->pending,
                       etcd_endpoint_refresh(e) ? e->keyspace : CORE_KEYSPACE_DEFAULT, e);
}

static bool is_awaited(const struct etcd_endpoint *e)
{
    return !list_is_empty(&e->held) || !list_is_empty(&e->waiting);
}

static bool turn(void *door)
{
    struct etcd_frontend *f = door;
    bool more = false;

    for (struct etcd_endpoint *e = f->endpoints; e < f->endpoints + f->endpoint_count; e++) {
        if (!etcd_endpoint_refresh(e) && is_awaited(e)) etcd_endpoint_create(e);
        more |= e->keyspace && !list_is_empty(&e->held); /* their messages can be served now */
        etcd_calls_turn(e);
        etcd_requests_turn(e);
        for (u32 i = 0; i < ARRAY_LEN(services); i++)
            if (services[i]->turn) more |= services[i]->turn(e);
    }
    etcd_timers_turn(f);
    return more;
}

static void flush(void *door)
{
    struct etcd_frontend *f = door;

    if (!f->server) return;
    wishes_look(&f->wishes);
    for (struct etcd_endpoint *e = f->endpoints; e < f->endpoints + f->endpoint_count; e++)
        for (u32 i = 0; i < ARRAY_LEN(services); i++)
            if (services[i]->flush) services[i]->flush(e);
    grpc_server_flush(f->server);
}

static nanos deadline(const void *door)
{
    const struct etcd_frontend *f = door;

    if (!f->server) return NANOS_NEVER;
    nanos at = u64_min(grpc_server_deadline(f->server), wishes_deadline(&f->wishes));
    for (const struct etcd_endpoint *e = f->endpoints; e < f->endpoints + f->endpoint_count; e++) {
        if (is_awaited(e))
            at = u64_min(at,
                         f->self->now + (e->route && e->route->only ? NANOS_MS : RETRY_INTERVAL));
        for (u32 i = 0; i < ARRAY_LEN(services); i++)
            if (services[i]->deadline) at = u64_min(at, services[i]->deadline(e));
    }
    if (f->stop_at > f->self->now) at = u64_min(at, f->stop_at);
    return u64_min(at, etcd_timers_deadline(f));
}

/* A write that is under way gets its answer. Every other call can be made again at another node. */
static bool stopping(void *door)
{
    struct etcd_frontend *f = door;
    bool is_idle = true;

    if (!f->server) return true;
    if (f->stop_at == NANOS_NEVER) {
        f->stop_at = f->self->now + STOP_WAIT_MAX;
        grpc_server_stop(f->server);
    }
    for (struct etcd_endpoint *e = f->endpoints; e < f->endpoints + f->endpoint_count; e++) {
        stop_listening(e);
        is_idle &= list_is_empty(&e->calls);
        LIST_EACH(at, &e->calls)
        {
            struct etcd_call *call = CONTAINER_OF(at, struct etcd_call, link);
            bool is_stream = call->method->grpc.server_streams;
            if (is_stream || !(call->request.entry || call->encoding))
                etcd_call_fail(call, ETCD_STOPPED);
        }
    }
    return is_idle || f->self->now >= f->stop_at;
}

static void put_counts(const void *door, struct door_counts *out)
{
    const struct etcd_frontend *f = door;

    *out = (struct door_counts){0};
    if (!f->server) return;
    const struct grpc_server_stats *s = grpc_server_stats(f->server);
    out->connected = s->connected;
    out->commands = s->messages_received;
    out->bytes_in = s->bytes_received;
    out->bytes_out = s->bytes_sent;
}

const struct door_ops etcd_door_ops = {.name = "etcd",
                                       .make = make,
                                       .open = open_listeners,
                                       .free = free_frontend,
                                       .on_event = on_event,
                                       .turn = turn,
                                       .flush = flush,
                                       .deadline = deadline,
                                       .stopping = stopping,
                                       .metrics = etcd_put_metrics,
                                       .status = etcd_put_status,
                                       .limits = etcd_watch_limits,
                                       .counts = put_counts};
