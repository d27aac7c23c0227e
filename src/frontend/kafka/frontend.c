/* The listening sockets, and the order of the frontend's work in an event-loop iteration. */
#include "frontend/kafka/frontend.h"

#include "base/mem.h"
#include "frontend/kafka/door.h"
#include "frontend/kafka/listener.h"
#include "frontend/kafka/share/share.h"

#include <stdio.h>

#define JOBS_RUNNING_MAX 4u             /* each may hold a decompressed batch */
#define ROUTE_INTERVAL   (2 * NANOS_MS) /* while a request waits for its partition's gateway */
#define STOP_WAIT_MAX    (3 * NANOS_SEC)

#define EACH_SERVICE(s) for (const struct kafka_service *const *(s) = kafka_services; *(s); (s)++)

const struct core *kafka_map(struct kafka_frontend *f) { return routes_map(f->routes); }

bool kafka_map_may_be_old(struct kafka_frontend *f)
{
    return routes_map_is_awaited(f->routes) || cluster_unready_reason(node_cluster(f->node));
}

static struct kafka_conn *conn_at(struct list *link)
{
    return CONTAINER_OF(link, struct kafka_conn, admission.link);
}

static void list_handlers(struct kafka_frontend *f, const struct kafka_service *service)
{
    for (u32 i = 0; i < service->handler_count; i++) {
        const struct kafka_handler *h = &service->handlers[i];
        assert(!f->handlers[h->key]);
        assert(h->version_max <= kafka_schema_of(h->key)->version_max);
        f->handlers[h->key] = h;
    }
}

static void init_listeners(struct kafka_frontend *f, u32 kind)
{
    const struct node_config *c = &f->self->config;
    const struct listener socket = {.kind = kind, .owner = f, .protocol = "kafka"};

    f->listeners[f->listener_count++] = (struct kafka_listener){
        .socket = socket,
        .name = NODE_KAFKA_DEFAULT_NAME,
        .host = c->kafka_host,
        .anonymous_user = c->anonymous_users.kafka,
        .port = c->kafka_port,
        .requires_tls = c->kafka_requires_tls};
    for (u32 i = 0; i < c->kafka_named_count; i++) {
        const struct node_kafka_listener *l = &c->kafka_named[i];
        f->listeners[f->listener_count++] = (struct kafka_listener){
            .socket = socket,
            .name = l->name,
            .host = l->host,
            .anonymous_user = l->anonymous_user[0] ? l->anonymous_user : NULL,
            .id = listener_keyspace_hash(str_of(l->name)),
            .port = l->port,
            .requires_tls = l->requires_tls};
    }
}

/* On a node without a listener, f->routes stays NULL and the frontend does nothing. */
static void *make(struct node *n, u32 kind)
{
    struct kafka_frontend *f = mem_zalloc(sizeof *f);

    f->node = n;
    f->self = node_self(n);
    f->traces = node_traces(n);
    if (!f->self->config.kafka_port) return f;
    f->routes = routes_new(node_map(n), node_parts(n));
    init_listeners(f, kind);
    f->stop_at = f->next_resume = NANOS_NEVER;
    admission_frontend_init(&f->admission, node_admission(n), &kafka_admission_ops);
    wishes_init(&f->wishes, f->self);
    schedule_init(&f->timers);
    list_init(&f->awaiting_memory);
    list_init(&f->overdraft_is_free.waiting);
    list_init(&f->background);
    list_init(&f->ended);
    list_init(&f->unrouted);
    list_init(&f->dirty);
    list_init(&f->paused);
    offloads_init(&f->jobs, f->self->env, JOBS_RUNNING_MAX);
    EACH_SERVICE(s)
    {
        list_handlers(f, *s);
        if ((*s)->init) (*s)->init(f);
    }
    return f;
}

static err open_listener(void *door, char *problem, size_t size)
{
    struct kafka_frontend *f = door;
    struct env *env = f->self->env;

    for (struct kafka_listener *l = f->listeners; l < f->listeners + f->listener_count; l++) {
        err e = env->ops->listen(env, l->host, l->port, &l->socket);
        if (e) {
            snprintf(problem, size,
                     "kafka: cannot listen on %s:%u: %s; choose another port or address", l->host,
                     l->port, err_text(e));
            return e;
        }
        l->is_listening = true;
    }
    return OK;
}

static void stop_listening(struct kafka_frontend *f)
{
    for (struct kafka_listener *l = f->listeners; l < f->listeners + f->listener_count; l++) {
        if (l->is_listening) f->self->env->ops->unlisten(f->self->env, &l->socket);
        l->is_listening = false;
    }
}

static void cancel_all(struct list *calls)
{
    for (struct list *at; (at = list_first(calls));)
        kafka_call_cancel(CONTAINER_OF(at, struct kafka_call, internal.link));
}

static void free_listener(struct kafka_frontend *f)
{
    stop_listening(f);
    LIST_EACH(at, &f->admission.connections)
    {
        conn_at(at)->is_closing = true; /* the env closes the sockets */
        cancel_all(&conn_at(at)->calls);
    }
    cancel_all(&f->background);
    offloads_done(&f->jobs);
    kafka_calls_free_ended(f);
    LIST_EACH_SAFE(at, &f->admission.connections) kafka_conn_free(conn_at(at));
    cancel_all(&f->background); /* what the services began for the closed connections */
    kafka_calls_free_ended(f);
    EACH_SERVICE(s) if ((*s)->done)(*s)->done(f);
    admission_frontend_done(&f->admission);
    schedule_done(&f->timers);
    routes_free(f->routes);
    buf_done(&f->body);
}

static void free_frontend(void *door)
{
    struct kafka_frontend *f = door;

    if (f && f->routes) free_listener(f);
    mem_free(f);
}

static void on_event(void *door, const struct env_event *ev)
{
    if (ev->kind == ENV_ACCEPTED)
        kafka_conn_accept(door, CONTAINER_OF(ev->listener, struct kafka_listener, socket),
                          ev->pending);
    else
        kafka_conn_on_event(ev->stream->owner, ev->kind);
}

static bool turn(void *door)
{
    struct kafka_frontend *f = door;

    if (!f->routes) return false;
    kafka_requests_turn(f);
    kafka_timers_turn(f);
    EACH_SERVICE(s) if ((*s)->turn)(*s)->turn(f);
    return false;
}

static void flush(void *door)
{
    struct kafka_frontend *f = door;

    if (!f->routes) return;
    wishes_look(&f->wishes);
    kafka_calls_free_ended(f);
    kafka_conns_flush(f);
}

static nanos deadline(const void *door)
{
    const struct kafka_frontend *f = door;

    if (!f->routes) return NANOS_NEVER;
    if (!list_is_empty(&f->dirty) || !list_is_empty(&f->ended)) return f->self->now;
    nanos at = u64_min(schedule_deadline(&f->timers), wishes_deadline(&f->wishes));
    if (!list_is_empty(&f->unrouted)) at = u64_min(at, f->self->now + ROUTE_INTERVAL);
    if (f->admission.count) at = u64_min(at, f->next_idle_check);
    EACH_SERVICE(s) if ((*s)->deadline) at = u64_min(at, (*s)->deadline(f));
    return u64_min(at, f->next_resume);
}

/* A request that is under way gets its response, unless it waits. Background calls go on until
 * then, because such a request may depend on one. */
static bool stopping(void *door)
{
    struct kafka_frontend *f = door;

    if (!f->routes) return true;
    if (f->stop_at == NANOS_NEVER) f->stop_at = f->self->now + STOP_WAIT_MAX;
    stop_listening(f);
    bool is_late = f->self->now >= f->stop_at;
    LIST_EACH(at, &f->admission.connections)
    {
        kafka_conn_drain(conn_at(at));
        kafka_conn_cancel_waits(conn_at(at));
        if (is_late) kafka_conn_abort(conn_at(at));
    }
    if (!is_late && !list_is_empty(&f->admission.connections)) return false;
    cancel_all(&f->background);
    return true;
}

static void put_counts(const void *door, struct door_counts *out)
{
    const struct kafka_frontend *f = door;

    *out = (struct door_counts){.connected = f->admission.count,
                                .commands = f->stats.requests,
                                .bytes_in = f->stats.bytes_in,
                                .bytes_out = f->stats.bytes_out};
}

const struct door_ops kafka_door_ops = {.name = "kafka",
                                        .make = make,
                                        .open = open_listener,
                                        .free = free_frontend,
                                        .on_event = on_event,
                                        .turn = turn,
                                        .flush = flush,
                                        .deadline = deadline,
                                        .stopping = stopping,
                                        .metrics = kafka_put_metrics,
                                        .status = kafka_put_status,
                                        .limits = kafka_share_limits,
                                        .counts = put_counts};
